#pragma once

#include <cstddef>
#include <expected>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>

namespace hogwild::daemon {

struct TerminalSize {
  std::size_t columns = 80;
  std::size_t rows = 24;
};

/// The current size of the terminal behind a descriptor, 80 by 24 if it is unknown. Returns nothing
/// for files, pipes and terminals that cannot move the cursor (TERM is dumb or not set).
[[nodiscard]] std::optional<TerminalSize> terminal_size(int descriptor);

/// A main result for standard output: green on a terminal, unless NO_COLOR is set.
[[nodiscard]] std::string highlighted(const std::string& text);

/// Shows `text` on the terminal of standard output in place of what it showed: from its upper left
/// corner, cut to its size.
void redraw(std::string_view text, TerminalSize size);

/// Shows the log while a node runs: on standard error, or in --log-file.
///
/// A terminal gets colours. If the reader takes nothing for a
/// second, lines are dropped until there is room again. Threads: one at a time; the
/// caller locks.
class Console {
 public:
  /// An empty `file` is standard error. With `is_shared`, another process shows a live line on the
  /// same terminal, which lines of the log erase.
  explicit Console(std::filesystem::path file, bool is_shared = false);
  ~Console();
  Console(const Console&) = delete;
  Console& operator=(const Console&) = delete;

  /// Opens the file, again if it is open: it may have been moved. If that fails, lines go where
  /// they went before. The error names the file.
  [[nodiscard]] std::expected<void, std::string> open();
  /// `colour`: an escape sequence for a terminal; empty: none.
  void print(std::string_view line, std::string_view colour);

 private:
  std::filesystem::path file_;
  int descriptor_;
  bool is_shared_;
  bool has_colours_;
  bool is_stuck_ = false;
};

/// Returns false if writing fails, or if `descriptor` takes nothing for `patience_ms`.
bool write_in_time(int descriptor, std::string_view text, int patience_ms = 1000);

}  // namespace hogwild::daemon
