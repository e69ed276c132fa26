#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "sgd/table/recipe/recipe.hpp"

// The parts into which the explanation of a model divides its terms, the columns and the crosses:
//
//   lane        one value that a column gives to a row; only a date has several lanes
//   table       the cells of a cross, for one lane of each of its factors
//   side        one dimension of a table. Its levels are categories or bins, or it is a slope,
//               whose only level is multiplied by a number
//   pair        an unhashed table whose two sides come from different columns or lanes
//   slot        a row of LinearModel::term_means, with one mean or effect for each output
//   substitute  the number that stands in for a missing one: the mean of its column

namespace hogwild::sgd {

/// A date has a lane of CrossValue for its trend, and one for each part of the calendar.
inline constexpr std::size_t kDateLanes = 1 + kCalendarParts.size();

/// A column with more categories has mostly rare ones. A new value resembles these more than the
/// average row, so it keeps the weight 0, towards which the penalty draws them.
/// Test: test_a_new_value_among_many_rare_ones_counts_like_them.
inline constexpr std::size_t kMaxAveragedCategories = 300;

/// Returns true if a category of `column` that training has not seen counts as the average one.
[[nodiscard]] bool averages_unseen_categories(const Column& column);
/// Returns true if Decomposition::impute() can change the scores of a model with this `recipe`.
[[nodiscard]] bool can_impute(const Recipe& recipe);

/// The level that a row has on one side of a CrossTable.
struct SideLevel {
  std::uint32_t index = 0;
  double multiplier = 0.0;  ///< The standardized number of a slope; otherwise 1, or 0 for no level.
};
/// The levels on both sides.
using CellLevels = std::array<SideLevel, 2>;
/// Stands for the second side of a table that has only one.
inline constexpr SideLevel kUnitLevel{0, 1.0};

/// The levels of a factor that come from one lane of its column. A row has at most one of them.
struct TableSide {
  const Factor* factor = nullptr;
  std::size_t lane = 0;
  std::uint32_t first_level = 0;  ///< The level of the factor that has the index 0 here.
  std::uint32_t level_count = 1;
  bool is_slope = false;  ///< True if the only level stands for the standardized number.
  /// In a pair, the slot of the mean of the side's effect. A slot for each level follows it.
  std::size_t slot = 0;

  [[nodiscard]] std::size_t column() const { return factor->column; }
  [[nodiscard]] std::size_t level_slot(std::size_t level) const { return slot + 1 + level; }
  [[nodiscard]] SideLevel find_level(const CrossValue& value) const;

  /// The moments of a side belong to each level, to the constant 1, and to the square of a slope.
  [[nodiscard]] std::size_t moment_count() const { return level_count + (is_slope ? 2U : 1U); }
  [[nodiscard]] std::size_t constant_moment() const { return level_count; }
  /// Returns the moment of the square of `level`. An indicator is its own square.
  [[nodiscard]] std::size_t squared_moment(std::size_t level) const {
    return is_slope ? level_count + 1 : level;
  }
};

/// The cells of a cross among which a row has at most one. Only a whole date gives a cross several
/// tables, because it has several lanes.
struct CrossTable {
  CrossFeatures features{};        ///< The features of the whole cross.
  std::uint32_t width = 1;         ///< The number of levels of the whole second factor.
  std::vector<TableSide> sides{};  ///< One or two.
  std::size_t slot = 0;            ///< The slot of the table's mean.
  std::size_t first_moment = 0;    ///< For a pair, its start in RowMoments::pairs.

  [[nodiscard]] bool is_hashed() const { return features.count == 0; }
  /// Returns true if the cells are listed, and combine two columns, or two lanes of one date.
  [[nodiscard]] bool is_pair() const {
    return !is_hashed() && (sides.front().column() != sides.back().column() ||
                            sides.front().lane != sides.back().lane);
  }
  /// Returns the feature of the cell with the levels `i` and `j`. REQUIRES: it is not hashed.
  [[nodiscard]] std::uint32_t find_feature(std::uint32_t i, std::uint32_t j) const {
    return features.first + (sides[0].first_level + i) * width +
           (sides.size() == 2 ? sides[1].first_level + j : 0);
  }
  /// Returns the index in RowMoments::pairs of the product of the moments `i` and `j` of the sides.
  [[nodiscard]] std::size_t find_moment(std::size_t i, std::size_t j) const {
    return first_moment + i * sides[1].moment_count() + j;
  }
};

/// Says what a feature tells about a row.
struct FeatureOrigin {
  /// kPart is a feature of a curve or of an embedding, which no cross reads.
  enum class Kind : std::uint8_t { kNumber, kMissing, kIndicator, kPart, kCell, kHashed };

  Kind kind = Kind::kHashed;
  std::uint8_t lane = 0;
  std::uint32_t term = 0;   ///< Unknown for kHashed.
  std::uint32_t index = 0;  ///< The CrossValue::position of an indicator, or the cell of a cross.
};

/// Divides the terms of a recipe into the parts of a Decomposition, and numbers their *slots*,
/// which are the rows of LinearModel::term_means. Takes O(terms) time and memory.
class TermLayout {
 public:
  /// `recipe` must outlive this object.
  explicit TermLayout(const Recipe& recipe);

  [[nodiscard]] const Recipe& recipe() const { return recipe_; }
  [[nodiscard]] const FeatureLayout& features() const { return features_; }
  /// Returns the tables of all crosses, in their order.
  [[nodiscard]] std::span<const CrossTable> tables() const { return tables_; }
  [[nodiscard]] std::size_t slot_count() const { return first_slots_.back(); }
  /// Returns the size of RowMoments::pairs.
  [[nodiscard]] std::size_t pair_moment_count() const { return pair_moments_; }

  /// Returns the slot of the first lane of a column, or of the first table of a cross.
  [[nodiscard]] std::size_t first_slot(std::size_t term) const { return first_slots_[term]; }
  /// Returns the number of lanes of `column`, each of which has a slot. It is 0 without features.
  [[nodiscard]] std::size_t count_lanes(std::size_t column) const {
    return first_slots_[column + 1] - first_slots_[column];
  }
  /// Returns the column to which `term` belongs if it is a cross within one, and otherwise `term`.
  [[nodiscard]] std::size_t find_owner(std::size_t term) const;
  /// Returns the term and the meaning of the feature with this id. Takes O(log terms) time.
  [[nodiscard]] FeatureOrigin locate(std::uint32_t feature) const;

 private:
  const Recipe& recipe_;
  FeatureLayout features_;
  std::vector<CrossTable> tables_;
  std::vector<std::size_t> first_slots_;  ///< For each term, and then the end.
  std::size_t pair_moments_ = 0;
};

/// Recovers the values of the columns in one row from its features, which are all that remains of
/// training rows, test rows and row files. Thread safety: not thread-safe.
class DecodedRow {
 public:
  /// `layout` must outlive this object.
  explicit DecodedRow(const TermLayout& layout);

  /// Starts the next row.
  void clear();
  /// Adds a nonzero feature. Callers leave out the features that training has not seen, so a
  /// missing number that is new looks like the substitute of its column.
  void add(const FeatureOrigin& origin, double value) {
    TermValue& term = terms_[origin.term];
    switch (origin.kind) {
      case FeatureOrigin::Kind::kNumber:
        term.standardized = static_cast<float>(value);
        break;
      case FeatureOrigin::Kind::kMissing:
        term.is_missing = true;
        break;
      case FeatureOrigin::Kind::kIndicator:
      case FeatureOrigin::Kind::kCell:
        term.indices[origin.lane] = origin.index;
        break;
      case FeatureOrigin::Kind::kHashed:
        may_have_hashed_category_ |= value > kMinHashedCategoryValue;
        break;
      case FeatureOrigin::Kind::kPart:
        break;
    }
  }

  /// Returns the levels that the row has on the sides of `table`.
  [[nodiscard]] CellLevels find_levels(const CrossTable& table) const;
  /// Returns true if the row has the feature of a listed cell of the cross of `table`.
  [[nodiscard]] bool has_cell(const CrossTable& table) const {
    return terms_[table.features.term].indices[0].has_value();
  }
  /// Returns true if the row has a category or a part of the calendar in a `lane` of `column`.
  [[nodiscard]] bool has_indicator(std::size_t column, std::size_t lane) const {
    return terms_[column].indices[lane].has_value();
  }
  /// Returns true if `column` has the number that stands in for a missing one.
  [[nodiscard]] bool has_substitute(std::size_t column) const;
  /// Returns true if `column` has a new category, which counts as the average one.
  [[nodiscard]] bool has_unseen_category(std::size_t column) const;

 private:
  /// Tells hashed categories from words. A category has the value 1, up to rounding. A text is
  /// scaled to the length 1, so each of several words has a smaller value.
  static constexpr double kMinHashedCategoryValue = 0.999;

  struct TermValue {
    std::array<std::optional<std::uint32_t>, kDateLanes> indices{};  ///< FeatureOrigin::index
    float standardized = 0.0F;
    bool is_missing = false;
  };

  [[nodiscard]] SideLevel find_level(const CrossTable& table, std::size_t side_index) const;
  [[nodiscard]] double restore_number(const Factor& factor) const;

  const Recipe& recipe_;
  std::vector<TermValue> terms_;
  bool may_have_hashed_category_ = false;
};

}  // namespace hogwild::sgd
