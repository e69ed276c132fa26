#include "sgd/run/steps/compatibility.hpp"

#include <algorithm>
#include <array>

namespace hogwild::sgd {
namespace {

/// Returns `text`, or a prefix and a hash if it is too long for a heartbeat.
std::string abbreviate_setting(const std::string& text) {
  if (text.size() <= kMaxHeartbeatSettingBytes) return text;
  return text.substr(0, kMaxHeartbeatSettingBytes - 20) + "... " + hash_text(text);
}

/// Formats the `value` of the setting `name` as on the command line.
std::string display_setting(const std::string& name, const std::string& value) {
  // For these options, 0 means "not set" and is not a valid value on the command line.
  constexpr std::array kLimits{"epochs", "updates", "max-time", "min-loss", "features"};
  const bool is_limit = std::ranges::find(kLimits, name) != kLimits.end();
  const bool is_automatic = name == "lambda" && value.starts_with('-');
  if (value.empty() || (is_limit && value == "0") || is_automatic) return "not set";
  return name == "max-time" ? value + "s" : value;
}

std::expected<void, std::string> validate_training_data(const LocalMember& local,
                                                        const RunSpec& spec) {
  const LocalData& data = *local.data();
  const RunConstants& constants = spec.constants;
  if (data.has_train && spec.settings.is_sharded) {
    return std::unexpected("the run trains on private shards; expected --shard here, too");
  }
  if (data.has_train && data.text_id != constants.text_id) {
    return std::unexpected(format_text_mismatch(data.text_id, constants.text_id, "the run"));
  }
  if (!data.constants) return {};
  if (data.constants->labels.is_regression() != constants.labels.is_regression()) {
    return std::unexpected("the run has --loss " + std::string(to_string(spec.settings.loss)) +
                           "; expected the same --loss here");
  }
  if (data.constants->train_fingerprint != constants.train_fingerprint) {
    return std::unexpected(
        "the training data has fingerprint " + hex(data.constants->train_fingerprint) +
        " here and " + hex(constants.train_fingerprint) +
        " in the run; expected the same rows, and the same share of them in --test N%");
  }
  if (spec.settings.init != local.options().settings.init &&
      data.constants->preconditioner.size() != constants.preconditioner.size()) {
    return std::unexpected("the run starts from a model; expected --init with the same model here");
  }
  if (data.constants->preconditioner.size() != constants.preconditioner.size() ||
      data.constants->labels != constants.labels) {
    const DeclaredSchema& schema = spec.settings.schema;
    return std::unexpected(
        "the run has " +
        (schema.features == 0 ? "no --features" : "--features " + std::to_string(schema.features)) +
        " and " + (schema.labels.empty() ? "no --labels" : "--labels " + schema.format_labels()) +
        "; expected the same here");
  }
  if (data.constants->rows != constants.rows ||
      data.constants->feature_ids != constants.feature_ids) {
    return std::unexpected(
        "the training data here has other rows or features than the run; expected the same --train "
        "here");
  }
  const bool has_columns = data.standardized &&
                           data.standardized->feature_scale == constants.feature_scale &&
                           data.standardized->feature_mean == constants.feature_mean;
  if (!constants.is_standardized() || has_columns) return {};
  return std::unexpected("the run's columns are scaled for its --bias=" +
                         std::string(spec.settings.bias ? "true" : "false") +
                         "; expected the same --bias here");
}

}  // namespace

SettingValues to_heartbeat_settings(const RunSettings& settings) {
  SettingValues result;
  for (const auto& [name, value] : settings.items()) {
    // Data sets are compared by fingerprint, not by name.
    if (name != "train" && name != "test") result.emplace(name, abbreviate_setting(value));
  }
  return result;
}

std::expected<void, std::string> validate_settings(const SettingValues& explicit_settings,
                                                   const SettingValues& decided,
                                                   std::string_view source) {
  for (const auto& [name, value] : explicit_settings) {
    const auto other = decided.find(name);
    if (other == decided.end() || other->second == abbreviate_setting(value)) continue;
    const std::string option = name == "private-test" ? "test N% with --shard" : name;
    return std::unexpected("--" + option + " is " + display_setting(name, value) + " here and " +
                           display_setting(name, other->second) + " " + std::string(source));
  }
  return {};
}

std::expected<void, std::string> validate_compatibility(const LocalMember& local,
                                                        const RunSpec& spec) {
  const auto agreed = validate_settings(local.options().explicit_settings,
                                        to_heartbeat_settings(spec.settings), "in the run");
  const auto& data = local.data();
  if (!agreed || !data) return agreed;
  if (!data->summary || data->text_id != 0) {
    if (auto valid = validate_training_data(local, spec); !valid) return valid;
  }
  return validate_test_data(data->has_test ? data->test_fingerprint : 0, spec);
}

std::expected<void, std::string> validate_test_data(std::uint64_t fingerprint,
                                                    const RunSpec& spec) {
  if (fingerprint != 0 && spec.settings.has_private_test) {
    return std::unexpected(
        "each shard of the run holds out its own test rows; expected --test N% here, or no --test");
  }
  const std::uint64_t run_fingerprint = spec.constants.test_fingerprint;
  if (fingerprint == 0 || run_fingerprint == 0 || fingerprint == run_fingerprint) return {};
  return std::unexpected("the test data has fingerprint " + hex(fingerprint) + " here and " +
                         hex(run_fingerprint) + " in the run");
}

std::string format_text_mismatch(std::uint64_t local, std::uint64_t other,
                                 const std::string& other_name) {
  if (local != 0 && other != 0)
    return "the number or sizes of the --train files differ between this node and " + other_name;
  return (local == 0 ? other_name + " reads text with --split, and this node"
                     : "this node reads text with --split, and " + other_name) +
         " does not; expected the same --split, --train, --test, --init, --class-weight and "
         "--probabilities on all nodes";
}

}  // namespace hogwild::sgd
