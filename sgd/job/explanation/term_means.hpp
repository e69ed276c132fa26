#pragma once

// sgd/job/explanation/ computes the statistics of the training rows that are needed to explain a
// model: the mean score of each column and cross (this file), and their importance
// (column_shares.hpp).
//
// The decomposition in sgd/model/decomposition.hpp uses these means to shift score between terms.
// They are computed and applied in three steps:
//
//   MomentAccumulator  sums the features, and the levels of each pair, over the training rows
//   measure_terms()    applies the final weights to the total, on one node
//   RunTerms           applies the result to the run's rows, for the shares and the test metrics
//
// The moments do not depend on the weights. A model can therefore store them in its TrainingState,
// which lets an update centre its new weights on the earlier rows as well as the new rows.

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "sgd/job/run_spec.hpp"
#include "sgd/learn/metrics/evaluation_report.hpp"
#include "sgd/model/decomposition.hpp"
#include "sgd/rows/training/feature_index.hpp"

namespace hogwild::sgd {

/// Converts the standardized rows of a run to DecodedRows.
/// Thread safety: read() may be called concurrently with separate buffers.
class RunRowDecoder {
 public:
  /// The result of read(), and its working memory.
  struct Buffer {
    DecodedRow row;
    std::vector<float> centred_values{};
  };

  /// Creates a decoder. Features whose indices are listed in `unseen` are ignored. Takes
  /// O(features) time and memory.
  RunRowDecoder(const RunConstants& constants, const TermLayout& layout,
                std::span<const std::uint32_t> unseen = {});

  /// Sets buffer.row to the values of `row`, with the run's standardization undone.
  void read(const TrainingRows& rows, std::uint64_t row, Buffer& buffer) const;

 private:
  enum class Use : std::uint8_t { kIgnored, kScaled, kCentred };

  const RunConstants& constants_;
  std::vector<FeatureOrigin> origins_;  ///< The origin of each feature, by feature index.
  std::vector<Use> uses_;               ///< How each feature is decoded, by feature index.
  std::vector<std::uint32_t> centred_;  ///< The sorted indices of the features with Use::kCentred.
};

/// Accumulates the total sample weight, the sums of the standardized features, and the moments of
/// the pairs, in this order.
/// Thread safety: not thread-safe.
class MomentAccumulator {
 public:
  /// `spec` must have a recipe, and must outlive this object.
  explicit MomentAccumulator(const RunSpec& spec);

  /// Returns the size of sums() for `spec`.
  [[nodiscard]] static std::size_t count_sums(const RunSpec& spec);

  /// Adds the loaded `rows` in `span`. The result does not depend on `threads`.
  void add(const TrainingRows& rows, RowSpan span, unsigned threads);
  [[nodiscard]] std::vector<float> sums() const;

 private:
  void index_cells(const RunConstants& constants);
  void add_features(const TrainingRows& rows, RowSpan span, std::span<double> sums) const;
  void add_pairs(const TrainingRows& rows, RowSpan span, std::span<double> sums) const;
  void add_decoded_row(const DecodedRow& row, double sample_weight, std::span<double> sums) const;

  TermLayout layout_;
  std::optional<RunRowDecoder> decoder_;  ///< Set only if the term layout contains pairs.
  std::size_t pair_count_ = 0;
  /// One flag per feature index. The flag is 1 if the feature is a cell in the cross of two
  /// indicators.
  std::vector<std::uint8_t> is_cell_;
  /// For each cell flagged in is_cell_, the indices of the moments that rows in that cell
  /// contribute to.
  std::vector<std::array<std::uint32_t, 4>> cell_moments_;
  std::vector<double> sums_;
};

/// Returns the term statistics for the model with these `weights`, except for the column shares.
/// `sums` is the total of MomentAccumulator::sums() over all partitions of the run `spec`.
[[nodiscard]] TermStatistics measure_terms(const RunSpec& spec, const Weights& weights,
                                           std::span<const float> sums);

/// Presents the weights of a run as the sum of its terms, as ModelTerms does for a saved model.
/// Thread safety: all methods are const, and may be called concurrently.
class RunTerms {
 public:
  /// Term number for a hashed feature whose name is unknown, for example because the rows are
  /// divided among nodes.
  static constexpr std::uint32_t kUnknownTerm = ~std::uint32_t{0};

  /// All arguments must outlive this object. REQUIRES: `spec` has a recipe.
  RunTerms(const RunSpec& spec, const Weights& weights, const TermStatistics& statistics);
  RunTerms(const RunTerms&) = delete;  // The decomposition refers to this object.

  [[nodiscard]] const TermLayout& layout() const { return layout_; }
  /// Returns the term of each feature index.
  [[nodiscard]] std::vector<std::uint32_t> list_feature_terms() const;

  /// Applies Decomposition::impute() to the loaded `rows` in `span`, and adds the results to
  /// `scores`, which has the shape [rows, outputs].
  void impute(const TrainingRows& rows, RowSpan span, std::span<double> scores) const;
  /// Calls Decomposition::list_means().
  void list_means(const Decomposition::Sink& add) const { decomposition_.list_means(add); }
  /// Calls Decomposition::move_effects() for `row`.
  void move_effects(const TrainingRows& rows, std::uint64_t row, RunRowDecoder::Buffer& buffer,
                    const Decomposition::Sink& add) const;

 private:
  [[nodiscard]] double find_weight(std::uint32_t feature, std::size_t output) const;

  const RunSpec& spec_;
  const Weights& weights_;
  const TermLayout layout_{*spec_.recipe};
  /// Maps feature ids to indices. Empty if the model has neither crosses nor sparse columns.
  FeatureIndex index_;
  const Decomposition decomposition_;
  /// The row decoder. Unset if neither impute() nor move_effects() has any work to do.
  std::optional<RunRowDecoder> decoder_;
};

}  // namespace hogwild::sgd
