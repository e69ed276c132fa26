#include "membership/types/member.hpp"

#include <algorithm>
#include <tuple>

namespace hogwild::membership {

std::string to_string(const NodeId& id) {
  return short_id_to_string(id.high) + short_id_to_string(id.low);
}

std::string short_id_to_string(std::uint64_t short_id) {
  std::string text(16, '0');
  for (auto digit = text.rbegin(); digit != text.rend(); ++digit) {
    *digit = "0123456789abcdef"[short_id % 16];
    short_id /= 16;
  }
  return text;
}

bool is_valid_name(std::string_view name) {
  const auto is_allowed = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' ||
           c == '_' || c == '-';
  };
  return !name.empty() && name.size() <= kMaxNameBytes && std::ranges::all_of(name, is_allowed);
}

bool is_valid(const Profile& profile) {
  return is_valid_name(profile.name) && profile.meta.size() <= kMaxMetaBytes &&
         profile.id.short_id() != 0 && !profile.gossip.is_unspecified();
}

bool started_before(const Profile& a, const Profile& b) {
  return std::tie(a.start_time_unix_ms, a.id) < std::tie(b.start_time_unix_ms, b.id);
}

void RttEstimator::add(Duration sample) {
  sample = std::max(sample, Duration::zero());
  if (!smoothed_) {
    smoothed_ = sample;
    deviation_ = sample / 2;
    return;
  }

  // Update both moving averages with the gains of RFC 6298: β = 1/4 and α = 1/8.
  const Duration error = sample - *smoothed_;
  deviation_ += (std::chrono::abs(error) - deviation_) / 4;
  *smoothed_ += error / 8;
}

Duration RttEstimator::timeout(Duration min_timeout, Duration max_timeout) const {
  if (!smoothed_) return max_timeout;
  return std::clamp(*smoothed_ + 4 * deviation_, min_timeout, max_timeout);
}

std::string_view to_string(MemberState state) {
  constexpr std::array kNames = {"alive", "suspect", "dead", "left"};
  return kNames[static_cast<std::size_t>(state)];
}

}  // namespace hogwild::membership
