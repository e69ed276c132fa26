#pragma once

// Extends a binary classification loss ℓ to multiclass classification.
//
// With the logit link, the result is the softmax loss, ln Σ_c e^(s_c) − s_y, for the scores s and
// the true class y. The other losses compare y with the highest-scoring other class (Crammer and
// Singer 2001):
//
//     ℓ(+1, s_y − max_{c≠y} s_c) + r·Σ_c ℓ(±1, s_c)
//
// where the sign is + for c = y, and r is one_vs_rest_weight(). If the loss has a width, the
// maximum is replaced by a soft maximum with a temperature of width/4.

#include <cmath>
#include <cstddef>
#include <cstdint>
#include <limits>

#include "sgd/learn/losses/loss_traits.hpp"
#include "sgd/learn/losses/vector_math.hpp"

namespace hogwild::sgd {

/// The arguments of evaluate_classes(). No two arrays may overlap.
template <class T>
struct ClassBlock {
  std::size_t rows;
  std::size_t classes;
  const std::uint32_t* labels;  ///< The true class of each row.
  const T* scores;              ///< The scores, with the shape (rows, classes).
  T one_vs_rest;                ///< The one-vs-rest weight r, for losses that use it.
  T* values;                    ///< Output: the loss of each row.
  T* gradients;                 ///< Output: the gradients, with the shape (rows, classes).
  /// Output: the diagonals of the Hessians, with the shape (rows, classes).
  T* curvatures;
  /// Optional output: two arrays with the shape (rows, classes). Set both or neither. The
  /// off-diagonal entries of a row's Hessian with respect to its scores are given by
  /// added·addedᵀ − subtracted·subtractedᵀ.
  T* added = nullptr;
  T* subtracted = nullptr;
};

/// Evaluates the softmax loss of each row. For the probabilities p_c = e^(s_c)/Σ e^s and the true
/// class y,
///
///     loss = −ln p_y,   gradient_c = p_c − [c = y],   Hessian = diag(p) − p·pᵀ
///
/// The output arrays double as scratch space.
template <class T>
void evaluate_softmax(const ClassBlock<T>& block) {
  const std::size_t classes = block.classes;
  const std::size_t size = block.rows * classes;
  T* const __restrict values = block.values;
  T* const __restrict odds = block.gradients;  // Becomes p, and then the gradient.
  T* const __restrict curvatures = block.curvatures;

  // Subtract each row's highest score, so that no exponential overflows. `curvatures` holds these
  // shifted scores for now.
  for (std::size_t row = 0, first = 0; row < block.rows; ++row, first += classes) {
    const T* const __restrict scores = block.scores + first;
    const T highest = vector_math::max(classes, [&](std::size_t c) { return scores[c]; });
    for (std::size_t c = 0; c < classes; ++c) curvatures[first + c] = scores[c] - highest;
  }

  // A single loop over the whole block makes full use of the vector registers, even if there are
  // few classes.
  for (std::size_t i = 0; i < size; ++i) odds[i] = vector_math::exp(curvatures[i]);

  for (std::size_t row = 0, first = 0; row < block.rows; ++row, first += classes) {
    // loss = (highest score − s_y) + ln(own + others). Summing the odds of the other classes
    // separately preserves precision when the loss is tiny.
    const std::uint32_t label = block.labels[row];
    const T own = odds[first + label];
    const T shortfall = -curvatures[first + label];
    const T others = vector_math::sum(classes, [&](std::size_t c) {
      const T term = odds[first + c];
      return static_cast<std::uint32_t>(c) == label ? T{0} : term;
    });
    const T inverse = 1 / (own + others);
    values[row] = shortfall + vector_math::log1p(own - 1 + others);

    // Normalize the odds to probabilities, and use these to compute the derivatives.
    for (std::size_t c = first; c < first + classes; ++c) {
      odds[c] *= inverse;
      curvatures[c] = odds[c] * (1 - odds[c]);
    }
    if (block.added != nullptr) {  // The caller wants the whole Hessian.
      for (std::size_t c = first; c < first + classes; ++c) {
        // Off its diagonal, the Hessian is added·addedᵀ − subtracted·subtractedᵀ.
        block.added[c] = 0;
        block.subtracted[c] = odds[c];
      }
    }
    odds[first + label] = -others * inverse;  // p_y − 1, without cancellation
  }
}

/// Returns the maximum of `scores` over all classes except `label`, smoothed by `temperature`. Sets
/// `shares` to the derivative of the result with respect to each score.
template <class T>
T find_best_rival(const T* __restrict scores, std::size_t classes, std::uint32_t label,
                  T temperature, T* __restrict shares) {
  constexpr T kExcluded = -std::numeric_limits<T>::infinity();
  const auto rival_score = [&](std::size_t c) {
    const T score = scores[c];
    return static_cast<std::uint32_t>(c) == label ? kExcluded : score;
  };
  const T best = vector_math::max(classes, rival_score);

  // Without smoothing, the maximum depends only on the first class with the highest score.
  if (temperature == 0) {
    std::size_t rival = 0;
    while (rival + 1 < classes && rival_score(rival) != best) ++rival;
    for (std::size_t c = 0; c < classes; ++c) shares[c] = 0;
    shares[rival] = 1;
    return best;
  }

  // The soft maximum is temperature·ln Σ e^(score/temperature), and its derivatives are the
  // softmax. Subtracting `best` prevents an overflow.
  const T sharpness = 1 / temperature;
  for (std::size_t c = 0; c < classes; ++c) {
    shares[c] = vector_math::exp(sharpness * (rival_score(c) - best));
  }
  const T total = vector_math::sum(classes, [&](std::size_t c) { return shares[c]; });
  for (std::size_t c = 0; c < classes; ++c) shares[c] *= 1 / total;
  return best + temperature * vector_math::log(total);
}

/// Evaluates a multiclass hinge loss ℓ for each row. For the scores s and the true class y,
///
///     loss = ℓ(m) + one_vs_rest·Σ_c ℓ(±s_c),   m = s_y − (soft) max of the other scores
///
/// where the sign is + for c = y. The derivative of m with respect to s_c, called `direction`, is 1
/// for c = y, and otherwise minus the weight of class c in the soft maximum.
template <class MarginLoss, class T>
void evaluate_rivals(const MarginLoss& loss, const ClassBlock<T>& block) {
  const std::size_t classes = block.classes;

  // A smoothed hinge also uses a soft maximum, so that the whole loss is smooth.
  const auto temperature = static_cast<T>(loss.width / 4);
  const T one_vs_rest = block.one_vs_rest;
  for (std::size_t row = 0, first = 0; row < block.rows; ++row, first += classes) {
    const std::uint32_t label = block.labels[row];
    const T* const __restrict scores = block.scores + first;
    T* const __restrict gradients = block.gradients + first;
    T* const __restrict curvatures = block.curvatures + first;
    const auto evaluate_class = [&](std::size_t c) {
      return loss.evaluate(static_cast<std::uint32_t>(c) == label ? T{1} : T{-1}, scores[c]);
    };

    // Compute the loss. The gradient array serves as temporary storage for `shares`.
    T* const shares = gradients;
    const T rival_score = find_best_rival(scores, classes, label, temperature, shares);
    const Derivatives<T> margin_loss = loss.evaluate(T{1}, scores[label] - rival_score);
    const T softness = temperature == 0 ? 0 : -margin_loss.gradient / temperature;
    const T one_vs_rest_loss =
        vector_math::sum(classes, [&](std::size_t c) { return evaluate_class(c).value; });
    block.values[row] = margin_loss.value + one_vs_rest * one_vs_rest_loss;

    // The Hessian of ℓ(m) is ℓ″·direction·directionᵀ + softness·(diag(shares) − shares·sharesᵀ).
    // Store the factors of its two outer products, if the caller wants them.
    if (block.added != nullptr) {
      for (std::size_t c = 0; c < classes; ++c) {
        block.added[first + c] = std::sqrt(margin_loss.curvature) * (c == label ? 1 : -shares[c]);
        block.subtracted[first + c] = std::sqrt(softness) * shares[c];
      }
    }

    // Compute the gradient and the diagonal of the Hessian by the chain rule.
    for (std::size_t c = 0; c < classes; ++c) {
      const Derivatives<T> binary_loss = evaluate_class(c);
      const T share = shares[c];
      const T direction = static_cast<std::uint32_t>(c) == label ? 1 : -share;
      gradients[c] = one_vs_rest * binary_loss.gradient + margin_loss.gradient * direction;
      curvatures[c] = one_vs_rest * binary_loss.curvature +
                      margin_loss.curvature * direction * direction +
                      softness * share * (1 - share);
    }
  }
}

/// Evaluates the multiclass form of a classification `loss` for a block of rows.
/// REQUIRES: there are at least two classes, and each label is one of them.
template <class ClassLoss, class T>
void evaluate_classes(const ClassLoss& loss, const ClassBlock<T>& block) {
  if constexpr (ClassLoss::kTraits.link == Link::kLogit) {
    evaluate_softmax(block);
  } else {
    evaluate_rivals(loss, block);
  }
}

}  // namespace hogwild::sgd
