// A disk that fails on demand, for bad_days_test.py: preloaded (LD_PRELOAD) into a real node that does its I/O on threads
// (disk_engine = "threads"), it stands between the program and libc. How the disk is now, says one word in the file that
// REEL_BAD_DISK names; no word, or one that is not known: as it is.
//
//   hang         nothing ends before the word changes
//   short        a transfer moves one sector
//   full         no space is left for new files
//   write-error, sync-error, read-error  the device says no
//   latent       no read succeeds that touches sector 400 of the first journal file
//   stat-error   it cannot tell what the files of the journal are
//   read-only    as a file system that was mounted so after an error
//   threads-N    the disk is well, but the system gives the process N threads at most
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <climits>
#include <cstdarg>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <iterator>
#include <string>
#include <string_view>
#include <thread>

namespace {

constexpr std::size_t kSector = 4096;

// libc's own; `same` only says of which type.
template <class Function>
Function* next(const char* name, Function* /*same*/) {
  return reinterpret_cast<Function*>(::dlsym(RTLD_NEXT, name));
}

std::string word() {
  const char* path = std::getenv("REEL_BAD_DISK");
  std::FILE* file = path == nullptr ? nullptr : std::fopen(path, "re");
  if (file == nullptr) return {};
  char text[32] = {};
  const std::size_t size = std::fread(text, 1, sizeof text, file);
  std::fclose(file);
  return std::string(text, size);
}

// How the disk is when it gets to a call.
std::string condition() {
  std::string now = word();
  for (; now == "hang"; now = word()) std::this_thread::sleep_for(std::chrono::milliseconds(5));
  return now;
}

int refuse(int error) {
  errno = error;
  return -1;
}

// 0, or why nothing can be changed.
int change_error(std::string_view now) { return now == "read-only" ? EROFS : now == "write-error" ? EIO : 0; }

// The transfer, or its first sector.
template <class Function>
ssize_t transfer(Function* move, std::string_view now, int file, const iovec* parts, int count,
                 off_t offset) {
  if (now != "short" || count < 1) return move(file, parts, count, offset);
  const iovec first{parts->iov_base, std::min(parts->iov_len, kSector)};
  return move(file, &first, 1, offset);
}

bool touches_the_latent_sector(int file, const iovec* parts, int count, off_t offset) {
  constexpr off_t kAt = 400 * kSector;
  off_t end = offset;
  for (int i = 0; i < count; ++i) end += static_cast<off_t>(parts[i].iov_len);
  char path[PATH_MAX] = {};
  return offset <= kAt && kAt < end &&
         ::readlink(("/proc/self/fd/" + std::to_string(file)).c_str(), path, sizeof path - 1) > 0 &&
         std::string_view(path).ends_with("/journal-0000000000000001");
}

int sync(const char* name, int file) {
  const std::string now = condition();
  if (now == "sync-error") return refuse(EIO);
  if (const int error = change_error(now); error != 0) return refuse(error);
  return next(name, &::fsync)(file);
}

bool has_all_its_threads() {
  constexpr std::string_view kWord = "threads-";
  const std::string now = word();
  return now.starts_with(kWord) &&
         std::ranges::distance(std::filesystem::directory_iterator("/proc/self/task")) >=
             std::stol(now.substr(kWord.size()));
}

}  // namespace

extern "C" {

ssize_t preadv(int file, const iovec* parts, int count, off_t offset) {
  const std::string now = condition();
  if (now == "read-error") return refuse(EIO);
  if (now == "latent" && touches_the_latent_sector(file, parts, count, offset)) return refuse(EIO);
  return transfer(next("preadv", &::preadv), now, file, parts, count, offset);
}

ssize_t pwritev(int file, const iovec* parts, int count, off_t offset) {
  const std::string now = condition();
  if (const int error = change_error(now); error != 0) return refuse(error);
  return transfer(next("pwritev", &::pwritev), now, file, parts, count, offset);
}

int fdatasync(int file) { return sync("fdatasync", file); }
int fsync(int file) { return sync("fsync", file); }

int fallocate(int file, int mode, off_t offset, off_t length) {
  const std::string now = condition();
  if (now == "full") return refuse(ENOSPC);
  if (const int error = change_error(now); error != 0) return refuse(error);
  return next("fallocate", &::fallocate)(file, mode, offset, length);
}

int ftruncate(int file, off_t length) noexcept {
  const std::string now = condition();
  if (now == "full" && length > 0) return refuse(ENOSPC);
  if (const int error = change_error(now); error != 0) return refuse(error);
  return next("ftruncate", &::ftruncate)(file, length);
}

int openat(int directory, const char* path, int flags, ...) {
  std::va_list more;
  va_start(more, flags);
  const mode_t mode = (flags & O_CREAT) != 0 ? va_arg(more, mode_t) : 0;
  va_end(more);
  if ((flags & O_ACCMODE) != O_RDONLY && condition() == "read-only") return refuse(EROFS);
  return next("openat", &::openat)(directory, path, flags, mode);
}

int fstatat(int directory, const char* path, struct stat* status, int flags) noexcept {
  if (std::string_view(path).starts_with("journal") && word() == "stat-error") return refuse(EIO);
  return next("fstatat", &::fstatat)(directory, path, status, flags);
}

int renameat(int from, const char* name, int to, const char* new_name) noexcept {
  if (const int error = change_error(condition()); error != 0) return refuse(error);
  return next("renameat", &::renameat)(from, name, to, new_name);
}

int unlinkat(int directory, const char* name, int flags) noexcept {
  if (const int error = change_error(condition()); error != 0) return refuse(error);
  return next("unlinkat", &::unlinkat)(directory, name, flags);
}

int pthread_create(pthread_t* thread, const pthread_attr_t* attributes, void* (*run)(void*),
                   void* argument) noexcept {
  if (has_all_its_threads()) return EAGAIN;
  return next("pthread_create", &::pthread_create)(thread, attributes, run, argument);
}

}  // extern "C"
