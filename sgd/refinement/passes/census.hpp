#pragma once

// The census counts the independent observations among the rows, which the choice of λ needs. A
// file that holds the same export twice has no more observations than one export, and the unit of
// the sample weights does not matter either. But a table of passengers by class and sex also has
// many rows with equal features, and there each row is an observation of its own. The labels tell
// the two cases apart: copies have equal labels, whereas repeated observations often differ.
//
// The census finds that out from sums, so it also sees copies on different nodes. Rows are hashed
// into buckets by their features. A bucket in which all rows have the same tag, another hash of the
// features, holds exactly one group of equal rows. These buckets are a random sample of the groups
// (ℓ₀ sampling; Cormode and Firmani 2014).

#include <cstddef>
#include <span>

#include "sgd/refinement/passes/problem.hpp"

namespace hogwild::sgd {

/// Describes how many independent observations the rows hold, as a PassKind::kCensus found.
struct Census {
  /// The number of independent observations, at least 1. Copies of a row count once. Sample weights
  /// count only in a table of frequencies: they are whole numbers,
  /// and equal rows differ in their labels.
  double effective_sample_size = 1.0;
  bool has_repeats = false;      ///< True if many equal rows are independent observations.
  bool has_frequencies = false;  ///< True if the sample weights count in the sample size.
  /// True if the rows look like a table of frequencies, or of rates with one row for each label.
  bool is_aggregated = false;
};

/// Returns the number of sums in the census of a problem of this `size`.
[[nodiscard]] std::size_t count_census_sums(const ProblemSize& size);
/// Adds the rows in `span` to `sums`. REQUIRES: `rows` are not lazy.
void add_to_census(const TrainingRows& rows, RowSpan span, const ProblemSize& size, double* sums);
/// Interprets the `totals` over all rows.
[[nodiscard]] Census read_census(std::span<const double> totals, const ProblemSize& size);

}  // namespace hogwild::sgd
