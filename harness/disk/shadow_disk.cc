#include "harness/disk/shadow_disk.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <filesystem>
#include <utility>

namespace reel::harness {

struct ShadowDisk::File {
  File() = default;
  File(const File&) = delete;
  File& operator=(const File&) = delete;
  ~File() { close(); }
  // Opened when the node does: it keeps few of its files open, and a process may not have all of them.
  bool open() {
    if (path.empty() || handle >= 0) return true;
    handle = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
    return handle >= 0;
  }
  void close() {
    if (handle >= 0) ::close(handle);
    handle = -1;
  }
  std::string path;  // empty: it is only in memory
  int handle = -1;
  std::uint64_t size = 0;
  std::map<std::uint64_t, io::Bytes> written;  // sectors, by offset
};

ShadowDisk::ShadowDisk(const std::string& directory) {
  std::error_code error;
  for (std::filesystem::directory_iterator it(directory, error), end; !error && it != end;
       it.increment(error)) {
    const std::string name = it->path().filename().string();
    std::error_code gone;
    if (!io::disk_name_allowed(name) || !it->is_regular_file(gone)) continue;
    auto file = std::make_shared<File>();
    file->size = it->file_size(gone);
    file->path = it->path().string();
    files_.emplace(name, std::move(file));
  }
}

ShadowDisk::~ShadowDisk() = default;

io::DiskResult ShadowDisk::finish_next() {
  const io::DiskRequest request = std::move(requests_.front());
  requests_.pop_front();
  io::DiskResult result;
  result.op = request.op;
  result.verb = request.verb;
  result.file = request.file;
  result.status = carry_out(request, result);
  return result;
}

io::DiskStatus ShadowDisk::carry_out(const io::DiskRequest& request, io::DiskResult& result) {
  const auto named = files_.find(request.name);
  switch (request.verb) {
    case io::DiskVerb::list:
      for (const auto& [name, file] : files_) result.files.push_back({name, file->size});
      return io::DiskStatus::ok;
    case io::DiskVerb::create: {
      if (named != files_.end()) return io::DiskStatus::exists;
      auto file = std::make_shared<File>();
      file->size = result.size = request.length;
      files_.emplace(request.name, file);
      open_[request.file] = std::move(file);
      return io::DiskStatus::ok;
    }
    case io::DiskVerb::open:
      if (named == files_.end()) return io::DiskStatus::not_found;
      if (!named->second->open()) return io::DiskStatus::io_error;
      result.size = named->second->size;
      open_[request.file] = named->second;
      return io::DiskStatus::ok;
    case io::DiskVerb::close: {
      const auto closed = open_.extract(request.file);
      const auto same = [&](const auto& each) { return each.second == closed.mapped(); };
      if (closed && std::ranges::none_of(open_, same)) closed.mapped()->close();
      return io::DiskStatus::ok;
    }
    case io::DiskVerb::read: return read(*open_.at(request.file), request, result);
    case io::DiskVerb::write: return write(*open_.at(request.file), request);
    case io::DiskVerb::remove:
      if (named == files_.end()) return io::DiskStatus::not_found;
      files_.erase(named);
      return io::DiskStatus::ok;
    case io::DiskVerb::rename: {
      if (files_.contains(request.new_name)) return io::DiskStatus::exists;
      if (named == files_.end()) return io::DiskStatus::not_found;
      auto file = named->second;
      files_.erase(named);
      files_.emplace(request.new_name, std::move(file));
      return io::DiskStatus::ok;
    }
    case io::DiskVerb::sync:
    case io::DiskVerb::sync_directory: return io::DiskStatus::ok;
  }
  return io::DiskStatus::refused;
}

io::DiskStatus ShadowDisk::read(const File& file, const io::DiskRequest& request, io::DiskResult& result) {
  io::Buffer buffer = io::Buffer::allocate(request.length);
  std::memset(buffer.data(), 0, request.length);
  for (std::size_t done = 0; file.handle >= 0 && done < request.length;) {
    const ssize_t part = ::pread(file.handle, buffer.data() + done, request.length - done,
                                 static_cast<off_t>(request.offset + done));
    if (part < 0) return io::DiskStatus::io_error;
    if (part == 0) break;
    done += static_cast<std::size_t>(part);
  }
  for (auto it = file.written.lower_bound(request.offset);
       it != file.written.end() && it->first < request.offset + request.length; ++it) {
    std::memcpy(buffer.data() + (it->first - request.offset), it->second.data(), io::kSectorBytes);
  }
  result.data = std::move(buffer).freeze();
  return io::DiskStatus::ok;
}

io::DiskStatus ShadowDisk::write(File& file, const io::DiskRequest& request) {
  std::uint64_t at = request.offset;
  for (const io::Bytes& part : request.data) {
    for (std::size_t i = 0; i < part.size(); i += io::kSectorBytes, at += io::kSectorBytes)
      file.written[at] = part.slice(i, io::kSectorBytes);
  }
  return io::DiskStatus::ok;
}

}  // namespace reel::harness
