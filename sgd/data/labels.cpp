#include "sgd/data/labels.hpp"

#include <algorithm>
#include <bit>
#include <charconv>
#include <cmath>
#include <iterator>
#include <numeric>
#include <utility>

#include "sgd/data/mix64.hpp"

namespace hogwild::sgd {
namespace {

DataError error_at(const Dataset& dataset, std::uint64_t row, std::string reason) {
  return located_in(dataset.files, {.file = dataset.name,
                                    .line = dataset.lines.line_of(row),
                                    .column = 1,
                                    .reason = std::move(reason)});
}

/// The first row that has no label or several, where there is one. `wanted` says what a row has to
/// have.
Checked check_one_each(const Dataset& dataset, const std::string& wanted) {
  const auto without = std::find_if(dataset.label.begin(), dataset.label.end(),
                                    [](float label) { return std::isnan(label); });
  const auto row = static_cast<std::uint64_t>(without - dataset.label.begin());
  if (!dataset.further_label.empty() && dataset.further_label.front().row < row) {
    const FurtherLabel& further = dataset.further_label.front();
    return std::unexpected(error_at(dataset, further.row,
                                    "several labels (" + label_text(dataset.label[further.row]) +
                                        "," + label_text(further.label) + "); expected " + wanted));
  }
  if (without != dataset.label.end()) {
    return std::unexpected(error_at(dataset, row, "no label; expected " + wanted));
  }
  return {};
}

/// Gathers the different labels of a set. A small table finds most of them without a search.
class LabelCollector {
 public:
  /// False where this is one label too many.
  bool add(float label) {
    float& recent = recent_[mix64(std::bit_cast<std::uint32_t>(label)) % recent_.size()];
    if (std::exchange(recent, label) == label) return true;
    const auto at = std::lower_bound(labels_.begin(), labels_.end(), label);
    if (at != labels_.end() && *at == label) return true;
    if (labels_.size() == kMostColumns) return false;
    labels_.insert(at, label + 0.0F);  // adding 0 makes a label that was written -0 the number 0
    return true;
  }
  [[nodiscard]] std::vector<float>& labels() { return labels_; }

 private:
  std::vector<float> labels_;
  std::vector<float> recent_ = std::vector(256, kNoLabel);
};

/// The other class of a set that has only `label`.
float missing_class(float label) { return label == 0.0F ? 1.0F : -label; }

DataError too_many_labels(const Dataset& dataset, std::uint64_t row, float label) {
  return error_at(dataset, row,
                  "label " + label_text(label) + " is one more than " +
                      std::to_string(kMostColumns) +
                      " different ones; expected classes, or --loss squared to predict numbers");
}

/// Whole numbers from here on may be equal as floats, and so one class.
constexpr float kFirstInexact = 0x1p24F;

DataError too_large(const Dataset& dataset, std::uint64_t row, float label) {
  return error_at(dataset, row,
                  "label " + label_text(label) +
                      "; expected classes from -16777215 to 16777215, or --loss squared to predict "
                      "numbers");
}

std::expected<EncodedLabels, DataError> encode_two_classes(const Dataset& dataset,
                                                           const LabelEncoding& encoding) {
  const float negative = encoding.negative();
  const float positive = encoding.positive();
  std::vector<float> sign(dataset.label.size());
  for (std::size_t row = 0; row < sign.size(); ++row) {
    const float label = dataset.label[row];
    // Classes come at random, so no branch depends on the class.
    sign[row] = static_cast<float>(int{label == positive} - int{label == negative});
    if (sign[row] == 0.0F) {
      return std::unexpected(error_at(dataset, row,
                                      "label " + label_text(label) + "; expected " +
                                          label_text(negative) + " or " + label_text(positive) +
                                          ", the classes of the training data"));
    }
  }
  return EncodedLabels{.rows = RowLabels(std::move(sign))};
}

/// The labels of `dataset` that `encoding` has not, ascending.
std::vector<float> unseen_labels(const Dataset& dataset, const LabelEncoding& encoding) {
  std::vector<float> unseen;
  const auto look_at = [&](float label) {
    if (encoding.column_of(label) == LabelEncoding::kNoColumn) unseen.push_back(label);
  };
  for (const float label : dataset.label) {
    if (!std::isnan(label)) look_at(label);
  }
  for (const FurtherLabel& further : dataset.further_label) look_at(further.label);
  std::sort(unseen.begin(), unseen.end());
  unseen.erase(std::unique(unseen.begin(), unseen.end()), unseen.end());
  return unseen;
}

EncodedLabels encode_columns(const Dataset& dataset, const LabelEncoding& encoding) {
  std::vector<float> unseen = unseen_labels(dataset, encoding);
  std::vector<std::uint64_t> start(dataset.label.size() + 1);
  std::vector<std::uint32_t> positive;
  positive.reserve(dataset.label.size() + dataset.further_label.size());
  std::uint64_t unknown = 0;
  const auto add = [&](float label) {
    const std::uint32_t column = encoding.column_of(label);
    if (column != LabelEncoding::kNoColumn) return positive.push_back(column);
    ++unknown;
    const auto at = std::lower_bound(unseen.begin(), unseen.end(), label) - unseen.begin();
    positive.push_back(encoding.column_count() + static_cast<std::uint32_t>(at));
  };
  auto further = dataset.further_label.begin();
  for (std::size_t row = 0; row < dataset.label.size(); ++row) {
    if (!std::isnan(dataset.label[row])) add(dataset.label[row]);
    for (; further != dataset.further_label.end() && further->row == row; ++further) {
      add(further->label);
    }
    std::sort(positive.begin() + static_cast<std::ptrdiff_t>(start[row]), positive.end());
    start[row + 1] = positive.size();
  }
  return {.rows = RowLabels(encoding.column_count(), encoding.is_multilabel, std::move(start),
                            std::move(positive), std::move(unseen)),
          .unknown = unknown};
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

double RowLabels::largest_share() const {
  std::vector<std::uint64_t> rows(std::max<std::size_t>(2, column_count_ + unseen_.size()));
  for (const float sign : sign_) ++rows[sign > 0.0F ? 1 : 0];
  for (const std::uint32_t column : positive_) ++rows[column];
  return row_count() == 0
             ? 0.0
             : static_cast<double>(std::ranges::max(rows)) / static_cast<double>(row_count());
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

std::expected<LabelEncoding, DataError> find_classes(const Dataset& dataset) {
  if (dataset.label.empty()) {
    return bad_file(dataset.name, "no rows; expected some");
  }
  const bool is_multilabel = !dataset.further_label.empty();
  if (!is_multilabel) {
    if (auto checked = check_one_each(dataset, "a class"); !checked) {
      return std::unexpected(std::move(checked.error()));
    }
  }
  LabelCollector collector;
  for (std::size_t row = 0; row < dataset.label.size(); ++row) {
    const float label = dataset.label[row];
    if (std::abs(label) >= kFirstInexact) return std::unexpected(too_large(dataset, row, label));
    if (!std::isnan(label) && !collector.add(label)) {
      return std::unexpected(too_many_labels(dataset, row, label));
    }
  }
  for (const FurtherLabel& further : dataset.further_label) {
    if (!collector.add(further.label)) {
      return std::unexpected(too_many_labels(dataset, further.row, further.label));
    }
  }
  if (collector.labels().size() == 1) (void)collector.add(missing_class(collector.labels()[0]));
  return LabelEncoding{.labels = std::move(collector.labels()), .is_multilabel = is_multilabel};
}

std::expected<LabelEncoding, DataError> find_labels(const Dataset& dataset, LabelKind kind) {
  if (kind == LabelKind::kClasses) return find_classes(dataset);
  if (dataset.label.empty()) {
    return bad_file(dataset.name, "no rows; expected some");
  }
  if (auto checked = check_one_each(dataset, "a number"); !checked) {
    return std::unexpected(std::move(checked.error()));
  }
  return LabelEncoding::numbers();
}

std::expected<EncodedLabels, DataError> encode_labels(const Dataset& dataset,
                                                      const LabelEncoding& encoding) {
  if (!encoding.is_multilabel) {
    const char* const wanted = encoding.is_numeric() ? "a number"
                               : encoding.is_binary()
                                   ? "one of two classes, as the training data has"
                                   : "one class, as the training data has";
    if (auto checked = check_one_each(dataset, wanted); !checked) {
      return std::unexpected(std::move(checked.error()));
    }
  }
  if (encoding.is_numeric()) return EncodedLabels{.rows = RowLabels(dataset.label)};
  if (encoding.is_binary()) return encode_two_classes(dataset, encoding);
  EncodedLabels encoded = encode_columns(dataset, encoding);
  if (encoded.unknown > 0 && encoded.unknown == encoded.rows.positive().size()) {
    const auto labelled = std::find_if(dataset.label.begin(), dataset.label.end(),
                                       [](float label) { return !std::isnan(label); });
    const auto row = static_cast<std::uint64_t>(labelled - dataset.label.begin());
    return std::unexpected(error_at(
        dataset, row,
        "label " + label_text(*labelled) +
            ", and no row has a label that the training data has; expected some of its " +
            std::to_string(encoding.labels.size()) + " from " +
            label_text(encoding.labels.front()) + " to " + label_text(encoding.labels.back()) +
            ", or --loss squared to predict numbers"));
  }
  const std::span<const float> unseen = encoded.rows.unseen();
  if (encoding.labels.size() + unseen.size() > kMostColumns) {
    const float label = unseen.back();
    const auto labelled = std::find(dataset.label.begin(), dataset.label.end(), label);
    const auto further =
        std::find_if(dataset.further_label.begin(), dataset.further_label.end(),
                     [&](const FurtherLabel& other) { return other.label == label; });
    const auto row = labelled != dataset.label.end()
                         ? static_cast<std::uint64_t>(labelled - dataset.label.begin())
                         : further->row;
    return std::unexpected(too_many_labels(dataset, row, label));
  }
  return encoded;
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
  RowLabels labels = to.column_count() == 1 ? RowLabels(std::move(decoded.label))
                                            : encode_columns(decoded, to).rows;
  labels.weigh(rows.weights());
  return labels;
}

Checked add_weights(const Dataset& dataset, RowLabels& rows) {
  const std::vector<float>& weights = dataset.weight;
  const auto is_weight = [](float weight) { return weight >= 0.0F && std::isfinite(weight); };
  const auto bad = std::ranges::find_if_not(weights, is_weight);
  if (bad != weights.end()) {
    return std::unexpected(error_at(dataset, static_cast<std::uint64_t>(bad - weights.begin()),
                                    "the row has the weight " + std::to_string(*bad) +
                                        "; expected a finite number, not below 0"));
  }
  const bool has_none = std::ranges::all_of(weights, [](float weight) { return weight == 0.0F; });
  if (!weights.empty() && has_none) {
    return bad_file(dataset.name, "all rows have the weight 0; expected some above it");
  }
  rows.weigh(weights);
  return {};
}

void append_label(float label, std::string& out) {
  char digits[32];
  // Labels are under 2²⁴ in size: whole ones fit, and keep their zeros (not 1e+05).
  const bool is_whole = label == std::nearbyint(label) && std::abs(label) < 0x1p31F;
  const auto end = is_whole ? std::to_chars(std::begin(digits), std::end(digits),
                                            static_cast<std::int64_t>(label))
                            : std::to_chars(std::begin(digits), std::end(digits), label);
  out.append(std::begin(digits), end.ptr);
}

std::string label_text(float label, std::span<const std::string> names) {
  if (label >= 1.0F && label <= static_cast<float>(names.size())) {
    return names[static_cast<std::size_t>(label) - 1];
  }
  std::string text;
  append_label(label, text);
  return text;
}

std::string size_complaint(std::uint64_t features, std::uint64_t columns) {
  if (columns <= kMostColumns && (features == 0 || columns <= kMostCells / features)) return {};
  const auto gibibytes = static_cast<std::uint64_t>(
      std::ceil(16.0 * static_cast<double>(features) * static_cast<double>(columns) / 0x1p30));
  return std::to_string(features) + " features for each of " + std::to_string(columns) +
         " labels, which is " + std::to_string(gibibytes) +
         " GiB in four arrays of 4 bytes a weight; expected at most " + std::to_string(kMostCells) +
         " weights and " + std::to_string(kMostColumns) + " labels";
}

}  // namespace hogwild::sgd
