#pragma once

// The census counts the independent observations among the rows, which is needed to choose λ. A
// file that contains the same export twice has no more observations than a single export, and
// rescaling the sample weights adds none either. However, a table of passengers by class and sex
// also has many rows with equal features, and each of these rows is a separate observation. The
// labels distinguish the two cases: duplicates have equal labels, whereas separate observations
// often have different labels.
//
// The census is computed from sums, so it also detects duplicates on different nodes. Rows are
// hashed into buckets by their features. Each row also has a tag, which is a second hash of its
// features. If all rows in a bucket have the same tag, the bucket holds exactly one group of equal
// rows. These buckets are a random sample of the groups (ℓ₀ sampling; Cormode and Firmani 2014).

#include <cstddef>
#include <span>

#include "sgd/refinement/passes/problem.hpp"

namespace hogwild::sgd {

/// The number of independent observations in the rows, as measured by a PassKind::kCensus pass.
struct Census {
  /// The number of independent observations, at least 1. Duplicate rows count once. Sample weights
  /// are counted only if the data are a frequency table. Such a table is recognized by its integer
  /// weights, and by rows that have equal features but different labels.
  double effective_sample_size = 1.0;
  /// True if many rows have identical features but are independent observations rather than
  /// duplicates.
  bool has_repeats = false;
  bool has_frequencies = false;  ///< True if the sample weights count towards the sample size.
  /// True if the rows look like a table of frequencies, or of rates with one row for each label.
  bool is_aggregated = false;
};

/// Returns the number of sums that a census pass computes for a problem of the given `size`.
[[nodiscard]] std::size_t count_census_sums(const ProblemSize& size);
/// Adds the rows in `span` to `sums`. REQUIRES: `rows` are not lazy.
void add_to_census(const TrainingRows& rows, RowSpan span, const ProblemSize& size, double* sums);
/// Computes the Census from `totals`, the census sums over all rows.
[[nodiscard]] Census read_census(std::span<const double> totals, const ProblemSize& size);

}  // namespace hogwild::sgd
