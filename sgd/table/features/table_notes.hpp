#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "sgd/table/recipe/recipe.hpp"

namespace hogwild::sgd {

/// Returns one line for each column of which some values did not parse, one line if stray quotes
/// may have joined rows, and one line if training rows had categories that are hashed.
[[nodiscard]] std::vector<std::string> describe_invalid_values(const Recipe& recipe,
                                                               const TableStats& stats);

/// Returns one line for each column with values unlike the training data, and for unknown labels.
[[nodiscard]] std::vector<std::string> describe_novel_values(const Recipe& recipe,
                                                             const TableStats& stats);

/// Returns a line for the user if the `classes` look like lists of tags, such as "news,sport".
[[nodiscard]] std::optional<std::string> describe_tag_lists(std::span<const std::string> classes);

/// Adds a line to `notes` for each class or target of the training rows that may be a mistake.
void add_label_notes(const Recipe& recipe, const TableStats& stats, bool is_regression,
                     std::vector<std::string>& notes);

}  // namespace hogwild::sgd
