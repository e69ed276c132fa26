#include "sgd/job/stages/pruning.hpp"

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <span>
#include <vector>

namespace hogwild::sgd {
namespace {

// The limits in this file are heuristics that trade the size of the file against the log loss.

/// Describes the negligible weights of one feature.
struct NegligibleWeights {
  double limit = 0.0;  ///< Their largest possible magnitude.
  std::size_t count = 0;
  double mean = 0.0;
};

NegligibleWeights find_negligible_weights(std::span<const double> by_class) {
  constexpr double kMaxShareOfLargest = 0.01;
  double largest = 0.0;
  for (const double weight : by_class) largest = std::max(largest, std::abs(weight));

  NegligibleWeights found{.limit = kMaxShareOfLargest * largest};
  double sum = 0.0;
  for (const double weight : by_class) {
    if (std::abs(weight) > found.limit) continue;
    ++found.count;
    sum += weight;
  }
  if (found.count > 0) found.mean = sum / static_cast<double>(found.count);
  return found;
}

/// Sets the `negligible` weights of `feature` to 0, with their part of the expansion.
///
/// Nearly all of these weights are negative, so merely dropping them would favour the wrong
/// classes. But a shift of all classes changes no prediction, so the other weights move by the same
/// mean.
void drop_weights(std::size_t feature, const NegligibleWeights& negligible, Solution& solution) {
  const std::size_t outputs = solution.weights.output_count();
  for (std::size_t i = feature * outputs; i < (feature + 1) * outputs; ++i) {
    double& weight = solution.weights.w[i];
    if (std::abs(weight) > negligible.limit) {
      weight -= negligible.mean;
      continue;
    }

    weight = 0.0;
    if (!solution.expansion) continue;
    solution.expansion->spreads[outputs + i] = 0.0F;  // The intercepts come first.
    solution.expansion->centres[outputs + i] = 0.0F;
  }
}

}  // namespace

void prune_weights(const RunSpec& spec, Solution& solution) {
  constexpr std::size_t kMinWeights = 1'000'000;  // Their file has 12 MB.
  const Weights& weights = solution.weights;
  const std::size_t outputs = weights.output_count();
  const bool has_many_classes = outputs > kManyClasses && !spec.constants.labels.is_multilabel;
  // An L1 term has already chosen which weights are 0.
  if (!has_many_classes || weights.w.size() < kMinWeights || spec.settings.l1 > 0) return;

  // Pruning must not hide that training has diverged.
  if (!std::ranges::all_of(weights.w, [](double weight) { return std::isfinite(weight); })) return;

  // The most frequent features come first, and keep all weights. They are few, but they make up
  // most of a row, so their errors would add up. A centred feature even counts in every row.
  constexpr std::size_t kFeaturesPerFrequentFeature = 50;
  const std::size_t features = weights.w.size() / outputs;
  std::vector<NegligibleWeights> negligible(features);
  std::size_t total = 0;
  for (std::size_t j = features / kFeaturesPerFrequentFeature; j < features; ++j) {
    if (spec.constants.subtracted_mean(j) != 0.0) continue;
    negligible[j] = find_negligible_weights(std::span(weights.w).subspan(j * outputs, outputs));
    total += negligible[j].count;
  }
  if (2 * total <= weights.w.size()) return;

  for (std::size_t j = 0; j < features; ++j) {
    if (negligible[j].count > 0) drop_weights(j, negligible[j], solution);
  }
  solution.gap.reset();  // That bound was proven for the other weights.
}

}  // namespace hogwild::sgd
