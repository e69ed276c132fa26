#include "sgd/replica/user_settings.hpp"

#include <algorithm>
#include <array>
#include <utility>

namespace hogwild::sgd {
namespace {

constexpr std::size_t kLongestText = 100;
/// Members that are remembered: as many as a cluster may have, alive and dead.
constexpr std::size_t kMostMembers = 4096;

}  // namespace

std::string shortened(const std::string& text) {
  if (text.size() <= kLongestText) return text;
  return text.substr(0, kLongestText - 20) + "... " + text_id(text);
}

std::string difference_text(const std::string& name, const std::string& here,
                            const std::string& there) {
  // For these options, 0 stands for "not set", and cannot be typed.
  constexpr std::array kLimits{"epochs", "updates", "max-time", "min-loss", "features"};
  const bool is_limit = std::ranges::find(kLimits, name) != kLimits.end();
  const auto shown = [&](const std::string& value) -> std::string {
    if (value.empty() || (is_limit && value == "0")) return "not set";
    return name == "max-time" ? value + "s" : value;
  };
  return "--" + name + " is " + shown(here) + " here and " + shown(there);
}

SettingTexts told_settings(const SettingTexts& given) {
  SettingTexts told;
  for (const auto& [name, value] : given) {
    // Data are the same when their content is, whatever they are called.
    if (name != "train" && name != "test") told.emplace(name, shortened(value));
  }
  return told;
}

UserSettings::UserSettings(Seniority self, RunSettings own, const SettingTexts& given)
    : self_(self), own_(std::move(own)), own_given_(given), told_{{self, told_settings(given)}} {}

std::string UserSettings::hear(Seniority member, SettingTexts given) {
  // Members of a run only send it while others join.
  if (given.empty() || told_.contains(member) || told_.size() >= kMostMembers) return {};
  const SettingTexts& texts = told_.emplace(member, std::move(given)).first->second;
  if (self_ < member) return {};
  for (const auto& [name, value] : told_.at(self_)) {
    const auto other = texts.find(name);
    if (other == texts.end() || other->second == value) continue;
    return difference_text(name, value, other->second) + " on a node that started before";
  }
  return {};
}

std::optional<UserSettings::Agreed> UserSettings::agree(
    const std::function<Standing(PeerId)>& standing,
    const std::function<bool(const RunSettings&)>& is_possible) const {
  Agreed agreed{own_, {}};
  for (const bool is_alive : {true, false}) {
    for (const auto& [member, texts] : told_) {
      const Standing stands = member == self_ ? Standing::kCreates : standing(member.second);
      if ((stands != Standing::kDead) != is_alive) continue;
      SettingTexts all = agreed.given;
      for (const auto& [name, text] : texts) {
        const auto own = own_given_.find(name);
        const bool is_own = own != own_given_.end() && shortened(own->second) == text;
        all.emplace(name, is_own ? own->second : text);
      }
      auto settings = own_.with(all);
      if (settings && (member == self_ || is_possible(*settings))) {
        agreed = {std::move(*settings), std::move(all)};
      } else if (stands == Standing::kCreates && member < self_) {
        return std::nullopt;
      }
    }
  }
  return agreed;
}

}  // namespace hogwild::sgd
