#include "daemon/host/console.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstdio>
#include <string>
#include <utility>

#include "daemon/host/messages.hpp"
#include "http/text.hpp"

namespace hogwild::daemon {
namespace {

using http::variable;

bool has_colours(int descriptor) {
  return terminal_size(descriptor) && variable("NO_COLOR").empty();
}

constexpr int kPauseMs = 10;
constexpr std::string_view kErase = "\r\x1b[K";

/// Opens standard error again, so that writing never blocks. O_NONBLOCK on the given descriptor
/// would affect other processes that share it.
int own_standard_error() {
  struct stat facts {};
  if (::fstat(STDERR_FILENO, &facts) != 0 || S_ISREG(facts.st_mode)) return STDERR_FILENO;
  const int own = ::open("/proc/self/fd/2", O_WRONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
  return own >= 0 ? own : STDERR_FILENO;
}

}  // namespace

std::optional<TerminalSize> terminal_size(int descriptor) {
  if (::isatty(descriptor) == 0) return std::nullopt;
  if (variable("TERM").empty() || variable("TERM") == "dumb") return std::nullopt;
  TerminalSize size;
  winsize reported{};
  if (::ioctl(descriptor, TIOCGWINSZ, &reported) == 0 && reported.ws_col > 0 &&
      reported.ws_row > 0) {
    size.columns = reported.ws_col;
    size.rows = reported.ws_row;
  }
  return size;
}

std::string highlighted(const std::string& text) {
  return has_colours(STDOUT_FILENO) ? "\x1b[1;32m" + text + "\x1b[m" : text;
}

void redraw(std::string_view text, TerminalSize size) {
  // To the corner; each line and, at the end, erasing of what was there; so nothing flickers.
  std::string out = "\x1b[H";
  for (const char c : http::clipped(text, size.columns, size.rows - 1)) {
    if (c == '\n') out += "\x1b[K";
    out += c;
  }
  out += "\x1b[J";
  say(stdout, "{}", out);
  std::fflush(stdout);
}

Console::Console(std::filesystem::path file, bool is_shared)
    : file_(std::move(file)),
      descriptor_(file_.empty() ? own_standard_error() : -1),
      is_shared_(is_shared && terminal_size(descriptor_)),
      has_colours_(has_colours(descriptor_)) {}

Console::~Console() {
  if (descriptor_ > STDERR_FILENO) ::close(descriptor_);
}

std::expected<void, std::string> Console::open() {
  if (file_.empty()) return {};
  // A pipe that is open for reading, too, survives its reader: the next reader goes on.
  const int opened =
      ::open(file_.c_str(), O_RDWR | O_APPEND | O_CREAT | O_NONBLOCK | O_NOCTTY | O_CLOEXEC, 0666);
  if (opened < 0) return file_failure(file_, "cannot open");
  const int before = std::exchange(descriptor_, opened);
  if (before >= 0) ::close(before);
  return {};
}

void Console::print(std::string_view line, std::string_view colour) {
  std::string text(is_shared_ ? kErase : "");
  if (has_colours_ && !colour.empty()) {
    text.append(colour).append(line).append("\x1b[m");
  } else {
    text += line;
  }
  text += '\n';
  is_stuck_ = !(is_stuck_ ? write_in_time(descriptor_, text, 0) : write_in_time(descriptor_, text));
}

// A pipe takes a piece of PIPE_BUF bytes as a whole. A terminal may report room that is too small
// for a letter: then this waits.
bool write_in_time(int descriptor, std::string_view text, int patience_ms) {
  while (!text.empty()) {
    pollfd ready{.fd = descriptor, .events = POLLOUT, .revents = 0};
    if (::poll(&ready, 1, patience_ms) <= 0) return false;
    const ssize_t written =
        ::write(descriptor, text.data(), std::min<std::size_t>(text.size(), PIPE_BUF));
    if (written > 0) {
      text.remove_prefix(static_cast<std::size_t>(written));
    } else if (errno == EAGAIN && patience_ms >= kPauseMs) {
      ::poll(nullptr, 0, kPauseMs);
      patience_ms -= kPauseMs;
    } else {
      return false;
    }
  }
  return true;
}

}  // namespace hogwild::daemon
