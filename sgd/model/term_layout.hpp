#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "sgd/input/table/recipe/recipe.hpp"

// To explain a model, its terms (columns and crosses) are divided into the following parts:
//
//   lane        one value that a column provides for a row; only dates have several lanes
//   table       the cells of a cross, for one lane of each of its factors
//   side        one dimension of a table. Its levels are categories or bins, unless the side is a
//               slope, which has a single level that is multiplied by a number
//   pair        an unhashed table whose two sides come from different columns or lanes
//   slot        a row of LinearModel::term_means, with one mean or effect for each output
//   substitute  the value used in place of a missing number: the mean of its column

namespace hogwild::sgd {

/// The number of CrossValue lanes for a date: one for the trend, and one per calendar part.
inline constexpr std::size_t kDateLanes = 1 + kCalendarParts.size();

/// If a column has at most this many categories, an unseen value is treated as the average
/// category. In a column with more categories, most categories are rare, so an unseen value
/// resembles a rare category more than the average one. The unseen value then has a weight of 0,
/// because the penalty shrinks the weights of rare categories towards 0.
/// Test: test_a_new_value_among_many_rare_ones_counts_like_them.
inline constexpr std::size_t kMaxAveragedCategories = 300;

/// Returns true if an unseen category of `column` is treated as the average category.
[[nodiscard]] bool averages_unseen_categories(const Column& column);
/// Returns true if Decomposition::impute() can change the scores of a model with this `recipe`.
[[nodiscard]] bool can_impute(const Recipe& recipe);

/// A row's level on one side of a CrossTable.
struct SideLevel {
  std::uint32_t index = 0;
  /// The multiplier of the level: the standardized value for a slope, and 1 for any other level. It
  /// is 0 if the row has no level.
  double multiplier = 0.0;
};
/// A row's levels on both sides of a CrossTable.
using CellLevels = std::array<SideLevel, 2>;
/// A placeholder for the second side of a one-sided table.
inline constexpr SideLevel kUnitLevel{0, 1.0};

/// One dimension of a CrossTable: the levels of a factor that come from one lane of its column.
/// Each row has at most one of these levels.
struct TableSide {
  const Factor* factor = nullptr;
  std::size_t lane = 0;
  std::uint32_t first_level = 0;  ///< The factor's level that corresponds to index 0 on this side.
  std::uint32_t level_count = 1;
  /// True if the side has a single level, which represents the standardized value.
  bool is_slope = false;
  /// If the table is a pair, this slot holds the side's mean effect, and is followed by one slot
  /// per level.
  std::size_t slot = 0;

  [[nodiscard]] std::size_t column() const { return factor->column; }
  [[nodiscard]] std::size_t level_slot(std::size_t level) const { return slot + 1 + level; }
  [[nodiscard]] SideLevel find_level(const CrossValue& value) const;

  /// Returns the number of moments. There is one per level and one for the constant 1. A slope has
  /// an additional moment for its square.
  [[nodiscard]] std::size_t moment_count() const { return level_count + (is_slope ? 2U : 1U); }
  [[nodiscard]] std::size_t constant_moment() const { return level_count; }
  /// Returns the index of the moment that holds the square of `level`. An indicator (0 or 1) equals
  /// its square, so only a slope needs a separate moment.
  [[nodiscard]] std::size_t squared_moment(std::size_t level) const {
    return is_slope ? level_count + 1 : level;
  }
};

/// A group of mutually exclusive cells of a cross: each row falls in at most one cell. A cross has
/// several tables only if it involves a whole date, because a date has several lanes.
struct CrossTable {
  CrossFeatures features{};  ///< The features of the cross that this table belongs to.
  /// The number of levels of the second factor, counted over all its lanes.
  std::uint32_t width = 1;
  std::vector<TableSide> sides{};  ///< The table's one or two sides.
  std::size_t slot = 0;            ///< The slot that holds the table's mean.
  /// If the table is a pair, this is the offset of its moments in RowMoments::pairs.
  std::size_t first_moment = 0;

  [[nodiscard]] bool is_hashed() const { return features.count == 0; }
  /// Returns true if the table is not hashed and combines two columns, or two lanes of one date.
  [[nodiscard]] bool is_pair() const {
    return !is_hashed() && (sides.front().column() != sides.back().column() ||
                            sides.front().lane != sides.back().lane);
  }
  /// Returns the feature for the cell at levels `i` and `j`. REQUIRES: the table is not hashed.
  [[nodiscard]] std::uint32_t find_feature(std::uint32_t i, std::uint32_t j) const {
    return features.first + (sides[0].first_level + i) * width +
           (sides.size() == 2 ? sides[1].first_level + j : 0);
  }
  /// Returns the index in RowMoments::pairs for the product of moment `i` of the first side and
  /// moment `j` of the second side.
  [[nodiscard]] std::size_t find_moment(std::size_t i, std::size_t j) const {
    return first_moment + i * sides[1].moment_count() + j;
  }
};

/// Describes which term a feature comes from, and what the feature represents.
struct FeatureOrigin {
  /// kPart is a feature of a curve or an embedding. Crosses never use such features.
  enum class Kind : std::uint8_t { kNumber, kMissing, kIndicator, kPart, kCell, kHashed };

  Kind kind = Kind::kHashed;
  std::uint8_t lane = 0;
  /// The index of the feature's term. Not meaningful if `kind` is kHashed.
  std::uint32_t term = 0;
  /// For an indicator, this is its CrossValue::position. For a feature of a cross, it is the index
  /// of the cell. For kMissing, it is CrossValue::placeholder.
  std::uint32_t index = 0;
};

/// Divides the terms of a recipe into the parts used by Decomposition, and assigns each part its
/// *slots*. A slot is a row of LinearModel::term_means. Takes O(terms) time and memory.
class TermLayout {
 public:
  /// `recipe` must outlive this object.
  explicit TermLayout(const Recipe& recipe);

  [[nodiscard]] const Recipe& recipe() const { return recipe_; }
  [[nodiscard]] const FeatureLayout& features() const { return features_; }
  /// Returns the tables of all crosses, ordered by cross.
  [[nodiscard]] std::span<const CrossTable> tables() const { return tables_; }
  [[nodiscard]] std::size_t slot_count() const { return first_slots_.back(); }
  /// Returns the size of RowMoments::pairs.
  [[nodiscard]] std::size_t pair_moment_count() const { return pair_moments_; }

  /// Returns the first slot of `term`. For a column, this is the slot of its first lane. For a
  /// cross, it is the slot of its first table.
  [[nodiscard]] std::size_t first_slot(std::size_t term) const { return first_slots_[term]; }
  /// Returns the number of lanes of `column`, or 0 if it has no features. Each lane has one slot.
  [[nodiscard]] std::size_t count_lanes(std::size_t column) const {
    return first_slots_[column + 1] - first_slots_[column];
  }
  /// If `term` is a cross within a single column, returns that column. Otherwise returns `term`.
  [[nodiscard]] std::size_t find_owner(std::size_t term) const;
  /// Returns the term that `feature` belongs to, and what the feature represents. Takes O(log
  /// terms) time.
  [[nodiscard]] FeatureOrigin locate(std::uint32_t feature) const;

 private:
  const Recipe& recipe_;
  FeatureLayout features_;
  std::vector<CrossTable> tables_;
  /// The first slot of each term, followed by the total number of slots.
  std::vector<std::size_t> first_slots_;
  std::size_t pair_moments_ = 0;
};

/// Reconstructs a row's column values from its features. This is needed because training rows, test
/// rows and row files store only the features.
/// Thread safety: not thread-safe.
class DecodedRow {
 public:
  /// `layout` must outlive this object.
  explicit DecodedRow(const TermLayout& layout);

  /// Starts the next row.
  void clear();
  /// Adds a nonzero feature. Callers omit features that were not seen in training. As a result, if
  /// a column had no missing values in training, a missing number is indistinguishable from the
  /// column's substitute value.
  void add(const FeatureOrigin& origin, double value) {
    TermValue& term = terms_[origin.term];
    switch (origin.kind) {
      case FeatureOrigin::Kind::kNumber:
        term.standardized = static_cast<float>(value);
        break;
      case FeatureOrigin::Kind::kMissing:
        if (origin.index > 0) {
          term.placeholder = static_cast<std::uint8_t>(origin.index);
        } else {
          term.is_missing = value > 0.0;  // In a sparse column, −1 says that there is a value.
        }
        break;
      case FeatureOrigin::Kind::kIndicator:
        if (value > 0.0) {
          term.indices[origin.lane] = origin.index;
        } else if (term.indices[0] == origin.index) {
          term.indices[0].reset();  // A sparse column does not have its empty category.
        }
        break;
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

  /// Returns the row's level on each side of `table`.
  [[nodiscard]] CellLevels find_levels(const CrossTable& table) const;
  /// Returns true if the row activates an unhashed cell of the cross that contains `table`.
  [[nodiscard]] bool has_cell(const CrossTable& table) const {
    return terms_[table.features.term].indices[0].has_value();
  }
  /// Returns true if the row has a category or a calendar part in the given `lane` of `column`.
  [[nodiscard]] bool has_indicator(std::size_t column, std::size_t lane) const {
    return terms_[column].indices[lane].has_value();
  }
  /// Returns true if the value of `column` is the substitute for a missing number.
  [[nodiscard]] bool has_substitute(std::size_t column) const;
  /// Returns true if `column` has an unseen category that is treated as the average category.
  [[nodiscard]] bool has_unseen_category(std::size_t column) const;

 private:
  /// The threshold used to distinguish hashed categories from hashed words. A category feature has
  /// the value 1, up to rounding. Text features are normalized to unit length, so the words of a
  /// multi-word text have smaller values.
  static constexpr double kMinHashedCategoryValue = 0.999;

  struct TermValue {
    /// The FeatureOrigin::index of the row's feature in each lane, if there is one.
    std::array<std::optional<std::uint32_t>, kDateLanes> indices{};
    float standardized = 0.0F;
    bool is_missing = false;
    std::uint8_t placeholder = 0;  ///< See CrossValue::placeholder.
  };

  [[nodiscard]] SideLevel find_level(const CrossTable& table, std::size_t side_index) const;
  [[nodiscard]] double restore_number(const Factor& factor) const;

  const Recipe& recipe_;
  std::vector<TermValue> defaults_;  ///< The values of a row without features.
  std::vector<TermValue> terms_;
  bool may_have_hashed_category_ = false;
};

}  // namespace hogwild::sgd
