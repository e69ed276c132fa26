#pragma once

// Selects the validation rows, on which λ is chosen. A hash of a row's group decides, if the rows
// have groups. Otherwise a hash of its features decides, so that no row is validated on its own
// copy, and so that every route (an input format and a division of the rows among nodes) gets the
// same λ.
//
// But the learner's rows are renumbered, centred and scaled, and each route does that a little
// differently. Undoing it gives the input values only up to rounding, which an ordinary hash would
// turn into another result. Dropping digits does not help, since some value of a long row is always
// near a boundary. So the hash is continuous: it adds up the logarithms of the values, each times a
// random frequency, modulo 1. Different rows land anywhere on that circle, and rounding moves a row
// so little that it nearly always stays on its arc (after Datar et al. 2004).

#include <cstddef>
#include <cstdint>
#include <vector>

#include "sgd/data/training/training_rows.hpp"

namespace hogwild::sgd {

/// Relates a feature of the training rows to the input, whose value is offset + scale·value.
struct InputFeature {
  std::uint32_t id = 0;
  double scale = 1.0;
  double offset = 0.0;
  double spread = 1.0;  ///< Roughly how far the input values lie from `offset`.
};

/// Selects the rows that SGD skips, and on which the solver measures each λ.
/// Thread safety: contains() may be called concurrently.
class ValidationRows {
 public:
  /// Selects about the fraction `share` of the rows, once add_feature() has described all their
  /// `feature_count` features.
  ValidationRows(double share, std::size_t feature_count);

  /// Describes the next feature index. Further features are columns that always equal their offset.
  void add_feature(const InputFeature& feature);

  [[nodiscard]] double share() const { return share_; }
  /// Returns true if `row` is a validation row. Each `fold` selects other rows. Only the first call
  /// reads the row. REQUIRES: `rows` are not lazy.
  [[nodiscard]] bool contains(const TrainingRows& rows, std::uint64_t row,
                              unsigned fold = 0) const {
    // Relaxed ordering suffices, because all threads store the same value, which publishes nothing.
    const std::uint8_t cached_arc = rows.cached_hash(row).load(std::memory_order_relaxed);
    const unsigned arc = cached_arc != 0 ? cached_arc : find_arc(rows, row);

    // An arc before the fold's first arc wraps around, and fails the comparison too.
    const unsigned first_arc = 1U + fold * fold_arcs_;
    return arc - first_arc < fold_arcs_;
  }

 private:
  /// Returns the arc of `row`, from 1 to 255, and caches it.
  std::uint8_t find_arc(const TrainingRows& rows, std::uint64_t row) const;
  [[nodiscard]] std::uint32_t hash_value(std::size_t index, float value) const;
  [[nodiscard]] std::uint32_t hash_row(const RowMatrix& rows, std::uint64_t row) const;

  double share_;
  unsigned fold_arcs_;  ///< The number of consecutive arcs in each fold.
  int frequency_bits_;
  std::uint32_t empty_row_hash_ = 0x9e3779b9U;
  // By feature index. Separate arrays let the compiler vectorize the loop over a dense row.
  std::vector<float> scales_;
  std::vector<float> offsets_;
  std::vector<std::uint32_t> frequencies_;
  std::vector<std::uint32_t> zero_hashes_;  ///< hash_value() for a row that lacks the feature.
};

}  // namespace hogwild::sgd
