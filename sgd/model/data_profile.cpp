#include "sgd/model/data_profile.hpp"

#include <algorithm>
#include <cmath>
#include <limits>
#include <numeric>

namespace hogwild::sgd {

bool DataProfile::is_valid(std::size_t features) const {
  constexpr double kMaxValue = std::numeric_limits<float>::max();
  const auto is_value = [](double value) { return std::abs(value) <= kMaxValue; };
  const auto is_share = [](float share) { return share >= 0 && share <= 1; };
  const auto is_size = [](double size) { return size >= 0 && size < kMaxValue * kMaxValue; };

  const bool has_valid_totals =
      is_size(rows) && is_size(weight) && is_size(row_length) && is_size(max_norm);
  const bool has_matching_lengths =
      labels.size() == label_shares.size() && sizes.size() <= features &&
      std::accumulate(sizes.begin(), sizes.end(), std::size_t{0}) == values.size() &&
      values.size() == shares.size();
  return has_valid_totals && has_matching_lengths && std::ranges::all_of(labels, is_value) &&
         std::ranges::all_of(values, is_value) && std::ranges::all_of(label_shares, is_share) &&
         std::ranges::all_of(shares, is_share);
}

void code(Codec& codec, DataProfile& profile, std::size_t features) {
  codec.fixed(profile.rows, profile.weight, profile.row_length, profile.max_norm);
  codec.array(profile.labels, Codec::kAnySize);
  codec.raw(profile.label_shares, profile.labels.size());
  codec.array(profile.sizes, features);
  codec.array(profile.values, Codec::kAnySize);
  codec.raw(profile.shares, profile.values.size());
  codec.check([&] { return profile.is_valid(features); });
}

}  // namespace hogwild::sgd
