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

/// Selects what a pass sums.
enum class PassKind : std::uint8_t {
  kGradient,  ///< The loss and its gradient, and the loss of the validation rows.
  /// The diagonal of the Hessian, and its leading block, each computed on a sample of the rows.
  kCurvature,
  /// The column moments and their products with PassRequest::directions, computed on a sample of
  /// the rows.
  kCovariance,
  /// A histogram of the residuals of the validation rows, or of all rows if there is no validation.
  kResiduals,
  kCensus,  ///< The weights of the rows, and a sample of the groups of equal rows.
};

/// Selects the validation rows, which are used to evaluate the model but not to train it.
enum class Validation : std::uint8_t {
  kNone,
  kByContent,   ///< The rows of Problem::validation, which SGD has skipped.
  kByPosition,  ///< The same fraction of the rows, selected by a hash of the row number.
};

/// The maximum number of disjoint sets of validation rows.
inline constexpr std::size_t kMaxFolds = 5;

/// Selects the loss function that a pass evaluates.
struct LossFunction {
  Loss loss = Loss::kLogistic;  ///< Problem::loss, or the logistic loss in place of a hinge.
  double width = 1.0;           ///< The width of the loss; see LossTraits::width.
  Validation validation = Validation::kNone;
  std::uint8_t fold = 0;  ///< Selects one of kMaxFolds disjoint sets of validation rows.
  /// True to also measure the validation rows with enlarged scores; see temperature.hpp. With
  /// Validation::kNone, all rows then count both as training rows and as validation rows.
  bool tries_score_factors = false;
};

/// The parts of the Hessian that PassKind::kCurvature measures. The row counts refer to all rows of
/// the problem.
struct HessianSample {
  /// The number of columns in the head, which is measured in full: the intercept, and then the most
  /// frequent features. May be 0.
  std::uint64_t head_columns = 0;
  std::uint64_t head_rows = 0;  ///< The number of rows sampled for the head.
  /// The number of rows sampled for the diagonal, or 0 if the head is computed from all columns and
  /// all rows.
  std::uint64_t diagonal_rows = 0;
};

/// The maximum number of directions that a request may have.
inline constexpr std::size_t kMaxDirections = 64;

/// A request for one sum over all rows.
struct PassRequest {
  PassKind kind = PassKind::kGradient;
  LossFunction function{};
  /// The intercepts, followed by the weights in the order of Weights::w, for normalized targets.
  /// PassSums::vectors uses the same precision.
  PassVector parameters{};
  /// True to compute products and losses in single precision, which is up to twice as fast.
  bool computes_in_floats = false;
  HessianSample hessian{};  ///< The parts of the Hessian to measure, for kCurvature.
  /// For kCovariance, the directions by which the covariance is multiplied, with the shape
  /// (features, directions).
  PassVector directions{};
  bool is_second_sample = false;  ///< True to sample the last rows instead of the first rows.
};

/// The answer to a PassRequest for some rows. Each row is weighted by its sample weight divided by
/// Problem::mean_weight.
struct PassSums {
  std::vector<PassVector> vectors{};  ///< Sums whose size grows with the number of features.
  std::vector<double> scalars{};      ///< All other sums.

  /// Adds `other`, which answers the same request for other rows. Either side may be empty.
  void add(const PassSums& other);
  /// Returns false if any sum has overflowed, as it does if the parameters are far too large.
  [[nodiscard]] bool is_finite() const;
};

/// Encodes or decodes `function`. After decoding, the caller must check it with is_valid().
void code(Codec& codec, LossFunction& function);
/// Encodes or decodes `request`, allocating vectors from `pool`. After decoding, the caller must
/// check the request with is_valid().
void code(Codec& codec, PassRequest& request, const ProblemSize& size, const ArrayPool& pool);
/// Encodes or decodes the `sums` that answer `request`, and checks their sizes. Vectors are
/// allocated from `pool`.
void code(Codec& codec, PassSums& sums, const PassRequest& request, const ProblemSize& size,
          const ArrayPool& pool);

/// Returns true if `function` can be measured on the rows of `problem`.
[[nodiscard]] bool is_valid(const LossFunction& function, const Problem& problem);
/// Returns true if `request` is safe to pass to sum_rows().
[[nodiscard]] bool is_valid(const PassRequest& request, const Problem& problem);

}  // namespace hogwild::sgd
