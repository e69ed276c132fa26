#include "sgd/job/stages/pruning.hpp"

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <span>

namespace hogwild::sgd {
namespace {

// The limits in this file are judgements, which trade the size of the file against the log loss.

/// Calls `visit` with the index in Weights::w of each negligible weight.
void for_each_negligible_weight(const RunConstants& constants, const Weights& weights,
                                const auto& visit) {
  constexpr double kMaxShareOfLargest = 0.01;
  const std::size_t outputs = weights.output_count();
  const std::size_t features = constants.feature_ids.size();

  // The most frequent features come first, and keep all weights. They are few, but they make up
  // most of a row, so their errors would add up. A centred feature even counts in every row.
  constexpr std::size_t kFeaturesPerFrequentFeature = 50;
  for (std::size_t j = features / kFeaturesPerFrequentFeature; j < features; ++j) {
    if (constants.subtracted_mean(j) != 0.0) continue;

    const auto by_class = std::span(weights.w).subspan(j * outputs, outputs);
    double largest = 0.0;
    for (const double weight : by_class) largest = std::max(largest, std::abs(weight));
    for (std::size_t c = 0; c < outputs; ++c) {
      if (std::abs(by_class[c]) <= kMaxShareOfLargest * largest) visit(j * outputs + c);
    }
  }
}

}  // namespace

void prune_weights(const RunSpec& spec, Solution& solution) {
  constexpr std::size_t kMinWeights = 1'000'000;  // Their file has 12 MB.
  Weights& weights = solution.weights;
  const std::size_t outputs = weights.output_count();
  const bool has_many_classes = outputs > kManyClasses && !spec.constants.labels.is_multilabel;
  // An L1 term has already chosen which weights are 0.
  if (!has_many_classes || weights.w.size() < kMinWeights || spec.settings.l1 > 0) return;

  // Pruning must not hide that training has diverged.
  if (!std::ranges::all_of(weights.w, [](double weight) { return std::isfinite(weight); })) return;

  std::size_t negligible = 0;
  for_each_negligible_weight(spec.constants, weights, [&](std::size_t) { ++negligible; });
  if (2 * negligible <= weights.w.size()) return;

  for_each_negligible_weight(spec.constants, weights, [&](std::size_t i) {
    weights.w[i] = 0.0;
    if (!solution.expansion) return;
    solution.expansion->spreads[outputs + i] = 0.0F;  // The intercepts come first.
    solution.expansion->centres[outputs + i] = 0.0F;
  });
  solution.gap.reset();  // That bound was proven for the other weights.
}

}  // namespace hogwild::sgd
