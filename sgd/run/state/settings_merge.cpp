#include "sgd/run/state/settings_merge.hpp"

#include <algorithm>
#include <array>
#include <utility>

namespace hogwild::sgd {
namespace {

constexpr std::size_t kMaxSettingTextBytes = 100;
/// The maximum number of members, alive or dead, whose settings are stored.
constexpr std::size_t kMaxRememberedMembers = 4096;

}  // namespace

std::string abbreviate_setting(const std::string& text) {
  if (text.size() <= kMaxSettingTextBytes) return text;
  return text.substr(0, kMaxSettingTextBytes - 20) + "... " + hash_text(text);
}

std::string format_difference(const std::string& name, const std::string& local_value,
                              const std::string& other_value) {
  // For these options, 0 means "not set" and is not a valid value on the command line.
  constexpr std::array kLimits{"epochs", "updates", "max-time", "min-loss", "features"};
  const bool is_limit = std::ranges::find(kLimits, name) != kLimits.end();
  const auto display = [&](const std::string& value) -> std::string {
    if (value.empty() || (is_limit && value == "0")) return "not set";
    return name == "max-time" ? value + "s" : value;
  };
  return "--" + name + " is " + display(local_value) + " here and " + display(other_value);
}

SettingValues to_heartbeat_settings(const SettingValues& explicit_settings) {
  SettingValues result;
  for (const auto& [name, value] : explicit_settings) {
    // Data sets are compared by fingerprint, not by file name.
    if (name != "train" && name != "test") result.emplace(name, abbreviate_setting(value));
  }
  return result;
}

SettingsMerger::SettingsMerger(Seniority self, RunSettings local,
                               const SettingValues& explicit_settings)
    : self_(self),
      local_(std::move(local)),
      local_explicit_(explicit_settings),
      by_member_{{self, to_heartbeat_settings(explicit_settings)}} {}

std::expected<void, std::string> SettingsMerger::add_member_settings(
    Seniority member, SettingValues explicit_settings) {
  // Members of the same run send each other no settings.
  if (explicit_settings.empty() || by_member_.contains(member) ||
      by_member_.size() >= kMaxRememberedMembers)
    return {};
  const SettingValues& texts =
      by_member_.emplace(member, std::move(explicit_settings)).first->second;
  if (self_ < member) return {};
  for (const auto& [name, value] : by_member_.at(self_)) {
    const auto other = texts.find(name);
    if (other == texts.end() || other->second == value) continue;
    return std::unexpected(format_difference(name, value, other->second) +
                           " on a node that started earlier");
  }
  return {};
}

std::optional<SettingsMerger::Merged> SettingsMerger::merge(
    const std::function<MemberRole(PeerId)>& find_role,
    const std::function<bool(const RunSettings&)>& is_compatible) const {
  Merged merged{local_, {}};
  for (const bool is_alive : {true, false}) {
    for (const auto& [member, texts] : by_member_) {
      const MemberRole role = member == self_ ? MemberRole::kCanCreate : find_role(member.second);
      if ((role != MemberRole::kDead) != is_alive) continue;
      SettingValues all = merged.explicit_settings;
      for (const auto& [name, text] : texts) {
        const auto local = local_explicit_.find(name);
        const bool is_local =
            local != local_explicit_.end() && abbreviate_setting(local->second) == text;
        all.emplace(name, is_local ? local->second : text);
      }
      auto settings = local_.with_overrides(all);
      if (settings && (member == self_ || is_compatible(*settings))) {
        merged = {std::move(*settings), std::move(all)};
      } else if (role == MemberRole::kCanCreate && member < self_) {
        return std::nullopt;
      }
    }
  }
  return merged;
}

}  // namespace hogwild::sgd
