#pragma once

// Measures how much each column of a table matters to a model.
//
// A row's score is the sum of one contribution per column. If a column is left out, the others make
// up for it as far as they are correlated with it. So a column's share is proportional to the
// variance of its contribution that a regression on the other contributions leaves unexplained. For
// numeric columns and least squares, that is the rise of the squared error without the column.
// Copies of a column would each get nothing, so they are left out together, and get one share.
//
// Under other losses, a change of the score matters more in some rows than in others: a
// classifier's score can move from −10 to −40 without changing a prediction. So each row and class
// is weighted by the curvature of the loss, in the means as well as in the covariances.
//
// The plain variance of a contribution would put two nearly equal columns with opposite weights
// above all others, and its covariance with the score can be negative for a useful column.
//
// The covariances are a sum over all partitions, because one node's rows may be unlike the rest.

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "sgd/job/explanation/term_means.hpp"
#include "sgd/job/run_spec.hpp"
#include "sgd/learn/metrics/evaluation_report.hpp"

namespace hogwild::sgd {

/// Splits the scores of a model into the contributions of the columns.
class ColumnContributions {
 public:
  /// `weights` and `statistics` are those of the run `spec`. All must outlive this object. Without
  /// `statistics`, it measures nothing. Takes O(weights) time.
  ColumnContributions(const RunSpec& spec, const Weights& weights,
                      const TermStatistics* statistics);

  /// Returns the number of sums in the moments, or 0 unless the run has two or more named columns.
  [[nodiscard]] std::size_t moment_count() const;
  /// Estimates the moments of the shuffled rows in `span` from a sample, and adds them to
  /// `moments`. All rows of the run together give one sample, however they are divided.
  /// REQUIRES: `rows` are loaded, and `moments` has moment_count() elements.
  /// `span_weight` is the total sample weight of the rows in `span`.
  void add_moments(const TrainingRows& rows, RowSpan span, double span_weight, unsigned threads,
                   std::span<double> moments) const;
  /// Returns the shares in descending order, or none if `moments` do not fit this model.
  [[nodiscard]] std::vector<ColumnShare> compute_shares(std::span<const double> moments) const;

 private:
  [[nodiscard]] double find_cutoff(RowSpan span, double relative_weight) const;
  [[nodiscard]] std::vector<double> sum_sampled_rows(const TrainingRows& rows, RowSpan span,
                                                     double span_weight, RowSpan range) const;

  const RunSpec& spec_;
  const Weights& weights_;
  std::optional<RunTerms> run_terms_;
  std::vector<std::string> names_;  ///< The measured columns. The last stands for all others.
  std::vector<std::optional<std::uint32_t>> terms_;  ///< For each of names_, its term if it is one.
  std::vector<std::uint32_t> feature_positions_;  ///< For each feature index, an index of names_.
  std::vector<std::uint32_t> term_positions_;     ///< For each term, an index of names_.
  std::uint64_t stride_ = 0;  ///< The number of rows for which one sampled row stands.
};

}  // namespace hogwild::sgd
