#pragma once

// sgd/table/search/ chooses the crosses of --auto-features, in the manner of GA²M and its ranking
// of pairs, FAST (Lou, Caruana, Gehrke and Hooker 2013):
//
//   draw_search_sample()  takes a bounded number of training rows
//   AdditiveModel         fits a curve or a table of categories for each column
//   GainEstimator         scores a candidate by a histogram of that model's residuals
//   search_crosses()      adds the best candidate to the model, and repeats while one gains enough
//
// Only the list of crosses leaves this folder. Their weights come from the learner, on all rows.
//
// The learner could also fit the first model. But each node searches on its own, and all must get
// the same list, whereas the learner's last bits depend on the threads and the processor. This code
// uses only the basic operations of IEEE 754, in a fixed order. It can also add one term at a time.

#include <span>
#include <vector>

#include "sgd/learn/losses/loss.hpp"
#include "sgd/table/search/search_sample.hpp"

namespace hogwild::sgd {

/// The result of search_crosses().
struct ChosenCrosses {
  std::vector<Cross> crosses{};
  /// True if the crosses may only memorize runs of consecutive rows, such as the hours of one day.
  bool may_memorize_neighbours = false;
};

/// Returns up to 16 crosses that improve a model of `recipe` with this `loss` on the rows of
/// `sample`, in the order of their choice. `columns` is parallel to Recipe::columns, and has all
/// NumberUses. The result does not depend on the number of threads.
[[nodiscard]] ChosenCrosses search_crosses(const SearchSample& sample, const Recipe& recipe,
                                           std::span<const ColumnSample> columns, Loss loss,
                                           unsigned threads);

/// Returns true if the numbers that have knots in `recipe` are bent enough to pay for their curves.
/// The arguments are those of search_crosses().
[[nodiscard]] bool are_curves_worthwhile(const SearchSample& sample, const Recipe& recipe,
                                         std::span<const ColumnSample> columns, Loss loss);

}  // namespace hogwild::sgd
