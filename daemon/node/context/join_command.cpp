#include "daemon/node/context/join_command.hpp"

#include "http/util/strings.hpp"

namespace hogwild::daemon {

std::string format_join_arguments(const NodeOptions& options, std::string_view address) {
  std::string command = "node --join " + http::shell_quote(address);

  if (const std::string key = options.key_file.string(); !key.empty()) {
    // A pipe or a descriptor of this process means nothing to another process.
    std::error_code error;
    const bool is_file = is_regular_file(options.key_file, error) && !key.starts_with("/dev/fd/") &&
                         !key.starts_with("/proc/") && key != "/dev/stdin";
    command += " --key-file " + (is_file ? http::shell_quote(key) : "KEY_FILE");
  } else if (options.insecure) {
    command += " --insecure";
  }

  if (options.learn.settings().is_sharded) command += " --shard --train DATA";
  if (options.learn.settings().is_split) command += " --split --train DATA";
  return command;
}

}  // namespace hogwild::daemon
