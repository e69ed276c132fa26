#pragma once

// The rule for nested values. It is the same for JSON, Parquet and frames:
//
//   a field of an object        is the column a.b, which gives features only if the user names it
//   a list of N numbers         is an embedding, if the lists of its column have that length
//   any other list              is skipped with a warning, unless the user declares it as text
//   a label in a list of one    is that label, and an empty list is a missing label
//   a sparse vector of Spark    is skipped with a warning, and refused if the user names its values

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "sgd/table/readers/table_file.hpp"

namespace hogwild::sgd {

/// Counts the lists and objects among all sampled values of one column.
struct NestingProfile {
  std::uint64_t values = 0;     ///< All values that are not empty.
  std::uint64_t nested = 0;     ///< The lists and the objects.
  std::uint64_t shortened = 0;  ///< The strings such as "[0.1 0.2 ... 0.9]".
  /// The number of lists of numbers with each length, including strings such as "[1, 2, 3]".
  std::map<std::uint32_t, std::uint64_t> lengths{};
  bool has_fractions = false;  ///< True if a number in these lists is not whole.

  void add(const ValueArray& array);
  void merge(const NestingProfile& other);

  [[nodiscard]] bool is_mostly_nested() const { return nested > 0 && 2 * nested >= values; }
  /// Returns true if most values are lists of numbers, and some of these are shortened.
  [[nodiscard]] bool has_shortened_arrays() const;
  /// Returns the most frequent of `lengths`, or nullopt if there is none.
  [[nodiscard]] std::optional<std::uint32_t> find_usual_length() const;
  /// Returns true if the values are meant to be lists of the usual length, so others are mistakes.
  [[nodiscard]] bool is_embedding() const;
};

/// Encodes or decodes `profile`, depending on the direction of `codec`. Decoding validates it.
void code(Codec& codec, NestingProfile& profile);

/// Returns `file` without the fields of objects that `options` do not name, and explains that in
/// `notes`. Fails if they name a part of a sparse vector.
[[nodiscard]] Result<TableFile> drop_unnamed_fields(TableFile file, const RecipeOptions& options,
                                                    std::vector<std::string>& notes);

/// Returns true if `declared` is a statement such as meta=ignored on an object around `field`.
[[nodiscard]] inline bool ignores_object_of(const DeclaredColumn& declared,
                                            const std::string& field) {
  return declared.kind == ColumnKind::kIgnored && field.starts_with(declared.name + '.');
}

}  // namespace hogwild::sgd
