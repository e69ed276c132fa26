#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "sgd/replica/ids.hpp"
#include "sgd/replica/run_settings.hpp"

namespace hogwild::sgd {

/// "--NAME is A here and B", with the values as you would type them.
[[nodiscard]] std::string difference_text(const std::string& name, const std::string& here,
                                          const std::string& there);

/// The options that users gave on all members, before there is a run. They apply to all, whichever
/// member creates the run.
///
/// Of two values, that of the member that started first counts. Values of dead members count only
/// if no live member contradicts.
class UserSettings {
 public:
  /// Start time and id. The smaller pair belongs to the member that started first.
  using Seniority = std::pair<std::uint64_t, PeerId>;
  enum class Standing : std::uint8_t {
    kCreates,  ///< lives, and has training data or still loads: may create a run itself
    kFollows,  ///< lives, and has none
    kDead,
  };
  struct Agreed {
    RunSettings settings;
    SettingTexts given;  ///< those of them that a user gave
  };

  UserSettings(Seniority self, RunSettings own, const SettingTexts& given);

  /// Stores the options of another member. Returns a message if that member started earlier and
  /// this member's options contradict it.
  [[nodiscard]] std::string hear(Seniority member, SettingTexts given);
  /// The settings for a run that this member creates. `is_possible` returns whether its data were
  /// loaded with these settings. Returns nothing if a member that started earlier must create the
  /// run.
  [[nodiscard]] std::optional<Agreed> agree(
      const std::function<Standing(PeerId)>& standing,
      const std::function<bool(const RunSettings&)>& is_possible) const;

 private:
  Seniority self_;
  RunSettings own_;
  SettingTexts own_given_;
  std::map<Seniority, SettingTexts> told_;  ///< by all members, this one included
};

/// The text of a setting in statuses. Long ones are shortened to their beginning and a hash, which
/// is enough to compare them.
[[nodiscard]] std::string shortened(const std::string& text);
/// The settings of a user, as statuses carry them.
[[nodiscard]] SettingTexts told_settings(const SettingTexts& given);

}  // namespace hogwild::sgd
