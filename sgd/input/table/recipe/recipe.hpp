#pragma once

// sgd/input/table/recipe/ defines how a table or plain text becomes sparse numeric rows.
//
//   RecipeOptions   the user's settings
//   Recipe          the fitted conversion, like a scikit-learn ColumnTransformer
//   FeatureLayout   the feature ids that a recipe assigns to its columns and crosses
//   InputSchema     used to check that a model can read an input (input_schema.hpp)
//
// A recipe is plain data. It is fitted once on the training rows (sgd/input/table/fitting/), stored
// in the model, and applied to all later rows (sgd/input/table/features/). This folder also writes,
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
#include "sgd/input/table/crosses/cross.hpp"
#include "sgd/input/table/csv/csv_reader.hpp"
#include "sgd/input/table/recipe/recipe_types.hpp"
#include "sgd/learn/losses/loss.hpp"
#include "sgd/rows/dataset/holdout.hpp"
#include "sgd/rows/dataset/labels.hpp"

namespace hogwild::sgd {

/// Returns the name of `value`. `words` must list the enumerators' names in declaration order.
template <std::size_t N, typename Enum>
[[nodiscard]] std::string enum_name(const std::array<std::string_view, N>& words, Enum value) {
  return std::string(words[static_cast<std::size_t>(value)]);
}

/// User-specified CSV syntax. Unset fields are detected for each file.
struct CsvOptions {
  char delimiter = '\0';
  std::optional<Quoting> quoting{};
  char decimal_separator = '\0';  ///< '.' or ','
  /// Whether the file has a header. Defaults to the setting used for the training data, or to true
  /// if there is no training data.
  std::optional<bool> has_header{};
};

/// The user's settings for fitting a Recipe. Anything unspecified is inferred from the data.
struct RecipeOptions {
  InputFormat format = InputFormat::kText;
  unsigned hash_bits = 18;  ///< Words are hashed into 2^hash_bits features.
  unsigned ngrams = 1;      ///< The maximum number of consecutive words in a term.
  CsvOptions csv{};
  /// The name of a table's label column. If empty, the column "label" is used if it exists.
  std::string label_column{};
  bool needs_labels = false;  ///< If true, rows without a label are left out.
  /// How to interpret the labels. kGuess is treated as kClasses if the labels are names.
  LabelKind label_kind = LabelKind::kClasses;
  bool has_intercept = true;           ///< If false, numbers are not centred.
  std::vector<std::string> classes{};  ///< All class names, sorted; if empty, they are inferred.
  bool has_listed_labels = false;  ///< True if the user has listed the classes, even as numbers.
  /// The user's column declarations, which override the inferred kinds.
  std::vector<DeclaredColumn> columns{};
  std::vector<std::string> crosses{};  ///< The requested crosses; see Cross::parse().
  bool has_splines = false;            ///< If true, spline knots are fitted for numeric columns.
  /// Selects the held-out test rows. Words in these rows are not used for fitting.
  std::optional<Holdout> holdout{};
  bool has_char_ngrams = false;  ///< See CharacterTokenizer.
  /// If true, the crosses found by search_crosses() are added to `crosses`.
  bool has_auto_features = false;
  /// The loss for search_crosses() to use, if the user specified one.
  std::optional<Loss> loss{};
  /// True if the user did not request splines explicitly, and `has_splines` is set only because
  /// `has_auto_features` implies it. The curves may then be dropped.
  bool may_omit_curves = false;
  /// An option that the user has given for texts, such as "--ngrams", or "" if there is none.
  std::string_view text_option{};
  /// True if other nodes have additional rows, which may contain other keys.
  bool is_shard = false;
  /// True if the shard resumes a run from before model version 12. That run identifies the shard by
  /// its own recipe, so the columns must be profiled by the rules of that time.
  bool resumes_earlier_shard = false;
  /// The recipe of the run that the shard resumes, or null. The shard keeps its time zone rules,
  /// because newer ones would change the shard's identity.
  SharedRecipe resumed_recipe{};
  /// True if a stored run has classes such as ["a","b"] or __label__a, from before these forms had
  /// a meaning. They stay the names of classes, so that the run can resume.
  bool keeps_literal_classes = false;
  std::vector<std::string> late_keys{};  ///< JSON Lines keys that an earlier sample missed.
  /// True if the user has not given `hash_bits`, so that it may be raised to suit the data.
  bool may_raise_hash_bits = false;
  /// The memory that one process has for training. The hash bits are raised only as far as it
  /// allows.
  std::uint64_t memory_bytes = UINT64_MAX;

  /// Returns the declaration for the column `name`, or null.
  [[nodiscard]] const DeclaredColumn* find_declaration(std::string_view name) const;
  /// Returns true if the column `name` is the label, is declared, or is a factor of a cross.
  [[nodiscard]] bool names_column(const std::string& name) const;
};

/// A fitted description of how a table or text is converted into rows.
///
/// A recipe's *terms* are its columns and its crosses. Each column produces features according to
/// its kind; see Column. Words, unlisted categories and their crosses are hashed. Everything else
/// has dedicated features; see FeatureLayout.
///
/// Unnamed columns of a table are ignored. Numeric labels are used as they are. Class names are
/// sorted and numbered from 1.
struct Recipe {
  InputFormat format = InputFormat::kText;
  unsigned hash_bits = 18;  ///< The number of bits in a hash bucket index, from 1 to 24.
  unsigned ngrams = 1;      ///< The maximum number of words in a term, from 1 to 5.
  /// True if spline knots are fitted for numeric columns that have suitable values.
  bool has_splines = false;
  /// True if texts are also split into character n-grams; see CharacterTokenizer.
  bool has_char_ngrams = false;
  bool has_auto_features = false;  ///< True if the cross search was used to extend `crosses`.
  /// True if words are compared by fold_spelling(), and categories and classes by fold_value().
  /// Otherwise words are only put into lower case, and only prediction folds the unknown values.
  bool folds_spellings = false;
  /// True if that folding keeps codes and signs, and if missing categories are merged, as they are
  /// since model version 12.
  bool keeps_codes = false;
  // The syntax of the training data. It is the default for later files whose syntax is ambiguous.
  char delimiter = ',';
  char decimal_separator = '.';
  bool has_header = true;  ///< If false, the columns are named 1, 2, ….
  /// The quoting style, if the user specified one. It overrides automatic detection.
  std::optional<Quoting> quoting{};
  bool is_fasttext = false;  ///< True if the lines of text were in fastText's format.

  std::string label_column{};  ///< The name of a table's label column, if it had one.
  /// The position of the label column, given as the number of `columns` that preceded it.
  std::size_t label_position = 0;
  /// An optional unit suffix that is allowed on regression targets.
  std::string label_unit{};
  /// True if a row has a set of labels, its *tags*, which gives a multi-label model. The classes
  /// are then the single tags.
  bool has_tags = false;
  /// The class names. Element i is the name of label i + 1. Empty if the labels are numeric.
  std::vector<std::string> classes{};
  /// A sorted list of strings, such as "NA", that are treated as a missing label. They are the
  /// strings that the numeric columns use for missing values.
  std::vector<std::string> missing_labels{};
  /// All columns except the label. Plain text input has a single unnamed TextColumn.
  std::vector<Column> columns{};
  std::vector<Cross> crosses{};

  std::uint64_t document_count = 0;  ///< The number of sampled training rows.
  DocumentFrequencies document_frequency{};
  /// The sorted ids of the features that occurred in training but have no weight in the model.
  /// Prediction uses this list to distinguish values that have no effect from values that were
  /// never seen in training.
  std::vector<std::uint32_t> unweighted_features{};

  /// Returns the rules by which the spellings of classes are compared.
  [[nodiscard]] SpellingRules find_spelling_rules() const;
  /// Returns the rules for the words or categories of columns[index].
  [[nodiscard]] SpellingRules find_spelling_rules(std::size_t index) const;
  /// Returns true if every feature is simply the raw value of a numeric column.
  [[nodiscard]] bool is_plain_matrix() const;
  /// Returns true if `trait` is set for any column.
  [[nodiscard]] bool has_column(bool ColumnTraits::* trait) const;
  /// Returns true if any column is split into words.
  [[nodiscard]] bool has_text() const;
  [[nodiscard]] std::size_t term_count() const { return columns.size() + crosses.size(); }
  /// Returns the name of a column, or `A:B` for a cross; see FeatureDescription::term.
  [[nodiscard]] std::string term_name(std::size_t term) const;
  /// Returns the role of the hashed features of `term`, or nullopt if it has none.
  [[nodiscard]] std::optional<FeatureRole> find_hashed_role(std::size_t term) const;

  friend bool operator==(const Recipe&, const Recipe&) = default;
};

/// Assigns zero-based feature ids for a recipe. If k columns have a NumberScale, the first k
/// features are their values, and the next are their indicators of missing values and placeholders.
/// The calendar indicators follow, and then the listed categories, curve basis functions and
/// embeddings, in column order. Next are the cells of the crosses, and finally the 2^hash_bits
/// hashed features.
struct FeatureLayout {
  explicit FeatureLayout(const Recipe& recipe);

  std::vector<ColumnFeatures> columns;  ///< The features of each of Recipe::columns.
  std::vector<CrossFeatures> crosses;   ///< The features of each of Recipe::crosses.
  std::uint32_t first_cell = 0;         ///< The first feature index after the columns' features.
  std::uint32_t first_hashed = 0;       ///< The feature index of hash bucket 0.
};

/// Writes or reads `recipe` as a field of a model file, and validates it.
void archive_recipe(Archive& archive, SharedRecipe& recipe);
/// Serializes `recipe` as a model file with no other content. Equal recipes produce identical
/// bytes.
[[nodiscard]] std::string format_recipe(const Recipe& recipe);
/// Parses the recipe from the contents of a model file. Fails if the file is invalid or has no
/// recipe. `name` is the file name to use in error messages.
[[nodiscard]] Result<SharedRecipe> parse_recipe(std::string_view file, const std::string& name);
/// Reads a model file, which may be compressed, and returns its recipe as parse_recipe() does.
[[nodiscard]] Result<SharedRecipe> load_recipe(const std::string& path);

/// The range of values observed in one column, over a set of training rows.
struct ColumnRange {
  std::uint64_t column = 0;  ///< An index into Recipe::columns.
  std::optional<ObservedRange> seen{};
  std::uint64_t zone_rules = 0;  ///< The result of hash_zone_rules() for `seen`.

  friend bool operator==(const ColumnRange&, const ColumnRange&) = default;
};

/// Returns the range of each column in `recipe` that has a range or a time zone.
[[nodiscard]] std::vector<ColumnRange> list_ranges(const Recipe& recipe);
/// Widens the ranges in `recipe` to include `ranges`. Columns without a range are left unchanged.
void widen_ranges(const std::vector<ColumnRange>& ranges, Recipe& recipe);
/// Widens the ranges in `recipe` to include the values of the training rows summarized in `stats`.
void widen_ranges(const TableStats& stats, Recipe& recipe);
/// Returns a copy of `recipe` without the columns' training ranges (see Column::forget_range()).
/// Returns null if `recipe` is null.
[[nodiscard]] SharedRecipe copy_without_ranges(const SharedRecipe& recipe);
/// Returns a copy of `recipe` without the hashes of training values; see Column::forget_values().
[[nodiscard]] Recipe copy_without_values(Recipe recipe);
/// Maps `features` from their ids in the recipe `from` to their ids in the recipe `to`. The new
/// recipe may use columns that `from` ignores, and may have more placeholders. The order of the ids
/// is preserved.
[[nodiscard]] std::vector<std::uint32_t> translate_features(std::vector<std::uint32_t> features,
                                                            const Recipe& from, const Recipe& to);
/// Returns the columns of `recipe` that have a NumberScale. These columns produce the first
/// features. The result is empty if `recipe` is null.
[[nodiscard]] std::vector<const Column*> list_number_columns(const SharedRecipe& recipe);
/// Returns the ascending features that are −1 if a sparse column has a value; see
/// Column::is_sparse().
[[nodiscard]] std::vector<std::uint32_t> list_presence_features(const Recipe& recipe);
/// Returns the class names, where element i is the name of label i + 1. The result is empty if
/// `recipe` is null or the labels are numeric.
[[nodiscard]] std::vector<std::string> list_class_names(const SharedRecipe& recipe);

}  // namespace hogwild::sgd
