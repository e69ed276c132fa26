#include "sgd/job/options/settings.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "sgd/base/block_hash.hpp"
#include "sgd/job/options/setting_values.hpp"

namespace hogwild::sgd {
namespace {

using Items = std::vector<std::pair<std::string, std::string>>;

/// Calls `visit(name, field)` for each setting. The field's type selects the overloads of
/// format_setting() and code_setting().
void for_each_setting(auto& settings, const auto& visit) {
  visit("mode", settings.mode);
  visit("solver", settings.solver);
  visit("loss", settings.loss);
  visit("lambda", settings.lambda);
  visit("automatic-lambda", settings.is_lambda_automatic);
  visit("l1", settings.l1);
  visit("class-weight", settings.class_weight);
  visit("labels", settings.labels);
  visit("init", settings.init);
  visit("force", settings.is_forced);
  visit("bias", settings.bias);
  visit("threshold", settings.threshold);
  visit("positive", settings.positive);
  visit("epochs", settings.epochs);
  visit("max-time", settings.max_time_s);
  visit("updates", settings.updates);
  visit("min-loss", settings.min_loss);
  visit("refinement", settings.refinement);
  visit("loss-interval", settings.loss_interval);
  visit("broadcast-interval", settings.broadcast_interval);
  visit("expect", settings.expect);
  visit("seed", settings.seed);
  visit("shard", settings.is_sharded);
  visit("split", settings.is_split);
  visit("holdout", settings.holdout);
  visit("min-count", settings.min_count);
  visit("recipe", settings.recipe);
}

}  // namespace

std::string Interval::text() const { return format_setting(amount) + (in_updates ? "i" : "ms"); }

Items RunSettings::items() const {
  Items items;
  for_each_setting(*this, [&](const char* name, const auto& value) {
    items.emplace_back(name, format_setting(value));
  });
  return items;
}

std::string hash_text(std::string_view text) {
  return text.empty() ? "" : fmt::format("{:x}", hash_chunk(text));
}

void code(Codec& codec, RunSettings& settings) {
  for_each_setting(settings, [&](const char*, auto& value) { code_setting(codec, value); });
  codec.flags(settings.is_loss_automatic);

  constexpr std::size_t kMaxHashDigits = 16;  // 64 bits in hexadecimal
  codec.check([&] {
    return settings.recipe.size() <= kMaxHashDigits &&
           std::max(settings.lambda, settings.l1) <= kMaxPenalty && settings.holdout < 1;
  });
}

}  // namespace hogwild::sgd
