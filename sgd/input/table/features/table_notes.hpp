#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "sgd/input/table/recipe/recipe.hpp"

namespace hogwild::sgd {

/// Returns one warning for each column with unparsable values. Also warns if stray quotes may have
/// merged rows, and if categories in the training rows were hashed.
[[nodiscard]] std::vector<std::string> describe_invalid_values(const Recipe& recipe,
                                                               const TableStats& stats);

/// Returns a warning for each column whose values differ from the training data, and a warning for
/// unknown labels.
[[nodiscard]] std::vector<std::string> describe_novel_values(const Recipe& recipe,
                                                             const TableStats& stats);

/// Returns a warning if the `classes` look like lists of tags, such as "news,sport".
[[nodiscard]] std::optional<std::string> describe_tag_lists(std::span<const std::string> classes);

/// Adds a line to `notes` for each suspicious class or regression target in the training rows.
void add_label_notes(const Recipe& recipe, const TableStats& stats, bool is_regression,
                     bool has_counts, std::vector<std::string>& notes);

}  // namespace hogwild::sgd
