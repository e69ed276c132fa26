#pragma once

// sgd/input/table/crosses/ implements the model terms that are derived from columns.
//
// A Factor divides one column into levels: its categories, its bins, or the hours of its dates. A
// Cross has a cell for each combination of the levels of its factors, and behaves like a
// categorical column with these cells as its values:
//
//   ColumnEncoder -> CrossValue -> Factor -> level -> CrossEncoder -> the feature of a cell
//
// The columns keep their own features, so if a row falls into a cell that did not occur in
// training, the main effect of each column still applies.

#include <cstddef>
#include <cstdint>
#include <expected>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/input/table/crosses/factor.hpp"

namespace hogwild::sgd {

/// A cross is either the product of two factors, or a single factor whose view is kBins or kValues.
/// In all methods, the `columns` argument is Recipe::columns.
///
/// Cell i·n + j combines level i of the first factor with level j of the second, which has n
/// levels. Each cell has its own feature. Products that involve a category or value not listed in
/// the recipe are hashed.
struct Cross {
  /// If a cross has more cells than this, all of its cells are hashed.
  static constexpr std::uint32_t kMaxListedCells = 1U << 18U;

  std::vector<Factor> factors{};

  /// Parses an argument of --cross, which must refer to columns in `names`. Returns an error
  /// message on failure.
  [[nodiscard]] static std::expected<Cross, std::string> parse(
      std::string_view text, const std::vector<std::string>& names);
  /// Returns the factors joined by `separator`. With a colon, this is the inverse of parse().
  [[nodiscard]] std::string format(std::span<const Column> columns, char separator = ':') const;
  /// Returns an error message if a factor is not valid for its column's kind.
  /// REQUIRES: the columns exist.
  [[nodiscard]] std::expected<void, std::string> validate(std::span<const Column> columns) const;

  /// Returns the number of cells, or 0 if the cells are hashed.
  [[nodiscard]] std::uint32_t count_listed_cells(std::span<const Column> columns) const;
  [[nodiscard]] bool has_hashed_features(std::span<const Column> columns) const;

  friend bool operator==(const Cross&, const Cross&) = default;
};

/// The maximum total number of listed cells in a recipe's crosses.
inline constexpr std::uint64_t kMaxRecipeCells = 1U << 30U;
/// Returns the sum of Cross::count_listed_cells() over `crosses`.
[[nodiscard]] std::uint64_t count_listed_cells(std::span<const Cross> crosses,
                                               std::span<const Column> columns);
/// Writes or reads `crosses` as a field of a model file, and validates them.
void archive_crosses(Archive& archive, std::vector<Cross>& crosses,
                     std::span<const Column> columns);

/// Locates the features of one cross; see FeatureLayout.
struct CrossFeatures {
  std::uint32_t term = 0;   ///< See FeatureDescription::term.
  std::uint32_t first = 0;  ///< The feature index of cell 0.
  std::uint32_t count = 0;  ///< The number of listed cells; see Cross::count_listed_cells().
};

/// Computes and names the features of one cross.
/// Thread safety: all members are const, and may be called concurrently.
class CrossEncoder {
 public:
  /// Creates an encoder for `cross`, which must outlive it.
  CrossEncoder(const Cross& cross, std::span<const Column> columns, CrossFeatures features,
               unsigned hash_bits);

  /// Adds the cross's features to `block`, which must already contain the columns' CrossValue
  /// lanes.
  void encode(FeatureBlock& block, NameProposals& names) const;
  /// Describes the listed cell that corresponds to `feature`.
  [[nodiscard]] FeatureDescription describe(std::uint32_t feature) const;

 private:
  /// A factor and its lookup tables. A single-factor cross uses a default Side as its second
  /// factor.
  struct Side {
    const Factor* factor = nullptr;
    bool has_slope = true;
    std::vector<std::string> names{""};  ///< The name of each level.
  };
  struct Level;

  [[nodiscard]] static Level find_level(const Side& side, const CrossValue& value, std::size_t lane,
                                        FeatureBlock& block);
  [[nodiscard]] static std::vector<std::vector<Level>> read_lanes(const Side& side,
                                                                  FeatureBlock& block);
  void multiply(std::span<const Level> first, std::span<const Level> second, FeatureBlock& block,
                NameProposals& names) const;
  [[nodiscard]] std::string name_product(std::string_view a, std::string_view b) const;

  CrossFeatures features_;
  unsigned hash_bits_;
  std::string name_;
  std::uint32_t seed_;
  std::array<Side, 2> sides_;
};

}  // namespace hogwild::sgd
