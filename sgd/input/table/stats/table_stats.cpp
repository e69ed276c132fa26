#include "sgd/input/table/stats/table_stats.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <optional>

#include "sgd/base/codec.hpp"
#include "sgd/base/text_buffer.hpp"
#include "sgd/input/table/values/parse_values.hpp"

namespace hogwild::sgd {
namespace {

/// Returns a rank that follows those of all `labels`.
std::uint64_t find_next_rank(const LabelOccurrences& labels) {
  std::uint64_t next = 0;
  for (const auto& [label, occurrences] : labels) next = std::max(next, occurrences.rank + 1);
  return next;
}

}  // namespace

void Occurrences::merge(const Occurrences& later) {
  const std::uint64_t total = count + later.count;
  if (count == 0) *this = later;
  count = total;
}

std::string Occurrences::format_place() const {
  if (!has_true_line) return file;
  return fmt::format("line {}{}", position.line, is_file_named ? " of " + file : "");
}

std::string Occurrences::format_example() const {
  return fmt::format("such as {} in {}", quote_value(value), format_place());
}

NumberStats NumberStats::measure(std::span<const double> values) {
  const auto first = std::ranges::find_if(values, [](double x) { return !std::isnan(x); });
  NumberStats stats;
  if (first == values.end()) return stats;

  // Sum relative to the first value, so that a constant column gets the deviation 0 exactly.
  const double origin = *first;
  double sum = 0.0;
  for (const double value : values) {
    if (std::isnan(value)) continue;
    ++stats.count;
    stats.zeros += value == 0.0 ? 1U : 0U;
    stats.range.merge({value, value});
    sum += value - origin;
    stats.squares += (value - origin) * (value - origin);
  }

  // With d = x − origin: mean = origin + Σd/n, and Σ(x − mean)² = Σd² − (Σd)²/n.
  const double shift = sum / static_cast<double>(stats.count);
  stats.mean = origin + shift;
  if (std::isfinite(stats.squares)) stats.squares = std::max(0.0, stats.squares - sum * shift);
  return stats;
}

void NumberStats::merge(const NumberStats& other) {
  if (other.count == 0) return;

  // For n and m values whose means differ by δ, the squares grow by δ²·n·m/(n + m).
  const double share = static_cast<double>(other.count) / static_cast<double>(count + other.count);
  const double step = other.mean - mean;
  squares += other.squares + static_cast<double>(count) * share * step * step;
  mean += step * share;

  count += other.count;
  zeros += other.zeros;
  range.merge(other.range);
  calendar |= other.calendar;
}

void NumberStats::scale(double factor) {
  count = static_cast<std::uint64_t>(static_cast<double>(count) * factor);
  zeros = static_cast<std::uint64_t>(static_cast<double>(zeros) * factor);
  squares *= factor;
}

void merge_each(std::span<const NumberStats> later, std::vector<NumberStats>& all) {
  all.resize(std::max(all.size(), later.size()));
  for (std::size_t i = 0; i < later.size(); ++i) all[i].merge(later[i]);
}

void code(Codec& codec, NumberStats& numbers) {
  codec.counter(numbers.count, numbers.zeros);
  if (numbers.count == 0) return;
  codec.fixed(numbers.mean, numbers.squares, numbers.range.min, numbers.range.max,
              numbers.calendar);
}

void MissingSpellings::add(std::string_view text) {
  if (!text.empty() && text.size() <= kMaxBytes && texts.size() < kMaxCount &&
      !texts.contains(text)) {
    texts.emplace(text);
  }
}

void MissingSpellings::merge(const MissingSpellings& other) {
  for (const std::string& text : other.texts) add(text);
}

void UnexpectedValues::merge(UnexpectedValues later) {
  invalid.merge(later.invalid);
  other_type.merge(later.other_type);
  misfits += later.misfits;
  std::ranges::move(later.examples, std::back_inserter(examples));
  examples.resize(std::min(examples.size(), kMaxExamples));
  missing.merge(later.missing);
  novel.merge(later.novel);
  clamped.merge(later.clamped);
  clamped_outliers.merge(later.clamped_outliers);
  novel_missing.merge(later.novel_missing);
  empty.merge(later.empty);
  small.merge(later.small);
  other_offset.merge(later.other_offset);
  has_day_first |= later.has_day_first;
  has_month_first |= later.has_month_first;
}

ColumnStats TableStats::column(std::size_t index) const {
  static const NumberStats kNoNumbers;
  static const ExtremeValues kNoExtremes;
  static const UnexpectedValues kNoValues;
  const auto found = unexpected.find(index);
  const bool is_known = index < numbers.size();
  return {is_known ? numbers[index] : kNoNumbers,
          index < extremes.size() ? extremes[index] : kNoExtremes,
          found == unexpected.end() ? kNoValues : found->second, is_known ? unlisted[index] : 0,
          rows};
}

void TableStats::merge(TableStats later) {
  rows += later.rows;

  merge_each(later.numbers, numbers);
  unlisted.resize(numbers.size());
  for (std::size_t i = 0; i < later.unlisted.size(); ++i) unlisted[i] += later.unlisted[i];
  if (extremes.empty()) extremes.swap(later.extremes);
  extremes.resize(std::max(extremes.size(), later.extremes.size()));
  for (std::size_t i = 0; i < later.extremes.size(); ++i) extremes[i].merge(later.extremes[i]);
  for (auto& [column, values] : later.unexpected) unexpected[column].merge(std::move(values));

  joined.merge(later.joined);
  unlabeled.merge(later.unlabeled);
  merge_labels(later.labels, labels);
  has_label_lists |= later.has_label_lists;
  if (later.targets.largest_magnitude() > targets.largest_magnitude()) {
    extreme_target = later.extreme_target;
  }
  targets.merge(later.targets);
}

void merge_labels(const LabelOccurrences& later, LabelOccurrences& labels) {
  std::optional<std::uint64_t> first_new_rank;  // Few parts have a new label, and so need this.
  for (const auto& [label, occurrences] : later) {
    if (const auto known = labels.find(label); known != labels.end()) {
      known->second.merge(occurrences);
      continue;
    }

    // A single name among the labels makes all of them classes, so names get extra room.
    const std::size_t limit = parse_formatted_number(label) ? kMaxOutputs : 2 * kMaxOutputs;
    if (labels.size() > limit) continue;

    if (!first_new_rank) first_new_rank = find_next_rank(labels);
    labels.emplace(label, occurrences).first->second.rank += *first_new_rank;
  }
}

std::string describe_values(const std::string& name, const Occurrences& values, std::uint64_t rows,
                            std::string_view problem) {
  // A single row, as from the form of the web page, needs neither a count nor a place.
  if (rows == 1) {
    return fmt::format(R"(column "{}": values such as {} {})", name, quote_value(values.value),
                       problem);
  }
  return fmt::format(R"(column "{}": {} of {} values {}, {})", name, values.count, rows, problem,
                     values.format_example());
}

std::string format_name_list(std::span<const std::string> names) {
  const std::size_t count = std::min<std::size_t>(names.size(), 20);
  const std::string more =
      count < names.size() ? fmt::format(" and {} more", names.size() - count) : "";
  return fmt::format("{}{}", fmt::join(names.first(count), ", "), more);
}

}  // namespace hogwild::sgd
