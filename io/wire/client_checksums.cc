// The checksums that calls and replies carry (codec.h; io/schema says how a stranger computes them).
#include "io/ports/checksum.h"
#include "io/wire/codec.h"
#include "io/wire/frame.h"

namespace reel::wire {

// XXH3-64 of the call's scalars as 40 little-endian bytes seeds XXH3-64 of the block. Their own seed is `opened`,
// which was added later: a caller that does not know it leaves it 0, and its checksums stay right.
std::uint64_t checksum_of(const AppendCall& call) {
  FieldWriter scalars;
  scalars.u32(call.group.value - 1);  // the partition
  scalars.u32(call.count);
  scalars.u64(call.session.high);
  scalars.u64(call.session.low);
  scalars.u64(call.first.value);
  scalars.u64(call.ordered ? 1 : 0);
  return io::digest64(call.block.span(), io::digest64(scalars.fields(), call.opened.value));
}

std::uint64_t checksum_of(const ReaderGroupCall& call) {
  FieldWriter words;
  words.u64(call.member.high);
  words.u64(call.member.low);
  words.u64(static_cast<std::uint64_t>(call.verb));
  words.u64(static_cast<std::uint64_t>(call.patience.ns));
  for (const ReaderProgress& progress : call.progress) {
    words.u64(progress.group.value - 1);
    words.u64(progress.epoch.value);
    words.u64(progress.next.value);
    words.u64(progress.released ? 1 : 0);
  }
  return io::digest64(std::as_bytes(std::span(call.name.data(), call.name.size())),
                      io::digest64(words.fields()));
}

std::uint64_t checksum_of(const ReaderGroupResult& result) {
  FieldWriter words;
  words.u64(result.members);
  words.u64(result.partitions);
  for (const ReaderShare& share : result.shares) {
    words.u64(share.group.value - 1);
    words.u64(share.epoch.value);
    words.u64(share.next.value);
    words.u64(share.revoked ? 1 : 0);
  }
  return io::digest64(words.fields());
}

std::uint64_t checksum_of(const RestoreCall& call) {
  std::uint64_t sum = call.group.value - 1;
  for (const Bytes& entry : call.entries) sum = io::digest64(entry.span(), sum);
  return sum;
}

std::uint64_t checksum_of(const QueryCall& call) {
  return io::digest64(call.question.span(), call.linearizable ? 1 : 0);
}

std::uint64_t checksum_of(const QueryResult& result) {
  return io::digest64(result.answer.span(), result.applied.value);
}

std::uint64_t checksum_of(const FeedResult& result) {
  std::uint64_t sum = result.high_water.value;
  for (const Bytes& entry : result.entries) sum = io::digest64(entry.span(), sum);
  if (!result.next && result.next_entry == Index()) return sum;
  FieldWriter next;
  next.u64(result.next ? result.next->value : result.next_entry.value);
  sum = io::digest64(next.fields(), sum);
  for (const CommittedRecord& match : result.matches) sum = checksum_of(match, sum);
  return sum;
}

std::uint64_t checksum_of(const CommittedRecord& transaction, std::uint64_t seed) {
  FieldWriter scalars;
  scalars.u64(transaction.id.value);
  scalars.u64(transaction.time);
  scalars.u64(transaction.session.high);
  scalars.u64(transaction.session.low);
  scalars.u64(transaction.sequence.value);
  return io::digest64(transaction.record.span(), io::digest64(scalars.fields(), seed));
}

std::uint64_t checksum_of(const TransactionResult& result) {
  return result.transaction ? checksum_of(*result.transaction, result.high_water.value)
                            : result.high_water.value;
}

}  // namespace reel::wire
