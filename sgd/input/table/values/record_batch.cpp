#include "sgd/input/table/values/record_batch.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <cstring>
#include <limits>

#include "sgd/base/decimal.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/base/text_buffer.hpp"
#include "sgd/input/table/values/parse_values.hpp"

namespace hogwild::sgd {
namespace {

/// Appends a float or a double in its shortest form. A whole number is written as an integer.
void append_real(auto number, char decimal_separator, std::string& out) {
  const auto exact = static_cast<double>(number);
  if (exact == std::floor(exact) && std::abs(exact) < 0x1p63) {
    append_number(static_cast<std::int64_t>(exact), out);
    return;
  }

  const std::size_t start = out.size();
  append_number(number, out);
  std::replace(out.begin() + static_cast<std::ptrdiff_t>(start), out.end(), '.', decimal_separator);
}

/// Appends the date, the time of day or both of a time in `seconds` since 1970, to the microsecond.
void append_time(double seconds, bool has_date, bool has_clock, std::string& out) {
  constexpr double kMaxSeconds = 1e13;  // far beyond the year 9999, where parse_time() ends
  constexpr std::int64_t kMicrosecondsPerSecond = 1'000'000;
  if (std::abs(seconds) > kMaxSeconds) {
    append_number(seconds, out);
    return;
  }

  // Split the time into whole days and microseconds. Rounding may carry over into the next day.
  double days = std::floor(seconds / kDaySeconds);
  std::int64_t microseconds = std::llround((seconds - days * kDaySeconds) * kMicrosecondsPerSecond);
  if (microseconds == static_cast<std::int64_t>(kDaySeconds) * kMicrosecondsPerSecond) {
    days += 1;
    microseconds = 0;
  }

  if (has_date) out += format_date(days);
  if (!has_clock) return;

  const std::int64_t whole_seconds = microseconds / kMicrosecondsPerSecond;
  out += fmt::format("{}{:02}:{:02}:{:02}", has_date ? " " : "", whole_seconds / 3600,
                     whole_seconds / 60 % 60, whole_seconds % 60);
  if (microseconds % kMicrosecondsPerSecond != 0) {
    out += fmt::format(".{:06}", microseconds % kMicrosecondsPerSecond);
  }
}

/// Calls visit(element) for each element of the binary list in `row` of `lists`.
void visit_list_elements(const ValueArray& lists, std::size_t row, const auto& visit) {
  const auto visit_as = [&, bytes = lists.strings[row]](auto element) {
    for (std::size_t at = 0; at < bytes.size(); at += sizeof element) {
      std::memcpy(&element, bytes.data() + at, sizeof element);
      visit(element);
    }
  };

  if (lists.element_type == ValueArray::Type::kFloats) {
    visit_as(float{});
  } else if (lists.element_type == ValueArray::Type::kDoubles) {
    visit_as(double{});
  } else {
    visit_as(std::int64_t{});
  }
}

/// Appends the binary list in `row` of `lists` as JSON.
void append_list(const ValueArray& lists, std::size_t row, std::string& out) {
  out += '[';
  visit_list_elements(lists, row, [&out](auto element) {
    if (out.back() != '[') out += ',';
    out += std::isnan(element) ? "null" : format_number(element);
  });
  out += ']';
}

/// Returns `text` without the white space around it, which may include line breaks.
std::string_view trim_white_space(std::string_view text) {
  while (!text.empty() && static_cast<unsigned char>(text.front()) <= ' ') text.remove_prefix(1);
  while (!text.empty() && static_cast<unsigned char>(text.back()) <= ' ') text.remove_suffix(1);
  return text;
}

/// Says how much of a list of numbers a text holds.
enum class NumberList : std::uint8_t { kNone, kShortened, kComplete };

/// Appends the numbers of `text` to `list`. It reads JSON's "[0.5, 1]", and NumPy's forms "[0.5 1.
/// ]", "array([0.5, 1. ], dtype=float32)" and "[np.float32(0.5), np.float32(1.0)]".
NumberList parse_number_list(std::string_view text, std::vector<double>& list) {
  if ((text.starts_with("array([") || text.starts_with("tensor([")) && text.ends_with(')')) {
    text.remove_prefix(text.find('['));
    text = text.substr(0, text.rfind(']') + 1);
  }
  // The embedding of a batch of one text is a matrix with one row.
  if (text.starts_with("[[") && text.ends_with("]]")) text = text.substr(1, text.size() - 2);
  if (!text.starts_with('[') || !text.ends_with(']')) return NumberList::kNone;
  text = text.substr(1, text.size() - 2);

  const char separator = text.contains(',') ? ',' : ' ';
  NumberList found = NumberList::kComplete;
  for (text = trim_white_space(text); !text.empty(); text = trim_white_space(text)) {
    std::string_view element = trim_white_space(take_until(text, separator));
    if (element.starts_with("np.") && element.ends_with(')')) {
      element.remove_suffix(1);
      element.remove_prefix(element.find('(') + 1);
    }

    if (const std::optional<double> number = parse_number<double>(element)) {
      list.push_back(*number);
    } else if (element == "null") {
      list.push_back(std::numeric_limits<double>::quiet_NaN());
    } else if (element == "..." && !list.empty()) {
      found = NumberList::kShortened;
    } else {
      return NumberList::kNone;
    }
  }
  return found;
}

/// Keeps only the elements of `values` at the ascending positions `rows`.
template <typename Value>
void gather_rows(std::span<const std::uint32_t> rows, std::vector<Value>& values) {
  for (std::size_t i = 0; i < rows.size(); ++i) values[i] = values[rows[i]];
  values.resize(rows.size());
}

}  // namespace

bool is_shortened_array(std::string_view text) {
  std::vector<double> list;
  return parse_number_list(text, list) == NumberList::kShortened;
}

bool ValueArray::read_numbers(std::size_t row, std::vector<double>& list) const {
  list.clear();
  if (type == Type::kStrings) return parse_number_list(strings[row], list) == NumberList::kComplete;
  if (!has_lists() || std::isnan(numbers[row])) return false;

  visit_list_elements(*this, row,
                      [&](auto number) { list.push_back(static_cast<double>(number)); });
  return true;
}

void ValueArray::append_text(std::size_t row, char decimal_separator, std::string& out) const {
  if (type == Type::kStrings) {
    out += strings[row];
    return;
  }

  const double number = numbers[row];
  if (std::isnan(number)) return;  // A missing value is an empty field.

  switch (type) {
    case Type::kStrings:  // Handled above.
      break;
    case Type::kLists:
      append_list(*this, row, out);
      break;
    case Type::kBooleans:
      out += number != 0.0 ? "true" : "false";
      break;
    case Type::kIntegers:
      append_number(integers[row], out);
      break;
    case Type::kFloats:
      append_real(static_cast<float>(number), decimal_separator, out);
      break;
    case Type::kDoubles:
      append_real(number, decimal_separator, out);
      break;
    case Type::kDurations:  // ISO 8601, such as PT1.5S
      out += "PT";
      append_real(number, '.', out);
      out += 'S';
      break;
    case Type::kDates:
    case Type::kTimestamps:
    case Type::kTimesOfDay:
      append_time(number, /*has_date=*/type != Type::kTimesOfDay,
                  /*has_clock=*/type != Type::kDates, out);
      // A time with a zone is stored in UTC, so it gets a Z, and then the zone's name (RFC 9557).
      if (!zone.empty()) {
        const bool is_utc = zone == "UTC" || zone == "Etc/UTC";
        out += is_utc ? "Z" : fmt::format("Z[{}]", zone);
      }
      break;
  }
}

void ValueArray::assign_missing(std::size_t rows) {
  type = Type::kStrings;
  writer_type = WriterType::kUntyped;
  is_compact = false;
  records.clear();
  codes.clear();
  strings.assign(rows, {});
  list_rows.clear();
  object_rows.clear();
}

void ValueArray::keep_rows(std::span<const std::uint32_t> rows) {
  // A compact array has other rows than its batch.
  std::vector<std::uint32_t> own_rows;
  if (is_compact) {
    for (std::uint32_t i = 0; i < records.size(); ++i) {
      const auto found = std::ranges::equal_range(rows, records[i]);
      if (found.empty()) continue;
      records[own_rows.size()] = static_cast<std::uint32_t>(found.begin() - rows.begin());
      own_rows.push_back(i);
    }
    records.resize(own_rows.size());
    rows = own_rows;
  }

  if (type == Type::kStrings || has_lists()) gather_rows(rows, strings);
  if (!codes.empty()) gather_rows(rows, codes);
  if (type != Type::kStrings) gather_rows(rows, numbers);
  if (type == Type::kIntegers) gather_rows(rows, integers);

  for (std::vector<std::uint32_t>* marked : {&list_rows, &object_rows}) {
    std::erase_if(*marked, [&](auto row) { return !std::ranges::binary_search(rows, row); });
    for (std::uint32_t& row : *marked) {
      row = static_cast<std::uint32_t>(std::ranges::lower_bound(rows, row) - rows.begin());
    }
  }
}

std::span<const std::string_view> TextFormatter::format(const ValueArray& values,
                                                        char decimal_separator) {
  if (values.type == ValueArray::Type::kStrings) return values.strings;

  text_.clear();
  ends_.clear();
  for (std::size_t row = 0; row < values.size(); ++row) {
    values.append_text(row, decimal_separator, text_);
    ends_.push_back(text_.size());
  }

  // Create the views only now, because `text_` may have moved while it grew.
  views_.clear();
  std::size_t start = 0;
  for (const std::size_t end : ends_) {
    views_.emplace_back(text_.data() + start, end - start);
    start = end;
  }
  return views_;
}

std::size_t RecordBatch::choose_row_limit(std::size_t columns) {
  // At 16 bytes per string_view, this many values take 250 KiB, which fits into the CPU cache.
  constexpr std::size_t kValues = 16'000;
  constexpr std::size_t kMinRows = 64;
  constexpr std::size_t kMaxRows = 1'000;
  return std::clamp(kValues / (columns + 1), kMinRows, kMaxRows);
}

}  // namespace hogwild::sgd
