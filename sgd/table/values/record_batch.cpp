#include "sgd/table/values/record_batch.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "sgd/base/decimal.hpp"
#include "sgd/table/values/parse_values.hpp"

namespace hogwild::sgd {
namespace {

void append_real(auto number, char decimal_separator, std::string& out) {
  const auto exact = static_cast<double>(number);
  if (exact == std::floor(exact) && std::abs(exact) < 0x1p63) {
    return append_number(static_cast<std::int64_t>(exact), out);
  }
  const std::size_t start = out.size();
  append_number(number, out);
  std::replace(out.begin() + static_cast<std::ptrdiff_t>(start), out.end(), '.', decimal_separator);
}

/// Appends a date, a time of day or both, to the microsecond.
void append_time(double seconds, bool has_date, bool has_clock, std::string& out) {
  constexpr double kMaxSeconds = 1e13;  // far beyond the year 9999, where parse_time() ends
  constexpr std::int64_t kMicroseconds = 1'000'000;
  if (std::abs(seconds) > kMaxSeconds) return append_number(seconds, out);
  double days = std::floor(seconds / kDaySeconds);
  std::int64_t clock = std::llround((seconds - days * kDaySeconds) * kMicroseconds);
  if (clock == static_cast<std::int64_t>(kDaySeconds) * kMicroseconds) {
    days += 1;
    clock = 0;
  }
  if (has_date) out += format_date(days);
  if (!has_clock) return;
  const std::int64_t whole = clock / kMicroseconds;
  out += fmt::format("{}{:02}:{:02}:{:02}", has_date ? " " : "", whole / 3600, whole / 60 % 60,
                     whole % 60);
  if (clock % kMicroseconds != 0) out += fmt::format(".{:06}", clock % kMicroseconds);
}

template <typename Value>
void gather_rows(std::span<const std::uint32_t> rows, std::vector<Value>& values) {
  for (std::size_t i = 0; i < rows.size(); ++i) values[i] = values[rows[i]];
  values.resize(rows.size());
}

}  // namespace

void ValueArray::append_text(std::size_t row, char decimal_separator, std::string& out) const {
  if (type == Type::kStrings) return void(out += strings[row]);
  const double number = numbers[row];
  if (std::isnan(number)) return;
  switch (type) {
    case Type::kBooleans:
      return void(out += number != 0.0 ? "true" : "false");
    case Type::kIntegers:
      return append_number(integers[row], out);
    case Type::kFloats:
      return append_real(static_cast<float>(number), decimal_separator, out);
    case Type::kStrings:
    case Type::kDoubles:
      return append_real(number, decimal_separator, out);
    case Type::kDurations:
      append_real(number, '.', out += "PT");
      return void(out += 'S');
    case Type::kDates:
    case Type::kTimestamps:
    case Type::kTimesOfDay:
      append_time(number, type != Type::kTimesOfDay, type != Type::kDates, out);
      if (!zone.empty()) {
        out += zone == "UTC" || zone == "Etc/UTC" ? "Z" : fmt::format("Z[{}]", zone);
      }
  }
}

void ValueArray::assign_missing(std::size_t rows) {
  type = Type::kStrings;
  writer_type = WriterType::kUnknown;
  strings.assign(rows, {});
}

void ValueArray::keep_rows(std::span<const std::uint32_t> rows) {
  type == Type::kStrings ? gather_rows(rows, strings) : gather_rows(rows, numbers);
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
  views_.clear();
  for (std::size_t start = 0; const std::size_t end : ends_) {
    views_.emplace_back(text_.data() + start, end - start);
    start = end;
  }
  return views_;
}

std::size_t RecordBatch::choose_row_limit(std::size_t columns) {
  constexpr std::size_t kValues = 16'000;
  constexpr std::size_t kMinRows = 64;
  constexpr std::size_t kMaxRows = 1'000;
  return std::clamp(kValues / (columns + 1), kMinRows, kMaxRows);
}

}  // namespace hogwild::sgd
