#pragma once

#include <expected>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "sgd/input/table/fitting/column_profile.hpp"
#include "sgd/input/table/recipe/recipe.hpp"

namespace hogwild::sgd {

/// The subject of a note. Notes with the same topic give the same advice, unless the topic is
/// kOther.
enum class NoteTopic {
  kOther,
  kRareValues,
  kUniqueNames,
  kUniqueNumbers,
  kLeadingZeros,
  kIdAsCategory,
  kNumericStrings,
  kMostlyNumbers,
  kAscending
};

/// The result of fit_column().
struct FittedColumn {
  /// The column with its name, kind and value format. Its statistics are not set yet.
  Column column{};
  /// A note to the user that explains a guess they may want to override. Empty if there is none.
  std::string note{};
  NoteTopic topic = NoteTopic::kOther;
  /// True if the decision depended on how often values repeat, or if it might once more rows are
  /// seen. In that case, other shards need the profile's hashes.
  bool needs_hashes = false;
  /// If set, a shard's own recipe reads the column this way; see RecipeFitter::make_column().
  std::optional<ColumnReading> shard_reading{};
};

/// Decides how to read the column `name`. All input formats and modes use this one function.
///
/// If the user has `declared` the kind, only the format is inferred. Otherwise, if the file stores
/// unambiguous column types, they determine the kind. Failing that, the first matching rule
/// applies:
///
///   embedding    the values are equal-length lists of numbers; other lists are ignored
///   date         the values are numbers such as 20260821, unless the name suggests an id
///   ignored      the column is empty, or contains row numbers
///   categorical  the values are equal-length codes with leading zeros, such as 02134, or integers
///                in a column with a name such as user_id, unless none repeats
///   numeric      99 % of the values are numbers, or 90 % if they rarely repeat; likewise for dates
///   categorical  there are a few repeated values, of any length
///   text         the values are long, or their words repeat while the values do not
///   ignored      no value repeats
///   categorical  in all other cases
///
/// Returns an error message if the column has conflicting types in different files, or an unknown
/// time zone.
[[nodiscard]] std::expected<FittedColumn, std::string> fit_column(
    std::string name, const ColumnProfile& profile, const DeclaredColumn* declared = nullptr);

/// Returns the notes of `columns`. If three or more notes share a topic, only the first note is
/// kept, followed by the names of the other columns.
[[nodiscard]] std::vector<std::string> list_column_notes(std::span<const FittedColumn> columns);

}  // namespace hogwild::sgd
