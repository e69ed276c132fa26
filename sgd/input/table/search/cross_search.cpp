#include "sgd/input/table/search/cross_search.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <limits>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "sgd/input/table/search/cell_gain.hpp"

namespace hogwild::sgd {
namespace {

// Unless a derivation is given, the thresholds in this file are heuristics. Looser thresholds find
// weaker effects, but take longer and admit more noise. `bench trees` measures the result on real
// tables.

/// A reader can still look at the charts of this many crosses.
constexpr std::size_t kMaxChosenCrosses = 16;

// A cross must pass three thresholds. Test: test_noise_gets_no_term.
/// Even among a few thousand candidates, a gain of this many nats rarely occurs by chance.
constexpr double kMinCrossGainNats = 6.0;
/// A smaller share of the loss is not worth a term.
constexpr double kMinCrossGainShare = 0.002;
/// A few outliers in one cell rarely reach this z-score.
constexpr double kMinCrossSignificance = 3.5;

// These limits bound the time. All pairs of kMaxPairedAxes axes are scored with coarse bins, and
// the best kMaxRefinedPairs pairs also with other bins.
constexpr std::size_t kMaxPairedAxes = 48;
constexpr std::size_t kMaxRefinedPairs = 40;
constexpr unsigned kMaxPairBins = 64;
constexpr std::size_t kMaxCandidateCells = 20'000;

/// A factor, with its level in each row of the sample.
struct SampledFactor {
  Factor factor;
  Cells cells;
};

/// A cross that may be chosen.
struct CrossCandidate {
  std::vector<const SampledFactor*> factors;
  double gain = 0.0;  ///< The latest estimate. Adding other crosses rarely increases it.

  [[nodiscard]] std::size_t count_cells() const {
    return factors[0]->cells.count * (factors.size() > 1 ? factors[1]->cells.count : 1);
  }
  [[nodiscard]] Cells make_cells() const {
    return factors.size() > 1 ? combine_cells(factors[0]->cells, factors[1]->cells)
                              : factors[0]->cells;
  }
  /// Returns the column and the lane of each factor. Only one cross of the same axes is chosen.
  [[nodiscard]] std::set<std::pair<std::size_t, std::size_t>> list_axes() const {
    std::set<std::pair<std::size_t, std::size_t>> axes;
    for (const SampledFactor* each : factors) {
      axes.emplace(each->factor.column, each->factor.find_lane());
    }
    return axes;
  }
};

using CrossCandidates = std::vector<CrossCandidate>;

/// Tests whether a cross owes its gain to consecutive rows that are alike, as in a time series.
///
/// The search assumes independent rows. If neighbours have similar residuals and also share the
/// cells of a cross, they confirm each other, and the cross looks useful although it fits noise.
/// Tests: test_rows_in_time_order_get_a_warning, test_sorting_independent_rows_causes_no_warning.
class NeighbourTest {
 public:
  /// `model` must be fitted to `sample` without the cross. Both must outlive this object.
  NeighbourTest(const SearchSample& sample, const AdditiveModel& model)
      : sample_(sample), model_(model) {}

  /// Returns true if the similarity of neighbours explains the `gain` of the cross with `cells`.
  [[nodiscard]] bool explains_gain(const Cells& cells, double gain) const {
    constexpr double kMinCellSimilarity = 0.3;
    constexpr double kMinResidualSimilarity = 0.1;
    constexpr double kMaxShareAcrossBlocks = 0.2;

    const auto compare_cells = [&](std::size_t a, std::size_t b) {
      return cells.of_row[a] == cells.of_row[b] ? 0.0 : 1.0;
    };
    const auto compare_residuals = [&](std::size_t a, std::size_t b) {
      double squares = 0.0;
      for (std::size_t output = 0; output < model_.output_count(); ++output) {
        const auto derivatives = model_.derivatives(output);
        const double difference = derivatives[a].gradient - derivatives[b].gradient;
        squares += difference * difference;
      }
      return squares;
    };
    return measure_similarity(compare_cells) > kMinCellSimilarity &&
           measure_similarity(compare_residuals) > kMinResidualSimilarity &&
           estimate_gain_across_blocks(cells) < kMaxShareAcrossBlocks * gain;
  }

 private:
  /// The number of blocks of consecutive rows, which the warning also recommends.
  static constexpr std::size_t kBlocks = 50;

  /// Returns the gain that remains if each block counts as one observation.
  [[nodiscard]] double estimate_gain_across_blocks(const Cells& cells) const {
    SearchSample blocks{.labels = sample_.labels,
                        .sample_weights = sample_.sample_weights,
                        .has_frequencies = sample_.has_frequencies};
    for (std::size_t block = 0; block <= kBlocks; ++block) {
      blocks.unit_starts.push_back(block * sample_.row_count() / kBlocks);
    }
    return GainEstimator(model_, blocks).estimate_gain(cells);
  }

  /// Returns 1 − (mean `distance` of neighbours)/(mean `distance` of rows one block apart), or 0 if
  /// chance can explain that value. For squared differences, it estimates the autocorrelation at
  /// lag 1. Unlike a comparison with random rows, it stays small if rows are sorted by their label.
  [[nodiscard]] double measure_similarity(const auto& distance) const {
    constexpr double kMinStandardErrors = 4;
    constexpr std::size_t kMinFarLag = 10;

    // Only rows outside of groups are still in input order. The search allows for groups already.
    const std::size_t rows = sample_.unit_starts.front();
    const std::size_t far_lag = std::max(kMinFarLag, rows / kBlocks);
    double near = 0.0;
    double far = 0.0;
    for (std::size_t row = 0; row + far_lag < rows; ++row) {
      near += distance(row, row + 1);
      far += distance(row, row + far_lag);
    }
    if (!(far > 0.0)) return 0.0;

    const double similarity = 1.0 - near / far;
    const double standard_error = std::sqrt(2.0 / static_cast<double>(rows));
    return similarity > kMinStandardErrors * standard_error ? similarity : 0.0;
  }

  const SearchSample& sample_;
  const AdditiveModel& model_;
};

/// One call of search_crosses(). An *axis* is a column, or one of kCalendarParts of a date.
class CrossSearch {
 public:
  CrossSearch(const SearchSample& sample, const Recipe& recipe,
              std::span<const ColumnSample> columns, Loss loss, unsigned threads)
      : sample_(sample),
        recipe_(recipe),
        columns_(columns),
        threads_(threads),
        model_(sample, loss) {}

  /// Returns the chosen crosses. Each round refits the model, and chooses among new candidates.
  ChosenCrosses run() && {
    add_given_terms(/*has_curves=*/true);
    while (chosen_.size() < kMaxChosenCrosses) {
      fit_model();
      const bool needs_new_round = choose_among(list_candidates());
      if (!needs_new_round) break;
    }
    return {std::move(chosen_), may_memorize_neighbours_};
  }

  /// Estimates how nonlinear the columns with a curve are. Fits straight lines, and returns the
  /// nats that a step function of each column would gain, summed over the columns.
  double estimate_gain_of_bends() && {
    add_given_terms(/*has_curves=*/false);
    fit_model();

    double total = 0.0;
    for (std::size_t column = 0; column < columns_.size(); ++column) {
      if (recipe_.columns[column].list_knots().empty()) continue;
      double best = 0.0;
      for (const unsigned bins : {4U, 8U, 16U}) {
        best = std::max(best, estimate_gain({{get_factor(column, FactorView::kBins, bins)}}));
      }
      total += best;
    }
    return total / model_.dispersion();
  }

  /// Returns the fitted model of the columns and the given crosses.
  AdditiveModel fit_given_terms(bool has_curves) && {
    add_given_terms(has_curves);
    model_.fit();
    return std::move(model_);
  }

 private:
  // ── Factors ──

  /// Returns the factor with this `view` of `column`. It is fitted on first use, and then cached.
  const SampledFactor* get_factor(std::size_t column, FactorView view, std::size_t bins = 0) {
    // More bins than values would change only the name.
    if (const std::size_t values = columns_[column].histogram.size(); values <= kMaxPairBins) {
      bins = std::min(bins, std::max<std::size_t>(2, values));
    }

    const auto [found, is_new] = factors_.try_emplace({column, view, bins});
    if (is_new) {
      auto& [factor, cells] = found->second;
      factor = {column, view, static_cast<unsigned>(bins)};
      factor.fit(columns_[column]);
      cells = assign_cells(factor, recipe_.columns[column], sample_);
    }
    return &found->second;
  }

  /// Returns the factor of the same column with `bins` bins, or `sampled` itself if it has no bins.
  const SampledFactor* rebin(const SampledFactor* sampled, unsigned bins) {
    const Factor& factor = sampled->factor;
    return factor.view == FactorView::kBins ? get_factor(factor.column, factor.view, bins)
                                            : sampled;
  }

  // ── The terms that the real model has anyway ──

  /// Adds all columns and the crosses of --cross to the model.
  void add_given_terms(bool has_curves) {
    for (std::size_t i = 0; i < recipe_.columns.size(); ++i) add_column(i, has_curves);
    // The model is not fitted yet, so this keeps the axes that say most on their own.
    if (axes_.size() > kMaxPairedAxes) keep_best(kMaxPairedAxes, axes_);
    for (const Cross& cross : recipe_.crosses) add_given_cross(cross);
  }

  void fit_model() {
    model_.fit();
    estimator_ = {model_, sample_};
  }

  /// Adds the effect of `column` alone to the model. Also adds its axes, which are the groupings of
  /// rows (by category, bin, weekday, …) that the search may pair into crosses. Without
  /// `has_curves`, a number gets a straight line.
  void add_column(std::size_t column, bool has_curves) {
    // lanes[0] has each row's number or category index. Only dates have additional lanes.
    const auto& lanes = sample_.positions[column];
    if (lanes.empty()) return;  // The column cannot be crossed.

    // Categories, and numbers with at most two values, get a weight for each value.
    const Column& source = recipe_.columns[column];
    const ValueSketch& histogram = columns_[column].histogram;
    if (source.scale() == nullptr) {
      add_indicators(get_factor(column, FactorView::kWhole));
      return;
    }
    if (histogram.size() <= 2 && source.traits().is_quantity) {
      add_indicators(get_factor(column, FactorView::kValues));
      return;
    }
    if (histogram.size() < 2) return;  // A constant date has no effect.

    // Other numbers and dates get a curve or a line, and are paired by their bins.
    model_.add_curve(lanes[0], choose_knots(column, has_curves));
    constexpr std::size_t kRowsForFineBins = 2'000;
    const std::size_t bins = sample_.row_count() < kRowsForFineBins ? 4 : 8;
    axes_.push_back({{get_factor(column, FactorView::kBins, bins)}});

    // A date also has an hour, a weekday and a month.
    for (std::size_t lane = 1; lane < lanes.size(); ++lane) {
      add_indicators(get_factor(column, kCalendarViews[lane - 1]));
    }
  }

  /// Returns the knots of a numeric or date `column`. Two knots make a straight line.
  [[nodiscard]] std::vector<double> choose_knots(std::size_t column, bool has_curves) const {
    const ValueSketch& histogram = columns_[column].histogram;
    const bool is_date = !recipe_.columns[column].traits().is_quantity;
    if (is_date) return {histogram.front().value, histogram.back().value};

    std::vector<double> knots;
    for (const WeightedValue quantile : columns_[column].quantiles) knots.push_back(quantile.value);
    if (has_curves && !knots.empty()) return knots;

    // The line must span all values, but the histogram may have merged the end of a long tail.
    NumberRange range = NumberStats::measure(sample_.positions[column][0]).range;
    range.merge({histogram.front().value, histogram.back().value});
    return {range.min, range.max};
  }

  /// Adds a weight for each level of `factor`, and makes it an axis, unless all rows have one
  /// level.
  void add_indicators(const SampledFactor* factor) {
    const std::vector<std::uint16_t>& cells = factor->cells.of_row;
    if (std::ranges::count(cells, cells.front()) == std::ssize(cells)) return;
    model_.add_cells(factor->cells);
    axes_.push_back({{factor}});
  }

  /// Adds a cross of --cross, and excludes its axes from the search. A cross with a slope is
  /// skipped, because the rough model has no such term.
  void add_given_cross(const Cross& cross) {
    CrossCandidate given{};
    for (const Factor& factor : cross.factors) {
      if (factor.has_slope(recipe_.columns[factor.column])) return;
      given.factors.push_back(get_factor(factor.column, factor.view, factor.max_bins));
    }
    taken_.insert(given.list_axes());
    if (given.count_cells() <= kMaxCandidateCells) model_.add_cells(given.make_cells());
  }

  // ── Candidates ──

  /// Returns the gain of `candidate`, or −∞ if it has too many cells or its axes have a cross
  /// already.
  [[nodiscard]] double estimate_gain(const CrossCandidate& candidate) const {
    constexpr std::size_t kMaxCellsPerRow = 4;
    const std::size_t limit = std::min(kMaxCandidateCells, kMaxCellsPerRow * sample_.row_count());
    if (candidate.count_cells() > limit || taken_.contains(candidate.list_axes())) {
      return -std::numeric_limits<double>::infinity();
    }
    return estimator_.estimate_gain(candidate.make_cells());
  }

  /// Estimates the gains of the `candidates`, and keeps up to `count` of them, the best first.
  void keep_best(std::size_t count, CrossCandidates& candidates) const {
    parallel_for(candidates.size(), threads_,
                 [&](std::size_t i) { candidates[i].gain = estimate_gain(candidates[i]); });
    std::ranges::stable_sort(candidates, std::greater(), &CrossCandidate::gain);
    candidates.resize(std::min(count, candidates.size()));
  }

  /// Returns the candidates with a single factor, which resolve a number more finely than its
  /// curve: by many bins, or by a weight for each value, in case the numbers are codes.
  CrossCandidates list_single_candidates() {
    CrossCandidates singles;
    for (const CrossCandidate& axis : axes_) {
      const Factor& factor = axis.factors[0]->factor;
      const ColumnSample& column = columns_[factor.column];
      const bool has_more_values_than_knots = column.histogram.size() > column.quantiles.size();
      if (factor.view != FactorView::kBins || !has_more_values_than_knots) continue;

      const std::size_t values = column.frequent_values.size();
      const bool do_values_repeat = values > 0 && 2 * values <= sample_.row_count();
      if (do_values_repeat) {
        singles.push_back({{get_factor(factor.column, FactorView::kValues)}});
      }
      singles.push_back({{rebin(axis.factors[0], kMaxPairBins)}});
    }
    return singles;
  }

  /// Returns the crosses worth trying next, sorted by their gain: the estimated fall of the loss.
  /// An axis is a column, or a part of a date such as its weekday. Its only factor divides the rows
  /// by category or by bin.
  CrossCandidates list_candidates() {
    // Score all pairs of axes with coarse bins.
    CrossCandidates pairs;
    for (std::size_t a = 0; a < axes_.size(); ++a) {
      for (std::size_t b = a + 1; b < axes_.size(); ++b) {
        pairs.push_back({{axes_[a].factors[0], axes_[b].factors[0]}});
      }
    }
    keep_best(kMaxRefinedPairs, pairs);

    // Try the best pairs with several numbers of bins. Factors without bins give duplicates.
    constexpr std::array<std::array<unsigned, 2>, 5> kGrids{
        {{4, 4}, {8, 8}, {32, 32}, {2, 16}, {16, 2}}};
    CrossCandidates all = list_single_candidates();
    for (const CrossCandidate& pair : pairs) {
      for (const auto [first, second] : kGrids) {
        const std::vector factors{rebin(pair.factors[0], first), rebin(pair.factors[1], second)};
        if (std::ranges::count(all, factors, &CrossCandidate::factors) == 0) {
          all.push_back({factors});
        }
      }
    }

    keep_best(all.size(), all);  // Estimates the gains and sorts, without a limit on the number.
    return all;
  }

  /// Halves or doubles the bins of each factor of `best` as long as that raises its gain.
  CrossCandidate refine_bins(CrossCandidate best) {
    const unsigned max_bins = best.factors.size() == 1 ? kMaxBins : kMaxPairBins;
    while (true) {
      CrossCandidates neighbours;
      for (std::size_t i = 0; i < best.factors.size(); ++i) {
        const unsigned bins = std::bit_ceil(best.factors[i]->factor.max_bins);
        for (const unsigned other : {bins / 2, bins * 2}) {
          const SampledFactor* const factor =
              rebin(best.factors[i], std::clamp(other, 2U, max_bins));
          if (factor == best.factors[i]) continue;
          CrossCandidate& neighbour = neighbours.emplace_back(best);
          neighbour.factors[i] = factor;
        }
      }

      keep_best(1, neighbours);
      if (neighbours.empty() || neighbours[0].gain <= best.gain) return best;
      best = neighbours[0];
    }
  }

  // ── Choosing ──

  /// Adds the best `candidates` to the model, one at a time, while they gain enough. Returns true
  /// if the search should refit the model and go on with new candidates, and false if it is done.
  bool choose_among(CrossCandidates candidates) {
    // While a strong cross is missing, it hides weak crosses and acts as noise for the other terms.
    // A new round therefore starts once the loss has fallen by a fifth.
    const double loss_for_new_round = 0.8 * model_.reducible_loss();
    while (!candidates.empty() && chosen_.size() < kMaxChosenCrosses) {
      const auto leader = std::ranges::max_element(candidates, {}, &CrossCandidate::gain);
      // A gain is an estimated fall of the loss. It must stand out from the noise (the dispersion),
      // and also be a noticeable fraction of the remaining loss.
      const double min_gain = std::max(kMinCrossGainNats * model_.dispersion(),
                                       kMinCrossGainShare * model_.reducible_loss());
      if (!(leader->gain > min_gain)) break;

      // Gains rarely rise as crosses are added, so only the leader needs a new estimate. If it
      // still leads, it is the best candidate (the lazy greedy algorithm; Minoux 1978).
      leader->gain = estimate_gain(*leader);
      if (leader->gain <= min_gain ||
          leader != std::ranges::max_element(candidates, {}, &CrossCandidate::gain)) {
        continue;
      }

      if (estimator_.measure_significance(leader->make_cells()) >= kMinCrossSignificance) {
        const CrossCandidate best = refine_bins(*leader);
        // If separate terms for its two columns explain the gain, try_singles_instead_of() adds
        // these to the model instead, and the pair waits for the next round.
        if (best.factors.size() == 2 && try_singles_instead_of(best)) return true;
        choose(best);
      }
      if (model_.reducible_loss() < loss_for_new_round) return true;
      candidates.erase(leader);
    }
    return false;
  }

  /// Returns the best single candidate of each number in `pair`, if it gains more than chance does.
  CrossCandidates list_singles_of(const CrossCandidate& pair) {
    CrossCandidates best;
    for (const auto& axis : pair.list_axes()) {
      CrossCandidates own = list_single_candidates();
      std::erase_if(own,
                    [&](const CrossCandidate& each) { return !each.list_axes().contains(axis); });
      keep_best(1, own);
      if (!own.empty() && own[0].gain > kMinCrossGainNats / 2 * model_.dispersion()) {
        best.push_back(refine_bins(own[0]));
      }
    }
    return best;
  }

  /// Chooses the single candidates of the columns of `pair` and returns true, if together they gain
  /// about as much as the pair. The next round then scores the pair again.
  ///
  /// A pair picks up what the curves of both columns have missed. It therefore beats each single
  /// candidate even if the columns do not interact. Test: test_additive_codes_get_no_pair.
  bool try_singles_instead_of(const CrossCandidate& pair) {
    constexpr double kMinShareOfPair = 0.85;  // It would be 1 if the gains were exact.
    const CrossCandidates singles = list_singles_of(pair);
    double gain = 0.0;
    for (const CrossCandidate& single : singles) gain += single.gain;
    if (gain < kMinShareOfPair * pair.gain) return false;

    for (const CrossCandidate& single : singles) {
      if (chosen_.size() < kMaxChosenCrosses) choose(single);
    }
    return true;
  }

  /// Adds `candidate` to the result, and fits its weights so that later gains account for it.
  void choose(const CrossCandidate& candidate) {
    Cross& cross = chosen_.emplace_back();
    for (const SampledFactor* each : candidate.factors) cross.factors.push_back(each->factor);
    taken_.insert(candidate.list_axes());

    // These numbers are codes, whose bins mean nothing. Let the next round pair their values too.
    if (cross.factors.size() == 1 && cross.factors[0].view == FactorView::kValues) {
      axes_.push_back(candidate);
    }

    Cells cells = candidate.make_cells();
    if (!may_memorize_neighbours_) {
      may_memorize_neighbours_ =
          NeighbourTest(sample_, model_).explains_gain(cells, candidate.gain);
    }
    model_.add_cells(std::move(cells));
    model_.fit_last_term();
    estimator_ = {model_, sample_};
  }

  // Fixed after construction.
  const SearchSample& sample_;
  const Recipe& recipe_;
  std::span<const ColumnSample> columns_;
  unsigned threads_;
  /// All factors so far, by their column, view and bins.
  std::map<std::tuple<std::size_t, FactorView, std::size_t>, SampledFactor> factors_;
  CrossCandidates axes_;  ///< One coarse factor per axis, by which its pairs are first scored.
  // The progress.
  AdditiveModel model_;
  GainEstimator estimator_{model_, sample_};
  std::set<std::set<std::pair<std::size_t, std::size_t>>> taken_;  ///< The axes of each cross.
  std::vector<Cross> chosen_;
  bool may_memorize_neighbours_ = false;  ///< See ChosenCrosses.
};

/// Returns the cross-validated sum of squared residuals of an AdditiveModel of the recipe's
/// columns. Numbers get piecewise-linear curves if `has_curves`, and otherwise straight lines.
double cross_validate_terms(const SearchSample& sample, const Recipe& recipe,
                            std::span<const ColumnSample> columns, Loss loss, bool has_curves) {
  constexpr std::size_t kFolds = 5;
  // A held-out row stays in the sample, with its sample weight multiplied by this factor. It then
  // has no influence on the fit, but its gradient still shows its residual.
  constexpr double kHeldOutFactor = 0x1p-30;

  double squares = 0.0;
  SearchSample reweighted = sample;
  for (std::size_t fold = 0; fold < kFolds; ++fold) {
    reweighted.sample_weights = sample.sample_weights;
    for (std::size_t row = fold; row < sample.row_count(); row += kFolds) {
      reweighted.sample_weights[row] *= kHeldOutFactor;
    }

    const AdditiveModel model =
        CrossSearch(reweighted, recipe, columns, loss, /*threads=*/1).fit_given_terms(has_curves);
    for (std::size_t output = 0; output < model.output_count(); ++output) {
      for (std::size_t row = fold; row < sample.row_count(); row += kFolds) {
        const double residual =
            model.derivatives(output)[row].gradient / reweighted.sample_weights[row];
        squares += sample.sample_weights[row] * residual * residual;
      }
    }
  }
  return squares;
}

}  // namespace

ChosenCrosses search_crosses(const SearchSample& sample, const Recipe& recipe,
                             std::span<const ColumnSample> columns, Loss loss, unsigned threads) {
  if (sample.row_count() == 0) return {};
  return CrossSearch(sample, recipe, columns, loss, threads).run();
}

// Real effects are rarely linear, but a small sample can hide the nonlinearity. Curves are
// therefore only dropped if the table is small, shows no curvature, and is clearly better fitted by
// lines in cross-validation.
// Test: test_few_rows_of_straight_effects_lose_little.
bool are_curves_worthwhile(const SearchSample& sample, const Recipe& recipe,
                           std::span<const ColumnSample> columns, Loss loss) {
  // A needless curve costs about one nat in total. Over 50 rows, that is 2 % of the RMSE.
  constexpr std::ptrdiff_t kRowsPerHarmlessCurve = 50;
  // A curve also clamps new values to the training range, which fewer rows than this cover poorly.
  constexpr std::ptrdiff_t kRowsForWholeRange = 2000;
  const auto curves = std::ranges::count_if(
      recipe.columns, [](const Column& column) { return !column.list_knots().empty(); });
  const bool is_small =
      std::ssize(sample.labels) < std::max(kRowsForWholeRange, kRowsPerHarmlessCurve * curves);
  if (!is_small || curves == 0 || sample.labels.empty()) return true;

  // Estimate how much log-likelihood (in nats) step functions add to a model of straight lines. To
  // pay off, curves must gain one nat each. The steps find about half of a curve's gain, and about
  // one nat in total by chance.
  const double gain =
      CrossSearch(sample, recipe, columns, loss, /*threads=*/1).estimate_gain_of_bends();
  if (gain > 1.0 + static_cast<double>(curves) / 2) return true;

  // A curve also tames the tail of a skewed column, which only shows in the errors on held-out
  // rows. The curves in this trial model do not have the separate linear weight that they have in
  // real training, so the lines must win by a clear margin.
  constexpr double kHandicapOfRoughCurves = 1.25;
  const double with_curves =
      cross_validate_terms(sample, recipe, columns, loss, /*has_curves=*/true);
  const double with_lines =
      cross_validate_terms(sample, recipe, columns, loss, /*has_curves=*/false);
  return with_curves < kHandicapOfRoughCurves * with_lines;
}

}  // namespace hogwild::sgd
