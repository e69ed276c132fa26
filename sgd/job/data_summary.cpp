#include "sgd/job/data_summary.hpp"

#include <algorithm>
#include <cmath>
#include <iterator>
#include <limits>
#include <map>
#include <utility>

#include "sgd/input/table/fitting/shard_statistics.hpp"
#include "sgd/input/table/stats/row_evidence.hpp"
#include "sgd/rows/dataset/labels.hpp"

namespace hogwild::sgd {
namespace {

using Summaries = std::span<const DataSummary* const>;

constexpr std::size_t kMaxSketchValues = 65'536;
/// No total of up to kMaxRunRows sample weights exceeds this, and sums of such totals stay finite.
constexpr double kMaxTotalWeight = 1e60;

bool is_strictly_ascending(const auto& values, const auto& key) {
  return std::ranges::adjacent_find(values, std::ranges::greater_equal{}, key) == values.end();
}

bool is_valid_weight(double weight) { return weight >= 0 && weight < kMaxTotalWeight; }

bool is_valid_sketch(const ValueSketch& sketch) {
  return std::ranges::all_of(sketch, [](WeightedValue each) {
    return std::abs(each.value) <= static_cast<double>(std::numeric_limits<float>::max()) &&
           each.weight > 0 && is_valid_weight(each.weight);
  });
}

bool are_valid_classes(const std::vector<ClassCount>& classes) {
  return std::ranges::all_of(classes, [](const ClassCount& count) {
    return std::abs(count.label) <= kMaxClassLabel && count.rows <= kMaxRunRows &&
           count.weighted_rows <= count.rows && is_valid_weight(count.weight) &&
           is_valid_weight(count.max_weight);
  });
}

bool has_valid_features(const ColumnSummary& columns) {
  const auto is_valid_size = [](FeatureSize size) {
    return size.id < kMaxFeatures && size.root_mean_square >= 0 &&
           std::isfinite(size.root_mean_square) && std::isfinite(size.extreme);
  };
  const auto is_valid_entry = [](EntryStats stats) {
    return stats.density >= 0 && stats.density <= 1 && std::isfinite(stats.mean) &&
           std::isfinite(stats.deviation) && stats.deviation >= 0;
  };
  return std::ranges::all_of(columns.features, is_valid_size) &&
         std::ranges::all_of(columns.entries, is_valid_entry) &&
         is_strictly_ascending(columns.sketches, &ColumnSketch::index);
}

/// The form in which a list of features is sent. Most features of wide data are indicators that
/// occur once, so a feature usually has the same statistics as its predecessor.
struct FeatureRuns {
  /// Marks the id of a feature whose statistics differ from the previous feature's.
  static constexpr std::uint32_t kStartsRun = kMaxFeatures + 1;

  /// The fields of a FeatureSize besides its id.
  struct Statistics {
    float root_mean_square = 0.0F;
    float extreme = 0.0F;
    std::uint32_t count = 0;

    friend bool operator==(const Statistics&, const Statistics&) = default;
  };

  std::vector<std::uint32_t> ids;
  std::vector<Statistics> runs;  ///< One for each marked id. Features before the first have zeros.
};

/// Returns the run-length encoding of the statistics of `features`.
FeatureRuns compress_features(std::span<const FeatureSize> features) {
  FeatureRuns compressed;
  compressed.ids.reserve(features.size());
  compressed.runs.reserve(features.size());  // Untouched pages cost no memory.

  FeatureRuns::Statistics previous;
  for (const FeatureSize& feature : features) {
    const FeatureRuns::Statistics current{feature.root_mean_square, feature.extreme, feature.count};
    const bool starts_run = current != previous;
    previous = current;
    compressed.ids.push_back(feature.id | (starts_run ? FeatureRuns::kStartsRun : 0));
    if (starts_run) compressed.runs.push_back(current);
  }
  return compressed;
}

/// Reverses compress_features(). REQUIRES: there is a run for each marked id.
std::vector<FeatureSize> decompress_features(const FeatureRuns& compressed) {
  std::vector<FeatureSize> features;
  features.reserve(compressed.ids.size());

  auto next_run = compressed.runs.begin();
  FeatureRuns::Statistics run;
  for (const std::uint32_t id : compressed.ids) {
    if (id >= FeatureRuns::kStartsRun) run = *next_run++;
    features.push_back(
        {id & ~FeatureRuns::kStartsRun, run.root_mean_square, run.extreme, run.count});
  }
  return features;
}

/// Encodes or decodes `features` in the form of FeatureRuns.
void code_features(Codec& codec, std::vector<FeatureSize>& features) {
  FeatureRuns compressed = compress_features(features);
  codec.array(compressed.ids, kMaxFeatures);
  const auto runs = std::ranges::count_if(
      compressed.ids, [](std::uint32_t id) { return id >= FeatureRuns::kStartsRun; });
  codec.raw(compressed.runs, static_cast<std::uint64_t>(runs));
  if (codec.is_reading() && codec.ok()) features = decompress_features(compressed);
}

}  // namespace

// These functions are static, because Codec would not find them in an unnamed namespace.

static void code(Codec& codec, ColumnSketch& sketch) {
  codec.fixed(sketch.index);
  codec.array(sketch.values, kMaxSketchValues);
  codec.check([&] { return !sketch.values.empty() && is_valid_sketch(sketch.values); });
}

static void code(Codec& codec, ColumnSummary& columns) {
  codec.bounded(columns.rows, kMaxRunRows - 1);
  codec.bounded(columns.sampled_rows, columns.rows);
  codec.counter(columns.nonzeros);
  codec.fixed(columns.mean_weight, columns.mean_squared_weight, columns.max_norm);
  codec.zigzag(columns.scale_exponent, kMaxScaleExponent);

  code_features(codec, columns.features);
  codec.array(columns.entries, columns.features.size());
  codec.list(columns.sketches, columns.entries.size());
  codec.check(
      [&] { return is_valid_weight(columns.total_weight()) && has_valid_features(columns); });
}

static void code(Codec& codec, ColumnRange& column) {
  codec.counter(column.column);
  codec.fixed(column.zone_rules);
  codec.flags(column.seen);
  if (!column.seen) return;

  ObservedRange& seen = *column.seen;
  codec.fixed(seen.range.min, seen.range.max, seen.calendar);
  codec.check([&] { return std::isfinite(seen.range.min) && std::isfinite(seen.range.max); });
}

static void code(Codec& codec, LabelSummary& labels) {
  codec.flags(labels.may_be_classes, labels.may_be_targets, labels.is_multilabel);
  codec.array(labels.classes, kMaxOutputs);
  codec.array(labels.targets, kMaxSketchValues);
  code_label_profiles(codec, labels.profiles);
  codec.check([&] { return are_valid_classes(labels.classes) && is_valid_sketch(labels.targets); });
}

void code(Codec& codec, DataSummary& summary) {
  code(codec, summary.columns);
  code(codec, summary.labels);
  code_close_pairs(codec, summary.close_pairs);
  codec.bounded(summary.array_columns, kMaxFeatures);
  codec.fixed(summary.fingerprint, summary.test_fingerprint);
  codec.list(summary.segments, kMaxSegments);
  codec.list(summary.ranges, kMaxFeatures);
  code(codec, summary.shard_statistics);
  codec.array(summary.groups, kMinGroups);
  codec.flags(summary.class_pairs);
  if (summary.class_pairs) code(codec, *summary.class_pairs);
  code(codec, summary.evidence);

  // Unlike a shard, a segment may have no rows.
  codec.check([&] {
    return summary.segments.empty() ? summary.rows() > 0
                                    : summary.rows() == count_segment_rows(summary.segments);
  });
}

InputSchema DataSummary::schema() const {
  InputSchema schema{.array_columns = array_columns, .rows = rows(), .nonzeros = columns.nonzeros};
  for (const FeatureSize& feature : columns.features) {
    schema.feature_count = std::max(schema.feature_count, feature.id + 1);
  }
  return schema;
}

void DataSummary::add_group(std::uint32_t group) {
  if (groups.size() == kMinGroups && group >= groups.back()) return;
  const auto position = std::ranges::lower_bound(groups, group);
  if (position == groups.end() || *position != group) groups.insert(position, group);
  if (groups.size() > kMinGroups) groups.pop_back();
}

LabelSummary combine_labels(Summaries parts) {
  LabelSummary all;
  std::map<double, ClassCount> classes;
  for (const DataSummary* part : parts) {
    const LabelSummary& labels = part->labels;
    all.may_be_classes &= labels.may_be_classes;
    all.may_be_targets &= labels.may_be_targets;
    all.is_multilabel |= labels.is_multilabel;

    for (const ClassCount& count : labels.classes) {
      ClassCount& total = classes[count.label];
      total.label = count.label;
      total.add(count);
    }
    std::ranges::copy(labels.targets, std::back_inserter(all.targets));
    all.profiles.append_range(labels.profiles);
  }

  all.may_be_classes &= classes.size() <= kMaxOutputs;
  if (all.may_be_classes) {
    for (const auto& [label, count] : classes) all.classes.push_back(count);
  }
  all.profiles =
      all.may_be_classes ? merge_label_profiles(std::move(all.profiles)) : LabelProfiles();
  if (parts.size() > 1) all.targets = compress_values(std::move(all.targets), kTargetResolution);
  return all;
}

std::optional<ClassPairs> combine_class_pairs(Summaries parts) {
  std::vector<const ClassPairs*> pairs;
  for (const DataSummary* part : parts) {
    if (!part->class_pairs) return std::nullopt;
    pairs.push_back(&*part->class_pairs);
  }
  return combine_class_pairs(pairs);
}

DataSummary combine_summaries(std::span<const DataSummary* const> parts) {
  DataSummary all{.labels = combine_labels(parts), .class_pairs = combine_class_pairs(parts)};
  std::vector<const ColumnSummary*> columns;
  std::vector<SharedEvidence> evidence;
  for (const DataSummary* part : parts) {
    evidence.push_back(part->evidence);
    all.array_columns = std::max(all.array_columns, part->array_columns);
    if (part->rows() > 0) columns.push_back(&part->columns);
    std::ranges::copy(part->segments, std::back_inserter(all.segments));
    std::ranges::copy(part->ranges, std::back_inserter(all.ranges));
    all.close_pairs.append_range(part->close_pairs);
    for (const std::uint32_t group : part->groups) all.add_group(group);
  }

  all.close_pairs = keep_closest_pairs(std::move(all.close_pairs));
  std::ranges::sort(all.segments, {}, &SegmentSummary::index);
  all.columns = combine_columns(columns);
  all.evidence = merge_evidence(std::move(evidence));
  return all;
}

}  // namespace hogwild::sgd
