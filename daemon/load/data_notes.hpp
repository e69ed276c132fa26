#pragma once

// The sentences that tell the user how the rows were understood, and which option changes that.

#include <cstdint>
#include <string>
#include <vector>

#include "daemon/log/log_line.hpp"
#include "sgd/job/run_spec.hpp"

namespace hogwild::daemon {

/// A sentence for the user, which may quote the data.
struct DataNote {
  std::string text;
  bool is_warning = false;  ///< True if it points to a possible mistake.
};

/// Collects the messages for the user while rows are loaded.
struct LoadNotes {
  std::vector<SensitiveText> lines{};     ///< All notes in order, including the warnings.
  std::vector<SensitiveText> warnings{};  ///< The notes that point to a possible mistake.
  /// The warnings that another process has already shown, and that only the reports repeat.
  std::vector<SensitiveText> shown_warnings{};
  /// The warnings that may explain why a run with --init refuses the new rows.
  std::vector<SensitiveText> suspicious_values{};
  SensitiveText feature_warning{};         ///< A warning about badly scaled features, or empty.
  std::uint64_t unknown_test_entries = 0;  ///< Test values of features that no training row has.

  /// Returns all warnings, for a report. They may quote the data.
  [[nodiscard]] std::vector<std::string> list_warnings() const;

  void add(const std::vector<DataNote>& notes);
  void add_warning(const std::string& text);
  void add_suspicious_value(const std::string& text);

  /// Moves the list of columns out of `findings`, except for lines that `progress` has already
  /// shown during a long read. `progress` may be null.
  void take_columns(sgd::SourceFindings& findings, sgd::ProgressMeter* progress);
  /// Moves the warnings out of `findings`.
  void take_warnings(sgd::SourceFindings& findings);
  /// Takes both the columns and the warnings, and adds list_notes_on_features() between them.
  void take_all(sgd::SourceFindings& findings, sgd::ProgressMeter* progress);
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
