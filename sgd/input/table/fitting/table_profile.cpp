#include "sgd/input/table/fitting/table_profile.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>
#include <memory_resource>
#include <set>
#include <utility>

#include "sgd/base/block_hash.hpp"
#include "sgd/base/decimal.hpp"
#include "sgd/base/mix64.hpp"
#include "sgd/base/parallel.hpp"
#include "sgd/base/unicode.hpp"
#include "sgd/input/table/fitting/fit_column.hpp"
#include "sgd/input/table/readers/batch_reader.hpp"
#include "sgd/rows/io/file_type.hpp"
#include "sgd/rows/io/input_sizes.hpp"

namespace hogwild::sgd {
namespace {

/// A wide table is profiled in fewer rows than InputSizes::max_profiled_rows, to save startup time.
constexpr std::size_t kMaxProfiledValues = 400'000;

/// The values that one chunk contributes to the profiles.
///
/// They come in short runs of records, which show if a column counts up. A hash selects the runs,
/// because equal steps could miss the repeats in periodic data.
class ChunkSample {
 public:
  struct Column {
    std::vector<SampledValue> values{};
    std::array<TypeCounts, kWriterTypes> types{};
    NestingProfile nesting{};

    /// Adds the values of a later chunk.
    void merge(const Column& later) {
      values.insert(values.end(), later.values.begin(), later.values.end());
      nesting.merge(later.nesting);
      for (std::size_t i = 0; i < types.size(); ++i) {
        types[i].is_present |= later.types[i].is_present;
        types[i].values += later.types[i].values;
        if (types[i].file.empty()) types[i].file = later.types[i].file;
      }
    }
  };

  /// Samples the columns of `file` from `chunk`, and copies their text. The earlier chunks of the
  /// sample have `lines_before` lines. About `rate` records are picked per line.
  void read(const TableChunk& chunk, const TableFile& file, std::uint64_t lines_before,
            double rate) {
    const auto reader = make_batch_reader(chunk, file.fields);
    std::vector<std::size_t> fields;
    for (const std::string& name : file.names) {
      fields.push_back(reader->file().match_field(name, file.fields));
    }
    columns.resize(fields.size());

    std::uint64_t first_record = lines_before;
    RecordBatch batch{.columns = std::vector(fields.size(), ValueArray{.may_be_compact = true})};
    while (reader->read(fields, batch)) {
      const std::vector<std::size_t> picked = pick_rows(batch, first_record, rate);
      const auto may_follow_gap = [&](std::size_t row) {
        const std::uint64_t record = first_record + row;
        return record == lines_before || (rate < 1.0 && record % kRunRecords == 0);
      };
      rows += picked.size();
      for (std::size_t i = 0; i < columns.size(); ++i) {
        columns[i].nesting.add(batch.columns[i]);
        if (batch.columns[i].writer_type == WriterType::kList) continue;
        count_types(batch.columns[i], chunk.file->name, columns[i]);
        add_values(batch, i, picked, chunk, may_follow_gap);
      }
      first_record += batch.row_count();
    }

    // A chunk from the middle of a file does not know its line numbers. Its errors are left to the
    // pass over all rows, which does.
    if (chunk.has_true_lines) status = reader->status();
  }

  std::vector<Column> columns;
  std::uint64_t rows = 0;
  Result<void> status;

 private:
  static constexpr std::uint64_t kRunRecords = 32;

  /// Returns the rows of `batch` to profile, about `rate` per line. `first_record` is the number of
  /// the batch's first record in the sample. The first run of the sample is always picked.
  static std::vector<std::size_t> pick_rows(const RecordBatch& batch, std::uint64_t first_record,
                                            double rate) {
    // A record may have several lines.
    const auto lines = static_cast<double>(batch.lines.back() + 1 - batch.lines.front());
    const double probability = rate * lines / static_cast<double>(batch.row_count());

    std::vector<std::size_t> picked;
    for (std::size_t row = 0; row < batch.row_count(); ++row) {
      const std::uint64_t run = (first_record + row) / kRunRecords;
      // The hash is uniform between 0 and 2^64.
      if (run == 0 || static_cast<double>(mix64(run)) <= probability * 0x1p64) {
        picked.push_back(row);
      }
    }
    return picked;
  }

  /// Records in `column` which type `file` gives to `values`, and a lower bound on their number.
  static void count_types(const ValueArray& values, const std::string& file, Column& column) {
    if (values.writer_type == WriterType::kUntyped) return;

    TypeCounts& type = column.types[static_cast<std::size_t>(values.writer_type)];
    type.is_present = true;
    if (values.type != ValueArray::Type::kStrings) {
      type.values += static_cast<std::uint64_t>(
          std::ranges::count_if(values.numbers, [](double x) { return !std::isnan(x); }));
    } else if (!std::ranges::all_of(values.strings, is_missing)) {
      ++type.values;
    }
    if (type.values > 0 && type.file.empty()) type.file = file;
  }

  /// Appends values of one `column` of `batch` to the sample, as text. These are the `picked` rows
  /// if the kind of the column must be inferred, and otherwise only a few.
  void add_values(const RecordBatch& batch, std::size_t column, std::span<const std::size_t> picked,
                  const TableChunk& chunk, const auto& may_follow_gap) {
    const ValueArray& array = batch.columns[column];
    std::vector<SampledValue>& values = columns[column].values;
    const char separator = chunk.file->decimal_separator;
    const auto add = [&](std::size_t row) {
      const bool is_string = array.type == ValueArray::Type::kStrings;
      if (is_string ? array.strings[row].empty() : std::isnan(array.numbers[row])) return;
      if (std::ranges::binary_search(array.list_rows, row)) return;
      const std::size_t record = array.is_compact ? array.records[row] : row;
      std::string formatted;
      if (!is_string) array.append_text(row, separator, formatted);
      values.push_back({store(is_string ? array.strings[row] : formatted), separator,
                        chunk.has_true_lines ? batch.lines[record] : 0, &chunk,
                        may_follow_gap(record)});
    };
    if (array.is_compact) {
      for (std::size_t i = 0; i < array.size(); ++i) {
        if (std::ranges::binary_search(picked, array.records[i])) add(i);
      }
      return;
    }

    // The stored types from kNumber on (numbers, durations, times) settle the kind. So does a
    // stored number such as 2.5, which cannot be an id. The sample must then include its row.
    const std::optional<std::size_t> fractional_row = find_fraction(array);
    const bool is_kind_known =
        array.writer_type >= WriterType::kNumber || fractional_row.has_value();
    if (!is_kind_known) {
      std::ranges::for_each(picked, add);
      return;
    }

    // A few values show the format. Search all rows for them, since the column may be nearly empty.
    constexpr std::size_t kMaxTypedValues = 32;
    for (std::size_t row = 0; row < array.size() && values.size() < kMaxTypedValues; ++row) {
      add(row);
    }
    if (fractional_row) add(*fractional_row);
  }

  /// Returns the first row with a typed number that is not whole. It proves that these are not ids.
  static std::optional<std::size_t> find_fraction(const ValueArray& array) {
    if (!array.has_plain_numbers() || array.type <= ValueArray::Type::kIntegers) {
      return std::nullopt;
    }
    const auto found =
        std::ranges::find_if(array.numbers, [](double x) { return x > std::floor(x); });
    if (found == array.numbers.end()) return std::nullopt;
    return static_cast<std::size_t>(found - array.numbers.begin());
  }

  /// Returns a copy of `text` that lives as long as this object.
  std::string_view store(std::string_view text) {
    auto* const copy = static_cast<char*>(texts_.allocate(text.size(), alignof(char)));
    return {copy, text.copy(copy, text.size())};
  }

  std::pmr::monotonic_buffer_resource texts_;
};

/// Returns true if the date `text` has a form that model version 12 has introduced: 20260821,
/// 2026年8月21日, 2026년 8월 21일, or 2026. 8. 21.
bool has_later_date_form(std::string_view text) {
  const bool is_compact = text.size() >= 8 && std::ranges::all_of(text.substr(0, 8), is_digit);
  return is_compact || text.contains("年") || text.contains("년") || text.ends_with('.');
}

/// Returns the profile of `values` as it was before model version 12. It knew fewer forms of dates,
/// took the unit from the first value, and counted its own gaps against row numbers.
ColumnProfile profile_as_before(std::vector<SampledValue> values, double rows,
                                std::optional<DateOrder> order) {
  for (SampledValue& value : values) value.may_follow_gap = false;
  ColumnProfile profile = ColumnProfile::from_values(values, rows, order);

  const auto later_dates = std::ranges::count_if(values, has_later_date_form, &SampledValue::text);
  if (2 * static_cast<double>(later_dates) > profile.filled_rows) profile.dates = {};

  const auto needs_no_unit = [](const SampledValue& value) {
    return parse_formatted_number(value.text, value.decimal_separator).has_value();
  };
  const auto first = std::ranges::find_if_not(values, is_missing, &SampledValue::text);
  if (!profile.numbers.unit.empty() && needs_no_unit(*first)) {
    profile.numbers.unit.clear();
    profile.numbers.valid = static_cast<double>(std::ranges::count_if(values, needs_no_unit));
  }
  return profile;
}

/// Records from all over a sample, arranged by column.
class SampledTable {
 public:
  /// Picks the records from `sample`, with the columns of `file`, which must outlive this object.
  SampledTable(const TableSample& sample, const TableFile& file, unsigned threads)
      : file_(file), chunks_(sample.chunks.size()), columns_(file.names.size()) {
    const std::size_t rows =
        std::clamp(kMaxProfiledValues / std::max<std::size_t>(1, file_.names.size()),
                   get_input_sizes().min_profiled_rows, get_input_sizes().max_profiled_rows);
    std::vector<std::uint64_t> lines{0};
    for (const TableChunk& chunk : sample.chunks) lines.push_back(lines.back() + chunk.line_count);
    const double rate =
        static_cast<double>(rows) / std::max(1.0, static_cast<double>(lines.back()));

    // Merge each chunk immediately, because in a wide table its columns are far larger than its
    // text.
    const auto read = [&](std::size_t i, std::size_t /*last*/, OrderedTicket& ticket) {
      chunks_[i].read(sample.chunks[i], file_, lines[i], rate);
      const std::vector<ChunkSample::Column> parts = std::exchange(chunks_[i].columns, {});
      if (ticket.wait()) {
        for (std::size_t j = 0; j < parts.size(); ++j) columns_[j].merge(parts[j]);
        rows_ += static_cast<double>(chunks_[i].rows);
      }
      return Result<void>();
    };
    parallel_for_ranges_ordered(chunks_.size(), /*step=*/1, threads, read).value();
  }

  [[nodiscard]] Result<void> status() const {
    const auto failed = std::ranges::find_if(chunks_, [](auto& chunk) { return !chunk.status; });
    return failed == chunks_.end() ? Result<void>() : failed->status;
  }

  [[nodiscard]] const std::vector<SampledValue>& list_values(std::size_t column) const {
    return columns_[column].values;
  }

  [[nodiscard]] ColumnProfile profile(std::size_t column, const RecipeOptions& options) const {
    const DeclaredColumn* const declared = options.find_declaration(file_.names[column]);
    const auto order = declared != nullptr ? declared->date_order : std::nullopt;
    ColumnProfile profile = options.resumes_earlier_shard
                                ? profile_as_before(list_values(column), rows_, order)
                                : ColumnProfile::from_values(list_values(column), rows_, order);
    profile.merge({.types = columns_[column].types, .nesting = columns_[column].nesting});
    return profile;
  }

  /// Returns true if the header looks like a row of data: each name could be a value of its column,
  /// given the `profiles`.
  [[nodiscard]] bool is_header_data(std::span<const ColumnProfile> profiles,
                                    const RecipeOptions& options) const {
    std::vector<double> parsed_names;  // The names that parse as a number or date of their column.
    std::size_t names_among_values = 0;
    for (std::size_t i = 0; i < file_.header.size(); ++i) {
      const std::string& name = file_.header[i];
      if (is_missing(name)) continue;

      const Column column =
          fit_column(file_.names[i], profiles[i], options.find_declaration(file_.names[i]))
              .value_or(FittedColumn())
              .column;
      const bool is_number_or_date = column.scale() != nullptr;
      if (is_number_or_date) {
        const auto number = column.parse(name, file_.decimal_separator);
        if (!number) return false;
        parsed_names.push_back(*number);
      } else if (std::ranges::count(list_values(i), name, &SampledValue::text) > 0) {
        ++names_among_values;
      } else if (column.traits().lists_values && has_few_values(profiles[i])) {
        // A row of data would have had one of the column's few categories.
        return false;
      }
    }

    // Numbers that count up, such as 0, 1, 2 or 2024, 2025, are real names.
    const auto breaks_count = [](double a, double b) { return b != a + 1; };
    const bool counts_up =
        parsed_names.size() > 1 &&
        std::ranges::adjacent_find(parsed_names, breaks_count) == parsed_names.end();
    return !counts_up && parsed_names.size() + names_among_values > 0;
  }

 private:
  /// Returns true if no value occurs only once, so that another row is unlikely to add a new value.
  static bool has_few_values(const ColumnProfile& profile) {
    return std::ranges::count(profile.distinct.smallest, 1U, &DistinctValues::Entry::count) == 0;
  }

  const TableFile& file_;
  std::vector<ChunkSample> chunks_;  ///< They own the text of the values in `columns_`.
  std::vector<ChunkSample::Column> columns_;
  double rows_ = 0.0;
};

/// Returns the error for an option that names a column that is not in `file`.
std::unexpected<DataError> unknown_column_error(const TableFile& file, const std::string& name) {
  const std::string names = format_column_names(file.names, name);
  if (file.is_json) {
    return file_error(file.name, fmt::format(R"(no column "{}"; the rows have {})", name, names));
  }
  return error_at(file.name, {}, fmt::format(R"(no column "{}"; the header has {})", name, names));
}

/// Returns the name of the label column of `file`, or "" if it need not have one.
Result<std::string> find_label(const TableFile& file, const RecipeOptions& options) {
  const std::string& given = options.label_column;
  std::string wanted = given.empty() ? "label" : given;
  const bool has_column_order =
      !file.is_json && !file.nested_names.contains(file.names[file.width() - 1]);
  if (wanted == "last" && file.find_field(wanted) == kNoField && has_column_order) {
    wanted = file.names[file.width() - 1];
  }
  if (file.find_field(wanted) != kNoField) return wanted;
  if (given.empty() && !options.needs_labels) return "";

  // The label column is absent. Choose the most helpful message.
  if (!file.has_header) {
    return error_at(file.name, {},
                    fmt::format("the table has no header; use --label last, or --label with a "
                                "column number from 1 to {}",
                                file.width()));
  }
  if (!given.empty()) return unknown_column_error(file, given);
  return error_at(file.name, {},
                  R"(no column is called "label"; use --label to choose one of )" +
                      format_column_names(file.names));
}

/// Checks that --columns names only known time zones and columns of `file`. `name` is the input.
Result<void> validate_declarations(const TableFile& file, const RecipeOptions& options,
                                   const std::string& name) {
  for (const DeclaredColumn& declared : options.columns) {
    if (declared.zone && !TimeZone::load(*declared.zone)) {
      return file_error(name,
                        fmt::format("--columns: unknown time zone {}; expected UTC, an offset, or "
                                    "a name such as Europe/Rome (update tzdata if the zone is new)",
                                    quote_value(*declared.zone)));
    }

    // Another shard may have this key. RecipeFitter::adopt() checks that one of them does.
    if (options.is_shard && file.is_json && declared.kind != ColumnKind::kIgnored) continue;
    const auto is_within = [&](const std::string& field) {
      return ignores_object_of(declared, field);
    };
    if (file.find_field(declared.name) == kNoField &&
        std::ranges::none_of(file.nested_names, is_within)) {
      return unknown_column_error(file, declared.name);
    }
  }
  return {};
}

/// Returns true if the labels with this `profile` are numbers to predict, whatever the other rows
/// have. That saves counting them as classes.
bool has_measurements(const ColumnProfile& profile) {
  const NumberProfile& numbers = profile.numbers;
  return profile.distinct.count_in_parts > 2 && numbers.valid == profile.filled_rows &&
         !numbers.are_integers && !numbers.has_leading_zero;
}

/// Returns a hash of the options on which all shards must agree. The order of --columns is ignored.
std::uint64_t hash_options(const RecipeOptions& options) {
  std::set<std::string> columns;
  for (const DeclaredColumn& column : options.columns) {
    columns.insert(
        fmt::format("{}={}:{}:{}@{}", fold_text(column.name), std::to_underlying(column.kind),
                    std::to_underlying(column.date_order.value_or(DateOrder::kBySeparator)),
                    column.first_year.value_or(0), column.zone.value_or("")));
  }

  return hash_chunk(fmt::format("{} {} {} {} {} {} {} {} {}", std::to_underlying(options.format),
                                options.hash_bits, options.ngrams, options.has_splines, columns,
                                options.crosses, options.classes, options.has_char_ngrams,
                                options.has_auto_features));
}

/// Fails if the text in `first_chunk` is not CSV, or if its first line is data instead of a header.
/// `label` is the result of find_label(), and `columns` are the profiles of all columns of `table`.
Result<void> validate_table_header(const TableChunk& first_chunk, const SampledTable& table,
                                   std::span<const ColumnProfile> columns,
                                   const Result<std::string>& label, const RecipeOptions& options) {
  // Finding the label column by its name proves that there is a header.
  const TableFile& file = *first_chunk.file;
  const bool is_label_named =
      label && !label->empty() && options.label_column != "last" && !parse_formatted_number(*label);
  if (is_label_named || file.is_binary || file.is_json) return {};

  const auto foreign = describe_foreign_format(first_chunk.text.view());
  if (foreign && !label) return file_error(file.name, *foreign);

  const bool is_header_assumed = !options.csv.has_header.has_value();
  if (is_header_assumed && table.is_header_data(columns, options)) {
    return error_at(
        file.name, {},
        "the first line looks like data, not like column names. If the table has no header, use "
        "--header=false with --label last or --label NUMBER. Otherwise, use --header=true");
  }
  return {};
}

}  // namespace

Result<std::vector<ColumnProfile>> profile_columns(const TableSample& sample,
                                                   std::span<const std::string> names,
                                                   const RecipeOptions& options, unsigned threads) {
  const SampledTable table(sample, *sample.chunks.front().file, threads);
  if (const auto read = table.status(); !read) return std::unexpected(read.error());

  const NameIndex wanted(names);
  std::vector<ColumnProfile> profiles(names.size());
  parallel_for(names.size(), threads, [&](std::size_t i) {
    const std::size_t field = sample.chunks.front().file->match_field(names[i], wanted);
    if (field != kNoField) profiles[i] = table.profile(field, options);
  });
  return profiles;
}

Result<TableProfile> profile_table(const TableSample& sample, const RecipeOptions& options,
                                   const std::string& name, unsigned threads) {
  TableProfile profile{.options_hash = hash_options(options),
                       .is_regression = is_regression(options.label_kind)};
  if (options.format == InputFormat::kText) {
    profile.is_fasttext = std::ranges::any_of(
        sample.chunks, [](const TableChunk& chunk) { return chunk.file->is_fasttext; });
    return profile;
  }

  const TableFile& whole_file = *sample.chunks.front().file;
  const Result<TableFile> used_part = drop_unnamed_fields(whole_file, options, profile.notes);
  if (!used_part) return std::unexpected(used_part.error());
  const TableFile& file = *used_part;
  profile.has_optional_columns = file.is_json;
  profile.delimiter = file.dialect.delimiter;
  profile.decimal_separator = file.decimal_separator;
  profile.has_header = file.has_header;

  const SampledTable table(sample, file, threads);
  std::vector<ColumnProfile> columns(file.names.size());
  parallel_for(columns.size(), threads,
               [&](std::size_t i) { columns[i] = table.profile(i, options); });

  // Report a wrong header first, because it would also cause the other errors.
  const Result<std::string> label = find_label(whole_file, options);
  const auto header = validate_table_header(sample.chunks.front(), table, columns, label, options);
  if (!header) return std::unexpected(header.error());
  if (!label) return std::unexpected(label.error());
  if (const auto read = table.status(); !read) return std::unexpected(read.error());
  if (const auto valid = validate_declarations(whole_file, options, name); !valid) {
    return std::unexpected(valid.error());
  }

  // Separate the label and the unnamed columns from the columns that may give features.
  profile.label_column = *label;
  for (std::size_t i = 0; i < columns.size(); ++i) {
    if (file.names[i].empty()) {
      profile.unnamed.push_back(std::to_string(i + 1));
    } else if (file.names[i] == *label) {
      profile.label_position = profile.names.size();
      profile.label_unit = columns[i].numbers.unit;
      profile.is_regression |=
          options.label_kind == LabelKind::kGuess && has_measurements(columns[i]);
    } else {
      profile.names.push_back(file.names[i]);
      profile.columns.push_back(std::move(columns[i]));
    }
  }
  return profile;
}

std::expected<TableProfile, std::string> merge_profiles(
    std::span<const TableProfile* const> parts) {
  TableProfile all = *parts.front();
  NameIndex known_names(all.names);

  for (const TableProfile* part : parts.subspan(1)) {
    const NameIndex own_names(part->names);
    const auto is_known = [&](const std::string& name) {
      return known_names.match(name, own_names) != kNoField;
    };
    const bool has_same_options = part->options_hash == all.options_hash &&
                                  fold_text(part->label_column) == fold_text(all.label_column);
    const bool has_same_columns =
        part->names.size() == all.names.size() && std::ranges::all_of(part->names, is_known);
    all.has_optional_columns &= part->has_optional_columns;
    if (!has_same_options || !(has_same_columns || all.has_optional_columns)) {
      return std::unexpected(
          "the shards have different columns, or different options such as --label");
    }

    for (std::size_t i = 0; i < part->names.size(); ++i) {
      std::size_t index = known_names.match(part->names[i], own_names);
      if (index == kNoField) {
        index = all.names.size();
        known_names.emplace(part->names[i], index);
        all.names.push_back(part->names[i]);
        all.columns.emplace_back();
      }
      all.columns[index].merge(part->columns[i]);
    }
    // A part without fractions reports the default point, so a decimal comma in any part wins.
    if (part->decimal_separator == ',' && part->delimiter == all.delimiter) {
      all.decimal_separator = ',';
    }

    // Labels without a unit are compatible with any unit.
    if (all.label_unit.empty()) all.label_unit = part->label_unit;
    all.is_regression |= part->is_regression;
    all.has_tags |= part->has_tags;
    all.is_fasttext |= part->is_fasttext;
    merge_labels(part->labels, all.labels);
    all.rows += part->rows;
    all.hash_demand.merge(part->hash_demand);
  }

  // A shard whose rows have one numeric tag each may have taken the tags for targets.
  if (all.has_tags) all.is_regression = false;
  if (!all.is_regression) return all;

  // Regression targets must have one unit, and are not counted as classes.
  const auto has_other_unit = [&](const TableProfile* part) {
    return !part->label_unit.empty() && part->label_unit != all.label_unit;
  };
  if (std::ranges::any_of(parts, has_other_unit)) {
    return std::unexpected(
        "the shards use different units for their labels; convert the labels to the same unit");
  }
  all.labels.clear();
  return all;
}

void code(Codec& codec, TableProfile& profile) {
  codec.fixed(profile.options_hash, profile.delimiter, profile.decimal_separator);
  codec.flags(profile.has_header, profile.is_regression, profile.has_optional_columns,
              profile.has_tags, profile.is_fasttext);
  code(codec, profile.hash_demand);
  codec.array(profile.label_column, Codec::kAnySize);
  codec.array(profile.label_unit, Codec::kAnySize);
  codec.strings(profile.names, kMaxFeatures, Codec::kAnySize);
  codec.bounded(profile.label_position, profile.names.size());
  codec.list(profile.columns, profile.names.size());

  // The map of labels travels as parallel arrays.
  std::vector<std::string> labels;
  std::vector<std::uint64_t> counts;
  std::vector<std::uint64_t> ranks;
  for (const auto& [label, occurrences] : profile.labels) {
    labels.push_back(label);
    counts.push_back(occurrences.count);
    ranks.push_back(occurrences.rank);
  }
  constexpr std::size_t kMaxCountedLabels = 2 * kMaxOutputs + 1;  // merge_labels() keeps no more.
  codec.strings(labels, kMaxCountedLabels, Codec::kAnySize);
  codec.list(counts, labels.size());
  codec.list(ranks, labels.size());
  codec.counter(profile.rows);

  codec.check([&] {
    return profile.columns.size() == profile.names.size() && counts.size() == labels.size() &&
           ranks.size() == labels.size() &&
           std::set(profile.names.begin(), profile.names.end()).size() == profile.names.size();
  });
  if (!codec.is_reading() || !codec.ok()) return;
  for (std::size_t i = 0; i < labels.size(); ++i) {
    profile.labels[labels[i]] = {.count = counts[i], .rank = ranks[i]};
  }
}

}  // namespace hogwild::sgd
