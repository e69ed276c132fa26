#pragma once

#include <fmt/format.h>

#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <expected>
#include <filesystem>
#include <string>
#include <string_view>
#include <utility>

#include "http/util/strings.hpp"

namespace hogwild::daemon {

/// Prints formatted text to `stream` and ignores write errors, where fmt::print would throw: a full
/// disk or a closed pipe must not abort training. If a command's result goes to standard output,
/// run_program() checks that stream at exit.
///
/// The text may quote data, so control characters other than newlines and tabs are replaced. Only
/// daemon/log/console.hpp sends escape sequences.
template <typename... Arguments>
void print_to(std::FILE* stream, fmt::format_string<Arguments...> format,
              Arguments&&... arguments) {
  const std::string text =
      http::to_printable_lines(fmt::format(format, std::forward<Arguments>(arguments)...));
  static_cast<void>(std::fwrite(text.data(), 1, text.size(), stream));
}

/// Returns the error "PATH: ACTION: REASON", where REASON is the message for the current errno.
/// Leaves errno unchanged.
inline std::unexpected<std::string> file_error(const std::filesystem::path& path,
                                               std::string_view action) {
  const int error = errno;
  std::string message = fmt::format("{}: {}: {}", path.string(), action, std::strerror(error));
  errno = error;
  return std::unexpected(std::move(message));
}

/// Terminates the process silently with SIGPIPE, as Unix filters do when their reader exits.
inline void exit_on_broken_pipe() {
  static_cast<void>(std::signal(SIGPIPE, SIG_DFL));
  static_cast<void>(std::raise(SIGPIPE));
}

}  // namespace hogwild::daemon
