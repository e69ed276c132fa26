#include "sgd/input/table/features/label_reader.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <boost/unordered/unordered_flat_map.hpp>
#include <cmath>
#include <limits>

#include "sgd/base/block_hash.hpp"
#include "sgd/base/text_buffer.hpp"
#include "sgd/input/table/values/label_list.hpp"

namespace hogwild::sgd {
namespace {

bool fits_float(double number) { return std::abs(number) <= std::numeric_limits<float>::max(); }

/// Lets a map with string keys be searched with a view.
struct TextHash {
  using is_transparent = void;
  using is_avalanching = void;
  std::size_t operator()(std::string_view text) const { return hash_chunk(text); }
};

}  // namespace

/// The meaning of one distinct label text.
struct LabelReader::KnownLabel {
  std::optional<double> label{};       ///< Unset if the text means that the row has no label.
  Occurrences* occurrences = nullptr;  ///< Where to count it, or null.
};

/// Saves looking up a class more than once per chunk.
struct LabelReader::Cache {
  static constexpr std::size_t kMaxSize = 4096;

  boost::unordered_flat_map<std::string, KnownLabel, TextHash, std::equal_to<>> labels;
};

LabelReader::LabelReader(const Recipe& recipe, const ClassIndex& classes,
                         const ConversionOptions& options, bool has_labels, TableStats& stats)
    : recipe_(recipe),
      classes_(classes),
      options_(options),
      has_labels_(has_labels),
      stats_(stats),
      cache_(std::make_unique<Cache>()) {}

LabelReader::~LabelReader() = default;

void LabelReader::read(const RecordBatch& batch, ColumnInput& input,
                       std::vector<std::uint32_t>& rows, RowBatch& out) {
  rows.clear();
  RowVector<double>& labels = out.label;
  const std::size_t first = labels.size();

  // Spreadsheets and editors leave blank records, which are not worth a report of a missing label.
  const bool skips_blank = options_.use != TableUse::kPredict && has_labels_;
  for (std::uint32_t row = 0; row < batch.row_count(); ++row) {
    const std::optional<double> label =
        recipe_.has_tags ? convert_tags(row, input, out) : convert(row, input);
    if (!label) {
      if (skips_blank && std::ranges::binary_search(batch.blank_rows, row)) continue;
      input.count(stats_.unlabeled, row);
      if (options_.skips_unlabeled) continue;
      if (recipe_.has_tags && options_.use == TableUse::kPredict) {
        unlabeled_rows_.push_back(labels.size());
      }
    }
    rows.push_back(row);
    labels.push_back(label.value_or(kNoLabel));
  }

  if (recipe_.classes.empty()) measure_targets(std::span(labels).subspan(first), rows, input);
}

void LabelReader::finish(RowBatch& out) const {
  out.is_multilabel = recipe_.has_tags;
  if (unlabeled_rows_.empty()) return;

  // The metrics would take a missing label for a row without tags.
  out.weight.resize(out.label.size(), 1.0F);
  for (const std::size_t row : unlabeled_rows_) out.weight[row] = 0.0F;
}

inline std::optional<double> LabelReader::convert(std::size_t row, ColumnInput& input) {
  // Unless labels are class names or are tallied by their text, a number from a binary input such
  // as Parquet is used as it is.
  const ValueArray& values = input.values();
  const bool needs_only_number = recipe_.classes.empty() && !counts_all_labels();
  if (needs_only_number && values.has_plain_numbers() &&
      values.type != ValueArray::Type::kBooleans && fits_float(values.numbers[row])) {
    return values.numbers[row];
  }

  const std::string_view text = input.texts()[row];
  if (text.empty()) return std::nullopt;
  if (needs_only_number) {
    if (const auto number = parse_number(text, input.decimal_separator())) return number;
  }
  return convert_text(text, row, input);
}

/// Returns the first tag of `row`, kNoLabel if it has no tags, or nullopt if its label is missing.
/// Appends the other tags to `out`, whose next row is this one.
std::optional<double> LabelReader::convert_tags(std::size_t row, ColumnInput& input,
                                                RowBatch& out) {
  const std::string_view text = input.texts()[row];
  if (text.empty()) return std::nullopt;
  const auto names = split_list(text, row, input);
  if (!names) return convert_text(text, row, input);
  if (names->empty()) return kNoLabel;

  // All unknown tags have the number after the last class. Those of one row need different
  // numbers, so that each counts as an error.
  const bool has_names = !recipe_.classes.empty();
  const auto unknown = static_cast<double>(recipe_.classes.size() + 1);
  double next_unknown = unknown;

  tags_.clear();
  for (const std::string& name : *names) {
    const std::optional<double> tag = convert_text(name, row, input);
    if (!tag || std::isnan(*tag)) continue;
    tags_.push_back(has_names && *tag == unknown ? next_unknown++ : *tag);
  }
  if (tags_.empty()) return kNoLabel;

  // Two spellings of a tag have the same number.
  std::ranges::sort(tags_);
  const auto repeats =
      std::ranges::unique(tags_, {}, [](double tag) { return static_cast<float>(tag); });
  tags_.erase(repeats.begin(), repeats.end());
  for (const double tag : std::span(tags_).subspan(1)) {
    out.extra_labels.push_back({.row = out.label.size(), .label = static_cast<float>(tag)});
  }
  return tags_.front();
}

/// Returns the number of the label or tag `text` in `row`, or nullopt if it means a missing label.
inline std::optional<double> LabelReader::convert_text(std::string_view text, std::size_t row,
                                                       ColumnInput& input) {
  // Class labels repeat, so the meaning of each distinct text is cached.
  KnownLabel known;
  if (const auto cached = cache_->labels.find(text); cached != cache_->labels.end()) {
    known = cached->second;
  } else {
    known = recipe_.has_tags ? look_up(text, row, input) : look_up_field(text, row, input);
    if (cache_->labels.size() < Cache::kMaxSize) cache_->labels.emplace(text, known);
  }

  if (known.occurrences != nullptr) input.count(*known.occurrences, row);
  return known.label;
}

/// Returns the labels in the field `text` of `row`, or nullopt if it is not a list. Reports a
/// nested list to `input`.
std::optional<std::vector<std::string>> LabelReader::split_list(std::string_view text,
                                                                std::size_t row,
                                                                ColumnInput& input) {
  auto labels = split_label_list(text, input.decimal_separator());
  stats_.has_label_lists |= labels.has_value();
  if (!labels && std::ranges::binary_search(input.values().list_rows, row)) {
    input.fail(row, fmt::format(R"(the label "{}" is a list of lists or objects; expected a list )"
                                "of strings or numbers",
                                recipe_.label_column));
  }
  return labels;
}

/// Works like look_up(), but for a field that may be a list. REQUIRES: the recipe has no tags.
LabelReader::KnownLabel LabelReader::look_up_field(std::string_view text, std::size_t row,
                                                   ColumnInput& input) {
  // A model may have a class whose name looks like a list.
  const auto labels = split_list(text, row, input);
  if (!labels || classes_.find(text)) return look_up(text, row, input);
  if (labels->empty()) return {};
  if (labels->size() == 1) return look_up(labels->front(), row, input);

  if (options_.use == TableUse::kFit && recipe_.classes.empty()) {
    return {.label = kNoLabel, .occurrences = &find_counter(text)};
  }
  if (options_.use != TableUse::kFit && (is_training(options_.use) || recipe_.classes.empty())) {
    input.fail(row, fmt::format("found the labels {}; expected one, as in the rows on which the "
                                "model or recipe was fitted. For tags, train a new model",
                                quote_value(text)));
    return {};
  }
  return look_up(text, row, input);
}

std::optional<double> LabelReader::parse_number(std::string_view text, char separator) const {
  const auto number = parse_formatted_number(strip_unit(text, recipe_.label_unit), separator);
  return number && fits_float(*number) ? number : std::nullopt;
}

/// Returns the number in `text`, or kNoLabel. A text that is not a number is an error, unless the
/// fitter may still decide that the labels are class names.
double LabelReader::read_numeric_label(std::string_view text, std::size_t row,
                                       ColumnInput& input) const {
  const auto number = parse_number(text, input.decimal_separator());
  if (!number && !counts_all_labels()) {
    const char* const reason = options_.use == TableUse::kFit
                                   ? " to predict. Rows with an empty label are skipped. If the "
                                     "labels are classes, use --loss logistic"
                                   : ", because the recipe was fitted on numeric labels";
    input.fail(row,
               fmt::format("found the label {}; expected a number{}", quote_value(text), reason));
  }
  return number.value_or(kNoLabel);
}

/// Returns the number that the label `text` in `row` stands for, which is unset for a missing
/// label. If rows with this label must be tallied, the result also points to the counter, which the
/// caller increments. Reports an invalid label to `input`.
LabelReader::KnownLabel LabelReader::look_up(std::string_view text, std::size_t row,
                                             ColumnInput& input) {
  const std::vector<std::string>& names = recipe_.classes;
  KnownLabel known;
  if (counts_all_labels()) known.occurrences = &find_counter(text);

  // A recipe without class names has numbers as its labels.
  if (names.empty()) {
    if (!is_missing(text)) known.label = read_numeric_label(text, row, input);
    return known;
  }
  if (std::ranges::binary_search(recipe_.missing_labels, text)) return known;

  // Classes are numbered from 1, and an unknown class gets the number after the last.
  const bool may_fold = recipe_.folds_spellings || options_.use == TableUse::kPredict;
  const auto index = may_fold ? classes_.find(text) : classes_.find_exactly(text);
  known.label = static_cast<double>(index.value_or(names.size()) + 1);
  if (index || options_.use == TableUse::kFit) return known;

  // A fitted recipe cannot gain a class, so the label is counted, and is an error in training.
  known.occurrences = &find_counter(text);
  if (!is_training(options_.use)) return known;
  input.fail(row, fmt::format("found the label {}; expected one of {} (the classes from the "
                              "recipe, the --init model or the --split sample). To allow more "
                              "classes, list all classes in --labels when you first train or fit",
                              quote_value(text), format_name_list(names)));
  return known;
}

/// Returns the counter of the label `text`, which is created if the label is new.
Occurrences& LabelReader::find_counter(std::string_view text) {
  const Occurrences none{.rank = stats_.labels.size()};
  return stats_.labels.try_emplace(std::string(text), none).first->second;
}

/// Adds `targets`, the labels of the records `rows`, to the statistics. Remembers where the target
/// with the largest magnitude is, for a warning about outliers.
void LabelReader::measure_targets(std::span<const double> targets,
                                  std::span<const std::uint32_t> rows, const ColumnInput& input) {
  const NumberStats measured = NumberStats::measure(targets);
  const double largest = measured.largest_magnitude();
  if (largest > stats_.targets.largest_magnitude()) {
    const auto extreme =
        std::ranges::find(targets, largest, [](double target) { return std::abs(target); });
    const auto index = static_cast<std::size_t>(extreme - targets.begin());
    stats_.extreme_target = {};
    input.count(stats_.extreme_target, rows[index]);
  }
  stats_.targets.merge(measured);
}

}  // namespace hogwild::sgd
