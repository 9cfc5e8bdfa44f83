// What backup and restore ask of an entry's payload.
#pragma once

#include "node/log/record.h"

namespace reel::harness {

// All zero: it cannot be read.
[[nodiscard]] inline log::EntryHeader header_of(const Bytes& entry) {
  const auto parsed = log::parse_entry(entry.span());
  return parsed ? parsed->header : log::EntryHeader{};
}

// The next id behind it.
[[nodiscard]] inline TxnId end_of(const log::EntryHeader& header) {
  return header.first_id + header.transactions;
}

// Requests that were burned behind the last transaction before `until` belong to what is before.
[[nodiscard]] inline bool lies_behind(const log::EntryHeader& header, TxnId until) {
  return header.transactions > 0 && header.first_id >= until;
}

}  // namespace reel::harness
