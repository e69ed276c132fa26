#include "sgd/data/dataset/labels.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cassert>
#include <cmath>
#include <numeric>
#include <ranges>
#include <set>
#include <string_view>

#include "sgd/base/decimal.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/base/text_buffer.hpp"

namespace hogwild::sgd {
namespace {

Result<RowLabels> encode_targets(const RowSelection& rows, const LabelEncoding& encoding) {
  std::vector<float> targets(rows.row_count());
  Result<void> status;
  rows.for_each_row([&](const RowBatch& batch, std::size_t row, std::uint64_t number) {
    const auto label = targets[number] = static_cast<float>(batch.label[row] - encoding.offset);
    if (encoding.is_regression()) return;
    // Branch-free, because the classes come in unpredictable order.
    targets[number] =
        static_cast<float>(int{label == encoding.positive()} - int{label == encoding.negative()});
    if (targets[number] != 0.0F || !status) return;
    status = batch.row_error(
        row, fmt::format("label {}; expected {} or {}, the classes of the training data",
                         format_label(label), format_label(encoding.negative()),
                         format_label(encoding.positive())));
  });
  if (!status) return std::unexpected(status.error());
  return RowLabels(std::move(targets));
}

Result<RowLabels> encode_outputs(const RowSelection& rows, const LabelEncoding& encoding) {
  std::set<float> unknown;
  Result<void> status;
  rows.for_each_row([&](const RowBatch& batch, std::size_t row, std::uint64_t /*number*/) {
    batch.for_each_label(row, [&](double exact) {
      const auto label = static_cast<float>(exact);
      if (!status || encoding.find_output(label) != LabelEncoding::kNoOutput) return;
      unknown.insert(label);
      if (encoding.labels.size() + unknown.size() > kMaxOutputs) {
        status = batch.row_error(row, describe_unfit_class(label));
      }
    });
  });
  if (!status) return std::unexpected(status.error());

  const LabelEncoding unseen{{unknown.begin(), unknown.end()}};
  std::vector<std::uint64_t> start(rows.row_count() + 1);
  std::vector<std::uint32_t> positive;
  positive.reserve(rows.row_count());
  rows.for_each_row([&](const RowBatch& batch, std::size_t row, std::uint64_t number) {
    batch.for_each_label(row, [&](double exact) {
      const auto label = static_cast<float>(exact);
      const std::uint32_t output = encoding.find_output(label);
      const bool is_known = output != LabelEncoding::kNoOutput;
      positive.push_back(is_known ? output : encoding.output_count() + unseen.find_output(label));
    });
    std::ranges::sort(std::span(positive).subspan(start[number]));
    start[number + 1] = positive.size();
  });
  return RowLabels(encoding.output_count(), encoding.is_multilabel, std::move(start),
                   std::move(positive), unseen.labels);
}

/// Returns true for a large label with a fraction. A class is a float, which would round it, so it
/// is taken for a target even in a shard that has no other label.
bool is_measurement(double label) {
  constexpr double kMaxFractionalClass = 1000;
  return std::abs(label) > kMaxFractionalClass && label != std::nearbyint(label);
}

/// Returns true if a few whole numbers, with these numbers of rows, are scores such as 0, 2, …, 10,
/// or counts, whose frequencies fall from one peak until they peter out. Taking classes for numbers
/// does more harm than the reverse, so anything less clear is classes.
bool look_like_few_counts(const std::map<double, std::uint64_t>& counts) {
  constexpr std::size_t kMinLabels = 6;
  constexpr double kMinPeakToTail = 30;
  constexpr double kNoiseDeviations = 3;
  if (counts.size() < kMinLabels || counts.begin()->first != 0) return false;
  const double step = std::next(counts.begin())->first;
  const auto peak =
      std::ranges::max_element(counts, {}, [](const auto& entry) { return entry.second; });
  bool has_equal_steps = true;
  bool has_one_peak = true;
  for (auto left = counts.begin(), right = std::next(left); right != counts.end(); left = right++) {
    const auto a = static_cast<double>(left->second);
    const auto b = static_cast<double>(right->second);
    has_equal_steps &= right->first - left->first == step;
    has_one_peak &=
        (left->first < peak->first ? a - b : b - a) <= kNoiseDeviations * std::sqrt(a + b);
  }
  // Codes often go up by tens or hundreds.
  if (step > 1) return has_equal_steps && step < 10;
  return has_one_peak && static_cast<double>(peak->second) >
                             kMinPeakToTail * static_cast<double>(counts.rbegin()->second);
}

}  // namespace

std::uint32_t LabelEncoding::find_output(float label) const {
  const auto at = std::lower_bound(labels.begin(), labels.end(), label);
  if (at == labels.end() || *at != label) return kNoOutput;
  return static_cast<std::uint32_t>(at - labels.begin());
}

RowLabels::RowLabels(std::uint32_t output_count, bool is_multilabel,
                     std::vector<std::uint64_t> start, std::vector<std::uint32_t> positive,
                     std::vector<float> unseen)
    : output_count_(output_count),
      is_multilabel_(is_multilabel),
      start_(std::move(start)),
      positive_(std::move(positive)),
      unseen_(std::move(unseen)) {
  assert(output_count_ > 1);
  assert(!start_.empty() && start_.front() == 0 && start_.back() == positive_.size());
}

std::uint64_t RowLabels::unseen_count() const {
  const auto is_unseen = [this](std::uint32_t output) { return output >= output_count_; };
  return static_cast<std::uint64_t>(std::ranges::count_if(positive_, is_unseen));
}

std::vector<std::uint64_t> RowLabels::counts() const {
  std::vector<std::uint64_t> rows(std::max<std::size_t>(2, output_count_ + unseen_.size()));
  for (const float target : target_) ++rows[target > 0.0F ? 1 : 0];
  for (const std::uint32_t output : positive_) ++rows[output];
  return rows;
}

double RowLabels::majority_fraction() const {
  return static_cast<double>(std::ranges::max(counts())) /
         static_cast<double>(std::max<std::size_t>(row_count(), 1));
}

void RowLabels::set_weights(std::span<const float> weights) {
  assert(weights.empty() || weights.size() == row_count());
  weight_.assign(weights.begin(), weights.end());
  double sum = 0.0;
  double squares = 0.0;
  for (const double weight : weights) {
    sum += weight;
    squares += weight * weight;
  }
  mean_weight_ = weights.empty() ? 1.0 : sum / static_cast<double>(weights.size());
  mean_squared_weight_ = weights.empty() ? 1.0 : squares / static_cast<double>(weights.size());
}

void RowLabels::set_mean_weight(double mean, double mean_square) {
  assert(mean > 0.0);
  if (weight_.empty() && mean != 1.0) weight_.assign(row_count(), 1.0F);
  mean_weight_ = mean;
  mean_squared_weight_ = mean_square;
}

RowLabels RowLabels::select_rows(std::span<const std::size_t> source) const {
  const auto pick = [&]<class T>(const std::vector<T>& from) {
    std::vector<T> picked(from.empty() ? 0 : source.size());
    for (std::size_t row = 0; row < picked.size(); ++row) picked[row] = from[source[row]];
    return picked;
  };
  RowLabels ordered(pick(target_));
  if (output_count_ > 1) {
    ordered = {output_count_, is_multilabel_, {0}, {}, unseen_};
    ordered.start_.reserve(source.size() + 1);
    ordered.positive_.reserve(positive_.size());
    for (const std::size_t row : source) {
      std::ranges::copy(positives(row), std::back_inserter(ordered.positive_));
      ordered.start_.push_back(ordered.positive_.size());
    }
  }
  ordered.set_weights(pick(weight_));
  ordered.set_groups(pick(group_));
  return ordered;
}

bool look_like_targets(const std::map<double, std::uint64_t>& counts) {
  constexpr double kMaxNumbersPerClass = 1.25;  // A few class numbers may be unused.
  constexpr double kMaxImbalance = 8;
  constexpr double kMinRoughness = 0.6;
  constexpr double kMinRowsForRoughness = 8;  // Per label. Fewer rows are rough by chance.
  if (counts.size() <= 2) return std::ranges::any_of(std::views::keys(counts), is_measurement);
  std::vector<double> sizes;
  for (const auto& [label, rows] : counts) {
    if (label != std::nearbyint(label)) return true;
    sizes.push_back(static_cast<double>(rows));
  }
  if (counts.size() <= kManyClasses) return look_like_few_counts(counts);
  const auto labels = static_cast<double>(counts.size());
  const double first = counts.begin()->first;
  if ((first != 0 && first != 1) || counts.rbegin()->first > kMaxNumbersPerClass * labels) {
    return true;
  }
  // The frequencies of counts and scores change gradually, and have a tail of rare values.
  const auto [rarest, commonest] = std::ranges::minmax(sizes);
  const double rows = std::accumulate(sizes.begin(), sizes.end(), 0.0);
  double steps = 0.0;  // Without the ends, where values such as 0 may pile up.
  for (std::size_t i = 2; i + 1 < sizes.size(); ++i) steps += std::abs(sizes[i] - sizes[i - 1]);
  const bool is_rough = steps > kMinRoughness * rows && rows > kMinRowsForRoughness * labels;
  return !is_rough && (rarest == 1 || commonest > kMaxImbalance * rarest);
}

std::expected<void, std::string> validate_class_count(std::uint64_t labels, std::uint64_t rows) {
  if (!has_too_many_classes(labels, rows)) return {};
  return std::unexpected(
      fmt::format("{} different labels in {} rows; expected --loss squared to predict numbers, or "
                  "a few classes",
                  labels, rows));
}

double choose_label_offset(double min, double max) {
  // Up to this ratio, a float resolves 2^-16 of the range.
  constexpr double kMaxOffsetInRanges = 256;
  const double middle = (min + max) / 2;
  return std::abs(middle) > kMaxOffsetInRanges * (max - min) ? middle : 0.0;
}

Result<void> validate_weights(const RowBatch& batch) {
  for (std::uint64_t row = 0; const float weight : batch.weight) {
    if (weight < 0.0F || !std::isfinite(weight)) {
      return batch.row_error(row, "the row has the weight " + format_number(weight) +
                                      "; expected a finite, non-negative number");
    }
    ++row;
  }
  return {};
}

Result<void> validate_targets(const RowBatch& batch, LabelKind kind) {
  switch (kind) {  // Without a default, so that the compiler asks for the rule of a new kind.
    case LabelKind::kClasses:
    case LabelKind::kRegression:
    case LabelKind::kGuess:
      return {};
    case LabelKind::kCounts:
      break;
  }
  for (std::size_t row = 0; row < batch.label.size(); ++row) {
    if (batch.label[row] < 0.0) {
      return batch.row_error(
          row, fmt::format("found the count {}; expected 0 or more for --loss poisson",
                           batch.label[row]));
    }
  }
  return {};
}

Result<void> validate_single_labels(const RowBatch& batch, const std::string& expected) {
  const auto unlabeled =
      std::ranges::find_if(batch.label, [](double label) { return std::isnan(label); });
  const auto row = static_cast<std::uint64_t>(unlabeled - batch.label.begin());
  if (!batch.extra_labels.empty() && batch.extra_labels.front().row < row) {
    const auto [extra_row, second] = batch.extra_labels.front();
    return batch.row_error(extra_row,
                           fmt::format("several labels ({},{}); expected {}",
                                       format_label(static_cast<float>(batch.label[extra_row])),
                                       format_label(second), expected));
  }
  if (unlabeled != batch.label.end()) {
    auto failure = batch.row_error(row, "no label; expected " + expected);
    failure.error().cause = DataError::Cause::kMissingLabel;
    return failure;
  }
  return {};
}

Result<RowLabels> encode_labels(const RowSelection& rows, const LabelEncoding& encoding) {
  const char* const expected = encoding.is_regression() ? "a number"
                               : encoding.is_binary()
                                   ? "one of the two classes of the training data"
                                   : "exactly one class, as in the training data";
  bool has_weights = false;
  for (const RowBatch& batch : rows.batches()) {
    Result<void> valid = validate_weights(batch);
    if (valid && !encoding.is_multilabel) valid = validate_single_labels(batch, expected);
    if (!valid) return std::unexpected(valid.error());
    has_weights |= batch.has_weights();
  }
  auto labels = encoding.output_count() == 1 ? encode_targets(rows, encoding)
                                             : encode_outputs(rows, encoding);
  if (labels && rows.has_groups()) {
    std::vector<std::uint32_t> groups(rows.row_count());
    rows.for_each_row([&](const RowBatch& batch, std::size_t row, std::uint64_t number) {
      groups[number] = batch.row_group(row).value_or(0);
    });
    labels->set_groups(std::move(groups));
  }
  if (!labels || !has_weights) return labels;
  std::vector<float> weights(rows.row_count());
  rows.for_each_row([&](const RowBatch& batch, std::size_t row, std::uint64_t number) {
    weights[number] = batch.row_weight(row);
  });
  labels->set_weights(weights);
  return labels;
}

std::string describe_unfit_class(float label) {
  if (std::abs(label) > kMaxClassLabel) {
    return fmt::format("label {}; expected classes from -16777215 to 16777215{}",
                       format_label(label), kRegressionHint);
  }
  return fmt::format("label {} exceeds the limit of {} distinct labels; expected classes{}",
                     format_label(label), kMaxOutputs, kRegressionHint);
}

std::string_view to_key(std::string_view value, char decimal_separator) {
  for (const std::string_view word : {"true", "false"}) {
    if (value.size() == word.size() && !is_digit(value[0]) && to_lower(value) == word) return word;
  }
  const std::size_t point = value.find_last_not_of('0');
  if (point == value.npos || value[point] != decimal_separator || !value.ends_with('0')) {
    return value;
  }
  const std::string_view integer = value.substr(0, point);
  const std::string_view digits = integer.substr(integer.starts_with('-') ? 1 : 0);
  if (digits.empty() || !std::ranges::all_of(digits, is_digit)) return value;
  return digits == "0" ? digits : integer;
}

bool has_leading_zero(std::string_view text) {
  return text.size() > 1 && text[0] == '0' && is_digit(text[1]);
}

std::optional<float> parse_numeric_class(std::string_view text) {
  if (has_leading_zero(text)) return std::nullopt;
  const auto number = parse_number<float>(text.substr(text.starts_with('+') ? 1 : 0));
  return number && std::abs(*number) <= kMaxClassLabel ? number : std::nullopt;
}

std::string format_label(float label, std::span<const std::string> names) {
  if (label >= 1.0F && label <= static_cast<float>(names.size())) {
    return names[static_cast<std::size_t>(label) - 1];
  }
  if (!names.empty()) return "(unknown)";
  const bool is_integer = label == std::nearbyint(label) && std::abs(label) < 0x1p31F;
  return is_integer ? format_number(static_cast<std::int64_t>(label)) : format_number(label);
}

std::expected<void, std::string> validate_model_size(std::uint64_t features,
                                                     std::uint64_t outputs) {
  if (outputs <= kMaxOutputs && (features == 0 || outputs <= kMaxCells / features)) return {};
  const double cells = static_cast<double>(features) * static_cast<double>(outputs);
  return std::unexpected(fmt::format(
      "{} features for each of {} labels, which would take {:.0f} GiB at 16 bytes per weight; "
      "expected at most {} weights and {} labels",
      features, outputs, std::ceil(16 * cells / 0x1p30), kMaxCells, kMaxOutputs));
}

std::string format_label_list(std::span<const float> labels) {
  std::string text;
  for (const float label : labels) text += (text.empty() ? "" : ",") + format_label(label);
  return text;
}

std::optional<std::vector<float>> parse_label_list(std::string_view text) {
  std::vector<float> labels;
  if (text.empty()) return labels;
  for (bool has_more = true; has_more;) {
    has_more = text.contains(',');
    const auto label = parse_numeric_class(take_until(text, ','));
    if (!label) return std::nullopt;
    labels.push_back(*label);
  }
  std::ranges::sort(labels);
  const bool is_unique = std::ranges::adjacent_find(labels) == labels.end();
  if (!is_unique || labels.size() < 2 || labels.size() > kMaxOutputs) return std::nullopt;
  return labels;
}

std::optional<std::uint32_t> find_positive_by_name(std::span<const std::string> names) {
  if (names.size() != 2) return 1;

  const auto is_affirmative = [](const std::string& name) {
    constexpr std::array kWords{"pos", "positive", "t", "true", "y", "yes"};
    return std::count(kWords.begin(), kWords.end(), to_lower(name)) > 0;
  };
  if (is_affirmative(names[0]) == is_affirmative(names[1])) return std::nullopt;
  return is_affirmative(names[0]) ? 0 : 1;
}

bool is_label(std::string_view text, float label, std::span<const std::string> names) {
  if (names.empty()) return parse_numeric_class(text) == label;
  return to_key(text, '.') == to_key(format_label(label, names), '.');
}

}  // namespace hogwild::sgd
