// What a campaign keeps of one run, and that as one line of JSON: what workers tell, and what campaign files hold.
//
// A line names a mark in full where it first occurs in its stream, and by number from then on, so lines are read in the order
// in which they were written. Lines of files are untrusted: they are bounded, and a wrong one is refused with the reason.
#pragma once

#include <cstdint>
#include <expected>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "harness/simulation/simulation.h"
#include "sim/fault_kind.h"

namespace reel::harness {

enum class FailureClass : std::uint8_t {
  safety,    // an oracle or an assertion was broken
  liveness,  // the healed core did not answer, or did not agree; or somebody spun, or tried in vain for ever
  determinism,  // the same seed was another run the second time
  crash,        // the process died, or never ended
};
inline constexpr std::size_t kFailureClasses = 4;
[[nodiscard]] const char* name_of(FailureClass kind);
[[nodiscard]] FailureClass class_of_oracle(std::string_view oracle);

struct FailureRecord {
  FailureClass kind = FailureClass::safety;
  std::string oracle;
  std::string site;       // what the oracle itself calls it
  std::string signature;  // two failures of one signature are taken for the same bug (trial.h)
  std::string text;
  std::string trace;  // path of a recording; empty: there is none
  bool operator==(const FailureRecord&) const = default;
};

struct RunRecord {
  std::uint64_t seed = 0;
  std::uint64_t respin = 0;  // not 0: the cluster of this seed in another world (Cuts::respin)
  std::uint64_t chain = 0;
  std::uint64_t events = 0;
  std::int64_t simulated_ns = 0;
  std::uint64_t commits = 0;
  std::uint64_t elections = 0;
  bool repeated = false;  // it was run twice, and the runs were the same
  sim::FaultCounters faults;
  std::vector<std::string> marks;  // that it reached, in order
  std::map<Cell, std::uint64_t> cells;
  std::vector<std::uint64_t> situations;  // of a line: those that no line before it names
  std::optional<FailureRecord> failure;
};
[[nodiscard]] RunRecord record_of(const RunReport& report);

inline constexpr std::size_t kRunLineBytesMax = 1u << 20;

class RunLineWriter {
 public:
  RunLineWriter() = default;
  // Goes on where others wrote: they named these marks, in this order, and these situations.
  RunLineWriter(const std::vector<std::string>& names, const std::set<std::uint64_t>& situations);
  [[nodiscard]] std::string line(const RunRecord& record);  // without its end

 private:
  std::map<std::string, std::size_t, std::less<>> numbers_;
  std::unordered_set<std::uint64_t> told_;  // situations; looked up, never iterated
};

class RunLineReader {
 public:
  // The error is what is wrong with the line.
  [[nodiscard]] std::expected<RunRecord, std::string> read(std::string_view line);
  const std::vector<std::string>& names() const { return names_; }

 private:
  std::vector<std::string> names_;
};

}  // namespace reel::harness
