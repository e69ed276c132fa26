#include "sgd/learn/kernels/block_loss.hpp"

#include <algorithm>

namespace hogwild::sgd {

// Computes the loss of the rows [first, first + count) from their `scores` (count, outputs). Leaves
// one loss per row in values(), and its derivatives with respect to each score in gradients() and
// curvatures().
template <class T>
void BlockLoss<T>::evaluate(const RowLabels& labels, std::size_t first, std::size_t count,
                            const T* scores) {
  outputs_ = labels.output_count();
  const std::size_t outputs = outputs_;
  const std::size_t size = count * outputs;
  for (std::vector<T>* buffer : {&targets_, &factors_, &values_, &gradients_, &curvatures_}) {
    buffer->resize(size);
  }

  if (outputs > 1 && !labels.is_multilabel()) {
    evaluate_multiclass(labels, first, count, scores);
    return;
  }

  // In all other tasks, each score has its own target and loss.
  const LossTraits& loss = traits(options_.loss);
  if (loss.is_regression()) {
    load_targets(labels, first, count);
  } else {
    load_signs(labels, first, count);
  }

  // A count loss predicts e^(score + offset), so it centres the scores instead of the targets.
  const auto offset = static_cast<T>(loss.has_log_link() ? options_.target.centre : 0.0);
  const ScoreBlock<T> block{.size = size,
                            .targets = targets_.data(),
                            .scores = scores,
                            .offset = offset,
                            .factors = factors_.data(),
                            .values = values_.data(),
                            .gradients = gradients_.data(),
                            .curvatures = curvatures_.data()};
  get_block_kernels<T>(options_.instruction_set)
      .evaluate_scores(options_.loss, options_.width, block);

  // The loss of a multilabel row is the sum over its outputs. Compact these sums in place.
  if (outputs > 1) {
    for (std::size_t i = 0; i < count; ++i) {
      const T* const by_output = values_.data() + i * outputs;
      values_[i] = vector_math::sum(outputs, [&](std::size_t c) { return by_output[c]; });
    }
  }
}

// Sets `targets_` to the normalized targets (y − centre)/unit of a regression. Under the log link,
// the centre is added to the scores instead, and `factors_` divides the loss by TargetScale::rate.
template <class T>
void BlockLoss<T>::load_targets(const RowLabels& labels, std::size_t first, std::size_t count) {
  const TargetScale scale = options_.target;
  const double centre = traits(options_.loss).has_log_link() ? 0.0 : scale.centre;
  const float* const __restrict from = labels.targets().data() + first;
  T* const __restrict to = targets_.data();
  for (std::size_t i = 0; i < count; ++i) to[i] = static_cast<T>((from[i] - centre) / scale.unit);
  std::ranges::fill(factors_, static_cast<T>(1.0 / scale.rate));
}

// Sets `targets_` (rows, outputs) to +1 where a row has the output's label and to −1 elsewhere, and
// `factors_` to the matching class weights.
template <class T>
void BlockLoss<T>::load_signs(const RowLabels& labels, std::size_t first, std::size_t count) {
  T* const __restrict signs = targets_.data();
  T* const __restrict factors = factors_.data();

  if (outputs_ == 1) {
    const float* const __restrict from = labels.targets().data() + first;
    const T positive = class_weight(0).positive;
    const T negative = class_weight(0).negative;
    for (std::size_t i = 0; i < count; ++i) {
      signs[i] = from[i] > 0.0F ? 1 : -1;
      factors[i] = from[i] > 0.0F ? positive : negative;
    }
    return;
  }

  // Multilabel rows list only their positive labels, so first make all outputs negative.
  std::fill_n(signs, count * outputs_, T{-1});
  for (std::size_t c = 0; c < outputs_; ++c) factors[c] = class_weight(c).negative;
  for (std::size_t i = 1; i < count; ++i) std::copy_n(factors, outputs_, factors + i * outputs_);

  // Then mark the positive labels. They are sorted, with labels that were not seen in training
  // last.
  for (std::size_t i = 0; i < count; ++i) {
    for (const std::uint32_t c : labels.positives(first + i)) {
      if (c >= outputs_) break;
      signs[i * outputs_ + c] = 1;
      factors[i * outputs_ + c] = class_weight(c).positive;
    }
  }
}

// Implements evaluate() for rows that each belong to one of several classes.
template <class T>
void BlockLoss<T>::evaluate_multiclass(const RowLabels& labels, std::size_t first,
                                       std::size_t count, const T* scores) {
  const std::size_t classes = outputs_;

  // Look up each row's class and class weight. Class 0 stands in for a class that the model does
  // not know, and the caller must ignore the results of such a row.
  classes_.resize(count);
  for (std::size_t i = 0; i < count; ++i) {
    const auto positives = labels.positives(first + i);
    classes_[i] = positives.empty() || positives[0] >= classes ? 0 : positives[0];
    factors_[i] = class_weight(classes_[i]).positive;
  }

  ClassBlock<T> block{.rows = count,
                      .classes = classes,
                      .labels = classes_.data(),
                      .scores = scores,
                      .one_vs_rest = one_vs_rest_weight(options_.features, classes),
                      .values = values_.data(),
                      .gradients = gradients_.data(),
                      .curvatures = curvatures_.data()};
  if (options_.has_hessians) {
    // Off its diagonal, a row's Hessian is added·addedᵀ − subtracted·subtractedᵀ; see hessian().
    added_.resize(count * classes);
    subtracted_.resize(count * classes);
    block.added = added_.data();
    block.subtracted = subtracted_.data();
  }
  get_block_kernels<T>(options_.instruction_set)
      .evaluate_classes(options_.loss, options_.width, block);

  // Multiply each row's results by its class weight.
  for (std::size_t i = 0; i < count; ++i) {
    const T factor = factors_[i];
    if (factor == 1) continue;
    values_[i] *= factor;
    for (T& gradient : std::span(gradients_).subspan(i * classes, classes)) gradient *= factor;
    for (T& curvature : std::span(curvatures_).subspan(i * classes, classes)) curvature *= factor;
  }
}

// Returns the loss of a test row whose class did not occur in training, and so has no score.
template <class T>
T BlockLoss<T>::evaluate_unseen_class(std::span<const T> scores) const {
  // Append the row's class as an additional output, with the score 0.
  const auto label = static_cast<std::uint32_t>(scores.size());
  std::vector<T> all_scores(scores.begin(), scores.end());
  all_scores.push_back(0);

  std::vector<T> gradients(all_scores.size());
  std::vector<T> curvatures(all_scores.size());
  const T one_vs_rest = one_vs_rest_weight(options_.features, scores.size());
  T value = 0;
  const ClassBlock<T> block{.rows = 1,
                            .classes = all_scores.size(),
                            .labels = &label,
                            .scores = all_scores.data(),
                            .one_vs_rest = one_vs_rest,
                            .values = &value,
                            .gradients = gradients.data(),
                            .curvatures = curvatures.data()};
  get_block_kernels<T>(options_.instruction_set)
      .evaluate_classes(options_.loss, options_.width, block);

  // Remove the appended output's term from the one-vs-rest sum, which only the hinge losses have.
  if (traits(options_.loss).has_probabilities()) return value;
  const double own_term = evaluate_loss(options_.loss, /*target=*/1.0, /*score=*/0.0).value;
  return value - one_vs_rest * static_cast<T>(own_term);
}

// Only a multiclass loss has entries off the diagonal; see ClassBlock::added. Unlike the
// curvatures, they do not include the class weight factors_[row] yet.
template <class T>
void BlockLoss<T>::hessian(std::size_t row, T factor, T* triangle) const {
  const std::size_t first = row * outputs_;
  for (std::size_t a = first; a < first + outputs_; ++a) {
    for (std::size_t b = first; b < a; ++b) {
      *triangle++ = added_.empty() ? 0
                                   : factor * factors_[row] *
                                         (added_[a] * added_[b] - subtracted_[a] * subtracted_[b]);
    }
    *triangle++ = factor * curvatures_[a];
  }
}

template class BlockLoss<float>;
template class BlockLoss<double>;

}  // namespace hogwild::sgd
