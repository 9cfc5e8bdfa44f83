#include "model/backup_oracle.h"

#include <algorithm>

namespace reel::model {

void BackupOracle::applied(GroupId group, Index index, TxnId first, TxnId next, const Bytes& payload) {
  std::vector<Applied>& entries = logs_[group];
  if (!entries.empty() && index <= entries.back().index) return;
  entries.push_back({index, first, next, Bytes::copy_of(payload.span()), now_++});
}

std::span<const BackupOracle::Applied> BackupOracle::log(GroupId group) const {
  const auto found = logs_.find(group);
  if (found == logs_.end()) return {};
  return found->second;
}

BackupOracle::Finding BackupOracle::of_one_moment(const std::map<GroupId, TxnId>& marks) const {
  for (const auto& [group, mark] : marks) {
    const auto lacked = std::ranges::upper_bound(log(group), mark, {}, &Applied::next);
    if (lacked == log(group).end()) continue;
    for (const auto& [other, its] : marks) {
      const auto last = std::ranges::lower_bound(log(other), its, {}, &Applied::next);
      if (last == log(other).end() || last->first >= its || last->moment < lacked->moment) continue;
      return violation("backup-moment", "marks of one moment have transaction ", last->first, " of group ",
                       other, ", and not the earlier transaction ", lacked->first, " of group ", group);
    }
  }
  return std::nullopt;
}

BackupOracle::Finding BackupOracle::copied(GroupId group, const Copy& copy) const {
  if (copy.first > copy.dropped_before.value_or(TxnId()))
    return violation("backup", "the backup of group ", group, " begins at transaction ", copy.first,
                     " for no reason");
  std::span<const Bytes> rest = copy.entries;
  for (const Applied& entry : log(group)) {
    if (entry.first < copy.first) continue;
    if (!rest.empty() && entry.next <= copy.until && rest.front() == entry.payload) {
      rest = rest.subspan(1);
      continue;
    }
    const bool burns = entry.first == entry.next;
    if (burns && copy.dropped_before && entry.first <= *copy.dropped_before) continue;
    if (entry.first >= copy.until && entry.moment >= copy.begun) break;
    return violation("backup", "the backup of group ", group, " lacks ",
                     burns ? "burns before transaction " : "transaction ", entry.first);
  }
  if (rest.empty()) return std::nullopt;
  return violation("backup", "the backup of group ", group, " ends with ", rest.size(),
                   " entries that do not belong there");
}

BackupOracle::Finding BackupOracle::restored(GroupId group, std::span<const Bytes> entries) const {
  if (std::ranges::equal(log(group), entries, {}, &Applied::payload)) return std::nullopt;
  return violation("restore", "the ", log(group).size(), " entries of group ", group, " are not the ",
                   entries.size(), " of its backup");
}

}  // namespace reel::model
