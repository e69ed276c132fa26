#pragma once

// Finds out whether a file writes the day or the month first, as in 01/03/2024.
//
// The order belongs to a file, because a spreadsheet saves dates in the form of its user's country.
// It follows from the first dates that are valid in only one order, such as 23/09/2024. These are
// counted in the order of the records, so the result does not depend on chunks or threads.

#include <cstdint>
#include <optional>
#include <string_view>

#include "sgd/input/table/values/parse_values.hpp"

namespace hogwild::sgd {

/// The number of dates that are valid in only one order, and of those that are valid in both.
struct DateOrderCounts {
  std::uint64_t day_first = 0;
  std::uint64_t month_first = 0;
  std::uint64_t ambiguous = 0;

  /// Returns the order of the majority, or nullopt if there is a tie.
  [[nodiscard]] std::optional<DateOrder> find_majority() const;
  void merge(const DateOrderCounts& other);
};

/// Lets the dates of one column of a file vote on their order. Dates with dots vote separately from
/// the others, because a column may have both 21.8.2026 and 8/21/2026.
class DateOrderVote {
 public:
  /// Creates a vote for a column that usually has `order`. It ends after `max_votes` dates that are
  /// valid in only one order. The default is enough to outvote a few typos.
  explicit DateOrderVote(DateOrder order, std::uint64_t max_votes = 25)
      : order_(order), max_votes_(max_votes) {}

  /// Counts the next value of the column.
  void add(std::string_view text);

  [[nodiscard]] const DateOrderCounts& counts(bool has_dots) const {
    return has_dots ? dotted_ : others_;
  }
  /// Returns true if further values cannot change counts(has_dots).
  [[nodiscard]] bool has_ended(bool has_dots) const;
  /// Returns true if a date so far depends on a vote that has not ended.
  [[nodiscard]] bool is_needed() const;

 private:
  DateOrder order_;
  std::uint64_t max_votes_;
  DateOrderCounts dotted_;
  DateOrderCounts others_;
};

}  // namespace hogwild::sgd
