#pragma once

// Whole numbers such as 101, 102, … may be quantities, or the codes of classes. The labels alone
// cannot tell, but the features can. Rows with neighbouring quantities resemble each other, whereas
// neighbouring classes differ about as much as any two classes.
//
// A LabelProfile describes the rows of one label. Profiles can be merged, so it does not matter how
// the rows are sorted or divided among nodes.

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "sgd/base/codec.hpp"
#include "sgd/rows/training/row_sampler.hpp"

namespace hogwild::sgd {

/// The means and the standard deviations of the features in some sampled rows with one label.
struct LabelProfile {
  /// The features of a row are added up in this many slots, with random signs, which roughly keeps
  /// the distances between rows (Weinberger et al. 2009).
  static constexpr std::size_t kSlots = 64;
  /// Fewer rows get no profile, because their moments would give away their values.
  static constexpr std::uint32_t kMinRows = 3;

  float label = 0.0F;
  std::uint32_t rows = 0;
  std::array<float, kSlots> means{};
  std::array<float, kSlots> deviations{};

  friend bool operator==(const LabelProfile&, const LabelProfile&) = default;
};

/// The profiles of a set of rows, by ascending label.
using LabelProfiles = std::vector<LabelProfile>;

/// Returns the profiles of a random part of `sample`, whose size grows with `label_count`.
/// REQUIRES: each row has one label, whose magnitude is at most kMaxClassLabel.
[[nodiscard]] LabelProfiles profile_labels(std::span<const SampledRow> sample,
                                           std::size_t label_count);

/// Merges those of `profiles` that have the same label. They may be in any order.
[[nodiscard]] LabelProfiles merge_label_profiles(LabelProfiles profiles);

/// Encodes or decodes `profiles`, depending on the direction of `codec`. Decoding validates them.
void code_label_profiles(Codec& codec, LabelProfiles& profiles);

/// The meaning of the labels' order, inferred from the features.
enum class LabelOrder : std::uint8_t {
  kMeaningful,  ///< The features change gradually with the label.
  kArbitrary,   ///< The features tell neighbouring labels apart about as well as distant labels.
  kUnclear,     ///< The features show no clear relation to the labels.
};

/// Compares the `profiles` of neighbouring and of distant labels.
[[nodiscard]] LabelOrder judge_label_order(std::span<const LabelProfile> profiles);

}  // namespace hogwild::sgd
