#pragma once

// sgd/refinement/passes/ is the solver's only interface to the data. The solver never reads rows
// itself, but requests sums over all rows.
//
// A PassRequest specifies what to sum for a Problem. Each process calls sum_rows() on the rows that
// it holds, and the resulting PassSums are added element by element. Apart from rounding, a result
// depends only on the request and the rows, so any thread or node may compute it, at any time and
// more than once. pass_layout.hpp documents the meaning of each sum.

#include <cstddef>
#include <cstdint>
#include <vector>

#include "sgd/refinement/passes/pass_vector.hpp"
#include "sgd/refinement/passes/problem.hpp"

namespace hogwild::sgd {

/// Selects the quantities that a pass computes.
enum class PassKind : std::uint8_t {
  kGradient,  ///< The training loss, its gradient, and the validation loss.
  /// The diagonal of the Hessian, and its leading block, each computed on a sample of the rows.
  kCurvature,
  /// The column moments and their products with PassRequest::directions, computed on a sample of
  /// the rows.
  kCovariance,
  /// A histogram of the residuals of the validation rows, or of all rows if there is no validation.
  kResiduals,
  kCensus,  ///< The row weights, plus a sample of the groups of identical rows.
};

/// Selects the validation rows, which are used to evaluate the model but not to train it.
enum class Validation : std::uint8_t {
  kNone,
  kByContent,  ///< The rows in Problem::validation, which were excluded from SGD training.
  /// Selects validation rows by a hash of the row number, in the same fraction as kByContent.
  kByPosition,
};

/// The maximum number of disjoint sets of validation rows.
inline constexpr std::size_t kMaxFolds = 5;

/// Selects the loss function that a pass evaluates.
struct LossFunction {
  /// The loss to evaluate. This is Problem::loss, except that the logistic loss may be substituted
  /// for a hinge loss.
  Loss loss = Loss::kLogistic;
  double width = 1.0;  ///< The width of the loss; see LossTraits::width.
  Validation validation = Validation::kNone;
  std::uint8_t fold = 0;  ///< Selects one of kMaxFolds disjoint sets of validation rows.
  /// If true, the pass also computes the validation loss with the scores scaled up by several
  /// factors; see temperature.hpp. If this is combined with Validation::kNone, every row is used
  /// for both training and validation.
  bool tries_score_factors = false;
};

/// Selects the parts of the Hessian that PassKind::kCurvature computes. The row counts are totals
/// for the whole problem.
struct HessianSample {
  /// The number of columns in the head, the block of the Hessian that is computed as a full matrix.
  /// The head covers the intercept, followed by the most frequent features. May be 0.
  std::uint64_t head_columns = 0;
  std::uint64_t head_rows = 0;  ///< The number of rows sampled for the head.
  /// The number of rows sampled to estimate the diagonal. It is 0 if the head covers all columns
  /// and is computed from all rows.
  std::uint64_t diagonal_rows = 0;
};

/// The maximum number of directions that a request may have.
inline constexpr std::size_t kMaxDirections = 64;

/// A request for one sum over all rows.
struct PassRequest {
  PassKind kind = PassKind::kGradient;
  LossFunction function{};
  /// The intercepts, followed by the weights in the order of Weights::w. The values apply to
  /// normalized targets. PassSums::vectors has the same precision as this vector.
  PassVector parameters{};
  /// True to compute products and losses in single precision, which is up to twice as fast.
  bool computes_in_floats = false;
  HessianSample hessian{};  ///< The parts of the Hessian to measure, for kCurvature.
  /// The direction vectors that a kCovariance pass multiplies by the covariance matrix. The shape
  /// is (features, directions).
  PassVector directions{};
  /// True to sample the last rows instead of the first rows. A kCensus then covers only a sample,
  /// and otherwise all rows; see tall_problem.hpp.
  bool is_second_sample = false;
};

/// The result of a PassRequest on a set of rows. Each row is weighted by its sample weight divided
/// by Problem::mean_weight.
struct PassSums {
  std::vector<PassVector> vectors{};  ///< Sums whose size grows with the number of features.
  std::vector<double> scalars{};      ///< All other sums.

  /// Adds `other` to these sums. `other` must be the result of the same request on different rows.
  /// Either operand may be empty.
  void add(const PassSums& other);
  /// Returns false if any sum has overflowed, which happens if the parameters are far too large.
  [[nodiscard]] bool is_finite() const;
};

/// Encodes or decodes `function`. After decoding, the caller must check it with is_valid().
void code(Codec& codec, LossFunction& function);
/// Encodes or decodes `request`, allocating vectors from `pool`. After decoding, the caller must
/// check the request with is_valid().
void code(Codec& codec, PassRequest& request, const ProblemSize& size, const ArrayPool& pool);
/// Encodes or decodes `sums`, the result of `request`, and checks their sizes. Vectors are
/// allocated from `pool`.
void code(Codec& codec, PassSums& sums, const PassRequest& request, const ProblemSize& size,
          const ArrayPool& pool);

/// Returns true if `function` can be evaluated on the rows of `problem`.
[[nodiscard]] bool is_valid(const LossFunction& function, const Problem& problem);
/// Returns true if `request` is safe to pass to sum_rows().
[[nodiscard]] bool is_valid(const PassRequest& request, const Problem& problem);

}  // namespace hogwild::sgd
