#include "sgd/input/table/columns/column_input.hpp"

#include <cmath>

#include "sgd/input/table/values/parse_values.hpp"

namespace hogwild::sgd {

void ColumnInput::select(std::size_t index, const ValueArray& values,
                         std::span<const float> sample_weights) {
  index_ = index;
  values_ = &values;
  sample_weights_ = sample_weights;
  texts_.reset();
  last_missing_.clear();
  date_orders_ = {};
  placeholders_.clear();
}

std::optional<DateOrder> ColumnInput::find_date_order(bool has_dots) {
  auto& cached = date_orders_[has_dots ? 1 : 0];
  if (cached) return *cached;

  const Result<std::optional<DateOrder>> found = find_order_(index_, has_dots);
  if (!found && status_) status_ = std::unexpected(found.error());
  const std::optional<DateOrder> order = found.value_or(std::nullopt);
  if (order && !has_dots && use_ == TableUse::kFit) {
    UnexpectedValues& seen = stats_.unexpected[index_];
    seen.has_day_first |= order == DateOrder::kDayFirst;
    seen.has_month_first |= order == DateOrder::kMonthFirst;
  }
  return cached.emplace(order);
}

std::string ColumnInput::format_text(std::size_t row) const {
  std::string text;
  values_->append_text(row, decimal_separator_, text);
  return text;
}

std::span<double> ColumnInput::make_numbers() {
  numbers_.resize(size());
  return numbers_;
}

std::span<std::uint8_t> ColumnInput::make_placeholders() {
  placeholders_.assign(size(), 0);
  return placeholders_;
}

std::vector<FeatureEntry>& ColumnInput::dictionary_entries() {
  if (index_ >= dictionary_entries_.size()) dictionary_entries_.resize(index_ + 1);
  return dictionary_entries_[index_];
}

bool ColumnInput::check_missing(std::string_view text) {
  if (text == last_missing_) return true;
  if (!is_missing(text)) return false;

  last_missing_ = text;
  if (use_ == TableUse::kFit) stats_.unexpected[index_].missing.add(text);
  return true;
}

/// Returns the `numbers` of the training rows that have a nonzero sample weight.
std::span<const double> ColumnInput::select_trained(std::span<const double> numbers) {
  if (sample_weights_.empty()) return numbers;

  trained_numbers_.clear();
  for (std::size_t row = 0; row < numbers.size(); ++row) {
    if (is_trained(row)) trained_numbers_.push_back(numbers[row]);
  }
  return trained_numbers_;
}

void ColumnInput::measure(std::span<const double> numbers, std::uint64_t calendar) {
  if (!is_training(use_)) return;

  NumberStats stats = NumberStats::measure(select_trained(numbers));
  stats.calendar = calendar;
  stats_.numbers[index_].merge(stats);
}

void ColumnInput::measure_extremes(std::span<const double> numbers) {
  if (!is_training(use_)) return;

  stats_.extremes.resize(stats_.numbers.size());
  stats_.extremes[index_].add_rows(select_trained(numbers));
}

void ColumnInput::collect(std::span<const double> numbers, ColumnValues& collected) const {
  for (std::size_t row = 0; row < numbers.size(); ++row) {
    if (!std::isnan(numbers[row]) && is_trained(row)) collected.numbers.push_back(numbers[row]);
  }
}

void ColumnInput::describe_first(std::size_t row, Occurrences& occurrences) const {
  const std::uint64_t rank = occurrences.rank;
  occurrences = locate_(row);
  occurrences.rank = rank;
  occurrences.count = 1;
  occurrences.value = format_text(row);
}

void ColumnInput::count_all_empty() {
  if (size() == 0) return;
  Occurrences& empty = stats_.unexpected[index_].empty;
  count(empty, /*row=*/0);
  empty.count += size() - 1;
}

void ColumnInput::count_misfit(Occurrences UnexpectedValues::* member, std::size_t row) {
  UnexpectedValues& unexpected = stats_.unexpected[index_];
  count(unexpected.*member, row);
  ++unexpected.misfits;
  if (use_ == TableUse::kFit && unexpected.examples.size() < UnexpectedValues::kMaxExamples) {
    unexpected.examples.push_back(format_text(row));
  }
}

void ColumnInput::fail(std::size_t row, std::string reason) {
  const Occurrences place = locate_(row);
  if (status_ || place.position.line < status_.error().line) {
    status_ = error_at(place.file, place.position, std::move(reason));
  }
}

}  // namespace hogwild::sgd
