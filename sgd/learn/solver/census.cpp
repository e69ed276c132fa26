#include "sgd/learn/solver/census.hpp"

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

}  // namespace

std::size_t count_census_sums(const ProblemSize& size) {
  return count_levels(size) * kBucketsPerLevel * kSumsPerBucket;
}

void add_to_census(const TrainingRows& rows, RowSpan span, const ProblemSize& size, double* sums) {
  const std::size_t last_level = count_levels(size) - 1;
  rows.guard([&] {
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
  });
}

Census read_census(std::span<const double> totals, const ProblemSize& size) {
  constexpr double kMaxMixedShareOfCopies = 0.005;
  bool has_counts = true;
  double weight = 0.0;
  double rows = 0.0;
  double sampled_rows = 0.0;
  double groups = 0.0;
  double mixed_groups = 0.0;
  for (std::size_t i = 0; i < totals.size(); i += kSumsPerBucket) {
    const double* const bucket = &totals[i];
    rows += bucket[kBucketRows];
    weight += bucket[kBucketWeight];
    if (bucket[kBucketFractions] > 0.0) has_counts = false;
    if (bucket[kBucketRows] == 0.0 || !are_tags_equal(bucket + kFeatureTags, bucket[kBucketRows]))
      continue;
    sampled_rows += bucket[kBucketRows];
    groups += 1.0;
    if (!are_tags_equal(bucket + kLabelTags, bucket[kBucketRows])) mixed_groups += 1.0;
  }
  const double mixed_share = mixed_groups / std::max(1.0, groups);
  double observations = has_counts ? weight : rows;
  if (groups > 0.0 && mixed_share <= kMaxMixedShareOfCopies) {
    // Labels also agree if the features determine them, and short rows are often equal by chance.
    const double max_copies = std::max(1.0, size.row_length() * size.row_length());
    observations = std::max(rows * groups / sampled_rows, observations / max_copies);
  }
  return {.observations = std::max(1.0, observations), .mixed_share = mixed_share};
}

}  // namespace hogwild::sgd
