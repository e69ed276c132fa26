#include "sgd/job/settings.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <ranges>

#include "sgd/base/block_hash.hpp"

namespace hogwild::sgd {
namespace {

using Items = std::vector<std::pair<std::string, std::string>>;

constexpr std::size_t kMaxSettingCount = 64;
constexpr double kMaxPenalty = 1e6;  // the command line's limit for --lambda and --l1

template <typename Number>
std::string format_setting(Number value) {
  char buffer[32];
  const auto end = std::to_chars(buffer, buffer + sizeof buffer, value).ptr;
  return {buffer, end};
}

template <typename Number>
bool parse_setting(std::string_view text, Number& value) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  return error == std::errc() && end == text.data() + text.size();
}

bool parse_setting(std::string_view text, double& value) {
  return parse_setting<double>(text, value) && std::isfinite(value) && value >= 0;
}

bool parse_setting(std::string_view text, std::optional<double>& value) {
  value.reset();
  return text.empty() || parse_setting(text, value.emplace());
}

std::string format_setting(std::optional<double> value) {
  return value ? format_setting(*value) : "";
}
std::string format_setting(const std::string& text) { return text; }
std::string format_setting(bool flag) { return flag ? "true" : "false"; }
std::string format_setting(Loss loss) { return std::string(to_string(loss)); }
std::string format_setting(SolverKind solver) {
  return std::string(kSolverNames[static_cast<std::size_t>(solver)]);
}
std::string format_setting(Finish finish) {
  return std::string(kFinishNames[static_cast<std::size_t>(finish)]);
}
std::string format_setting(const Interval& interval) { return interval.text(); }
std::string format_setting(const ClassWeightSetting& weights) { return weights.to_string(); }
std::string format_setting(const std::vector<float>& labels) { return format_label_list(labels); }

template <typename Enum>
bool parse_enum_setting(std::string_view text, const auto& names, Enum& value) {
  const auto found = std::ranges::find(names, text);
  value = static_cast<Enum>(found - names.begin());
  return found != names.end();
}

bool assign_if_parsed(auto parsed, auto& value) {
  if (parsed) value = std::move(*parsed);
  return parsed.has_value();
}

bool parse_setting(std::string_view text, std::string& value) {
  value = text;
  return true;
}
bool parse_setting(std::string_view text, bool& flag) {
  return (flag = text == "true") || text == "false";
}
bool parse_setting(std::string_view text, Loss& loss) {
  return assign_if_parsed(parse_loss(text), loss);
}
bool parse_setting(std::string_view text, SolverKind& solver) {
  return parse_enum_setting(text, kSolverNames, solver);
}
bool parse_setting(std::string_view text, Finish& finish) {
  return parse_enum_setting(text, kFinishNames, finish);
}
bool parse_setting(std::string_view text, Interval& value) {
  return assign_if_parsed(Interval::parse(text), value);
}
bool parse_setting(std::string_view text, ClassWeightSetting& weights) {
  return assign_if_parsed(ClassWeightSetting::parse(text), weights);
}
bool parse_setting(std::string_view text, std::vector<float>& labels) {
  return assign_if_parsed(parse_label_list(text), labels);
}

/// Calls `visit(name, field)` for each setting. The field's type selects the overloads of
/// format_setting() and parse_setting().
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
  visit("bias", settings.bias);
  visit("keep-state", settings.keeps_state);
  visit("threshold", settings.threshold);
  visit("epochs", settings.epochs);
  visit("max-time", settings.max_time_s);
  visit("updates", settings.updates);
  visit("min-loss", settings.min_loss);
  visit("early-stopping", settings.early_stopping);
  visit("finish", settings.finish);
  visit("loss-interval", settings.loss_interval);
  visit("broadcast-interval", settings.broadcast_interval);
  visit("expect", settings.expect);
  visit("seed", settings.seed);
  visit("shard", settings.is_sharded);
  visit("split", settings.is_split);
  visit("private-test", settings.has_private_test);
  visit("recipe", settings.recipe);
  visit("train", settings.train_source);
  visit("test", settings.test_source);
}

}  // namespace

std::string Interval::text() const { return format_setting(amount) + (in_updates ? "i" : "ms"); }

std::optional<Interval> Interval::parse(std::string_view text) {
  Interval interval;
  if (text.ends_with("ms")) {
    text.remove_suffix(2);
  } else if (text.ends_with("i")) {
    interval.in_updates = true;
    text.remove_suffix(1);
  } else {
    return std::nullopt;
  }
  constexpr std::uint64_t kMaxIntervalMs = 1'000'000'000'000;  // 31 years
  if (!parse_setting(text, interval.amount) || interval.amount == 0) return std::nullopt;
  if (!interval.in_updates && interval.amount > kMaxIntervalMs) return std::nullopt;
  return interval;
}

Items RunSettings::items() const {
  Items items;
  for_each_setting(*this, [&](const char* name, const auto& value) {
    items.emplace_back(name, format_setting(value));
  });
  return items;
}

std::optional<RunSettings> RunSettings::from_items(const Items& items) {
  const RunSettings defaults;
  if (!std::ranges::equal(std::views::keys(items), std::views::keys(defaults.items()))) return {};
  return defaults.with_overrides({items.begin(), items.end()});
}

std::optional<RunSettings> RunSettings::with_overrides(const SettingValues& values) const {
  RunSettings changed = *this;
  bool is_valid = true;
  for_each_setting(changed, [&](const char* name, auto& value) {
    if (const auto at = values.find(name); at != values.end())
      is_valid &= parse_setting(at->second, value);
  });
  is_valid &= (changed.mode == "async" || changed.mode == "sync") && changed.recipe.size() <= 16;
  return is_valid ? std::optional(std::move(changed)) : std::nullopt;
}

std::string hash_text(std::string_view text) {
  return text.empty() ? "" : fmt::format("{:x}", hash_chunk(text));
}

std::optional<std::uint64_t> RunSettings::init_rows() const {
  const std::size_t colon = init.find(':');
  std::uint64_t rows = 0;
  if (colon == std::string::npos || !parse_setting(std::string_view(init).substr(colon + 1), rows))
    return {};
  return rows;
}

void code(Codec& codec, RunSettings& settings) {
  Items items = codec.is_reading() ? Items() : settings.items();
  codec.string_pairs(items, kMaxSettingCount, Codec::kAnySize);
  codec.check([&] {
    const auto read = RunSettings::from_items(items);
    if (read && codec.is_reading()) settings = *read;
    return read && std::max(read->lambda, read->l1) <= kMaxPenalty;
  });
}

}  // namespace hogwild::sgd
