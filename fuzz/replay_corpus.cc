// What drives a fuzz target where there is no libFuzzer: each file of a directory, once. So every build notices a change of a
// format that its target does not know of.
#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <vector>

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size);

int main(int argc, char** argv) {
  std::error_code error;
  const std::filesystem::directory_iterator corpus(argc == 2 ? argv[1] : "", error);
  if (corpus == end(corpus)) {
    std::fprintf(stderr, "usage: %s DIRECTORY, which holds at least one input\n", argv[0]);
    return 2;
  }
  for (const auto& entry : corpus) {
    std::ifstream file(entry.path(), std::ios::binary);
    if (!entry.is_regular_file() || !file) {
      std::fprintf(stderr, "%s is no file that can be read\n", entry.path().c_str());
      return 1;
    }
    std::fprintf(stderr, "%s\n", entry.path().c_str());  // first: a target that fails aborts
    const std::vector<std::uint8_t> input(std::istreambuf_iterator<char>(file), {});
    LLVMFuzzerTestOneInput(input.data(), input.size());
  }
  return 0;
}
