#pragma once

// Selects the validation rows, which are used to choose λ. If the rows have groups, the selection
// is based on a hash of each row's group. Otherwise it is based on a hash of the row's features.
// This ensures that a validation row has no duplicate among the training rows, and that λ does not
// depend on the input format or on how the rows are divided among nodes.
//
// However, the learner's features are renumbered, centred and scaled, and the details vary slightly
// with the input format and the division of the rows. Undoing these steps recovers the input values
// only up to rounding errors, which would completely change an ordinary hash. Dropping digits does
// not help, because a long row always has some value near a rounding boundary. The hash is
// therefore continuous: it is the sum, modulo 1, of the logarithms of the values, each multiplied
// by a random frequency. The hashes can be viewed as points on a circle, which is divided into
// arcs. Rounding errors move a row so little that it nearly always stays in the same arc (after
// Datar et al. 2004).

#include <cstddef>
#include <cstdint>
#include <vector>

#include "sgd/rows/training/training_rows.hpp"

namespace hogwild::sgd {

/// Maps a feature of the training rows back to the input: input value = offset + scale·value.
struct InputFeature {
  std::uint32_t id = 0;
  double scale = 1.0;
  double offset = 0.0;
  double spread = 1.0;  ///< The typical distance of the input values from `offset`.
};

/// Selects the validation rows, which SGD skips and the solver uses to evaluate each candidate λ.
/// Thread safety: contains() may be called concurrently.
class ValidationRows {
 public:
  /// `share` is the approximate fraction of rows to select, and `feature_count` is the number of
  /// features. Call add_feature() once for each feature before using this object.
  ValidationRows(double share, std::size_t feature_count);

  /// Registers the next feature, in index order. Once `feature_count` features have been added, any
  /// additional ones are constant columns, whose value always equals their offset.
  void add_feature(const InputFeature& feature);

  [[nodiscard]] double share() const { return share_; }
  /// Returns true if `row` is a validation row. Each `fold` selects a different set of rows. The
  /// row's hash is cached, so only the first call reads the row.
  /// REQUIRES: `rows` are not lazy.
  [[nodiscard]] bool contains(const TrainingRows& rows, std::uint64_t row,
                              unsigned fold = 0) const {
    // Relaxed ordering is sufficient, because all threads store the same value and no other data
    // depends on it.
    const std::uint8_t cached_arc = rows.cached_hash(row).load(std::memory_order_relaxed);
    const unsigned arc = cached_arc != 0 ? cached_arc : find_arc(rows, row);

    // If `arc` is below `first_arc`, the unsigned difference wraps around, so the comparison is
    // false.
    const unsigned first_arc = 1U + fold * fold_arcs_;
    return arc - first_arc < fold_arcs_;
  }

 private:
  /// A feature's term of the hash. Its fields are adjacent, so that each entry of a sparse row
  /// reads only one cache line.
  struct Term {
    float scale = 1.0F;
    float offset = 0.0F;
    std::uint32_t frequency = 1;
    std::uint32_t zero_hash = 0;  ///< The result of hash() if the feature is absent from a row.

    [[nodiscard]] std::uint32_t hash(float value) const;
  };

  /// Computes and caches the number (1 to 255) of the arc that contains the hash of `row`.
  std::uint8_t find_arc(const TrainingRows& rows, std::uint64_t row) const;
  [[nodiscard]] std::uint32_t hash_row(const RowMatrix& rows, std::uint64_t row) const;

  double share_;
  unsigned fold_arcs_;  ///< The number of consecutive arcs in each fold.
  int frequency_bits_;
  std::uint32_t empty_row_hash_ = 0x9e3779b9U;
  std::vector<Term> terms_;  ///< Indexed by feature.
};

}  // namespace hogwild::sgd
