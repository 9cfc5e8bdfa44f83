#include "harness/bench/machine.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <cstring>
#include <thread>
#include <vector>

#include "harness/bench/histogram.h"
#include "harness/process/refusal.h"
#include "io/ports/bytes.h"
#include "io/ports/checksum.h"
#include "io/real/clock.h"
#include "io/real/disk_floor.h"

namespace reel::harness {
namespace {

using Message = std::array<char, 64>;

bool transfer(int socket, Message& message, ssize_t (*move)(int, void*, std::size_t)) {
  for (std::size_t done = 0; done < message.size();) {
    const ssize_t moved = move(socket, message.data() + done, message.size() - done);
    if (moved <= 0) return false;
    done += static_cast<std::size_t>(moved);
  }
  return true;
}
bool receive(int socket, Message& message) { return transfer(socket, message, &read); }
bool say(int socket, Message& message) {
  return transfer(socket, message,
                  [](int to, void* from, std::size_t size) { return write(to, from, size); });
}

// Two ends of a TCP connection over loopback.
struct Connection {
  Connection() {
    const int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof address;
    auto* any = reinterpret_cast<sockaddr*>(&address);
    near = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (bind(listener, any, size) == 0 && listen(listener, 1) == 0 &&
        getsockname(listener, any, &size) == 0 && connect(near, any, size) == 0) {
      far = accept4(listener, nullptr, nullptr, SOCK_CLOEXEC);
    }
    close(listener);
    if (far < 0) refuse("cannot make a TCP connection over loopback: is 127.0.0.1 up?");
    const int on = 1;
    for (const int end : {near, far}) setsockopt(end, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  }
  ~Connection() {
    close(near);
    close(far);
  }
  int near = -1;
  int far = -1;
};

double loopback_rtt_us(io::Duration duration) {
  Connection connection;
  std::thread echo([&] {
    Message message{};
    while (receive(connection.far, message) && say(connection.far, message)) {
    }
  });
  Histogram histogram;
  Message message{};
  io::Instant now = real::monotonic_now();
  for (const io::Instant end = now + duration; now < end;) {
    const io::Instant began = now;
    if (!say(connection.near, message) || !receive(connection.near, message)) break;
    now = real::monotonic_now();
    histogram.add((now - began).ns);
  }
  shutdown(connection.near, SHUT_RDWR);
  echo.join();
  return static_cast<double>(histogram.quantile_ns(500'000)) / 1e3;
}

constexpr std::uint64_t kPieceBytes = 1u << 20;
constexpr std::uint64_t kFileBytesMax = std::uint64_t{4} << 30;
constexpr std::uint64_t kAtOnce = 4;

// A new file without a name, gone when it is closed.
class Scratch {
 public:
  explicit Scratch(const std::string& directory) : file_(open_in(directory)) {
    const std::string where = "cannot measure the disk in '" + directory + "': ";
    struct statvfs space{};
    if (file_ < 0 || fstatvfs(file_, &space) != 0) refuse(where + std::strerror(errno));
    const std::uint64_t free = std::uint64_t{space.f_bavail} * space.f_frsize;
    pieces_ = std::min(kFileBytesMax, free / 4) / kPieceBytes;
    if (pieces_ == 0) refuse(where + "it is full");
    const int error = posix_fallocate(file_, 0, static_cast<off_t>(pieces_ * kPieceBytes));
    if (error != 0) refuse(where + std::strerror(error));
  }
  ~Scratch() { close(file_); }
  Scratch(const Scratch&) = delete;
  Scratch& operator=(const Scratch&) = delete;

  // Piece after piece until the time is over, or all `pieces` are done; returns how many were, and says how fast that was.
  std::uint64_t move(bool writes, std::uint64_t pieces, io::Duration duration, double& mb_s) {
    std::atomic<std::uint64_t> next{0};
    std::atomic<bool> failed{false};
    const io::Instant began = real::monotonic_now();
    const auto work = [&](std::uint64_t seed) {
      io::Buffer buffer = io::Buffer::allocate(kPieceBytes);
      for (std::uint64_t i = 0; i < kPieceBytes; i += sizeof i) {
        const std::uint64_t word = io::keyed_hash(seed, {i});
        std::memcpy(buffer.data() + i, &word, sizeof word);
      }
      while (!failed && real::monotonic_now() - began < duration) {
        const std::uint64_t piece = next++;
        if (piece >= pieces) break;
        const auto at = static_cast<off_t>(piece * kPieceBytes);
        const ssize_t moved = writes ? pwrite(file_, buffer.data(), kPieceBytes, at)
                                     : pread(file_, buffer.data(), kPieceBytes, at);
        if (moved != static_cast<ssize_t>(kPieceBytes)) failed = true;
      }
    };
    std::vector<std::thread> workers;
    for (std::uint64_t i = 1; i <= kAtOnce; ++i) workers.emplace_back(work, i);
    for (std::thread& worker : workers) worker.join();
    if (failed || (writes && fdatasync(file_) != 0))
      refuse("the disk failed while it was measured: check it");
    const std::uint64_t done = std::min<std::uint64_t>(next, pieces);
    mb_s = static_cast<double>(done * kPieceBytes) / 1e6 /
           (static_cast<double>((real::monotonic_now() - began).ns) / 1e9);
    return done;
  }
  std::uint64_t pieces() const { return pieces_; }

 private:
  static int open_in(const std::string& directory) {
    constexpr int kFlags = O_RDWR | O_TMPFILE | O_CLOEXEC;
    const int direct = open(directory.c_str(), kFlags | O_DIRECT, 0600);
    return direct >= 0 ? direct : open(directory.c_str(), kFlags, 0600);
  }

  int file_;
  std::uint64_t pieces_ = 0;
};

}  // namespace

SequentialRate measure_sequential(const std::string& directory, io::Duration each) {
  SequentialRate rate;
  Scratch scratch(directory);
  const std::uint64_t written = scratch.move(true, scratch.pieces(), each, rate.write_mb_s);
  (void)scratch.move(false, written, each, rate.read_mb_s);
  return rate;
}

MachineFloor measure_machine(const std::string& directory, io::Duration each) {
  MachineFloor floor;
  std::string failure;
  // On a thread of its own: it has an event loop of its own.
  std::thread disk([&] {
    real::DiskFloorOptions options;
    options.duration = each;
    const auto measured = real::measure_disk_floor(directory, options);
    if (measured) {
      floor.disk_write_p50_us = static_cast<double>(measured->quantile_ns(500)) / 1e3;
    } else {
      failure = measured.error().text;
    }
  });
  disk.join();
  if (!failure.empty()) refuse(failure);
  floor.loopback_rtt_us = loopback_rtt_us(each);
  return floor;
}

}  // namespace reel::harness
