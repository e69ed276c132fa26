#pragma once

// JobOptions is the single representation of the user's request. It is parsed from the command
// line, and completed from the --init model and from the cluster's job. All other settings are
// derived from it:
//
//   JobOptions -> resolve_recipe_options() -> RecipeOptions, used to read the rows
//              -> resolve_settings()       -> RunSettings, which plan_job() completes from the data
//
// To add an option, add a field, a line in for_each_option(), and a row in the option table.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "sgd/input/table/recipe/recipe_types.hpp"
#include "sgd/job/options/settings.hpp"

namespace hogwild::sgd {

/// The value of --lambda.
struct LambdaOption {
  std::optional<double> strength{};  ///< The L2 strength, or unset for `auto`.

  friend bool operator==(const LambdaOption&, const LambdaOption&) = default;
};

/// Options that control how tables and text are converted to rows. Each field is unset or empty
/// unless the user specified it. RecipeOptions and CsvOptions describe the fields.
struct TableOptions {
  /// If set, overrides the format implied by the file extension.
  std::optional<InputFormat> format{};
  std::optional<std::string> label{};
  std::vector<std::string> classes{};
  std::vector<DeclaredColumn> columns{};
  std::vector<std::string> crosses{};
  std::optional<bool> has_splines{};
  std::optional<bool> has_char_ngrams{};
  /// If true, changes the default values of other table options.
  std::optional<bool> has_auto_features{};
  std::optional<unsigned> hash_bits{};
  std::optional<unsigned> ngrams{};
  std::optional<char> delimiter{};
  std::optional<char> decimal_separator{};
  std::optional<Quoting> quoting{};
  std::optional<bool> has_header{};
  /// The recipe loaded from --recipe or --init, or null if a new recipe must be fitted.
  SharedRecipe recipe{};

  friend bool operator==(const TableOptions&, const TableOptions&) = default;
};

/// The options of a job. Each field is unset unless the user specified it. RunSettings describes
/// the fields.
struct JobOptions {
  std::optional<Mode> mode{};
  std::optional<SolverKind> solver{};
  std::optional<Loss> loss{};
  std::optional<LambdaOption> lambda{};
  std::optional<double> l1{};
  std::optional<bool> bias{};
  std::optional<double> threshold{};
  std::optional<std::string> positive{};
  std::optional<ClassWeightSetting> class_weight{};
  std::optional<std::vector<float>> labels{};
  std::optional<std::string> init{};      ///< The digest of the --init model.
  std::optional<std::uint64_t> forget{};  ///< See InitialModel::max_weight.
  std::optional<bool> is_forced{};
  std::optional<double> epochs{};
  std::optional<double> max_time_s{};
  std::optional<std::uint64_t> updates{};
  std::optional<double> min_loss{};
  std::optional<Interval> loss_interval{};
  std::optional<Interval> broadcast_interval{};
  std::optional<std::uint32_t> expect{};
  std::optional<std::uint64_t> seed{};
  std::optional<bool> is_sharded{};
  std::optional<bool> is_split{};
  std::optional<double> holdout{};
  std::optional<std::uint32_t> min_count{};
  TableOptions table{};

  /// Returns a copy in which unset options are taken from `fallback`.
  [[nodiscard]] JobOptions or_else(const JobOptions& fallback) const;
  /// Returns a copy in which each unset option has its default value, if that default is a
  /// constant.
  [[nodiscard]] JobOptions with_defaults() const;
  /// Returns only the options that control how rows are read. A joiner takes these options from the
  /// job that it joins.
  [[nodiscard]] JobOptions reading_options() const;
  /// Returns how labels are interpreted. The kind is guessed from the data unless a loss or a
  /// class-related option is set.
  [[nodiscard]] LabelKind label_kind() const;

  friend bool operator==(const JobOptions&, const JobOptions&) = default;
};

/// The unit used to display an option's value in messages.
enum class OptionUnit : std::uint8_t { kNone, kSeconds, kPercent };

/// Calls `visit(name, member, unit)` with a pointer to each member of JobOptions except `table`.
/// The mode comes first, because it changes the defaults of other options.
void for_each_option(const auto& visit) {
  const auto plain = [&](const char* name, auto member) { visit(name, member, OptionUnit::kNone); };
  plain("mode", &JobOptions::mode);
  plain("bias", &JobOptions::bias);
  plain("broadcast-interval", &JobOptions::broadcast_interval);
  plain("class-weight", &JobOptions::class_weight);
  plain("epochs", &JobOptions::epochs);
  plain("expect", &JobOptions::expect);
  visit("test N%", &JobOptions::holdout, OptionUnit::kPercent);
  plain("init", &JobOptions::init);
  plain("forget", &JobOptions::forget);
  plain("force", &JobOptions::is_forced);
  plain("l1", &JobOptions::l1);
  plain("labels", &JobOptions::labels);
  plain("lambda", &JobOptions::lambda);
  plain("loss-interval", &JobOptions::loss_interval);
  visit("max-time", &JobOptions::max_time_s, OptionUnit::kSeconds);
  plain("min-count", &JobOptions::min_count);
  plain("min-loss", &JobOptions::min_loss);
  plain("positive", &JobOptions::positive);
  plain("seed", &JobOptions::seed);
  plain("shard", &JobOptions::is_sharded);
  plain("solver", &JobOptions::solver);
  plain("split", &JobOptions::is_split);
  plain("threshold", &JobOptions::threshold);
  plain("updates", &JobOptions::updates);
  plain("loss", &JobOptions::loss);  // Other options may imply the loss.
}

/// The seed that is used if no node was started with --seed. JobOptions::with_defaults() does not
/// set it, because a node without --seed may join a run with any seed.
inline constexpr std::uint64_t kDefaultSeed = 1;

/// Returns the settings for `options`, using the default value for each unset option.
[[nodiscard]] RunSettings resolve_settings(const JobOptions& options);
/// Returns the settings for reading a table when labels are not required.
[[nodiscard]] RecipeOptions resolve_recipe_options(const TableOptions& table);
/// Returns the settings for reading the training and test rows of a job.
[[nodiscard]] RecipeOptions resolve_recipe_options(const JobOptions& options);

/// Formats `lambda` as on the command line.
[[nodiscard]] std::string format_setting(LambdaOption lambda);
/// Encodes or decodes `options`, depending on the direction of `codec`. Decoding validates them.
void code(Codec& codec, JobOptions& options);

}  // namespace hogwild::sgd
