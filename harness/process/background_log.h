// BackgroundLog: lines for stdout and stderr that a thread of its own writes, in their order. Whoever says one never waits: the log
// of a node may be a pipe that nobody reads, or lie on the very disk that hangs. What cannot be written is lost.
#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <string>
#include <thread>

namespace reel::harness {

class BackgroundLog {
 public:
  // So many wait at most. The oldest give way, and a line on stderr says how many they were.
  static constexpr std::size_t kLinesMax = 1000;
  static constexpr std::chrono::seconds kLastWait{2};

  // Throws std::system_error when the system gives no thread. That has the caller's mask of signals.
  BackgroundLog();
  // Waits kLastWait at most for what is not written yet.
  ~BackgroundLog();
  BackgroundLog(const BackgroundLog&) = delete;
  BackgroundLog& operator=(const BackgroundLog&) = delete;

  // `line` has no end yet.
  void say(int descriptor, std::string line);

 private:
  struct Shared;
  static void write_until_closed(const std::shared_ptr<Shared>& shared);

  std::shared_ptr<Shared> shared_;
  std::thread writer_;
};

}  // namespace reel::harness
