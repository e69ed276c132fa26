#include "sgd/data/labels.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <cassert>
#include <cmath>
#include <expected>
#include <numeric>
#include <string_view>

#include "sgd/data/decimal.hpp"
#include "sgd/data/mix64.hpp"

namespace hogwild::sgd {
namespace {

constexpr std::string_view kOrNumbers = ", or --loss squared to predict numbers";

std::unexpected<DataError> bad_row(const Dataset& dataset, std::uint64_t row, std::string reason) {
  return std::unexpected(
      located_in(dataset.files, {dataset.name, dataset.lines.line_of(row), 1, std::move(reason)}));
}

std::unexpected<DataError> too_many(const Dataset& dataset, FurtherLabel last) {
  return bad_row(dataset, last.row,
                 fmt::format("label {} is one more than {} different ones; expected classes{}",
                             label_text(last.label), kMostColumns, kOrNumbers));
}

/// Looks at the first label of each row, and then at the others, until one `is_wanted`.
template <class IsWanted>
std::optional<FurtherLabel> find_label(const Dataset& dataset, const IsWanted& is_wanted) {
  for (std::uint64_t row = 0; const float label : dataset.label) {
    if (!std::isnan(label) && is_wanted(label)) return FurtherLabel{row, label};
    ++row;
  }
  for (const FurtherLabel& further : dataset.further_label) {
    if (is_wanted(further.label)) return further;
  }
  return std::nullopt;
}

/// Fails at the first row that has no label or several.
Checked check_one_each(const Dataset& dataset, const std::string& expected) {
  const auto without =
      std::ranges::find_if(dataset.label, [](float one) { return std::isnan(one); });
  const auto row = static_cast<std::uint64_t>(without - dataset.label.begin());
  if (!dataset.further_label.empty() && dataset.further_label.front().row < row) {
    const auto [own, second] = dataset.further_label.front();
    return bad_row(dataset, own,
                   fmt::format("several labels ({},{}); expected {}",
                               label_text(dataset.label[own]), label_text(second), expected));
  }
  if (without != dataset.label.end()) {
    auto failure = bad_row(dataset, row, "no label; expected " + expected);
    failure.error().cause = DataError::Cause::kMissingLabel;
    return failure;
  }
  return {};
}

Loaded<LabelEncoding> find_classes(const Dataset& dataset) {
  constexpr float kFirstInexact = 0x1p24F;  // larger whole numbers may be equal as floats
  const bool is_multilabel = !dataset.further_label.empty();
  const Checked checked = is_multilabel ? Checked() : check_one_each(dataset, "a class");
  if (!checked) return std::unexpected(checked.error());
  std::vector<float> classes;
  std::vector recent(256, kNoLabel);  // finds most labels without a search
  const auto cannot_add = [&](float label) {
    float& known = recent[mix64(std::bit_cast<std::uint32_t>(label)) % 256];
    if (std::exchange(known, label) == label) return false;
    const auto at = std::ranges::lower_bound(classes, label);
    if (at != classes.end() && *at == label) return false;
    if (classes.size() == kMostColumns || std::abs(label) >= kFirstInexact) return true;
    classes.insert(at, label + 0.0F);  // −0 becomes 0
    return false;
  };
  if (const auto bad = find_label(dataset, cannot_add)) {
    if (std::abs(bad->label) < kFirstInexact) return too_many(dataset, *bad);
    return bad_row(dataset, bad->row,
                   fmt::format("label {}; expected classes from -16777215 to 16777215{}",
                               label_text(bad->label), kOrNumbers));
  }
  if (classes.size() == 1) cannot_add(classes[0] == 0.0F ? 1.0F : -classes[0]);
  return LabelEncoding{std::move(classes), is_multilabel};
}

Loaded<RowLabels> encode_signs(const Dataset& dataset, float negative, float positive) {
  std::vector<float> sign(dataset.label.size());
  for (std::size_t row = 0; row < sign.size(); ++row) {
    const float label = dataset.label[row];
    // Classes come at random, so no branch depends on the class.
    sign[row] = static_cast<float>(int{label == positive} - int{label == negative});
    if (sign[row] != 0.0F) continue;
    return bad_row(dataset, row,
                   fmt::format("label {}; expected {} or {}, the classes of the training data",
                               label_text(label), label_text(negative), label_text(positive)));
  }
  return RowLabels(std::move(sign));
}

RowLabels encode_columns(const Dataset& dataset, const LabelEncoding& encoding) {
  std::set<float> unknown;
  find_label(dataset, [&](float label) {
    if (encoding.column_of(label) == LabelEncoding::kNoColumn) unknown.insert(label);
    return false;
  });
  const LabelEncoding unseen{{unknown.begin(), unknown.end()}};
  std::vector<std::uint64_t> start(dataset.label.size() + 1);
  std::vector<std::uint32_t> positive;
  positive.reserve(dataset.label.size() + dataset.further_label.size());
  const auto add = [&](float label) {
    const std::uint32_t column = encoding.column_of(label);
    const bool is_known = column != LabelEncoding::kNoColumn;
    positive.push_back(is_known ? column : encoding.column_count() + unseen.column_of(label));
  };
  auto further = dataset.further_label.begin();
  for (std::size_t row = 0; row < dataset.label.size(); ++row) {
    if (!std::isnan(dataset.label[row])) add(dataset.label[row]);
    while (further != dataset.further_label.end() && further->row == row) add(further++->label);
    std::ranges::sort(std::span(positive).subspan(start[row]));
    start[row + 1] = positive.size();
  }
  return {encoding.column_count(), encoding.is_multilabel, std::move(start), std::move(positive),
          unseen.labels};
}

Loaded<RowLabels> encode_without_weights(const Dataset& dataset, const LabelEncoding& encoding) {
  const char* const one = encoding.is_numeric()  ? "a number"
                          : encoding.is_binary() ? "one of two classes, as the training data has"
                                                 : "one class, as the training data has";
  const Checked checked = encoding.is_multilabel ? Checked() : check_one_each(dataset, one);
  if (!checked) return std::unexpected(checked.error());
  if (encoding.is_numeric()) return RowLabels(dataset.label);
  if (encoding.is_binary()) return encode_signs(dataset, encoding.negative(), encoding.positive());
  RowLabels rows = encode_columns(dataset, encoding);
  const std::vector<float>& known = encoding.labels;
  if (!rows.unseen().empty() && rows.unseen_count() == rows.positive().size()) {
    const auto [row, label] = *find_label(dataset, [](float) { return true; });
    return bad_row(dataset, row,
                   fmt::format("label {}, and no row has a label that the training data has; "
                               "expected some of its {} from {} to {}{}",
                               label_text(label), known.size(), label_text(known.front()),
                               label_text(known.back()), kOrNumbers));
  }
  if (known.size() + rows.unseen().size() <= kMostColumns) return rows;
  const auto is_last = [&](float label) { return label == rows.unseen().back(); };
  return too_many(dataset, *find_label(dataset, is_last));
}

}  // namespace

std::uint32_t LabelEncoding::column_of(float label) const {
  const auto at = std::lower_bound(labels.begin(), labels.end(), label);
  if (at == labels.end() || *at != label) return kNoColumn;
  return static_cast<std::uint32_t>(at - labels.begin());
}

RowLabels::RowLabels(std::uint32_t column_count, bool is_multilabel,
                     std::vector<std::uint64_t> start, std::vector<std::uint32_t> positive,
                     std::vector<float> unseen)
    : column_count_(column_count),
      is_multilabel_(is_multilabel),
      start_(std::move(start)),
      positive_(std::move(positive)),
      unseen_(std::move(unseen)) {
  assert(column_count_ > 1);
  assert(!start_.empty() && start_.front() == 0 && start_.back() == positive_.size());
}

std::uint64_t RowLabels::unseen_count() const {
  const auto is_unseen = [this](std::uint32_t column) { return column >= column_count_; };
  return static_cast<std::uint64_t>(std::ranges::count_if(positive_, is_unseen));
}

std::vector<std::uint64_t> RowLabels::counts() const {
  std::vector<std::uint64_t> rows(std::max<std::size_t>(2, column_count_ + unseen_.size()));
  for (const float sign : sign_) ++rows[sign > 0.0F ? 1 : 0];
  for (const std::uint32_t column : positive_) ++rows[column];
  return rows;
}

double RowLabels::largest_share() const {
  return static_cast<double>(std::ranges::max(counts())) /
         static_cast<double>(std::max<std::size_t>(row_count(), 1));
}

void RowLabels::weigh(std::span<const float> weights) {
  assert(weights.empty() || weights.size() == row_count());
  weight_.assign(weights.begin(), weights.end());
  const double sum = std::accumulate(weights.begin(), weights.end(), 0.0);
  mean_weight_ = weights.empty() ? 1.0 : sum / static_cast<double>(weights.size());
}

RowLabels RowLabels::in_order(std::span<const std::size_t> source) const {
  const auto pick = [&](std::span<const float> from) {
    std::vector<float> picked(from.empty() ? 0 : source.size());
    for (std::size_t row = 0; row < picked.size(); ++row) picked[row] = from[source[row]];
    return picked;
  };
  RowLabels ordered;
  if (column_count_ == 1) {
    ordered = RowLabels(pick(sign_));
  } else {
    std::vector<std::uint64_t> start(source.size() + 1);
    std::vector<std::uint32_t> positive;
    positive.reserve(positive_.size());
    for (std::size_t row = 0; row < source.size(); ++row) {
      const auto columns = positives(source[row]);
      positive.insert(positive.end(), columns.begin(), columns.end());
      start[row + 1] = positive.size();
    }
    ordered = {column_count_, is_multilabel_, std::move(start), std::move(positive), unseen_};
  }
  ordered.weigh(pick(weight_));
  return ordered;
}

std::set<float> labels_in(const Dataset& dataset) {
  std::set<float> labels;
  find_label(dataset, [&](float label) {
    labels.insert(label + 0.0F);
    return false;
  });
  return labels;
}

Loaded<LabelEncoding> find_labels(const Dataset& dataset, std::optional<LabelKind> kind) {
  if (dataset.label.empty()) return bad_file(dataset.name, "no rows; expected some");
  if (kind == LabelKind::kNumbers) {
    const Checked checked = check_one_each(dataset, "a number");
    if (!checked) return std::unexpected(checked.error());
    return LabelEncoding::numbers();
  }
  auto classes = find_classes(dataset);
  return classes || kind || !check_one_each(dataset, "") ? classes : LabelEncoding::numbers();
}

Loaded<RowLabels> encode_labels(const Dataset& dataset, const LabelEncoding& encoding) {
  auto rows = encode_without_weights(dataset, encoding);
  if (!rows || dataset.weight.empty()) return rows;
  for (std::uint64_t row = 0; const float weight : dataset.weight) {
    if (weight < 0.0F || !std::isfinite(weight)) {
      return bad_row(dataset, row,
                     "the row has the weight " + number_text(weight) +
                         "; expected a finite number, not below 0");
    }
    ++row;
  }
  rows->weigh(dataset.weight);
  if (rows->mean_weight() > 0.0) return rows;
  return bad_file(dataset.name, "all rows have the weight 0; expected some above it");
}

Dataset decode_labels(const RowLabels& rows, const LabelEncoding& encoding) {
  Dataset decoded{.label = {rows.signs().begin(), rows.signs().end()},
                  .weight = {rows.weights().begin(), rows.weights().end()}};
  if (encoding.is_binary()) {
    for (float& label : decoded.label) label = encoding.labels[label > 0 ? 1 : 0];
  }
  if (rows.column_count() == 1) return decoded;
  std::vector<float> labels = encoding.labels;  // of each column
  labels.insert(labels.end(), rows.unseen().begin(), rows.unseen().end());
  for (std::size_t row = 0; row < rows.row_count(); ++row) {
    const auto columns = rows.positives(row);
    decoded.label.push_back(columns.empty() ? kNoLabel : labels[columns.front()]);
    for (std::size_t i = 1; i < columns.size(); ++i) {
      decoded.further_label.push_back({.row = row, .label = labels[columns[i]]});
    }
  }
  return decoded;
}

RowLabels labels_anew(const RowLabels& rows, const LabelEncoding& from, const LabelEncoding& to) {
  Dataset decoded = decode_labels(rows, from);
  if (to.is_binary()) {
    for (float& label : decoded.label) label = label == to.positive() ? 1.0F : -1.0F;
  }
  RowLabels labels =
      to.column_count() == 1 ? RowLabels(std::move(decoded.label)) : encode_columns(decoded, to);
  labels.weigh(rows.weights());
  return labels;
}

std::string label_text(float label, std::span<const std::string> names) {
  if (label >= 1.0F && label <= static_cast<float>(names.size())) {
    return names[static_cast<std::size_t>(label) - 1];
  }
  const bool is_whole = label == std::nearbyint(label) && std::abs(label) < 0x1p31F;
  return is_whole ? number_text(static_cast<std::int64_t>(label)) : number_text(label);
}

std::string size_complaint(std::uint64_t features, std::uint64_t columns) {
  if (columns <= kMostColumns && (features == 0 || columns <= kMostCells / features)) return {};
  const double cells = static_cast<double>(features) * static_cast<double>(columns);
  return fmt::format(
      "{} features for each of {} labels, which is {:.0f} GiB in four arrays of 4 bytes a weight; "
      "expected at most {} weights and {} labels",
      features, columns, std::ceil(16 * cells / 0x1p30), kMostCells, kMostColumns);
}

}  // namespace hogwild::sgd
