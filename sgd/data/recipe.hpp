#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "sgd/data/dataset.hpp"
#include "sgd/data/loading.hpp"
#include "sgd/data/raw_values.hpp"
#include "sgd/data/text.hpp"

namespace hogwild::sgd {

/// What raw data is: `LABEL<TAB>TEXT` lines, or comma-separated values with a header.
enum class InputFormat : std::uint8_t { kText, kCsv };

/// What a term counts in a text, which is then scaled to length 1.
enum class TermWeight : std::uint8_t { kTfIdf, kCounts, kBinary };

enum class ColumnKind : std::uint8_t { kNumeric, kCategorical, kText, kIgnored, kWeight, kDate };

/// Their words in options, recipes and messages.
inline constexpr std::array<std::string_view, 2> kInputFormatNames{"text", "csv"};
inline constexpr std::array<std::string_view, 3> kTermWeightNames{"tf-idf", "counts", "binary"};
inline constexpr std::array<std::string_view, 6> kColumnKindNames{"numeric", "categorical", "text",
                                                              "ignored", "weight",      "date"};

template <std::size_t N, typename Enum>
[[nodiscard]] std::string enum_name(const std::array<std::string_view, N>& words, Enum value) {
  return std::string(words[static_cast<std::size_t>(value)]);
}

/// A column of CSV, and how its values become features.
struct RecipeColumn {
  std::string name{};
  ColumnKind kind = ColumnKind::kIgnored;
  // Of numbers and dates.
  double mean = 0.0;        ///< in the data that it was fitted on
  double deviation = 0.0;   ///< its standard deviation
  bool is_lenient = false;  ///< what is no number there, or no date, is missing
  std::string unit{};       ///< that may stand after each number, see unit_of()
  DateOrder date_order = DateOrder::kMonthFirst;

  /// Whether one feature has all of its values that are there.
  [[nodiscard]] bool is_number() const {
    return kind == ColumnKind::kNumeric || kind == ColumnKind::kDate;
  }
  /// A value as a number; `mark` is before the decimals of numbers.
  [[nodiscard]] std::optional<double> parse_value(std::string_view value, char decimal_separator) const;

  friend bool operator==(const RecipeColumn&, const RecipeColumn&) = default;
};

/// What a user specifies about raw data before anything is known of it.
struct RecipeOptions {
  InputFormat format = InputFormat::kText;
  unsigned hash_bits = 18;
  unsigned ngrams = 1;
  TermWeight weight = TermWeight::kTfIdf;
  char delimiter = '\0';            ///< of CSV; zero: found in the first line, see delimiter_of()
  std::string label_column{};       ///< of CSV; empty: "label", or none if there is no such column
  bool needs_labels = false;        ///< a row without a label is an error
  bool is_regression = false;  ///< to be predicted, not classes
  std::vector<std::string> classes{};  ///< all that there are, ascending; empty: those of the rows
  std::vector<std::pair<std::string, ColumnKind>> columns{};  ///< what is not to be found out
};

/// How raw data becomes rows: fitted on a training set once, kept in its models, and used on
/// everything that these predict.
///
/// **Terms** of a text are its words, lower-cased (A to Z): runs of two or more letters, digits,
/// underscores, and bytes above 127; and, with ngrams n, up to n of them in a row with a blank
/// between. A term has the feature hashed_feature(term). tf-idf is tf·(ln((1 + N)/(1 + df)) + 1)
/// with N texts fitted, df of which have the feature. All of this is what scikit-learn's
/// HashingVectorizer(alternate_sign=False, norm=None) and TfidfTransformer() do with ASCII text.
///
/// **CSV columns**: a number x of a numeric one is (x − mean)/deviation at the feature of the
/// column's name, a missing one nothing; a value of a categorical one is 1 at `NAME=VALUE`; a term
/// of a text is at `NAME:TERM`. A date is the number of its day, and a missing one is 1 at `NAME=`,
/// for it often means that something has not happened. Features that meet in one column of the hash
/// are added up. raw_values.hpp describes what numbers, missing ones and dates look
/// like. Columns without a name are not used.
/// A column of weights gives how much each row counts; later data may lack it.
///
/// **Labels** are the numbers that they are; names are numbered from 1 in their order.
struct Recipe {
  InputFormat format = InputFormat::kText;
  unsigned hash_bits = 18;  ///< 1 to 24
  unsigned ngrams = 1;      ///< 1 to 5
  TermWeight weight = TermWeight::kTfIdf;
  char delimiter = ',';
  char decimal_separator = '.';              ///< of the numbers in CSV, or ','
  std::string label_column{};           ///< of CSV; empty if it had none
  std::string label_unit{};             ///< after labels that are numbers to predict
  std::vector<RecipeColumn> columns{};  ///< of CSV, without the label's
  std::vector<std::string> classes{};   ///< names of labels 1, 2, …; empty if they are numbers
  std::uint64_t document_count = 0;              ///< N
  /// Features and df, by feature; those without are of no fitted text.
  std::vector<std::pair<std::uint32_t, std::uint32_t>> document_frequency{};

  friend bool operator==(const Recipe&, const Recipe&) = default;
};

/// Learns a recipe from raw data named `name`. A column that the user calls numeric is: what is no
/// number there is missing. Columns of CSV that the user does not name are numeric where each value
/// is a number or missing; dates likewise; text if they have more than three words on average;
/// else categorical. Those that number the rows, or have another word in each, are ignored. Numbers
/// have the decimal mark that makes more columns numeric. Errors: text that is malformed; no rows;
/// labels or columns that are not there; no number in a column that is to be numeric.
/// What was decided for the user is appended to `notes`, a line each.
[[nodiscard]] Result<Recipe> fit_recipe(const RecipeOptions& options, const TextBuffer& text,
                                        const std::string& name, std::vector<std::string>& notes);

/// Feeds raw data to `sink` as rows, features numbered from 0 (id 1). CSV is read by the names of
/// its header: the recipe's columns in any order, others passed over; the label's may be missing. A
/// label that the recipe has no number for is the one after the last. With `notes`, rows without a
/// label are left out, and a note counts them. Errors: text that is malformed; no rows;
/// a column that is missing; what is no number in a numeric one.
[[nodiscard]] Result<void> feed_table(const Recipe& recipe, const TextBuffer& text, const std::string& name,
                               unsigned threads, RowSink& sink,
                               std::vector<std::string>* notes = nullptr);
/// The same as a data set.
[[nodiscard]] Result<Dataset> apply_recipe(const Recipe& recipe, const TextBuffer& text,
                                        const std::string& name, unsigned threads);

/// The recipe as lines of text, for files and models. Equal recipes give equal bytes.
[[nodiscard]] std::string format_recipe(const Recipe& recipe);
/// The names of the labels 1, 2, … that the text of a recipe has; none without a recipe, or if
/// labels are numbers. Cheap: it reads no frequencies.
[[nodiscard]] std::vector<std::string> parse_class_names(std::string_view recipe_text);
/// Reads to_text(). Errors: at the first line that is not as expected.
[[nodiscard]] Result<Recipe> parse_recipe(std::string_view text, const std::string& name);
/// Reads the file. Errors: it cannot be read, or is no recipe.
[[nodiscard]] Result<Recipe> load_recipe(const std::string& path);

/// The names of the features of raw data: `COLUMN`, `COLUMN=VALUE`, `COLUMN:term` or `term`.
///
/// Training sets have them. Models and logs do not, because they are sent to others.
using FeatureNames = std::unordered_map<std::uint32_t, std::string>;

/// Finds the names of the features that `recipe` makes of `text`, which it has read before.
///
/// If the hash gives several names one feature, that feature gets the name that most of its values
/// come from (Boyer and Moore's vote, so that one pass is enough). At most 2^20 features get names,
/// the first ones in the text; long names are cut.
[[nodiscard]] FeatureNames name_features(const Recipe& recipe, const TextBuffer& text);

/// The names of `features`, with a zero byte after each: TrainingSet::names. Ranks
/// that are added later have none.
[[nodiscard]] std::string join_names(const FeatureNames& names,
                                     std::span<const std::uint32_t> features);
/// The inverse: a view into `joined` for each rank.
[[nodiscard]] std::vector<std::string_view> split_names(std::string_view joined);

}  // namespace hogwild::sgd
