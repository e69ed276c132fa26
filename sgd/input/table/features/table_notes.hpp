#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "sgd/input/table/recipe/recipe.hpp"

namespace hogwild::sgd {

/// Returns one warning for each column with unparsable values. Also warns if stray quotes may have
/// merged rows.
[[nodiscard]] std::vector<std::string> describe_invalid_values(const Recipe& recipe,
                                                               const TableStats& stats);

/// Returns a warning if categories in the training rows were hashed.
[[nodiscard]] std::optional<std::string> describe_hashed_categories(const Recipe& recipe,
                                                                    const TableStats& stats);

/// Selects what a warning may quote besides the input: the ranges and the means of the training
/// rows, or nothing.
enum class Disclosure : std::uint8_t { kTrainingValues, kOnlyInput };

/// Returns a warning for each column whose values differ from the training data, and a warning for
/// unknown labels. Every command that scores rows takes its warnings from here. New categories are
/// reported if they are in at least `min_new_share` of the rows.
[[nodiscard]] std::vector<std::string> describe_novel_values(
    const Recipe& recipe, const TableStats& stats,
    Disclosure disclosure = Disclosure::kTrainingValues, double min_new_share = 0.0);

/// Returns a warning if the `classes` look like lists of tags, such as "news,sport".
[[nodiscard]] std::optional<std::string> describe_tag_lists(std::span<const std::string> classes);

/// Adds a line to `notes` for each suspicious class or regression target in the training rows.
void add_label_notes(const Recipe& recipe, const TableStats& stats, bool is_regression,
                     bool has_counts, std::vector<std::string>& notes);

}  // namespace hogwild::sgd
