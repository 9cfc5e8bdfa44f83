#include "harness/real/thrown.h"

#include <kj/exception.h>

#include "harness/process/refusal.h"

namespace reel::harness {

std::string what_was_thrown() {
  try {
    throw;
  } catch (const CommandError& error) {
    return error.text;
  } catch (const kj::Exception& error) {
    return error.getDescription().cStr();
  } catch (const std::exception& error) {
    return words_of(error);
  }
}

}  // namespace reel::harness
