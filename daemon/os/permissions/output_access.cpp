#include "daemon/os/permissions/output_access.hpp"

#include <linux/posix_acl_xattr.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <mutex>
#include <optional>
#include <span>

namespace hogwild::daemon {
namespace {

namespace fs = std::filesystem;

constexpr const char* kAclAttribute = "system.posix_acl_access";

/// The users who have some permission, apart from root and this process's user. The set may be
/// smaller than the true one, but is never larger.
struct UserSet {
  bool is_everyone = true;
  std::optional<uid_t> owner{};  ///< Unless `is_everyone`, the set has this user and this group.
  std::optional<gid_t> group{};

  static UserSet nobody() { return {.is_everyone = false}; }

  [[nodiscard]] UserSet intersect(const UserSet& other) const {
    if (is_everyone) return other;
    if (other.is_everyone) return *this;
    return {.is_everyone = false,
            .owner = owner == other.owner ? owner : std::nullopt,
            .group = group == other.group ? group : std::nullopt};
  }

  friend bool operator==(const UserSet&, const UserSet&) = default;
};

/// Returns the users who have a `permission` for `path`, whose status is `info`. The permission is
/// S_IROTH or S_IXOTH.
UserSet find_permitted_users(const fs::path& path, const struct stat& info, mode_t permission) {
  constexpr unsigned kGroupShift = 3;
  const bool has_group = (info.st_mode & (permission << kGroupShift)) != 0;
  const bool has_others = (info.st_mode & permission) != 0;

  // With an access control list, the group's bits are only an upper bound for its entries.
  constexpr std::size_t kMaxAclEntries = 256;
  struct {
    posix_acl_xattr_header header;
    std::array<posix_acl_xattr_entry, kMaxAclEntries> entries;
  } acl{};
  const ssize_t acl_bytes = ::getxattr(path.c_str(), kAclAttribute, &acl, sizeof acl);
  const std::size_t entry_count =
      acl_bytes > 0 ? static_cast<std::size_t>(acl_bytes) / sizeof(posix_acl_xattr_entry) : 0;
  const bool has_denying_entry = std::ranges::any_of(
      std::span(acl.entries).first(entry_count),
      [&](const posix_acl_xattr_entry& entry) { return (entry.e_perm & permission) == 0; });

  if (!has_group || has_denying_entry) return {.is_everyone = false, .owner = info.st_uid};
  if (!has_others) return {.is_everyone = false, .owner = info.st_uid, .group = info.st_gid};
  return {};
}

/// Returns the users who can enter `directory` and all directories above it.
UserSet find_entering_users(const fs::path& directory) {
  std::error_code error;
  UserSet users;
  fs::path ancestor;
  for (const fs::path& name : fs::canonical(directory, error)) {
    ancestor /= name;
    struct stat info{};
    if (::stat(ancestor.c_str(), &info) != 0) continue;
    users = users.intersect(find_permitted_users(ancestor, info, S_IXOTH));
  }
  return users;
}

/// The users who can read all inputs of this process.
struct InputReaders {
  UserSet by_files{};
  UserSet by_directories{};
};

/// Adds the limits of one more `input`, and returns those of all inputs so far.
InputReaders accumulate_readers(const InputReaders& input) {
  static std::mutex mutex;
  static InputReaders all;

  const std::scoped_lock lock(mutex);
  all = {.by_files = all.by_files.intersect(input.by_files),
         .by_directories = all.by_directories.intersect(input.by_directories)};
  return all;
}

/// Returns the users who may read an output in `directory`.
UserSet choose_output_readers(const fs::path& directory) {
  const InputReaders inputs = accumulate_readers({});

  // An output beside its inputs is protected by the same directories, and needs no other mode.
  const UserSet entering = find_entering_users(directory);
  const bool is_protected = entering.intersect(inputs.by_directories) == entering;
  return is_protected ? inputs.by_files : inputs.by_files.intersect(inputs.by_directories);
}

/// Gives the file `descriptor`, whose status is `info`, the `group`. Returns true on success.
bool set_group(int descriptor, const struct stat& info, gid_t group) {
  // The systemd unit forbids fchown(), even if it would change nothing. Only this process's group
  // is trusted, because a user namespace reports all unmapped groups under a single id.
  if (info.st_gid == group && group == ::getegid()) return true;
  return ::fchown(descriptor, static_cast<uid_t>(-1), group) == 0;
}

}  // namespace

void record_input_file(const fs::path& path) {
  const fs::path file = path == "-" ? "/dev/stdin" : path;
  struct stat info{};
  if (::stat(file.c_str(), &info) != 0 || info.st_nlink == 0) return;
  if (!S_ISREG(info.st_mode) && !S_ISDIR(info.st_mode)) return;

  std::error_code error;
  const fs::path directory = fs::canonical(file, error).parent_path();
  accumulate_readers({.by_files = find_permitted_users(file, info, S_IROTH),
                      .by_directories = find_entering_users(directory)});
}

void record_foreign_input() { accumulate_readers({.by_files = UserSet::nobody()}); }

void limit_output_access(int descriptor, const fs::path& directory) {
  const UserSet readers = choose_output_readers(directory);
  struct stat info{};
  if (readers.is_everyone || ::fstat(descriptor, &info) != 0) return;

  // The file may have the owner of the file that it replaces, and the list of its directory.
  // The `!` silences glibc's warn_unused_result.
  if (info.st_uid != readers.owner) {
    static_cast<void>(!::fchown(descriptor, ::geteuid(), static_cast<gid_t>(-1)));
  }
  ::fremovexattr(descriptor, kAclAttribute);

  const bool is_open_to_group =
      readers.group && (info.st_mode & S_IRGRP) != 0 && set_group(descriptor, info, *readers.group);
  ::fchmod(descriptor, info.st_mode & (is_open_to_group ? S_IRWXU | S_IRWXG : S_IRWXU));
}

}  // namespace hogwild::daemon
