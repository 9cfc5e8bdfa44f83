// The client of `bench mend`: appends now and then, as a quiet cluster has it, and looks up single transactions at one node, which
// has to read them from its disk.
#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>

#include "harness/bench/histogram.h"
#include "harness/bench/load_data.h"
#include "harness/real/real_client.h"
#include "node/client/driver.h"

namespace reel::harness {

class MendClient final : public client::Driver {
 public:
  // `appends_per_s`: one at a time, of `size` bytes.
  MendClient(real::Loop& loop, RealClient& client, std::uint32_t size, std::uint32_t appends_per_s);

  // How long the answer took; an error is what a program would see. Both run the loop, and refuse (CommandError) on Ctrl-C.
  [[nodiscard]] std::expected<io::Duration, std::string> look_up(NodeId node, TxnId id, const Bytes& record);
  [[nodiscard]] std::optional<StatusResult> status(NodeId node);

  const Histogram& appends() const { return appends_; }
  // Of the appends, which end with it.
  const std::string& append_error() const { return append_error_; }

  void on_committed(const std::vector<CommittedRun>& runs) override;
  void on_progress() override;
  void on_other_reply(io::CallId call, const ClientReply* reply) override;
  void on_alarm() override;

 private:
  // nullopt: the connection ended, or there was no answer for long.
  std::optional<ClientReply> ask(NodeId node, ClientCall question);

  real::Loop& loop_;
  LoadData data_;
  io::Duration every_;
  io::Instant submitted_at_;
  Histogram appends_;
  std::string append_error_;

  io::CallId asked_;
  std::optional<ClientReply> answer_;
  bool answered_ = false;
  io::Instant answered_at_;
};

}  // namespace reel::harness
