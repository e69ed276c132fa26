#include "sgd/input/table/values/date_order.hpp"

#include <algorithm>
#include <array>

namespace hogwild::sgd {

std::optional<DateOrder> DateOrderCounts::find_majority() const {
  if (day_first == month_first) return std::nullopt;
  return day_first > month_first ? DateOrder::kDayFirst : DateOrder::kMonthFirst;
}

void DateOrderCounts::merge(const DateOrderCounts& other) {
  day_first += other.day_first;
  month_first += other.month_first;
  ambiguous += other.ambiguous;
}

void DateOrderVote::add(std::string_view text) {
  const std::optional<DayAndMonth> date = find_day_and_month(text, order_);
  if (!date || has_ended(date->has_dots)) return;

  DateOrderCounts& counts = date->has_dots ? dotted_ : others_;
  if (!date->only_order) {
    ++counts.ambiguous;
  } else if (parse_time(text, *date->only_order)) {
    ++(date->only_order == DateOrder::kDayFirst ? counts.day_first : counts.month_first);
  }
}

bool DateOrderVote::has_ended(bool has_dots) const {
  return counts(has_dots).day_first + counts(has_dots).month_first >= max_votes_;
}

bool DateOrderVote::is_needed() const {
  return std::ranges::any_of(std::array{false, true}, [this](bool has_dots) {
    const DateOrderCounts& so_far = counts(has_dots);
    return so_far.day_first + so_far.month_first + so_far.ambiguous > 0 && !has_ended(has_dots);
  });
}

}  // namespace hogwild::sgd
