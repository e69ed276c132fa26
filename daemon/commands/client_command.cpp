#include <fmt/format.h>
#include <unistd.h>

#include <boost/json.hpp>
#include <chrono>
#include <cstdio>
#include <expected>
#include <optional>
#include <string>

#include "daemon/commands/commands.hpp"
#include "daemon/log/console.hpp"
#include "daemon/log/errors.hpp"
#include "daemon/options/option_table.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/messages.hpp"
#include "daemon/secrets/http_token.hpp"
#include "http/api/text_views.hpp"
#include "http/client/client.hpp"
#include "http/util/json.hpp"

namespace hogwild::daemon {
namespace {

namespace json = boost::json;

/// An error message for the user, and the exit code that goes with it.
struct CommandError {
  std::string text;
  int exit_code = kFailed;
};

/// Converts an HTTP error response to a message, with a hint if authentication failed.
CommandError to_command_error(const ClientOptions& options, const http::ClientResponse& response) {
  std::string text = options.nodes[0].text() + ": " + http::describe_error_response(response);
  if (response.status == 401) {
    text += options.http_token_file.empty()
                ? "; add --http-token-file FILE (the node logs the file's path as "
                  "event=token_generated)"
                : fmt::format("; --http-token-file {} must contain the node's token",
                              options.http_token_file.string());
  }

  const bool is_denied = response.status == 401 || response.status == 403;
  return {std::move(text), is_denied ? kRefused : kFailed};
}

/// An HTTP client for the node `options.nodes[0]`.
struct NodeClient {
  const ClientOptions& options;
  std::optional<std::string> token{};

  /// Sends a GET request, or a POST if `body` is set. Returns the response body.
  [[nodiscard]] std::expected<std::string, CommandError> request(
      std::string target, std::string accept, std::optional<std::string> body = {}) const {
    auto response = http::fetch({.server = options.nodes[0],
                                 .target = std::move(target),
                                 .accept = std::move(accept),
                                 .body = std::move(body),
                                 .token = token,
                                 .is_tls = options.is_tls,
                                 .ca_file = options.ca_file});
    if (!response) return std::unexpected(CommandError{describe_fetch_error(response.error())});
    if (response->status >= 300) return std::unexpected(to_command_error(options, *response));
    return std::move(response->body);
  }

  /// Sends a GET request and decodes the JSON response as a Value.
  template <typename Value>
  [[nodiscard]] std::expected<Value, CommandError> get(std::string target) const {
    const auto body = request(std::move(target), "application/json");
    if (!body) return std::unexpected(body.error());

    const json::value value = http::parse_json(*body);
    if (value.is_object()) return http::from_json<Value>(value);
    return std::unexpected(
        CommandError{options.nodes[0].text() + " responded, but is not a hogwild node"});
  }
};

// ── status and members ──

/// Returns the status or the member list of a node, in the format for standard output.
std::expected<std::string, CommandError> fetch_view(const NodeClient& node, bool is_terminal) {
  const ClientOptions& options = node.options;
  const bool is_status = options.command == kStatusCommand;
  const char* const target = is_status ? "/v1/status" : "/v1/members";
  if (options.format == OutputFormat::kJson) return node.request(target, "application/json");
  if (!is_status || !is_terminal) return node.request(target, "text/plain");

  const auto status = node.get<http::NodeStatus>(target);
  if (!status) return std::unexpected(status.error());
  return http::format_status_summary(*status, options.is_tls ? "https" : "http");
}

// ── stop and leave ──

/// Reads the token that a node on this machine generated. Returns nullopt if the node is remote or
/// the token is not readable; the user must then pass --http-token-file.
std::optional<std::string> find_local_token(const ClientOptions& options) {
  if (!options.nodes[0].is_loopback()) return std::nullopt;
  const auto config = NodeClient{options}.get<http::Config>("/v1/config");
  if (!config) return std::nullopt;

  const json::value& file = http::get_member(config->settings, "http_token_file");
  return file.is_string() ? read_node_token(std::string(file.get_string()), options.nodes[0].port)
                          : std::nullopt;
}

/// Asks `node` to stop its run or to leave, and returns the confirmation for standard output.
std::expected<std::string, CommandError> request_stop_or_leave(const NodeClient& node) {
  const ClientOptions& options = node.options;
  const bool is_stop = options.command == kStopCommand;
  std::string body;
  if (!options.reason.empty()) {
    body = http::format_json_value(json::object{{"reason", options.reason}});
  }

  const auto response =
      node.request(is_stop ? "/v1/stop" : "/v1/leave", "application/json", std::move(body));
  if (!response || options.format == OutputFormat::kJson) return response;

  if (!is_stop) return options.nodes[0].text() + " is leaving its cluster and will exit";
  return "the run is stopping; the nodes will save the model and then exit, unless they were "
         "started with --on-finish serve";
}

/// The states of a node, from the least to the most likely target of a command without an address.
enum class NodeRank { kNoNode, kIdle, kRunIsOver, kAwaitsRun, kRunIsActive };

/// Orders nodes by how likely the user means them: by rank, then by the start time of the run.
using NodePriority = std::pair<NodeRank, std::optional<http::WallTime>>;

NodePriority compute_priority(const http::NodeStatus& status) {
  using enum http::NodeState;
  const http::NodeState state = status.node.state;
  if (state == kTraining || state == kFollowing || state == kFinishing) {
    return {NodeRank::kRunIsActive, {}};
  }
  if (status.cluster.mode == "idle") return {NodeRank::kIdle, status.run.started_at};

  const bool is_over = state == kFinished || state == kFailed;
  return {is_over ? NodeRank::kRunIsOver : NodeRank::kAwaitsRun, status.run.started_at};
}

/// Returns the status of the node at `server`, or nullopt if no hogwild node responds there.
std::optional<http::NodeStatus> probe_node_status(const HostPort& server) {
  constexpr std::chrono::seconds kProbeTimeout{1};  // Another program may never respond.
  const json::value response =
      http::fetch_json({.server = server, .target = "/v1/status"},
                       {.connect_timeout = kProbeTimeout, .request_timeout = kProbeTimeout});

  const bool is_node = http::get_member(http::get_member(response, "node"), "state").is_string();
  if (!is_node) return std::nullopt;
  return http::from_json<http::NodeStatus>(response);
}

}  // namespace

std::string describe_fetch_error(const http::FetchError& error) {
  if (!error.is_node_down) return error.message;

  const char* const cause = error.is_refused
                                ? "no node is listening there"
                                : "this may be a gossip port; HTTP is usually on the next port";
  return fmt::format(
      "{}; {} (use the --http address that the node prints at startup, with https:// if it uses "
      "TLS)",
      error.message, cause);
}

// Probes the default ports of this machine for the node that the user most likely means. A node
// with an active run is chosen immediately. Otherwise, nodes are compared by rank, and then by the
// most recent run.
HostPort find_local_node() {
  constexpr int kMaxProbedNodes = 100;
  HostPort best{"127.0.0.1", kDefaultHttpPort};
  NodePriority best_priority(NodeRank::kNoNode, {});
  std::optional<std::string> best_run;

  for (int i = 0; i < kMaxProbedNodes; ++i) {
    // Each node on a machine takes two adjacent ports, one for gossip and one for HTTP.
    const HostPort server{"127.0.0.1", static_cast<std::uint16_t>(kDefaultHttpPort + 2 * i)};
    const auto status = probe_node_status(server);
    if (!status) continue;

    const NodePriority priority = compute_priority(*status);
    const NodeRank rank = priority.first;
    if (rank == NodeRank::kRunIsActive) return server;

    // The start times on nodes of one run differ by milliseconds, so keep the run's first node.
    const bool is_equivalent = rank == best_priority.first && status->run.id == best_run;
    if (priority > best_priority && !is_equivalent) {
      best = server;
      best_priority = priority;
      best_run = status->run.id;
    }
  }
  return best;
}

// Runs `hogwild status`, `members`, `stop` or `leave`: asks one node, and prints its response.
int run_client(ClientOptions options) {
  if (options.nodes.empty()) options.nodes = {find_local_node()};

  auto token = read_token_option(options.http_token_file);
  if (!token) return report_error(command_name(options.command), token.error(), kUsage);

  // A request that changes the node's state needs its token.
  const bool is_mutation = options.command == kStopCommand || options.command == kLeaveCommand;
  if (is_mutation && !*token) *token = find_local_token(options);

  const NodeClient node{options, std::move(*token)};
  const auto width = terminal_width(STDOUT_FILENO);
  const bool writes_to_terminal = width.has_value();
  auto text = is_mutation ? request_stop_or_leave(node) : fetch_view(node, writes_to_terminal);
  if (!text) {
    return report_error(command_name(options.command), text.error().text, text.error().exit_code);
  }

  // Cut long lines, but keep all lines: a text cannot have more lines than bytes.
  if (writes_to_terminal && !is_mutation && options.format == OutputFormat::kText) {
    text = http::clip_to_screen(*text, *width, /*height=*/text->size());
  }
  print_to(stdout, "{}{}", *text, text->ends_with('\n') ? "" : "\n");
  return kDone;
}

}  // namespace hogwild::daemon
