// ShadowDisk: a directory that is read from the disk, and written to in memory. Requests end at once and in order. So the node's own
// code can be asked what it makes of a directory, without changing it.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>

#include "io/ports/disk.h"

namespace reel::harness {

class ShadowDisk final : public io::Disk {
 public:
  explicit ShadowDisk(const std::string& directory);
  ~ShadowDisk() override;

  void submit(io::DiskRequest request) override { requests_.push_back(std::move(request)); }
  bool idle() const { return requests_.empty(); }
  [[nodiscard]] io::DiskResult finish_next();  // requires one that waits

 private:
  struct File;

  io::DiskStatus carry_out(const io::DiskRequest& request, io::DiskResult& result);
  static io::DiskStatus read(const File& file, const io::DiskRequest& request, io::DiskResult& result);
  static io::DiskStatus write(File& file, const io::DiskRequest& request);

  std::map<std::string, std::shared_ptr<File>> files_;
  std::map<io::FileId, std::shared_ptr<File>> open_;
  std::deque<io::DiskRequest> requests_;
};

}  // namespace reel::harness
