#pragma once

// The types through which a job refers to a table. Code that only passes a recipe on, such as the
// cluster, includes this header instead of recipe.hpp, and so does not depend on the readers.

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "sgd/base/codec.hpp"

namespace hogwild::sgd {

enum class ColumnKind : std::uint8_t;
enum class DateOrder : std::uint8_t;
enum class Quoting : std::uint8_t;
struct Column;
struct Recipe;
struct RecipeOptions;

/// The input formats that need a Recipe: `LABEL<TAB>TEXT` lines, and tables with named columns.
enum class InputFormat : std::uint8_t { kText, kTable };

/// The names of the InputFormat values in options, model files and messages.
inline constexpr auto kInputFormatNames = std::to_array<std::string_view>({"text", "csv"});
static_assert(kInputFormatNames.size() == kEnumSize<InputFormat>);

/// The user's declaration for one column. Unset fields are inferred.
struct DeclaredColumn {
  std::string name{};
  ColumnKind kind{};
  std::optional<DateOrder> date_order{};
  std::optional<unsigned> first_year{};
  std::optional<std::string> zone{};  ///< A time zone name; see TimeZone::load().

  /// Returns true if `column` matches this declaration. An undecided column also matches, because a
  /// later update can still assign it the declared kind.
  [[nodiscard]] bool matches(const Column& column) const;

  friend bool operator==(const DeclaredColumn&, const DeclaredColumn&) = default;
};

/// A fitted recipe, shared by a job, its data and its models. Null for numeric input.
using SharedRecipe = std::shared_ptr<const Recipe>;

/// Encodes or decodes `recipe`, depending on the direction of `codec`. Decoding validates it.
void code(Codec& codec, SharedRecipe& recipe);

/// Returns a hash of the features that `recipe` defines, as 16 hexadecimal digits, or "" for null.
/// The hash excludes observed statistics such as ranges, which continued training may widen.
/// Checkpoints store this hash, so a recipe must omit a new field that has its default value.
[[nodiscard]] std::string hash_recipe(const SharedRecipe& recipe);

}  // namespace hogwild::sgd
