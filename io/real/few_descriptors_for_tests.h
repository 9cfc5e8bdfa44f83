// While one of these lives, the process can open so many more files and sockets, and then gets EMFILE.
#pragma once

#include <fcntl.h>
#include <sys/resource.h>

#include "io/ports/assert.h"

namespace reel::real {

class FewDescriptors {
 public:
  explicit FewDescriptors(int left) {
    REEL_CHECK(::getrlimit(RLIMIT_NOFILE, &before_) == 0);
    int end = 0;  // the limit is on their numbers
    for (; left > 0; ++end) left -= ::fcntl(end, F_GETFD) < 0 ? 1 : 0;
    const rlimit few{static_cast<rlim_t>(end), before_.rlim_max};
    REEL_CHECK(::setrlimit(RLIMIT_NOFILE, &few) == 0);
  }
  ~FewDescriptors() { REEL_CHECK(::setrlimit(RLIMIT_NOFILE, &before_) == 0); }
  FewDescriptors(const FewDescriptors&) = delete;
  FewDescriptors& operator=(const FewDescriptors&) = delete;

 private:
  rlimit before_{};
};

}  // namespace reel::real
