#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <span>
#include <string>
#include <vector>

#include "sgd/table/fitting/column_profile.hpp"
#include "sgd/table/readers/table_reader.hpp"
#include "sgd/table/recipe/recipe.hpp"

namespace hogwild::sgd {

/// The evidence from which the columns and the classes of a Recipe are decided.
struct TableProfile {
  std::uint64_t options_hash = 0;  ///< Covers the RecipeOptions that all shards must share.
  // As in Recipe. They come from the first file, except that any shard may show a decimal comma.
  char delimiter = ',';
  char decimal_separator = '.';
  bool has_header = true;
  std::string label_column{};
  std::uint64_t label_position = 0;

  std::vector<std::string> names{};      ///< All named columns except the label.
  std::vector<ColumnProfile> columns{};  ///< Parallel to `names`.
  std::vector<std::string> unnamed{};    ///< The numbers of the other columns; not encoded.
  std::vector<std::string> notes{};      ///< Lines on the nested fields left out; not encoded.
  bool has_optional_columns = false;     ///< True for JSON, where other rows may have other keys.

  std::string label_unit{};    ///< Recipe::label_unit, in case the labels are numbers to predict.
  bool is_regression = false;  ///< True if the labels are targets. `labels` is then empty.
  LabelOccurrences labels{};
  std::uint64_t rows = 0;  ///< The rows in which `labels` were counted.
};

/// Returns the profile of some rows from all over `sample`, without TableProfile::labels. `name` is
/// that of the input. The result does not depend on the number of threads.
/// Errors: malformed input; a header that looks like data; a missing label or declared column.
[[nodiscard]] Result<TableProfile> profile_table(const TableSample& sample,
                                                 const RecipeOptions& options,
                                                 const std::string& name, unsigned threads);

/// Returns the profiles of only the columns `names`. That of an absent column is empty.
/// Errors: malformed input.
[[nodiscard]] Result<std::vector<ColumnProfile>> profile_columns(const TableSample& sample,
                                                                 std::span<const std::string> names,
                                                                 const RecipeOptions& options,
                                                                 unsigned threads);

/// Returns the profile of all `parts` together, with the columns in the order of the first. Returns
/// a message for the user if they cannot be parts of one table. REQUIRES: there is a part.
[[nodiscard]] std::expected<TableProfile, std::string> merge_profiles(
    std::span<const TableProfile* const> parts);

/// Encodes or decodes `profile` without any examples, depending on the direction of `codec`.
/// Decoding validates it.
void code(Codec& codec, TableProfile& profile);

}  // namespace hogwild::sgd
