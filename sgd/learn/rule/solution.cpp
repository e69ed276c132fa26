#include "sgd/learn/rule/solution.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <span>

#include "sgd/base/block_hash.hpp"
#include "sgd/base/mix64.hpp"
#include "sgd/learn/rule/finite.hpp"

namespace hogwild::sgd {
namespace {

template <class Number>
bool has_finite_values(const std::vector<Number>& values, std::size_t count) {
  return values.size() == count && are_finite(values);
}

/// Returns a hash of the bytes of `arrays`, which also depends on where each array ends.
std::uint64_t hash_arrays(const auto&... arrays) {
  std::uint64_t hash = 0;
  ((hash = mix64(hash) + hash_chunk(std::as_bytes(std::span(arrays)))), ...);
  return hash;
}

std::uint64_t hash_expansion(const LossExpansion& expansion) {
  const auto& [unit, width, loss, squared_slope, slopes, spreads, centres, head_size, head,
               penalty_scales] = expansion;
  return hash_arrays(std::array{unit, width, loss, squared_slope}, slopes, spreads, centres,
                     std::array{head_size}, head, penalty_scales);
}

}  // namespace

bool LossExpansion::is_valid(std::size_t parameters) const {
  return has_finite_values(slopes, parameters) && is_valid_except_slopes(parameters);
}

bool LossExpansion::is_valid_except_slopes(std::size_t parameters) const {
  const bool are_scalars_valid =
      unit > 0 && width > 0 && std::isfinite(unit + width + loss + squared_slope);
  const bool is_tail_valid =
      has_finite_values(spreads, parameters) && has_finite_values(centres, parameters);
  const std::size_t triangle_entries = head_size * (std::size_t{head_size} + 1) / 2;
  const bool is_head_valid = head_size <= parameters && has_finite_values(head, triangle_entries);
  return are_scalars_valid && is_tail_valid && is_head_valid &&
         std::ranges::all_of(penalty_scales, is_penalty_scale);
}

// The structured bindings stop compiling if a field is added, so none can be forgotten here.
std::uint64_t hash_solution(const Solution& solution) {
  const auto& [weights, lambda_ratio, score_factor, passes, gap, has_converged, is_cancelled,
               is_lambda_at_bound, expansion] = solution;
  const auto& [w, bias, unit, pattern] = weights;  // The pattern is a constant of the run.
  return hash_arrays(w, bias, std::array{unit, lambda_ratio, score_factor, gap.value_or(0.0)},
                     std::array{gap.has_value(), has_converged, is_cancelled, is_lambda_at_bound},
                     std::array{passes, expansion ? hash_expansion(*expansion) : 0});
}

}  // namespace hogwild::sgd
