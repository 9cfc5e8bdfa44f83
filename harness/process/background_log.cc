#include "harness/process/background_log.h"

#include <unistd.h>

#include <condition_variable>
#include <deque>
#include <mutex>
#include <utility>

#include "harness/process/streams.h"

namespace reel::harness {

struct BackgroundLog::Shared {
  struct Line {
    int descriptor;
    std::string text;
  };
  std::mutex mutex;
  std::condition_variable changed;
  std::deque<Line> lines;
  std::size_t left_out = 0;  // before the first of them
  bool closed = false;
  bool written = false;  // all, after it was closed
};

BackgroundLog::BackgroundLog() : shared_(std::make_shared<Shared>()), writer_(&write_until_closed, shared_) {}

BackgroundLog::~BackgroundLog() {
  std::unique_lock lock(shared_->mutex);
  shared_->closed = true;
  shared_->changed.notify_all();
  if (shared_->changed.wait_for(lock, kLastWait, [&] { return shared_->written; })) {
    writer_.join();
  } else {
    writer_.detach();
  }
}

void BackgroundLog::say(int descriptor, std::string line) {
  const std::lock_guard lock(shared_->mutex);
  if (shared_->lines.size() == kLinesMax) {
    shared_->lines.pop_front();
    ++shared_->left_out;
  }
  shared_->lines.push_back({descriptor, std::move(line) + '\n'});
  shared_->changed.notify_all();
}

void BackgroundLog::write_until_closed(const std::shared_ptr<Shared>& shared) {
  std::unique_lock lock(shared->mutex);
  while (true) {
    shared->changed.wait(lock, [&] { return shared->closed || !shared->lines.empty(); });
    if (shared->lines.empty()) break;
    const Shared::Line line = std::move(shared->lines.front());
    shared->lines.pop_front();
    const std::size_t left_out = std::exchange(shared->left_out, 0);
    lock.unlock();
    if (left_out > 0) {
      (void)write_all(STDERR_FILENO, "reel: " + std::to_string(left_out) +
                                         " lines are left out: the log did not take them\n");
    }
    (void)write_all(line.descriptor, line.text);
    lock.lock();
  }
  shared->written = true;
  shared->changed.notify_all();
}

}  // namespace reel::harness
