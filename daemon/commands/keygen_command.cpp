#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "daemon/commands/commands.hpp"
#include "daemon/core/cluster_key.hpp"
#include "daemon/log/console.hpp"
#include "daemon/log/errors.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/messages.hpp"

namespace hogwild::daemon {
namespace {

/// Prints a new key file, and warns if standard output is a file that other users can access.
void print_new_key() {
  struct stat out{};
  const bool is_file = ::fstat(STDOUT_FILENO, &out) == 0 && S_ISREG(out.st_mode);
  if (is_file && (out.st_mode & (S_IRWXG | S_IRWXO)) != 0) {
    print_prose(
        stderr,
        fmt::format(
            "hogwild keygen: other users could read the output file (mode {:04o}); use (umask 077; "
            "hogwild keygen > FILE)",
            static_cast<unsigned>(out.st_mode & 07777U)));
  }

  std::fputs(generate_key_file().c_str(), stdout);
}

}  // namespace

int run_keygen(const KeygenOptions& options) {
  const std::pair<const std::filesystem::path&, RotationStep> steps[] = {
      {options.add_to, RotationStep::kAdd},
      {options.promote_in, RotationStep::kPromote},
      {options.retire_in, RotationStep::kRetire}};
  const auto is_requested = [](const auto& step) { return !step.first.empty(); };
  if (std::ranges::count_if(steps, is_requested) > 1) {
    return report_error("keygen",
                        "use only one of --add-to, --promote-in and --retire-in; finish each step "
                        "on all nodes before you start the next",
                        kUsage);
  }

  for (const auto& [file, step] : steps) {
    if (file.empty()) continue;
    const auto changed = rotate_key_file(file, step);
    if (!changed) return report_error("keygen", changed.error(), kFailed);
    print_prose(stdout, *changed);
    return kDone;
  }

  // No step of a rotation was requested.
  print_new_key();
  return kDone;
}

}  // namespace hogwild::daemon
