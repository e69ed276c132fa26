#pragma once

#include <cstddef>
#include <cstdio>
#include <expected>
#include <optional>
#include <string>
#include <string_view>

#include "daemon/log/log_line.hpp"

namespace hogwild::daemon {

/// Returns the columns of the terminal at `descriptor`, or 80 if it reports none. Returns nullopt
/// for files, pipes, and terminals that cannot move the cursor (TERM is `dumb` or unset).
[[nodiscard]] std::optional<std::size_t> terminal_width(int descriptor);

/// Breaks the lines of `text` at spaces so that they fit into `columns`, and indents each
/// continuation by `indent`. Never breaks a word, such as a path. Every line of the result ends
/// with a newline. A tab counts as a space after which the rest of its line is one word, as options
/// to paste must be.
[[nodiscard]] std::string wrap_text(std::string_view text, std::size_t columns, std::size_t indent);

/// Prints `text` and ends its last line. Wraps it with wrap_text() if `stream` is a terminal, so do
/// not use it for data, or for commands to paste.
void print_prose(std::FILE* stream, std::string_view text, std::size_t indent = 2);
/// Prints `text` like print_prose(), in bold if `stream` is a terminal and NO_COLOR is not set.
void print_highlighted(std::FILE* stream, std::string_view text, std::size_t indent);

/// Replaces the current line of the terminal at `stream` by `text`, or erases it.
void redraw_line(std::FILE* stream, std::string_view text = {});

/// Writes log lines to standard error or to --log-file, in colour on a terminal.
///
/// If the reader stalls for a second, lines are dropped until it resumes.
/// Thread safety: none; the caller must lock.
class Console {
 public:
  explicit Console(const LogOptions& options);
  ~Console();
  Console(const Console&) = delete;
  Console& operator=(const Console&) = delete;

  /// Opens --log-file, or reopens it after log rotation. Does nothing without --log-file. On
  /// failure, keeps the previous destination and returns a message that names the file.
  [[nodiscard]] std::expected<void, std::string> open();
  /// Writes `line` and a newline. `priority` selects its colour on a terminal. Does nothing
  /// if the line would follow the result of the run; see LogOptions::screen_gate.
  void print(std::string_view line, LogPriority priority);
  /// Writes `sentence` like print(), but even after the result. Wraps it on a terminal.
  void print_sentence(std::string_view sentence, LogPriority priority);

 private:
  [[nodiscard]] bool is_beside_output() const;
  void write_line(std::string text, LogPriority priority);

  const LogOptions options_;
  int descriptor_;
  const bool is_terminal_ = terminal_width(descriptor_).has_value();
  const bool is_beside_output_ = is_beside_output();
  bool is_stalled_ = false;
};

/// The default timeout of write_with_timeout().
inline constexpr int kWriteTimeoutMs = 1000;
/// Writes all of `text` to `descriptor`. Returns false if a write fails, or if the descriptor
/// accepts no data for `timeout_ms`.
bool write_with_timeout(int descriptor, std::string_view text, int timeout_ms = kWriteTimeoutMs);

}  // namespace hogwild::daemon
