#include "sgd/rows/training/placeholder_rule.hpp"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstddef>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "sgd/base/decimal.hpp"

namespace hogwild::sgd {
namespace {

// The thresholds in this file are heuristics. The `placeholder` jobs of the recorded table judge
// them. A gap is measured in widths of the range of the ordinary values. The rows of a sketch are
// not whole numbers, so their limits lie between two integers.

constexpr double kMinCodeRows = 1.5;
constexpr double kMinCodeGap = 2;
constexpr double kMinNumberRows = 4.5;
constexpr double kMinNumberGap = 4;
constexpr std::size_t kMinOrdinaryValues = 5;  // Fewer levels say little about a range.

using Values = std::span<const WeightedValue>;

/// Returns true if `value` is written with nines, like −9, 99, 998 or −999.9.
bool has_nines(double value) {
  constexpr double kMaxMagnitude = 1e16;  // A double has no more exact digits.
  if ((value > -9.0 && value < 96.0) || std::abs(value) > kMaxMagnitude) return false;

  // As a double, the float 999.9 has the digits 999.9000244140625.
  const double magnitude = std::abs(value);
  const auto single = static_cast<float>(magnitude);
  std::string digits = single == magnitude ? format_number(single, std::chars_format::fixed)
                                           : format_number(magnitude, std::chars_format::fixed);
  std::erase(digits, '.');
  return digits.front() == '9' && digits.back() >= '6' &&
         digits.find_first_not_of('9') >= digits.size() - 1;
}

/// Judges the ends of a column, on the assumption that its `ordinary` values lie between them.
class EndJudge {
 public:
  /// REQUIRES: `ordinary` has at least two ascending values.
  EndJudge(Values ordinary, PlaceholderContext context, bool is_mostly_zero)
      : min_(ordinary.front().value),
        max_(ordinary.back().value),
        has_clear_range_(ordinary.size() >= kMinOrdinaryValues),
        is_mostly_zero_(is_mostly_zero),
        context_(context) {}

  /// Appends the placeholders of `end` to `found`. Returns false if `end` has an ordinary value.
  [[nodiscard]] bool add_placeholders(Values end, std::vector<Placeholder>& found) const {
    bool has_number = false;
    for (const WeightedValue each : end) {
      const double gap = std::max(min_ - each.value, each.value - max_) / (max_ - min_);

      // A single outlier is no placeholder, but it must not hide one.
      if (each.weight < kMinCodeRows) {
        if (gap > kMinCodeGap) continue;
        return false;
      }

      if (!is_isolated_code(each.value, gap)) {
        // Several values that are no codes are a second cluster of genuine values.
        if (has_number || !is_isolated_number(each, gap)) return false;
        has_number = true;
      }
      found.push_back({.value = each.value, .gap = gap});
    }
    return true;
  }

 private:
  /// Returns true if `value` is a customary code of surveys and instruments, and stands apart.
  [[nodiscard]] bool is_isolated_code(double value, double gap) const {
    if (context_.is_date) return false;
    const bool is_far = gap > kMinCodeGap && (has_clear_range_ || !context_.is_crossed);

    // A small negative integer may also start a scale, which then includes 0 or is symmetric.
    // A scale may skip 0, and a genuine value would lose its products in a cross.
    const bool is_small_negative = value < 0.0 && value > -9.0 && value == std::floor(value);
    if (is_small_negative) {
      return max_ != -value && (is_far || (min_ > 0.0 && !context_.is_crossed));
    }

    const bool has_impossible_sign = value < 0.0 && min_ >= 0.0;
    return (is_far || has_impossible_sign) && has_nines(value);
  }

  /// Returns true if `each` stands so far apart that it is a placeholder, whatever its digits.
  [[nodiscard]] bool is_isolated_number(WeightedValue each, double gap) const {
    // In a column of mostly zeros, both the zeros and a few large values are normal.
    return each.weight >= kMinNumberRows && gap > kMinNumberGap && has_clear_range_ &&
           !is_mostly_zero_ && !context_.is_crossed;
  }

  double min_;
  double max_;
  bool has_clear_range_;
  bool is_mostly_zero_;
  PlaceholderContext context_;
};

}  // namespace

std::vector<Placeholder> find_placeholders(const ExtremeValues& extremes,
                                           PlaceholderContext context) {
  // A code beside a single other value is already an indicator.
  constexpr std::size_t kMinOtherValues = 2;
  const Values all = extremes.values;
  const bool is_mostly_zero = extremes.zeros > extremes.numbers / 2;

  // One code can hide another, as 998 hides 999, so choose the largest set that stands apart.
  std::vector<Placeholder> best;
  for (std::size_t low = 0; low < ExtremeValues::kPerEnd; ++low) {
    for (std::size_t high = 0; high < ExtremeValues::kPerEnd; ++high) {
      if (low + high + kMinOtherValues > all.size()) continue;
      const EndJudge judge(all.subspan(low, all.size() - low - high), context, is_mostly_zero);

      std::vector<Placeholder> found;
      const bool stands_apart = judge.add_placeholders(all.first(low), found) &&
                                judge.add_placeholders(all.last(high), found);
      if (stands_apart && found.size() > best.size()) best = std::move(found);
    }
  }
  return best;
}

}  // namespace hogwild::sgd
