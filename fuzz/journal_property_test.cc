// The journal under random histories: appends to several groups, truncations, repairs, marks, logs that are forgotten or go on from
// elsewhere, files that are let go or find no space, completions in any order, killed processes and power losses at any moment, also of a
// recovery, with any subset of what was not durable surviving, split sectors included; and with any one sector bad after all that.
#include <gtest/gtest.h>
#include <rapidcheck.h>

#include <iostream>

#include "fuzz/property.h"
#include "node/journal/test_life.h"

namespace reel::journal {
namespace {

// One step of a history; what `a` and `b` mean depends on the verb, and every value means something.
struct Step {
  enum class Verb : std::uint8_t {
    append,
    truncate,
    forget,
    restart,
    repair,
    let_go,
    space,
    pump,
    mark,
    complete,
    settle,
    power_loss,
    kill,
    short_lives
  } verb{};
  std::uint32_t a = 0;
  std::uint32_t b = 0;
};

void showValue(const Step& step, std::ostream& out) {
  static constexpr const char* kNames[] = {"append", "truncate",   "forget", "restart",    "repair",
                                           "let_go", "space",      "pump",   "mark",       "complete",
                                           "settle", "power_loss", "kill",   "short_lives"};
  out << kNames[static_cast<std::size_t>(step.verb)] << "(" << step.a << ", " << step.b << ")";
}

// One verb is far more frequent than usual: some bugs need a rare one twice in a row (Groce et al., "Swarm testing", 2012).
rc::Gen<Step> any_step(Step::Verb frequent) {
  const auto verb = rc::gen::weightedElement<Step::Verb>({{30, Step::Verb::append},
                                                          {4, Step::Verb::truncate},
                                                          {6, Step::Verb::forget},
                                                          {1, Step::Verb::restart},
                                                          {4, Step::Verb::repair},
                                                          {1, Step::Verb::let_go},
                                                          {1, Step::Verb::space},
                                                          {20, Step::Verb::pump},
                                                          {3, Step::Verb::mark},
                                                          {40, Step::Verb::complete},
                                                          {2, Step::Verb::settle},
                                                          {4, Step::Verb::power_loss},
                                                          {2, Step::Verb::kill},
                                                          {2, Step::Verb::short_lives},
                                                          {20, frequent}});
  return rc::gen::build<Step>(rc::gen::set(&Step::verb, verb),
                              rc::gen::set(&Step::a, rc::gen::arbitrary<std::uint32_t>()),
                              rc::gen::set(&Step::b, rc::gen::arbitrary<std::uint32_t>()));
}

// What the histories came across: a property that never sees a cut proves nothing about cuts.
struct Reached {
  std::uint64_t boots = 0;
  std::uint64_t acknowledged = 0;
  std::uint64_t survived = 0;
  std::uint64_t cut = 0;
  std::uint64_t undecided = 0;
  std::uint64_t repaired = 0;
  std::uint64_t rolls = 0;
  std::uint64_t given_back = 0;
  std::uint64_t recycled = 0;
  std::uint64_t restarted_again = 0;
  std::uint64_t masked = 0;  // bad sectors
  std::uint64_t refused = 0;
};

// A whole sector that says what else there is: of the superblock, a file's header, or the identities of a batch.
struct Landmark {
  std::string file;
  std::uint64_t sector = 0;
  std::optional<IdentitySector> batch;
};

std::vector<Landmark> landmarks_of(const TestDisk::Image& image) {
  std::vector<Landmark> landmarks;
  for (const auto& [name, file] : image) {
    for (const auto& [sector, bytes] : file.sectors) {
      if (auto batch = decode_identity_sector(bytes.span())) {
        landmarks.push_back({name, sector, std::move(*batch)});
      } else if (name == table_name(PageKind::superblock) || decode_file_header(bytes.span())) {
        landmarks.push_back({name, sector, {}});
      }
    }
  }
  return landmarks;
}

// If the journal goes through `batch`, `later` cannot have been written before that was durable.
bool proves(const IdentitySector& later, const IdentitySector& batch) {
  if (later.batch <= batch.batch) return false;
  if (later.synced >= batch.first_lsn) return true;
  return !later.records.empty() && (later.stamp.incarnation > batch.stamp.incarnation ||
                                    later.batch >= batch.batch + kBatchesInFlightMax);
}

// What the records of a journal make of its groups' logs. A log begins again behind a gap: what was before is forgotten.
class Model {
 public:
  void add(const TestRecord& record) {
    Log& log = logs_[record.group];
    const Index index = record.identity.index;
    if (record.kind == RecordKind::truncation) {
      if (index <= log.first) log = {index, {}};
      log.entries.resize(std::min<std::size_t>(log.entries.size(), index - log.first));
      return;
    }
    if (index != log.first + log.entries.size()) log = {index, {}};
    log.entries.push_back(record.identity);
  }
  void begin(GroupId group, Index first, std::vector<EntryIdentity> entries) {
    logs_[group] = {first, std::move(entries)};
  }
  // From the first index that the manifest names.
  Logs logs(const std::map<GroupId, GroupMarks>& marks) const {
    Logs result;
    for (const auto& [group, log] : logs_) {
      const auto known = marks.find(group);
      const Index first = known == marks.end() ? Index(1) : known->second.first;
      for (const EntryIdentity& entry : log.entries) {
        if (entry.index >= first) result[group].push_back(entry);
      }
    }
    return result;
  }

 private:
  struct Log {
    Index first{1};
    std::vector<EntryIdentity> entries;
  };
  std::map<GroupId, Log> logs_;
};

// A history in progress: the life that runs, what it began with, and the highest LSN that any life handed
// out.
class History {
 public:
  History(const Options& options, Reached& reached) : options_(options), reached_(reached) {
    boot(TestDisk(formatted(options)));
  }

  void apply(const Step& step) {
    const GroupId group(1 + step.a % 3);
    switch (step.verb) {
      case Step::Verb::append: life_->append(group, step.b % 9000); break;
      case Step::Verb::truncate:
        if (const auto log = life_->logs.find(group); log != life_->logs.end()) {
          life_->truncate(group, life_->first[group] + step.b % log->second.size());
        }
        break;
      case Step::Verb::forget:
        if (const auto log = life_->logs.find(group); log != life_->logs.end()) {
          // Mostly all of it, so that files come free.
          const std::uint64_t all = log->second.size();
          const Index first = life_->first[group] + (step.b % 4 == 0 ? step.b / 4 % (all + 1) : all);
          marks_[group] = {first, first - 1};
          life_->forget(group, first);
        }
        break;
      case Step::Verb::restart: {
        const Index begin = life_->first.try_emplace(group, Index(1)).first->second;
        const Index first = begin + 1 + step.b % 12;  // within the log, or behind it
        marks_[group] = {first, first - 1};
        restarts_[group] = life_->restart(group, first).lsn;
        break;
      }
      case Step::Verb::repair: repair(step.b); break;
      case Step::Verb::let_go: life_->journal->let_go(life_->journal->current_file()); break;
      case Step::Verb::space: fill_disk(step.b % 2 == 1); break;
      case Step::Verb::pump: life_->pump(); break;
      case Step::Verb::mark:
        life_->journal->mark_synced(life_->queue);
        life_->disk.take(life_->queue);
        break;
      case Step::Verb::complete:
        if (life_->disk.pending() > 0) life_->finish(step.a % life_->disk.pending());
        break;
      case Step::Verb::settle: life_->settle(); break;
      case Step::Verb::power_loss: reboot(without_power(life_->disk, step)); break;
      case Step::Verb::kill: reboot(killed(std::move(life_->disk))); break;
      case Step::Verb::short_lives: reboot(after_short_lives(std::move(life_->disk), step)); break;
    }
    RC_ASSERT(life_->journal->durable() <= life_->journal->last());
    RC_ASSERT(!life_->journal->failed());
  }
  // The last power loss. With one more sector bad, a boot finds the same logs; or, of a batch, it says that it cannot. Only one that may
  // have been in flight goes in silence.
  void end(std::uint32_t seed) {
    const TestDisk::Image image = without_power(life_->disk, {Step::Verb::power_loss, seed, 0}).image();
    reboot(TestDisk(image));
    const std::vector<Landmark> landmarks = landmarks_of(image);
    constexpr std::size_t kEvery = 7;  // each costs a boot
    for (std::size_t i = seed % kEvery; i < landmarks.size(); i += kEvery) {
      const Landmark& bad = landmarks[i];
      const auto is_proof = [&](const Landmark& other) {
        return other.batch && proves(*other.batch, *bad.batch);
      };
      if (bad.batch && std::ranges::none_of(landmarks, is_proof)) continue;
      TestDisk disk(image);
      disk.damage(bad.file, bad.sector, Bytes::copy_of(std::vector(kSectorBytes, std::byte(seed % 2))));
      node::DiskQueue queue;
      const auto found = recover(disk, queue, options_, incarnation_, marks_);
      const std::string where = bad.file + " sector " + std::to_string(bad.sector) + ": ";
      if (!found && !bad.batch) RC_FAIL(where + found.error().text);
      if (found && logs_of(found->groups) != logs_of(life_->recovered.groups)) RC_FAIL(where + "other logs");
      ++(found ? reached_.masked : reached_.refused);
    }
  }

 private:
  using Place = std::pair<GroupId, Index>;

  // One of the bodies that this boot found damaged, if its entry is still there.
  void repair(std::uint32_t which) {
    if (damaged_.empty()) return;
    std::swap(damaged_[which % damaged_.size()], damaged_.back());
    const auto [group, identity] = damaged_.back();
    damaged_.pop_back();
    const auto log = life_->logs.find(group);
    if (log == life_->logs.end() || std::ranges::count(log->second, identity) == 0) return;
    const auto payload = std::as_bytes(std::span(payloads_.at(identity.checksum.low)));
    repairs_[{group, identity.index}] =
        life_->journal->repair(group, identity, BodyBuilder::copy_of(payload));
  }

  // Until this life ends, at most.
  void fill_disk(bool is_full) {
    life_->disk.fault = [is_full](const io::DiskRequest& request) {
      return is_full && request.verb == io::DiskVerb::create ? io::DiskStatus::no_space : io::DiskStatus::ok;
    };
    life_->journal->look_for_space();
  }

  static TestDisk killed(TestDisk disk) {
    disk.fault = {};
    disk.kill();
    return disk;
  }

  static TestDisk without_power(const TestDisk& disk, const Step& step) {
    return TestDisk(disk.crash(drawn_fates(disk, io::keyed_hash(step.a, {step.b}))));
  }

  // One to three that end during their recovery, each in either way, after some changes to the disk.
  TestDisk after_short_lives(TestDisk disk, const Step& step) {
    std::uint64_t draws = 0;
    const auto below = [&](std::uint64_t end) { return io::keyed_hash(step.b, {step.a, ++draws}) % end; };
    for (std::uint64_t lives = 1 + below(3);; --lives) {
      disk = below(2) == 0 ? killed(std::move(disk)) : without_power(disk, step);
      if (lives == 0) return disk;
      node::DiskQueue queue;
      Recovery recovery(options_, test_stamp(++incarnation_), marks_, front_of(disk, queue));
      recovery.start(queue);
      std::uint64_t changes = below(1 + below(10));
      for (disk.take(queue); disk.pending() > 0; disk.take(queue)) {
        const std::size_t next = below(disk.pending());
        const io::DiskVerb verb = disk.request(next).verb;
        const bool looks =
            verb == io::DiskVerb::list || verb == io::DiskVerb::open || verb == io::DiskVerb::read;
        if (!looks && changes-- == 0) break;
        recovery.on_disk(disk.finish(next), queue);
      }
      if (!recovery.done()) continue;
      if (const auto recovered = recovery.take(); !recovered) RC_FAIL(recovered.error().text);
    }
  }

  // The new life must have exactly a prefix of what the old one wrote, and at least what was acknowledged.
  void reboot(TestDisk disk) {
    const std::vector<TestRecord> written = std::move(life_->written);
    const Lsn durable = life_->journal->durable();
    const Lsn used = life_->journal->last();
    Model expected = before_;
    boot(std::move(disk));
    RC_ASSERT(life_->recovered.next_lsn > used);
    std::size_t acknowledged = 0;
    while (acknowledged < written.size() && written[acknowledged].lsn <= durable) {
      expected.add(written[acknowledged++]);
    }
    bool legal = expected.logs(marks_) == life_->logs;
    std::size_t survived = 0;
    while (!legal && acknowledged + survived < written.size()) {
      expected.add(written[acknowledged + survived++]);
      legal = expected.logs(marks_) == life_->logs;
    }
    RC_ASSERT(legal);
    const std::size_t kept = acknowledged + survived;
    ++reached_.boots;
    reached_.acknowledged += acknowledged;
    reached_.survived += survived;
    reached_.cut += life_->recovered.cut_records;
    reached_.rolls += life_->recovered.files.size() - 1;
    check_bodies(written, durable);
    // A log that was to go on from elsewhere, and whose record of that is lost, has entries that nobody wants: once more.
    for (const auto& [group, lsn] : std::exchange(restarts_, {})) {
      if (kept > 0 && written[kept - 1].lsn >= lsn) continue;
      restarts_[group] = life_->restart(group, marks_.at(group).first).lsn;
      ++reached_.restarted_again;
    }
  }

  // What was whole at the last boot, or acknowledged since, is there; of others the body may be missing, and then that is known.
  void check_bodies(const std::vector<TestRecord>& written, Lsn durable) {
    std::set<Place> sound = std::exchange(whole_, {});
    for (const auto& [place, lsn] : std::exchange(repairs_, {})) {
      if (lsn > durable) continue;
      sound.insert(place);
      ++reached_.repaired;
    }
    for (const TestRecord& record : written) {
      if (record.kind != RecordKind::entry) continue;
      payloads_[record.identity.checksum.low] = record.payload;
      if (record.lsn <= durable) {
        sound.emplace(record.group, record.identity.index);
      } else {
        sound.erase({record.group, record.identity.index});
      }
    }
    damaged_.clear();
    for (const auto& [group, log] : life_->logs) {
      const std::vector<Damage>& damages = life_->recovered.groups.at(group).damages;
      for (const EntryIdentity& identity : log) {
        const bool whole = std::ranges::count(damages, identity.index, &Damage::index) == 0;
        RC_ASSERT(life_->read(group, identity).has_value() == whole);
        RC_ASSERT(whole || !sound.contains({group, identity.index}));
        if (whole) {
          whole_.emplace(group, identity.index);
        } else {
          damaged_.emplace_back(group, identity);
        }
      }
      RC_ASSERT(std::ranges::all_of(damages, &Damage::undecided));
    }
    reached_.undecided += damaged_.size();
  }

  void boot(TestDisk disk) {
    life_.emplace(std::move(disk), options_, ++incarnation_, marks_);
    if (life_->error) RC_FAIL(life_->error->text);
    before_ = {};
    for (const auto& [group, log] : life_->recovered.groups) before_.begin(group, log.first, log.entries);
    reached_.given_back += life_->recovered.files.front().sequence - 1;
    for (const JournalFile& file : life_->recovered.files) reached_.recycled += file.recycled != 0 ? 1 : 0;
  }

  Options options_;
  Reached& reached_;
  std::optional<Life> life_;
  Model before_;
  std::map<GroupId, GroupMarks> marks_;  // the manifest, always durable
  std::map<GroupId, Lsn> restarts_;      // of this life
  std::map<Place, Lsn> repairs_;         // likewise
  std::set<Place> whole_;                // at its boot
  std::vector<std::pair<GroupId, EntryIdentity>> damaged_;
  std::map<std::uint64_t, std::string> payloads_;  // of earlier lives, by checksum
  std::uint64_t incarnation_ = 0;
};

// Could any crash image recover to something that was never the log, or to less than was acknowledged?
TEST(JournalProperty, AnyCrashImageRecoversToALegalPrefix) {
  Reached reached;
  fuzz::check_property({.cases = 8'000, .size_max = 250}, [&] {
    Options options = small_options();
    options.identity_sectors = *rc::gen::element(2u, 3u, 5u, 12u, 40u);
    options.batches_in_flight_max = *rc::gen::inRange(1u, 7u);
    options.eager_batches_max = *rc::gen::inRange(1u, 7u);
    options.batch_records_max = *rc::gen::element(1u, 2u, 48u);
    options.batch_bytes_max = *rc::gen::element(4096u, 40'000u);
    options.syncs_in_flight_max = *rc::gen::inRange(1u, 4u);
    options.files_ahead = *rc::gen::inRange(0u, 3u);
    options.spare_files_max = *rc::gen::inRange(0u, 3u);
    const int frequent =
        *rc::gen::resize(rc::kNominalSize, rc::gen::inRange(0, static_cast<int>(Step::Verb::power_loss)));
    const auto steps = *rc::gen::container<std::vector<Step>>(any_step(static_cast<Step::Verb>(frequent)));
    History history(options, reached);
    for (const Step& step : steps) history.apply(step);
    history.end(*rc::gen::arbitrary<std::uint32_t>());
  });
  std::cout << reached.boots << " boots, " << reached.acknowledged << " records acknowledged, "
            << reached.survived << " survived unacknowledged, " << reached.cut << " cut, "
            << reached.undecided << " undecided, " << reached.repaired << " repaired, " << reached.rolls
            << " files made, " << reached.given_back << " given back, " << reached.recycled << " recycled, "
            << reached.restarted_again << " logs restarted again, " << reached.masked
            << " bad sectors masked, " << reached.refused << " refused\n";
  EXPECT_GT(reached.acknowledged, 1000u);
  EXPECT_GT(reached.survived, 1000u);
  EXPECT_GT(reached.cut, 1000u);
  EXPECT_GT(reached.repaired, 100u);
  EXPECT_GT(reached.rolls, 1000u);
  EXPECT_GT(reached.given_back, 1000u);
  EXPECT_GT(reached.recycled, 500u);
  EXPECT_GT(reached.restarted_again, 10u);
  EXPECT_GT(reached.masked, 1000u);
  EXPECT_GT(reached.refused, 1000u);
}

}  // namespace
}  // namespace reel::journal
