#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "sgd/learn/losses/loss.hpp"
#include "sgd/table/search/search_sample.hpp"

namespace hogwild::sgd {

/// Assigns each row of a SearchSample to one of `count` cells.
struct Cells {
  std::vector<std::uint16_t> of_row{};
  std::size_t count = 1;
};

/// The derivatives of the weighted loss of one row by one of its scores.
struct RowDerivatives {
  double gradient = 0.0;
  double curvature = 0.0;
};

/// A rough model of a SearchSample, whose residuals show which crosses the real model lacks.
///
/// A score is a sum of terms, each of which is a table of cells or a piecewise-linear curve. The
/// terms take their Newton steps in turn (backfitting; Hastie and Tibshirani 1990, chapter 6), and
/// each revises its own penalty by the evidence (MacKay 1992).
/// Thread safety: const members may be called concurrently.
class AdditiveModel {
 public:
  /// Creates a model that has only intercepts. `sample` must have a row, and must outlive it. Any
  /// `loss` for classes stands for the logistic loss, and the rarest of many classes count as one.
  AdditiveModel(const SearchSample& sample, Loss loss);

  /// Adds a term with a weight for each of the `cells`.
  void add_cells(Cells cells);
  /// Adds a curve of `numbers`, in which NaN is missing. REQUIRES: two or more ascending `knots`.
  void add_curve(std::span<const double> numbers, std::span<const double> knots);
  /// Updates all terms until the loss hardly falls. A sweep takes O(rows·terms·outputs) time.
  void fit();
  /// Updates only the term that was added last.
  void fit_last_term();

  [[nodiscard]] std::size_t output_count() const { return outputs_.size(); }
  /// Returns the derivatives of each row at the present scores of `output`.
  [[nodiscard]] std::span<const RowDerivatives> derivatives(std::size_t output) const {
    return outputs_[output].derivatives;
  }
  /// Returns the loss that stands for one nat. In a regression, it is the variance of the noise.
  [[nodiscard]] double dispersion() const { return dispersion_; }
  /// Returns the loss of all rows, without most of the part that outliers add to a robust loss.
  [[nodiscard]] double reducible_loss() const { return reducible_loss_; }

 private:
  struct Term {
    Cells cells;  ///< For a curve, the knot before the value of each row.
    /// For a curve, how far each row is on its way to the next knot. Missing values have a segment
    /// of their own after the last knot.
    std::vector<float> fractions{};
    std::vector<double> weights{};    ///< (outputs, cells)
    std::vector<double> penalties{};  ///< For each output.
  };
  /// The part of a numeric column that is orthogonal to the earlier ones, with the norm 1.
  struct Direction {
    std::vector<double> values{};
    bool is_contrast = false;  ///< True if it is only a small part of its column.
  };
  struct Output {
    std::vector<double> scores{};
    std::vector<double> odds{};  ///< e^score, if the outputs are those of a softmax.
    std::vector<RowDerivatives> derivatives{};
    double mean_curvature = 0.0;  ///< For one observation.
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
  std::vector<double> targets_;  ///< Numbers; ±1 for two classes; else the index of the output.
  double observations_ = 0.0;
  double min_dispersion_ = 0.0;
  // The fit.
  std::vector<Term> terms_;
  std::vector<Direction> directions_;
  std::vector<Output> outputs_;
  double dispersion_ = 0.0;
  double reducible_loss_ = 0.0;
};

}  // namespace hogwild::sgd
