#include "sgd/job/options/job_options.hpp"

#include <algorithm>

#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/job/options/setting_values.hpp"

namespace hogwild::sgd {
namespace {

/// Sets `value` to `fallback` if it is unset or empty.
template <typename Value>
void fall_back(Value& value, const Value& fallback) {
  if (value == Value()) value = fallback;
}

void fall_back(TableOptions& table, const TableOptions& fallback) {
  const auto fall_back_each = [&](auto... members) {
    (fall_back(table.*members, fallback.*members), ...);
  };
  fall_back_each(&TableOptions::format, &TableOptions::label, &TableOptions::classes,
                 &TableOptions::columns, &TableOptions::crosses, &TableOptions::has_splines,
                 &TableOptions::has_char_ngrams, &TableOptions::has_auto_features,
                 &TableOptions::hash_bits, &TableOptions::ngrams, &TableOptions::delimiter,
                 &TableOptions::decimal_separator, &TableOptions::quoting,
                 &TableOptions::has_header, &TableOptions::recipe);
}

/// Codes `value`, which must lie between `min` and `max` if it is set.
template <typename Value>
void code_within(Codec& codec, std::optional<Value>& value, Value min, Value max) {
  codec.flags(value);
  if (value) codec.bounded(*value, max);
  codec.check([&] { return value.value_or(min) >= min; });
}

}  // namespace

// These functions are static, because Codec would not find them in an unnamed namespace.

static void code_setting(Codec& codec, LambdaOption& lambda) {
  code_setting(codec, lambda.strength);
}

static void code(Codec& codec, DeclaredColumn& column) {
  code_setting(codec, column.name);
  static_assert(kColumnKindNames.size() == kEnumSize<ColumnKind>);
  codec.enumerator(column.kind);
  code_within(codec, column.date_order, DateOrder{}, DateOrder{kDateOrderNames.size() - 1});
  code_within(codec, column.first_year, 1U, unsigned{kMaxFirstYear});
  code_setting(codec, column.zone);
}

/// Calls `visit(name, value, code_value)` for each field of `options`, including those of its
/// table. `code_value(codec, value)` accepts only values within the range of the option.
static void for_each_coded_option(JobOptions& options, const auto& visit) {
  const auto any = [](Codec& codec, auto& value) { code_setting(codec, value); };
  for_each_option(
      [&](const char* name, auto member, OptionUnit) { visit(name, options.*member, any); });

  const auto within = [](auto min, auto max) {
    return [=](Codec& codec, auto& value) { code_within(codec, value, min, max); };
  };
  const auto strings = [](std::uint64_t max) {
    return [=](Codec& codec, auto& texts) { codec.strings(texts, max, Codec::kAnySize); };
  };
  TableOptions& table = options.table;
  visit("from", table.format, within(InputFormat{}, InputFormat{kEnumSize<InputFormat> - 1}));
  visit("label", table.label, any);
  visit("classes", table.classes, strings(kMaxOutputs));
  visit("columns", table.columns, [](Codec& codec, auto& all) { codec.list(all, kMaxFeatures); });
  visit("cross", table.crosses, strings(kMaxFeatures));

  visit("splines", table.has_splines, any);
  visit("char-ngrams", table.has_char_ngrams, any);
  visit("auto-features", table.has_auto_features, any);
  visit("hash", table.hash_bits, within(1U, 24U));
  visit("ngrams", table.ngrams, within(1U, 5U));

  visit("delimiter", table.delimiter, within('\t', '~'));
  visit("decimal", table.decimal_separator, within(',', '.'));
  static_assert(kQuotingNames.size() == kEnumSize<Quoting>);
  visit("quoting", table.quoting, within(Quoting{}, Quoting{kQuotingNames.size() - 1}));
  visit("header", table.has_header, any);
  visit("recipe", table.recipe, [](Codec& codec, auto& recipe) { code(codec, recipe); });
}

/// Returns true if `table` is valid in the ways that the range of a single option cannot express.
static bool is_valid(const TableOptions& table) {
  // The ranges of characters include a few that cannot be separators.
  return std::ranges::is_sorted(table.classes) && table.decimal_separator != '-' &&
         !std::string_view("\"\n\r").contains(table.delimiter.value_or(','));
}

JobOptions JobOptions::or_else(const JobOptions& fallback) const {
  JobOptions options = *this;
  for_each_option(
      [&](const char*, auto member, OptionUnit) { fall_back(options.*member, fallback.*member); });
  fall_back(options.table, fallback.table);
  return options;
}

JobOptions JobOptions::with_defaults() const {
  return or_else({.mode = Mode::kAsync,
                  .solver = SolverKind::kAuto,
                  .lambda = LambdaOption(),
                  .l1 = 0.0,
                  .bias = true,
                  .is_forced = false,
                  .min_loss = 0.0,
                  .loss_interval = Interval{.in_updates = false, .amount = 1000},
                  .broadcast_interval =
                      Interval{.in_updates = false, .amount = mode == Mode::kSync ? 20U : 5U},
                  .expect = 1,
                  .is_sharded = false,
                  .is_split = false,
                  .min_count = 1});
}

// `init` is among these options, because an update may read columns that its recipe has ignored.
JobOptions JobOptions::reading_options() const {
  return {.loss = loss,
          .bias = bias,
          .threshold = threshold,
          .positive = positive,
          .class_weight = class_weight,
          .labels = labels,
          .init = init,
          .is_split = is_split,
          .holdout = holdout,
          .min_count = min_count,
          .table = table};
}

LabelKind JobOptions::label_kind() const {
  if (loss) return traits(*loss).targets;
  const bool implies_classes = threshold || positive || class_weight || labels;
  return implies_classes ? LabelKind::kClasses : LabelKind::kGuess;
}

RunSettings resolve_settings(const JobOptions& given) {
  const JobOptions options = given.with_defaults();
  const bool forgets = options.init && options.forget;
  return {
      .mode = *options.mode,
      .solver = *options.solver,
      .loss = options.loss.value_or(Loss::kLogistic),
      .is_loss_automatic = !options.loss,
      .lambda = options.lambda->strength.value_or(0.0),
      .l1 = *options.l1,
      .bias = *options.bias,
      .threshold = options.threshold,
      .positive = options.positive.value_or(""),
      .class_weight = options.class_weight.value_or(ClassWeightSetting()),
      .labels = options.labels.value_or(std::vector<float>()),
      .init = options.init.value_or("") + (forgets ? ':' + format_setting(*options.forget) : ""),
      .is_forced = *options.is_forced,
      .epochs = options.epochs.value_or(0.0),
      .max_time_s = options.max_time_s.value_or(0.0),
      .updates = options.updates.value_or(0),
      .min_loss = *options.min_loss,
      .is_lambda_automatic = !options.lambda->strength,
      .loss_interval = *options.loss_interval,
      .broadcast_interval = *options.broadcast_interval,
      .expect = *options.expect,
      .seed = options.seed.value_or(kDefaultSeed),
      .is_sharded = *options.is_sharded,
      .is_split = *options.is_split,
      .holdout = options.holdout.value_or(0.0),
      .min_count = *options.min_count};
}

RecipeOptions resolve_recipe_options(const TableOptions& table) {
  const RecipeOptions defaults;
  // --auto-features makes word pairs, curves and character n-grams the default.
  const bool is_automatic = table.has_auto_features.value_or(defaults.has_auto_features);
  std::string_view text_option = table.ngrams > defaults.ngrams ? "--ngrams" : "";
  if (table.has_char_ngrams == true) text_option = "--char-ngrams";
  return {.hash_bits = table.hash_bits.value_or(defaults.hash_bits),
          .ngrams = table.ngrams.value_or(is_automatic ? 2 : defaults.ngrams),
          .csv = {.delimiter = table.delimiter.value_or('\0'),
                  .quoting = table.quoting,
                  .decimal_separator = table.decimal_separator.value_or('\0'),
                  .has_header = table.has_header},
          .label_column = table.label.value_or(""),
          .classes = table.classes,
          .columns = table.columns,
          .crosses = table.crosses,
          .has_splines = table.has_splines.value_or(is_automatic),
          .has_char_ngrams = table.has_char_ngrams.value_or(is_automatic),
          .has_auto_features = is_automatic,
          .may_omit_curves = is_automatic && !table.has_splines,
          .text_option = text_option,
          .may_raise_hash_bits = !table.hash_bits};
}

RecipeOptions resolve_recipe_options(const JobOptions& options) {
  RecipeOptions resolved = resolve_recipe_options(options.table);
  resolved.needs_labels = true;
  resolved.loss = options.loss;
  resolved.has_listed_labels = options.labels || !resolved.classes.empty();
  resolved.label_kind = options.label_kind();
  resolved.has_intercept = *options.with_defaults().bias;
  return resolved;
}

std::string format_setting(LambdaOption lambda) {
  return lambda.strength ? format_setting(*lambda.strength) : "auto";
}

void code(Codec& codec, JobOptions& options) {
  std::vector<std::string> given;
  for_each_coded_option(options, [&]<typename Value>(const char* name, Value& value, const auto&) {
    if (value != Value()) given.emplace_back(name);
  });

  code_by_name(codec, std::move(given), [&](std::string_view wanted) {
    bool is_known = false;
    for_each_coded_option(options, [&](const char* name, auto& value, const auto& code_value) {
      if (name != wanted) return;
      code_value(codec, value);
      is_known = true;
    });
    return is_known;
  });
  codec.check([&] { return options.holdout.value_or(0.0) < 1.0 && is_valid(options.table); });
}

}  // namespace hogwild::sgd
