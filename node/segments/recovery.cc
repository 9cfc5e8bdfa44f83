#include <algorithm>

#include "io/ports/assert.h"
#include "node/journal/patience.h"
#include "node/segments/archive.h"

namespace reel::segments {
namespace {

constexpr std::size_t kChecksMax = 16;  // files that are looked at together

}  // namespace

void Archive::recover(node::DiskQueue& out) {
  REEL_ASSERT(boot_ == Boot::idle || boot_ == Boot::listing);
  boot_ = Boot::listing;
  io::DiskRequest request;
  request.verb = io::DiskVerb::list;
  awaited_ = out.submit(node::DiskOwner::archive, std::move(request));
}

void Archive::fail(const std::string& what, io::DiskVerb verb, io::DiskStatus status) {
  device_failed_ = true;
  failure_ = what + " (" + io::name_of(verb) + ": " + io::name_of(status) + "): " + journal::kCheckTheDevice;
}

void Archive::fail(const io::DiskResult& result) {
  fail("the data directory fails", result.verb, result.status);
}

bool Archive::on_boot(const io::DiskResult& result, node::DiskQueue& out) {
  if (result.op == awaited_ && boot_ == Boot::listing) {
    on_list(result, out);
    return true;
  }
  if (boot_ == Boot::placing && placing_.erase(result.op) != 0) {
    on_placed(result, out);
    return true;
  }
  if (result.op == awaited_ && boot_ == Boot::syncing) {
    if (result.status == io::DiskStatus::ok) {
      boot_ = Boot::done;
    } else {
      fail(result);
    }
    return true;
  }
  const auto check =
      std::ranges::find_if(checks_, [&](FileCheck& each) { return each.on_disk(result, out); });
  if (check == checks_.end()) return false;
  if (check->verdict()) {
    take(*check);
    checks_.erase(check);
    check_more(out);
  }
  return true;
}

void Archive::on_list(const io::DiskResult& result, node::DiskQueue& out) {
  if (result.status != io::DiskStatus::ok) {
    if (++attempts_ < journal::kAttemptsMax) return recover(out);
    return fail(result);
  }
  std::set<FileName> there;
  for (const io::FileEntry& entry : result.files) {
    const auto name = name_from(entry.name);
    if (name && there.insert(*name).second) unchecked_.emplace_back(*name, entry.size);
  }
  for (const io::FileEntry& entry : result.files) {
    const auto name = successor_from(entry.name);
    if (!name) continue;
    io::DiskRequest request;
    request.name = entry.name;
    request.verb = io::DiskVerb::remove;
    if (!there.contains(*name)) {
      request.verb = io::DiskVerb::rename;
      request.new_name = text_of(*name);
      unchecked_.emplace_back(*name, entry.size);
    }
    placing_.insert(out.submit(node::DiskOwner::archive, std::move(request)));
  }
  boot_ = placing_.empty() ? Boot::checking : Boot::placing;
  if (placing_.empty()) check_more(out);
}

// A successor whose file is still there begins anew. One whose file is gone takes its place, and is looked at like any other.
void Archive::on_placed(const io::DiskResult& result, node::DiskQueue& out) {
  if (result.status != io::DiskStatus::ok) fail(result);
  if (!placing_.empty() || failure_) return;
  boot_ = Boot::checking;
  check_more(out);
}

void Archive::check_more(node::DiskQueue& out) {
  while (!unchecked_.empty() && checks_.size() < kChecksMax) {
    const auto [name, bytes] = unchecked_.front();
    unchecked_.pop_front();
    checks_.emplace_back(stamp_, name, bytes).start(out);
  }
  if (!checks_.empty()) return;
  // A process that was killed may have left names in a cache, also removed ones.
  boot_ = Boot::syncing;
  io::DiskRequest request;
  request.verb = io::DiskVerb::sync_directory;
  awaited_ = out.submit(node::DiskOwner::archive, std::move(request));
}

void Archive::take(FileCheck& check) {
  const FileCheck::Verdict& verdict = *check.verdict();
  if (std::holds_alternative<FileCheck::Unfinished>(verdict)) return;  // it was removed
  if (const Seal* seal = std::get_if<Seal>(&verdict)) {
    add(*seal);
  } else if (const auto* draft = std::get_if<FileCheck::Draft>(&verdict)) {
    drafts_.emplace(check.name(), draft->seal);
  } else if (const auto* half = std::get_if<FileCheck::HalfSealed>(&verdict)) {
    // What is damaged may be removed, and this may be the only copy.
    fail(text_of(check.name()) + " is whole, but its seal cannot be written", half->verb, half->status);
  } else if (const Problem problem = std::get<Problem>(verdict); problem == Problem::foreign) {
    // Nobody here may make it anew, and readers would wait for it for ever. The same is true of the next one.
    failure_ = text_of(check.name()) +
               ": this file belongs to another cluster or node; move it back there, "
               "and this node makes its own anew";
  } else if (problem == Problem::unsupported) {
    failure_ = text_of(check.name()) +
               ": this file is of a newer version; start the version of Reel that wrote it, "
               "or a newer one";
  } else {
    broken_.emplace(check.name(), problem);
    count_damage(check.name().group, 1);
    note_found(check.name(), 0);
    if (!check.was_opened()) unopened_.emplace(check.name(), check.file_bytes());
  }
}

// ---- later, of what could not be opened

bool Archive::has_unopened(GroupId group, FileKind kind, Index from) const {
  const auto first = unopened_.lower_bound({group, kind, from});
  return first != unopened_.end() && first->first.group == group && first->first.kind == kind;
}

bool Archive::reopen(GroupId group, Index last, node::DiskQueue& out) {
  REEL_ASSERT(recovered() && !is_busy(group));
  return reopen_from({group, FileKind::segment, Index()}, last, out);
}

bool Archive::reopen_from(const FileName& first, Index last, node::DiskQueue& out) {
  const auto next = unopened_.lower_bound(first);
  if (next == unopened_.end() || next->first.group != first.group) return false;
  const Reopening reopening{FileCheck(stamp_, next->first, next->second), last};
  reopenings_.emplace(first.group, reopening).first->second.check.start(out);
  return true;
}

bool Archive::on_reopening(const io::DiskResult& result, node::DiskQueue& out) {
  const auto found =
      std::ranges::find_if(reopenings_, [&](auto& each) { return each.second.check.on_disk(result, out); });
  if (found == reopenings_.end()) return false;
  if (!found->second.check.verdict()) return true;
  const Reopening done = std::move(found->second);
  reopenings_.erase(found);
  const FileName& name = done.check.name();
  if (const auto leaving = leaving_.find(name); leaving != leaving_.end()) {
    if (--leaving->second.requests == 0) leave(name, out);
  } else if (done.check.was_opened()) {
    take_back(done);
  }
  if (!reopen_from({name.group, name.kind, name.index + 1}, done.last, out)) served_.insert(name.group);
  return true;
}

// Whatever is not sealed stays damaged, until it is mended or removed.
void Archive::take_back(const Reopening& done) {
  const FileName& name = done.check.name();
  // What is whole, and only lacks a seal that the disk has refused, is for the next try.
  if (std::holds_alternative<FileCheck::HalfSealed>(*done.check.verdict())) return;
  const Seal* const seal = std::get_if<Seal>(&*done.check.verdict());
  if (seal != nullptr && broken(name) && seal->summary.end.entry.index > done.last) return;
  unopened_.erase(name);
  if (seal == nullptr) return;
  if (const auto known = files_.find(name); known != files_.end()) {
    REEL_ASSERT(known->second.problem == Problem::unreadable);
    known->second.problem.reset();
    known->second.attempts = 0;
  } else {
    if (overlaps(seal->summary)) return;
    broken_.erase(name);
    add(*seal);
  }
  count_damage(name.group, -1);
}

bool Archive::overlaps(const Summary& summary) const {
  const auto run = runs_.find(summary.group);
  if (summary.kind != FileKind::segment || run == runs_.end()) return false;
  const auto next = std::ranges::partition_point(run->second, [&](const File* file) {
    return file->seal.summary.end.entry.index <= summary.begin.entry.index;
  });
  return next != run->second.end() && (*next)->seal.summary.begin.entry.index < summary.end.entry.index;
}

}  // namespace reel::segments
