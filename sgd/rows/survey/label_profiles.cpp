#include "sgd/rows/survey/label_profiles.hpp"

#include <algorithm>
#include <cmath>
#include <limits>
#include <map>
#include <ranges>

#include "sgd/base/mix64.hpp"
#include "sgd/rows/dataset/labels.hpp"
#include "sgd/rows/training/value_sketch.hpp"

namespace hogwild::sgd {
namespace {

// The thresholds in this file are heuristics. They were chosen on the categorical and the integer
// columns of 550 public tables, and on WordNet's definitions.

constexpr std::size_t kSlots = LabelProfile::kSlots;
using SlotMoments = std::array<Moments, kSlots>;

/// Returns the sum of the features of a row in each slot. The features 0 to 63 share no slot, so
/// the profile of a narrow table does not depend on the units of its columns.
std::array<double, kSlots> hash_into_slots(SampledRow sampled) {
  std::array<double, kSlots> sums{};
  sampled.batch->rows.for_each_nonzero(sampled.row, [&](std::uint32_t id, float value) {
    const std::uint64_t hash = mix64(id / kSlots);
    const bool is_negated = (hash & kSlots) != 0;
    sums[(id + hash) % kSlots] += double{is_negated ? -value : value};
  });
  return sums;
}

float saturate_to_float(double value) {
  constexpr double kMax = std::numeric_limits<float>::max();
  return static_cast<float>(std::clamp(value, -kMax, kMax));
}

LabelProfile to_profile(float label, const SlotMoments& slots) {
  LabelProfile profile{
      .label = label,
      .rows = static_cast<std::uint32_t>(std::min<double>(slots[0].weight(), UINT32_MAX))};
  for (std::size_t slot = 0; slot < kSlots; ++slot) {
    profile.means[slot] = saturate_to_float(slots[slot].mean());
    profile.deviations[slot] = saturate_to_float(slots[slot].deviation());
  }
  return profile;
}

/// Returns the moments of the rows of all `profiles` together.
SlotMoments pool_profiles(std::span<const LabelProfile> profiles) {
  SlotMoments slots;
  for (const LabelProfile& profile : profiles) {
    for (std::size_t slot = 0; slot < kSlots; ++slot) {
      slots[slot].add_group(profile.means[slot], profile.deviations[slot], profile.rows);
    }
  }
  return slots;
}

/// Returns the weight of a label in averages over the labels. It has a limit, so that a dominant
/// label, such as the count 0, does not decide alone.
double weigh_profile(const LabelProfile& profile) {
  constexpr std::uint32_t kMaxRows = 20;
  return std::min(profile.rows, kMaxRows);
}

/// The share of the features' variance that lies between some pairs of labels.
struct Contrast {
  double share = 0.0;
  double standard_error = 0.0;

  /// Returns true if the contrast is neither chance nor negligible.
  [[nodiscard]] bool is_clear() const {
    constexpr double kMinStandardErrors = 3.5;
    constexpr double kMinShare = 0.005;  // The broad topics of short texts reach 0.015.
    return share > std::max(kMinShare, kMinStandardErrors * standard_error);
  }
};

/// Compares the profiles of the labels, in units of the standard deviation of each slot.
class ProfileComparison {
 public:
  /// REQUIRES: there are at least two `profiles`, which outlive this object.
  explicit ProfileComparison(std::span<const LabelProfile> profiles) : profiles_(profiles) {
    const SlotMoments all = pool_profiles(profiles);
    for (std::size_t slot = 0; slot < kSlots; ++slot) {
      const double deviation = all[slot].deviation();
      if (deviation > 0.0) slots_.push_back({slot, deviation});
    }
  }

  [[nodiscard]] bool has_varying_features() const { return !slots_.empty(); }

  /// Returns the mean contrast between each label and the label that is `distance` places higher.
  /// REQUIRES: has_varying_features(), and `distance` is below the number of labels.
  [[nodiscard]] Contrast measure_contrast(std::size_t distance) const {
    ValueSketch shares;
    for (const auto& [lower, upper] : std::views::zip(profiles_, profiles_.subspan(distance))) {
      shares.push_back(
          {measure_pair(lower, upper), std::min(weigh_profile(lower), weigh_profile(upper))});
    }

    const Moments moments = measure_moments(shares);
    double squared_error = 0.0;
    for (const auto [share, pair_weight] : shares) {
      squared_error += std::pow(pair_weight / moments.weight() * (share - moments.mean()), 2);
    }
    return {.share = moments.mean(), .standard_error = std::sqrt(squared_error)};
  }

  /// Returns true if the mean of some slot clearly rises or falls with the label.
  [[nodiscard]] bool has_trend() const {
    // For K labels in random order, K·r² is about χ²(1), which exceeds 12 once in 2,000 slots.
    constexpr double kMinSquaredCorrelation = 0.3;
    constexpr double kMinChiSquared = 12;
    const double limit =
        std::max(kMinSquaredCorrelation, kMinChiSquared / static_cast<double>(profiles_.size()));
    return std::ranges::any_of(
        slots_, [&](Slot slot) { return std::pow(correlate_with_rank(slot.index), 2) > limit; });
  }

 private:
  /// A slot whose value varies, and its standard deviation over the rows of all labels.
  struct Slot {
    std::size_t index;
    double deviation;
  };

  /// Returns half the mean squared difference of the means of two labels, minus the part that
  /// sampling alone causes. The mean of n rows with the deviation s has the variance s²/(n − 1).
  [[nodiscard]] double measure_pair(const LabelProfile& a, const LabelProfile& b) const {
    double sum = 0.0;
    for (const auto [slot, deviation] : slots_) {
      const double difference = double{a.means[slot]} - double{b.means[slot]};
      const double noise = std::pow(double{a.deviations[slot]}, 2) / (a.rows - 1) +
                           std::pow(double{b.deviations[slot]}, 2) / (b.rows - 1);
      sum += (difference * difference - noise) / (deviation * deviation);
    }
    return sum / 2.0 / static_cast<double>(slots_.size());
  }

  /// Returns the weighted correlation between the rank of a label and its mean in `slot`.
  [[nodiscard]] double correlate_with_rank(std::size_t slot) const {
    Moments ranks;
    Moments means;
    for (const auto& [rank, profile] : std::views::enumerate(profiles_)) {
      ranks.add(static_cast<double>(rank), weigh_profile(profile));
      means.add(profile.means[slot], weigh_profile(profile));
    }
    if (means.deviation() == 0.0) return 0.0;

    double products = 0.0;
    for (const auto& [rank, profile] : std::views::enumerate(profiles_)) {
      products += weigh_profile(profile) * (static_cast<double>(rank) - ranks.mean()) *
                  (double{profile.means[slot]} - means.mean());
    }
    return products / (ranks.weight() * ranks.deviation() * means.deviation());
  }

  std::span<const LabelProfile> profiles_;
  std::vector<Slot> slots_;
};

}  // namespace

LabelProfiles profile_labels(std::span<const SampledRow> sample, std::size_t label_count) {
  constexpr std::size_t kRowsPerLabel = 128;
  constexpr std::size_t kMaxRows = 32'768;
  const std::size_t wanted_rows = std::min(kRowsPerLabel * label_count, kMaxRows);

  // The rows are picked by a hash, because their order may be periodic or sorted.
  std::map<float, std::vector<SampledRow>> samples;
  for (std::size_t i = 0; i < sample.size(); ++i) {
    if (mix64(i) % sample.size() >= wanted_rows) continue;
    const auto label = static_cast<float>(sample[i].batch->label[sample[i].row]);
    samples[label].push_back(sample[i]);
  }

  LabelProfiles profiles;
  for (const auto& [label, rows] : samples) {
    if (rows.size() < LabelProfile::kMinRows) continue;

    SlotMoments slots;
    for (const SampledRow row : rows) {
      const std::array<double, kSlots> sums = hash_into_slots(row);
      for (std::size_t slot = 0; slot < kSlots; ++slot) slots[slot].add(sums[slot], 1.0);
    }
    profiles.push_back(to_profile(label, slots));
  }
  return profiles;
}

LabelProfiles merge_label_profiles(LabelProfiles profiles) {
  std::ranges::stable_sort(profiles, {}, &LabelProfile::label);
  const auto have_same_label = [](const LabelProfile& a, const LabelProfile& b) {
    return a.label == b.label;
  };

  LabelProfiles merged;
  for (const auto parts : profiles | std::views::chunk_by(have_same_label)) {
    merged.push_back(to_profile(parts.front().label, pool_profiles(parts)));
  }
  return merged;
}

void code_label_profiles(Codec& codec, LabelProfiles& profiles) {
  const auto is_finite = [](float value) { return std::isfinite(value); };
  const auto is_valid = [&](const LabelProfile& profile) {
    return is_finite(profile.label) && profile.rows >= LabelProfile::kMinRows &&
           std::ranges::all_of(profile.means, is_finite) &&
           std::ranges::all_of(profile.deviations, is_finite);
  };
  codec.array(profiles, kMaxOutputs);
  codec.check([&] { return std::ranges::all_of(profiles, is_valid); });
}

LabelOrder judge_label_order(std::span<const LabelProfile> profiles) {
  constexpr std::size_t kMinLabels = 10;
  if (profiles.size() < kMinLabels) return LabelOrder::kUnclear;
  const ProfileComparison comparison(profiles);
  if (!comparison.has_varying_features()) return LabelOrder::kUnclear;

  // Rows of the same product or person make neighbouring prices or ages differ like classes. Such
  // labels usually have a trend too.
  if (comparison.has_trend()) return LabelOrder::kMeaningful;

  // The ratio of the contrasts is near 0 for quantities, and 1 for classes in random order. It is
  // about 0.6 for classes that are sorted by topic.
  constexpr double kMinRatioOfClasses = 0.4;
  const Contrast near = comparison.measure_contrast(1);
  const Contrast far = comparison.measure_contrast(profiles.size() / 2);
  if (near.share > kMinRatioOfClasses * far.share) {
    return near.is_clear() ? LabelOrder::kArbitrary : LabelOrder::kUnclear;
  }
  return far.is_clear() ? LabelOrder::kMeaningful : LabelOrder::kUnclear;
}

}  // namespace hogwild::sgd
