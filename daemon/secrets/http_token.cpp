#include "daemon/secrets/http_token.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <openssl/rand.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cstdlib>
#include <fstream>
#include <stdexcept>

#include "daemon/secrets/private_directory.hpp"
#include "http/util/strings.hpp"

namespace hogwild::daemon {
namespace {

constexpr mode_t kGroupAndOtherBits = S_IRWXG | S_IRWXO;

std::string token_prefix(std::uint16_t http_port) { return fmt::format("hogwild-{}-", http_port); }

std::string new_token(std::uint16_t http_port) {
  std::array<unsigned char, 24> secret;
  if (::RAND_bytes(secret.data(), static_cast<int>(secret.size())) != 1) {
    throw std::runtime_error("cannot generate random bytes for a token");
  }
  std::string token = token_prefix(http_port);
  for (const unsigned char byte : secret) token += fmt::format("{:02x}", byte);
  return token;
}

/// Returns a private directory for this user's runtime files, and creates it if necessary.
std::optional<std::filesystem::path> runtime_directory() {
  const std::string configured(http::get_env("XDG_RUNTIME_DIR"));
  const std::filesystem::path runtime =
      configured.starts_with('/') ? configured : fmt::format("/run/user/{}", ::geteuid());
  if (is_private_directory(runtime) && make_private_directory(runtime / "hogwild")) {
    return runtime / "hogwild";
  }

  std::error_code error;
  const auto temporary = std::filesystem::temp_directory_path(error);
  if (error) return std::nullopt;
  return make_user_directory_in(temporary);
}

/// Removes the token files left by killed processes. A live process holds a lock on its file.
void remove_stale_tokens(const std::filesystem::path& directory) {
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator(directory, error)) {
    if (!entry.path().filename().string().starts_with("http-token-")) continue;
    const int file = ::open(entry.path().c_str(), O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    if (file < 0) continue;
    if (::flock(file, LOCK_EX | LOCK_NB) == 0) ::unlink(entry.path().c_str());
    ::close(file);
  }
}

/// Writes `text` to a new file in `directory` that only this user can read, and locks the file
/// until this process exits. Returns the path, or nullopt on failure.
std::optional<std::filesystem::path> write_private_file(const std::filesystem::path& directory,
                                                        const std::string& text) {
  std::string path = directory / "http-token-XXXXXX";
  const int descriptor = ::mkostemp(path.data(), O_CLOEXEC);  // Mode 0600; follows no symlink.
  if (descriptor < 0) return std::nullopt;

  // Check the mode before writing the secret, because some file systems ignore it.
  struct stat status{};
  const bool is_written =
      ::fstat(descriptor, &status) == 0 && (status.st_mode & kGroupAndOtherBits) == 0 &&
      ::write(descriptor, text.data(), text.size()) == static_cast<ssize_t>(text.size());
  if (is_written && ::flock(descriptor, LOCK_EX | LOCK_NB) == 0) return path;

  ::close(descriptor);
  ::unlink(path.c_str());
  return std::nullopt;
}

}  // namespace

std::optional<std::string> read_token(const std::filesystem::path& file) {
  std::ifstream in(file);
  std::string token;
  std::getline(in, token);
  if (http::trim_ascii(token).empty()) return std::nullopt;
  return std::string(http::trim_ascii(token));
}

std::expected<std::optional<std::string>, std::string> read_token_option(
    const std::filesystem::path& file) {
  if (file.empty()) return std::nullopt;
  if (auto token = read_token(file)) return token;
  return std::unexpected(
      fmt::format("--http-token-file {}: cannot read a token from its first line", file.string()));
}

// Writes a new bearer token to a private file in `state_directory`, or else in the user's runtime
// directory. Returns the path of the file.
std::optional<std::filesystem::path> create_token_file(const std::filesystem::path& state_directory,
                                                       std::uint16_t http_port) {
  const std::string text = new_token(http_port) + '\n';

  if (!state_directory.empty()) {
    if (const auto written = write_private_file(state_directory, text)) {
      // A fixed name keeps killed processes from piling up files. The path is absolute because
      // clients have other working directories.
      const auto path = std::filesystem::absolute(state_directory) / "http-token";
      if (::rename(written->c_str(), path.c_str()) == 0) return path;
      ::unlink(written->c_str());
    }
  }

  const auto directory = runtime_directory();
  if (!directory) return std::nullopt;

  // Each process locks its token file, so an unlocked file counts as stale. Lock the whole
  // directory, so that no process removes a file that another has just created and not yet locked.
  const int directory_lock = ::open(directory->c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  ::flock(directory_lock, LOCK_EX);
  remove_stale_tokens(*directory);
  auto path = write_private_file(*directory, text);
  ::close(directory_lock);
  return path;
}

std::optional<std::string> read_node_token(const std::filesystem::path& file,
                                           std::uint16_t http_port) {
  std::error_code error;
  if (!std::filesystem::is_regular_file(file, error)) return std::nullopt;  // A pipe would block.
  auto token = read_token(file);
  if (!token || !token->starts_with(token_prefix(http_port))) return std::nullopt;
  return token;
}

}  // namespace hogwild::daemon
