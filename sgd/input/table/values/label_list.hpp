#pragma once

// Reads and writes the lists in a label column. Every format presents such a list as text, so a
// list means the same in CSV, JSON Lines, Parquet and fastText's format.

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace hogwild::sgd {

/// Returns the distinct labels of the list `text` in their order, without nulls and empty strings.
/// Numbers are rewritten to use `decimal_separator`. Returns nullopt unless `text` is a flat list
/// of strings, numbers and booleans, in one of these forms:
///
///   ["tea", "milk"]                     JSON
///   ['tea', 'milk']                     a Python list, as pandas writes it to CSV
///   ['tea' 'milk']                      a NumPy array
///   [np.str_('tea'), np.str_('milk')]   a Python list of NumPy's scalars
[[nodiscard]] std::optional<std::vector<std::string>> split_label_list(
    std::string_view text, char decimal_separator = '.');

/// Returns true if `text` is a list of at least two different labels.
[[nodiscard]] bool has_several_labels(std::string_view text);

/// Returns `labels` as a JSON list of strings, or of numbers if they `are_numbers`.
[[nodiscard]] std::string join_label_list(std::span<const std::string_view> labels,
                                          bool are_numbers = false);

}  // namespace hogwild::sgd
