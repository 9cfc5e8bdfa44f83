#include "harness/bench/mend_client.h"

#include "harness/process/random_bits.h"
#include "harness/process/refusal.h"
#include "io/real/clock.h"
#include "io/wire/codec.h"

namespace reel::harness {
namespace {

constexpr io::Duration kAnswerMax = io::seconds(10);

}  // namespace

MendClient::MendClient(real::Loop& loop, RealClient& client, std::uint32_t size, std::uint32_t appends_per_s)
    : Driver(client.ports(), wire::kClientCallCodec),
      loop_(loop),
      data_(size, random_bits(), true),
      every_(io::nanoseconds(1'000'000'000 / std::int64_t{appends_per_s})) {
  client::AppenderOptions options;
  options.nodes = client.everyone();
  options.outstanding_max = 1;
  options.session = {random_bits(), random_bits()};
  options.seed = random_bits();
  open_appender(options);
  client.attach(*this);
  on_alarm();
  flush();
}

void MendClient::on_alarm() {
  set_alarm(real::monotonic_now() + every_);
  if (!append_error_.empty() || !appender()->can_submit()) return;
  log::TransactionInput input;
  input.data = data_.next();
  appender()->submit(input);
  submitted_at_ = real::monotonic_now();
}

void MendClient::on_committed(const std::vector<CommittedRun>&) {
  appends_.add((real::monotonic_now() - submitted_at_).ns);
}

void MendClient::on_progress() {
  if (!append_error_.empty() || !appender()->failure()) return;
  append_error_ = std::string(name_of(appender()->failure()->code)) + ": " + appender()->failure()->text;
}

void MendClient::on_other_reply(io::CallId call, const ClientReply* reply) {
  if (call != asked_) return;
  answered_at_ = real::monotonic_now();
  answered_ = true;
  if (reply != nullptr) answer_ = *reply;
}

std::optional<ClientReply> MendClient::ask(NodeId node, ClientCall question) {
  answer_.reset();
  answered_ = false;
  asked_ = call(node, std::move(question));
  flush();
  const io::Instant until = real::monotonic_now() + kAnswerMax;
  if (!loop_.run_until([&] { return answered_; }, kAnswerMax) && real::monotonic_now() < until)
    refuse("interrupted");
  return std::move(answer_);
}

std::expected<io::Duration, std::string> MendClient::look_up(NodeId node, TxnId id, const Bytes& record) {
  const io::Instant began = real::monotonic_now();
  const std::optional<ClientReply> reply = ask(node, TransactionCall{kClusterGroup, id});
  if (!reply) return std::unexpected("no answer");
  if (const auto* error = std::get_if<CallError>(&*reply))
    return std::unexpected(std::string(name_of(error->code)) + ": " + error->text);
  const auto* found = std::get_if<TransactionResult>(&*reply);
  if (found == nullptr || !found->transaction || found->transaction->record != record)
    return std::unexpected("another transaction than was written");
  return answered_at_ - began;
}

std::optional<StatusResult> MendClient::status(NodeId node) {
  const std::optional<ClientReply> reply = ask(node, StatusCall{});
  const auto* status = reply ? std::get_if<StatusResult>(&*reply) : nullptr;
  return status == nullptr ? std::nullopt : std::optional(*status);
}

}  // namespace reel::harness
