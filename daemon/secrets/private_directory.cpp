#include "daemon/secrets/private_directory.hpp"

#include <fmt/format.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>

namespace hogwild::daemon {

bool is_private_directory(const std::filesystem::path& directory) {
  struct stat status{};
  return ::lstat(directory.c_str(), &status) == 0 && S_ISDIR(status.st_mode) &&
         status.st_uid == ::geteuid() && (status.st_mode & (S_IRWXG | S_IRWXO)) == 0;
}

bool make_private_directory(const std::filesystem::path& directory) {
  static_cast<void>(::mkdir(directory.c_str(), S_IRWXU));
  return is_private_directory(directory);
}

std::optional<std::filesystem::path> make_user_directory_in(const std::filesystem::path& parent) {
  const std::string first = parent / fmt::format("hogwild-{}", ::geteuid());
  if (is_private_directory(first)) return first;

  // An earlier call may have skipped names that are free by now.
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator(parent, error)) {
    const std::filesystem::path& path = entry.path();
    if (path.native().starts_with(first + '-') && is_private_directory(path)) return path;
  }

  for (std::size_t number = 1;; ++number) {
    const std::string directory = number == 1 ? first : fmt::format("{}-{}", first, number);
    const bool is_new = ::mkdir(directory.c_str(), S_IRWXU) == 0;
    if (!is_new && errno != EEXIST) return std::nullopt;
    if (is_private_directory(directory)) return directory;

    if (is_new) {  // This file system ignores modes or owners.
      ::rmdir(directory.c_str());
      return std::nullopt;
    }
  }
}

std::filesystem::path find_home_directory() {
  std::FILE* const users = std::fopen("/etc/passwd", "re");
  if (users == nullptr) return {};

  const passwd* user = ::fgetpwent(users);
  while (user != nullptr && user->pw_uid != ::geteuid()) user = ::fgetpwent(users);
  std::fclose(users);
  return user == nullptr || user->pw_dir == nullptr ? "" : user->pw_dir;
}

}  // namespace hogwild::daemon
