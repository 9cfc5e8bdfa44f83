// The content of a simulated disk as a real directory, for what looks at directories from outside.
#pragma once

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <stdexcept>
#include <string>
#include <vector>

#include "node/journal/test_disk.h"

namespace reel::harness {

class ImageDirectory {
 public:
  explicit ImageDirectory(const journal::TestDisk::Image& image) {
    std::string path = (std::filesystem::temp_directory_path() / "reel-image-XXXXXX").string();
    if (mkdtemp(path.data()) == nullptr) throw std::runtime_error("no directory for the test: " + path);
    path_ = path;
    for (const auto& [name, file] : image) {
      std::vector<std::byte> bytes(file.size);
      for (const auto& [number, sector] : file.sectors)
        std::copy(sector.span().begin(), sector.span().end(),
                  bytes.begin() + static_cast<std::ptrdiff_t>(number * io::kSectorBytes));
      std::ofstream out(path_ / name, std::ios::binary);
      out.write(reinterpret_cast<const char*>(bytes.data()), static_cast<std::streamsize>(bytes.size()));
    }
  }
  ImageDirectory(const ImageDirectory&) = delete;
  ImageDirectory& operator=(const ImageDirectory&) = delete;
  ~ImageDirectory() {
    std::error_code ignored;
    std::filesystem::remove_all(path_, ignored);
  }

  const std::filesystem::path& path() const { return path_; }
  // One bit of the byte there is another one; the second time it is as it was.
  void flip(const std::string& name, std::uint64_t at) const {
    std::fstream stream(path_ / name, std::ios::binary | std::ios::in | std::ios::out);
    stream.seekg(static_cast<std::streamoff>(at));
    const char byte = static_cast<char>(stream.get() ^ 1);
    stream.seekp(static_cast<std::streamoff>(at));
    stream.put(byte);
  }

 private:
  std::filesystem::path path_;
};

}  // namespace reel::harness
