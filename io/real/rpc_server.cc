#include "io/real/rpc_server.h"

#include <utility>

#include "io/ports/assert.h"
#include "io/real/rpc_messages.h"
#include "io/real/rpc_server_inbound.h"
#include "io/wire/codec.h"
#include "io/wire/limits.h"

namespace reel::real {

namespace {

CallError overloaded(const char* text = "too many calls are waiting here: try again later") {
  CallError error = error_of(ErrorCode::overloaded, text);
  error.retry_after = io::milliseconds(20);
  return error;
}

// Of what holds memory while it waits; other calls are a few words.
std::uint64_t bytes_of(const ClientCall& call) {
  const auto* append = std::get_if<AppendCall>(&call);
  const auto* restore = std::get_if<RestoreCall>(&call);
  const auto* query = std::get_if<QueryCall>(&call);
  std::uint64_t bytes = append == nullptr ? 0 : append->block.size();
  if (query != nullptr) bytes += query->question.size();
  if (restore != nullptr) {
    for (const Bytes& entry : restore->entries) bytes += entry.size();
  }
  return bytes;
}

}  // namespace

bool same_secret(const std::string& secret, kj::StringPtr offered) {
  // As many steps as the caller's own text has: that length is no secret of ours.
  std::uint32_t difference = secret.size() == offered.size() && !secret.empty() ? 0 : 1;
  for (std::size_t i = 0; i < offered.size(); ++i) {
    const char expected = secret.empty() ? '\0' : secret[i % secret.size()];
    difference |= static_cast<std::uint8_t>(expected ^ offered[i]);
  }
  return difference == 0;
}

// What a stranger holds.
class RpcServer::Door final : public schema::Door::Server {
 public:
  Door(BackPointer back, std::uint64_t inbound) : back_(std::move(back)), inbound_(inbound) {}

 protected:
  kj::Promise<void> login(schema::Reel::Server::LoginContext context) override {
    RpcServer& server = back_->get();
    auto results = context.getResults();
    const auto version = server.agree(inbound_, versions_of(context.getParams()));
    if (!version) {
      write(results.initError(), version.error());
      return kj::READY_NOW;
    }
    const auto rights = server.log_in(inbound_, context.getParams().getToken());
    if (!rights) {
      write(results.initError(), rights.error());
      return kj::READY_NOW;
    }
    results.setSession(server.new_session(inbound_, *rights));
    server.describe(results.initNode(), *version);
    write(results.getNode(), server.options_.members);
    return kj::READY_NOW;
  }

  kj::Promise<void> login(schema::PeerEntrance::Server::LoginContext context) override {
    RpcServer& server = back_->get();
    auto results = context.getResults();
    const auto version = server.agree(inbound_, versions_of(context.getParams()));
    if (!version) {
      write(results.initError(), version.error());
      return kj::READY_NOW;
    }
    if (!server.log_in_peer(inbound_, context.getParams().getToken())) {
      write(results.initError(), error_of(ErrorCode::unauthorized, "the token is not the peers' token"));
      return kj::READY_NOW;
    }
    results.setPeers(server.new_peers(inbound_, *version));
    return kj::READY_NOW;
  }

 private:
  BackPointer back_;
  std::uint64_t inbound_;
};

// ---- connections

RpcServer::RpcServer(Transport& transport, RpcServerOptions options)
    : transport_(transport), options_(std::move(options)), back_(std::make_shared<Back>()), tasks_(*this) {
  back_->server = this;
  for (const AccessToken& token : options_.tokens) {
    REEL_CHECK(!token.secret.empty() && token.secret.size() <= kTokenBytesMax);
  }
  REEL_CHECK(options_.peer_token.size() <= kTokenBytesMax);
  REEL_CHECK(options_.strangers_max > 0);
  REEL_CHECK(options_.frame_bytes_max >= kStrangerBytesMax && options_.frame_bytes_max <= kFrameBytesMax);
}

RpcServer::~RpcServer() noexcept { back_->server = nullptr; }

void RpcServer::listen(kj::Own<kj::ConnectionReceiver> receiver) {
  auto accepting = accept_next(*receiver);
  tasks_.add(accepting.attach(kj::mv(receiver)));
}

kj::Promise<void> RpcServer::accept_next(kj::ConnectionReceiver& receiver) {
  // If accept(2) fails at once, KJ throws at once.
  auto accepted = kj::evalNow([&] { return receiver.accept(); });
  return accepted.then(
      [this, &receiver](kj::Own<kj::AsyncIoStream>&& stream) {
        transport_.note_activity();
        limit_silence(*stream);
        accept(kj::mv(stream));
        // While others wait to be accepted this would go on at once, and the loop would hear of nothing else.
        constexpr std::uint64_t kAcceptBytes = 32u << 10;  // a caller's message that takes as long
        transport_.count_taken(kAcceptBytes);
        if (!transport_.turn_is_full()) return accept_next(receiver);
        return transport_.next_turn().then([this, &receiver] { return accept_next(receiver); });
      },
      [this, &receiver](kj::Exception&& exception) {
        // Out of descriptors, or a caller that left before it was accepted: the port must not stay deaf.
        transport_.notice_sparingly(std::string("could not accept a connection: ") +
                                    exception.getDescription().cStr());
        return transport_.timer().afterDelay(100 * kj::MILLISECONDS).then([this, &receiver] {
          return accept_next(receiver);
        });
      });
}

void RpcServer::accept(kj::Own<kj::AsyncIoStream> stream) {
  TransportCounters& counters = transport_.counters();
  // Whoever came first had its time: else silent ones would keep everybody out, peers too.
  if (strangers_.size() >= options_.strangers_max) {
    ++counters.refused;
    close(*strangers_.begin(), nullptr);
  }
  ++counters.accepted;
  const std::uint64_t id = ++last_inbound_;
  strangers_.insert(id);
  auto inbound = kj::heap<Inbound>(transport_, kj::mv(stream), kj::heap<Door>(back_, id));
  inbound->id = id;
  inbound->connection.stream().take_turns(true);
  inbound->connection.stream().watch([this, &caller = *inbound] { watch(caller); });
  inbound->deadline = transport_.timer()
                          .afterDelay(options_.login_deadline.ns * kj::NANOSECONDS)
                          .then([this, id] {
                            ++transport_.counters().logins_late;
                            close(id, "nobody logged in");
                          })
                          .eagerlyEvaluate(nullptr);
  inbound->ending = inbound->connection.on_disconnect()
                        .then([this, id] { close(id, nullptr); })
                        .eagerlyEvaluate([this, id](kj::Exception&&) { close(id, nullptr); });
  inbound_.emplace(id, kj::mv(inbound));
}

// What the RPC system keeps for a caller by itself, also where no call reaches the host.
void RpcServer::watch(Inbound& caller) {
  if (caller.connection.unread_bytes() > options_.unread_bytes_max) {
    close(caller.id, "it does not read its answers");
  } else if (caller.connection.stream().open_calls() >
             std::uint64_t{options_.calls_max} + options_.held_max) {
    close(caller.id, "it does not let go of its answers");
  } else if (caller.objects.use_count() > options_.held_max) {
    close(caller.id, "it asks for object after object, and lets go of none");
  }
}

RpcServer::Inbound* RpcServer::find(std::uint64_t inbound) {
  const auto found = inbound_.find(inbound);
  return found == inbound_.end() || found->second->closing ? nullptr : found->second.get();
}

std::uint64_t RpcServer::unread_bytes(Inbound& inbound) {
  // At the end of a turn what was filled is on its way, and counted there.
  if (std::exchange(inbound.filled_in, transport_.turns()) != transport_.turns()) {
    inbound.filled_bytes = 0;
    inbound.unread_before = inbound.connection.unread_bytes();
  }
  return std::max<std::uint64_t>(inbound.connection.unread_bytes(),
                                 inbound.unread_before + inbound.filled_bytes);
}

// A reader of hundreds of partitions may be due more at once than it may leave unread, however fast it reads.
bool RpcServer::is_too_much(std::uint64_t id, const ClientReply& reply) {
  Inbound* inbound = find(id);
  const auto* feed = std::get_if<FeedResult>(&reply);
  return inbound != nullptr && feed != nullptr && (!feed->entries.empty() || !feed->matches.empty()) &&
         unread_bytes(*inbound) > options_.unread_bytes_max / 4;
}

// A caller, with so many bytes more for it. One that does not read what it is told loses its connection.
RpcServer::Inbound* RpcServer::find_reading(std::uint64_t id, std::uint64_t more) {
  Inbound* inbound = find(id);
  if (inbound == nullptr) return nullptr;
  if (unread_bytes(*inbound) > options_.unread_bytes_max) {
    close(id, "it does not read its answers");
    return nullptr;
  }
  inbound->filled_bytes += more;
  transport_.end_turn();
  return inbound;
}

void RpcServer::close(std::uint64_t id, const char* why) {
  Inbound* inbound = find(id);
  if (inbound == nullptr) return;
  inbound->closing = true;
  strangers_.erase(id);
  if (inbound->client) --clients_;
  if (why != nullptr) transport_.notice_sparingly(std::string("closed a connection: ") + why);
  // Often called from inside the connection's own callbacks: it dies in an event of its own.
  tasks_.add(kj::evalLater([this, id] {
    std::erase_if(links_, [id](const auto& link) { return link.second == id; });
    inbound_.erase(id);
  }));
}

void RpcServer::taskFailed(kj::Exception&& exception) {
  transport_.notice(std::string("a task of the server failed: ") + exception.getDescription().cStr());
}

// ---- login

void RpcServer::admit(Inbound& inbound, bool client) {
  ++transport_.counters().logins;
  inbound.connection.stream().authenticate(client ? options_.frame_bytes_max : kFrameBytesMax);
  inbound.connection.stream().take_turns(client);
  if (client && !std::exchange(inbound.client, true)) ++clients_;
  if (inbound.known) return;
  inbound.known = true;
  strangers_.erase(inbound.id);
  inbound.deadline = nullptr;
}

std::expected<std::uint32_t, CallError> RpcServer::agree(std::uint64_t id, wire::Versions caller) {
  const std::uint32_t version = wire::agreed(options_.versions, caller);
  if (version != 0) return version;
  if (Inbound* inbound = find(id)) refuse_login(*inbound);
  const std::string why = wire::disagreement(options_.versions, caller);
  return std::unexpected(error_of(ErrorCode::no_common_version, why.c_str()));
}

std::expected<io::Rights, CallError> RpcServer::log_in(std::uint64_t id, kj::StringPtr token) {
  Inbound* inbound = find(id);
  const CallError unknown = error_of(ErrorCode::unauthorized, "the token is not known here");
  if (inbound == nullptr || inbound->tried || token.size() > kTokenBytesMax) return std::unexpected(unknown);
  io::Rights rights = io::Rights::none;
  // All of them, always: where a match stands must not show either.
  for (const AccessToken& known : options_.tokens) {
    if (same_secret(known.secret, token)) rights = rights | known.rights;
  }
  const bool full = !inbound->client && clients_ >= options_.connections_max;
  if (rights == io::Rights::none || full) refuse_login(*inbound);
  if (rights == io::Rights::none) return std::unexpected(unknown);
  if (full) {
    CallError error = error_of(ErrorCode::overloaded, "this node serves as many connections as it may");
    error.limit = options_.connections_max;
    error.retry_after = options_.login_deadline;
    return std::unexpected(std::move(error));
  }
  admit(*inbound, true);
  return rights;
}

bool RpcServer::log_in_peer(std::uint64_t id, kj::StringPtr token) {
  Inbound* inbound = find(id);
  if (inbound == nullptr || inbound->tried || token.size() > kTokenBytesMax) return false;
  const bool right = same_secret(options_.peer_token, token);
  if (right) {
    admit(*inbound, false);
  } else {
    refuse_login(*inbound);
  }
  return right;
}

void RpcServer::refuse_login(Inbound& inbound) {
  // The connection stays a stranger's until its deadline; the answer has time to arrive.
  inbound.tried = true;
  ++transport_.counters().logins_refused;
}

void RpcServer::describe(schema::NodeInfo::Builder to, std::uint32_t version) const {
  to.setNode(options_.self.value);
  to.setCluster(options_.cluster.value);
  to.setIncarnation(incarnation_.value);
  to.setSchemaVersion(version);
}

// ---- calls

std::optional<io::CallId> RpcServer::begin(std::uint64_t inbound, io::Rights rights, ClientCall body,
                                           Answer answer, kj::Own<kj::PromiseFulfiller<void>> done) {
  ++transport_.counters().calls;
  const std::uint64_t bytes = bytes_of(body);
  if (host_ == nullptr) {
    answer(error_of(ErrorCode::unavailable, "the node is starting or stopping: try again later"));
    return std::nullopt;
  }
  // Also whoever asks and asks, and reads no refusal.
  if (find_reading(inbound, 0) == nullptr || waiting_.size() >= options_.calls_max ||
      waiting_bytes_ + bytes > options_.call_bytes_max) {
    answer(overloaded());
    return std::nullopt;
  }
  const io::CallId id(++last_call_);
  waiting_.emplace(id, Waiting{inbound, bytes, std::move(answer), kj::mv(done)});
  waiting_bytes_ += bytes;
  host_->on_call(id, rights, wire::parcel(std::move(body)));
  return id;
}

kj::Promise<void> RpcServer::call(std::uint64_t inbound, io::Rights rights, ClientCall body, Answer answer) {
  auto done = kj::newPromiseAndFulfiller<void>();
  const auto id = begin(inbound, rights, std::move(body), std::move(answer), kj::mv(done.fulfiller));
  if (!id) return kj::READY_NOW;
  // If the caller or its connection goes away first, the promise dies, and the host is told.
  return done.promise.attach(kj::defer([back = back_, id = *id] {
    if (back->server != nullptr) back->server->cancelled(id);
  }));
}

void RpcServer::cancelled(io::CallId id) {
  const auto found = waiting_.find(id);
  if (found == waiting_.end()) return;  // it was answered
  waiting_bytes_ -= found->second.bytes;
  waiting_.erase(found);
  ++transport_.counters().calls_cancelled;
  if (host_ != nullptr) host_->on_call_cancelled(id);
}

void RpcServer::reply(io::CallId id, io::Parcel body) {
  const auto found = waiting_.find(id);
  if (found == waiting_.end()) return;  // cancelled meanwhile
  Waiting waiting = std::move(found->second);
  waiting_.erase(found);
  waiting_bytes_ -= waiting.bytes;
  if (is_too_much(waiting.inbound, body.get<ClientReply>()))
    body = wire::parcel(ClientReply(overloaded("earlier answers are not read yet: try again later")));
  const ClientReply& reply = body.get<ClientReply>();
  Inbound* inbound = find_reading(waiting.inbound, size_hint(reply).wordCount * sizeof(capnp::word));
  if (waiting.done.get() == nullptr) return waiting.answer(reply);
  // Results that were not filled in would read as an empty success: without them the call fails.
  if (inbound == nullptr) return waiting.done->reject(KJ_EXCEPTION(DISCONNECTED, "the connection is closed"));
  const auto failure = kj::runCatchingExceptions([&] { waiting.answer(reply); });
  if (failure == nullptr) return waiting.done->fulfill();
  waiting.done->reject(KJ_EXCEPTION(FAILED, "the answer could not be sent"));
}

}  // namespace reel::real
