#include "daemon/log/console.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <string>
#include <utility>

#include "daemon/log/screen_gate.hpp"
#include "daemon/os/messages.hpp"
#include "http/util/strings.hpp"

namespace hogwild::daemon {
namespace {

using http::get_env;

constexpr int kRetryDelayMs = 10;

/// Returns a non-blocking descriptor for standard error, or STDERR_FILENO if that is a regular file
/// or cannot be reopened. Setting O_NONBLOCK on the original would affect processes that share it.
int reopen_stderr_nonblocking() {
  struct stat info{};
  if (::fstat(STDERR_FILENO, &info) != 0 || S_ISREG(info.st_mode)) return STDERR_FILENO;
  const int reopened = ::open("/proc/self/fd/2", O_WRONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
  return reopened >= 0 ? reopened : STDERR_FILENO;
}

/// Appends `line` to `wrapped`, broken between words to fit into `columns`. Continuation lines
/// begin with `indent` spaces. Adds no final newline.
void append_wrapped_line(std::string_view line, std::size_t columns, std::size_t indent,
                         std::string& wrapped) {
  std::size_t column = 0;
  while (!line.empty()) {
    // Take the next word, and the gap before it. After a tab, the rest of the line is one word.
    const std::size_t gap = std::min(line.find_first_not_of(" \t"), line.size());
    const bool follows_tab = line.substr(0, gap).contains('\t');
    const std::size_t word_end = follows_tab ? line.size() : line.find_first_of(" \t", gap);
    const std::string_view word = line.substr(gap, word_end - gap);
    line.remove_prefix(gap + word.size());

    // Break the line if the word does not fit, unless a new line would have no more room.
    const std::size_t width = http::count_columns(word);
    if (column > indent && column + gap + width > columns) {
      wrapped.append("\n").append(indent, ' ').append(word);
      column = indent + width;
    } else {
      wrapped.append(gap, ' ').append(word);
      column += gap + width;
    }
  }
}

/// Returns the escape sequence that highlights a line on a terminal, or an empty string.
std::string_view select_style(LogPriority priority) {
  if (priority.severity == Severity::kError) return "\x1b[31m\x1b[1m";  // Red, bold.
  if (priority.severity == Severity::kWarn) return "\x1b[33m\x1b[1m";   // Yellow, bold.
  return priority.verbosity == LogLevel::kMinimal ? "\x1b[1m" : "";
}

}  // namespace

std::optional<std::size_t> terminal_width(int descriptor) {
  if (::isatty(descriptor) == 0) return std::nullopt;
  if (get_env("TERM").empty() || get_env("TERM") == "dumb") return std::nullopt;
  winsize size{};
  return ::ioctl(descriptor, TIOCGWINSZ, &size) == 0 && size.ws_col > 0 ? size.ws_col : 80U;
}

std::string wrap_text(std::string_view text, std::size_t columns, std::size_t indent) {
  std::string wrapped;
  while (!text.empty()) {
    append_wrapped_line(http::take_until(text, '\n'), columns, indent, wrapped);
    wrapped += '\n';
  }
  return wrapped;
}

void print_prose(std::FILE* stream, std::string_view text, std::size_t indent) {
  const auto width = terminal_width(::fileno(stream));
  print_to(stream, "{}", wrap_text(text, width.value_or(SIZE_MAX), indent));
}

void print_highlighted(std::FILE* stream, std::string_view text, std::size_t indent) {
  const bool is_bold = terminal_width(::fileno(stream)) && get_env("NO_COLOR").empty();
  if (is_bold) std::fputs("\x1b[1m", stream);
  print_prose(stream, text, indent);
  if (is_bold) std::fputs("\x1b[m", stream);
}

void redraw_line(std::FILE* stream, std::string_view text) {
  std::fputs(('\r' + http::to_printable(text) + "\x1b[K").c_str(), stream);
}

Console::Console(const LogOptions& options)
    : options_(options), descriptor_(options.file.empty() ? reopen_stderr_nonblocking() : -1) {}

Console::~Console() {
  if (descriptor_ > STDERR_FILENO) ::close(descriptor_);
}

std::expected<void, std::string> Console::open() {
  if (options_.file.empty()) return {};
  // With O_RDWR, a FIFO stays writable when its reader exits, so another reader can take over.
  const int opened = ::open(options_.file.c_str(),
                            O_RDWR | O_APPEND | O_CREAT | O_NONBLOCK | O_NOCTTY | O_CLOEXEC, 0666);
  if (opened < 0) return file_error(options_.file, "cannot open");

  const int previous = std::exchange(descriptor_, opened);
  if (previous >= 0) ::close(previous);
  return {};
}

/// Returns true if the lines appear between those of standard output: on a terminal, or after 2>&1.
bool Console::is_beside_output() const {
  struct stat log{};
  struct stat output{};
  if (!options_.file.empty() || ::fstat(descriptor_, &log) != 0) return false;
  return ::isatty(descriptor_) != 0 || (::fstat(STDOUT_FILENO, &output) == 0 &&
                                        log.st_dev == output.st_dev && log.st_ino == output.st_ino);
}

void Console::print(std::string_view line, LogPriority priority) {
  const auto write = [&] { write_line(options_.prefix + std::string(line), priority); };
  if (options_.screen_gate && is_beside_output_) {
    options_.screen_gate->print_if_open(write);
  } else {
    write();
  }
}

void Console::print_sentence(std::string_view sentence, LogPriority priority) {
  const std::size_t columns = terminal_width(descriptor_).value_or(SIZE_MAX);
  const std::size_t indent = std::max<std::size_t>(options_.prefix.size(), 2);
  std::string wrapped;
  append_wrapped_line(options_.prefix + std::string(sentence), columns, indent, wrapped);
  write_line(std::move(wrapped), priority);
}

void Console::write_line(std::string text, LogPriority priority) {
  const std::string_view style = select_style(priority);
  if (is_terminal_ && !style.empty() && get_env("NO_COLOR").empty()) {
    text = fmt::format("{}{}\x1b[m", style, text);
  }
  if (is_terminal_ && options_.is_watched) text.insert(0, "\r\x1b[K");  // Erase the live line.

  // Wait for a stalled reader only once. Further lines are dropped until it reads again.
  is_stalled_ = !write_with_timeout(descriptor_, text + '\n', is_stalled_ ? 0 : kWriteTimeoutMs);
}

// A writable pipe accepts PIPE_BUF bytes without blocking. A terminal may poll as writable and
// still have too little space for one character, so EAGAIN is retried after a delay.
bool write_with_timeout(int descriptor, std::string_view text, int timeout_ms) {
  while (!text.empty()) {
    pollfd ready{.fd = descriptor, .events = POLLOUT, .revents = 0};
    if (::poll(&ready, 1, timeout_ms) <= 0) return false;

    const ssize_t written =
        ::write(descriptor, text.data(), std::min<std::size_t>(text.size(), PIPE_BUF));
    if (written > 0) {
      text.remove_prefix(static_cast<std::size_t>(written));
    } else if (errno == EAGAIN && timeout_ms >= kRetryDelayMs) {
      ::poll(nullptr, 0, kRetryDelayMs);  // Sleeps.
      timeout_ms -= kRetryDelayMs;
    } else {
      return false;
    }
  }
  return true;
}

}  // namespace hogwild::daemon
