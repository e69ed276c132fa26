#include "sgd/data/features/recipe_fitter.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <cassert>
#include <cmath>
#include <deque>
#include <map>
#include <set>
#include <utility>

#include "sgd/base/block_hash.hpp"
#include "sgd/base/mix64.hpp"
#include "sgd/base/parallel.hpp"
#include "sgd/base/spline.hpp"
#include "sgd/data/dataset/labels.hpp"
#include "sgd/data/features/column_inference.hpp"
#include "sgd/data/training/standardization.hpp"

namespace hogwild::sgd {
namespace {

/// The kinds of the columns are inferred from this many rows, or from fewer if the table is wide.
constexpr std::size_t kMaxInferenceRows = 10'000;
constexpr std::size_t kMinInferenceRows = 256;
constexpr std::size_t kMaxInferenceValues = 400'000;
/// A sample may misjudge the scale of a column by this factor. The learner corrects the rest.
constexpr double kMaxScaleError = 16.0;

/// Returns true if the label `text` is a plain number. "5 %" and "$5" are class names instead. So
/// is "02134", which would lose its leading zero as a number.
bool is_plain_number(std::string_view text, char decimal_separator) {
  if (text.find_first_not_of("+-0123456789.,eE") != std::string_view::npos) return false;
  if (has_leading_zero(text)) return false;
  return std::abs(parse_formatted_number(text, decimal_separator).value_or(1e39)) < 1e38;
}

/// Returns true if the first invalid value of a date column is a date in the other order.
bool has_other_date_order(const RecipeColumn& column, const UnexpectedValues& unexpected) {
  const DateOrder other =
      column.date_order == DateOrder::kDayFirst ? DateOrder::kBySeparator : DateOrder::kDayFirst;
  return column.kind == ColumnKind::kDate && column.is_date_order_guessed &&
         parse_date(unexpected.invalid.value, other);
}

/// Returns true if `stats` shows that the inferred kind of recipe.columns[index] is wrong: it has
/// values although it seemed empty, dates in another order, or over a fifth of invalid values.
bool is_kind_contradicted(const Recipe& recipe, const TableStats& stats, std::size_t index) {
  const RecipeColumn& column = recipe.columns[index];
  const UnexpectedValues& unexpected = stats.unexpected.at(index);
  const std::uint64_t invalid = unexpected.invalid.count;
  return invalid > 0 && (column.is_empty || has_other_date_order(column, unexpected) ||
                         4 * invalid > stats.numbers[index].count);
}

/// Returns a copy of `recipe` that leaves all numbers unchanged, if the table may hold the weights
/// of words. The learner then sees and judges the same values as in other formats.
std::optional<Recipe> fit_term_matrix(const Recipe& recipe, const TableStats& stats) {
  std::size_t features = 0;
  double squared_norm = 0.0;
  std::uint64_t frequent_entries = 0;
  std::uint64_t rare_entries = 0;
  for (const NumberStats& numbers : stats.numbers) {
    const std::uint64_t entries = numbers.count - numbers.zeros;
    if (entries == 0) continue;
    // Missing values and large offsets need the mean to be subtracted.
    if (numbers.count < stats.rows ||
        choose_label_offset(numbers.range.min, numbers.range.max) != 0.0)
      return std::nullopt;
    ++features;
    squared_norm += std::pow(numbers.mean, 2) + std::pow(numbers.deviation(), 2);
    (entries > numbers.zeros ? frequent_entries : rare_entries) += entries;
  }
  constexpr double kMaxSquaredNorm = 1e18;  // Larger values may not be safe as floats.
  if (frequent_entries > rare_entries || !(squared_norm < kMaxSquaredNorm) ||
      !look_like_text(features, squared_norm))
    return std::nullopt;
  Recipe plain = recipe;
  for (RecipeColumn& column : plain.columns) {
    column.mean = 0.0;
    column.deviation = column.is_number() ? 1.0 : 0.0;
  }
  return plain.is_plain_matrix() ? std::optional(std::move(plain)) : std::nullopt;
}

/// Returns RecipeColumn::id_hashes for a column with `values`.
std::vector<std::string> hash_ids(std::span<const SampledValue> values) {
  std::vector<std::string> hashes;
  for (const SampledValue& value : values) {
    if (!is_missing(value.text))
      hashes.push_back(
          fmt::format("{:016x}", hash_chunk(to_key(value.text, value.decimal_separator))));
  }
  std::ranges::sort(hashes);
  hashes.resize(std::min(hashes.size(), kMaxIdHashes));
  return hashes;
}

void append_values(const ColumnValues& more, ColumnValues& all) {
  all.numbers.insert(all.numbers.end(), more.numbers.begin(), more.numbers.end());
  all.categories += more.categories;
  all.category_sizes.insert(all.category_sizes.end(), more.category_sizes.begin(),
                            more.category_sizes.end());
}

/// Returns `recipe` with the ranges and the irregular values of `stats`, which covers all rows if
/// `is_complete`.
Recipe add_observations(Recipe recipe, const TableStats& stats, bool is_complete) {
  for (std::size_t i = 0; i < stats.numbers.size(); ++i) {
    RecipeColumn& column = recipe.columns[i];
    column.has_all_categories = column.kind == ColumnKind::kCategorical && stats.unlisted[i] == 0;
    if (!column.is_number()) continue;
    if (const auto found = stats.unexpected.find(i); found != stats.unexpected.end()) {
      column.has_mixed_types = found->second.other_type.count > 0;
      column.is_lenient |= !found->second.examples.empty();
    }
    column.is_lenient |= !is_complete;
    if (stats.numbers[i].count > 0) column.range = stats.numbers[i].range;
    column.calendar = stats.numbers[i].calendar;
  }
  return recipe;
}

/// Returns the error for an option that names a column which `file` lacks.
std::unexpected<DataError> unknown_column_error(const TableFile& file, const std::string& name) {
  const std::string names = format_column_names(file.names, name);
  return error_at(file.name, {}, fmt::format(R"(no column "{}"; the header has {})", name, names));
}

}  // namespace

/// Records from all over a sample, arranged by the columns of the first file. They come in short
/// runs, which show if a column counts up. A hash selects the runs, because equal steps could miss
/// the repeats in periodic data.
class RecipeFitter::SampledColumns {
 public:
  /// Reads the values. They are views into `sample`, which must outlive this object.
  Result<void> read(const TableSample& sample) {
    const TableFile& first = *sample.chunks.front().file;
    columns_.resize(first.names.size());
    const std::size_t rows =
        std::clamp(kMaxInferenceValues / columns_.size(), kMinInferenceRows, kMaxInferenceRows);
    constexpr std::uint64_t kRunRecords = 32;
    std::uint64_t total = 0;
    for (const TableChunk& chunk : sample.chunks) total += chunk.line_count;
    if (total > rows) total = count_records(sample);  // A record may have several lines.
    std::uint64_t index = 0;
    for (const TableChunk& chunk : sample.chunks) {
      std::vector<std::size_t> fields;
      for (const std::string& name : first.names) fields.push_back(chunk.file->find_field(name));
      RecordCursor records(chunk);
      for (; records.next(); ++index) {
        if (index >= kRunRecords && mix64(index / kRunRecords) % total >= rows) continue;
        for (std::size_t i = 0; i < fields.size(); ++i) {
          if (fields[i] != kNoField) add(i, records.fields()[fields[i]], chunk, records.line());
        }
      }
      if (!records.status() && chunk.has_true_lines) return records.status();
    }
    return {};
  }

  [[nodiscard]] std::span<const SampledValue> values(std::size_t column) const {
    return columns_[column];
  }

  /// Returns true if each name in the header of `file` could be a value of its column. Names that
  /// count up, such as 0, 1, 2 or 2024, 2025, are real names.
  [[nodiscard]] bool is_header_data(const TableFile& file,
                                    std::span<const InferredColumn> kinds) const {
    std::vector<double> numbers;
    std::size_t fitting = 0;
    for (std::size_t i = 0; i < file.header.size(); ++i) {
      const std::string& name = file.header[i];
      const RecipeColumn& column = kinds[i].column;
      if (is_missing(name)) continue;
      if (column.is_number()) {
        const auto number = column.parse_value(name, file.decimal_separator);
        if (!number) return false;
        numbers.push_back(*number);
      } else if (std::ranges::count(columns_[i], name, &SampledValue::text) > 0) {
        ++fitting;
      } else if (column.kind == ColumnKind::kCategorical && has_few_values(i)) {
        return false;
      }
    }
    const auto breaks_count = [](double a, double b) { return b != a + 1; };
    const bool counts_up =
        numbers.size() > 1 && std::ranges::adjacent_find(numbers, breaks_count) == numbers.end();
    return !counts_up && numbers.size() + fitting > 0;
  }

 private:
  static std::uint64_t count_records(const TableSample& sample) {
    std::uint64_t count = 0;
    for (const TableChunk& chunk : sample.chunks) {
      for (RecordCursor records(chunk); records.next();) ++count;
    }
    return count;
  }

  void add(std::size_t column, std::string_view text, const TableChunk& chunk, std::uint64_t line) {
    if (text.empty()) return;
    const std::string_view all = chunk.text.view();
    const bool is_view =
        !std::less()(text.data(), all.data()) && std::less()(text.data(), all.data() + all.size());
    columns_[column].push_back({is_view ? text : std::string_view(unescaped_.emplace_back(text)),
                                chunk.file->decimal_separator, chunk.has_true_lines ? line : 0});
  }

  /// Returns true if the values of `column` repeat so often that one more row would repeat one too.
  [[nodiscard]] bool has_few_values(std::size_t column) const {
    std::map<std::string_view, std::size_t> counts;
    for (const SampledValue& value : columns_[column]) ++counts[value.text];
    return std::ranges::none_of(counts, [](const auto& entry) { return entry.second == 1; });
  }

  std::vector<std::vector<SampledValue>> columns_;
  std::deque<std::string> unescaped_;  ///< Copies of the values that are not views of a chunk.
};

std::uint64_t find_calendar_baseline(std::uint64_t calendar) {
  std::uint64_t baseline = 0;
  for (const auto [first, count] : kCalendarParts) {
    const std::uint64_t values = calendar & ((std::uint64_t{1} << count) - 1) << first;
    if (std::has_single_bit(values)) baseline |= values;
  }
  return baseline;
}

RecipeFitter::RecipeFitter(RecipeOptions options, std::string name)
    : options_(std::move(options)),
      name_(std::move(name)),
      recipe_{options_.format, options_.hash_bits, options_.ngrams} {
  assert(options_.hash_bits >= 1 && options_.hash_bits <= 24 && options_.ngrams >= 1);
}

ConversionOptions RecipeFitter::conversion_options() const {
  return {.use = TableUse::kFit,
          .skips_unlabeled = options_.needs_labels,
          .is_regression = is_regression()};
}

Result<void> RecipeFitter::fit(const TableSample& sample, unsigned threads) {
  is_sample_complete_ = sample.is_complete;
  is_sample_spread_ = sample.is_spread;
  if (recipe_.format == InputFormat::kCsv) {
    if (auto inferred = infer_columns(sample, threads); !inferred) return inferred;
  } else if (!options_.crosses.empty()) {
    return file_error(name_, "--cross needs the columns of a table, but this is plain text");
  } else if (options_.has_splines) {
    return file_error(name_, "--splines needs the columns of a table, but this is plain text");
  }
  // The classes decide which records are rows, so new classes may need a second look.
  for (bool is_first = true;; is_first = false) {
    if (auto observed = observe_sample(sample, threads); !observed) return observed;
    const bool has_new_kinds = reinfer_columns();
    if (auto found = find_crosses(); !found) return found;
    const bool was_regression = is_regression();
    const auto has_new_labels = update_labels(sample.is_complete);
    if (!has_new_labels) return std::unexpected(has_new_labels.error());
    const bool has_new_rows =
        *has_new_labels && (stats_.unlabeled.count > 0 || is_regression() != was_regression);
    if (!is_first || (!has_new_kinds && !has_new_rows)) break;
  }
  if (auto scaled = update_scales(/*is_first=*/true); !scaled)
    return std::unexpected(scaled.error());
  return {};
}

Result<void> RecipeFitter::find_label(const TableFile& file) {
  const std::string& given = options_.label_column;
  std::string wanted = given.empty() ? "label" : given;
  if (wanted == "last" && file.find_field(wanted) == kNoField)
    wanted = file.names[file.width() - 1];
  if (file.find_field(wanted) != kNoField) {
    recipe_.label_column = wanted;
    return {};
  }
  if (given.empty() && !options_.needs_labels) return {};
  if (!recipe_.has_header) {
    return error_at(file.name, {},
                    fmt::format("the table has no header; expected --label last, or --label with a "
                                "column number from 1 to {}",
                                file.width()));
  }
  if (!given.empty()) return unknown_column_error(file, given);
  return error_at(file.name, {},
                  R"(no column is called "label"; expected --label with one of )" +
                      format_column_names(file.names));
}

std::optional<DeclaredColumn> RecipeFitter::find_declaration(const std::string& column) const {
  const auto found = std::ranges::find(options_.columns, column, &DeclaredColumn::name);
  return found == options_.columns.end() ? std::nullopt : std::optional(*found);
}

Result<void> RecipeFitter::infer_columns(const TableSample& sample, unsigned threads) {
  const TableFile& file = *sample.chunks.front().file;
  recipe_.delimiter = file.dialect.delimiter;
  recipe_.decimal_separator = file.decimal_separator;
  recipe_.has_header = file.has_header;
  recipe_.quoting = options_.csv.quoting;
  SampledColumns sampled;
  const Result<void> read = sampled.read(sample);
  std::vector<InferredColumn> inferred(file.names.size());
  parallel_for(inferred.size(), threads, [&](std::size_t i) {
    inferred[i] = infer_column(file.names[i], sampled.values(i), find_declaration(file.names[i]));
    auto& [column, note, has_ids] = inferred[i];
    if (!options_.is_proposal || !has_ids) return;
    column.id_hashes = hash_ids(sampled.values(i));
    if (!note.empty()) note = "unless other shards repeat its values, " + note;
  });
  const Result<void> has_label = find_label(file);
  const bool is_label_named = !recipe_.label_column.empty() && options_.label_column != "last" &&
                              !parse_formatted_number(recipe_.label_column);
  if (!options_.csv.has_header && !is_label_named && sampled.is_header_data(file, inferred)) {
    return error_at(file.name, {},
                    "the first line looks like data, not like column names; if the table has no "
                    "header, use --header=false with --label last or --label NUMBER, and otherwise "
                    "--header=true");
  }
  if (!has_label) return has_label;
  if (!read) return read;
  for (const DeclaredColumn& declared : options_.columns) {
    const std::string& name = declared.name;
    if (declared.zone && !TimeZone::load(*declared.zone)) {
      return file_error(name_,
                        fmt::format("--columns: unknown time zone {}; expected UTC, an offset, or "
                                    "a name such as Europe/Rome, which needs the package tzdata",
                                    quote_value(*declared.zone)));
    }
    if (file.find_field(name) == kNoField) return unknown_column_error(file, name);
  }
  for (std::size_t i = 0; i < inferred.size(); ++i) {
    if (file.names[i].empty()) {
      unnamed_columns_.push_back(std::to_string(i + 1));
    } else if (file.names[i] == recipe_.label_column) {
      recipe_.label_position = recipe_.columns.size();
      label_unit_ =
          infer_column({}, sampled.values(i), DeclaredColumn{.kind = ColumnKind::kNumeric})
              .column.unit;
      if (is_regression()) recipe_.label_unit = label_unit_;
    } else {
      RecipeColumn& column = recipe_.columns.emplace_back(std::move(inferred[i].column));
      column.is_lenient = column.is_number() && find_declaration(column.name);
      column_notes_.push_back(std::move(inferred[i].note));
    }
  }
  return {};
}

Result<void> RecipeFitter::find_crosses() {
  const std::vector<RecipeColumn>& columns = recipe_.columns;
  const auto find = [&](std::string_view name) {
    return static_cast<std::size_t>(std::ranges::find(columns, name, &RecipeColumn::name) -
                                    columns.begin());
  };
  recipe_.crosses.clear();
  for (const std::string& cross : options_.crosses) {
    std::pair<std::size_t, std::size_t> pair{columns.size(), columns.size()};
    // A name may itself contain a colon.
    for (std::size_t colon = cross.find(':');
         colon != std::string::npos && std::max(pair.first, pair.second) == columns.size();
         colon = cross.find(':', colon + 1)) {
      pair = {find(cross.substr(0, colon)), find(cross.substr(colon + 1))};
    }
    if (std::max(pair.first, pair.second) == columns.size()) {
      std::vector<std::string> names;
      for (const RecipeColumn& column : columns) names.push_back(column.name);
      return file_error(name_, fmt::format("--cross {}: expected A:B, where A and B are among {}",
                                           cross, format_name_list(names)));
    }
    for (const RecipeColumn* column : {&columns[pair.first], &columns[pair.second]}) {
      if (column->is_number() || column->kind == ColumnKind::kCategorical) continue;
      return file_error(
          name_,
          fmt::format(
              R"(--cross {}: the kind of column "{}" is {}; expected numeric, date or categorical, which --columns can set)",
              cross, column->name, enum_name(kColumnKindNames, column->kind)));
    }
    if (std::ranges::count(recipe_.crosses, pair) == 0) recipe_.crosses.push_back(pair);
  }
  return {};
}

// The categories, the knots and the document frequencies stay those of the sample,
// so that nodes that read only some of the rows get the same features as a process that reads all.
Result<void> RecipeFitter::observe_sample(const TableSample& sample, unsigned threads) {
  ConversionOptions options = conversion_options();
  options.is_sample = true;
  options.lists_numbers = options_.has_splines;
  const RowConverter converter(recipe_, options);
  stats_ = {};
  std::vector<std::uint32_t> frequency;
  std::uint64_t documents = 0;
  std::vector<double> term_totals(recipe_.columns.size());
  // After a gap in the sample, the numbers of the rows are unknown, so other rows are skipped.
  HoldoutSelector held_out(options_.holdout.value_or(0.0));
  std::vector<ColumnValues> values(recipe_.columns.size());
  const auto observe = [&](std::size_t index, std::size_t, OrderedTicket& ticket) -> Result<void> {
    auto converted = converter.convert(sample.chunks[index]);
    // The pass over all rows reports errors in the middle of a file, with their true lines.
    if (!converted && sample.chunks[index].has_true_lines)
      return std::unexpected(converted.error());
    if (!converted || !ticket.wait()) return {};
    stats_.merge(std::move(converted->stats));
    for (std::size_t i = 0; i < values.size(); ++i) append_values(converted->values[i], values[i]);
    for (std::size_t row = 0; row < converted->terms.size(); ++row) {
      if (held_out.select_next()) continue;
      ++documents;
      const std::vector<std::uint32_t>& terms = converted->terms[row];
      if (terms.empty()) continue;
      frequency.resize(std::size_t{1} << recipe_.hash_bits);
      for (const std::uint32_t bucket : terms) ++frequency[bucket];
      for (std::size_t i = 0; i < term_totals.size(); ++i) {
        if (recipe_.columns[i].kind == ColumnKind::kText)
          term_totals[i] += converted->values[i].term_counts[row];
      }
    }
    return {};
  };
  const Result<void> observed =
      parallel_for_ranges_ordered(sample.chunks.size(), 1, threads, observe);
  if (!observed) return observed;
  recipe_.document_count = std::max<std::uint64_t>(1, documents);
  parallel_for(values.size(), threads, [&](std::size_t i) {
    RecipeColumn& column = recipe_.columns[i];
    if (column.kind == ColumnKind::kNumeric)
      column.knots = choose_knots(std::move(values[i].numbers));
    if (column.kind == ColumnKind::kText)
      column.mean = term_totals[i] / static_cast<double>(recipe_.document_count);
    if (column.kind != ColumnKind::kCategorical) return;
    for (const std::string& known : column.categories) values[i].add_category(known);
    column.categories = choose_categories(values[i]);
    column.has_all_categories = sample.is_complete && column.categories.size() < kMaxCategories;
  });
  recipe_.document_frequency.clear();
  for (std::uint32_t bucket = 0; bucket < frequency.size(); ++bucket) {
    if (frequency[bucket] == 0) continue;
    // Terms of two columns may share a bucket.
    recipe_.document_frequency.emplace_back(bucket,
                                            std::min<std::uint64_t>(frequency[bucket], documents));
  }
  return {};
}

// Returns true if the kind of a column has changed.
bool RecipeFitter::reinfer_columns() {
  bool has_changed = false;
  for (const auto& [index, unexpected] : stats_.unexpected) {
    RecipeColumn& column = recipe_.columns[index];
    // Dates such as 3/4/2026 fit both orders, until one such as 13/4/2026 comes.
    if (has_other_date_order(column, unexpected)) {
      const bool was_day_first = column.date_order == DateOrder::kDayFirst;
      column.date_order = was_day_first ? DateOrder::kBySeparator : DateOrder::kDayFirst;
      column.is_date_order_guessed = false;
      column_notes_[index] = describe_date_guess(column, unexpected.invalid.value);
      has_changed = true;
      continue;
    }
    std::vector<SampledValue> values;
    for (const std::string& text : unexpected.examples)
      values.push_back({text, recipe_.decimal_separator});
    if (const auto declared = find_declaration(column.name)) {
      // The sample may have missed all values of a sparse column, and with them their type.
      if (unexpected.other_type.count < stats_.numbers[index].count || column.type != ValueType())
        continue;
      column.type = infer_column(column.name, values, declared).column.type;
      has_changed |= column.type != ValueType();
      continue;
    }
    if (!is_kind_contradicted(recipe_, stats_, index)) continue;
    InferredColumn inferred = infer_column(column.name, values);
    if (!column.is_empty) {
      const bool is_text = inferred.column.kind == ColumnKind::kText;
      inferred.note = fmt::format(
          R"(column "{0}" is not {1}: {2} of {3} values do not fit, such as {4} in {5}; --columns '{0}={1}' treats them as missing)",
          column.name, enum_name(kColumnKindNames, column.kind), unexpected.invalid.count,
          stats_.rows, quote_value(unexpected.invalid.value), unexpected.invalid.format_place());
      inferred.column = {.name = column.name,
                         .kind = is_text ? ColumnKind::kText : ColumnKind::kCategorical};
    }
    if (inferred.column.kind == ColumnKind::kCategorical) {
      // The sample may lack these values.
      std::set<std::string_view> seen;
      for (const SampledValue& value : values)
        seen.insert(to_key(value.text, value.decimal_separator));
      inferred.column.categories.assign(seen.begin(), seen.end());
    }
    column = std::move(inferred.column);
    column_notes_[index] = std::move(inferred.note);
    has_changed = true;
  }
  return has_changed;
}

// Sets the means, deviations and calendar baselines if `is_first`, or if one of them is far off.
// Returns true if it has set them.
Result<bool> RecipeFitter::update_scales(bool is_first) {
  if (auto plain = fit_term_matrix(recipe_, stats_))
    return !std::exchange(recipe_, std::move(*plain)).is_plain_matrix();
  bool is_off = is_first;
  // Centring would fill a sparse column, and without an intercept it would change the model.
  const auto choose_centre = [this](const RecipeColumn& column, const NumberStats& numbers) {
    const bool keeps_zero = !options_.has_intercept || 2 * numbers.zeros > numbers.count;
    return column.kind == ColumnKind::kNumeric && keeps_zero ? 0.0 : numbers.mean;
  };
  for (std::size_t i = 0; i < stats_.numbers.size(); ++i) {
    const RecipeColumn& column = recipe_.columns[i];
    const NumberStats& numbers = stats_.numbers[i];
    if (!column.is_number() || numbers.count == 0) continue;
    const double error =
        std::hypot(numbers.deviation(), choose_centre(column, numbers) - column.mean);
    if (!std::isfinite(error)) {
      return error_at(
          name_, {},
          fmt::format(
              R"(column "{}" has numbers too large to scale; use --columns to make it categorical, text or ignored)",
              column.name));
    }
    is_off |= error > kMaxScaleError * column.deviation ||
              find_calendar_baseline(numbers.calendar) != column.calendar_baseline;
  }
  for (std::size_t i = 0; is_off && i < stats_.numbers.size(); ++i) {
    RecipeColumn& column = recipe_.columns[i];
    if (!column.is_number()) continue;
    column.mean = choose_centre(column, stats_.numbers[i]);
    column.deviation = stats_.numbers[i].deviation();
    // A constant that is not subtracted stays a feature.
    if (column.deviation == 0.0) column.deviation = std::abs(stats_.numbers[i].mean - column.mean);
    column.calendar_baseline = find_calendar_baseline(stats_.numbers[i].calendar);
  }
  return is_off;
}

// This only decides whether labels such as "$5" are parsed as numbers. The task follows from the
// converted labels of all rows, as in every format.
bool RecipeFitter::has_numbers_to_predict() const {
  std::map<double, std::uint64_t> numbers;
  std::uint64_t other_rows = 0;
  for (const auto& [label, occurrences] : stats_.labels) {
    const auto number =
        parse_formatted_number(strip_unit(label, label_unit_), recipe_.decimal_separator);
    if (has_leading_zero(label)) return false;
    if (number) {
      numbers[*number] += occurrences.count;
    } else if (!is_missing(label)) {
      other_rows += occurrences.count;
    }
  }
  // A few typos do not make prices classes. Converting the rows then reports the first of them.
  return 100 * other_rows <= stats_.rows && look_like_targets(numbers);
}

// Labels are class names, unless all of them are numbers or missing values. Among numbers, a
// missing value means that the row has no label. Returns true if the meaning of the labels has
// changed.
Result<bool> RecipeFitter::update_labels(bool is_complete) {
  if (options_.label_kind == LabelKind::kGuess && has_numbers_to_predict()) {
    options_.label_kind = LabelKind::kRegression;
    recipe_.label_unit = label_unit_;
    recipe_.classes.clear();
    recipe_.numeric_classes.clear();
    return true;
  }
  if (is_regression()) return false;
  const std::vector<std::string>& allowed = options_.classes;
  const std::set<std::string_view, KeyLess> allowed_keys(allowed.begin(), allowed.end());
  std::vector<std::string> names;
  std::size_t numbers = 0;
  bool has_name = false;
  for (const auto& [label, occurrences] : stats_.labels) {
    if (!allowed.empty() && !allowed_keys.contains(label)) {
      return occurrences.error(fmt::format("found the label {}; expected one of --labels: {}",
                                           quote_value(label), format_name_list(allowed)));
    }
    // For training, a class must be exact as a float. A conversion keeps all numbers as numbers.
    const char separator = recipe_.decimal_separator;
    const bool is_number =
        is_plain_number(label, separator) &&
        (!options_.needs_labels || std::abs(*parse_formatted_number(label, separator)) < 0x1p24);
    numbers += is_number ? 1U : 0U;
    has_name |= !is_number && !is_missing(label);
    names.push_back(label);
  }
  std::ranges::sort(names);
  const bool are_numbers = numbers > 0 && !has_name;
  const bool is_too_many = names.size() > kMaxOutputs
                               ? options_.needs_labels || !are_numbers
                               : options_.needs_labels && is_complete && allowed.empty() &&
                                     recipe_.format == InputFormat::kCsv &&
                                     has_too_many_classes(names.size(), stats_.rows);
  if (is_too_many) {
    const auto is_amount = [&](const std::string& name) {
      return is_missing(name) || parse_formatted_number(name, recipe_.decimal_separator);
    };
    return error_at(
        name_, {},
        fmt::format(
            R"(column "{}" has {}{} different {})",
            recipe_.format == InputFormat::kCsv ? recipe_.label_column : "LABEL",
            names.size() > kMaxOutputs ? "more than " : "",
            std::min<std::size_t>(names.size(), kMaxOutputs),
            std::ranges::all_of(names, is_amount)
                ? "numbers; expected --loss squared to predict numbers"
                : fmt::format("values in {} rows; expected --label with a column of a few classes",
                              stats_.rows)));
  }
  if (are_numbers && options_.is_proposal) recipe_.numeric_classes = names;
  if (are_numbers) names.clear();
  if (!allowed.empty()) names = allowed;
  return std::exchange(recipe_.classes, names) != names;
}

Result<bool> RecipeFitter::confirm(const TableStats& stats) {
  stats_ = stats;
  const auto has_new_scales = update_scales(/*is_first=*/false);
  if (!has_new_scales) return has_new_scales;
  const auto has_new_labels = update_labels(/*is_complete=*/true);
  if (!has_new_labels) return has_new_labels;
  const bool has_new_kinds = reinfer_columns();
  if (auto found = find_crosses(); !found) return std::unexpected(found.error());
  if (has_new_kinds || *has_new_scales || *has_new_labels) return false;
  for (const auto& [index, unexpected] : stats.unexpected) {
    const RecipeColumn& column = recipe_.columns[index];
    if (!column.is_lenient || stats.numbers[index].count > 0) continue;
    return unexpected.invalid.error(format_invalid_value(unexpected.invalid.value, column));
  }
  recipe_ = add_observations(recipe_, stats, /*is_complete=*/true);
  return true;
}

Recipe RecipeFitter::make_provisional_recipe() const {
  return add_observations(recipe_, stats_, is_sample_complete_);
}

std::vector<std::string> RecipeFitter::summary() const {
  std::vector<std::string> notes;
  if (recipe_.format == InputFormat::kCsv && recipe_.label_column.empty()) {
    notes.emplace_back(
        R"(no column is called "label", so the rows have no labels; --label names another one)");
  }
  using enum ColumnKind;
  for (const ColumnKind kind :
       {kNumeric, kDate, kCategorical, kText, kIgnored, kWeight, kExposure}) {
    std::vector<std::string> names;
    for (const RecipeColumn& column : recipe_.columns) {
      if (column.kind == kind) names.push_back(column.name);
    }
    if (names.empty()) continue;
    notes.push_back(
        fmt::format("{} columns: {}", enum_name(kColumnKindNames, kind), format_name_list(names)));
  }
  if (!unnamed_columns_.empty())
    notes.push_back("ignored columns without a name: " + format_name_list(unnamed_columns_));
  if (recipe_.decimal_separator == ',') notes.emplace_back("numbers have a decimal comma");
  return notes;
}

std::vector<std::string> RecipeFitter::warnings() const {
  std::vector<std::string> notes;
  std::ranges::remove_copy(column_notes_, std::back_inserter(notes), std::string());
  if (options_.has_splines && !is_sample_spread_) {
    notes.emplace_back(
        "the knots of --splines come from the first rows of compressed files; if the rows are "
        "sorted, decompress the files");
  }
  add_label_notes(recipe_, stats_, is_regression(), notes);
  return notes;
}

void widen_ranges(const TableStats& stats, Recipe& recipe) {
  std::vector<ColumnRange> ranges;
  for (std::size_t i = 0; i < stats.numbers.size(); ++i) {
    const NumberStats& numbers = stats.numbers[i];
    if (numbers.count > 0) ranges.push_back({i, numbers.range, numbers.calendar});
    if (stats.unlisted[i] > 0) ranges.push_back({.column = i});
  }
  widen_ranges(ranges, recipe);
}

Result<void> validate_column_kinds(const Recipe& recipe, const TableStats& stats,
                                   const RecipeOptions& options) {
  for (const auto& [index, unexpected] : stats.unexpected) {
    const RecipeColumn& column = recipe.columns[index];
    const bool is_declared =
        std::ranges::count(options.columns, column.name, &DeclaredColumn::name) > 0;
    if (is_declared || !is_kind_contradicted(recipe, stats, index)) continue;
    return unexpected.invalid.error(fmt::format(
        R"(column "{0}" was {1} in a sample of the rows, but has {2} values such as {3}; set its kind with --columns '{0}=KIND')",
        column.name, column.is_empty ? "empty" : enum_name(kColumnKindNames, column.kind),
        unexpected.invalid.count, quote_value(unexpected.invalid.value)));
  }
  return {};
}

}  // namespace hogwild::sgd
