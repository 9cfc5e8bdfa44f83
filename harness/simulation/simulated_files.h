// Files (process/files.h) in memory, with all that their contract allows. Operations take no time; a fault is aimed at one by its
// number. conformance/files_test.cc holds them and real ones to the same rules.
//
// Memory: each file twice, as it is read and as it is durable.
#pragma once

#include <functional>
#include <map>

#include "harness/process/files.h"

namespace reel::harness {

class SimulatedFiles final : public Files {
 public:
  using Content = std::vector<std::byte>;

  struct Fault {
    enum class Kind : std::uint8_t {
      kill,     // in place of a change: Killed is thrown
      changes,  // fail: making, writing, renaming, removing, and syncs
      opens,    // fail, and listings
      reads,    // fail
    };
    Kind kind{};
    std::uint64_t spared = 0;  // so many such operations come first
    std::uint64_t count = 0;   // then so many are struck
  };
  struct Killed {};

  // Is told each name that a rename has just given.
  using Renamed = std::function<void(const std::string&)>;

  explicit SimulatedFiles(std::string path, Renamed renamed = {})
      : Files(std::move(path)), renamed_(std::move(renamed)) {}

  void arm(const Fault& fault) { fault_ = fault; }
  // Whether it has struck.
  bool disarm();
  // What is left after a loss of power now. `keeps` is asked for each change of a name, size or sector that is not durable.
  [[nodiscard]] std::unique_ptr<SimulatedFiles> after_power_loss(const std::function<bool()>& keeps) const;
  // On the device, and so durably. Requires a file of that name.
  void damage(const std::string& name, const std::function<void(Content&)>& change);

  std::expected<std::vector<std::string>, std::error_code> list() override;
  Opened open(const std::string& name, Access access) override;
  std::error_code rename(const std::string& name, const std::string& new_name) override;
  std::error_code remove(const std::string& name) override;
  std::error_code sync() override;

 private:
  class Handle;
  struct Inode {
    Content cached;
    Content durable;
  };
  using Names = std::map<std::string, std::shared_ptr<Inode>>;
  struct NameChange {
    std::shared_ptr<Inode> inode;
    std::string from;  // empty: it is made
    std::string to;    // empty: it is removed
    void apply(Names& names) const;
  };

  [[nodiscard]] std::error_code strike(Fault::Kind kind);
  void change_name(NameChange change);

  Renamed renamed_;
  Names names_;
  Names durable_names_;
  std::vector<NameChange> unsynced_;  // lead from those to the former
  Fault fault_;
  bool has_struck_ = false;
};

}  // namespace reel::harness
