#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "sgd/base/ids.hpp"
#include "sgd/job/settings.hpp"

namespace hogwild::sgd {

/// Returns "--NAME is A here and B" for an error message, with the values formatted as on the
/// command line. The caller appends where B comes from.
[[nodiscard]] std::string format_difference(const std::string& name, const std::string& local_value,
                                            const std::string& other_value);

/// Merges the settings that users gave on different members before there is a run, so that they
/// apply whichever member creates the run.
///
/// If two members give different values, the member that started first wins. Values from dead
/// members apply only where no live member gives a value.
class SettingsMerger {
 public:
  /// A member's start time and id. The smaller pair belongs to the member that started first.
  using Seniority = std::pair<std::uint64_t, PeerId>;
  /// The part that another member can play in creating the run.
  enum class MemberRole : std::uint8_t {
    kCanCreate,  ///< Alive, and has training data or is still loading.
    kFollower,   ///< Alive, but has no training data.
    kDead,
  };
  /// The result of merge().
  struct Merged {
    RunSettings settings;
    SettingValues explicit_settings;  ///< The subset of the settings that some user gave.
  };

  /// Creates a merger for member `self`. `local` holds all of its settings, including defaults, and
  /// `explicit_settings` holds the settings that its user gave.
  SettingsMerger(Seniority self, RunSettings local, const SettingValues& explicit_settings);

  /// Sets the loss that applies if no member's user has given one.
  void set_default_loss(Loss loss) { local_.loss = loss; }
  /// Stores the explicit settings of another member. Returns an error message if that member
  /// started earlier and gave a different value than this member. Only the first non-empty settings
  /// of each member are stored and checked.
  [[nodiscard]] std::expected<void, std::string> add_member_settings(
      Seniority member, SettingValues explicit_settings);
  /// Returns the merged settings for a run that this member creates. `find_role` says whether a
  /// given member is alive and could create the run. `is_compatible` returns true if the local
  /// data, as it was loaded, can be used with the given settings. A member's settings are skipped
  /// if they are incompatible. Returns nothing if such a member is older and can create the run
  /// itself.
  [[nodiscard]] std::optional<Merged> merge(
      const std::function<MemberRole(PeerId)>& find_role,
      const std::function<bool(const RunSettings&)>& is_compatible) const;

 private:
  Seniority self_;
  RunSettings local_;
  SettingValues local_explicit_;
  /// The explicit settings of all members, including this member.
  std::map<Seniority, SettingValues> by_member_;
};

/// Returns `text`, shortened to at most 100 bytes for a heartbeat. A longer text becomes a prefix
/// and a hash, which is enough to compare two values.
[[nodiscard]] std::string abbreviate_setting(const std::string& text);
/// Returns `explicit_settings` in the form that heartbeats carry, with long values abbreviated and
/// without --train and --test.
[[nodiscard]] SettingValues to_heartbeat_settings(const SettingValues& explicit_settings);

}  // namespace hogwild::sgd
