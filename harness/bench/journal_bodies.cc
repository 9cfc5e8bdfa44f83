#include "harness/bench/journal_bodies.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>

#include "harness/disk/journal_files.h"
#include "harness/process/real_files.h"
#include "harness/process/refusal.h"

namespace reel::harness {

std::map<Index, JournalBody> bodies_in(const std::string& directory) {
  std::map<Index, JournalBody> bodies;
  JournalVisitor visitor;
  visitor.on_file = [](const std::string&, const auto&) {};
  visitor.on_batch = [&](const std::string& file, std::uint64_t, const auto& batch) {
    if (!batch) return;  // it is being written
    for (const journal::RecordIdentity& record : batch->records) {
      const EntryIdentity& entry = record.identity;
      const bool counts = record.kind == journal::RecordKind::entry && record.group == kClusterGroup &&
                          entry.kind == EntryKind::transactions && entry.size > 0;
      if (counts) bodies[entry.index] = {file, record.body_offset, entry.size};
    }
  };
  visit_journal(directory, visitor);
  return bodies;
}

std::optional<io::Bytes> read_body(const std::string& directory, const JournalBody& body) {
  return RealFile(directory + "/" + body.file).read(body.offset + journal::kRecordHeaderBytes, body.bytes);
}

void damage_body(const std::string& directory, const JournalBody& body) {
  const std::uint64_t at = body.offset + journal::kRecordHeaderBytes;
  std::array<std::byte, 16> some{};
  const std::size_t size = std::min<std::size_t>(some.size(), body.bytes);
  const int file = open((directory + "/" + body.file).c_str(), O_RDWR | O_CLOEXEC);
  const auto place = static_cast<off_t>(at);
  bool done = file >= 0 && pread(file, some.data(), size, place) == static_cast<ssize_t>(size);
  for (std::byte& byte : some) byte = ~byte;
  done = done && pwrite(file, some.data(), size, place) == static_cast<ssize_t>(size) && fdatasync(file) == 0;
  if (file >= 0) close(file);
  if (!done) refuse("cannot write into " + directory + "/" + body.file + ": check the disk");
}

}  // namespace reel::harness
