#include "sgd/table/values/record_batch.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "sgd/base/decimal.hpp"
#include "sgd/table/values/parse_values.hpp"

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

/// Keeps only the elements of `values` at the ascending positions `rows`.
template <typename Value>
void gather_rows(std::span<const std::uint32_t> rows, std::vector<Value>& values) {
  for (std::size_t i = 0; i < rows.size(); ++i) values[i] = values[rows[i]];
  values.resize(rows.size());
}

}  // namespace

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
  writer_type = WriterType::kUnknown;
  strings.assign(rows, {});
}

void ValueArray::keep_rows(std::span<const std::uint32_t> rows) {
  if (type == Type::kStrings) {
    gather_rows(rows, strings);
  } else {
    gather_rows(rows, numbers);
  }
  if (type == Type::kIntegers) gather_rows(rows, integers);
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
