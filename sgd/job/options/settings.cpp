#include "sgd/job/options/settings.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "sgd/base/block_hash.hpp"
#include "sgd/job/options/setting_values.hpp"

namespace hogwild::sgd {
namespace {

using Items = std::vector<std::pair<std::string, std::string>>;

/// Calls `visit(name, member)` with a pointer to each setting. The member's type selects the
/// overloads of format_setting() and code_setting().
void for_each_setting(const auto& visit) {
  visit("mode", &RunSettings::mode);
  visit("solver", &RunSettings::solver);
  visit("loss", &RunSettings::loss);
  visit("lambda", &RunSettings::lambda);
  visit("automatic-lambda", &RunSettings::is_lambda_automatic);
  visit("l1", &RunSettings::l1);
  visit("class-weight", &RunSettings::class_weight);
  visit("labels", &RunSettings::labels);
  visit("init", &RunSettings::init);
  visit("force", &RunSettings::is_forced);
  visit("bias", &RunSettings::bias);
  visit("threshold", &RunSettings::threshold);
  visit("positive", &RunSettings::positive);
  visit("epochs", &RunSettings::epochs);
  visit("max-time", &RunSettings::max_time_s);
  visit("updates", &RunSettings::updates);
  visit("min-loss", &RunSettings::min_loss);
  visit("refinement", &RunSettings::refinement);
  visit("loss-interval", &RunSettings::loss_interval);
  visit("broadcast-interval", &RunSettings::broadcast_interval);
  visit("expect", &RunSettings::expect);
  visit("seed", &RunSettings::seed);
  visit("shard", &RunSettings::is_sharded);
  visit("split", &RunSettings::is_split);
  visit("holdout", &RunSettings::holdout);
  visit("min-count", &RunSettings::min_count);
  visit("recipe", &RunSettings::recipe);
}

/// Returns the names of the `settings` that do not have their default values.
std::vector<std::string> list_changed_settings(const RunSettings& settings) {
  const RunSettings defaults;
  std::vector<std::string> names;
  for_each_setting([&](const char* name, auto member) {
    if (settings.*member != defaults.*member) names.emplace_back(name);
  });
  return names;
}

}  // namespace

std::string Interval::text() const { return format_setting(amount) + (in_updates ? "i" : "ms"); }

Items RunSettings::items() const {
  Items items;
  for_each_setting([&](const char* name, auto member) {
    items.emplace_back(name, format_setting(this->*member));
  });
  return items;
}

std::string hash_text(std::string_view text) {
  return text.empty() ? "" : fmt::format("{:x}", hash_chunk(text));
}

void code(Codec& codec, RunSettings& settings) {
  code_by_name(codec, list_changed_settings(settings), [&](std::string_view wanted) {
    bool is_known = false;
    for_each_setting([&](const char* name, auto member) {
      if (name != wanted) return;
      code_setting(codec, settings.*member);
      is_known = true;
    });
    return is_known;
  });
  codec.flags(settings.is_loss_automatic);

  constexpr std::size_t kMaxHashDigits = 16;  // 64 bits in hexadecimal
  codec.check([&] {
    return settings.recipe.size() <= kMaxHashDigits &&
           std::max(settings.lambda, settings.l1) <= kMaxPenalty && settings.holdout < 1;
  });
}

}  // namespace hogwild::sgd
