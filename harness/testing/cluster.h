// reel::testing::Cluster: a whole cluster of Reel inside a test, in virtual time, repeatable from its seed. It is the
// simulator itself, so what a test meets here is what production does, and every step is watched by its oracles.
//
//   reel::testing::Cluster cluster({.seed = 7});
//   EXPECT_TRUE(cluster.run([&](reel::testing::Client& client) {
//     auto first = client.append({.data = "opened", .write_locks = {"account 1"}});
//     cluster.lose_answers(1);                 // the next append commits, and its answer is lost
//     auto second = client.append({.data = "deposit", .read_locks = {"account 1"}, .based_on = first->id});
//     ASSERT_TRUE(second.has_value());         // exactly once all the same
//     cluster.crash(cluster.leader());
//     EXPECT_EQ(client.read(0)->size(), 2u);   // the others serve
//   }));
//
// Programs are plain blocking code, each on a fiber of its own machine. They may use whatever is deterministic; clocks,
// entropy, threads and files are caught. Everything here is used from the one thread of the test.
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "io/ports/time.h"
#include "model/violation.h"
#include "node/client_message.h"
#include "node/state_machine.h"

namespace reel::testing {

struct ClusterOptions {
  std::uint64_t seed = 1;
  std::uint32_t nodes = 3;       // 1 to 7
  std::uint32_t partitions = 1;  // 1 to 16
  // Sessions that were idle for so long, by the log's time, are dropped; not given: the state machine's default.
  std::optional<io::Duration> session_expiry{};
  io::Duration call_timeout = io::milliseconds(500);  // of clients: then they ask elsewhere
  // Payload bytes after which a node moves what it has applied out of its log, and saves its state; not given: more than tests
  // write. Whoever lacks more than that fetches a snapshot.
  std::optional<std::uint64_t> segment_bytes{};
  // Writes after which its journal begins another file, and gives back those that nobody needs; not given: likewise.
  std::optional<std::uint32_t> journal_writes{};
  // Of its journal, above which whoever holds up its oldest file has to make room; not given: likewise.
  std::optional<std::uint64_t> journal_bytes{};
  // That a node keeps in memory of its log's end, and as much of what it has read back; not given: likewise.
  std::optional<std::uint64_t> cache_bytes{};
  // A state machine of your own in each partition: then client.query() asks it.
  node::MachineFactory machine{};
  // So many more nodes, numbered behind the others, are taking the place of all but the first. The change stands still in its
  // middle (Raft §6): the first and the new ones are in the joint configuration, the others have not heard of it.
  std::uint32_t joining = 0;
};

struct Transaction {
  std::string data{};
  std::uint32_t header = 0;
  std::vector<std::string> write_locks{};
  std::vector<std::string> read_locks{};
  std::vector<std::string> append_locks{};
  std::optional<std::uint64_t> based_on{};  // the highest id that is applied; nothing: none is
};

struct Committed {
  std::uint64_t id = 0;
  std::uint64_t time = 0;  // commit time, HLC nanoseconds
  bool operator==(const Committed&) const = default;
};

// Why there is no commit. What was refused, or burned, never commits under this request.
struct NotCommitted {
  enum class Reason : std::uint8_t { conflict, stale, burned, unknown } reason{};
  std::string key{};     // conflict: the key
  std::uint64_t id = 0;  // conflict: who changed it; stale: the floor
  std::string text{};    // unknown: no answer came in time
};

struct Read {
  std::uint64_t id = 0;
  std::uint64_t time = 0;
  std::uint32_t header = 0;
  std::string data{};
  bool operator==(const Read&) const = default;
};

// What a state machine says, as it is after all transactions before `applied`.
struct Answer {
  std::string text{};
  std::uint64_t applied = 0;
};

// How an operation of a disk fails, and is told so.
enum class DiskError : std::uint8_t {
  device,     // of what moves bytes
  cut_short,  // a read brings less than was asked for; of a write, only its beginning arrives
  sync        // and what it covers may be gone
};
// What a disk without room refuses, beside new files.
enum class DiskFull : std::uint8_t { nothing_else, writes, syncs };
// What a disk does to a sector and keeps to itself.
enum class DiskMistake : std::uint8_t {
  lost_write,         // what it held before its last write is back
  misdirected_write,  // its last write is where its neighbour was
  stale_read,         // the next read brings what it held before
  misdirected_read,   // the next read brings its neighbour
};

class Cluster;

// A client's blocking calls; to be used on its own fiber only, so inside of its program.
class Client {
 public:
  // Exactly once, whoever dies meanwhile; asked again and again until there is an answer or `limit` has passed. Then
  // resolve() tells what became of it.
  std::expected<Committed, NotCommitted> append(const Transaction& transaction, std::uint32_t partition = 0,
                                                io::Duration limit = io::seconds(30));
  // The fate of the last append of this client in the partition, for good: what had none is burned.
  std::expected<Committed, NotCommitted> resolve(std::uint32_t partition = 0,
                                                 io::Duration limit = io::seconds(30));
  // What a node knows to be committed, from this id on; an empty answer is one, too. Nothing: no answer in time.
  std::optional<std::vector<Read>> read(std::uint64_t from, std::uint32_t partition = 0,
                                        io::Duration limit = io::seconds(30));
  // The same from the first transaction on whose commit time is this one or later.
  std::optional<std::vector<Read>> read_since(std::uint64_t time, std::uint32_t partition = 0,
                                              io::Duration limit = io::seconds(30));
  // Follows the feed from this id on, with the reader of `reel feed --follow`, until `visit` returns false. Node 1 is asked first.
  // False: the feed has failed, as it does where history is dropped.
  bool follow(std::uint64_t from, const std::function<bool(const Read&)>& visit, std::uint32_t partition = 0);
  // How many transactions the partition holds: linearizable.
  std::optional<std::uint64_t> high_water(std::uint32_t partition = 0, io::Duration limit = io::seconds(30));
  // Asks the partition's state machine: linearizable. Nothing: no answer in time, or there is no machine.
  std::optional<Answer> query(std::string_view question, std::uint32_t partition = 0,
                              io::Duration limit = io::seconds(30));
  // As if the partition had come back from a backup without its first transactions: the next one is `first`. Nobody may have
  // appended to it. False: no answer in time, or it is not empty, or its state machine needs what is missing.
  bool begin_at(std::uint64_t first, std::uint32_t partition = 0, io::Duration limit = io::seconds(30));
  // There are `total` partitions from now on, if there were fewer (at most 16). How many there are.
  std::optional<std::uint32_t> create_partitions(std::uint32_t total, io::Duration limit = io::seconds(30));
  // Orders the partition's leader to hand over to this node. True: it has begun; see Cluster::leader() for what came of it.
  bool transfer(std::uint32_t to, std::uint32_t partition = 0, io::Duration limit = io::seconds(30));
  // As `reel admin retention --before`: what precedes this transaction is to go. False: no answer in time.
  bool drop_before(std::uint64_t id, std::uint32_t partition = 0, io::Duration limit = io::seconds(30));
  // As `reel admin retention --age`: what is older is to go. Likewise.
  bool keep_for(io::Duration age, std::uint32_t partition = 0, io::Duration limit = io::seconds(30));
  void sleep(io::Duration span);

 private:
  friend class Cluster;
  struct Inside;
  explicit Client(Inside& inside) : inside_(inside) {}
  std::optional<std::vector<Read>> feed(const FeedCall& call, io::Duration limit);
  Inside& inside_;
};

class Cluster {
 public:
  explicit Cluster(const ClusterOptions& options = {});
  ~Cluster();

  using Program = std::function<void(Client&)>;
  // Another client, which begins with the next run().
  void start(Program program);
  // Runs the world until every program has ended: false if one has not within `limit` of virtual time, or if an oracle
  // has found a violation.
  bool run(io::Duration limit = io::seconds(120));
  bool run(Program program, io::Duration limit = io::seconds(120));
  // Lets virtual time pass with no program of its own.
  void run_for(io::Duration span);

  // ---- on demand. Nodes are 1, 2, …; what is changed stays until it is changed back.

  // Who leads the partition as far as the others follow; 0: nobody.
  [[nodiscard]] std::uint32_t leader(std::uint32_t partition = 0) const;
  // The nth node, from 1 on, in order of number, that runs and does not lead; 0: there are not so many.
  [[nodiscard]] std::uint32_t follower(std::uint32_t nth, std::uint32_t partition = 0) const;
  // The nth node, likewise, that reaches none of the others.
  [[nodiscard]] std::uint32_t cut_off(std::uint32_t nth = 1) const;
  // What a node that runs says of itself: its term, and how many transactions it has applied; 0 if it is down.
  [[nodiscard]] std::uint64_t term(std::uint32_t node, std::uint32_t partition = 0) const;
  [[nodiscard]] std::uint64_t applied(std::uint32_t node, std::uint32_t partition = 0) const;
  // What its own state machine says, as it stands; nothing if it is down, or has none.
  [[nodiscard]] std::optional<Answer> ask(std::uint32_t node, std::string_view question,
                                          std::uint32_t partition = 0) const;
  // The first entry that its log still has; what comes before is history. 0 if it is down.
  [[nodiscard]] std::uint64_t log_begins(std::uint32_t node, std::uint32_t partition = 0) const;
  // The first transaction that it keeps, in history or log. 0 if it is down.
  [[nodiscard]] std::uint64_t first_kept(std::uint32_t node, std::uint32_t partition = 0) const;
  // Whether its log still has the newest transaction, be that dropped or not. False if it is down.
  [[nodiscard]] bool logs_the_last_transaction(std::uint32_t node, std::uint32_t partition = 0) const;
  // Its roles, logs, history and timers in words, as `reel replay --inspect` prints them: for the message of a test that fails.
  [[nodiscard]] std::string inspect(std::uint32_t node) const;
  // It packs what it has applied and saves its states, however little that is; nothing if it is down.
  void save(std::uint32_t node);
  // Its memory is gone; with `power` also what it had written and not synced.
  void crash(std::uint32_t node, bool power = false);
  void restart(std::uint32_t node);
  // It is down, its disk is gone, and it got another one, made as `reel node init --again` does. Start it by restart().
  void replace_disk(std::uint32_t node);
  // Makes a copy of what its disk holds durably; and, when it is down, puts that back, as who restores a backup does.
  void copy_disk(std::uint32_t node);
  void restore_disk(std::uint32_t node);
  // Of that copy only one file, as if its disk had lied about every sync of it since.
  void restore_file(std::uint32_t node, const std::string& name);
  // Every node at one instant, writes torn; then all boot again.
  void power_loss();
  // Nobody reaches this node, and it reaches nobody.
  void isolate(std::uint32_t node);
  // It and the other nodes do not reach each other; clients reach all of them.
  void cut_from_peers(std::uint32_t node);
  // What `from` says to `to` is lost; the other way it arrives.
  void cut(std::uint32_t from, std::uint32_t to);
  // What `from` says to `to` waits for so long from now, whatever is healed; then all of it arrives, in order.
  void clog(std::uint32_t from, std::uint32_t to, io::Duration span);
  // Of all that nodes say to each other, so many of a thousand come twice, and so many out of order.
  void shuffle(std::uint32_t permille);
  // Each link between nodes carries so much, > 0. Up to 32 MiB wait for it, as in a real node; more is lost.
  void throttle(std::uint32_t kib_per_second);
  // It runs nothing until resume(), and then goes on as if nothing had happened.
  void pause(std::uint32_t node);
  // The same, and its monotonic clock stands still too, as that of a virtual machine may.
  void suspend(std::uint32_t node);
  void resume(std::uint32_t node);
  // Its wall clock is ahead by so much; negative: behind.
  void put_clock(std::uint32_t node, io::Duration ahead);
  // By how much it says so itself, judging by the others; 0 if that is little, or it is down.
  [[nodiscard]] io::Duration clock_ahead(std::uint32_t node) const;
  // Nothing that its disk was asked for is done for so long.
  void hang_disk(std::uint32_t node, io::Duration span);
  // Each operation of its disk takes so many times as long as usual.
  void slow_disk(std::uint32_t node, std::int64_t factor);
  // Nothing new has room on its disk, until there is space again. Of a disk that refuses more than files, the node may stop.
  void fill_disk(std::uint32_t node, bool full = true, DiskFull refuses = DiskFull::nothing_else);
  // Its disk holds so many bytes, and is full when the node has filled it; 0: any number.
  void limit_disk(std::uint32_t node, std::uint64_t bytes);
  // Nothing on its disk can be changed, as after a remount by the kernel; the node may stop.
  void protect_disk(std::uint32_t node, bool read_only = true);
  // Bits change on its disk in every sector that holds these bytes and is durable; how many sectors. From now on the node may
  // stop for good because of it, and says why.
  std::size_t rot(std::uint32_t node, std::string_view bytes);
  // The same in the states that it has saved, or in the `newest` of them: in all of their content, or `entirely`, so that it
  // cannot even tell what they were. The very newest may be `spared`.
  std::size_t rot_snapshots(std::uint32_t node, bool entirely, std::size_t newest = SIZE_MAX,
                            std::size_t spared = 0);
  // The same in its history.
  std::size_t rot_segments(std::uint32_t node, bool entirely, std::size_t newest = SIZE_MAX,
                           std::size_t spared = 0);
  // As rot(), in its segments alone: what its log has of these bytes stays whole.
  std::size_t rot_history(std::uint32_t node, std::string_view bytes);
  // The states that it has saved are whole, and cannot be opened, as if they had another owner.
  void deny_snapshots(std::uint32_t node, bool denied = true);
  // The same of its history.
  void deny_segments(std::uint32_t node, bool denied = true);
  // Its disk makes this mistake with every sector that holds these bytes and is durable, or with the next read of one of them.
  std::size_t mistake(std::uint32_t node, std::string_view bytes, DiskMistake mistake);
  // The next operation of its disk that can fail so does.
  void fail_disk_once(std::uint32_t node, DiskError error = DiskError::device);
  // How many places on its disk it says are waiting to be mended; 0 if it is down.
  [[nodiscard]] std::uint64_t damaged(std::uint32_t node) const;
  // What it says of its disk in `reel status`; empty if it is down.
  [[nodiscard]] std::string disk_status(std::uint32_t node) const;
  // The peers that it calls connected in `reel status`; none unless it leads the partition.
  [[nodiscard]] std::set<std::uint32_t> connected(std::uint32_t node, std::uint32_t partition = 0) const;
  // Why it stopped for good, until it is started again; empty: it did not.
  [[nodiscard]] std::string stopped(std::uint32_t node) const;
  // What it answers to clients is lost; what they ask arrives.
  void silence(std::uint32_t node);
  void heal();
  // The next so many appends are never sent; the client finds out by its timeout.
  void lose_requests(std::uint32_t count);
  // The next so many appends are carried out, and their answers are lost.
  void lose_answers(std::uint32_t count);
  // Somebody else changes this key: a transaction with a write lock on it commits, before this returns. From within a
  // program.
  void change_key(Client& client, const std::string& key, std::uint32_t partition = 0);
  // While held, reads get nothing new.
  void hold_feeds(bool held);

  // What the oracles have found, if anything; and the virtual time.
  [[nodiscard]] std::optional<model::Violation> violation() const;
  [[nodiscard]] io::Duration now() const;
  // How often the nodes have come to a place that their code marks (node/note.h).
  [[nodiscard]] std::uint64_t seen(std::string_view mark) const;
  // Of all that happened: equal for equal seeds and programs.
  [[nodiscard]] std::uint64_t chain() const;

 private:
  friend class Client;
  struct World;
  std::unique_ptr<World> world_;
};

}  // namespace reel::testing
