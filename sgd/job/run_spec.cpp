#include "sgd/job/run_spec.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <limits>
#include <utility>

#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/input/table/values/parse_values.hpp"
#include "sgd/job/memory_estimate.hpp"
#include "sgd/job/sampling/block_sampler.hpp"
#include "sgd/job/sampling/partition_sampler.hpp"
#include "sgd/model/initial_model.hpp"
#include "sgd/model/positive_class.hpp"

namespace hogwild::sgd {

bool RunConstants::has_valid_scales() const {
  const auto is_factor = [](float factor) { return std::isnormal(factor) && factor > 0; };
  const auto is_finite = [](float mean) { return std::isfinite(mean); };
  const auto is_valid_outlier = [&](OutlierFeature feature) {
    return feature.index < preconditioner.size() && is_factor(feature.ratio);
  };
  return scale_exponent >= -kMaxScaleExponent && scale_exponent <= kMaxScaleExponent &&
         std::ranges::all_of(preconditioner, is_factor) &&
         std::ranges::all_of(feature_scale, is_factor) &&
         std::ranges::all_of(feature_mean, is_finite) &&
         std::ranges::all_of(outliers, is_valid_outlier);
}

std::vector<Partition> RunSpec::partitions() const {
  std::vector<Partition> partitions;

  // With --shard, each shard is a partition, and numbers its own rows from 0.
  for (const ShardKey& shard : constants.shards) partitions.push_back({0, shard.rows, shard});

  // With --split, each segment is a partition, and starts where the previous one ends.
  Partition previous;
  for (const SegmentSummary& segment : constants.segments) {
    partitions.push_back({.first_row = previous.first_row + previous.rows,
                          .rows = segment.rows,
                          .bytes = segment.bytes,
                          .first_test_row = previous.first_test_row + previous.test_rows,
                          .test_rows = segment.test_rows,
                          .parsed_by = segment.parsed_by});
    previous = partitions.back();
  }
  if (!partitions.empty()) return partitions;

  // Otherwise all members have all rows, which are cut into at most about 512 ranges. Their length
  // is a power of two and at least 256, so that no block of rows (the unit of work) spans two.
  const std::uint64_t step = std::max<std::uint64_t>(std::bit_floor(constants.rows / 256), 256);
  for (std::uint64_t first = 0; first < constants.rows; first += step) {
    partitions.push_back({first, std::min(step, constants.rows - first)});
  }
  return partitions;
}

ModelShape RunSpec::model_shape() const {
  return {.layout = layout(),
          .has_recipe = recipe != nullptr,
          .is_update = !settings.init.empty(),
          .names =
              recipe ? measure_names(*recipe, constants.feature_ids, *feature_names) : NameSizes()};
}

std::uint64_t RunSpec::block_count() const {
  return settings.divides_rows() ? PartitionSampler::count_blocks(partitions())
                                 : BlockSampler::count_blocks(constants.rows);
}

double RunSpec::max_updates() const {
  const double by_epochs = settings.epochs * static_cast<double>(constants.rows);
  const auto by_updates = static_cast<double>(settings.updates);
  if (by_epochs == 0.0 || by_updates == 0.0) return std::max(by_epochs, by_updates);
  return std::min(by_epochs, by_updates);
}

std::size_t RunSpec::max_trainers() const {
  // Without the limit, 20,000 updates on 32 simulated nodes end 6 to 60 % above the objective of
  // one node.
  constexpr double kMinUpdatesPerTrainer = 16'000;
  constexpr double kUnlimited = 1e9;
  const bool is_limited =
      is_regression(settings.loss) && max_updates() > 0 && !settings.divides_rows();
  return static_cast<std::size_t>(
      is_limited ? std::clamp(max_updates() / kMinUpdatesPerTrainer, 1.0, kUnlimited) : kUnlimited);
}

std::uint64_t count_segment_rows(const std::vector<SegmentSummary>& segments) {
  std::uint64_t rows = 0;
  for (const SegmentSummary& segment : segments) rows += segment.rows;
  return rows;
}

bool has_too_few_segments(const std::vector<SegmentSummary>& segments, std::size_t members) {
  const std::uint64_t fair_share = count_segment_rows(segments) / members;
  return std::ranges::any_of(
      segments, [&](const SegmentSummary& segment) { return 2 * segment.rows > 3 * fair_share; });
}

namespace {

/// Returns true if all feature ids are distinct and within the supported range.
bool are_valid_feature_ids(std::vector<std::uint32_t> features) {
  const std::uint32_t max_id = features.empty() ? 0 : std::ranges::max(features);
  if (max_id >= kMaxFeatures) return false;

  // Every checkpoint runs this check, so sort only if a bitmap would be much larger than the ids.
  if (max_id / 512 > features.size()) {
    std::ranges::sort(features);
    return std::ranges::adjacent_find(features) == features.end();
  }

  std::vector<bool> is_seen(max_id + 1);
  for (const std::uint32_t feature : features) {
    if (is_seen[feature]) return false;
    is_seen[feature] = true;
  }
  return true;
}

/// Returns true if `labels` is empty (regression), or has two or more finite labels in strictly
/// ascending order.
bool are_valid_labels(const std::vector<float>& labels) {
  if (labels.empty()) return true;
  // Written as a negation so that NaN is rejected too.
  const auto is_out_of_order = [](float a, float b) { return !(a < b); };
  return labels.size() >= 2 &&
         std::ranges::adjacent_find(labels, is_out_of_order) == labels.end() &&
         std::isfinite(labels.front()) && std::isfinite(labels.back());
}

/// Returns true if `spec` meets the requirements of the solver for its refinement.
bool is_refinement_possible(const RunSpec& spec) {
  const RunSettings& settings = spec.settings;
  if (spec.initial && settings.refinement == Refinement::kNone) return false;
  return settings.refinement != Refinement::kExactWithLambda || settings.lambda > 0;
}

/// Returns true if the shards, if there are any, are distinct and hold all rows.
bool are_valid_shards(const RunConstants& constants) {
  const std::vector<ShardKey>& shards = constants.shards;
  std::uint64_t rows = 0;
  for (const ShardKey& shard : shards) {
    if (shard.rows == 0 || shard.rows > kMaxRunRows) return false;
    rows += shard.rows;
  }
  return shards.empty() ||
         (rows == constants.rows &&
          std::ranges::adjacent_find(shards, std::greater_equal{}) == shards.end());
}

/// Returns true if `constants`, which may come from the network, are safe to train with.
bool is_valid(const RunConstants& constants) {
  const auto is_share = [](double share) { return share >= 0 && share <= 1; };
  const bool has_rows = constants.rows > 0 && constants.mean_weight > 0 &&
                        constants.mean_squared_weight > 0 && std::isfinite(constants.mean_weight);
  const bool has_labels = are_valid_labels(constants.labels.labels) &&
                          std::isfinite(constants.labels.offset) &&
                          (constants.positive == 1 || constants.labels.is_binary()) &&
                          std::ranges::all_of(constants.positive_shares, is_share);
  if (!has_rows || !has_labels) return false;

  const std::size_t classes = constants.labels.labels.size();
  if (!constants.class_rows.empty() && constants.class_rows.size() != classes) return false;

  const std::vector<double>& by_class = constants.sample_weight_by_class;
  const auto is_weight = [](double weight) { return weight > 0 && weight <= double{kMaxRunRows}; };
  if (!by_class.empty() && by_class.size() != classes) return false;
  if (!std::ranges::all_of(by_class, is_weight)) return false;

  const bool has_features = constants.has_valid_scales() && !constants.preconditioner.empty() &&
                            are_valid_feature_ids(constants.feature_ids);
  const std::uint64_t rows_in_segments = constants.files_id == 0 ? 0 : constants.rows;
  return has_features && are_valid_shards(constants) &&
         count_segment_rows(constants.segments) == rows_in_segments;
}

}  // namespace

std::expected<void, std::string> validate_settings(const RunSettings& settings,
                                                   const SharedRecipe& recipe,
                                                   bool may_be_multilabel) {
  const LossTraits& loss = traits(settings.loss);
  if (recipe && recipe->has_column(&ColumnTraits::needs_counts) && !loss.has_exposures) {
    return std::unexpected("an exposure column requires a loss for counts; use " +
                           list_losses([](const LossTraits& each) { return each.has_exposures; }));
  }

  // A class such as "NA" may yet turn out to mean a missing label.
  const auto named_classes =
      std::ranges::count_if(list_class_names(recipe), std::not_fn(is_missing));
  const bool may_be_binary = settings.labels.size() <= 2 && named_classes <= 2;
  if (!settings.positive.empty() && !may_be_binary) {
    return std::unexpected(std::string(kPositiveRequirement));
  }
  const bool may_have_tags = may_be_multilabel || !recipe || recipe->has_tags;
  if (settings.threshold && !((may_be_binary || may_have_tags) && loss.has_probabilities() &&
                              is_valid_threshold(*settings.threshold))) {
    return std::unexpected(kThresholdRequirement);
  }
  return {};
}

bool allows_partial_pattern(const RunSpec& spec) {
  const RunConstants& constants = spec.constants;
  const std::uint64_t features = constants.feature_ids.size();
  const std::uint64_t outputs = constants.labels.output_count();
  return outputs > kManyClasses && outputs <= kMaxOutputs && !constants.labels.is_multilabel &&
         !is_small_model(features, outputs) &&
         !is_dense_enough(spec.nonzeros, constants.rows, features);
}

std::expected<void, std::string> validate_model_size(const RunSpec& spec) {
  const RunConstants& constants = spec.constants;
  if (!constants.pattern.is_full()) return {};  // Its builder and its decoder limit its size.
  return validate_model_size(constants.preconditioner.size(), constants.labels.output_count());
}

std::expected<void, std::string> validate_run_spec(const RunSpec& spec) {
  if (!is_refinement_possible(spec)) {
    return std::unexpected("the exact passes do not match the run");
  }

  // The division of the rows must match the settings.
  const bool is_split_and_sharded = spec.settings.is_split && spec.settings.is_sharded;
  const bool has_segments_without_split = !spec.settings.is_split && spec.constants.files_id != 0;
  if (is_split_and_sharded || has_segments_without_split) {
    return std::unexpected("the --split setting does not match the run's data");
  }
  const bool has_shards = !spec.constants.shards.empty();
  if (spec.settings.is_sharded != has_shards) {
    return std::unexpected("the --shard setting does not match the run's data");
  }
  if (spec.settings.divides_rows() && spec.block_count() > BlockCounts::kMaxBlocksPerEpoch) {
    return std::unexpected(std::to_string(spec.constants.rows) +
                           " rows are too many to divide among the nodes; the limit is 17 billion");
  }

  const LabelEncoding& labels = spec.constants.labels;
  if (auto valid = validate_model_size(spec); !valid) return valid;

  if (spec.initial && (spec.initial->model.is_multilabel != labels.is_multilabel ||
                       spec.initial->model.ascending_labels() != labels.labels)) {
    return std::unexpected(
        "--init: the model and the new rows have different labels, or only one of them is "
        "multi-label; train a new model on all files");
  }

  // Some options need a certain loss or certain labels.
  if (auto consistent = validate_settings(spec.settings, spec.recipe, labels.is_multilabel);
      !consistent) {
    return consistent;
  }
  if (spec.settings.threshold && !labels.is_binary() && !labels.is_multilabel) {
    return std::unexpected(kThresholdRequirement);
  }
  return validate_class_weights(spec.settings.class_weight, labels, list_class_names(spec.recipe));
}

/// Returns true if a spec from another member has an id, and settings that match its data.
static bool is_consistent(const RunSpec& spec) {
  const bool fits_solver = spec.constants.pattern.is_full() || allows_partial_pattern(spec);
  return spec.id != 0 && fits_solver && spec.settings.recipe == hash_recipe(spec.recipe) &&
         spec.constants.labels.is_regression() == is_regression(spec.settings.loss) &&
         std::ranges::is_sorted(spec.initial_members) && validate_run_spec(spec).has_value();
}

static void code(Codec& codec, TargetStats& stats) {
  codec.fixed(stats.mean, stats.stddev, stats.median, stats.median_abs_deviation);
  codec.check([&] {
    constexpr double kMaxMagnitude = 2.0 * std::numeric_limits<float>::max();
    return std::abs(stats.mean) <= kMaxMagnitude && std::abs(stats.median) <= kMaxMagnitude &&
           stats.stddev >= 0 && stats.stddev <= kMaxMagnitude && stats.median_abs_deviation >= 0 &&
           stats.median_abs_deviation <= kMaxMagnitude;
  });
}

void code(Codec& codec, SegmentSummary& segment) {
  codec.bounded(segment.rows, kMaxRunRows);
  codec.bounded(segment.index, kMaxSegments);
  codec.bounded(segment.test_rows, kMaxRunRows);
  codec.counter(segment.bytes);
  codec.fixed(segment.fingerprint, segment.parsed_by);
}

static void code(Codec& codec, OutlierFeature& outlier) {
  codec.fixed(outlier.index, outlier.ratio, outlier.extreme, outlier.gap);
  codec.flags(outlier.is_blurred);
}

/// Encodes or decodes one value for each of `count` features. The rare features come last and
/// mostly have equal values, so the repetitions of the last value are left out.
static void code_feature_constants(Codec& codec, std::vector<float>& values, std::size_t count) {
  const auto to_bits = [](float value) { return std::bit_cast<std::uint32_t>(value); };
  std::size_t sent = values.size();
  while (sent > 1 && to_bits(values[sent - 2]) == to_bits(values.back())) --sent;
  codec.bounded(sent, count);
  codec.check([&] { return sent > 0 && (codec.is_reading() || values.size() == count); });
  if (!codec.ok()) return;

  if (!codec.is_reading()) {
    codec.elements(std::span(values).first(sent));
    return;
  }

  reserve_large(values, count);
  values.resize(sent);
  codec.elements(std::span(values));
  values.resize(count, values.back());
}

/// Encodes or decodes `constants`, depending on the direction of `codec`. Decoding validates them.
static void code(Codec& codec, RunConstants& constants) {
  codec.bounded(constants.rows, kMaxRunRows);
  codec.zigzag(constants.scale_exponent, kMaxScaleExponent);
  codec.fixed(constants.train_fingerprint, constants.test_fingerprint);
  codec.flags(constants.labels.is_multilabel, constants.has_groups, constants.is_positive_guessed,
              constants.may_have_counts, constants.max_rate, constants.is_task_unclear);

  // The labels and the sample weights.
  codec.bounded(constants.positive, 1);
  codec.array(constants.labels.labels, kMaxOutputs);
  codec.raw(constants.positive_shares, constants.labels.output_count());
  codec.array(constants.class_rows, kMaxOutputs);
  code(codec, constants.target_stats);
  if (constants.max_rate) {
    codec.fixed(*constants.max_rate);
    codec.check([&] { return *constants.max_rate > 0 && std::isfinite(*constants.max_rate); });
  }
  codec.fixed(constants.labels.offset, constants.mean_weight, constants.mean_squared_weight);
  codec.array(constants.sample_weight_by_class, kMaxOutputs);

  // The features and their scales.
  codec.array(constants.feature_ids, kMaxFeatures);
  const std::size_t features = constants.feature_ids.size();
  code_feature_constants(codec, constants.preconditioner, features);
  codec.bounded(constants.array_columns, kMaxFeatures);
  bool is_standardized = constants.is_standardized();
  bool has_partial_pattern = !constants.pattern.is_full();
  codec.flags(is_standardized, has_partial_pattern);
  if (has_partial_pattern) {
    code(codec, constants.pattern, features, constants.labels.output_count());
    codec.check([&] { return !constants.pattern.lists().outputs.empty(); });
  }
  if (is_standardized) {
    code_feature_constants(codec, constants.feature_scale, features);
    code_feature_constants(codec, constants.feature_mean, features);
  }
  codec.list(constants.outliers, features);

  // The division of the rows.
  codec.counter(constants.files_id);
  codec.list(constants.segments, kMaxSegments);
  codec.array(constants.shards, kMaxInitialMembers);

  code(codec, constants.profile, features);
  codec.counter(constants.dropped.features, constants.dropped.nonzeros);
  codec.bounded(constants.single_row_features, features);
  codec.check([&] { return is_valid(constants); });
}

static void code(Codec& codec, SharedNames& shared) {
  if (codec.is_reading()) shared = std::make_shared<HashedNames>();
  auto& names = const_cast<HashedNames&>(*shared);  // A writing Codec only reads it.
  codec.array(names.features, kMaxFeatures);
  codec.raw(names.terms, names.features.size());
  codec.array(names.joined, Codec::kAnySize);
}

void code(Codec& codec, RunSpec& spec) {
  codec.fixed(spec.id);
  codec.fixed(spec.creator_start_time);
  code(codec, spec.settings);
  code(codec, spec.job);
  code(codec, spec.constants);
  codec.counter(spec.nonzeros, spec.reading_time_ms);
  codec.array(spec.initial_members, kMaxInitialMembers);
  code(codec, spec.recipe);
  code(codec, spec.feature_names);

  code(codec, spec.initial);
  if (spec.initial) code(codec, spec.update_test);
  codec.check([&] { return is_consistent(spec); });
}

}  // namespace hogwild::sgd
