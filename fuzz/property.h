// Runs a RapidCheck property inside a GoogleTest: the same cases in every run; RC_PARAMS="seed=…" explores others, as many.
#pragma once

#include <gtest/gtest.h>
#include <rapidcheck.h>

#include <cstdlib>
#include <sstream>

namespace reel::fuzz {

struct Effort {
  int cases = 0;
  int size_max = 0;  // RapidCheck's size, which bounds the length of containers
  std::uint64_t seed = 1;
};

template <class Property>
void check_property(Effort effort, Property property) {
  rc::detail::TestParams params = rc::detail::configuration().testParams;
  if (std::getenv("RC_PARAMS") == nullptr) params.seed = effort.seed;
  params.maxSuccess = effort.cases;
  params.maxSize = effort.size_max;
  rc::detail::TestMetadata metadata;
  metadata.id = ::testing::UnitTest::GetInstance()->current_test_info()->name();
  const rc::detail::TestResult result = rc::detail::checkTestable(property, metadata, params);
  if (result.is<rc::detail::SuccessResult>()) return;
  std::ostringstream text;
  rc::detail::printResultMessage(result, text);
  ADD_FAILURE() << text.str();
}

}  // namespace reel::fuzz
