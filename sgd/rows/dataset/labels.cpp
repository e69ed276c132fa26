#include "sgd/rows/dataset/labels.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <boost/unordered/unordered_flat_set.hpp>
#include <cassert>
#include <cmath>
#include <numeric>
#include <ranges>
#include <set>
#include <string_view>

#include "sgd/base/decimal.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/base/text_buffer.hpp"
#include "sgd/rows/dataset/spelling.hpp"

namespace hogwild::sgd {
namespace {

/// The first row that has a label, for an error message.
struct FirstRow {
  const RowBatch* batch;
  std::size_t row;
  float label;
};
using FirstRows = std::vector<FirstRow>;

/// Encodes the labels for a model with one output: as +1 and −1 for two classes, or as regression
/// targets minus their offset. Fails at the first row that has a third class.
Result<RowLabels> encode_targets(const RowBatch& batch, const LabelEncoding& encoding) {
  std::vector<float> targets(batch.label.size());
  for (std::size_t row = 0; row < targets.size(); ++row) {
    targets[row] = static_cast<float>(batch.label[row] - encoding.offset);
  }
  if (encoding.is_regression()) return RowLabels(std::move(targets));

  // This gives +1, −1, or 0 for an unknown class. It avoids a branch, because the classes come in
  // unpredictable order.
  const float positive = encoding.positive();
  const float negative = encoding.negative();
  for (float& target : targets) {
    target = static_cast<float>(int{target == positive} - int{target == negative});
  }

  const auto row = static_cast<std::size_t>(std::ranges::find(targets, 0.0F) - targets.begin());
  if (row == targets.size()) return RowLabels(std::move(targets));
  return batch.row_error(
      row, fmt::format("found the label {}; expected {} or {}, the classes of the training data",
                       format_label(static_cast<float>(batch.label[row])), format_label(negative),
                       format_label(positive)));
}

/// Encodes the labels for a model with several outputs, as a sorted list of each row's positive
/// outputs. Labels that are missing from `encoding` are numbered after its outputs.
Result<RowLabels> encode_outputs(const RowBatch& batch, const LabelEncoding& encoding,
                                 const LabelEncoding& unseen) {
  // The outputs of row i are the elements [start[i], start[i + 1]) of `positive`.
  std::vector<std::uint64_t> start(batch.label.size() + 1);
  std::vector<std::uint32_t> positive;
  positive.reserve(batch.label.size() + batch.extra_labels.size());

  bool is_covered = true;
  const auto add_label = [&](double exact) {
    const auto label = static_cast<float>(exact);
    std::uint32_t output = encoding.find_output(label);
    if (output == LabelEncoding::kNoOutput) {
      const std::uint32_t index = unseen.find_output(label);
      is_covered &= index != LabelEncoding::kNoOutput;
      output = encoding.output_count() + index;
    }
    positive.push_back(output);
  };
  for (std::size_t row = 0; row < batch.label.size(); ++row) {
    batch.for_each_label(row, add_label);
    start[row + 1] = positive.size();
    if (encoding.is_multilabel) std::ranges::sort(std::span(positive).subspan(start[row]));
  }

  if (!is_covered) return file_error(batch.name, kUncoveredRowsMessage);
  return RowLabels(encoding.output_count(), encoding.is_multilabel, std::move(start),
                   std::move(positive), unseen.labels);
}

/// Describes the single label that each row must have under `encoding`, for an error message.
const char* describe_required_label(const LabelEncoding& encoding) {
  if (encoding.is_regression()) return "a number";
  if (encoding.is_binary()) return "one of the two classes of the training data";
  return "exactly one class, as in the training data";
}

/// Returns true for a large label with a fraction, such as 1234.56. Classes are stored as floats,
/// which would round such a label. It therefore counts as a regression target, even in a shard that
/// has no other label.
bool is_measurement(double label) {
  constexpr double kMaxFractionalClass = 1000;
  return std::abs(label) > kMaxFractionalClass && label != std::nearbyint(label);
}

bool may_be_rate(float label) { return label > 0.0F && label < 1.0F; }

/// Returns the error message for labels that are rates, such as `example`, instead of classes.
std::string describe_rate_labels(float example) {
  return fmt::format(
      "the labels look like rates, such as {}, and each distinct rate would become a class. Use "
      "--loss squared to predict numbers. To predict probabilities instead, write each row twice, "
      "with labels 1 and 0. Weight the two copies by the numbers of successes and failures (or by "
      "rate and 1 - rate). Pass the weights with --columns NAME=weight or in a weight file",
      format_label(example));
}

// The thresholds in the following functions are heuristics. In each function, `counts` maps a label
// to its number of rows.

/// Returns true if each label in `counts` exceeds the previous label by `step`.
bool are_labels_evenly_spaced(const std::map<double, std::uint64_t>& counts, double step) {
  for (auto right = std::next(counts.begin()); right != counts.end(); ++right) {
    if (right->first - std::prev(right)->first != step) return false;
  }
  return true;
}

/// Returns true if the frequencies of the labels rise to a single peak, and then fall to a small
/// fraction of that peak, as in a Poisson distribution.
bool have_one_peak_and_thin_tail(const std::map<double, std::uint64_t>& counts) {
  constexpr double kMinPeakToTail = 30;
  constexpr double kNoiseDeviations = 3;
  const auto [peak_label, peak_rows] =
      *std::ranges::max_element(counts, {}, [](const auto& entry) { return entry.second; });

  // A fall before the peak, or a rise after it, must be within the sampling noise. The difference
  // of two frequencies a and b has a standard deviation of about √(a + b).
  for (auto right = std::next(counts.begin()); right != counts.end(); ++right) {
    const auto left = std::prev(right);
    const auto left_rows = static_cast<double>(left->second);
    const auto right_rows = static_cast<double>(right->second);
    const bool should_rise = left->first < peak_label;
    const double contrary_change = should_rise ? left_rows - right_rows : right_rows - left_rows;
    if (contrary_change > kNoiseDeviations * std::sqrt(left_rows + right_rows)) return false;
  }

  const auto tail_rows = static_cast<double>(counts.rbegin()->second);
  return static_cast<double>(peak_rows) > kMinPeakToTail * tail_rows;
}

/// Returns true if a set of at most kManyClasses integer labels clearly represents counts, or
/// scores such as 0, 2, …, 10. Treating classes as numbers does more harm than the reverse, so
/// ambiguous labels are treated as classes.
bool look_like_few_counts(const std::map<double, std::uint64_t>& counts) {
  constexpr std::size_t kMinLabels = 6;
  constexpr double kMinCodeStep = 10;  // The codes of classes often go up by tens or hundreds.
  if (counts.size() < kMinLabels || counts.begin()->first != 0) return false;

  const double step = std::next(counts.begin())->first;
  if (step > 1) return step < kMinCodeStep && are_labels_evenly_spaced(counts, step);
  return have_one_peak_and_thin_tail(counts);
}

/// Returns true if there are several labels, and their `frequencies` are below 2 on average.
bool rarely_repeat(const std::vector<double>& frequencies) {
  constexpr std::size_t kMinLabels = 5;
  const double rows = std::accumulate(frequencies.begin(), frequencies.end(), 0.0);
  return frequencies.size() >= kMinLabels && rows < 2 * static_cast<double>(frequencies.size());
}

/// Returns true if the `frequencies` of many ascending labels change gradually and include rare
/// labels. That is typical of counts and scores, whereas neighbouring classes have unrelated sizes.
bool have_smooth_frequencies_with_tail(const std::vector<double>& frequencies) {
  constexpr double kMaxImbalance = 8;
  constexpr double kMinRoughness = 0.6;
  constexpr double kMinRowsForRoughness = 8;  // Per label. Smaller samples are rough by chance.
  const auto labels = static_cast<double>(frequencies.size());
  const double rows = std::accumulate(frequencies.begin(), frequencies.end(), 0.0);

  // Roughness = Σ |f[i] − f[i − 1]| / rows. The sum leaves out the first and the last label, where
  // values such as 0 may pile up.
  double total_change = 0.0;
  for (std::size_t i = 2; i + 1 < frequencies.size(); ++i) {
    total_change += std::abs(frequencies[i] - frequencies[i - 1]);
  }
  const bool is_rough = total_change > kMinRoughness * rows && rows > kMinRowsForRoughness * labels;

  const auto [rarest, commonest] = std::ranges::minmax(frequencies);
  const bool has_rare_labels = rarest == 1 || commonest > kMaxImbalance * rarest;
  return !is_rough && has_rare_labels;
}

}  // namespace

std::uint32_t LabelEncoding::find_output(float label) const {
  const auto at = std::lower_bound(labels.begin(), labels.end(), label);
  if (at == labels.end() || *at != label) return kNoOutput;
  return static_cast<std::uint32_t>(at - labels.begin());
}

RowLabels::RowLabels(std::vector<float> target) : target_(adopt(std::move(target))) {}

RowLabels::RowLabels(std::uint32_t output_count, bool is_multilabel,
                     std::vector<std::uint64_t> start, std::vector<std::uint32_t> positive,
                     std::vector<float> unseen)
    : output_count_(output_count),
      is_multilabel_(is_multilabel),
      start_(adopt(std::move(start))),
      positive_(adopt(std::move(positive))),
      unseen_(std::move(unseen)) {
  assert(output_count_ > 1);
  assert(!start_.empty() && start_.front() == 0 && start_.back() == positive_.size());
}

RowLabels::RowLabels(LabelArrays arrays, const LabelEncoding& encoding, std::vector<float> unseen,
                     unsigned threads)
    : output_count_(encoding.output_count()),
      is_multilabel_(encoding.is_multilabel),
      target_(adopt(std::move(arrays.targets))),
      start_(adopt(std::move(arrays.starts))),
      positive_(adopt(std::move(arrays.positives))),
      unseen_(std::move(unseen)),
      sample_weight_(adopt(std::move(arrays.sample_weights))),
      group_(adopt(std::move(arrays.groups))) {
  measure_weights(threads);
}

std::uint64_t RowLabels::unseen_count() const {
  if (unseen_.empty()) return 0;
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

// Keeps the groups with small hashes, and halves their share whenever they become too many.
// Source: distinct sampling (Gibbons, 2001).
std::vector<std::uint32_t> RowLabels::list_groups() const {
  boost::unordered_flat_set<std::uint32_t> sample;
  std::uint64_t max_hash = UINT64_MAX;
  // The hash must be independent of those that select the test rows and the validation rows.
  const auto is_excluded = [&](std::uint64_t group) { return mix64(group << 32U) > max_hash; };
  for (const std::uint32_t group : group_) {
    if (!is_excluded(group)) sample.insert(group);
    if (sample.size() <= kMaxListedGroups) continue;
    max_hash /= 2;
    boost::unordered::erase_if(sample, is_excluded);
  }

  std::vector<std::uint32_t> groups(sample.begin(), sample.end());
  std::ranges::sort(groups);
  return groups;
}

void RowLabels::set_groups(std::vector<std::uint32_t> groups) { group_ = adopt(std::move(groups)); }

void RowLabels::set_weights(std::vector<float> sample_weights) {
  assert(sample_weights.empty() || sample_weights.size() == row_count());
  sample_weight_ = adopt(std::move(sample_weights));
  measure_weights(/*threads=*/1);
}

/// Sets the mean and the mean square of the sample weights.
void RowLabels::measure_weights(unsigned threads) {
  struct Sums {
    double weights = 0.0;
    double squares = 0.0;
  };
  const auto sum_range = [&](std::size_t first, std::size_t last) {
    Sums part;
    for (const double sample_weight : weights().subspan(first, last - first)) {
      part.weights += sample_weight;
      part.squares += sample_weight * sample_weight;
    }
    return part;
  };
  const std::size_t rows = sample_weight_.size();
  Sums all;
  for (const Sums& part : parallel_map_ranges(rows, kCheapItemsPerTask, threads, sum_range)) {
    all = {all.weights + part.weights, all.squares + part.squares};
  }

  mean_weight_ = rows == 0 ? 1.0 : all.weights / static_cast<double>(rows);
  mean_squared_weight_ = rows == 0 ? 1.0 : all.squares / static_cast<double>(rows);
}

void RowLabels::set_mean_weight(double mean, double mean_square) {
  assert(mean > 0.0);
  assert(mean == 1.0 || sample_weight_.size() == row_count());
  mean_weight_ = mean;
  mean_squared_weight_ = mean_square;
}

bool look_like_targets(const std::map<double, std::uint64_t>& counts) {
  if (counts.size() <= 2) return std::ranges::any_of(std::views::keys(counts), is_measurement);

  // Among three or more labels, a single fraction shows that they are not classes.
  std::vector<double> frequencies;
  for (const auto& [label, rows] : counts) {
    if (label != std::nearbyint(label)) return true;
    frequencies.push_back(static_cast<double>(rows));
  }

  // Classes are often numbered from 0 or 1, with only a few numbers unused.
  constexpr double kMaxNumbersPerClass = 1.25;
  const double smallest = counts.begin()->first;
  const double largest = counts.rbegin()->first;
  const bool are_numbered = (smallest == 0 || smallest == 1) &&
                            largest <= kMaxNumbersPerClass * static_cast<double>(counts.size());

  if (counts.size() > kManyClasses) {
    return !are_numbered || have_smooth_frequencies_with_tail(frequencies);
  }
  return look_like_few_counts(counts) || (!are_numbered && rarely_repeat(frequencies));
}

std::expected<void, std::string> validate_class_count(std::uint64_t labels, std::uint64_t rows) {
  if (!has_too_many_classes(labels, rows)) return {};
  return std::unexpected(
      fmt::format("found {} different labels in {} rows, which is too many for classification; use "
                  "--loss squared to predict numbers",
                  labels, rows));
}

std::expected<void, std::string> reject_rates(std::span<const float> classes) {
  const auto rates = static_cast<std::uint64_t>(std::ranges::count_if(classes, may_be_rate));
  if (rates <= kManyClasses) return {};
  return std::unexpected(describe_rate_labels(*std::ranges::find_if(classes, may_be_rate)));
}

double choose_label_offset(double min, double max) {
  // A float has 24 significant bits. Up to 2^8 ranges away from 0, it resolves 2^-16 of the range.
  constexpr double kMaxOffsetInRanges = 256;
  const double middle = (min + max) / 2;
  return std::abs(middle) > kMaxOffsetInRanges * (max - min) ? middle : 0.0;
}

Result<void> validate_weights(const RowBatch& batch) {
  for (std::size_t row = 0; row < batch.weight.size(); ++row) {
    const float sample_weight = batch.weight[row];
    if (sample_weight < 0.0F || !std::isfinite(sample_weight)) {
      return batch.row_error(row, "the row has weight " + format_number(sample_weight) +
                                      "; expected a finite, non-negative number");
    }
  }
  return {};
}

Result<void> validate_targets(const RowBatch& batch, LabelKind kind) {
  // Only counts have a limited range. There is no default, so the compiler reports a new kind.
  switch (kind) {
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
  const auto unlabeled_row = static_cast<std::uint64_t>(unlabeled - batch.label.begin());

  // Report whichever comes first: a row with several labels, or a row with none.
  if (!batch.extra_labels.empty() && batch.extra_labels.front().row < unlabeled_row) {
    const auto [extra_row, second] = batch.extra_labels.front();
    return batch.row_error(extra_row,
                           fmt::format("the row has several labels ({},{}); expected {}",
                                       format_label(static_cast<float>(batch.label[extra_row])),
                                       format_label(second), expected));
  }
  if (unlabeled != batch.label.end()) {
    auto failure = batch.row_error(unlabeled_row, "the row has no label; expected " + expected);
    failure.error().cause = DataError::Cause::kMissingLabel;
    return failure;
  }
  return {};
}

Result<std::vector<float>> list_unseen_labels(const RowSelection& rows,
                                              const LabelEncoding& encoding, unsigned threads) {
  if (encoding.output_count() == 1) return {};

  struct Unseen {
    std::set<float> labels;
    FirstRows first_rows;
  };
  const auto collect = [&](Unseen& unseen, const RowBatch& batch, std::size_t row, std::uint64_t) {
    batch.for_each_label(row, [&](double exact) {
      const auto label = static_cast<float>(exact);
      if (encoding.find_output(label) != LabelEncoding::kNoOutput) return;
      if (unseen.labels.size() <= kMaxOutputs && unseen.labels.insert(label).second) {
        unseen.first_rows.push_back({&batch, row, label});
      }
    });
  };

  std::set<float> all;
  for (const Unseen& unseen : rows.fold_ranges<Unseen>(threads, collect)) {
    for (const auto [batch, row, label] : unseen.first_rows) {
      all.insert(label);
      if (encoding.labels.size() + all.size() <= kMaxOutputs) continue;
      return batch->row_error(row, describe_unfit_class(label));
    }
  }
  return std::vector<float>(all.begin(), all.end());
}

Result<RowLabels> encode_labels(const RowBatch& batch, const LabelEncoding& encoding,
                                const std::vector<float>& unseen) {
  Result<void> valid = validate_weights(batch);
  if (valid && !encoding.is_multilabel) {
    valid = validate_single_labels(batch, describe_required_label(encoding));
  }
  if (!valid) return std::unexpected(valid.error());

  auto labels = encoding.output_count() == 1 ? encode_targets(batch, encoding)
                                             : encode_outputs(batch, encoding, {.labels = unseen});
  if (!labels) return labels;

  if (!batch.group.empty()) labels->set_groups({batch.group.begin(), batch.group.end()});
  if (batch.has_weights()) labels->set_weights({batch.weight.begin(), batch.weight.end()});
  return labels;
}

std::string describe_unfit_class(float label) {
  if (may_be_rate(label)) return describe_rate_labels(label);
  if (std::abs(label) > kMaxClassLabel) {
    return fmt::format("label {} is out of range; use class labels from -16777215 to 16777215{}",
                       format_label(label), kRegressionHint);
  }
  return fmt::format("label {} exceeds the limit of {} distinct labels; use fewer classes{}",
                     format_label(label), kMaxOutputs, kRegressionHint);
}

std::string_view to_key(std::string_view value, char decimal_separator) {
  // Only booleans and numbers such as 1.0 change, and most other values end differently.
  if (!value.ends_with('0') && !value.ends_with('e') && !value.ends_with('E')) return value;

  // Booleans become lower case. The first two tests spare most values the call of to_lower().
  for (const std::string_view word : {"true", "false"}) {
    if (value.size() == word.size() && !is_digit(value[0]) && to_lower(value) == word) return word;
  }

  // Any other value changes only if it is an integer followed by ".0", ".00" and so on.
  const std::size_t point = value.find_last_not_of('0');
  const bool has_zero_fraction =
      point != value.npos && value[point] == decimal_separator && value.ends_with('0');
  if (!has_zero_fraction) return value;

  const std::string_view integer = value.substr(0, point);
  const std::string_view digits = integer.substr(integer.starts_with('-') ? 1 : 0);
  if (digits.empty() || !std::ranges::all_of(digits, is_digit)) return value;
  return digits == "0" ? digits : integer;  // "-0.0" becomes "0".
}

// Names that were not merged at all are looked up by the rules of model version 11.
ClassIndex::ClassIndex(std::span<const std::string> names, SpellingRules rules)
    : rules_(std::max(rules, SpellingRules::kFoldsCodes)) {
  const auto add = [](std::string_view key, std::size_t index, Indices& indices) {
    const auto [entry, is_new] = indices.emplace(key, index);
    if (!is_new) entry->second.reset();
  };

  std::string buffer;
  for (std::size_t i = 0; i < names.size(); ++i) {
    const std::string_view key = to_key(names[i]);
    by_key_.emplace(key, i);
    add(fold_value(key, buffer, rules_), i, by_folded_key_);
    add(fold_case(key, buffer, rules_), i, by_caseless_key_);
  }
}

std::optional<std::size_t> ClassIndex::find_exactly(std::string_view text) const {
  const auto found = by_key_.find(to_key(text));
  return found == by_key_.end() ? std::nullopt : found->second;
}

std::optional<std::size_t> ClassIndex::find(std::string_view text) const {
  if (const auto index = find_exactly(text)) return index;

  std::string buffer;
  const auto same = by_folded_key_.find(fold_value(to_key(text), buffer, rules_));
  if (same != by_folded_key_.end()) return same->second;

  const auto similar = by_caseless_key_.find(fold_case(to_key(text), buffer, rules_));
  return similar == by_caseless_key_.end() ? std::nullopt : similar->second;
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
  return std::unexpected(
      fmt::format("{} features for each of {} labels would take {:.0f} GiB at 16 bytes per weight; "
                  "the limits are {} weights and {} labels",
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

  bool has_more = true;
  while (has_more) {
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
  const std::optional<std::size_t> index = ClassIndex(names).find(text);
  return index && static_cast<float>(*index + 1) == label;
}

}  // namespace hogwild::sgd
