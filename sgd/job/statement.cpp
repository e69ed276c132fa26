#include "sgd/job/statement.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "sgd/base/block_hash.hpp"
#include "sgd/base/decimal.hpp"
#include "sgd/base/ids.hpp"

namespace hogwild::sgd {
namespace {

constexpr std::size_t kMaxStatementEntries = 40;
constexpr std::size_t kMaxStatedValueBytes = 100;

/// The entries that depend on the rows. A difference in one of them may follow from a difference in
/// an option, or in an earlier one.
constexpr std::array kDataEntries{"loss", "text", "train", "recipe", "test"};

std::string abbreviate_setting(const std::string& text) {
  if (text.size() <= kMaxStatedValueBytes) return text;
  return text.substr(0, kMaxStatedValueBytes - 20) + "... " + hash_text(text);
}

std::string format_fingerprint(std::uint64_t fingerprint) {
  return fingerprint == 0 ? "" : hex(fingerprint);
}

/// Formats the `value` of the setting `name` as on the command line.
std::string display_setting(const std::string& name, const std::string& value) {
  // For these options, 0 means "not set" and is not a valid value on the command line.
  constexpr std::array kLimits{"epochs", "updates", "max-time", "min-loss", "holdout"};
  const bool is_limit = std::ranges::find(kLimits, name) != kLimits.end();
  const bool is_automatic = name == "lambda" && value.starts_with('-');
  if (value.empty() || (is_limit && value == "0") || is_automatic) return "not set";
  if (name == "holdout") return fmt::format("{:g}%", 100 * parse_number<double>(value).value_or(0));
  return name == "max-time" ? value + "s" : value;
}

}  // namespace

JobStatement state_job(const RunSettings& settings, const SettingValues& explicit_settings,
                       const std::optional<JobData>& data) {
  JobStatement statement;
  for (const auto& [name, value] : settings.items()) statement[name] = abbreviate_setting(value);
  for (const char* name : {"automatic-lambda", "finish", "recipe"}) statement.erase(name);
  if (!explicit_settings.contains("loss")) statement.erase("loss");
  if (!explicit_settings.contains("seed")) statement["seed"] = "";
  if (settings.is_sync() && !explicit_settings.contains("broadcast-interval"))
    statement["broadcast-interval"] = "";  // apply_defaults() chooses the length of a round
  if (!data) return statement;
  statement["loss"] = data->loss ? to_string(*data->loss) : "";
  statement["text"] = format_fingerprint(data->text_id);
  statement["train"] = format_fingerprint(data->train_fingerprint);
  statement["recipe"] = data->recipe;
  statement["test"] = format_fingerprint(data->test_fingerprint);
  return statement;
}

JobStatement to_requirements(JobStatement statement, const SettingValues& explicit_settings) {
  // Leaving out --shard is a statement about the rows, and not a request for a default.
  constexpr std::array kRowEntries{"shard", "text", "train"};
  const bool has_own_rows = has_rows(statement);
  // Other rows have a fingerprint that covers their recipe.
  const bool has_text = statement.contains("text") && !statement["text"].empty();
  std::erase_if(statement, [&](const auto& entry) {
    const auto& [name, value] = entry;
    if (name == "test") return value.empty();
    if (name == "recipe" && has_text) return false;
    const bool describes_rows = has_own_rows && std::ranges::count(kRowEntries, name) > 0;
    return !describes_rows && !explicit_settings.contains(name);
  });
  return statement;
}

bool has_rows(const JobStatement& statement) { return statement.contains("train"); }

std::uint64_t hash_job(const JobStatement& statement) {
  std::string text;
  for (const auto& [name, value] : statement) text += name + '=' + value + '\n';
  return std::max<std::uint64_t>(1, hash_chunk(text));
}

std::string JobConflict::option() const {
  if (name == "text") return "--train";
  return name == "holdout" ? "--test N%" : "--" + name;
}

std::string JobConflict::describe(std::string_view source) const {
  const std::string there(source);
  const std::string values = display_setting(name, value) + " here and " +
                             display_setting(name, other_value) + " " + there;
  const bool is_one_sided = value.empty() || other_value.empty();
  const std::string sides = value.empty() ? there + ", but not here" : "here, but not " + there;
  if (name == "text" && is_one_sided) {
    return "the files are divided by --split " + sides +
           "; expected the same --split and --train on all nodes";
  }
  const std::string hint =
      "; if files were added or changed, give --train a pattern that matches only the original "
      "files";
  if (name == "text") return "the --train files here differ from those " + there + hint;
  if (name == "train") {
    return "the training data has fingerprint " + values + "; expected the same rows" + hint;
  }
  if (name == "test" && is_one_sided) return "there are shared --test rows " + sides;
  if (name == "test") return "the test data has fingerprint " + values;
  if (name == "recipe")
    return "--recipe is " + values +
           "; expected the same options for tables and text, such as --label";
  return option() + " is " + values;
}

std::optional<JobConflict> find_conflict(const JobStatement& statement, const JobStatement& other) {
  const auto compare = [&](const std::string& name) -> std::optional<JobConflict> {
    const auto own = statement.find(name);
    const auto theirs = other.find(name);
    if (own == statement.end() || theirs == other.end() || *own == *theirs) return std::nullopt;
    if (name == "seed" && own->second.empty()) return std::nullopt;
    return JobConflict{name, own->second, theirs->second};
  };
  if (statement == other) return std::nullopt;
  if (auto conflict = compare("mode")) return conflict;  // It changes the defaults of others.
  for (const auto& [name, value] : statement) {
    if (std::ranges::count(kDataEntries, name) > 0) continue;
    if (auto conflict = compare(name)) return conflict;
  }
  for (const char* name : kDataEntries) {
    if (auto conflict = compare(name)) return conflict;
  }
  return std::nullopt;
}

void code(Codec& codec, ReadingRules& rules) {
  constexpr std::size_t kMaxOptions = 1'000'000;  // --columns and --cross may be repeated
  codec.fixed(rules.key);
  codec.string_pairs(rules.options, kMaxOptions, Codec::kAnySize);
  code(codec, rules.recipe);
}

void code_job(Codec& codec, JobStatement& statement) {
  codec.string_pairs(statement, kMaxStatementEntries, kMaxStatedValueBytes);
}

}  // namespace hogwild::sgd
