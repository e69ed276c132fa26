#include "sgd/job/update/slope_pooling.hpp"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <span>
#include <vector>

#include "sgd/job/earlier_rows.hpp"
#include "sgd/model/term_layout.hpp"
#include "sgd/rows/training/feature_index.hpp"

namespace hogwild::sgd {
namespace {

/// The cell of one level in a cross with the number x.
struct SlopeCell {
  std::uint32_t feature = 0;  ///< The cell's feature id.
  float share = 0.0F;         ///< The fraction of the sample weight that has this level.
  float* sum = nullptr;       ///< The mean of x·[level] in RowMoments::pairs.
  float* squares = nullptr;   ///< The mean of x²·[level].
};

/// Returns the cells of `table` that have rows, the rarest first. `slope` is its side with x.
std::vector<SlopeCell> list_cells(const CrossTable& table, std::size_t slope, RowMoments& moments) {
  const auto find = [&](std::size_t level, std::size_t power) {
    const std::size_t at =
        slope == 0 ? table.find_moment(power, level) : table.find_moment(level, power);
    return &moments.pairs[at];
  };

  const TableSide& number = table.sides[slope];
  std::vector<SlopeCell> cells;
  for (std::uint32_t level = 0; level < table.sides[1 - slope].level_count; ++level) {
    const float share = *find(level, number.constant_moment());
    if (share <= 0.0F) continue;
    cells.push_back(
        {.feature = slope == 0 ? table.find_feature(0, level) : table.find_feature(level, 0),
         .share = share,
         .sum = find(level, 0),
         .squares = find(level, number.squared_moment(0))});
  }
  std::ranges::stable_sort(cells, {}, &SlopeCell::share);
  return cells;
}

/// Returns the `cells` that may have a single row, and the next rarest until they have three rows.
std::vector<SlopeCell> choose_pool(std::vector<SlopeCell> cells, const RunSpec& spec) {
  const RunConstants& constants = spec.constants;
  const double rows = spec.learned_weight() / constants.mean_weight;
  const bool has_sample_weights =
      constants.mean_squared_weight > 1.001 * constants.mean_weight * constants.mean_weight;

  // A heavy row has the share of many rows, but x does not vary in its level.
  const auto may_be_single = [&](const SlopeCell& cell) {
    const double squared_sum = double{*cell.sum} * *cell.sum;
    const bool is_constant = squared_sum > 0.9999 * cell.share * *cell.squares;
    return cell.share * rows < 1.5 || (has_sample_weights && is_constant);
  };
  const auto others = std::ranges::stable_partition(cells, may_be_single);
  auto count = static_cast<std::size_t>(others.begin() - cells.begin());
  if (count == 0) return {};

  // Three single rows are enough, and so is a level with several rows.
  if (count < 3) count = std::min(count + 1, cells.size());
  cells.resize(count);
  return cells;
}

/// Gives the cells of a pool its mean and variance, in every statistic of a TrainingState.
class StatePooler {
 public:
  StatePooler(const Weights& weights, TrainingState& state)
      : weights_(weights),
        state_(state),
        outputs_(weights.output_count()),
        index_(FeatureIndex::make_compact(state.features)),
        sketch_starts_(state.profile.sizes.size()) {
    std::exclusive_scan(state.profile.sizes.begin(), state.profile.sizes.end(),
                        sketch_starts_.begin(), std::size_t{0});
  }

  void pool(const std::vector<SlopeCell>& cells) {
    double share = 0.0;
    double sum = 0.0;
    double squares = 0.0;
    for (const SlopeCell& cell : cells) {
      share += cell.share;
      sum += *cell.sum;
      squares += *cell.squares;
    }

    for (const SlopeCell& cell : cells) {
      const double old_squares = *cell.squares;
      *cell.sum = static_cast<float>(sum * cell.share / share);
      *cell.squares = static_cast<float>(squares * cell.share / share);

      const std::uint32_t index = index_.to_index(cell.feature);
      if (index == FeatureIndex::kNoIndex) continue;
      state_.moments.features[index] = *cell.sum;
      replace_sketch(index, sum / share, squares / share);
      replace_expansion(index, *cell.sum, old_squares > 0.0 ? *cell.squares / old_squares : 0.0);
    }
  }

 private:
  /// Sets the nonzero values in the sketch of a feature to mean ± deviation, in turn.
  void replace_sketch(std::size_t index, double mean, double mean_square) {
    if (index >= sketch_starts_.size()) return;
    double deviation = std::sqrt(std::max(0.0, mean_square - (mean * mean)));
    DataProfile& profile = state_.profile;
    for (float& value :
         std::span(profile.values).subspan(sketch_starts_[index], profile.sizes[index])) {
      if (value == 0.0F) continue;
      deviation = -deviation;
      value = static_cast<float>(mean + deviation);
    }
  }

  /// Gives a feature outside the head of the Hessian its new `mean`, and scales its curvature.
  void replace_expansion(std::size_t index, float mean, double curvature_factor) {
    LossExpansion& expansion = state_.expansion;
    const WeightPattern::Row row = weights_.row(index);
    for (std::size_t i = outputs_ + row.first; i < outputs_ + row.first + row.size; ++i) {
      // With an L1 term, a weight of 0 has the slope ℓ′·x, and the category's weight has ℓ′.
      if (!expansion.slopes.empty() && weights_.w[i - outputs_] == 0.0) expansion.slopes[i] = 0.0F;

      if (expansion.spreads[i] == 0.0F) continue;  // The parameter is in the head.
      expansion.spreads[i] = to_finite_float(expansion.spreads[i] * std::sqrt(curvature_factor));
      expansion.centres[i] = mean;
    }
  }

  const Weights& weights_;
  TrainingState& state_;
  std::size_t outputs_;
  FeatureIndex index_;
  std::vector<std::size_t> sketch_starts_;
};

}  // namespace

void pool_rare_slopes(const RunSpec& spec, const Weights& weights, TrainingState& state) {
  if (!spec.recipe || state.moments.pairs.empty()) return;
  const TermLayout layout(*spec.recipe);
  const bool has_valid_sizes = state.moments.pairs.size() == layout.pair_moment_count() &&
                               state.moments.features.size() == state.features.size();
  if (!has_valid_sizes) return;  // Only a forged message has other moments.

  StatePooler pooler(weights, state);
  for (const CrossTable& table : layout.tables()) {
    if (!table.is_pair() || table.sides[0].is_slope == table.sides[1].is_slope) continue;
    const std::size_t slope = table.sides[0].is_slope ? 0 : 1;
    pooler.pool(choose_pool(list_cells(table, slope, state.moments), spec));
  }
}

}  // namespace hogwild::sgd
