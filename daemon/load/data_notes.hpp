#pragma once

// The sentences that tell the user how the rows were understood, and which option changes that.

#include <string>
#include <vector>

#include "sgd/job/run_spec.hpp"

namespace hogwild::daemon {

/// A sentence for the user, which may quote the data.
struct DataNote {
  std::string text;
  bool is_warning = false;  ///< True if it points to a possible mistake.
};

/// Returns the result of --auto-features for the table of `recipe`, or a hint at that option.
[[nodiscard]] std::vector<DataNote> list_notes_on_features(const sgd::Recipe& recipe);

/// Returns the guesses behind the run `spec`, and the advice that its size calls for. `table` has
/// the options that the user gave.
[[nodiscard]] std::vector<DataNote> list_notes_on_run(const sgd::RunSpec& spec,
                                                      const sgd::TableOptions& table);

/// Tells the user of a node that has read all rows why --split had no effect, or that it would
/// help.
[[nodiscard]] std::vector<DataNote> list_notes_on_split(const sgd::RunSpec& spec, bool can_divide);

}  // namespace hogwild::daemon
