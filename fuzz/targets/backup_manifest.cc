// backup.json comes from storage that nobody vouches for. Whatever it holds: refused, or a manifest within its bounds that is the
// same when it is written and read again. No segment lies beside it, so none that promises a transaction may be restored.
//
// input: the file. One without a checksum, as earlier versions wrote, is read whatever is changed in it.
#include <cstdint>
#include <span>

#include "harness/backup/restorable.h"
#include "harness/process/durable_file.h"
#include "harness/simulation/simulated_files.h"
#include "io/ports/assert.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace reel;
  using namespace reel::harness;
  SimulatedFiles files("backup");
  REEL_CHECK(write_durably(files, kBackupManifest, {std::as_bytes(std::span(data, size))}).has_value());
  const auto backup = open_backup(files);
  if (!backup) return 0;
  const BackupManifest& manifest = backup->manifest.value();
  REEL_CHECK(manifest.cluster != 0 && manifest.partitions <= kGroupsMax);
  const bool is_restorable = open_for_restoring(files, false, show_nothing).has_value();
  for (const auto& [partition, range] : manifest.copied) {
    REEL_CHECK(partition < manifest.partitions && range.first <= range.next);
    REEL_CHECK(!is_restorable || range == CopiedRange{});
  }
  for (const ReaderMark& reader : manifest.readers) REEL_CHECK(reader.partition < manifest.partitions);
  REEL_CHECK(write_manifest(files, manifest).has_value());
  REEL_CHECK(open_backup(files).value().manifest == manifest);
  return 0;
}
