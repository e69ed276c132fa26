#include "sgd/job/settings.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cmath>

#include "sgd/base/block_hash.hpp"
#include "sgd/base/decimal.hpp"

namespace hogwild::sgd {
namespace {

using Items = std::vector<std::pair<std::string, std::string>>;

template <typename Number>
std::string format_setting(Number value) {
  char buffer[32];
  const auto end = std::to_chars(buffer, buffer + sizeof buffer, value).ptr;
  return {buffer, end};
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

void code_setting(Codec& codec, std::unsigned_integral auto& count) { codec.fixed(count); }
void code_setting(Codec& codec, bool& flag) { codec.flags(flag); }
void code_setting(Codec& codec, std::string& text) { codec.array(text, Codec::kAnySize); }
void code_setting(Codec& codec, Loss& loss) { codec.bounded(loss, kLossNames.size() - 1); }
void code_setting(Codec& codec, SolverKind& solver) { codec.bounded(solver, SolverKind::kSgd); }
void code_setting(Codec& codec, Finish& finish) { codec.bounded(finish, Finish::kExactWithLambda); }

void code_setting(Codec& codec, double& number) {
  codec.fixed(number);
  codec.check([&] { return std::isfinite(number) && number >= 0; });
}

void code_setting(Codec& codec, std::optional<double>& number) {
  codec.flags(number);
  if (number) code_setting(codec, *number);
}

void code_setting(Codec& codec, Interval& interval) {
  constexpr std::uint64_t kMaxIntervalMs = 1'000'000'000'000;  // 31 years
  codec.flags(interval.in_updates);
  codec.bounded(interval.amount, interval.in_updates ? UINT64_MAX : kMaxIntervalMs);
  codec.check([&] { return interval.amount > 0; });
}

/// Codes `value` as the text of its option, so that the option's parser `parse` validates it.
void code_as_text(Codec& codec, auto& value, const auto& parse) {
  std::string text = format_setting(value);
  code_setting(codec, text);
  const auto parsed = parse(text);
  codec.check([&] { return parsed.has_value(); });
  if (parsed && codec.is_reading()) value = *parsed;
}

void code_setting(Codec& codec, ClassWeightSetting& weights) {
  code_as_text(codec, weights, ClassWeightSetting::parse);
}
void code_setting(Codec& codec, std::vector<float>& labels) {
  code_as_text(codec, labels, parse_label_list);
}

template <typename Number>
void parse_setting(const std::string& text, Number& value) {
  value = parse_number<Number>(text).value_or(value);
}
void parse_setting(const std::string& text, std::optional<double>& value) {
  value = parse_number<double>(text);
}
void parse_setting(const std::string& text, std::string& value) { value = text; }
void parse_setting(const std::string& text, bool& flag) { flag = text == "true"; }
void parse_setting(const std::string& text, Loss& loss) { loss = parse_loss(text).value_or(loss); }
void parse_setting(const std::string& text, SolverKind& solver) {
  solver = text == "sgd" ? SolverKind::kSgd : SolverKind::kAuto;
}
void parse_setting(const std::string&, Finish&) {}  // apply_defaults() chooses it.
void parse_setting(const std::string& text, Interval& interval) {
  interval.in_updates = text.ends_with('i');
  parse_setting(text.substr(0, text.find_first_of("im")), interval.amount);
}
void parse_setting(const std::string& text, ClassWeightSetting& weights) {
  weights = ClassWeightSetting::parse(text).value_or(weights);
}
void parse_setting(const std::string& text, std::vector<float>& labels) {
  labels = parse_label_list(text).value_or(labels);
}

/// Calls `visit(name, field)` for each setting. The field's type selects the overloads of
/// format_setting(), parse_setting() and code_setting().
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
  visit("holdout", settings.holdout);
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

void RunSettings::assign(const SettingValues& values) {
  for_each_setting(*this, [&](const char* name, auto& value) {
    if (values.contains(name)) parse_setting(values.at(name), value);
  });
}

std::string hash_text(std::string_view text) {
  return text.empty() ? "" : fmt::format("{:x}", hash_chunk(text));
}

void code(Codec& codec, RunSettings& settings) {
  for_each_setting(settings, [&](const char*, auto& value) { code_setting(codec, value); });
  codec.flags(settings.is_loss_automatic);
  codec.check([&] {
    return (settings.mode == "async" || settings.is_sync()) && settings.recipe.size() <= 16 &&
           std::max(settings.lambda, settings.l1) <= kMaxPenalty && settings.holdout < 1;
  });
}

}  // namespace hogwild::sgd
