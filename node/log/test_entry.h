// Payloads of entries as a leader would write them, for tests that have none.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "node/log/record.h"

namespace reel::log {

// So many records with this data, and no locks.
inline std::vector<std::byte> test_records(std::uint32_t count, std::string_view data = {}) {
  std::vector<std::byte> records;
  TransactionInput input;
  input.data = std::as_bytes(std::span(data));
  for (std::uint32_t i = 0; i < count; ++i) append_record(records, input);
  return records;
}

// Of one section, whose `bytes` are filled in.
inline std::vector<std::byte> test_payload(TxnId first, std::uint64_t time, SectionHeader section,
                                           std::span<const std::byte> records) {
  std::vector<std::byte> payload(kEntryHeaderBytes + kSectionHeaderBytes);
  section.bytes = static_cast<std::uint32_t>(records.size());
  write_entry_header(std::span(payload).first<kEntryHeaderBytes>(), {1, section.transactions(), first, time});
  write_section_header(std::span(payload).last<kSectionHeaderBytes>(), section);
  payload.insert(payload.end(), records.begin(), records.end());
  return payload;
}

}  // namespace reel::log
