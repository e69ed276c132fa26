#include "daemon/commands/local/suggestions.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>

#include "daemon/log/console.hpp"
#include "daemon/node/context/join_command.hpp"
#include "daemon/os/messages.hpp"
#include "daemon/os/process.hpp"
#include "http/util/strings.hpp"
#include "sgd/rows/io/input_file.hpp"

namespace hogwild::daemon {

namespace {

/// Puts sudo before `command` if this process has become root through sudo. Only the user of the
/// nodes can join or kill them.
std::string as_this_user(const std::string& command) {
  const std::string_view caller = http::get_env("SUDO_UID");
  const bool has_used_sudo = ::geteuid() == 0 && !caller.empty() && caller != "0";
  return has_used_sudo ? "sudo " + command : command;
}

/// Prints a shell command for the user to paste. If it is too wide for the terminal, its `end` goes
/// on a continuation line.
void suggest_command(std::string_view label, std::string_view start, std::string_view end) {
  constexpr std::size_t kCommandColumn = 16;
  const std::string line = fmt::format("{:{}}{} ", label, kCommandColumn, start);
  const auto width = terminal_width(STDOUT_FILENO);
  const bool fits = !width || line.size() + end.size() <= *width;
  print_to(stdout, "{}{}{}\n", line, fits ? "" : "\\\n" + std::string(kCommandColumn + 2, ' '),
           end);
}

}  // namespace

void Suggestions::print_nodes() const {
  constexpr std::size_t kMaxPrintedNodes = 8;
  const bool is_one_screen = options_.log.level == 1 && terminal_width(STDOUT_FILENO);
  if (is_one_screen && options_.rate) return;  // The suggestions have an address.

  const std::size_t count = options_.log.level == 0 || is_one_screen ? 1 : nodes_.size();
  for (std::size_t i = 0; i < count; ++i) {
    // In a long list, skip ahead to the last node.
    if (i == kMaxPrintedNodes && count > kMaxPrintedNodes + 1) {
      print_to(stdout, "...\n");
      i = count - 1;
    }
    print_to(stdout, "{}  {}  process {}\n", nodes_[i].name, format_url(nodes_[i]), nodes_[i].pid);
  }
}

const NodeProcess& Suggestions::addressed_node() const {
  return nodes_[options_.mode == NodeMode::kSync ? original_count_ - 1 : 0];
}

void Suggestions::print_commands() const {
  const bool is_sync = options_.mode == NodeMode::kSync;
  const NodeProcess& survivor = addressed_node();
  if (!options_.rate) {
    if (has_time_for_joiners()) suggest_join(survivor);
    return;
  }

  // With a rate limit, the run is slow enough for the user to interact with it.
  const std::string url = format_url(survivor);
  const std::string curl = options_.http_cert.empty() ? "curl" : "curl --insecure";
  print_to(stdout, "Look at it:     {} in a browser\n", url);
  suggest_command("Ask a node:", curl, url);
  if (options_.learn.job.table.format == sgd::InputFormat::kText) {
    suggest_command("Classify text:", curl + " -d 'a bird'", url + "/v1/predict");
  }
  suggest_join(survivor);
  if (!is_sync) {
    suggest_command("Kill a node:", as_this_user("kill -9"), std::to_string(nodes_.back().pid));
  }
}

void Suggestions::suggest_election(const std::string& name) const {
  if (!options_.rate) return;
  for (std::size_t i = 0; i + 1 < nodes_.size(); ++i) {
    if (nodes_[i].name == name && !nodes_[i].facts->has_exited) {
      suggest_command("Kill it:", as_this_user("kill -9"), std::to_string(nodes_[i].pid));
    }
  }
}

std::string Suggestions::format_url(const NodeProcess& node) const {
  return fmt::format("{}://127.0.0.1:{}", options_.http_cert.empty() ? "http" : "https",
                     node.facts->http_port.load());
}

bool Suggestions::has_time_for_joiners() const {
  constexpr double kMinSeconds = 10;
  const sgd::JobOptions& job = options_.learn.job;
  const bool may_end_earlier = job.epochs || job.updates || job.min_loss;
  return !may_end_earlier && job.max_time_s >= kMinSeconds;
}

void Suggestions::suggest_join(const NodeProcess& seed) const {
  // The command must work as it is, in any directory. The new node gets its rows from a peer,
  // unless they are divided.
  NodeOptions joiner = options_;
  joiner.learn.job.is_split = false;
  if (!joiner.key_file.empty()) joiner.key_file = std::filesystem::absolute(joiner.key_file);

  std::error_code error;
  const auto program = std::filesystem::read_symlink("/proc/self/exe", error);
  const std::string address = fmt::format("127.0.0.1:{}", seed.facts->gossip_port.load());
  std::string arguments = format_join_arguments(joiner, address);
  if (are_rows_divided_) arguments += " --train " + http::shell_quote(locate_training_data());
  suggest_command("Add a node:",
                  as_this_user(http::shell_quote(error ? "hogwild" : program.string())), arguments);
}

std::string Suggestions::locate_training_data() const {
  const std::string& train = options_.learn.train;
  std::error_code error;
  return sgd::is_bucket_url(train) ? train : std::filesystem::absolute(train, error).string();
}

}  // namespace hogwild::daemon
