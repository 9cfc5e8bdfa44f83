#include "model/reader_group_oracle.h"

#include <algorithm>

namespace reel::model {

ReaderGroupOracle::Generation& ReaderGroupOracle::generation_of(GroupId group, Epoch epoch) {
  return std::prev(partitions_[group].generations.upper_bound(epoch))->second;
}

ReaderGroupOracle::Share* ReaderGroupOracle::find(const MemberId& member, GroupId group, Epoch epoch) {
  auto& shares = generation_of(group, epoch).shares;
  const auto share = shares.find(epoch);
  return share == shares.end() || share->second.member != member ? nullptr : &share->second;
}

ReaderGroupOracle::Finding ReaderGroupOracle::gained(const MemberId& member, GroupId group, Epoch epoch,
                                                     TxnId next) {
  Generation& generation = generation_of(group, epoch);
  if (next > generation.done) {
    return violation("group-skip", "group ", group, " is given out in epoch ", epoch, " from transaction ",
                     next, " on, but nobody is done with ", generation.done);
  }
  for (const auto& [earlier, share] : generation.shares) {
    if (earlier >= epoch) break;
    if (next >= share.kept) continue;
    return violation("group-position", "group ", group, " is given out in epoch ", epoch,
                     " from transaction ", next, " on, but in epoch ", earlier, " position ", share.kept,
                     " was said to be kept");
  }
  const auto [it, fresh] = generation.shares.try_emplace(epoch, Share{member, next, next, next});
  Share& share = it->second;
  if (share.member != member) {
    return violation("group-epoch", "group ", group, " is given to two members in epoch ", epoch);
  }
  if (!fresh && next < share.kept) {
    return violation("group-position", "group ", group, " is given again in epoch ", epoch,
                     " from transaction ", next, " on, but position ", share.kept, " was said to be kept");
  }
  share.begins = share.next = next;
  partitions_[group].told = std::max(told(group), {epoch, next});
  return std::nullopt;
}

ReaderGroupOracle::Finding ReaderGroupOracle::skipped(const MemberId& member, GroupId group, Epoch epoch,
                                                      TxnId id) {
  Share* share = find(member, group, epoch);
  if (share == nullptr) {
    return violation("group-order", "transaction ", id, " of group ", group,
                     " was handed to a member that was not given epoch ", epoch);
  }
  if (id != share->next) {
    return violation("group-order", "transaction ", id, " of group ", group, " was handed over in epoch ",
                     epoch, " where ", share->next, " comes next");
  }
  ++share->next;
  return std::nullopt;
}

ReaderGroupOracle::Finding ReaderGroupOracle::handed(const MemberId& member, GroupId group, Epoch epoch,
                                                     TxnId id) {
  if (Finding out_of_order = skipped(member, group, epoch, id)) return out_of_order;
  const auto& [newest, owned] = *generation_of(group, epoch).shares.rbegin();
  if (leases_hold_ && owned.member != member) {
    return violation("group-lease", "transaction ", id, " of group ", group, " was handed over in epoch ",
                     epoch, ", but another member has epoch ", newest);
  }
  return std::nullopt;
}

ReaderGroupOracle::Finding ReaderGroupOracle::done(const MemberId& member, GroupId group, Epoch epoch,
                                                   TxnId next) {
  const Share* share = find(member, group, epoch);
  if (share == nullptr || next > share->next) {
    return violation("group-order", "a member is done with what it was not handed: group ", group, ", epoch ",
                     epoch, ", up to ", next);
  }
  Generation& generation = generation_of(group, epoch);
  generation.done = std::max(generation.done, next);
  return std::nullopt;
}

ReaderGroupOracle::Finding ReaderGroupOracle::kept(const MemberId& member, GroupId group, Epoch epoch,
                                                   TxnId next) {
  Share* share = find(member, group, epoch);
  if (share == nullptr) {
    return violation("group-epoch", "a member was told of a position of group ", group, " in epoch ", epoch,
                     ", which is not its own");
  }
  // Whoever came later must have begun there.
  const Generation& generation = generation_of(group, epoch);
  for (auto later = generation.shares.upper_bound(epoch); later != generation.shares.end(); ++later) {
    if (later->second.begins >= next) continue;
    return violation("group-position", "position ", next, " of group ", group,
                     " was said to be kept in epoch ", epoch, ", but epoch ", later->first, " began at ",
                     later->second.begins);
  }
  share->kept = std::max(share->kept, next);
  partitions_[group].told = std::max(told(group), {epoch, next});
  return std::nullopt;
}

ReaderGroupOracle::Finding ReaderGroupOracle::began(GroupId group, Epoch epoch, TxnId next) {
  Partition& partition = partitions_[group];
  const Epoch last = std::max(partition.told.epoch, partition.generations.rbegin()->first);
  if (epoch <= last) {
    return violation("group-epoch", "after a removal group ", group, " is given out in epoch ", epoch,
                     ", but there was epoch ", last, " before");
  }
  partition.generations[epoch].done = next;
  removed_ = false;
  return std::nullopt;
}

ReaderGroupOracle::Position ReaderGroupOracle::told(GroupId group) const {
  const auto it = partitions_.find(group);
  return it == partitions_.end() ? Position() : it->second.told;
}

ReaderGroupOracle::Finding ReaderGroupOracle::described(GroupId group, Position before, Position answer) {
  const Generation& generation = generation_of(group, answer.epoch);
  if (answer.next > generation.done) {
    return violation("group-skip", "group ", group, " is described at position ", answer.next,
                     ", but nobody is done with ", generation.done);
  }
  const bool same = &generation == &generation_of(group, before.epoch);
  if (answer.epoch >= before.epoch && (!same || answer.next >= before.next)) return std::nullopt;
  return violation("group-position", "group ", group, " is described at position ", answer.next, " in epoch ",
                   answer.epoch, ", but a member had been told of ", before.next, " in epoch ", before.epoch);
}

ReaderGroupOracle::Finding ReaderGroupOracle::gone(GroupId group, Position before) {
  const Epoch newest = partitions_[group].generations.rbegin()->first;
  if (removed_ || before.epoch == Epoch() || before.epoch < newest) return std::nullopt;
  return violation("group-removal",
                   "the reader group is said to be gone, but has been there since before epoch ",
                   before.epoch);
}

TxnId ReaderGroupOracle::done_with(GroupId group) const {
  const auto it = partitions_.find(group);
  return removed_ || it == partitions_.end() ? TxnId() : it->second.generations.rbegin()->second.done;
}

}  // namespace reel::model
