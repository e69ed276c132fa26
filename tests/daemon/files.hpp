#pragma once

#include <sys/resource.h>
#include <unistd.h>

#include <boost/test/unit_test.hpp>
#include <csignal>
#include <filesystem>

#include "tests/support/temporary_directory.hpp"

namespace hogwild::daemon {

/// A fixture that makes an empty temporary directory the working directory.
struct InTemporaryDirectory : TemporaryDirectory {
  InTemporaryDirectory() { current_path(path()); }
  ~InTemporaryDirectory() { current_path(previous); }
  std::filesystem::path previous = std::filesystem::current_path();
};

/// Returns the permission bits of `path`, without following a symlink.
inline unsigned permission_bits(const std::filesystem::path& path) {
  return static_cast<unsigned>(symlink_status(path).permissions());
}

/// Returns a test decorator that skips the test unless it runs as root.
inline auto needs_root() {
  return boost::unit_test::precondition([](auto) { return geteuid() == 0; });
}

/// Calls `write` with a simulated full disk: no file can grow past 4096 bytes.
void on_full_disk(auto write) {
  const auto handler = std::signal(SIGXFSZ, SIG_IGN);
  rlimit previous{};
  getrlimit(RLIMIT_FSIZE, &previous);
  const rlimit small{4096, previous.rlim_max};
  setrlimit(RLIMIT_FSIZE, &small);
  write();
  setrlimit(RLIMIT_FSIZE, &previous);
  std::signal(SIGXFSZ, handler);
}

}  // namespace hogwild::daemon
