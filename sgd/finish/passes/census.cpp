#include "sgd/finish/passes/census.hpp"

#include <algorithm>
#include <bit>
#include <cmath>

#include "sgd/base/mix64.hpp"

namespace hogwild::sgd {
namespace {

/// The sums of one bucket. Each tag is followed by its square.
enum BucketSum : std::uint8_t {
  kBucketRows,
  kBucketWeight,
  kBucketFractions,  ///< The rows whose weight is no whole number.
  kFeatureTags,
  kLabelTags = kFeatureTags + 2,
  kSumsPerBucket = kLabelTags + 2,
};

constexpr std::size_t kBucketsPerLevel = 512;

/// Each level gets half as many groups as the one before, so some level has about one per bucket.
std::size_t count_levels(const ProblemSize& size) {
  return 1 + static_cast<std::size_t>(std::bit_width(size.rows / kBucketsPerLevel));
}

/// Adds the upper bits of `hash`, which are so few that the sums stay exact.
void add_tag(std::uint64_t hash, double* sums) {
  const auto tag = static_cast<double>(hash >> 52U);
  sums[0] += tag;
  sums[1] += tag * tag;
}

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
    squares_within_groups += labels[1] - labels[0] * labels[0] / count;
  }

  /// Returns true if labels differ far less often within the groups than between any two rows.
  [[nodiscard]] bool are_copies() const {
    constexpr double kMaxVarianceRatio = 0.1;
    if (mixed_groups == 0.0) return true;
    const double variance = (squares - tags * tags / rows) / rows;
    return squares_within_groups / (rows - groups) <= kMaxVarianceRatio * variance;
  }
};

}  // namespace

std::size_t count_census_sums(const ProblemSize& size) {
  return count_levels(size) * kBucketsPerLevel * kSumsPerBucket;
}

void add_to_census(const TrainingRows& rows, RowSpan span, const ProblemSize& size, double* sums) {
  const std::size_t last_level = count_levels(size) - 1;
  for (std::uint64_t row = span.first; row < span.last; ++row) {
    const double weight = rows.weight(row);
    if (weight == 0.0) continue;
    const std::uint64_t hash = rows.hash_features(row);
    const std::size_t level =
        std::min(last_level, static_cast<std::size_t>(std::countr_zero(hash / kBucketsPerLevel)));
    double* const bucket =
        sums + (level * kBucketsPerLevel + hash % kBucketsPerLevel) * kSumsPerBucket;
    bucket[kBucketRows] += 1.0;
    bucket[kBucketWeight] += weight;
    bucket[kBucketFractions] += weight == std::floor(weight) ? 0.0 : 1.0;
    add_tag(hash, bucket + kFeatureTags);
    add_tag(hash_label(rows, row), bucket + kLabelTags);
  }
}

Census read_census(std::span<const double> totals, const ProblemSize& size) {
  constexpr double kMinMixedShare = 0.05;
  double rows = 0.0;
  double weight = 0.0;
  double fractions = 0.0;
  GroupSample sample;
  for (std::size_t i = 0; i < totals.size(); i += kSumsPerBucket) {
    rows += totals[i + kBucketRows];
    weight += totals[i + kBucketWeight];
    fractions += totals[i + kBucketFractions];
    sample.add(&totals[i]);
  }
  if (!sample.are_copies()) {
    if (sample.mixed_groups < kMinMixedShare * sample.groups) return {rows, false};
    if (fractions > 0.0 || weight == rows) return {rows, true};
    // If each row stands for all repeats with its label, setting it aside would bias the others.
    return {weight, sample.has_equal_rows};
  }
  // Labels also agree if the features determine them. Rows are often equal by chance if they are
  // short, or if there are only a few kinds.
  constexpr double kMinGroups = 30;
  const double max_copies =
      sample.groups < kMinGroups ? 1.0 : std::max(1.0, size.row_length() * size.row_length());
  const double copies = sample.groups > 0.0 ? sample.rows / sample.groups : 1.0;
  return {std::max(1.0, rows / std::min(copies, max_copies)), copies > max_copies};
}

}  // namespace hogwild::sgd
