#pragma once

// sgd/input/table/search/ chooses the crosses for --auto-features. It is based on GA²M and its pair
// ranking algorithm, FAST (Lou, Caruana, Gehrke and Hooker 2013):
//
//   draw_search_sample()  takes a bounded number of training rows
//   AdditiveModel         fits a curve or a table of categories for each column
//   GainEstimator         scores a candidate by a histogram of that model's residuals
//   search_crosses()      adds the best candidate to the model, until no candidate gains enough
//
// The only output is the list of crosses. The learner later fits their weights on all rows.
//
// The initial model is not fitted with the learner, because the learner's rounding depends on the
// threads and the processor. Each node searches independently, and all nodes must arrive at the
// same list. This code therefore uses only basic IEEE 754 operations, in a fixed order. It can also
// add one term at a time.

#include <span>
#include <vector>

#include "sgd/input/table/search/search_sample.hpp"
#include "sgd/learn/losses/loss.hpp"

namespace hogwild::sgd {

/// The result of search_crosses().
struct ChosenCrosses {
  std::vector<Cross> crosses{};
  /// True if the crosses might merely memorize runs of consecutive rows, such as the hours of one
  /// day.
  bool may_memorize_neighbours = false;
};

/// Returns up to 16 crosses that improve a model with `recipe` and `loss` on the rows of `sample`,
/// in the order in which they were chosen. `columns` is parallel to Recipe::columns, and must
/// include the summaries for all NumberUses. The result does not depend on the number of threads.
[[nodiscard]] ChosenCrosses search_crosses(const SearchSample& sample, const Recipe& recipe,
                                           std::span<const ColumnSample> columns, Loss loss,
                                           unsigned threads);

/// Returns true if the effects of the columns that have knots in `recipe` are nonlinear enough to
/// justify curves. The arguments are the same as for search_crosses().
[[nodiscard]] bool are_curves_worthwhile(const SearchSample& sample, const Recipe& recipe,
                                         std::span<const ColumnSample> columns, Loss loss);

}  // namespace hogwild::sgd
