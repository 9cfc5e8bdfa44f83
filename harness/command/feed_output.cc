#include "harness/command/feed_output.h"

#include <unistd.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "harness/command/session_text.h"
#include "harness/process/streams.h"
#include "io/ports/hex.h"

namespace reel::harness {
namespace {

constexpr std::size_t kBufferBytes = 1u << 20;

// Strict UTF-8 is what JSON can carry; anything else travels as hexadecimal digits.
bool is_text(std::string_view data) {
  unsigned char highest = 0;
  for (const unsigned char byte : data) highest = std::max(highest, byte);
  if (highest < 0x80) return true;   // ASCII
  if (highest > 0xF4) return false;  // is part of no character (RFC 3629)
  return nlohmann::ordered_json(data)
             .dump(-1, ' ', false, nlohmann::ordered_json::error_handler_t::replace)
             .find("\xEF\xBF\xBD") == std::string::npos;
}

// At most so many bytes, and no part of a character if it is text.
std::string_view beginning_of(std::string_view data, std::size_t bytes_max) {
  if (data.size() <= bytes_max) return data;
  std::size_t end = bytes_max;
  while (end > 0 && bytes_max - end < 3 && (static_cast<unsigned char>(data[end]) & 0xC0u) == 0x80u) --end;
  return data.substr(0, end);
}

}  // namespace

nlohmann::ordered_json transaction_json(const log::Transaction& transaction,
                                        std::optional<std::uint32_t> partition, std::size_t data_bytes_max) {
  const std::string_view data = beginning_of(
      {reinterpret_cast<const char*>(transaction.record.data.data()), transaction.record.data.size()},
      data_bytes_max);
  nlohmann::ordered_json object;
  if (partition) object["partition"] = *partition;
  object["id"] = transaction.id.value;
  object["time"] = transaction.time;
  object["session"] = text_of(transaction.session);
  object["sequence"] = transaction.sequence.value;
  object["header"] = transaction.record.header;
  if (is_text(data)) {
    object["data"] = data;
  } else {
    object["data_hex"] = io::hex(std::as_bytes(std::span(data)));
  }
  return object;
}

void FeedOutput::add(const log::Transaction& transaction, std::optional<std::uint32_t> partition) {
  if (json_) {
    text_ += transaction_json(transaction, partition).dump();
  } else {
    text_.append(reinterpret_cast<const char*>(transaction.record.data.data()),
                 transaction.record.data.size());
  }
  text_ += '\n';
  ++count_;
  if (text_.size() > kBufferBytes) write_out();
}

bool FeedOutput::write_out() {
  if (const std::error_code error = broken_ ? std::error_code() : write_lines(STDOUT_FILENO, text_)) {
    broken_ = true;
    if (error == std::errc::interrupted) {
      error_ = "interrupted while nobody read the output: its last line is whole only if it has an end";
    } else if (error != std::errc::broken_pipe) {
      error_ = "writing the output failed (" + error.message() + "): make room";
    }
  }
  text_.clear();
  return !broken_;
}

}  // namespace reel::harness
