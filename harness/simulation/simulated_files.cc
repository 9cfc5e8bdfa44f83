#include "harness/simulation/simulated_files.h"

#include <algorithm>
#include <cstring>

#include "io/ports/assert.h"

namespace reel::harness {
namespace {

using FileContent = SimulatedFiles::Content;

FileContent left_of(const FileContent& cached, FileContent left, const std::function<bool()>& keeps) {
  if (left.size() != cached.size() && keeps()) left.resize(cached.size());
  const std::size_t size = std::min(left.size(), cached.size());
  for (std::size_t at = 0; at < size; at += io::kSectorBytes) {
    const auto sector = std::span(cached).subspan(at, std::min<std::size_t>(io::kSectorBytes, size - at));
    if (std::memcmp(sector.data(), &left[at], sector.size()) != 0 && keeps())
      std::ranges::copy(sector, &left[at]);
  }
  return left;
}

}  // namespace

class SimulatedFiles::Handle final : public File {
 public:
  Handle(SimulatedFiles& files, std::shared_ptr<Inode> inode, Access access)
      : files_(files), inode_(std::move(inode)), access_(access), size_(inode_->cached.size()) {}

  std::uint64_t size() const override { return size_; }
  std::optional<io::Bytes> read(std::uint64_t at, std::uint64_t bytes) const override {
    const Content& content = inode_->cached;
    if (files_.strike(Fault::Kind::reads) || at > content.size() || bytes > content.size() - at)
      return std::nullopt;
    return io::Bytes::copy_of(std::span(content).subspan(at, bytes));
  }
  std::error_code write(std::uint64_t at, std::span<const std::byte> bytes) override {
    if (access_ == Access::read) return make_error_code(std::errc::bad_file_descriptor);
    const std::error_code error = files_.strike(Fault::Kind::changes);
    if (error) bytes = bytes.first(bytes.size() / 2);
    if (bytes.empty()) return error;
    Content& content = inode_->cached;
    content.resize(std::max<std::size_t>(content.size(), at + bytes.size()));
    std::ranges::copy(bytes, &content[at]);
    return error;
  }
  std::error_code sync() override {
    if (const std::error_code error = files_.strike(Fault::Kind::changes)) return error;
    inode_->durable = inode_->cached;
    return {};
  }

 private:
  SimulatedFiles& files_;
  std::shared_ptr<Inode> inode_;
  Access access_;
  std::uint64_t size_;
};

bool SimulatedFiles::disarm() {
  fault_ = {};
  return std::exchange(has_struck_, false);
}

std::error_code SimulatedFiles::strike(Fault::Kind kind) {
  const bool kills = fault_.kind == Fault::Kind::kill && kind == Fault::Kind::changes;
  if (fault_.count == 0 || (fault_.kind != kind && !kills)) return {};
  if (fault_.spared > 0) {
    --fault_.spared;
    return {};
  }
  --fault_.count;
  has_struck_ = true;
  if (kills) throw Killed{};
  return make_error_code(std::errc::io_error);
}

std::unique_ptr<SimulatedFiles> SimulatedFiles::after_power_loss(const std::function<bool()>& keeps) const {
  auto left = std::make_unique<SimulatedFiles>(path(), renamed_);
  left->names_ = durable_names_;
  for (const NameChange& change : unsynced_) {
    if (keeps()) change.apply(left->names_);
  }
  for (auto& [name, inode] : left->names_) {
    const Content content = left_of(inode->cached, inode->durable, keeps);
    inode = std::make_shared<Inode>(Inode{content, content});
  }
  left->durable_names_ = left->names_;
  return left;
}

void SimulatedFiles::damage(const std::string& name, const std::function<void(Content&)>& change) {
  REEL_CHECK(names_.contains(name));
  Inode& inode = *names_[name];
  change(inode.cached);
  inode.durable = inode.cached;
}

std::expected<std::vector<std::string>, std::error_code> SimulatedFiles::list() {
  if (const std::error_code error = strike(Fault::Kind::opens)) return std::unexpected(error);
  std::vector<std::string> names;
  names.reserve(names_.size());
  for (const auto& [name, inode] : names_) names.push_back(name);
  return names;
}

Files::Opened SimulatedFiles::open(const std::string& name, Access access) {
  const bool makes = access == Access::truncate || access == Access::create;
  if (const std::error_code error = strike(makes ? Fault::Kind::changes : Fault::Kind::opens))
    return std::unexpected(error);
  if (!names_.contains(name)) {
    if (!makes) return std::unexpected(make_error_code(std::errc::no_such_file_or_directory));
    change_name({std::make_shared<Inode>(), "", name});
  } else if (access == Access::create) {
    return std::unexpected(make_error_code(std::errc::file_exists));
  }
  const std::shared_ptr<Inode>& inode = names_[name];
  if (makes) inode->cached.clear();
  return std::make_unique<Handle>(*this, inode, access);
}

std::error_code SimulatedFiles::rename(const std::string& name, const std::string& new_name) {
  if (const std::error_code error = strike(Fault::Kind::changes)) return error;
  const auto found = names_.find(name);
  if (found == names_.end()) return make_error_code(std::errc::no_such_file_or_directory);
  change_name({found->second, name, new_name});
  if (renamed_ && !new_name.empty()) renamed_(new_name);
  return {};
}

std::error_code SimulatedFiles::remove(const std::string& name) { return rename(name, ""); }

std::error_code SimulatedFiles::sync() {
  if (const std::error_code error = strike(Fault::Kind::changes)) return error;
  for (const NameChange& change : std::exchange(unsynced_, {})) change.apply(durable_names_);
  return {};
}

void SimulatedFiles::change_name(NameChange change) {
  change.apply(names_);
  unsynced_.push_back(std::move(change));
}

void SimulatedFiles::NameChange::apply(Names& names) const {
  names.erase(from);
  if (!to.empty()) names[to] = inode;
}

}  // namespace reel::harness
