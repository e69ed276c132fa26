#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "sgd/replica/ids.hpp"
#include "sgd/replica/run_settings.hpp"

namespace hogwild::sgd {

/// "--NAME is A here and B", with the values as you would type them.
[[nodiscard]] std::string format_difference(const std::string& name, const std::string& local_value,
                                          const std::string& other_value);

/// The options that users gave on all members, before there is a run. They apply to all, whichever
/// member creates the run.
///
/// Of two values, that of the member that started first counts. Values of dead members count only
/// if no live member contradicts.
class SettingsMerger {
 public:
  /// Start time and id. The smaller pair belongs to the member that started first.
  using Seniority = std::pair<std::uint64_t, PeerId>;
  enum class MemberRole : std::uint8_t {
    kCanCreate,  ///< lives, and has training data or still loads: may create a run itself
    kFollower,  ///< lives, and has none
    kDead,
  };
  struct Merged {
    RunSettings settings;
    SettingValues explicit_settings;  ///< those of them that a user gave
  };

  SettingsMerger(Seniority self, RunSettings local, const SettingValues& explicit_settings);

  /// Stores the options of another member. Returns a message if that member started earlier and
  /// this member's options contradict it.
  [[nodiscard]] std::expected<void, std::string> add_member_settings(Seniority member, SettingValues explicit_settings);
  /// The settings for a run that this member creates. `is_possible` returns whether its data were
  /// loaded with these settings. Returns nothing if a member that started earlier must create the
  /// run.
  [[nodiscard]] std::optional<Merged> merge(
      const std::function<MemberRole(PeerId)>& find_role,
      const std::function<bool(const RunSettings&)>& is_compatible) const;

 private:
  Seniority self_;
  RunSettings local_;
  SettingValues local_explicit_;
  std::map<Seniority, SettingValues> by_member_;  ///< by all members, this one included
};

/// The text of a setting in statuses. Long ones are shortened to their beginning and a hash, which
/// is enough to compare them.
[[nodiscard]] std::string abbreviate_setting(const std::string& text);
/// The settings of a user, as statuses carry them.
[[nodiscard]] SettingValues to_heartbeat_settings(const SettingValues& explicit_settings);

}  // namespace hogwild::sgd
