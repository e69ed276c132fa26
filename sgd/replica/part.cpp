#include "sgd/replica/part.hpp"

#include <algorithm>
#include <cmath>
#include <map>
#include <set>

#include "sgd/data/declared_shape.hpp"
#include "sgd/data/mix64.hpp"

namespace hogwild::sgd {
namespace {

/// What find_labels() returns for a set with these labels.
LabelEncoding encoding_of(const std::set<float>& labels, bool is_multilabel) {
  LabelEncoding encoding{.labels = {labels.begin(), labels.end()}, .is_multilabel = is_multilabel};
  if (encoding.labels.size() == 1) {
    const float only = encoding.labels.front();
    encoding.labels.push_back(only == 0.0F ? 1.0F : -only);
    std::ranges::sort(encoding.labels);
  }
  return encoding;
}

/// As if the numbers were one set, but for the medians.
NumberRange merged(std::span<const PartSummary* const> parts, std::uint64_t rows) {
  const auto mean_of = [&](const auto& value_of) {
    double mean = 0.0;
    for (const PartSummary* part : parts) {
      mean += static_cast<double>(part->rows) / static_cast<double>(rows) * value_of(part->numbers);
    }
    return mean;
  };
  NumberRange all{.mean = mean_of([](const NumberRange& part) { return part.mean; }),
                  .median = mean_of([](const NumberRange& part) { return part.median; })};
  all.deviation = std::sqrt(mean_of([&](const NumberRange& part) {
    return std::pow(part.deviation, 2) + std::pow(part.mean - all.mean, 2);
  }));
  all.median_deviation = mean_of([&](const NumberRange& part) {
    return std::hypot(part.median_deviation, part.median - all.median);
  });
  return all;
}

struct FeatureSum {
  std::uint32_t feature = 0;
  std::uint64_t rows = 0;
  double squares = 0.0;  ///< of all values
};

/// Adds the features of a part to `sums`, which ascend. Cost: linear, if those of the part do, too.
void add_sums(const PartSummary& part, std::vector<FeatureSum>& sums) {
  const auto known = std::ssize(sums);
  for (std::size_t i = 0; i < part.features.size(); ++i) {
    sums.push_back({part.features[i], part.frequency[i],
                    part.mean_square[i] * static_cast<double>(part.rows)});
  }
  if (!std::ranges::is_sorted(part.features)) {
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

/// Sets order, metric and changes of the features. Of several factors, the smallest one counts.
void set_features(std::vector<FeatureSum> sums, std::span<const PartSummary* const> parts,
                  RunConstants& constants) {
  std::map<std::uint32_t, ChangedColumn> changes;
  for (const PartSummary* part : parts) {
    for (const ChangedColumn& column : part->columns) {
      float& factor = changes.try_emplace(column.feature, column).first->second.factor;
      factor = std::min(factor, column.factor);
    }
  }
  std::ranges::stable_sort(sums, std::ranges::greater{}, &FeatureSum::rows);
  std::vector<double> mean_square;
  for (const FeatureSum& sum : sums) {
    if (!changes.empty()) {
      const auto change = changes.find(sum.feature);
      const ChangedColumn column = change == changes.end() ? ChangedColumn{} : change->second;
      constants.column_factor.push_back(column.factor);
      constants.column_mean.push_back(column.mean);
    }
    const double unit = constants.unit_of(mean_square.size());
    constants.file_index.push_back(sum.feature);
    mean_square.push_back(sum.squares * unit * unit / static_cast<double>(constants.rows));
  }
  constants.metric = metric_of(mean_square, constants.rows);
}

/// The segments of all shares, in the order of the text.
std::vector<SegmentSummary> segments_of(std::span<const PartSummary> parts) {
  std::map<std::uint64_t, SegmentSummary> by_index;
  for (const PartSummary& part : parts) {
    for (std::uint64_t i = 0; i < part.segments.size(); ++i) {
      by_index[part.share.index + i * part.share.count] = part.segments[i];
    }
  }
  std::vector<SegmentSummary> segments;
  for (const auto& [index, segment] : by_index) segments.push_back(segment);
  return segments;
}

}  // namespace

PartSummary summary_of(const TrainingSet& part, std::uint64_t test_fingerprint) {
  PartSummary summary{.rows = part.rows.row_count(),
                      .fingerprint = part.fingerprint,
                      .test_fingerprint = test_fingerprint,
                      .scale_exponent = std::ilogb(part.scale.factor),
                      .is_multilabel = part.labels.is_multilabel,
                      .labels = seen_labels(part)};
  if (part.labels.is_numeric()) summary.numbers = range_of(part.rows.signs());
  std::vector<std::uint32_t> frequency(part.order.size());
  for (const std::uint32_t rank : part.rows.sparse().feature()) ++frequency[rank];
  const double unscaled = std::ldexp(1.0, -2 * summary.scale_exponent);
  for (std::uint32_t rank = 0; rank < part.order.size(); ++rank) {
    if (frequency[rank] == 0) continue;  // declared, and in no row
    summary.features.push_back(part.order.feature_of(rank));
    summary.frequency.push_back(frequency[rank]);
    summary.mean_square.push_back(part.mean_square[rank] * unscaled);
  }
  return summary;
}

void code(Codec& codec, PartSummary& part) {
  codec.bounded(part.rows, kMostRows - 1);
  codec.fixed(part.fingerprint, part.test_fingerprint);
  codec.zigzag(part.scale_exponent, kLargestExponent);
  codec.flags(part.is_multilabel);
  codec.array(part.labels, kMostColumns);
  code(codec, part.numbers);
  codec.array(part.features, DeclaredShape::kMostFeatures);
  codec.raw(part.frequency, part.features.size());
  codec.raw(part.mean_square, part.features.size());
  codec.bounded(part.share.index, kMostSegments);
  codec.bounded(part.share.count, kMostSegments);
  codec.list(part.segments, kMostSegments);
  codec.array(part.columns, DeclaredShape::kMostFeatures);
  const auto fits = [](double square) { return square >= 0 && square < 1e300; };
  const auto is_change = [](const ChangedColumn& column) {
    return std::isnormal(column.factor) && column.factor > 0 && std::isfinite(column.mean);
  };
  // A share may be empty: there may be more members than segments.
  const bool has_its_rows =
      part.share.count == 0
          ? part.rows > 0 && !part.features.empty() && part.segments.empty() && part.columns.empty()
          : part.rows == row_count_of(part.segments);
  codec.check([&] {
    return has_its_rows && std::ranges::all_of(part.columns, is_change) &&
           std::ranges::all_of(part.labels, [](float label) { return std::isfinite(label); }) &&
           are_distinct(part.features) &&
           std::ranges::all_of(part.frequency, [&](auto rows) { return rows <= part.rows; }) &&
           std::ranges::all_of(part.mean_square, fits);
  });
}

std::expected<RunConstants, std::string> constants_of(std::span<const PartSummary> given,
                                                      const DeclaredShape& shape) {
  // Sums of doubles depend on their order.
  std::vector<const PartSummary*> parts;
  for (const PartSummary& part : given) {
    if (part.rows > 0) parts.push_back(&part);
  }
  std::ranges::sort(parts, {}, [](const PartSummary* part) { return part->fingerprint; });

  RunConstants constants;
  constants.scale_exponent = kLargestExponent;
  std::set<float> labels(shape.labels.begin(), shape.labels.end());
  bool is_multilabel = false;
  std::vector<FeatureSum> sums;
  for (std::uint32_t feature = 0; feature < shape.features; ++feature) sums.push_back({feature});
  for (const PartSummary* part : parts) {
    constants.rows += part->rows;
    constants.scale_exponent = std::min(constants.scale_exponent, part->scale_exponent);
    constants.train_fingerprint += mix64(part->fingerprint);
    if (part->test_fingerprint != 0) {
      if (constants.test_fingerprint != 0 && constants.test_fingerprint != part->test_fingerprint) {
        return std::unexpected("members have different test data, with fingerprints " +
                               hex(constants.test_fingerprint) + " and " +
                               hex(part->test_fingerprint) + "; expected the same, or none");
      }
      constants.test_fingerprint = part->test_fingerprint;
    }
    is_multilabel = is_multilabel || part->is_multilabel;
    labels.insert(part->labels.begin(), part->labels.end());
    add_sums(*part, sums);
  }
  constants.segments = segments_of(given);
  if (!constants.segments.empty()) {
    constants.train_fingerprint = 0;  // the same for any number of shares
    for (const SegmentSummary& segment : constants.segments) {
      constants.train_fingerprint = mix64(constants.train_fingerprint) + segment.fingerprint;
    }
    if (labels.size() == 1) {
      return std::unexpected(
          "all rows have one label; expected two classes, or the missing ones named by --labels");
    }
  }
  const bool is_numeric = labels.empty();
  if (!is_numeric && !is_multilabel &&
      std::ranges::any_of(parts, [](const PartSummary* part) { return part->labels.empty(); })) {
    return std::unexpected("the labels of one part are numbers, and of another one classes");
  }
  if (!shape.labels.empty() && labels.size() > shape.labels.size()) {
    return std::unexpected("a part has a label beside those of --labels " + shape.labels_text());
  }
  if (shape.features > 0 && sums.size() > shape.features) {
    return std::unexpected("a part has features beyond --features " +
                           std::to_string(shape.features));
  }
  constants.labels = is_numeric ? LabelEncoding::numbers() : encoding_of(labels, is_multilabel);
  if (is_numeric) constants.numbers = merged(parts, constants.rows);
  if (auto complaint = size_complaint(sums.size(), constants.labels.column_count());
      !complaint.empty()) {
    return std::unexpected(std::move(complaint));
  }
  set_features(std::move(sums), parts, constants);
  const auto is_possible = [](float metric) { return metric > 0 && std::isfinite(metric); };
  if (constants.rows == 0 || constants.rows > kMostRows || constants.metric.empty() ||
      constants.segments.size() > kMostSegments ||
      !std::ranges::all_of(constants.metric, is_possible)) {
    return std::unexpected("the members report numbers of rows or values that no data can have");
  }
  constants.positives.assign(constants.labels.column_count(), 0);  // summaries do not have them
  return constants;
}

std::expected<TrainingSet, std::string> laid_out_for(const TrainingSet& part,
                                                     const RunConstants& run,
                                                     const NewFile& new_file) {
  if (part.labels.is_numeric() != run.labels.is_numeric()) {
    return std::unexpected(std::string("the run predicts ") +
                           (run.labels.is_numeric() ? "numbers" : "classes") +
                           "; expected its --loss here, too");
  }
  const std::string remedy =
      " that no part had when the run began; expected --expect to count all parts, or --features "
      "and --labels to name what later ones have";
  TrainingSet set{.order = FeatureOrder::of_features(run.file_index),
                  .labels = run.labels,
                  .scale = part.scale,
                  .mean_square = {},
                  .fingerprint = part.fingerprint};
  const std::int32_t shift = run.scale_exponent - std::ilogb(part.scale.factor);
  if (shift > 0) {
    return std::unexpected(
        "rows are longer than those of the parts with which the run began; "
        "expected --expect to count all parts");
  }
  for (const float label : seen_labels(part)) {
    if (run.labels.column_of(label) == LabelEncoding::kNoColumn) {
      return std::unexpected("label " + label_text(label) + remedy);
    }
  }
  if (part.labels.is_multilabel && !run.labels.is_multilabel) {
    return std::unexpected("rows of several labels," + remedy);
  }
  std::vector<std::uint32_t> rank_in_run;
  rank_in_run.reserve(part.order.size());
  for (const std::uint32_t feature : part.order.features()) {
    rank_in_run.push_back(set.order.rank_of(feature));
  }
  for (const std::uint32_t rank : part.rows.sparse().feature()) {
    if (rank_in_run[rank] == FeatureOrder::kNoRank) {
      return std::unexpected("feature " + std::to_string(part.order.feature_of(rank) + 1) + remedy);
    }
  }
  set.scale.factor = std::ldexp(1.0F, run.scale_exponent);
  const SparseRows& own = part.rows.sparse();
  SparseRows rows = new_rows(own.row_count(), own.nonzero_count(), new_file);
  std::ranges::copy(own.starts(), rows.starts().begin());
  std::ranges::transform(own.feature(), rows.feature().begin(),
                         [&](std::uint32_t rank) { return rank_in_run[rank]; });
  const float factor = std::ldexp(1.0F, shift);
  std::ranges::transform(own.value(), rows.value().begin(),
                         [factor](float value) { return value * factor; });
  set.rows = TrainingRows(std::move(rows), labels_anew(part.rows.labels(), part.labels, run.labels),
                          set.order.size());
  return set;
}

}  // namespace hogwild::sgd
