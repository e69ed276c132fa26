#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <span>
#include <string>
#include <vector>

#include "sgd/input/table/fitting/column_profile.hpp"
#include "sgd/input/table/fitting/hash_bits.hpp"
#include "sgd/input/table/readers/table_reader.hpp"
#include "sgd/input/table/recipe/recipe.hpp"

namespace hogwild::sgd {

/// The statistics used to decide the columns and classes of a Recipe.
struct TableProfile {
  /// Hash of the RecipeOptions that must be identical on all shards.
  std::uint64_t options_hash = 0;
  // The table's syntax; see Recipe. These fields come from the first file, except that a decimal
  // comma is used if any shard has one.
  char delimiter = ',';
  char decimal_separator = '.';
  bool has_header = true;
  bool is_fasttext = false;  ///< True if any file is in fastText's format.
  std::string label_column{};
  std::uint64_t label_position = 0;

  std::vector<std::string> names{};      ///< All named columns except the label.
  std::vector<ColumnProfile> columns{};  ///< The profile of each column in `names`.
  /// The one-based positions of the unnamed columns. Not serialized.
  std::vector<std::string> unnamed{};
  std::vector<std::string> notes{};  ///< Notes about omitted nested fields. Not serialized.
  /// True for JSON input, where different rows may have different keys.
  bool has_optional_columns = false;

  /// The value for Recipe::label_unit, if the labels are regression targets.
  std::string label_unit{};
  /// True if the labels are regression targets. `labels` is then empty.
  bool is_regression = false;
  bool has_tags =
      false;  ///< True if some row has several labels. `labels` then counts single tags.
  LabelOccurrences labels{};
  std::uint64_t rows = 0;  ///< The number of rows counted in `labels`.
  HashDemand hash_demand{};
};

/// Profiles a subset of rows spread across `sample`, leaving TableProfile::labels empty. `name` is
/// the name of the input. The result does not depend on the number of threads.
/// Errors: malformed input; a header that looks like data; a missing label or declared column.
[[nodiscard]] Result<TableProfile> profile_table(const TableSample& sample,
                                                 const RecipeOptions& options,
                                                 const std::string& name, unsigned threads);

/// Profiles only the columns in `names`. An absent column has an empty profile.
/// Errors: malformed input.
[[nodiscard]] Result<std::vector<ColumnProfile>> profile_columns(const TableSample& sample,
                                                                 std::span<const std::string> names,
                                                                 const RecipeOptions& options,
                                                                 unsigned threads);

/// Merges the profiles in `parts`, keeping the column order of the first part. Returns an error
/// message if they cannot belong to the same table.
/// REQUIRES: `parts` is not empty.
[[nodiscard]] std::expected<TableProfile, std::string> merge_profiles(
    std::span<const TableProfile* const> parts);

/// Encodes or decodes `profile`, depending on the direction of `codec`. Examples are omitted.
/// Decoding validates the profile.
void code(Codec& codec, TableProfile& profile);

}  // namespace hogwild::sgd
