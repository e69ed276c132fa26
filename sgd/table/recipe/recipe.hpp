#pragma once

// sgd/table/recipe/ defines how a table or plain text becomes sparse numeric rows.
//
//   RecipeOptions   the user's settings
//   Recipe          the fitted conversion, like a scikit-learn ColumnTransformer
//   FeatureLayout   the feature ids that a recipe gives to its columns and crosses
//   InputSchema     tells whether a model can read an input at all (input_schema.hpp)
//
// A recipe is plain data. It is fitted once on the training rows (sgd/table/fitting/), stored in
// the model, and applied to all later rows (sgd/table/features/). This folder also writes,
// validates and hashes recipes.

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
#include "sgd/learn/losses/loss.hpp"
#include "sgd/table/crosses/cross.hpp"
#include "sgd/table/csv/csv_reader.hpp"

namespace hogwild::sgd {

/// The inputs that need a Recipe: `LABEL<TAB>TEXT` lines, or tables with named columns.
enum class InputFormat : std::uint8_t { kText, kTable };

/// The names of the InputFormat values in options, model files and messages.
inline constexpr std::array<std::string_view, 2> kInputFormatNames{"text", "csv"};

/// Returns the name of the enum `value`, given the names `words` of all values in order.
template <std::size_t N, typename Enum>
[[nodiscard]] std::string enum_name(const std::array<std::string_view, N>& words, Enum value) {
  return std::string(words[static_cast<std::size_t>(value)]);
}

/// The user's statement about one column. Whatever is unset is inferred.
struct DeclaredColumn {
  std::string name{};
  ColumnKind kind = ColumnKind::kIgnored;
  std::optional<DateOrder> date_order{};
  std::optional<unsigned> first_year{};
  std::optional<std::string> zone{};  ///< A name for TimeZone::load().

  /// Returns true if `column` is read as this statement says, or an update may yet read it so.
  [[nodiscard]] bool matches(const Column& column) const;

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
  unsigned hash_bits = 18;  ///< Words are hashed into 2^hash_bits features.
  unsigned ngrams = 1;      ///< The maximum number of consecutive words in a term.
  CsvOptions csv{};
  std::string label_column{};  ///< Tables only. If empty, the column "label", if it exists.
  bool needs_labels = false;   ///< If true, rows without a label are left out.
  LabelKind label_kind = LabelKind::kClasses;  ///< Class names turn kGuess into kClasses.
  bool has_intercept = true;                   ///< If false, numbers are not centred.
  std::vector<std::string> classes{};     ///< All class names, sorted; if empty, they are inferred.
  std::vector<DeclaredColumn> columns{};  ///< Overrides inferred kinds.
  std::vector<std::string> crosses{};     ///< See Cross::parse().
  bool has_splines = false;               ///< If true, numeric columns get knots.
  std::optional<Holdout> holdout{};       ///< The test rows, whose words must stay unknown.
  bool has_char_ngrams = false;           ///< See CharacterTokenizer.
  bool has_auto_features = false;         ///< If true, search_crosses() adds to `crosses`.
  std::optional<Loss> loss{};             ///< The loss for search_crosses(), if it was given.
  bool may_omit_curves = false;  ///< True if only `has_auto_features` has set `has_splines`.
  bool is_shard = false;  ///< True if other nodes have further rows, which may have further keys.
  std::vector<std::string> late_keys{};  ///< Keys of JSON Lines that an earlier sample has missed.

  /// Returns the statement about the column `name`, or null.
  [[nodiscard]] const DeclaredColumn* find_declaration(std::string_view name) const;
  /// Returns true if the column `name` is the label, is declared, or is a factor of a cross.
  [[nodiscard]] bool names_column(const std::string& name) const;
};

/// A fitted description of how a table or text is converted into rows.
///
/// Its *terms* are the columns, each of which gives the features of its kind (see Column), and the
/// crosses. Words, categories that are not listed, and their crosses are hashed. Everything else
/// has features of its own; see FeatureLayout.
///
/// Unnamed columns of a table are ignored. Numeric labels are used as they are. Class names are
/// sorted and numbered from 1.
struct Recipe {
  InputFormat format = InputFormat::kText;
  unsigned hash_bits = 18;       ///< 1 to 24.
  unsigned ngrams = 1;           ///< 1 to 5; the maximum number of words in a term.
  bool has_splines = false;      ///< True if numeric columns get knots where their values allow it.
  bool has_char_ngrams = false;  ///< True if texts also give the terms of a CharacterTokenizer.
  bool has_auto_features = false;  ///< True if a search has completed the crosses.
  // The syntax of the training data. It serves as the default where a later file is ambiguous.
  char delimiter = ',';
  char decimal_separator = '.';
  bool has_header = true;            ///< If false, the columns are named 1, 2, ….
  std::optional<Quoting> quoting{};  ///< Set if the user stated it. It replaces the detection.

  std::string label_column{};          ///< Tables only; empty if there was none.
  std::size_t label_position = 0;      ///< How many of `columns` came before the label column.
  std::string label_unit{};            ///< A suffix that regression targets may have.
  std::vector<std::string> classes{};  ///< The names of the labels 1, 2, …; empty if numeric.
  /// The sorted labels, such as "NA", that mean "no label" because numeric columns use them for
  /// missing values.
  std::vector<std::string> missing_labels{};
  /// All columns except the label. Lines of text have one TextColumn without a name.
  std::vector<Column> columns{};
  std::vector<Cross> crosses{};

  std::uint64_t document_count = 0;  ///< The number of sampled training rows.
  DocumentFrequencies document_frequency{};
  /// In a model, the ascending features that occurred in training but have no weight. Prediction
  /// needs them to tell a value without an effect from a value that training has never seen.
  std::vector<std::uint32_t> unweighted_features{};

  /// Returns true if all features are the unchanged values of numeric columns.
  [[nodiscard]] bool is_plain_matrix() const;
  /// Returns true if some column has the `trait`.
  [[nodiscard]] bool has_column(bool ColumnTraits::*trait) const;
  [[nodiscard]] std::size_t term_count() const { return columns.size() + crosses.size(); }
  /// Returns the name of a column, or `A:B` for a cross; see FeatureDescription::term.
  [[nodiscard]] std::string term_name(std::size_t term) const;
  /// Returns the role of the hashed features of `term`, or nullopt if it has none.
  [[nodiscard]] std::optional<FeatureRole> find_hashed_role(std::size_t term) const;

  friend bool operator==(const Recipe&, const Recipe&) = default;
};

/// A fitted recipe that a job, its data and its models share. It is null for numeric input.
using SharedRecipe = std::shared_ptr<const Recipe>;

/// Assigns the zero-based features of a recipe. With k columns that have a NumberScale, the first k
/// features are their values, and the next k their indicators of a missing value. The calendar
/// indicators follow, and then the listed categories, the basis functions of curves and the
/// embeddings, in the order of their columns. Next are the cells of the crosses, and last
/// the 2^hash_bits hashed features.
struct FeatureLayout {
  explicit FeatureLayout(const Recipe& recipe);

  std::vector<ColumnFeatures> columns;  ///< Parallel to Recipe::columns.
  std::vector<CrossFeatures> crosses;   ///< Parallel to Recipe::crosses.
  std::uint32_t first_cell = 0;         ///< The first feature after those of the columns.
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

/// Records which values some training rows have in one column.
struct ColumnRange {
  std::uint64_t column = 0;  ///< An index into Recipe::columns.
  ObservedRange seen{};

  friend bool operator==(const ColumnRange&, const ColumnRange&) = default;
};

/// Returns the ranges of the columns of `recipe` that have one.
[[nodiscard]] std::vector<ColumnRange> list_ranges(const Recipe& recipe);
/// Widens the ranges in `recipe` to include `ranges`. A column without a range keeps none.
void widen_ranges(const std::vector<ColumnRange>& ranges, Recipe& recipe);
/// Widens the ranges in `recipe` likewise to include the training rows that `stats` describes.
void widen_ranges(const TableStats& stats, Recipe& recipe);
/// Returns a copy of `recipe` after Column::forget_range(), or null for null.
[[nodiscard]] SharedRecipe copy_without_ranges(const SharedRecipe& recipe);
/// Returns a copy of `recipe` after Column::forget_values().
[[nodiscard]] Recipe copy_without_values(Recipe recipe);
/// Returns the ids that the `features` of the recipe `from` have in `to`, which may have decided on
/// columns that `from` ignores. Their order stays the same.
[[nodiscard]] std::vector<std::uint32_t> translate_features(std::vector<std::uint32_t> features,
                                                            const Recipe& from, const Recipe& to);
/// Returns the columns of `recipe` that have a NumberScale, and so give its first features. Returns
/// none for null.
[[nodiscard]] std::vector<const Column*> list_number_columns(const SharedRecipe& recipe);
/// Returns the names of the labels 1, 2, …; none if `recipe` is null or the labels are numeric.
[[nodiscard]] std::vector<std::string> list_class_names(const SharedRecipe& recipe);

}  // namespace hogwild::sgd
