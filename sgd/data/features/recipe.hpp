#pragma once

// sgd/data/features/ converts CSV tables and plain text into sparse numeric rows.
//
// A Recipe describes the conversion, like a fitted scikit-learn pipeline. It is fitted once on the
// training data, stored in the model, and applied to all later data. Every use of a table, whether
// for training, testing, --split or prediction, takes the same path, one chunk at a time:
//
//   files -> a reader    -> TableChunk -> RecordCursor -> RowConverter -> rows and TableStats
//            finds the      about 1 MiB   fields, as      applies a
//            syntax of      of whole      views           Recipe
//            each file      records
//
// A chunk's rows depend only on the chunk and the recipe. So threads convert chunks in parallel,
// nodes can read different parts of a file, and memory does not grow with the input.
//
// That needs the recipe before the pass. RecipeFitter therefore fits it on a sample that is spread
// over the files (sample_table()). The pass then collects statistics of all rows. If they
// contradict the recipe, for example with a class that the sample lacked, the fitter corrects it
// and the input is read again. The alternative, a full pass for the statistics, would
// double the time of every large job to help a rare one.

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sgd/base/codec.hpp"
#include "sgd/base/error.hpp"
#include "sgd/data/dataset/holdout.hpp"
#include "sgd/data/dataset/labels.hpp"
#include "sgd/data/features/csv_reader.hpp"
#include "sgd/data/values/parse_values.hpp"

namespace hogwild::sgd {

class Archive;

/// The input formats that need a Recipe: `LABEL<TAB>TEXT` lines, or CSV.
enum class InputFormat : std::uint8_t { kText, kCsv };

/// Selects how a CSV column is used. A kWeight column holds the sample weight of each row.
enum class ColumnKind : std::uint8_t {
  kNumeric,
  kCategorical,
  kText,
  kIgnored,
  kWeight,
  kDate,
  kExposure
};

/// The names of the InputFormat values in options, model files and messages.
inline constexpr std::array<std::string_view, 2> kInputFormatNames{"text", "csv"};
/// The names of the ColumnKind values in options, model files and messages.
inline constexpr std::array<std::string_view, 7> kColumnKindNames{
    "numeric", "categorical", "text", "ignored", "weight", "date", "exposure"};

/// Returns the name of the enum `value`, given the names `words` of all values in order.
template <std::size_t N, typename Enum>
[[nodiscard]] std::string enum_name(const std::array<std::string_view, N>& words, Enum value) {
  return std::string(words[static_cast<std::size_t>(value)]);
}

/// A fitted recipe lists at most this many values of one categorical column.
inline constexpr std::size_t kMaxCategories = 10'000;

/// The size limit of RecipeColumn::id_hashes.
inline constexpr std::size_t kMaxIdHashes = 256;

/// The smallest and the largest value of a column.
struct NumberRange {
  double min = 0.0;
  double max = 0.0;

  friend bool operator==(const NumberRange&, const NumberRange&) = default;
};

/// Describes how the values of one CSV column are converted into features.
struct RecipeColumn {
  std::string name{};
  ColumnKind kind = ColumnKind::kIgnored;
  /// True if the column is ignored only because it had no values when the recipe was fitted.
  bool is_empty = false;
  /// The ascending keys (see to_key()) of the categories that have features of their own.
  std::vector<std::string> categories{};
  /// True if training is known to have had no other values, which then need not be hashed.
  bool has_all_categories = false;
  /// In the proposal of a shard, for a column that would be categorical if its values repeated: the
  /// smallest hashes of its values, in ascending order. All shards thus sample the same values.
  std::vector<std::string> id_hashes{};
  // The remaining fields are for numbers and dates. A text has `mean` distinct terms on average.
  double mean = 0.0;        ///< Subtracted from each value; 0 if most values are 0.
  double deviation = 0.0;   ///< 0 if the column was constant; see divisor().
  bool is_lenient = false;  ///< If true, unparsable values count as missing instead of as errors.
  std::string unit{};       ///< A suffix that numbers may have; see find_unit().
  DateOrder date_order = DateOrder::kBySeparator;
  unsigned first_year = kDefaultFirstYear;  ///< The earliest year that two digits stand for.
  bool is_date_order_guessed = false;  ///< True if all dates so far fit day/month and month/day.
  /// The bits of `calendar` that all dates had when the recipe was fitted. These values give no
  /// feature, like the mean of a number. Other values do, so that further training can learn them.
  std::uint64_t calendar_baseline = 0;
  ValueType type{};
  /// True if training had values of other types too. Otherwise such a value is an error.
  bool has_mixed_types = false;
  std::vector<double> knots{};  ///< The corners of a numeric column's curve, if it has one.
  // What training has seen. Further training widens it; hash_recipe() ignores it.
  std::optional<NumberRange> range{};  ///< Unset if no process has seen all training rows.
  std::uint64_t calendar = 0;          ///< Bit i is set if a date had the calendar value i.

  /// Returns true for numeric and date columns, whose values become one standardized feature.
  [[nodiscard]] bool is_number() const {
    return kind == ColumnKind::kNumeric || kind == ColumnKind::kDate;
  }
  /// Returns true for the columns that multiply the weight of a row, and give no feature.
  [[nodiscard]] bool is_weight() const {
    return kind == ColumnKind::kWeight || kind == ColumnKind::kExposure;
  }
  /// Returns the number that divides each value. A constant column may vary in further training.
  [[nodiscard]] double divisor() const { return deviation > 0.0 ? deviation : 1.0; }
  /// Parses `value` as a number, a boolean or seconds, or for a date column as days since 1970.
  /// Returns nullopt if it is missing, invalid or not of `type`. `decimal_separator` is '.' or ','.
  [[nodiscard, gnu::always_inline]] std::optional<double> parse_value(
      std::string_view value, char decimal_separator) const {
    if (kind == ColumnKind::kDate) {
      const auto time = parse_time(value, date_order, first_year);
      return time ? type.convert(*time) : std::nullopt;
    }
    if (type.is_duration) return parse_seconds(value);
    const auto number =
        parse_formatted_number(unit.empty() ? value : strip_unit(value, unit), decimal_separator);
    if (number) return number;
    const std::string_view key = to_key(value);
    if (key != "true" && key != "false") return std::nullopt;
    return key == "true" ? 1.0 : 0.0;
  }

  friend bool operator==(const RecipeColumn&, const RecipeColumn&) = default;
};

/// The user's statement about one CSV column. Whatever is unset is inferred.
struct DeclaredColumn {
  std::string name{};
  ColumnKind kind = ColumnKind::kIgnored;
  std::optional<DateOrder> date_order{};
  std::optional<unsigned> first_year{};
  std::optional<std::string> zone{};  ///< A name for TimeZone::load().

  /// Returns true if `column` is read as this statement says.
  [[nodiscard]] bool matches(const RecipeColumn& column) const {
    // Inference leaves the order to the separator unless it finds the day or the year first.
    const DateOrder order =
        column.date_order == DateOrder::kBySeparator ? DateOrder::kMonthFirst : column.date_order;
    return kind == column.kind && (!date_order || date_order == order) &&
           (!first_year || first_year == column.first_year) &&
           (!zone || (column.type.zone && zone == column.type.zone->name));
  }

  friend bool operator==(const DeclaredColumn&, const DeclaredColumn&) = default;
};

/// The user's statements about the syntax of CSV files. Whatever is unset is detected per file.
struct CsvOptions {
  char delimiter = '\0';
  std::optional<Quoting> quoting{};
  char decimal_separator = '\0';     ///< '.' or ','
  std::optional<bool> has_header{};  ///< If unset, as in the training data, or else true.
};

/// The user's settings for fitting a Recipe. Whatever they leave open is inferred from the data.
struct RecipeOptions {
  InputFormat format = InputFormat::kText;
  unsigned hash_bits = 18;  ///< Words and crosses are hashed into 2^hash_bits features.
  unsigned ngrams = 1;      ///< The maximum number of consecutive words in a term.
  CsvOptions csv{};
  std::string label_column{};  ///< CSV only. If empty, the column "label", if it exists.
  bool needs_labels = false;   ///< If true, rows without a label are left out.
  LabelKind label_kind = LabelKind::kClasses;  ///< Class names turn kGuess into kClasses.
  bool has_intercept = true;                   ///< If false, numbers are not centred.
  std::vector<std::string> classes{};     ///< All class names, sorted; if empty, they are inferred.
  std::vector<DeclaredColumn> columns{};  ///< Overrides inferred kinds.
  std::vector<std::string> crosses{};     ///< Pairs of columns, as `A:B`.
  bool has_splines = false;               ///< If true, numeric columns get knots.
  std::optional<Holdout> holdout{};       ///< The test rows, whose words must stay unknown.
  bool is_proposal = false;               ///< True for a shard, whose recipe is merged with others.
};

/// A fitted description of how CSV or text input is converted into rows.
///
/// Words, crosses and categories that are not listed are hashed. Everything else has features of
/// its own; see FeatureLayout. Each column gives these features:
///
///   numeric      (x − mean)/deviation, or an indicator if the value is missing
///   with knots   also evaluate_spline_basis() of x, or of the mean if the value is missing
///   date         the same in days, and indicators for the hour, the weekday and the month
///   categorical  an indicator for the value
///   text         the weights of its terms (see Tokenizer), scaled to unit norm
///   a cross      the products of the features of two numeric, date or categorical columns
///
/// The mean and the deviation only bring numbers into the range and the precision of a float. Their
/// scale in the objective comes from fit_standardization(), as for every other format.
///
/// A term's tf-idf weight is tf·(ln((1 + N)/(1 + df)) + 1), where df of the N sampled texts have
/// the term. The weights are divided by their norm. A new text has unseen words where a training
/// text had rare ones, and that must neither weaken nor inflate its other words. So terms with
/// df < 5 do not count in the norm. Repeated rows and hash collisions make rare terms look common,
/// so the squared norm is also at least half the average of its column. A new term has no effect
/// unless the model has a weight for it. It is not dropped, because it may occur in training rows
/// outside the sample: later in the file, on another node, or under --init.
///
/// A weight column sets the row's sample weight, and may be absent from later data. Unnamed columns
/// are ignored. Numeric labels are used as they are. Class names are sorted and numbered from 1.
///
/// An exposure column divides the label and multiplies the weight. The Poisson loss of that rate
/// equals the loss of the count with the offset ln(exposure), so the learner needs no offsets.
struct Recipe {
  InputFormat format = InputFormat::kText;
  unsigned hash_bits = 18;  ///< 1 to 24.
  unsigned ngrams = 1;      ///< 1 to 5; the maximum number of words in a term.
  // The syntax of the training data, which decides if that of a later file is ambiguous.
  char delimiter = ',';
  char decimal_separator = '.';
  bool has_header = true;            ///< If false, the columns are named 1, 2, ….
  std::optional<Quoting> quoting{};  ///< Set if the user stated it. It replaces the detection.

  std::string label_column{};           ///< CSV only; empty if there was none.
  std::size_t label_position = 0;       ///< How many of `columns` came before the label column.
  std::string label_unit{};             ///< A suffix that regression targets may have.
  std::vector<std::string> classes{};   ///< The names of the labels 1, 2, …; empty if numeric.
  std::vector<RecipeColumn> columns{};  ///< CSV only; excludes the label column.
  std::vector<std::pair<std::size_t, std::size_t>> crosses{};  ///< Pairs of indices of `columns`.

  std::uint64_t document_count = 0;  ///< N, the number of sampled training rows.
  /// The (hash bucket, df) pairs, sorted by bucket. Buckets that are not listed have df = 0.
  std::vector<std::pair<std::uint32_t, std::uint32_t>> document_frequency{};
  /// In a model, the ascending features that occurred in training but have no weight. It tells a
  /// useless category from an unknown one.
  std::vector<std::uint32_t> unweighted_features{};
  /// In the proposal of a shard whose classes are all numbers, their sorted spellings. They become
  /// names if another shard has names.
  std::vector<std::string> numeric_classes{};

  /// Returns true if all features are the unchanged values of numeric columns.
  [[nodiscard]] bool is_plain_matrix() const;
  [[nodiscard]] bool has_column(ColumnKind kind) const;
  /// Returns the name of crosses[index], `A*B`.
  [[nodiscard]] std::string cross_name(std::size_t index) const {
    return columns[crosses[index].first].name + '*' + columns[crosses[index].second].name;
  }

  friend bool operator==(const Recipe&, const Recipe&) = default;
};

/// A fitted recipe that a job, its data and its models share. It is null for numeric input.
using SharedRecipe = std::shared_ptr<const Recipe>;

/// Assigns the zero-based features of a recipe. With k numeric and date columns, the first k
/// features are their values, and the next k their indicators of a missing value. Then each date
/// column has kCalendarValues indicators. The listed categories and the basis functions of curves
/// follow, in the order of their columns. The 2^hash_bits hashed features come last.
struct FeatureLayout {
  /// The first feature of each kind that belongs to one column.
  struct ColumnFeatures {
    std::uint32_t value = 0;
    std::uint32_t missing = 0;
    std::uint32_t calendar = 0;
    std::uint32_t listed = 0;  ///< The first category, or the first basis function.
    std::uint32_t listed_count = 0;
  };

  explicit FeatureLayout(const Recipe& recipe);

  std::vector<ColumnFeatures> columns;  ///< Parallel to Recipe::columns.
  std::uint32_t first_hashed = 0;       ///< The feature of hash bucket 0.
};

/// Writes or reads `recipe` as a field of a model file, and validates it.
void archive_recipe(Archive& archive, SharedRecipe& recipe);
/// Returns a model file that has only `recipe`. Equal recipes give equal bytes.
[[nodiscard]] std::string format_recipe(const Recipe& recipe);
/// Returns the recipe in the contents of a model file. Fails if they are invalid or have no recipe.
/// `name` is the file name for that message.
[[nodiscard]] Result<SharedRecipe> parse_recipe(std::string_view file, const std::string& name);
/// Reads a model file, which may be compressed, and returns its recipe as parse_recipe() does.
[[nodiscard]] Result<SharedRecipe> load_recipe(const std::string& path);

/// Encodes or decodes `recipe`, depending on the direction of `codec`. Decoding validates it.
void code(Codec& codec, SharedRecipe& recipe);

/// Returns a hash of the features that `recipe` defines, as 16 hexadecimal digits, or "" for null.
/// It ignores what training has merely observed, such as ranges, which further training widens.
[[nodiscard]] std::string hash_recipe(const SharedRecipe& recipe);

/// The numbers or dates that some training rows have in one column. For a categorical column, it
/// only states that they have values that the recipe does not list.
struct ColumnRange {
  std::uint64_t column = 0;  ///< An index into Recipe::columns.
  NumberRange range{};
  std::uint64_t calendar = 0;  ///< See RecipeColumn::calendar.

  friend bool operator==(const ColumnRange&, const ColumnRange&) = default;
};

/// Returns the ranges of the columns of `recipe` that have one.
[[nodiscard]] std::vector<ColumnRange> list_ranges(const Recipe& recipe);
/// Widens the ranges in `recipe` to include `ranges`. A column without a range keeps none.
void widen_ranges(const std::vector<ColumnRange>& ranges, Recipe& recipe);
/// Returns a copy of `recipe` without its ranges and RecipeColumn::has_all_categories, so that no
/// value is clamped or dropped. Returns null for null.
[[nodiscard]] SharedRecipe copy_without_ranges(const SharedRecipe& recipe);
/// Returns the numeric and date columns of `recipe`, which give its first features; none for null.
[[nodiscard]] std::vector<RecipeColumn> list_number_columns(const SharedRecipe& recipe);
/// Returns the names of the labels 1, 2, …; none if `recipe` is null or the labels are numeric.
[[nodiscard]] std::vector<std::string> list_class_names(const SharedRecipe& recipe);

}  // namespace hogwild::sgd
