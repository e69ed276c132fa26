#include "daemon/secrets/user_key.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <optional>
#include <string>
#include <utility>

#include "daemon/secrets/private_directory.hpp"
#include "http/util/strings.hpp"

namespace hogwild::daemon {
namespace {

/// Tries to create `path` with a new key. The file appears with its whole content, and link() fails
/// if another process has been faster, so the first key wins without a lock.
void try_create_key_file(const std::filesystem::path& path) {
  const KeyText text = generate_key_file();
  std::string temporary = path.string() + ".XXXXXX";
  const int file = ::mkostemp(temporary.data(), O_CLOEXEC);  // Its mode is 0600.
  if (file < 0) return;

  const bool is_written =
      std::cmp_equal(::write(file, text.data(), text.size()), text.size()) && ::fsync(file) == 0;
  std::error_code ignored;
  if (is_written) std::filesystem::create_hard_link(temporary, path, ignored);
  ::close(file);
  ::unlink(temporary.c_str());
}

/// Returns the key file in the private `directory`, if it exists or can be created.
std::optional<std::filesystem::path> provide_key_in(const std::filesystem::path& directory) {
  const std::filesystem::path path = directory / "user.key";
  std::error_code error;
  if (!exists(path, error)) try_create_key_file(path);
  return exists(path, error) ? std::optional(path) : std::nullopt;
}

/// Returns the key file below `home`, which must belong to this user.
std::optional<std::filesystem::path> provide_key_in_home(const std::filesystem::path& home) {
  struct stat status{};
  const bool is_own =
      home.is_absolute() && ::stat(home.c_str(), &status) == 0 && status.st_uid == ::geteuid();
  if (!is_own || !make_private_directory(home / ".hogwild")) return std::nullopt;
  return provide_key_in(home / ".hogwild");
}

/// Returns the key file below `parent`, a directory for the temporary files of all users.
std::optional<std::filesystem::path> provide_temporary_key(const std::filesystem::path& parent) {
  if (!parent.is_absolute()) return std::nullopt;
  return make_user_directory_in(parent).and_then(provide_key_in);
}

// All nodes of a user must find the same file, also under cron, sudo or `env -i`. The places that
// depend on the environment therefore come last.
std::optional<std::filesystem::path> provide_user_key_file() {
  if (auto file = provide_key_in_home(find_home_directory())) return file;
  for (const char* parent : {"/tmp", "/var/tmp", "/dev/shm"}) {
    if (auto file = provide_temporary_key(parent)) return file;
  }

  if (auto file = provide_key_in_home(http::get_env("HOME"))) return file;
  return provide_temporary_key(http::get_env("TMPDIR"));
}

}  // namespace

std::expected<KeyRing, std::string> provide_user_key() {
  const auto file = provide_user_key_file();
  if (!file) {
    return std::unexpected(
        "cannot store your key, because neither your home nor /tmp can hold a private file; set "
        "HOME to a directory that you own, give all nodes the same --key-file, or use --insecure "
        "to let any user join and read the rows");
  }

  if (auto keys = read_key_file(*file)) return keys;
  return std::unexpected("your key " + file->string() +
                         " is damaged or accessible to other users; remove the file to generate a "
                         "new key");
}

}  // namespace hogwild::daemon
