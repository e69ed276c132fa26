#include "sgd/data/dataset/labels.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <cassert>
#include <cmath>
#include <expected>
#include <limits>
#include <numeric>
#include <ranges>
#include <string_view>

#include "sgd/base/decimal.hpp"
#include "sgd/base/mix64.hpp"

namespace hogwild::sgd {
namespace {

constexpr std::string_view kRegressionHint = ", or --loss squared to predict numbers";

std::unexpected<DataError> row_error(const Dataset& dataset, std::uint64_t row,
                                     std::string reason) {
  return std::unexpected(locate_error(
      dataset.files, {dataset.name, dataset.lines.line_number(row), 1, std::move(reason)}));
}

std::unexpected<DataError> too_many_labels_error(const Dataset& dataset, ExtraLabel last) {
  return row_error(
      dataset, last.row,
      fmt::format("label {} exceeds the limit of {} distinct labels; expected classes{}",
                  format_label(last.label), kMaxOutputs, kRegressionHint));
}

/// Returns the first label that satisfies `is_wanted`, with its row. Visits the first label of
/// every row, and then all extra labels.
template <class IsWanted>
std::optional<ExtraLabel> find_label(const Dataset& dataset, const IsWanted& is_wanted) {
  for (std::uint64_t row = 0; const double exact : dataset.label) {
    const auto label = static_cast<float>(exact);
    if (!std::isnan(label) && is_wanted(label)) return ExtraLabel{row, label};
    ++row;
  }
  for (const ExtraLabel& extra : dataset.extra_labels) {
    if (is_wanted(extra.label)) return extra;
  }
  return std::nullopt;
}

/// Returns an error for the first row that does not have exactly one label.
Result<void> validate_single_labels(const Dataset& dataset, const std::string& expected) {
  const auto unlabeled =
      std::ranges::find_if(dataset.label, [](double label) { return std::isnan(label); });
  const auto row = static_cast<std::uint64_t>(unlabeled - dataset.label.begin());
  if (!dataset.extra_labels.empty() && dataset.extra_labels.front().row < row) {
    const auto [extra_row, second] = dataset.extra_labels.front();
    return row_error(dataset, extra_row,
                     fmt::format("several labels ({},{}); expected {}",
                                 format_label(static_cast<float>(dataset.label[extra_row])),
                                 format_label(second), expected));
  }
  if (unlabeled != dataset.label.end()) {
    auto failure = row_error(dataset, row, "no label; expected " + expected);
    failure.error().cause = DataError::Cause::kMissingLabel;
    return failure;
  }
  return {};
}

Result<LabelEncoding> find_classes(const Dataset& dataset) {
  const bool is_multilabel = !dataset.extra_labels.empty();
  const Result<void> checked =
      is_multilabel ? Result<void>() : validate_single_labels(dataset, "a class");
  if (!checked) return std::unexpected(checked.error());
  std::vector<float> classes;
  std::vector recent(256, std::nanf(""));  // a small cache that avoids most binary searches
  const auto cannot_add = [&](float label) {
    float& known = recent[mix64(std::bit_cast<std::uint32_t>(label)) % 256];
    if (std::exchange(known, label) == label) return false;
    const auto at = std::ranges::lower_bound(classes, label);
    if (at != classes.end() && *at == label) return false;
    if (classes.size() == kMaxOutputs || std::abs(label) > kMaxClassLabel) return true;
    classes.insert(at, label + 0.0F);  // −0 becomes 0
    return false;
  };
  if (const auto bad = find_label(dataset, cannot_add)) {
    if (std::abs(bad->label) <= kMaxClassLabel) return too_many_labels_error(dataset, *bad);
    return row_error(dataset, bad->row,
                     fmt::format("label {}; expected classes from -16777215 to 16777215{}",
                                 format_label(bad->label), kRegressionHint));
  }
  if (classes.size() == 1) cannot_add(classes[0] == 0.0F ? 1.0F : -classes[0]);
  return LabelEncoding{std::move(classes), is_multilabel};
}

LabelEncoding find_target_encoding(const Dataset& dataset) {
  double min = std::numeric_limits<double>::infinity();
  double max = -min;
  for (std::size_t row = 0; row < dataset.label.size(); ++row) {
    if (!dataset.weight.empty() && dataset.weight[row] == 0.0F) continue;
    min = std::min(min, dataset.label[row]);
    max = std::max(max, dataset.label[row]);
  }
  return LabelEncoding::regression(choose_label_offset(min, max));
}

RowLabels encode_targets(const Dataset& dataset, double offset) {
  std::vector<float> targets(dataset.label.size());
  std::ranges::transform(dataset.label, targets.begin(),
                         [offset](double label) { return static_cast<float>(label - offset); });
  return RowLabels(std::move(targets));
}

Result<RowLabels> encode_binary(const Dataset& dataset, float negative, float positive) {
  std::vector<float> target(dataset.label.size());
  for (std::size_t row = 0; row < target.size(); ++row) {
    const auto label = static_cast<float>(dataset.label[row]);
    // Branch-free, because the classes come in unpredictable order.
    target[row] = static_cast<float>(int{label == positive} - int{label == negative});
    if (target[row] != 0.0F) continue;
    return row_error(
        dataset, row,
        fmt::format("label {}; expected {} or {}, the classes of the training data",
                    format_label(label), format_label(negative), format_label(positive)));
  }
  return RowLabels(std::move(target));
}

RowLabels encode_outputs(const Dataset& dataset, const LabelEncoding& encoding) {
  std::set<float> unknown;
  find_label(dataset, [&](float label) {
    if (encoding.find_output(label) == LabelEncoding::kNoOutput) unknown.insert(label);
    return false;
  });
  const LabelEncoding unseen{{unknown.begin(), unknown.end()}};
  std::vector<std::uint64_t> start(dataset.label.size() + 1);
  std::vector<std::uint32_t> positive;
  positive.reserve(dataset.label.size() + dataset.extra_labels.size());
  const auto add = [&](float label) {
    const std::uint32_t output = encoding.find_output(label);
    const bool is_known = output != LabelEncoding::kNoOutput;
    positive.push_back(is_known ? output : encoding.output_count() + unseen.find_output(label));
  };
  auto extra = dataset.extra_labels.begin();
  for (std::size_t row = 0; row < dataset.label.size(); ++row) {
    if (!std::isnan(dataset.label[row])) add(static_cast<float>(dataset.label[row]));
    while (extra != dataset.extra_labels.end() && extra->row == row) add(extra++->label);
    std::ranges::sort(std::span(positive).subspan(start[row]));
    start[row + 1] = positive.size();
  }
  return {encoding.output_count(), encoding.is_multilabel, std::move(start), std::move(positive),
          unseen.labels};
}

Result<RowLabels> encode_without_weights(const Dataset& dataset, const LabelEncoding& encoding) {
  const char* const expected = encoding.is_regression() ? "a number"
                               : encoding.is_binary()
                                   ? "one of the two classes of the training data"
                                   : "exactly one class, as in the training data";
  const Result<void> checked =
      encoding.is_multilabel ? Result<void>() : validate_single_labels(dataset, expected);
  if (!checked) return std::unexpected(checked.error());
  if (encoding.is_regression()) return encode_targets(dataset, encoding.offset);
  if (encoding.is_binary()) return encode_binary(dataset, encoding.negative(), encoding.positive());
  RowLabels rows = encode_outputs(dataset, encoding);
  const std::vector<float>& known = encoding.labels;
  if (!rows.unseen().empty() && rows.unseen_count() == rows.all_positives().size()) {
    const auto [row, label] = *find_label(dataset, [](float) { return true; });
    return row_error(
        dataset, row,
        fmt::format("label {} is not in the training data, nor is any other label here; "
                    "expected some of its {} labels from {} to {}{}",
                    format_label(label), known.size(), format_label(known.front()),
                    format_label(known.back()), kRegressionHint));
  }
  if (known.size() + rows.unseen().size() <= kMaxOutputs) return rows;
  const auto is_last = [&](float label) { return label == rows.unseen().back(); };
  return too_many_labels_error(dataset, *find_label(dataset, is_last));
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
  const double sum = std::accumulate(weights.begin(), weights.end(), 0.0);
  mean_weight_ = weights.empty() ? 1.0 : sum / static_cast<double>(weights.size());
}

void RowLabels::set_mean_weight(double mean) {
  assert(mean > 0.0);
  if (weight_.empty() && mean != 1.0) weight_.assign(row_count(), 1.0F);
  mean_weight_ = mean;
}

RowLabels RowLabels::select_rows(std::span<const std::size_t> source) const {
  const auto pick = [&](std::span<const float> from) {
    std::vector<float> picked(from.empty() ? 0 : source.size());
    for (std::size_t row = 0; row < picked.size(); ++row) picked[row] = from[source[row]];
    return picked;
  };
  RowLabels ordered;
  if (output_count_ == 1) {
    ordered = RowLabels(pick(target_));
  } else {
    std::vector<std::uint64_t> start(source.size() + 1);
    std::vector<std::uint32_t> positive;
    positive.reserve(positive_.size());
    for (std::size_t row = 0; row < source.size(); ++row) {
      const auto outputs = positives(source[row]);
      positive.insert(positive.end(), outputs.begin(), outputs.end());
      start[row + 1] = positive.size();
    }
    ordered = {output_count_, is_multilabel_, std::move(start), std::move(positive), unseen_};
  }
  ordered.set_weights(pick(weight_));
  return ordered;
}

std::set<float> distinct_labels(const Dataset& dataset) {
  std::set<float> labels;
  find_label(dataset, [&](float label) {
    labels.insert(label + 0.0F);
    return false;
  });
  return labels;
}

Result<LabelEncoding> infer_label_encoding(const Dataset& dataset, std::optional<LabelKind> kind) {
  if (dataset.label.empty()) return file_error(dataset.name, "no rows; expected some");
  if (kind == LabelKind::kRegression) {
    const Result<void> checked = validate_single_labels(dataset, "a number");
    if (!checked) return std::unexpected(checked.error());
    return find_target_encoding(dataset);
  }
  auto classes = find_classes(dataset);
  if (kind == LabelKind::kClasses || !validate_single_labels(dataset, "")) return classes;
  if (!classes || std::ranges::any_of(dataset.label, is_measurement))
    return find_target_encoding(dataset);
  const LabelEncoding targets = find_target_encoding(dataset);
  // Without an offset, floats tell the labels apart, so classes can still become targets.
  if ((!kind || classes->is_binary()) && targets.offset == 0.0) return classes;
  std::map<double, std::uint64_t> counts;
  for (const double label : dataset.label) {
    ++counts[label];
    if (counts.size() > 2 && label != std::nearbyint(label)) return targets;
  }
  return kind && look_like_targets(counts) ? targets : classes;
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
  if ((first != 0 && first != 1) || counts.rbegin()->first > kMaxNumbersPerClass * labels)
    return true;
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

Result<void> validate_weights(const Dataset& dataset) {
  for (std::uint64_t row = 0; const float weight : dataset.weight) {
    if (weight < 0.0F || !std::isfinite(weight)) {
      return row_error(dataset, row,
                       "the row has the weight " + format_number(weight) +
                           "; expected a finite, non-negative number");
    }
    ++row;
  }
  return {};
}

Result<RowLabels> encode_labels(const Dataset& dataset, const LabelEncoding& encoding) {
  auto rows = encode_without_weights(dataset, encoding);
  if (!rows || dataset.weight.empty()) return rows;
  if (const auto valid = validate_weights(dataset); !valid) return std::unexpected(valid.error());
  rows->set_weights(dataset.weight);
  if (rows->mean_weight() > 0.0) return rows;
  return file_error(dataset.name,
                    "all rows have the weight 0; expected at least one positive weight");
}

Dataset decode_labels(const RowLabels& rows, const LabelEncoding& encoding) {
  Dataset decoded{.label = {rows.targets().begin(), rows.targets().end()},
                  .weight = {rows.weights().begin(), rows.weights().end()}};
  for (double& label : decoded.label)
    label = encoding.is_binary() ? static_cast<double>(encoding.labels[label > 0 ? 1 : 0])
                                 : label + encoding.offset;
  if (rows.output_count() == 1) return decoded;
  std::vector<float> labels = encoding.labels;  // indexed by output
  labels.insert(labels.end(), rows.unseen().begin(), rows.unseen().end());
  for (std::size_t row = 0; row < rows.row_count(); ++row) {
    const auto outputs = rows.positives(row);
    decoded.label.push_back(outputs.empty() ? kNoLabel
                                            : static_cast<double>(labels[outputs.front()]));
    for (std::size_t i = 1; i < outputs.size(); ++i) {
      decoded.extra_labels.push_back({.row = row, .label = labels[outputs[i]]});
    }
  }
  return decoded;
}

RowLabels remap_labels(const RowLabels& rows, const LabelEncoding& from, const LabelEncoding& to) {
  Dataset decoded = decode_labels(rows, from);
  if (to.is_binary()) {
    for (double& label : decoded.label) label = static_cast<float>(label) == to.positive() ? 1 : -1;
  }
  RowLabels labels =
      to.output_count() == 1 ? encode_targets(decoded, to.offset) : encode_outputs(decoded, to);
  labels.set_weights(rows.weights());
  return labels;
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

}  // namespace hogwild::sgd
