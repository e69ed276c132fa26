#pragma once

#include <cstddef>
#include <expected>
#include <optional>
#include <string>
#include <string_view>

#include "daemon/host/log_line.hpp"

namespace hogwild::daemon {

struct TerminalSize {
  std::size_t columns = 80;
  std::size_t rows = 24;
};

/// The current size of the terminal behind a descriptor, 80 by 24 if it is unknown. Returns nothing
/// for files, pipes and terminals that cannot move the cursor (TERM is dumb or not set).
[[nodiscard]] std::optional<TerminalSize> terminal_size(int descriptor);

/// A main result for standard output: green on a terminal, unless NO_COLOR is set.
[[nodiscard]] std::string highlight(const std::string& text);

/// Shows the log while a node runs: on standard error, or in --log-file.
///
/// A terminal gets colours. If the reader takes nothing for a
/// second, lines are dropped until there is room again. Threads: one at a time; the
/// caller locks.
class Console {
 public:
  explicit Console(const LogOptions& options);
  ~Console();
  Console(const Console&) = delete;
  Console& operator=(const Console&) = delete;

  /// Opens the file, again if it is open: it may have been moved. If that fails, lines go where
  /// they went before. The error names the file.
  [[nodiscard]] std::expected<void, std::string> open();
  /// Leaves out what `hogwild watch` shows on the same terminal.
  void print(std::string_view line, LogLevel level, bool is_warning);

 private:
  const LogOptions options_;
  int descriptor_;
  const bool is_terminal_ = terminal_size(descriptor_).has_value();
  bool is_stalled_ = false;
};

inline constexpr int kWriteTimeoutMs = 1000;
/// Returns false if writing fails, or if `descriptor` takes nothing for `patience_ms`.
bool write_with_timeout(int descriptor, std::string_view text, int timeout_ms = kWriteTimeoutMs);

}  // namespace hogwild::daemon
