// Counters that the cluster itself keeps: a state machine of one's own, the nodes that run it, and clients that ask it.
//
//   counters serve NODE.toml                              in place of `reel node --config NODE.toml`, on every node
//   counters add ADDRESS[,ADDRESS…] TOKEN_FILE NAME N     the counter of this name grows by N
//   counters ask ADDRESS[,ADDRESS…] TOKEN_FILE NAME       what it says, everything included that anybody was told had happened
#include <reel/client.h>
#include <reel/node.h>

#include <algorithm>
#include <charconv>
#include <cstdio>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace {

// "NAME N"; nothing: somebody wrote something else.
std::optional<std::pair<std::string_view, std::uint64_t>> parse(std::string_view text) {
  const std::size_t space = text.rfind(' ');
  std::uint64_t number = 0;
  if (space == std::string_view::npos) return std::nullopt;
  const auto [end, error] = std::from_chars(text.data() + space + 1, text.data() + text.size(), number);
  if (error != std::errc{} || end != text.data() + text.size()) return std::nullopt;
  return std::pair(text.substr(0, space), number);
}

// Every node has one of them for each partition, all in the same state behind the same transaction.
class Counters final : public reel::node::TransactionMachine {
 public:
  std::string name() const override { return "counters 1"; }

  void apply_transaction(const reel::log::Transaction& transaction) override {
    const reel::Bytes data = reel::Bytes::unowned(transaction.record.data);
    if (const auto growth = parse(data.text())) counts_[std::string(growth->first)] += growth->second;
  }

  reel::Bytes query(const reel::Bytes& name) const override {
    const auto found = counts_.find(name.text());
    return reel::Bytes::copy_of(std::to_string(found == counts_.end() ? 0 : found->second));
  }

  Snapshot snapshot() const override {
    return [next = counts_.begin(), end = counts_.end()]() mutable -> std::optional<reel::Bytes> {
      if (next == end) return std::nullopt;
      const auto& [name, count] = *next++;
      return reel::Bytes::copy_of(name + " " + std::to_string(count));
    };
  }

  std::expected<void, std::string> restore(const reel::Bytes& item) override {
    const auto saved = parse(item.text());
    if (!saved) return std::unexpected("a counter without a number");
    counts_.emplace(saved->first, saved->second);
    return {};
  }

 private:
  std::map<std::string, std::uint64_t, std::less<>> counts_;
};

int complain(const std::string& text) {
  std::fprintf(stderr, "counters: %s\n", text.c_str());
  return 1;
}

std::vector<std::string> split(const std::string& list) {
  std::vector<std::string> parts;
  for (std::size_t at = 0; at <= list.size();) {
    const std::size_t comma = std::min(list.find(',', at), list.size());
    parts.push_back(list.substr(at, comma - at));
    at = comma + 1;
  }
  return parts;
}

// Whoever submits has a view. This one is empty: the counters are kept by the cluster.
std::expected<void, reel::Error> mount_nothing(reel::Client& client) {
  const auto end = client.high_water(0, /* linearizable */ true, std::chrono::seconds(10));
  if (!end) return std::unexpected(end.error());
  reel::Mount mount;
  mount.from = *end;
  mount.apply = [](const reel::CommittedTransaction&) -> std::expected<void, std::string> { return {}; };
  return client.mount(0, mount);
}

int add(reel::Client& client, const std::string& growth) {
  if (const auto mounted = mount_nothing(client); !mounted) return complain(mounted.error().text);
  reel::Transaction transaction;
  transaction.partition = 0;
  transaction.execute = [&](const reel::Attempt&) {
    reel::Draft draft;
    draft.data = growth;
    return draft;
  };
  const reel::Outcome outcome = client.submit(transaction).wait();
  if (!outcome.committed()) return complain(std::string(name_of(outcome.kind)) + ": " + outcome.text);
  return 0;
}

int ask(reel::Client& client, const std::string& name) {
  const auto answer = client.query(0, name, /* linearizable */ true, std::chrono::seconds(10));
  if (!answer) return complain(answer.error().text);
  std::printf("%s\n", answer->text.c_str());
  return 0;
}

}  // namespace

int main(int argc, char** argv) {
  const std::vector<std::string> words(argv + 1, argv + argc);
  if (words.size() == 2 && words[0] == "serve") {
    const auto ended = reel::serve_node(words[1], [](std::uint32_t) { return std::make_unique<Counters>(); });
    return ended ? 0 : complain(ended.error());
  }
  const bool adds = words.size() == 5 && words[0] == "add";
  if (!adds && !(words.size() == 4 && words[0] == "ask")) {
    return complain(
        "usage: counters serve NODE.toml | add ADDRESSES TOKEN_FILE NAME N | ask ADDRESSES TOKEN_FILE NAME");
  }
  reel::ConnectOptions options;
  options.addresses = split(words[1]);
  options.token_file = words[2];
  const auto client = reel::Client::connect(options);
  if (!client) return complain(client.error().text);
  return adds ? add(**client, words[3] + " " + words[4]) : ask(**client, words[3]);
}
