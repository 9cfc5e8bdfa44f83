// The log of one group as a boot rebuilds it, record by record. The front of the journal may be gone, and with it records that the log
// does not need: so it begins with the first entry that is there, and again behind a gap that the manifest explains.
#pragma once

#include <optional>
#include <string>

#include "node/journal/journal.h"

namespace reel::journal {

class LogReplay {
 public:
  // `first`: where the manifest says that the log begins. Until its first record, `log.first` is Index().
  LogReplay(GroupLog& log, Index first, bool front_is_gone)
      : log_(log), first_(first), front_is_gone_(front_is_gone) {}

  // In the order of their LSNs. An error is a sentence.
  [[nodiscard]] std::optional<std::string> add(const RecordIdentity& record, Lsn lsn, Location at,
                                               std::optional<Damage> damage);

 private:
  bool begun() const { return log_.first != Index(); }
  void begin(Index index);
  std::optional<std::string> append(const RecordIdentity& record, Lsn lsn, Location at,
                                    std::optional<Damage> damage);
  std::optional<std::string> truncate(Index index);
  std::optional<std::string> repair(const RecordIdentity& record, Location at, std::optional<Damage> damage);

  GroupLog& log_;
  Index first_;
  bool front_is_gone_;
};

// After the last record: what lies before `first` is forgotten. False if something from there on is missing.
[[nodiscard]] bool begin_at(GroupLog& log, Index first);

}  // namespace reel::journal
