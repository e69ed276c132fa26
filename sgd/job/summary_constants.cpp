// Derives the constants of a run from the summary of its rows. See data_summary.hpp.
#include <fmt/format.h>

#include <algorithm>
#include <boost/sort/spreadsort/integer_sort.hpp>
#include <cmath>
#include <set>
#include <utility>

#include "sgd/base/block_hash.hpp"
#include "sgd/base/mix64.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/input/table/recipe/input_schema.hpp"
#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/job/data_summary.hpp"
#include "sgd/job/earlier_rows.hpp"
#include "sgd/job/rate_bound.hpp"
#include "sgd/model/initial_model.hpp"
#include "sgd/model/positive_class.hpp"
#include "sgd/refinement/solver/plan.hpp"
#include "sgd/rows/survey/task_guess.hpp"

namespace hogwild::sgd {
namespace {

StandardizationOptions make_standardization_options(const RunSettings& settings,
                                                    const SharedRecipe& recipe) {
  StandardizationOptions options{.has_intercept = settings.bias};
  if (recipe && !recipe->is_plain_matrix()) {
    options.numeric_ids = static_cast<std::uint32_t>(list_number_columns(recipe).size());
  }
  return options;
}

/// Moves the close pairs of numeric columns in `all` to the front, if the solver may otherwise miss
/// their difference; see close_columns.hpp.
void promote_close_columns(std::uint32_t outputs, const StandardizationOptions& options,
                           DataSummary& all) {
  ColumnSummary& columns = all.columns;
  if (is_small_model(columns.features.size(), outputs)) return;

  if (options.numeric_ids) {
    std::erase_if(all.close_pairs,
                  [&](ClosePair pair) { return pair.second >= *options.numeric_ids; });
  } else if (is_dense_enough(columns.nonzeros, columns.rows, columns.features.size())) {
    return;  // The solver treats all columns of a dense matrix alike.
  }

  // The first column of the solver's head is the intercept.
  const std::size_t head_features = std::max<std::size_t>(1, kMaxHeadParameters / outputs) - 1;
  move_to_front(select_outstanding_pairs(all.close_pairs, head_features), columns);
}

/// Sets the feature order, scale, standardization and preconditioner in `constants`.
void set_features(const ColumnSummary& columns, const StandardizationOptions& options,
                  RunConstants& constants) {
  Standardization standardization = fit_standardization(columns, options);
  constants.outliers = std::move(standardization.outliers);
  constants.scale_exponent = columns.scale_exponent;
  if (standardization.changes_rows()) {
    // The factor that all features share is a power of two, and is stored separately.
    constants.scale_exponent = std::ilogb(standardization.common_factor);
    for (float& factor : standardization.factor) factor /= standardization.common_factor;
    constants.feature_scale = std::move(standardization.factor);
    constants.feature_mean = std::move(standardization.mean);
  }

  // The preconditioner follows from each feature's mean square after centring and scaling.
  std::vector<double> mean_squares(columns.features.size());
  constants.feature_ids.resize(columns.features.size());
  for (std::uint32_t j = 0; j < columns.features.size(); ++j) {
    constants.feature_ids[j] = columns.features[j].id;
    const double centre = constants.subtracted_mean(j);
    const double root_mean_square = centre == 0.0
                                        ? columns.features[j].root_mean_square
                                        : std::sqrt(columns.entry_stats(j).mean_square(centre));
    mean_squares[j] = std::pow(root_mean_square * constants.total_scale(j), 2);
  }
  constants.preconditioner = compute_preconditioner(mean_squares, columns.rows);
}

/// Returns the statistics of the regression targets minus `offset`. The median and its deviation
/// are estimates.
TargetStats derive_target_stats(const LabelSummary& labels, double offset) {
  ValueSketch targets = labels.targets;
  for (WeightedValue& target : targets) target.value -= offset;
  return compute_target_stats(std::move(targets));
}

/// Returns RunConstants::positive_shares for the classes in `encoding`.
std::vector<double> derive_positive_shares(const DataSummary& all, const LabelEncoding& encoding) {
  std::vector<double> shares(encoding.labels.size());
  for (const ClassCount& count : all.labels.classes) {
    double& share = shares[encoding.find_output(static_cast<float>(count.label))];
    share = std::min(1.0, share + count.weight / all.columns.total_weight());
  }
  if (encoding.is_binary()) shares.erase(shares.begin());  // Only the second class has an output.
  return shares;
}

/// Returns RunConstants::class_rows for the classes in `encoding`.
std::vector<std::uint64_t> count_rows_by_class(std::span<const ClassCount> classes,
                                               const LabelEncoding& encoding) {
  if (encoding.is_regression()) return {};

  std::vector<std::uint64_t> rows(encoding.labels.size());
  for (const ClassCount& count : classes) {
    rows[encoding.find_output(static_cast<float>(count.label))] += count.weighted_rows;
  }
  return rows;
}

/// Records in `constants` how the sample weights depend on the `classes`; see class_dispersion.hpp.
void set_sample_weight_by_class(std::vector<ClassCount> classes, RunConstants& constants) {
  constexpr double kMinRatio = 1.9;  // Just below the ratio that dropping every other row gives.
  constexpr double kMinRelativeWeight = 1e-9;
  constexpr double kRoundingError = 1e-6;
  const LabelEncoding& encoding = constants.labels;
  std::erase_if(classes, [](const ClassCount& count) {
    return count.weighted_rows == 0 || count.weight == 0;
  });
  if (encoding.is_regression() || encoding.is_multilabel || classes.empty()) return;

  const auto mean = [](const ClassCount& count) {
    return count.weight / static_cast<double>(count.weighted_rows);
  };
  const auto [lightest, heaviest] = std::ranges::minmax(classes, {}, mean);
  constants.may_have_counts = lightest.max_weight > (1 + kRoundingError) * mean(lightest);

  // Skewed weights, such as counts, can raise the mean of a class through one extreme row.
  ClassCount trimmed = heaviest;
  if (trimmed.weighted_rows > 1) {
    trimmed.weight -= trimmed.max_weight;
    --trimmed.weighted_rows;
  }
  if (mean(trimmed) < kMinRatio * mean(lightest)) return;

  ClassCount total;
  for (const ClassCount& count : classes) total.add(count);
  constants.sample_weight_by_class.assign(encoding.labels.size(), 1.0);
  for (const ClassCount& count : classes) {
    constants.sample_weight_by_class[encoding.find_output(static_cast<float>(count.label))] =
        std::max(kMinRelativeWeight, mean(count) / mean(total));
  }
}

RowsByLabel count_rows_by_label(const LabelSummary& labels) {
  RowsByLabel counts;
  for (const ClassCount& count : labels.classes) counts[count.label] = count.rows;
  return counts;
}

/// Decides the task for `labels` of the kind LabelKind::kGuess.
TaskGuess guess_task_from_summary(const LabelSummary& labels) {
  if (!labels.may_be_targets) return TaskGuess::kClasses;
  if (!labels.may_be_classes) return TaskGuess::kTargets;
  return guess_task(count_rows_by_label(labels), labels.profiles);
}

/// Returns true if the rows of `all` have words, or are sparse rows without a recipe.
bool are_texts_or_sparse(const DataSummary& all, const SharedRecipe& recipe) {
  if (recipe) return std::ranges::contains(recipe->columns, ColumnKind::kText, &Column::kind);
  return !is_dense_enough(all.columns.nonzeros, all.columns.rows, all.columns.features.size());
}

/// Returns true if the labels of `all`, of the kind LabelKind::kGuess, may as well have the other
/// task.
bool is_guess_doubtful(const DataSummary& all, const SharedRecipe& recipe) {
  const TaskGuess guess = guess_task_from_summary(all.labels);
  if (guess != TaskGuess::kClasses) return guess == TaskGuess::kUnclear;
  if (!all.labels.may_be_targets || are_texts_or_sparse(all, recipe)) return false;

  // Only the features may have spoken for classes. But the prices of a few products, or the weights
  // of a few patients, have the same features as codes.
  RowsByLabel counts = count_rows_by_label(all.labels);
  std::erase_if(counts, [](const auto& label) { return label.second == 0; });
  return look_like_targets(counts);
}

/// Returns true if `labels` are to be read as regression targets.
bool are_targets(const LabelSummary& labels, LabelKind kind) {
  if (kind != LabelKind::kGuess) return is_regression(kind);
  return guess_task_from_summary(labels) != TaskGuess::kClasses;
}

/// Returns the LabelEncoding::offset for the regression targets of `all`.
double choose_offset(const DataSummary& all) {
  if (all.labels.targets.empty()) return 0.0;
  const auto [min, max] = std::ranges::minmax(all.labels.targets, {}, &WeightedValue::value);
  return choose_label_offset(min.value, max.value);
}

/// Decides whether the rows of `all` are a binary, multiclass, multilabel or regression problem.
std::expected<LabelEncoding, std::string> choose_encoding(const DataSummary& all,
                                                          const RunSettings& settings,
                                                          const SharedRecipe& recipe,
                                                          LabelKind kind) {
  const LabelSummary& labels = all.labels;
  const bool is_regression = are_targets(labels, kind);
  const bool is_possible = is_regression ? labels.may_be_targets : labels.may_be_classes;
  if (!is_possible) {
    return std::unexpected(
        fmt::format("some nodes have labels that cannot be read as {}; check --loss",
                    is_regression ? "numbers" : "classes"));
  }

  // Targets may be shifted only if an intercept can undo the shift, and if they may have any value.
  const bool has_offset =
      settings.bias && (kind == LabelKind::kRegression || kind == LabelKind::kGuess);
  if (is_regression) return LabelEncoding::regression(has_offset ? choose_offset(all) : 0.0);

  if (auto valid = validate_declared_labels(labels, settings.labels); !valid) {
    return std::unexpected("a shard has " + valid.error());
  }

  // Every class gets an output, even if only held-out rows have it. But at least two classes must
  // be declared or occur in the training rows.
  std::set<float> classes(settings.labels.begin(), settings.labels.end());
  std::set<float> trained = classes;
  for (const ClassCount& count : labels.classes) {
    classes.insert(static_cast<float>(count.label));
    if (count.rows > 0) trained.insert(static_cast<float>(count.label));
  }
  if (trained.empty()) return std::unexpected("no row has a label");
  if (trained.size() == 1) {
    return std::unexpected(
        fmt::format("all {} rows have the label {}; add rows of another class, or list all classes "
                    "with --labels",
                    all.rows(), format_label(*trained.begin(), list_class_names(recipe))));
  }

  LabelEncoding encoding{{classes.begin(), classes.end()}, labels.is_multilabel};
  if (!labels.is_multilabel && settings.labels.empty()) {
    // A model that already has such classes can still be updated.
    if (auto valid = reject_rates(encoding.labels); !valid && settings.init.empty()) {
      return std::unexpected(valid.error());
    }
    if (auto valid = validate_class_count(classes.size(), all.rows()); !valid) {
      return std::unexpected(valid.error());
    }
  }
  return encoding;
}

/// Returns the index of the likely class of interest: the first if it is clearly rarer, else the
/// second.
std::uint32_t guess_positive(const RunConstants& constants) {
  // Without this margin, classes of about equal size would change places from sample to sample.
  constexpr double kMaxRareShare = 0.45;
  const double first_share = 1 - constants.positive_shares[0];
  return first_share < kMaxRareShare ? 0 : 1;
}

/// Sets the positive class in `constants`, if it has two classes, which have these `names`.
/// `initial` is the model of --init, or null.
std::expected<void, std::string> choose_positive(const RunSettings& settings,
                                                 std::span<const std::string> names,
                                                 const InitialModel* initial,
                                                 RunConstants& constants) {
  const std::string& given = settings.positive;
  const LabelEncoding& encoding = constants.labels;
  if (!encoding.is_binary()) {
    if (given.empty()) return {};
    return std::unexpected(std::string(kPositiveRequirement));
  }

  if (!given.empty()) {
    const auto index = find_given_positive(given, encoding.labels, names);
    if (!index) return std::unexpected(index.error());
    constants.positive = *index;
  } else if (initial != nullptr) {
    constants.positive = static_cast<std::uint32_t>(initial->model.positive_index());
    constants.is_positive_guessed = initial->model.is_positive_guessed;
  } else if (const auto named = find_positive_by_name(names)) {
    constants.positive = *named;
  } else {
    constants.positive = guess_positive(constants);
    constants.is_positive_guessed = true;
  }

  if (settings.threshold && constants.is_positive_guessed) {
    return std::unexpected(describe_ambiguous_threshold(encoding.labels, names));
  }
  return {};
}

/// Checks that the rows of `all` have the groups that `recipe` declares, and enough of them.
std::expected<void, std::string> validate_groups(const DataSummary& all, const SharedRecipe& recipe,
                                                 bool is_update) {
  if (all.groups.empty() && recipe && recipe->has_column(&ColumnTraits::is_group)) {
    return std::unexpected(
        "the rows are missing the group column that the model or the recipe requires");
  }
  // An update does not choose λ by its groups.
  if (is_update || all.groups.empty() || all.groups.size() == kMinGroups) return {};
  return std::unexpected(fmt::format(
      "the rows belong to only {} group{}; expected at least {}, so that some can be held out",
      all.groups.size(), all.groups.size() == 1 ? "" : "s", kMinGroups));
}

/// Returns the segments of all summaries, in the order of the files.
std::vector<SegmentSummary> merge_segments(std::span<const DataSummary* const> summaries) {
  std::vector<SegmentSummary> segments;
  for (const DataSummary* summary : summaries) {
    segments.insert(segments.end(), summary->segments.begin(), summary->segments.end());
  }
  std::ranges::sort(segments, {}, &SegmentSummary::index);
  return segments;
}

/// Returns a hash of the training rows. For segments, it does not depend on the number of members.
std::uint64_t hash_training_data(std::span<const DataSummary* const> parts,
                                 const std::vector<SegmentSummary>& segments) {
  std::uint64_t hash = 0;
  for (const SegmentSummary& segment : segments) hash = mix64(hash) + segment.fingerprint;
  if (!segments.empty()) return hash;
  for (const DataSummary* part : parts) hash += part->fingerprint;
  return hash;
}

/// Returns the fingerprint of the test data that the members share, or 0. Fails if they differ.
std::expected<std::uint64_t, std::string> find_test_fingerprint(
    std::span<const DataSummary* const> parts) {
  std::uint64_t found = 0;
  for (const DataSummary* part : parts) {
    if (part->test_fingerprint == 0) continue;
    if (found != 0 && found != part->test_fingerprint) {
      return std::unexpected("nodes have different test data, with fingerprints " + hex(found) +
                             " and " + hex(part->test_fingerprint) +
                             "; give all nodes the same --test, or none");
    }
    found = part->test_fingerprint;
  }
  return found;
}

/// Checks that all `parts` fit the width of the widest array among them, which is 0 without arrays.
std::expected<void, std::string> validate_widths(std::span<const DataSummary* const> parts,
                                                 std::uint32_t widest) {
  for (const DataSummary* part : parts) {
    const auto valid = validate_input({.array_columns = widest}, part->schema());
    if (!valid) return std::unexpected("the shards differ: " + valid.error());
  }
  return {};
}

/// Drops the features of `columns` that are too rare, and records their number in `constants`.
/// Fails if no feature remains.
std::expected<void, std::string> apply_min_count(std::uint32_t min_count, ColumnSummary& columns,
                                                 RunConstants& constants) {
  // The default keeps even the features with the count 0, so that all rows keep their length.
  if (min_count <= 1) {
    constants.single_row_features = count_rare_features(columns, 2).features;
    return {};
  }

  const std::uint32_t max_count = std::ranges::max(columns.features, {}, &FeatureSize::count).count;
  if (max_count < min_count) {
    return std::unexpected(
        fmt::format("--min-count {} drops all features, because the most frequent one occurs in {} "
                    "training row{}; use a smaller value",
                    min_count, max_count, max_count == 1 ? "" : "s"));
  }
  constants.dropped = drop_rare_features(min_count, columns);
  return {};
}

/// Sets the fields of `constants` that are derived from the distributions in `all`.
void set_distributions(const DataSummary& all, const LabelEncoding& encoding,
                       const RunSettings& settings, const SharedRecipe& recipe,
                       RunConstants& constants) {
  constants.array_columns = all.array_columns;
  constants.labels = encoding;
  if (encoding.is_regression()) {
    constants.positive_shares = {0};
    constants.target_stats = derive_target_stats(all.labels, encoding.offset);
  } else {
    constants.positive_shares = derive_positive_shares(all, encoding);
  }
  set_features(all.columns, make_standardization_options(settings, recipe), constants);
  if (settings.solver != SolverKind::kSgd) constants.profile = make_profile(all, encoding);
}

/// Takes the `fraction` of test rows out of the row counts of the segments in `constants`.
///
/// Without groups, a row's number in the whole input decides whether it is held out, as on one
/// machine. These numbers are known only now that all segments have been counted.
std::expected<void, std::string> hold_out_of_segments(double fraction, RunConstants& constants) {
  HoldoutSelector selector(fraction);
  for (SegmentSummary& segment : constants.segments) {
    segment.test_rows = constants.has_groups ? std::min(segment.test_rows, segment.rows)
                                             : selector.count_next(segment.rows);
    segment.rows -= segment.test_rows;
  }

  const std::uint64_t all_rows = constants.rows;
  constants.rows = count_segment_rows(constants.segments);
  return validate_holdout(all_rows - constants.rows, all_rows, constants.has_groups);
}

/// Returns the `summaries` that have rows, sorted by fingerprint. A fixed order is needed, because
/// it affects the rounding and the order of the rare features.
std::vector<const DataSummary*> sort_nonempty_summaries(
    std::span<const DataSummary* const> summaries) {
  std::vector<const DataSummary*> parts;
  for (const DataSummary* summary : summaries) {
    if (summary->rows() > 0) parts.push_back(summary);
  }
  std::ranges::sort(parts, {}, &DataSummary::fingerprint);
  return parts;
}

/// Checks that the `parts` fit together, and that a model can be learned from their total, `all`.
std::expected<void, std::string> validate_summary_parts(std::span<const DataSummary* const> parts,
                                                        const DataSummary& all,
                                                        const SharedRecipe& recipe,
                                                        bool is_update) {
  if (all.columns.features.empty()) return std::unexpected(kNoFeaturesMessage);
  if (all.columns.mean_weight == 0) return std::unexpected(kNoWeightMessage);

  for (const DataSummary* part : parts) {
    if (part->groups.empty() != all.groups.empty()) return std::unexpected(kMixedGroupsMessage);
  }
  if (auto valid = validate_widths(parts, all.array_columns); !valid) return valid;
  return validate_groups(all, recipe, is_update);
}

/// Adds the rows of the `initial` model to `all`. Fails if `all` has a class that is not in the
/// model.
std::expected<void, std::string> add_earlier_summary(const InitialModel& initial,
                                                     const SharedRecipe& recipe, DataSummary& all) {
  const auto valid = validate_declared_labels(all.labels, initial.model.ascending_labels());
  if (!valid) return std::unexpected("the rows have " + valid.error());

  const DataSummary earlier = summarize_earlier_rows(initial, all, recipe);
  all = combine_summaries(std::array{&earlier, &std::as_const(all)});

  // Sort the rare features, so that an update does not inherit their order from an earlier run.
  const auto rare_features = std::span(all.columns.features).subspan(all.columns.entries.size());
  boost::sort::spreadsort::integer_sort(
      rare_features.begin(), rare_features.end(),
      [](const FeatureSize& feature, unsigned bits) { return feature.id >> bits; },
      [](const FeatureSize& a, const FeatureSize& b) { return a.id < b.id; });
  return {};
}

/// Returns one more than the index of the last feature that has a mean or a factor of its own.
std::size_t count_listed_scales(const RunConstants& constants) {
  const auto has_common_scale = [&](std::size_t j) {
    return constants.feature_mean[j] == 0 && constants.feature_scale[j] == 1;
  };
  std::size_t count = constants.feature_scale.size();
  while (count > 0 && has_common_scale(count - 1)) --count;
  return count;
}

}  // namespace

std::expected<void, std::string> validate_declared_labels(const LabelSummary& labels,
                                                          const std::vector<float>& declared) {
  for (const ClassCount& count : labels.classes) {
    const auto label = static_cast<float>(count.label);
    if (declared.empty() || std::ranges::binary_search(declared, label)) continue;
    return std::unexpected(fmt::format(
        "the label {}; expected one of {} (the classes from --labels or the --init model)",
        format_label(label), format_label_list(declared)));
  }
  return {};
}

std::expected<RunConstants, std::string> merge_summaries(
    std::span<const DataSummary* const> summaries, const RunSettings& settings,
    const SharedRecipe& recipe, LabelKind kind, const InitialModel* initial) {
  const std::unexpected<std::string> impossible(
      "the data summaries from the nodes have impossible row counts or values");

  const std::vector<const DataSummary*> parts = sort_nonempty_summaries(summaries);
  const auto test_fingerprint = find_test_fingerprint(parts);
  if (!test_fingerprint) return std::unexpected(test_fingerprint.error());
  DataSummary all = combine_summaries(parts);

  // These constants describe the rows of this run alone.
  RunConstants constants;
  constants.rows = all.rows();
  constants.segments = merge_segments(summaries);
  constants.train_fingerprint = hash_training_data(parts, constants.segments);
  constants.test_fingerprint = *test_fingerprint;
  constants.mean_weight = all.columns.mean_weight;
  constants.mean_squared_weight = all.columns.mean_squared_weight;
  constants.has_groups = !all.groups.empty();
  if (all.rows() > kMaxRunRows || constants.segments.size() > kMaxSegments) return impossible;
  auto valid = validate_summary_parts(parts, all, recipe, /*is_update=*/initial != nullptr);
  if (!valid) return std::unexpected(valid.error());

  // The features, the labels and the scales also cover the rows of an --init model.
  std::vector<ClassCount> new_classes = all.labels.classes;
  if (initial != nullptr) valid = add_earlier_summary(*initial, recipe, all);
  if (!valid) return std::unexpected(valid.error());

  // Drop the rare features. The features of an --init model must stay, so a joining node without
  // this model skips the step. The constants of the run will replace its own anyway.
  const bool lacks_initial_model = !settings.init.empty() && initial == nullptr;
  if (!lacks_initial_model) valid = apply_min_count(settings.min_count, all.columns, constants);
  if (!valid) return std::unexpected(valid.error());

  // Decide the task, and with it the outputs of the model.
  const auto encoding = choose_encoding(all, settings, recipe, kind);
  if (!encoding) return std::unexpected(encoding.error());
  constants.is_task_unclear = kind == LabelKind::kGuess && is_guess_doubtful(all, recipe);

  promote_close_columns(encoding->output_count(), make_standardization_options(settings, recipe),
                        all);
  set_distributions(all, *encoding, settings, recipe, constants);
  if (kind == LabelKind::kCounts) {
    constants.max_rate =
        choose_max_rate(all.labels.targets, initial != nullptr ? &initial->model : nullptr);
  }
  constants.class_rows = count_rows_by_class(new_classes, *encoding);
  set_sample_weight_by_class(std::move(new_classes), constants);
  if (!constants.has_valid_scales()) return impossible;
  valid = choose_positive(settings, list_class_names(recipe), initial, constants);
  if (!valid) return std::unexpected(valid.error());

  // Record how the rows are divided.
  if (settings.holdout > 0 && !constants.segments.empty()) {
    valid = hold_out_of_segments(settings.holdout, constants);
  }
  if (!valid) return std::unexpected(valid.error());
  if (settings.is_sharded) {
    for (const DataSummary* part : parts) {
      constants.shards.push_back({part->fingerprint, part->rows()});
    }
  }
  return constants;
}

std::size_t count_exclusive_classes(std::span<const DataSummary* const> summaries, LabelKind kind) {
  const LabelSummary labels = combine_labels(summaries);
  return labels.is_multilabel || are_targets(labels, kind) ? 0 : labels.classes.size();
}

std::vector<std::uint64_t> find_segment_starts(
    std::span<const std::shared_ptr<const DataSummary>> summaries) {
  std::vector<const DataSummary*> parts;
  for (const auto& summary : summaries) parts.push_back(summary.get());

  std::vector<std::uint64_t> starts;
  std::uint64_t rows = 0;
  for (const SegmentSummary& segment : merge_segments(parts)) {
    starts.push_back(rows);
    rows += segment.rows;
  }
  return starts;
}

Encoding make_encoding(const RunConstants& constants, unsigned threads) {
  // List the scales only up to the last feature that has its own. One more entry, the common scale,
  // then applies to all remaining features.
  const float common_factor = std::ldexp(1.0F, constants.scale_exponent);
  const std::size_t listed = count_listed_scales(constants);
  std::vector<Encoding::Scale> scales(listed + 1, {.factor = common_factor});
  for (std::size_t j = 0; j < listed; ++j) {
    scales[j] = {constants.feature_mean[j], constants.feature_scale[j] * common_factor};
  }

  return {.index = FeatureIndex::from_features(constants.feature_ids, threads),
          .labels = constants.labels,
          .scales = std::move(scales),
          .mean_weight = constants.mean_weight,
          .mean_squared_weight = constants.mean_squared_weight,
          .drops_features = constants.dropped.features > 0,
          .must_be_sparse = !constants.pattern.is_full()};
}

std::uint64_t estimate_encoding_bytes(const RunConstants& constants) {
  return FeatureIndex::estimate_bytes(constants.feature_ids) +
         count_listed_scales(constants) * sizeof(Encoding::Scale);
}

std::uint64_t hash_encoding(const RunConstants& constants) {
  std::uint64_t hash = constants.train_fingerprint;
  const auto add = [&hash](const auto&... arrays) {
    ((hash = mix64(hash) + hash_chunk(std::as_bytes(std::span(arrays)))), ...);
  };
  add(constants.feature_ids, constants.feature_scale, constants.feature_mean,
      constants.labels.labels,
      std::array{static_cast<double>(constants.rows), static_cast<double>(constants.scale_exponent),
                 constants.mean_weight, constants.labels.offset,
                 constants.labels.is_multilabel ? 1.0 : 0.0});
  if (!constants.pattern.is_full()) hash = mix64(hash);  // See Encoding::must_be_sparse.
  return hash | 1U;
}

}  // namespace hogwild::sgd
