#include "sgd/job/data_summary.hpp"

#include <algorithm>
#include <cmath>
#include <map>
#include <set>

#include "sgd/base/mix64.hpp"
#include "sgd/data/training/declared_schema.hpp"

namespace hogwild::sgd {
namespace {

/// Returns the encoding that infer_label_encoding() would choose for a data set with these labels.
LabelEncoding make_label_encoding(const std::set<float>& labels, bool is_multilabel) {
  LabelEncoding encoding{.labels = {labels.begin(), labels.end()}, .is_multilabel = is_multilabel};
  if (encoding.labels.size() == 1) {
    const float only = encoding.labels.front();
    encoding.labels.push_back(only == 0.0F ? 1.0F : -only);
    std::ranges::sort(encoding.labels);
  }
  return encoding;
}

/// Merges the target statistics. The mean and standard deviation are exact; the median and its
/// deviation are approximations.
TargetStats merge_target_stats(std::span<const DataSummary* const> summaries, std::uint64_t rows) {
  const auto weighted_mean = [&](const auto& get_value) {
    double mean = 0.0;
    for (const DataSummary* summary : summaries) {
      mean += static_cast<double>(summary->rows) / static_cast<double>(rows) *
              get_value(summary->target_stats);
    }
    return mean;
  };
  TargetStats all{.mean = weighted_mean([](const TargetStats& stats) { return stats.mean; }),
                  .median = weighted_mean([](const TargetStats& stats) { return stats.median; })};
  all.stddev = std::sqrt(weighted_mean([&](const TargetStats& stats) {
    return std::pow(stats.stddev, 2) + std::pow(stats.mean - all.mean, 2);
  }));
  all.median_abs_deviation = weighted_mean([&](const TargetStats& stats) {
    return std::hypot(stats.median_abs_deviation, stats.median - all.median);
  });
  return all;
}

struct FeatureSum {
  std::uint32_t feature = 0;
  std::uint64_t rows = 0;
  double squares = 0.0;  ///< the sum of the feature's squared values
};

/// Merges the features of `summary` into `sums`, which stays sorted by feature id. Takes linear
/// time if the summary's features are sorted too.
void add_feature_sums(const DataSummary& summary, std::vector<FeatureSum>& sums) {
  const auto known = std::ssize(sums);
  for (std::size_t i = 0; i < summary.features.size(); ++i) {
    sums.push_back({summary.features[i], summary.frequency[i],
                    summary.mean_square[i] * static_cast<double>(summary.rows)});
  }
  if (!std::ranges::is_sorted(summary.features)) {
    std::ranges::sort(sums.begin() + known, sums.end(), {}, &FeatureSum::feature);
  }
  std::ranges::inplace_merge(sums, sums.begin() + known, {}, &FeatureSum::feature);
  std::size_t kept = 0;
  for (const FeatureSum& sum : sums) {
    if (kept == 0 || sums[kept - 1].feature != sum.feature) {
      sums[kept++] = sum;
    } else {
      sums[kept - 1].rows += sum.rows;
      sums[kept - 1].squares += sum.squares;
    }
  }
  sums.resize(kept);
}

/// Sets the feature order, standardization and preconditioner in `constants`. If members disagree
/// on a feature's scale factor, the smallest factor wins.
void set_features(std::vector<FeatureSum> sums, std::span<const DataSummary* const> summaries,
                  RunConstants& constants) {
  std::map<std::uint32_t, FeatureScaling> scalings;
  for (const DataSummary* summary : summaries) {
    for (const FeatureScaling& scaling : summary->scalings) {
      float& factor = scalings.try_emplace(scaling.feature, scaling).first->second.factor;
      factor = std::min(factor, scaling.factor);
    }
  }
  std::ranges::stable_sort(sums, std::ranges::greater{}, &FeatureSum::rows);
  std::vector<double> mean_square;
  for (const FeatureSum& sum : sums) {
    if (!scalings.empty()) {
      const auto found = scalings.find(sum.feature);
      const FeatureScaling scaling = found == scalings.end() ? FeatureScaling{} : found->second;
      constants.feature_scale.push_back(scaling.factor);
      constants.feature_mean.push_back(scaling.mean);
    }
    const double unit = constants.total_scale(mean_square.size());
    constants.feature_ids.push_back(sum.feature);
    mean_square.push_back(sum.squares * unit * unit / static_cast<double>(constants.rows));
  }
  constants.preconditioner = compute_preconditioner(mean_square, constants.rows);
}

/// Returns the segments of all summaries, in the order of the text.
std::vector<SegmentSummary> merge_segments(std::span<const DataSummary> summaries) {
  std::map<std::uint64_t, SegmentSummary> by_index;
  for (const DataSummary& summary : summaries) {
    for (std::uint64_t i = 0; i < summary.segments.size(); ++i) {
      by_index[summary.assignment.index + i * summary.assignment.count] = summary.segments[i];
    }
  }
  std::vector<SegmentSummary> segments;
  for (const auto& [index, segment] : by_index) segments.push_back(segment);
  return segments;
}

}  // namespace

DataSummary summarize_shard(const TrainingSet& shard, std::uint64_t test_fingerprint) {
  DataSummary summary{.rows = shard.rows.row_count(),
                      .fingerprint = shard.fingerprint,
                      .test_fingerprint = test_fingerprint,
                      .scale_exponent = std::ilogb(shard.scale.factor),
                      .is_multilabel = shard.labels.is_multilabel,
                      .labels = find_present_labels(shard)};
  if (shard.labels.is_regression())
    summary.target_stats = compute_target_stats(shard.rows.targets());
  std::vector<std::uint32_t> frequency(shard.feature_index.size());
  for (const std::uint32_t index : shard.rows.sparse().all_features()) ++frequency[index];
  const double unscaled = std::ldexp(1.0, -2 * summary.scale_exponent);
  for (std::uint32_t index = 0; index < shard.feature_index.size(); ++index) {
    if (frequency[index] == 0) continue;  // declared, but occurs in no row
    summary.features.push_back(shard.feature_index.to_feature(index));
    summary.frequency.push_back(frequency[index]);
    summary.mean_square.push_back(shard.mean_square[index] * unscaled);
  }
  return summary;
}

void code(Codec& codec, DataSummary& summary) {
  codec.bounded(summary.rows, kMaxRunRows - 1);
  codec.fixed(summary.fingerprint, summary.test_fingerprint);
  codec.zigzag(summary.scale_exponent, kMaxScaleExponent);
  codec.flags(summary.is_multilabel);
  codec.array(summary.labels, kMaxOutputs);
  code(codec, summary.target_stats);
  codec.array(summary.features, DeclaredSchema::kMaxFeatures);
  codec.raw(summary.frequency, summary.features.size());
  codec.raw(summary.mean_square, summary.features.size());
  codec.bounded(summary.assignment.index, kMaxTextSegments);
  codec.bounded(summary.assignment.count, kMaxTextSegments);
  codec.list(summary.segments, kMaxTextSegments);
  codec.array(summary.scalings, DeclaredSchema::kMaxFeatures);
  const auto is_valid_square = [](double square) { return square >= 0 && square < 1e300; };
  const auto is_valid_scaling = [](const FeatureScaling& scaling) {
    return std::isnormal(scaling.factor) && scaling.factor > 0 && std::isfinite(scaling.mean);
  };
  // A summary of text may have no rows, because there may be more members than segments.
  const bool has_valid_rows = summary.assignment.count == 0
                                  ? summary.rows > 0 && !summary.features.empty() &&
                                        summary.segments.empty() && summary.scalings.empty()
                                  : summary.rows == count_segment_rows(summary.segments);
  codec.check([&] {
    return has_valid_rows && std::ranges::all_of(summary.scalings, is_valid_scaling) &&
           std::ranges::all_of(summary.labels, [](float label) { return std::isfinite(label); }) &&
           are_valid_feature_ids(summary.features) &&
           std::ranges::all_of(summary.frequency,
                               [&](auto rows) { return rows <= summary.rows; }) &&
           std::ranges::all_of(summary.mean_square, is_valid_square);
  });
}

std::expected<RunConstants, std::string> merge_summaries(std::span<const DataSummary> all_summaries,
                                                         const DeclaredSchema& schema) {
  // Sort the summaries, because floating-point sums depend on the order of their terms.
  std::vector<const DataSummary*> summaries;
  for (const DataSummary& summary : all_summaries) {
    if (summary.rows > 0) summaries.push_back(&summary);
  }
  std::ranges::sort(summaries, {}, [](const DataSummary* summary) { return summary->fingerprint; });

  RunConstants constants;
  constants.scale_exponent = kMaxScaleExponent;
  std::set<float> labels(schema.labels.begin(), schema.labels.end());
  bool is_multilabel = false;
  std::vector<FeatureSum> sums;
  for (std::uint32_t feature = 0; feature < schema.features; ++feature) sums.push_back({feature});
  for (const DataSummary* summary : summaries) {
    constants.rows += summary->rows;
    constants.scale_exponent = std::min(constants.scale_exponent, summary->scale_exponent);
    constants.train_fingerprint += mix64(summary->fingerprint);
    if (summary->test_fingerprint != 0) {
      if (constants.test_fingerprint != 0 &&
          constants.test_fingerprint != summary->test_fingerprint) {
        return std::unexpected("members have different test data, with fingerprints " +
                               hex(constants.test_fingerprint) + " and " +
                               hex(summary->test_fingerprint) +
                               "; give all members the same --test, or none");
      }
      constants.test_fingerprint = summary->test_fingerprint;
    }
    is_multilabel = is_multilabel || summary->is_multilabel;
    labels.insert(summary->labels.begin(), summary->labels.end());
    add_feature_sums(*summary, sums);
  }
  constants.segments = merge_segments(all_summaries);
  if (!constants.segments.empty()) {
    constants.train_fingerprint = 0;  // recomputed, so that it is independent of the member count
    for (const SegmentSummary& segment : constants.segments) {
      constants.train_fingerprint = mix64(constants.train_fingerprint) + segment.fingerprint;
    }
    if (labels.size() == 1) {
      return std::unexpected(
          "all rows have the same label; add rows of another class, or list all classes with "
          "--labels");
    }
  }
  const bool is_regression = labels.empty();
  if (!is_regression && !is_multilabel &&
      std::ranges::any_of(summaries,
                          [](const DataSummary* summary) { return summary->labels.empty(); })) {
    return std::unexpected(
        "some shards have regression targets and others have classes; use the same --loss on all "
        "nodes");
  }
  if (!schema.labels.empty() && labels.size() > schema.labels.size()) {
    return std::unexpected("a shard has a label that is not in --labels " + schema.format_labels());
  }
  if (schema.features > 0 && sums.size() > schema.features) {
    return std::unexpected("a shard has features beyond --features " +
                           std::to_string(schema.features));
  }
  constants.labels =
      is_regression ? LabelEncoding::regression() : make_label_encoding(labels, is_multilabel);
  if (is_regression) constants.target_stats = merge_target_stats(summaries, constants.rows);
  if (auto valid = validate_model_size(sums.size(), constants.labels.output_count()); !valid) {
    return std::unexpected(std::move(valid.error()));
  }
  set_features(std::move(sums), summaries, constants);
  const auto is_valid_entry = [](float preconditioner) {
    return preconditioner > 0 && std::isfinite(preconditioner);
  };
  if (constants.rows == 0 || constants.rows > kMaxRunRows || constants.preconditioner.empty() ||
      constants.segments.size() > kMaxTextSegments ||
      !std::ranges::all_of(constants.preconditioner, is_valid_entry)) {
    return std::unexpected(
        "the data summaries of the members have impossible row counts or values");
  }
  constants.positive_shares.assign(constants.labels.output_count(), 0);  // not in the summaries
  return constants;
}

std::expected<TrainingSet, std::string> remap_shard(const TrainingSet& shard,
                                                    const RunConstants& run,
                                                    const TempFileFactory& create_file) {
  if (shard.labels.is_regression() != run.labels.is_regression()) {
    return std::unexpected(std::string("the run predicts ") +
                           (run.labels.is_regression() ? "numbers" : "classes") +
                           "; start this node with the run's --loss");
  }
  const std::string remedy =
      " did not occur in any shard when the run began; set --expect to the number of shards, or "
      "declare all features and labels with --features and --labels";
  TrainingSet set{.feature_index = FeatureIndex::from_features(run.feature_ids),
                  .labels = run.labels,
                  .scale = shard.scale,
                  .mean_square = {},
                  .fingerprint = shard.fingerprint};
  const std::int32_t shift = run.scale_exponent - std::ilogb(shard.scale.factor);
  if (shift > 0) {
    return std::unexpected(
        "the rows have larger norms than those of the shards with which the run began; "
        "set --expect to the number of shards");
  }
  for (const float label : find_present_labels(shard)) {
    if (run.labels.find_output(label) == LabelEncoding::kNoOutput) {
      return std::unexpected("label " + format_label(label) + remedy);
    }
  }
  if (shard.labels.is_multilabel && !run.labels.is_multilabel) {
    return std::unexpected("rows with several labels" + remedy);
  }
  std::vector<std::uint32_t> index_in_run;
  index_in_run.reserve(shard.feature_index.size());
  for (const std::uint32_t feature : shard.feature_index.features()) {
    index_in_run.push_back(set.feature_index.to_index(feature));
  }
  for (const std::uint32_t index : shard.rows.sparse().all_features()) {
    if (index_in_run[index] == FeatureIndex::kNoIndex) {
      return std::unexpected("feature " +
                             std::to_string(shard.feature_index.to_feature(index) + 1) + remedy);
    }
  }
  set.scale.factor = std::ldexp(1.0F, run.scale_exponent);
  const CsrMatrix& source = shard.rows.sparse();
  CsrMatrix rows = allocate_rows(source.row_count(), source.nonzero_count(), create_file);
  std::ranges::copy(source.starts(), rows.starts().begin());
  std::ranges::transform(source.all_features(), rows.all_features().begin(),
                         [&](std::uint32_t index) { return index_in_run[index]; });
  const float factor = std::ldexp(1.0F, shift);
  std::ranges::transform(source.all_values(), rows.all_values().begin(),
                         [factor](float value) { return value * factor; });
  set.rows =
      TrainingRows(std::move(rows), remap_labels(shard.rows.labels(), shard.labels, run.labels),
                   set.feature_index.size());
  return set;
}

}  // namespace hogwild::sgd
