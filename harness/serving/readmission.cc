#include "harness/serving/readmission.h"

#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <future>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "harness/disk/journal_files.h"
#include "harness/process/progress.h"
#include "harness/real/cluster_survey.h"
#include "harness/real/real_client.h"
#include "harness/real/real_node.h"
#include "harness/real/thrown.h"
#include "io/real/clock.h"
#include "io/real/disk.h"

namespace reel::harness {
namespace {

namespace fs = std::filesystem;

constexpr const char* kAside = ".life-";     // behind the directory's name: where it is kept
constexpr const char* kNext = ".next-life";  // likewise: where the next one is made

// Of a link, what it leads to.
std::expected<fs::path, std::string> directory_of(const NodeConfig& config) {
  std::error_code error;
  fs::path named = config.dir;
  // One that leads to nothing now, since a crash came between two renames, is no canonical path.
  if (fs::is_symlink(named, error)) named = named.parent_path() / fs::read_symlink(named, error);
  fs::path directory = fs::weakly_canonical(named, error);
  if (error) return std::unexpected(config.dir + ": " + error.message());
  return directory.has_filename() ? directory : directory.parent_path();
}

std::vector<fs::path> moved_aside(const fs::path& directory) {
  std::vector<fs::path> places;
  std::error_code error;
  for (fs::directory_iterator it(directory.parent_path(), error), end; !error && it != end;
       it.increment(error)) {
    if (it->path().string().starts_with(directory.string() + kAside)) places.push_back(it->path());
  }
  return places;
}

// What the new directory has to know of the old one.
struct Before {
  std::uint32_t partitions = 0;
  Incarnation life;
};

// What a directory says of itself; nullopt if it is not this node's.
std::optional<TableContents> tables_of(const NodeConfig& config, const fs::path& directory) {
  auto tables = read_tables(directory.string());
  const bool own = tables && tables->superblock && tables->superblock->cluster == config.cluster &&
                   tables->superblock->node == config.node;
  return own ? std::optional(std::move(*tables)) : std::nullopt;
}

// The directory as it is, and what earlier calls have moved aside: one of them may have been cut short.
Before before(const NodeConfig& config, const fs::path& directory, Before found) {
  const bool counted = found.partitions != 0;
  std::vector<fs::path> places = moved_aside(directory);
  places.push_back(directory);
  for (const fs::path& place : places) {
    const auto tables = tables_of(config, place);
    if (!tables) continue;
    found.life = std::max(found.life, tables->superblock->incarnation);
    if (!counted)
      found.partitions = std::max(found.partitions, static_cast<std::uint32_t>(tables->manifest.size()));
  }
  return found;
}

bool holds_something(const fs::path& directory) {
  std::error_code error;
  return fs::exists(directory, error) && !fs::is_empty(directory, error);
}

std::expected<fs::path, std::string> move_aside(const fs::path& directory, const Before& old) {
  std::error_code error;
  fs::path aside = directory.string() + kAside + std::to_string(old.life.value);
  if (fs::exists(aside, error)) return std::unexpected("'" + aside.string() + "' exists: move it away first");
  fs::rename(directory, aside, error);
  if (!error) return aside;
  return std::unexpected("'" + directory.string() + "' cannot be moved aside (" + error.message() +
                         "): empty it yourself, and give --partitions " + std::to_string(old.partitions) +
                         " --after-life " + std::to_string(old.life.value));
}

std::uint64_t bytes_in(const fs::path& directory) {
  std::uint64_t bytes = 0;
  std::error_code error;
  for (fs::directory_iterator it(directory, error), end; !error && it != end; it.increment(error)) {
    std::error_code ignored;
    const std::uint64_t size = it->file_size(ignored);
    if (!ignored) bytes += size;
  }
  return bytes;
}

// A majority of the cluster serves, and every partition that it knows has a leader.
bool others_serve(real::Loop& loop, const NodeConfig& config) {
  ConnectFlags flags;
  flags.connect.clear();
  flags.token_file = config.token_file;
  for (const PeerAddress& peer : config.peers) {
    if (peer.node == config.node) continue;
    if (!flags.connect.empty()) flags.connect += ",";
    flags.connect += peer.address;
  }
  if (flags.connect.empty()) return false;
  std::map<NodeId, StatusResult> statuses;
  try {
    RealClient client(loop, flags, kSurveyPatience);
    statuses = survey(loop, client);
  } catch (const CommandError&) {
    return false;  // nobody answers
  }
  std::size_t ready = 0;
  std::set<GroupId> partitions;
  for (const auto& [node, status] : statuses) {
    if (node == config.node) return false;  // somebody else lives as this node
    if (!status.ready || status.disk != "ok") continue;
    ++ready;
    for (const GroupStatus& group : status.groups) partitions.insert(group.group);
  }
  return ready > config.peers.size() / 2 && !partitions.empty() &&
         std::all_of(partitions.begin(), partitions.end(),
                     [&](GroupId group) { return leader_of(statuses, group).value != 0; });
}

using Made = std::expected<void, std::string>;

std::vector<NodeId> voters_of(const NodeConfig& config) {
  std::vector<NodeId> voters;
  voters.reserve(config.peers.size());
  for (const PeerAddress& peer : config.peers) voters.push_back(peer.node);
  std::sort(voters.begin(), voters.end());
  return voters;
}

// A node that knows too few voters would take a minority's word for what it has promised.
Made check_peers(const NodeConfig& config, const fs::path& directory) {
  if (config.peers.size() < 2) {
    return std::unexpected(
        "this node is its whole cluster, and nobody could bring it anything: see `reel disk repair`, or "
        "restore a backup");
  }
  const auto tables = tables_of(config, directory);
  if (!tables || tables->manifest.empty()) return {};
  const std::vector<NodeId>& voters = tables->manifest.begin()->second.configuration.voters;
  if (std::ranges::is_permutation(voters, voters_of(config))) return {};
  std::string all;
  for (const NodeId voter : voters) all += " " + std::to_string(voter.value);
  return std::unexpected(config.dir + " says that the cluster's nodes are" + all +
                         ", and the configuration names others: correct its peers");
}

std::string stranger_in(const NodeConfig& config, const fs::path& directory) {
  const auto tables = read_tables(directory.string());
  if (!tables || !tables->superblock || tables_of(config, directory)) return "";
  return fmt::format("node {} of cluster {}", tables->superblock->node.value,
                     tables->superblock->cluster.value);
}

// An operator is often root, and the node is not. Nobody else may give anything away.
Made give_as(const fs::path& made, const struct stat& old) {
  bool given = ::chmod(made.c_str(), old.st_mode & ALLPERMS) == 0 &&
               ::chown(made.c_str(), old.st_uid, old.st_gid) == 0;
  std::error_code error;
  for (fs::directory_iterator it(made, error), end; !error && it != end; it.increment(error))
    given = given && ::lchown(it->path().c_str(), old.st_uid, old.st_gid) == 0;
  if (given) return {};
  return std::unexpected("'" + made.string() + "' cannot be given to the node's user: run this as that user");
}

// By root, with the owner and rights of `like`, if that exists.
Made make_next(const NodeConfig& config, const fs::path& directory, const Before& old, const fs::path& like) {
  struct stat status{};
  const bool known = ::stat(like.c_str(), &status) == 0;
  const Made made =
      init_directory(directory.string(), {config.cluster, config.node, old.life}, voters_of(config),
                     old.partitions, config.options.journal, journal::Past::lost);
  return made && known && ::geteuid() == 0 ? give_as(directory, status) : made;
}

// In a thread of its own, since the caller's has an event loop. `lock`: no node runs in the old directory, or begins to, until the
// new one is in its place.
std::expected<Readmission, std::string> readmit_here(const NodeConfig& config, std::uint32_t partitions,
                                                     std::uint64_t after_life) {
  const auto directory = directory_of(config);
  if (!directory) return std::unexpected(directory.error());
  const bool replaces = holds_something(*directory);
  real::Loop loop;
  real::DiskOptions options;
  options.directory = directory->string();
  std::unique_ptr<real::RealDisk> lock;
  if (replaces) {
    auto taken = real::RealDisk::open(loop, options);
    if (!taken) return std::unexpected(taken.error().text);
    lock = std::move(*taken);
  }
  if (const Made sound = check_peers(config, *directory); !sound) return std::unexpected(sound.error());
  const Before old = before(config, *directory, {partitions, Incarnation(after_life)});
  const std::string stranger = stranger_in(config, *directory);
  if (old.partitions == 0 && !stranger.empty()) {
    return std::unexpected(config.dir + " is the directory of " + stranger +
                           ": correct 'dir'; or, to have it moved aside all the same, give --partitions");
  }
  if (old.partitions == 0) {
    return std::unexpected("nothing is left in " + config.dir +
                           " that says how many partitions the cluster has: see `reel admin partition list`, "
                           "and give --partitions");
  }
  if (!replaces) {  // perhaps where a new disk is mounted
    if (const Made made = make_next(config, *directory, old, *directory); !made)
      return std::unexpected(made.error());
    return Readmission{old.partitions, {}, {}};
  }
  const fs::path next = directory->string() + kNext;
  std::error_code error;
  fs::remove_all(next, error);
  if (const Made made = make_next(config, next, old, *directory); !made) {
    fs::remove_all(next, error);
    return std::unexpected(made.error());
  }
  const auto aside = move_aside(*directory, old);
  if (!aside) {
    fs::remove_all(next, error);
    return std::unexpected(aside.error());
  }
  fs::rename(next, *directory, error);
  if (error) return std::unexpected("'" + next.string() + "' cannot be renamed: " + error.message());
  return Readmission{old.partitions, aside->string(), stranger};
}

}  // namespace

void finish_readmission(const NodeConfig& config) {
  const auto directory = directory_of(config);
  std::error_code error;
  if (!directory || fs::exists(*directory, error)) return;
  const fs::path next = directory->string() + kNext;
  if (!fs::exists(next, error) || !tables_of(config, next)) return;  // the superblock is written last
  fs::rename(next, *directory, error);
  if (!error) say(fmt::format("reel: {} takes the place of {}", next.string(), directory->string()));
}

std::expected<Readmission, std::string> readmit(const NodeConfig& config, std::uint32_t partitions,
                                                std::uint64_t after_life) try {
  return std::async(std::launch::async, [&] { return readmit_here(config, partitions, after_life); }).get();
} catch (...) {
  return std::unexpected(what_was_thrown());
}

bool may_readmit_itself(real::Loop& loop, const NodeConfig& config, node::StopCode code, const bool& told) {
  // Not one that has forgotten: it may be a copy, and its original alive elsewhere.
  const bool damaged = code == node::StopCode::damaged;
  const auto directory = directory_of(config);
  if (!damaged || config.peers.size() < 2 || !directory || !moved_aside(*directory).empty()) return false;
  std::error_code error;
  const fs::space_info space = fs::space(*directory, error);
  if (error || space.available <= bytes_in(*directory)) return false;
  const io::Instant end = real::monotonic_now() + kOthersPatience;
  while (!told && real::monotonic_now() < end) {
    if (others_serve(loop, config)) return !told && moved_aside(*directory).empty();
    if (!told) (void)loop.run_for(io::milliseconds(500));
  }
  return false;
}

}  // namespace reel::harness
