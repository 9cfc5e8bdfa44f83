// Campaign files come from other machines, and from processes that were killed. Whatever one holds: refused, or a campaign that can
// be resumed behind a whole line, and reported in every form.
//
// input: the file.
#include "harness/campaign/campaign_file.h"

#include <cstdint>
#include <sstream>
#include <string>

#include "io/ports/assert.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace reel::harness;
  const std::string text(data, data + size);
  std::istringstream in(text);
  const auto content = read_campaign(in);
  if (!content) return 0;
  REEL_CHECK(content->whole_bytes == text.rfind('\n') + 1);
  const auto options = content->head.simulation.to_map();
  REEL_CHECK(SimulationOptions::from_map(options).value().to_map() == options);
  const CampaignReport& report = content->report;
  REEL_CHECK(report.seeds <= content->runs && report.simulated_seconds() >= 0);
  REEL_CHECK(to_json(report, {}).ends_with('}') && matrix_of(report).ends_with('\n'));
  REEL_CHECK(to_junit(report, {}, "reel sim").contains("<failure ") == (report.failures > 0));
  return 0;
}
