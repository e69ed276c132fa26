#pragma once

// Measures how much each column of a table matters to a model.
//
// A row's score is the sum of one contribution per column. If a column is left out, other columns
// that are correlated with it can partly replace it. To allow for this, each contribution is
// regressed on all other contributions. A column's share of the importance is proportional to the
// variance that this regression leaves unexplained. For numeric columns and least squares, this is
// the increase in squared error when the column is removed. Duplicate columns would each get a
// share of 0, so they are removed together and reported as one entry.
//
// For losses other than least squares, a change in the score matters more for some rows than for
// others: a classifier's score can move from −10 to −40 without changing the prediction. Both the
// means and the covariances therefore weight each row and class by the curvature of the loss.
// Adding the same amount to the scores of all classes changes no prediction, and so does not count.
//
// Two simpler measures were rejected. The plain variance of a contribution would rank two nearly
// equal columns with opposite weights above all others. The covariance of a contribution with the
// score can be negative for a useful column. The plain variance is used only if there are too few
// rows for the regression.
//
// The covariances are summed over all partitions, because one node's rows may not be
// representative.
//
// An update cannot read the earlier rows. It averages their stored shares and the shares of the new
// rows, weighted by the rows. The difference between the mean contributions of both parts counts as
// variance too, so a column that is constant within each file, such as its month, gets a share.

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "sgd/job/explanation/term_means.hpp"
#include "sgd/job/run_spec.hpp"
#include "sgd/learn/metrics/evaluation_report.hpp"

namespace hogwild::sgd {

/// Returns how many rows to sample for the shares of `columns` columns in a model with `outputs`
/// scores. The sample has the `needed_rows` for a precise result, unless they would take over about
/// a second, and has more rows if these cost next to nothing.
[[nodiscard]] std::uint64_t choose_share_sample_size(std::uint64_t needed_rows, std::size_t columns,
                                                     std::size_t outputs);

/// Splits the scores of a model into the contributions of the columns.
class ColumnContributions {
 public:
  /// `weights` and `statistics` belong to the run `spec`. All arguments must outlive this object.
  /// If `statistics` is null, nothing is measured. Takes O(weights) time.
  ColumnContributions(const RunSpec& spec, const Weights& weights,
                      const TermStatistics* statistics);

  /// Returns the length of the moments array, or 0 if the run has fewer than two named columns.
  [[nodiscard]] std::size_t moment_count() const;
  /// Estimates the moments of the shuffled rows in `span` from a sample, and adds them to
  /// `moments`. The sample is spread over all rows of the run, regardless of how they are divided.
  /// REQUIRES: `rows` are loaded, and `moments` has moment_count() elements. `span_weight` is the
  /// total sample weight of the rows in `span`.
  void add_moments(const TrainingRows& rows, RowSpan span, double span_weight, unsigned threads,
                   std::span<double> moments) const;
  /// Returns the shares in descending order, or an empty vector if `moments` do not match this
  /// model. `feature_sums` is the total of MomentAccumulator::sums(), and `means` covers all rows
  /// so far. Only an update uses these two arguments.
  [[nodiscard]] std::vector<ColumnShare> compute_shares(std::span<const double> moments,
                                                        std::span<const float> feature_sums,
                                                        const RowMoments& means) const;

 private:
  [[nodiscard]] std::vector<double> compute_centring() const;
  [[nodiscard]] std::vector<double> measure_drift(std::span<const float> feature_sums,
                                                  const RowMoments& means,
                                                  std::span<const double> output_weights) const;
  [[nodiscard]] double find_cutoff(RowSpan span, double relative_weight) const;
  [[nodiscard]] std::vector<double> sum_sampled_rows(const TrainingRows& rows, RowSpan span,
                                                     double span_weight, RowSpan range) const;

  const RunSpec& spec_;
  const Weights& weights_;
  std::optional<RunTerms> run_terms_;
  /// Names of the measured columns. The last entry is empty, and represents all other columns.
  std::vector<std::string> names_;
  /// For each entry of names_, the corresponding term, if any.
  std::vector<std::optional<std::uint32_t>> terms_;
  /// For each feature index, the position of its column in names_.
  std::vector<std::uint32_t> feature_positions_;
  std::vector<std::uint32_t> term_positions_;  ///< For each term, its position in names_.
  std::vector<double> centring_;  ///< Added to the contributions; shape [outputs, columns].
  std::uint64_t stride_ = 0;      ///< About one in this many rows is sampled.
};

}  // namespace hogwild::sgd
