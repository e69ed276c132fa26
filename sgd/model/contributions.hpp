#pragma once

#include <cstddef>
#include <expected>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "sgd/model/decomposition.hpp"
#include "sgd/model/model_file.hpp"
#include "sgd/rows/dataset/row_batch.hpp"
#include "sgd/rows/training/feature_index.hpp"

namespace hogwild::sgd {

/// Returns an error message if `model` has no recipe, which is required to compute contributions.
[[nodiscard]] std::expected<void, std::string> validate_contribution_support(
    const LinearModel& model);

/// Some distinct outputs of a model, or nullopt for all.
using OutputSelection = std::optional<std::span<const std::uint32_t>>;

/// Splits a model's scores into per-term contributions; see decomposition.hpp. The model must have
/// a recipe.
///
/// A row's score is the sum of its *contributions*, in this order: one for each column that has
/// features, one for each pair, the reduction by LinearModel::max_rate (if it is set), the
/// logarithm of the exposure (if the recipe has an exposure), and the intercept. Thread safety: all
/// methods are const, and may be called concurrently with separate `scratch`.
class ModelTerms {
 public:
  /// `index` must be built from the features of `model`. Both arguments must outlive this object.
  ModelTerms(const LinearModel& model, const FeatureIndex& index);
  ModelTerms(const ModelTerms&) = delete;  // The decomposition refers to this object.

  [[nodiscard]] const TermLayout& layout() const { return layout_; }
  [[nodiscard]] const Decomposition& decomposition() const { return decomposition_; }
  /// Returns the names of the contributions, which are unique.
  [[nodiscard]] const std::vector<std::string>& names() const { return names_; }
  /// Returns the index in names() of the contribution of `term`, which must have features.
  [[nodiscard]] std::size_t find_contribution(std::size_t term) const { return positions_[term]; }
  /// Returns the weight of `feature` for `output`, or 0 if it has none.
  [[nodiscard]] double find_weight(std::uint32_t feature, std::size_t output) const;
  /// Returns true if `feature` occurred in training.
  [[nodiscard]] bool is_known(std::uint32_t feature) const;

  /// Adds the result of Decomposition::impute() for `row` to its `scores`, one per output.
  void impute(const RowMatrix& rows, std::size_t row, DecodedRow& scratch,
              std::span<double> scores) const;
  /// Computes the contributions of `row` and writes them to `contributions`, in row-major order
  /// with shape [outputs, names]. If some outputs are `selected`, the other rows are arbitrary.
  /// REQUIRES: RowBatch::term_entries is filled in for `rows`, because the term of a hashed feature
  /// cannot be determined from its id.
  void split(const RowBatch& rows, std::size_t row, OutputSelection selected, DecodedRow& scratch,
             std::vector<double>& contributions) const;

 private:
  void name_contributions();
  void assign_marks();
  [[nodiscard]] bool may_have_unseen_value(const RowMatrix& rows, std::size_t row) const;
  void decode(const RowMatrix& rows, std::size_t row, DecodedRow& decoded) const;

  const LinearModel& model_;
  const FeatureIndex& index_;
  const std::size_t outputs_ = model_.output_count();
  const TermLayout layout_{*model_.recipe};
  const Decomposition decomposition_;

  std::vector<std::string> names_;
  /// Maps each term that has features to its index in `names_`.
  std::vector<std::size_t> positions_;
  std::vector<double> constants_;  ///< The contributions of a row without features.

  /// A marker value for each column feature, used to detect rows that need imputation; see
  /// assign_marks(). All other features map to the last element, which is 0. Empty if the model
  /// does not impute any values.
  std::vector<std::int32_t> marks_;
  std::int32_t usual_marks_ = 0;
};

}  // namespace hogwild::sgd
