#pragma once

#include <expected>
#include <span>
#include <string>
#include <vector>

#include "sgd/table/fitting/column_profile.hpp"
#include "sgd/table/recipe/recipe.hpp"

namespace hogwild::sgd {

/// The subject of a note. Notes on one topic give the same advice, except for kOther.
enum class NoteTopic {
  kOther,
  kRareValues,
  kUniqueNames,
  kUniqueNumbers,
  kLeadingZeros,
  kIdAsCategory,
  kIdAsNumber,
  kNumericStrings,
  kMostlyNumbers,
  kAscending
};

/// The result of fit_column().
struct FittedColumn {
  Column column{};     ///< Has its name, its kind and the format of its values, but no statistics.
  std::string note{};  ///< Explains a guess that the user may want to override, or is empty.
  NoteTopic topic = NoteTopic::kOther;
  /// True if the decision has depended on how often values repeat, or might in more rows. Other
  /// shards then need the hashes in the profile.
  bool needs_hashes = false;
};

/// Decides how to read the column `name`. This is the only place that does, for every route.
///
/// If the user has `declared` the kind, only the format is inferred. Otherwise the types of its
/// writer decide, if it has any and they leave no doubt. Then the first rule that applies decides:
///
///   embedding    it has lists of numbers of one length; other lists are ignored
///   ignored      it has no values, or numbers the rows
///   categorical  it has codes of equal length with leading zeros, such as 02134, or repeating
///                integers and a name such as user_id
///   numeric      99 % of its values are numbers, or 90 % if they hardly repeat; likewise date
///   categorical  it has a few values that repeat, however long they are
///   text         its values are long, or their words repeat while the values do not
///   ignored      no value repeats
///   categorical  in all other cases
///
/// Returns a message for the user if files have values of types that contradict each other.
[[nodiscard]] std::expected<FittedColumn, std::string> fit_column(
    std::string name, const ColumnProfile& profile, const DeclaredColumn* declared = nullptr);

/// Returns the notes of `columns`. If three or more notes share a topic, only the first is kept,
/// and is followed by the names of the other columns.
[[nodiscard]] std::vector<std::string> list_column_notes(std::span<const FittedColumn> columns);

}  // namespace hogwild::sgd
