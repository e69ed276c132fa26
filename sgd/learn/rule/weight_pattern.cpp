#include "sgd/learn/rule/weight_pattern.hpp"

#include <algorithm>
#include <functional>
#include <limits>
#include <utility>

#include "sgd/base/codec.hpp"

namespace hogwild::sgd {

std::optional<std::size_t> WeightPattern::Row::find(std::uint32_t output) const {
  if (is_full()) return output < size ? std::optional(first + output) : std::nullopt;
  const std::uint16_t* const found = std::lower_bound(outputs, outputs + size, output);
  if (found == outputs + size || *found != output) return std::nullopt;
  return first + static_cast<std::size_t>(found - outputs);
}

void WeightPattern::Lists::append(const Row& row) {
  row.for_each([&](std::size_t /*position*/, std::uint32_t output) {
    outputs.push_back(static_cast<std::uint16_t>(output));
  });
  end_row();
}

WeightPattern::WeightPattern(Lists lists)
    : lists_(std::make_shared<const Lists>(std::move(lists))) {}

bool WeightPattern::fits(std::size_t features, std::size_t outputs) const {
  if (is_full()) return true;
  const std::vector<std::uint32_t>& starts = lists_->starts;
  const std::span<const std::uint16_t> all = lists_->outputs;
  if (starts.size() != features + 1 || starts.front() != 0 || starts.back() != all.size() ||
      !std::ranges::is_sorted(starts)) {
    return false;
  }

  for (std::size_t feature = 0; feature < features; ++feature) {
    const auto listed = all.subspan(starts[feature], starts[feature + 1] - starts[feature]);
    const bool ascends = std::ranges::adjacent_find(listed, std::greater_equal()) == listed.end();
    if (!ascends || (!listed.empty() && listed.back() >= outputs)) return false;
  }
  return true;
}

std::size_t WeightPattern::find_feature(std::size_t position, std::size_t outputs) const {
  if (is_full()) return position / outputs;
  const std::vector<std::uint32_t>& starts = lists_->starts;
  return static_cast<std::size_t>(std::ranges::upper_bound(starts, position) - starts.begin()) - 1;
}

WeightPattern WeightPattern::select(std::span<const std::uint32_t> features,
                                    std::size_t outputs) const {
  if (is_full()) return {};
  Lists selected;
  for (const std::uint32_t feature : features) selected.append(row(feature, outputs));
  return WeightPattern(std::move(selected));
}

bool operator==(const WeightPattern& a, const WeightPattern& b) {
  return a.lists_ == b.lists_ || (!a.is_full() && !b.is_full() && *a.lists_ == *b.lists_);
}

void code(Codec& codec, WeightPattern& pattern, std::size_t features, std::size_t outputs) {
  WeightPattern::Lists lists = pattern.is_full() ? WeightPattern::Lists() : pattern.lists();
  codec.raw(lists.starts, features + 1);
  codec.array(lists.outputs, std::numeric_limits<std::int32_t>::max());
  if (codec.is_reading() && codec.ok()) pattern = WeightPattern(std::move(lists));
  codec.check([&] { return pattern.fits(features, outputs); });
}

}  // namespace hogwild::sgd
