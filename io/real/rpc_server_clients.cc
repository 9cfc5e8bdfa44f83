// The capabilities of clients (client.capnp): who holds one may do what it offers, and no more.
#include "io/ports/assert.h"
#include "io/real/rpc_messages.h"
#include "io/real/rpc_server_inbound.h"
#include "io/wire/limits.h"

namespace reel::real {
namespace {

// Of an answer with one object or a refusal. A caller may ask for thousands at once, and each would take 8 KiB.
constexpr capnp::MessageSize kObjectSize{32, 1};

}  // namespace

template <class Object>
kj::Own<Object> RpcServer::counted(std::uint64_t inbound, kj::Own<Object> object) {
  const Inbound* caller = find(inbound);
  return caller == nullptr ? kj::mv(object) : object.attach(std::shared_ptr(caller->objects));
}  // NOLINT(clang-analyzer-cplusplus.NewDeleteLeaks): what attach() makes is its own disposer

class RpcServer::Reading : public virtual schema::Reader::Server {
 public:
  Reading(BackPointer back, std::uint64_t inbound, io::Rights rights, std::uint32_t partition)
      : back_(std::move(back)), inbound_(inbound), rights_(rights), group_(group_of(partition)) {}

 protected:
  kj::Promise<void> feed(FeedContext context) override {
    const auto call = read(context.getParams(), group_);
    if (call) return start(*call, context);
    write(context.getResults(), ClientReply(call.error()));
    return kj::READY_NOW;
  }

  kj::Promise<void> highWater(HighWaterContext context) override {
    return start(HighWaterCall{group_, context.getParams().getLinearizable()}, context);
  }

  kj::Promise<void> transaction(TransactionContext context) override {
    return start(TransactionCall{group_, TxnId(context.getParams().getId())}, context);
  }

  kj::Promise<void> query(QueryContext context) override {
    auto call = read(context.getParams(), group_, memory());
    if (call) return start(std::move(*call), context);
    write(context.getResults(), ClientReply(call.error()));
    return kj::READY_NOW;
  }

  template <class Context>
  kj::Promise<void> start(ClientCall call, Context context) {
    context.releaseParams();
    context.allowCancellation();
    return back_->get().call(inbound_, rights_, std::move(call), [context](const ClientReply& reply) mutable {
      write(context.getResults(size_hint(reply)), reply);
    });
  }

  const FrameMemory& memory() const {
    Inbound* inbound = back_->get().find(inbound_);
    if (inbound == nullptr) kj::throwFatalException(KJ_EXCEPTION(DISCONNECTED, "the connection is closed"));
    return *inbound->connection.stream().memory();
  }

  BackPointer back_;
  std::uint64_t inbound_;
  io::Rights rights_;
  GroupId group_;
};

class RpcServer::ReadOnly final : public RpcServer::Reading {
 public:
  using Reading::Reading;
};

class RpcServer::ReadAndAppend final : public virtual schema::Partition::Server, public RpcServer::Reading {
 public:
  using Reading::Reading;

 protected:
  kj::Promise<void> append(AppendContext context) override {
    auto call = read(context.getParams().getBatch(), group_, memory());
    if (call) return start(std::move(*call), context);
    write(context.getResults(), ClientReply(call.error()));
    return kj::READY_NOW;
  }

  kj::Promise<void> resolve(ResolveContext context) override {
    const auto call = read(context.getParams(), group_);
    if (call) return start(*call, context);
    write(context.getResults(), ClientReply(call.error()));
    return kj::READY_NOW;
  }

  kj::Promise<void> appendEach(AppendEachContext context) override;
};

// Appends that came in one message, and are answered in one.
class RpcServer::Together {
 public:
  using Context = capnp::CallContext<schema::Partition::AppendEachParams, schema::AppendEachResult>;
  Together(Context context, std::size_t count) : context_(kj::mv(context)), replies_(count), left_(count) {}

  void take(std::size_t at, const ClientReply& reply) {
    replies_[at] = reply;
    if (--left_ == 0) answer();
  }
  void await(io::CallId call) { calls_.push_back(call); }
  kj::Promise<void> done() {
    auto pair = kj::newPromiseAndFulfiller<void>();
    done_ = kj::mv(pair.fulfiller);
    return kj::mv(pair.promise);
  }
  const std::vector<io::CallId>& calls() const { return calls_; }

 private:
  void answer() {
    const auto failure = kj::runCatchingExceptions([this] {
      std::uint64_t words = 0;
      for (const ClientReply& reply : replies_) words += size_hint(reply).wordCount;
      auto results = context_.getResults(capnp::MessageSize{words, 0})
                         .initResults(static_cast<unsigned>(replies_.size()));
      for (unsigned i = 0; i < replies_.size(); ++i) write(results[i], replies_[i]);
    });
    if (failure == nullptr) return done_->fulfill();
    done_->reject(KJ_EXCEPTION(FAILED, "the answer could not be sent"));
  }

  Context context_;
  std::vector<ClientReply> replies_;
  std::size_t left_;
  std::vector<io::CallId> calls_;
  kj::Own<kj::PromiseFulfiller<void>> done_;
};

kj::Promise<void> RpcServer::ReadAndAppend::appendEach(AppendEachContext context) {
  const auto batches = context.getParams().getBatches();
  std::uint64_t bytes = 0;
  for (unsigned i = 0; i < batches.size() && i < kAppendEachMax; ++i) bytes += batches[i].getBlock().size();
  if (batches.size() == 0 || batches.size() > kAppendEachMax ||
      (batches.size() > 1 && bytes > kAppendEachBytesMax)) {
    CallError error = error_of(batches.size() == 0 ? ErrorCode::malformed : ErrorCode::too_large,
                               "appendEach takes from 1 to 1024 batches, of 256 KiB together: split them");
    error.limit = batches.size() > kAppendEachMax ? kAppendEachMax : kAppendEachBytesMax;
    write(context.getResults().initError(), error);
    return kj::READY_NOW;
  }
  std::vector<std::expected<AppendCall, CallError>> calls;
  calls.reserve(batches.size());
  for (const auto batch : batches) calls.push_back(read(batch, group_, memory()));
  context.releaseParams();
  context.allowCancellation();
  const auto together = std::make_shared<Together>(context, calls.size());
  auto done = together->done();
  RpcServer& server = back_->get();
  for (std::size_t i = 0; i < calls.size(); ++i) {
    if (!calls[i]) {
      together->take(i, ClientReply(calls[i].error()));
      continue;
    }
    const auto id = server.begin(inbound_, rights_, std::move(*calls[i]),
                                 [together, i](const ClientReply& reply) { together->take(i, reply); }, {});
    if (id) together->await(*id);
  }
  return done.attach(kj::defer([back = back_, together] {
    if (back->server == nullptr) return;
    for (const io::CallId id : together->calls()) back->server->cancelled(id);
  }));
}

class RpcServer::Admin final : public schema::Admin::Server {
 public:
  Admin(BackPointer back, std::uint64_t inbound, io::Rights rights)
      : back_(std::move(back)), inbound_(inbound), rights_(rights) {}

 protected:
  kj::Promise<void> createPartitions(CreatePartitionsContext context) override {
    return ask(context, CreatePartitionsCall{context.getParams().getTotal()});
  }

  kj::Promise<void> removeReaderGroup(RemoveReaderGroupContext context) override {
    const auto name = read_name(context.getParams().getName());
    if (!name) {
      write(context.getResults().initError(), name.error());
      return kj::READY_NOW;
    }
    return order(context, RemoveReaderGroupCall{*name});
  }

  kj::Promise<void> transfer(TransferContext context) override {
    const auto params = context.getParams();
    return order(context, TransferCall{group_of(params.getPartition()), NodeId(params.getTo())});
  }

  kj::Promise<void> pauseCommits(PauseCommitsContext context) override {
    context.allowCancellation();
    const auto params = context.getParams();
    const PauseCommitsCall call{group_of(params.getPartition()), duration_of(params.getLengthNs())};
    return back_->get().call(inbound_, rights_, call, [context](const ClientReply& reply) mutable {
      const auto* error = std::get_if<CallError>(&reply);
      if (error != nullptr) return write(context.getResults().initError(), *error);
      const auto* result = std::get_if<PauseCommitsResult>(&reply);
      REEL_CHECK(result != nullptr);
      context.getResults().setLeftNs(static_cast<std::uint64_t>(result->left.ns));
    });
  }

  kj::Promise<void> retention(RetentionContext context) override {
    const auto params = context.getParams();
    return ask(context, RetentionCall{read_scope(params.getPartition(), params.getAll()), {}});
  }

  kj::Promise<void> limitHistory(LimitHistoryContext context) override {
    const auto params = context.getParams();
    return ask(context,
               RetentionCall{read_scope(params.getPartition(), params.getAll()), read(params.getLimits())});
  }

  kj::Promise<void> markForced(MarkForcedContext context) override {
    return ask(context, MarkForcedCall{context.getParams().getTime()});
  }

  kj::Promise<void> restore(RestoreContext context) override {
    Inbound* inbound = back_->get().find(inbound_);
    if (inbound == nullptr) kj::throwFatalException(KJ_EXCEPTION(DISCONNECTED, "the connection is closed"));
    auto call = read(context.getParams(), *inbound->connection.stream().memory());
    if (!call) {
      write(context.getResults(), ClientReply(call.error()));
      return kj::READY_NOW;
    }
    context.releaseParams();
    return ask(context, std::move(*call));
  }

  kj::Promise<void> transport(TransportContext context) override {
    const TransportCounters& from = back_->get().transport_.counters();
    auto to = context.getResults().initCounters();
    to.setAccepted(from.accepted);
    to.setRefused(from.refused);
    to.setLogins(from.logins);
    to.setLoginsRefused(from.logins_refused);
    to.setLoginsLate(from.logins_late);
    to.setFramesRefused(from.frames_refused);
    to.setCalls(from.calls);
    to.setCallsCancelled(from.calls_cancelled);
    to.setPeerMessagesSent(from.peer_messages_sent);
    to.setPeerMessagesReceived(from.peer_messages_received);
    to.setPeerMessagesDropped(from.peer_messages_dropped);
    to.setBytesSent(from.bytes_sent);
    to.setBytesReceived(from.bytes_received);
    to.setWrites(from.writes);
    return kj::READY_NOW;
  }

 private:
  // A call whose answer is an error or nothing.
  template <class Context>
  kj::Promise<void> order(Context context, ClientCall call) {
    context.allowCancellation();
    return back_->get().call(inbound_, rights_, std::move(call), [context](const ClientReply& reply) mutable {
      if (const auto* error = std::get_if<CallError>(&reply)) write(context.getResults().initError(), *error);
    });
  }

  template <class Context>
  kj::Promise<void> ask(Context context, ClientCall call) {
    context.allowCancellation();
    return back_->get().call(inbound_, rights_, std::move(call), [context](const ClientReply& reply) mutable {
      write(context.getResults(size_hint(reply)), reply);
    });
  }

  BackPointer back_;
  std::uint64_t inbound_;
  io::Rights rights_;
};

class RpcServer::Session final : public schema::Session::Server {
 public:
  Session(BackPointer back, std::uint64_t inbound, io::Rights rights)
      : back_(std::move(back)), inbound_(inbound), rights_(rights) {}

 protected:
  kj::Promise<void> partition(PartitionContext context) override {
    auto results = context.getResults(kObjectSize);
    if (!io::includes(rights_, io::Rights::read | io::Rights::append)) {
      write(results.initError(), error_of(ErrorCode::unauthorized, "this token may not append"));
      return kj::READY_NOW;
    }
    const std::uint32_t partition = context.getParams().getPartition();
    results.setPartition(
        back_->get().counted(inbound_, kj::heap<ReadAndAppend>(back_, inbound_, rights_, partition)));
    return kj::READY_NOW;
  }

  kj::Promise<void> reader(ReaderContext context) override {
    auto results = context.getResults(kObjectSize);
    if (!io::includes(rights_, io::Rights::read)) {
      write(results.initError(), error_of(ErrorCode::unauthorized, "this token may not read"));
      return kj::READY_NOW;
    }
    const std::uint32_t partition = context.getParams().getPartition();
    results.setReader(
        back_->get().counted(inbound_, kj::heap<ReadOnly>(back_, inbound_, io::Rights::read, partition)));
    return kj::READY_NOW;
  }

  kj::Promise<void> status(StatusContext context) override {
    context.allowCancellation();
    return back_->get().call(inbound_, rights_, StatusCall{}, [context](const ClientReply& reply) mutable {
      write(context.getResults(size_hint(reply)), reply);
    });
  }

  kj::Promise<void> readerGroup(ReaderGroupContext context) override {
    const auto call = read(context.getParams().getReport());
    if (!call) {
      write(context.getResults(), ClientReply(call.error()));
      return kj::READY_NOW;
    }
    context.releaseParams();
    context.allowCancellation();
    return back_->get().call(inbound_, rights_, *call, [context](const ClientReply& reply) mutable {
      write(context.getResults(size_hint(reply)), reply);
    });
  }

  kj::Promise<void> readerGroups(ReaderGroupsContext context) override {
    const auto name = read_name(context.getParams().getName());
    if (!name) {
      write(context.getResults(), ClientReply(name.error()));
      return kj::READY_NOW;
    }
    context.allowCancellation();
    return back_->get().call(
        inbound_, rights_, ReaderGroupsCall{*name},
        [context](const ClientReply& reply) mutable { write(context.getResults(size_hint(reply)), reply); });
  }

  kj::Promise<void> admin(AdminContext context) override {
    if (!io::includes(rights_, io::Rights::admin)) {
      write(context.getResults().initError(),
            error_of(ErrorCode::unauthorized, "this token is not an operator's"));
      return kj::READY_NOW;
    }
    context.getResults().setAdmin(back_->get().counted(inbound_, kj::heap<Admin>(back_, inbound_, rights_)));
    return kj::READY_NOW;
  }

 private:
  BackPointer back_;
  std::uint64_t inbound_;
  io::Rights rights_;
};

schema::Session::Client RpcServer::new_session(std::uint64_t inbound, io::Rights rights) {
  return counted(inbound, kj::heap<Session>(back_, inbound, rights));
}

}  // namespace reel::real
