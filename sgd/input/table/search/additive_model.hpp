#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "sgd/input/table/search/search_sample.hpp"
#include "sgd/learn/losses/loss.hpp"

namespace hogwild::sgd {

/// Assigns each row of a SearchSample to one of `count` cells.
struct Cells {
  std::vector<std::uint16_t> of_row{};
  std::size_t count = 1;
};

/// The derivatives of one row's weighted loss with respect to one of its scores.
struct RowDerivatives {
  double gradient = 0.0;
  double curvature = 0.0;
};

/// An approximate model of a SearchSample. Its residuals show which crosses would improve the real
/// model.
///
/// A score is a sum of terms, each of which is a table of cells or a piecewise-linear curve. The
/// terms are updated in turn with Newton steps (backfitting; Hastie and Tibshirani 1990, chapter
/// 6), and each term's penalty is tuned by evidence maximization (MacKay 1992).
/// Thread safety: const members may be called concurrently.
class AdditiveModel {
 public:
  /// Creates an intercept-only model. `sample` must not be empty, and must outlive the model. Any
  /// classification `loss` is replaced by the logistic loss. If there are many classes, the rarest
  /// are merged into one.
  AdditiveModel(const SearchSample& sample, Loss loss);

  /// Adds a term with a weight for each of the `cells`.
  void add_cells(Cells cells);
  /// Adds a curve over `numbers`, where NaN means missing.
  /// REQUIRES: there are at least two `knots`, in ascending order.
  void add_curve(std::span<const double> numbers, std::span<const double> knots);
  /// Updates all terms repeatedly until the loss converges. Each sweep takes O(rows·terms·outputs)
  /// time.
  void fit();
  /// Updates only the term that was added last.
  void fit_last_term();

  [[nodiscard]] std::size_t output_count() const { return outputs_.size(); }
  /// Returns each row's derivatives at the current scores of `output`.
  [[nodiscard]] std::span<const RowDerivatives> derivatives(std::size_t output) const {
    return outputs_[output].derivatives;
  }
  /// Returns the amount of loss that corresponds to one nat. For regression, this is the noise
  /// variance.
  [[nodiscard]] double dispersion() const { return dispersion_; }
  /// Returns the total loss over all rows. For a robust loss, most of the outliers' contribution is
  /// excluded.
  [[nodiscard]] double reducible_loss() const { return reducible_loss_; }

 private:
  struct Term {
    Cells cells;  ///< For a curve, the index of the knot preceding each row's value.
    /// For a curve, each row's fractional position between its knot and the next. Missing values
    /// have their own segment after the last knot.
    std::vector<float> fractions{};
    std::vector<double> weights{};    ///< The weights, with shape (outputs, cells).
    std::vector<double> penalties{};  ///< The penalty for each output.
  };
  /// The component of a numeric column that is orthogonal to the earlier columns, scaled to unit
  /// norm.
  struct Direction {
    std::vector<double> values{};
    /// True if this component accounts for only a small fraction of the column's sum of squares.
    bool is_contrast = false;
  };
  struct Output {
    std::vector<double> scores{};
    std::vector<double> odds{};  ///< e^score, if the model uses a softmax.
    std::vector<RowDerivatives> derivatives{};
    double mean_curvature = 0.0;  ///< Mean curvature per observation.
  };

  void add_term(Term term);
  void add_direction(std::span<const double> numbers);
  void sweep(std::span<Term> terms);
  void update_intercept(Output& output);
  void update_contrasts(Output& output);
  void update_cells(Term& term, std::size_t output);
  void update_curve(Term& term, std::size_t output);
  [[nodiscard]] double revise_penalty(double effective_weights, double squares,
                                      const Output& output) const;
  double differentiate(std::size_t output);
  [[nodiscard]] double estimate_robust_width() const;
  void update_derivatives_and_dispersion();

  // Fixed after construction.
  const SearchSample& sample_;
  Loss loss_;
  /// The target of each row. It is the label for regression, ±1 for two classes, and the output
  /// index for more than two classes.
  std::vector<double> targets_;
  double observations_ = 0.0;
  double min_dispersion_ = 0.0;
  // The fitted state.
  std::vector<Term> terms_;
  std::vector<Direction> directions_;
  std::vector<Output> outputs_;
  double dispersion_ = 0.0;
  double reducible_loss_ = 0.0;
};

}  // namespace hogwild::sgd
