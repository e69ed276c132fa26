#pragma once

// Rules for nested values, which are the same for JSON, Parquet and frames:
//
//   a field of an object        becomes the column a.b, which is only used if the user names it
//   a list of N numbers         is an embedding, if the column's lists have that length
//   any other list              is skipped with a warning, unless the user declares it as text
//   a label in a 1-item list    is unwrapped, and an empty list is a missing label
//   a Spark sparse vector       is skipped with a warning, or rejected if the user names its values

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "sgd/input/table/readers/table_file.hpp"

namespace hogwild::sgd {

/// Counts the lists and objects among all sampled values of one column.
struct NestingProfile {
  std::uint64_t values = 0;     ///< Number of non-empty values.
  std::uint64_t nested = 0;     ///< Number of lists and objects.
  std::uint64_t shortened = 0;  ///< Number of abbreviated arrays, such as "[0.1 0.2 ... 0.9]".
  /// Histogram of the lengths of numeric lists, including strings such as "[1, 2, 3]".
  std::map<std::uint32_t, std::uint64_t> lengths{};
  bool has_fractions = false;  ///< True if any number in these lists is not an integer.

  void add(const ValueArray& array);
  void merge(const NestingProfile& other);

  [[nodiscard]] bool is_mostly_nested() const { return nested > 0 && 2 * nested >= values; }
  /// Returns true if most values are lists of numbers, and some of the lists are abbreviated with
  /// "...".
  [[nodiscard]] bool has_shortened_arrays() const;
  /// Returns the most common list length, or nullopt if there are no numeric lists.
  [[nodiscard]] std::optional<std::uint32_t> find_usual_length() const;
  /// Returns true if the column appears to hold embeddings whose length is find_usual_length(). In
  /// that case, lists of any other length are errors.
  [[nodiscard]] bool is_embedding() const;
};

/// Encodes or decodes `profile`, depending on the direction of `codec`. Decoding validates it.
void code(Codec& codec, NestingProfile& profile);

/// Returns `file` without the nested fields that are not named in `options`, and adds an
/// explanation to `notes`. Fails if `options` names a part of a sparse vector.
[[nodiscard]] Result<TableFile> drop_unnamed_fields(TableFile file, const RecipeOptions& options,
                                                    std::vector<std::string>& notes);

/// Returns true if `declared` marks an object that contains `field` as ignored. For example,
/// meta=ignored applies to meta.url.
[[nodiscard]] inline bool ignores_object_of(const DeclaredColumn& declared,
                                            const std::string& field) {
  return declared.kind == ColumnKind::kIgnored && field.starts_with(declared.name + '.');
}

}  // namespace hogwild::sgd
