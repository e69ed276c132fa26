#pragma once

// sgd/data/features/ converts CSV tables and plain text into sparse numeric rows.
//
// A Recipe describes the conversion, like a fitted scikit-learn pipeline. It is fitted once on the
// training data, stored in the model, and applied unchanged to all later data:
//
//   text -> TableReader -> fit_recipe()  -> Recipe <-> format_recipe(), parse_recipe()
//   text -> TableReader -> feed_table(recipe)      -> batches of rows -> RowSink
//
// TableReader presents both input formats as records with fields, using CsvReader for CSV. During
// fitting, ColumnStats tries each value as a number (parse_formatted_number()) and as a date
// (parse_date()) to infer the kind of each column. During conversion, numbers and dates are
// standardized, categories are one-hot encoded, and text is split by Tokenizer and weighted by
// tf-idf.
//
// Features are identified by hashing their names (hashed_feature()), so a recipe needs no
// vocabulary, and unseen words and categories need no special case. name_features() recovers
// readable names for reports.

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

#include "sgd/base/error.hpp"
#include "sgd/base/text_buffer.hpp"
#include "sgd/data/dataset/dataset.hpp"
#include "sgd/data/features/parse_values.hpp"

namespace hogwild::sgd {

/// The input formats that need a Recipe: `LABEL<TAB>TEXT` lines, or CSV with a header.
enum class InputFormat : std::uint8_t { kText, kCsv };

/// Selects how the terms of a text are weighted, before the text is scaled to unit norm.
enum class TermWeight : std::uint8_t { kTfIdf, kCounts, kBinary };

/// Selects how a CSV column is used. A kWeight column holds the sample weight of each row.
enum class ColumnKind : std::uint8_t { kNumeric, kCategorical, kText, kIgnored, kWeight, kDate };

/// The names of the InputFormat values in options, recipe files and messages.
inline constexpr std::array<std::string_view, 2> kInputFormatNames{"text", "csv"};
/// The names of the TermWeight values in options, recipe files and messages.
inline constexpr std::array<std::string_view, 3> kTermWeightNames{"tf-idf", "counts", "binary"};
/// The names of the ColumnKind values in options, recipe files and messages.
inline constexpr std::array<std::string_view, 6> kColumnKindNames{"numeric", "categorical", "text",
                                                                  "ignored", "weight",      "date"};

/// Returns the name of the enum `value`, given the names `words` of all values in order.
template <std::size_t N, typename Enum>
[[nodiscard]] std::string enum_name(const std::array<std::string_view, N>& words, Enum value) {
  return std::string(words[static_cast<std::size_t>(value)]);
}

/// Describes how the values of one CSV column are converted into features.
struct RecipeColumn {
  std::string name{};
  ColumnKind kind = ColumnKind::kIgnored;
  // The remaining fields apply only to numeric and date columns.
  double mean = 0.0;        ///< mean in the training data
  double deviation = 0.0;   ///< standard deviation in the training data
  bool is_lenient = false;  ///< if true, unparsable values count as missing
  std::string unit{};       ///< a suffix that numbers may have; see find_unit()
  DateOrder date_order = DateOrder::kMonthFirst;

  /// Returns true for numeric and date columns, whose values become one standardized feature.
  [[nodiscard]] bool is_number() const {
    return kind == ColumnKind::kNumeric || kind == ColumnKind::kDate;
  }
  /// Parses `value` as a number, or for a date column as days since 1970. Returns nullopt if it is
  /// missing or invalid. `decimal_separator` is '.' or ','.
  [[nodiscard]] std::optional<double> parse_value(std::string_view value,
                                                  char decimal_separator) const;

  friend bool operator==(const RecipeColumn&, const RecipeColumn&) = default;
};

/// The user's settings for fit_recipe(). Whatever they leave open is inferred from the data.
struct RecipeOptions {
  InputFormat format = InputFormat::kText;
  unsigned hash_bits = 18;  ///< features are hashed into 2^hash_bits buckets
  unsigned ngrams = 1;      ///< the maximum number of consecutive words in a term
  TermWeight weight = TermWeight::kTfIdf;
  char delimiter = '\0';               ///< CSV only; '\0': use detect_delimiter()
  std::string label_column{};          ///< CSV only; empty: the column "label", if it exists
  bool needs_labels = false;           ///< if true, CSV must have a label column
  bool is_regression = false;          ///< if true, labels are targets rather than classes
  std::vector<std::string> classes{};  ///< all class names, sorted; empty: infer them
  std::vector<std::pair<std::string, ColumnKind>> columns{};  ///< overrides inferred kinds
};

/// A fitted description of how CSV or text input is converted into rows. It is fitted once on the
/// training data, stored in the model, and applied to all data that the model predicts.
///
/// **Text.** A word is a run of two or more letters, digits, underscores or bytes above 127, with A
/// to Z lower-cased. A term is up to `ngrams` consecutive words joined by spaces, and its feature
/// is hashed_feature(term). Its tf-idf weight is tf·(ln((1 + N)/(1 + df)) + 1), where df of the N
/// training documents have the feature. For ASCII text, this matches scikit-learn's
/// HashingVectorizer(alternate_sign=False, norm=None) followed by TfidfTransformer().
///
/// **CSV.** Each column produces features by hashing these names; colliding features are added:
///
///   numeric      `NAME` is (x − mean)/deviation; a missing value has no entry
///   date         like numeric, in days; a missing date sets `NAME=` to 1, because it often means
///                that an event has not happened
///   categorical  `NAME=VALUE` is 1
///   text         `NAME:TERM` is the weight of the term
///
/// A weight column sets the row's sample weight, and may be absent from later data. Unnamed columns
/// are ignored. See parse_formatted_number(), parse_date() and is_missing() for the value syntax.
///
/// **Labels.** Numeric labels are used unchanged. Class names are sorted and numbered from 1.
struct Recipe {
  InputFormat format = InputFormat::kText;
  unsigned hash_bits = 18;  ///< 1 to 24; there are 2^hash_bits features
  unsigned ngrams = 1;      ///< 1 to 5; the maximum number of words in a term
  TermWeight weight = TermWeight::kTfIdf;
  char delimiter = ',';
  char decimal_separator = '.';         ///< CSV only: '.' or ','
  std::string label_column{};           ///< CSV only; empty if there was none
  std::string label_unit{};             ///< a suffix that regression targets may have
  std::vector<RecipeColumn> columns{};  ///< CSV only; excludes the label column
  std::vector<std::string> classes{};   ///< names of labels 1, 2, …; empty if numeric
  std::uint64_t document_count = 0;     ///< N, the number of training records
  /// The (feature, df) pairs, sorted by feature. Features that are not listed have df = 0.
  std::vector<std::pair<std::uint32_t, std::uint32_t>> document_frequency{};

  friend bool operator==(const Recipe&, const Recipe&) = default;
};

/// Fits a Recipe to the CSV or text input `text`. `name` is the file name for error messages.
///
/// The kind of each undeclared CSV column is inferred. It is numeric if every value is a number or
/// missing, a date likewise, text if it averages more than three words, and otherwise categorical.
/// Row numbers and unique ids are ignored. In a column that is declared numeric, invalid values
/// count as missing. The decimal separator is the one that makes more columns numeric. One line per
/// decision is appended to `notes`, for the user.
/// Errors: malformed input; no rows; a missing label or column; a numeric column without numbers.
[[nodiscard]] Result<Recipe> fit_recipe(const RecipeOptions& options, const TextBuffer& text,
                                        const std::string& name, std::vector<std::string>& notes);

/// Converts CSV or text input with `recipe` and passes the rows to `sink`. `name` is for messages.
///
/// CSV columns are matched by name, in any order. Unknown columns are ignored, and the label column
/// is optional. An unknown class name gets the label classes.size() + 1. If `notes` is not null,
/// unlabeled rows are skipped, and a note reports their number.
/// Errors: malformed input; no rows; a missing column; an invalid number or date.
[[nodiscard]] Result<void> feed_table(const Recipe& recipe, const TextBuffer& text,
                                      const std::string& name, unsigned threads, RowSink& sink,
                                      std::vector<std::string>* notes = nullptr);
/// Converts CSV or text input with `recipe` and returns all rows. See feed_table() for details.
[[nodiscard]] Result<Dataset> apply_recipe(const Recipe& recipe, const TextBuffer& text,
                                           const std::string& name, unsigned threads);

/// Serializes `recipe` as text for recipe files and models. Equal recipes give equal bytes.
[[nodiscard]] std::string format_recipe(const Recipe& recipe);
/// Returns the class names (for labels 1, 2, …) from a serialized recipe, without parsing the rest.
/// Returns an empty list if `recipe_text` is empty or the labels are numeric.
[[nodiscard]] std::vector<std::string> parse_class_names(std::string_view recipe_text);
/// Parses the output of format_recipe(). An error names the first invalid line of the file `name`.
[[nodiscard]] Result<Recipe> parse_recipe(std::string_view text, const std::string& name);
/// Reads and parses a recipe file. Fails if the file is unreadable or not a valid recipe.
[[nodiscard]] Result<Recipe> load_recipe(const std::string& path);

/// Maps hashed features to readable names: `COLUMN`, `COLUMN=VALUE`, `COLUMN:term` or `term`.
///
/// Names reveal the contents of the data. Training sets keep them, but models and logs, which are
/// passed on to others, do not.
using FeatureNames = std::unordered_map<std::uint32_t, std::string>;

/// Recovers readable names for the hashed features that `recipe` produces from `text`.
///
/// If several names hash to one feature, a majority vote (Boyer and Moore) picks one in a single
/// pass. Only the first 2^20 features get names, and names are truncated to 100 bytes.
/// REQUIRES: feed_table() has accepted `text`.
[[nodiscard]] FeatureNames name_features(const Recipe& recipe, const TextBuffer& text);

/// Concatenates the names of `features`, each terminated by a zero byte, for TrainingSet::names.
/// A feature without a name gets an empty one.
[[nodiscard]] std::string join_names(const FeatureNames& names,
                                     std::span<const std::uint32_t> features);
/// Splits the result of join_names() into one view per feature index. Indices that were added to
/// the training set later have no element.
[[nodiscard]] std::vector<std::string_view> split_names(std::string_view joined);

}  // namespace hogwild::sgd
