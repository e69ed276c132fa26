#include "sgd/job/class_dispersion.hpp"

#include <cmath>
#include <optional>
#include <span>
#include <vector>

namespace hogwild::sgd {
namespace {

/// Returns the mean of c^`power` over all rows and outputs, where c is the class weight.
double average_class_weights(const RunSpec& spec, int power) {
  const std::vector<ClassWeight> class_weights = spec.class_weights();
  if (class_weights.empty()) return 1.0;

  // In a multiclass problem, a row is weighted only by its class's weight. Otherwise each output
  // weights the row as a positive or as a negative example.
  const bool is_multiclass = class_weights.size() > 1 && !spec.constants.labels.is_multilabel;
  double sum = 0.0;
  for (std::size_t c = 0; c < class_weights.size(); ++c) {
    const double share = spec.constants.positive_shares[c];
    sum += share * std::pow(class_weights[c].positive, power);
    if (!is_multiclass) sum += (1.0 - share) * std::pow(class_weights[c].negative, power);
  }
  return is_multiclass ? sum : sum / static_cast<double>(class_weights.size());
}

struct WeightedClass {
  double share;       ///< q
  double row_weight;  ///< c
};

/// Returns the classes of `spec`, given their relative `sample_weights`, which may be empty.
/// REQUIRES: each row has exactly one class.
std::vector<WeightedClass> list_weighted_classes(const RunSpec& spec,
                                                 std::span<const double> sample_weights) {
  const std::vector<double>& shares = spec.constants.positive_shares;
  std::vector<ClassWeight> class_weights = spec.class_weights();
  class_weights.resize(shares.size());
  const double mean_class_weight = compute_mean_class_weight(spec);

  std::vector<WeightedClass> classes;
  const auto add = [&](double share, double class_weight) {
    const double sample_weight = sample_weights.empty() ? 1.0 : sample_weights[classes.size()];
    classes.push_back({share * class_weight / mean_class_weight, class_weight * sample_weight});
  };
  if (shares.size() == 1) add(1.0 - shares[0], class_weights[0].negative);
  for (std::size_t i = 0; i < shares.size(); ++i) add(shares[i], class_weights[i].positive);
  return classes;
}

struct ClassDispersion {
  double kish;
  std::optional<double> downsampled{};  ///< Set only for downsampled rows.

  [[nodiscard]] double value() const { return downsampled.value_or(kish); }
};

/// Returns the dispersion of `spec`, if its classes have these relative `sample_weights`.
ClassDispersion derive_class_dispersion(const RunSpec& spec,
                                        std::span<const double> sample_weights) {
  const LabelEncoding& labels = spec.constants.labels;
  const bool has_weights = !spec.settings.class_weight.empty() || !sample_weights.empty();
  if (!has_weights || labels.is_regression()) return {1.0};
  if (labels.is_multilabel) {
    return {average_class_weights(spec, 2) / average_class_weights(spec, 1)};
  }

  const std::vector<WeightedClass> classes = list_weighted_classes(spec, sample_weights);
  double kish = 0.0;
  double squared_shares = 0.0;
  for (const auto [share, row_weight] : classes) {
    kish += share * row_weight;
    squared_shares += share * share;
  }

  // The best constant predicts the shares q, so a row of class i has the gradient q − e_i. The mean
  // of its squared norm equals the trace of the Hessian.
  double noise = 0.0;
  double curvature = 0.0;
  for (const auto [share, row_weight] : classes) {
    const double squared_gradient = std::pow(1.0 - share, 2) + (squared_shares - share * share);
    noise += share * row_weight * squared_gradient;
    curvature += share * squared_gradient;
  }

  // The evidence tolerates a dispersion that is too large by up to this factor, found by trial.
  constexpr double kMaxExcess = 1.5;
  const bool is_downsampled = noise > 0.0 && kish * curvature > kMaxExcess * noise;
  return {kish, is_downsampled ? std::optional(noise / curvature) : std::nullopt};
}

}  // namespace

double compute_mean_class_weight(const RunSpec& spec) { return average_class_weights(spec, 1); }

double compute_class_dispersion(const RunSpec& spec) {
  return derive_class_dispersion(spec, spec.constants.sample_weight_by_class).value();
}

double compute_kish_dispersion(const RunSpec& spec) {
  return derive_class_dispersion(spec, spec.constants.sample_weight_by_class).kish;
}

ClassSampling infer_class_sampling(const RunSpec& spec) {
  const RunConstants& constants = spec.constants;
  const ClassDispersion dispersion =
      derive_class_dispersion(spec, constants.sample_weight_by_class);
  return {.is_downsampled = dispersion.downsampled.has_value(),
          .may_have_counts = constants.may_have_counts,
          .dispersion_factor = dispersion.value() / derive_class_dispersion(spec, {}).value()};
}

}  // namespace hogwild::sgd
