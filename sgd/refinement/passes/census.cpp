#include "sgd/refinement/passes/census.hpp"

#include <algorithm>
#include <bit>
#include <cmath>

#include "sgd/base/mix64.hpp"

namespace hogwild::sgd {
namespace {

// The thresholds in this file are heuristics. Copies that count as independent rows make λ too
// small, and independent rows that count as copies make it too large.

/// The sums of one bucket. Each tag is followed by its square.
enum BucketSum : std::uint8_t {
  kBucketRows,
  kBucketWeight,
  kBucketFractionalWeights,  ///< The rows whose weight is not an integer.
  kFeatureTags,
  kLabelTags = kFeatureTags + 2,
  kSumsPerBucket = kLabelTags + 2,
};

constexpr std::size_t kBucketsPerLevel = 512;

/// Returns the number of levels of buckets. Each level gets half as many groups of equal rows as
/// the level before. So however many groups there are, some level has about one group per bucket.
std::size_t count_levels(const ProblemSize& size) {
  return 1 + static_cast<std::size_t>(std::bit_width(size.rows / kBucketsPerLevel));
}

/// Adds a tag, the upper 12 bits of `hash`, to sums[0], and its square to sums[1]. With so few
/// bits, the sums stay exact.
void add_tag(std::uint64_t hash, double* sums) {
  const auto tag = static_cast<double>(hash >> 52U);
  sums[0] += tag;
  sums[1] += tag * tag;
}

/// Returns true if add_tag() has added the same tag for all `rows`, so that the tags have no
/// variance.
bool are_tags_equal(const double* sums, double rows) {
  const double tag = std::round(sums[0] / rows);
  return sums[0] == rows * tag && sums[1] == rows * tag * tag;
}

std::uint64_t hash_label(const TrainingRows& rows, std::uint64_t row) {
  if (rows.output_count() == 1) return mix64(std::bit_cast<std::uint32_t>(rows.target(row)));
  std::uint64_t hash = 0;
  for (const std::uint32_t output : rows.positives(row)) hash += mix64(output);
  return hash;
}

/// The groups of equal rows that have a bucket to themselves.
struct GroupSample {
  double groups = 0.0;
  double mixed_groups = 0.0;    ///< The groups whose labels differ.
  bool has_equal_rows = false;  ///< True if some group repeats one label only.
  double rows = 0.0;
  // The sums for an analysis of the variance of the label tags.
  double tags = 0.0;
  double squares = 0.0;
  double squares_within_groups = 0.0;

  /// Adds the rows of `bucket` as one group, if they all have the same features.
  void add(const double* bucket) {
    const double count = bucket[kBucketRows];
    if (count == 0.0 || !are_tags_equal(bucket + kFeatureTags, count)) return;

    const double* const labels = bucket + kLabelTags;
    groups += 1.0;
    rows += count;
    tags += labels[0];
    squares += labels[1];

    if (are_tags_equal(labels, count)) {
      has_equal_rows |= count > 1.0;
      return;
    }
    mixed_groups += 1.0;
    squares_within_groups += labels[1] - labels[0] * labels[0] / count;  // Σt² − (Σt)²/n
  }

  /// Returns true if labels differ far less often within the groups than between any two rows.
  [[nodiscard]] bool are_copies() const {
    constexpr double kMaxVarianceRatio = 0.1;
    if (mixed_groups == 0.0) return true;
    const double variance = (squares - tags * tags / rows) / rows;
    return squares_within_groups / (rows - groups) <= kMaxVarianceRatio * variance;
  }
};

/// Returns the census for the given number of `rows`, if rows with equal features also have equal
/// labels.
///
/// Such rows need not be copies, because the features may determine the label. Features are often
/// equal by chance if the rows are short, or if only a few distinct rows exist. So a heuristic
/// limits the number of equal rows that count as one observation.
Census discount_copied_rows(double rows, const GroupSample& sample, const ProblemSize& size) {
  constexpr double kMinGroups = 30;
  const double max_copies =
      sample.groups < kMinGroups ? 1.0 : std::max(1.0, size.row_length() * size.row_length());
  const double copies = sample.groups > 0.0 ? sample.rows / sample.groups : 1.0;
  return {.effective_sample_size = std::max(1.0, rows / std::min(copies, max_copies)),
          .has_repeats = copies > max_copies};
}

}  // namespace

std::size_t count_census_sums(const ProblemSize& size) {
  return count_levels(size) * kBucketsPerLevel * kSumsPerBucket;
}

// Hashes the rows in `span` into the buckets in `sums`, from which read_census() estimates how many
// rows are duplicates. It can only use buckets whose rows all have the same features. So there are
// several hash tables, or levels, each with half the rows of the one before: whatever the size of
// the data, some level is sparse enough.
void add_to_census(const TrainingRows& rows, RowSpan span, const ProblemSize& size, double* sums) {
  const std::size_t last_level = count_levels(size) - 1;
  for (std::uint64_t row = span.first; row < span.last; ++row) {
    const double sample_weight = rows.weight(row);
    if (sample_weight == 0.0) continue;

    // The low bits of the hash select a bucket. The next bits select level k with the probability
    // 2^−(k+1). Rows with equal features therefore share a bucket.
    const std::uint64_t hash = rows.hash_features(row);
    const std::size_t level =
        std::min(last_level, static_cast<std::size_t>(std::countr_zero(hash / kBucketsPerLevel)));
    double* const bucket =
        sums + (level * kBucketsPerLevel + hash % kBucketsPerLevel) * kSumsPerBucket;

    bucket[kBucketRows] += 1.0;
    bucket[kBucketWeight] += sample_weight;
    bucket[kBucketFractionalWeights] += sample_weight == std::floor(sample_weight) ? 0.0 : 1.0;

    // Sum a few bits of each hash and their square. A variance of 0 then reveals equal hashes.
    add_tag(hash, bucket + kFeatureTags);
    add_tag(hash_label(rows, row), bucket + kLabelTags);
  }
}

// Estimates the number of independent observations from the hash buckets of add_to_census(), which
// give a sample of the groups of rows with equal features. If the labels in such groups agree, the
// rows may be mere copies. If they are mixed, the rows are repeats: separate observations, such as
// two passengers of the same class and sex.
Census read_census(std::span<const double> totals, const ProblemSize& size) {
  double rows = 0.0;
  double total_sample_weight = 0.0;
  double rows_with_fractional_weight = 0.0;
  GroupSample sample;
  for (std::size_t i = 0; i < totals.size(); i += kSumsPerBucket) {
    rows += totals[i + kBucketRows];
    total_sample_weight += totals[i + kBucketWeight];
    rows_with_fractional_weight += totals[i + kBucketFractionalWeights];
    sample.add(&totals[i]);
  }

  if (sample.are_copies()) return discount_copied_rows(rows, sample, size);

  // Equal rows differ in their labels, so each row is a separate observation.
  constexpr double kMinMixedShare = 0.05;
  const bool are_repeats_rare = sample.mixed_groups < kMinMixedShare * sample.groups;
  if (are_repeats_rare) return {.effective_sample_size = rows, .has_repeats = false};

  // Sample weights can be counts of observations only if they are whole numbers, and not all 1.
  const bool lacks_frequencies = rows_with_fractional_weight > 0.0 || total_sample_weight == rows;
  if (lacks_frequencies) {
    return {.effective_sample_size = rows,
            .has_repeats = true,
            .is_aggregated = !sample.has_equal_rows};
  }

  // The sample weights count observations. If a single row holds all observations of its features
  // and label, validating on that row would leave only the other labels for training. So a fully
  // aggregated table does not count as having repeats.
  return {.effective_sample_size = total_sample_weight,
          .has_repeats = sample.has_equal_rows,
          .has_frequencies = true,
          .is_aggregated = true};
}

}  // namespace hogwild::sgd
