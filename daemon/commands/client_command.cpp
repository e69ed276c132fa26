#include <fmt/format.h>
#include <unistd.h>

#include <boost/json.hpp>
#include <chrono>
#include <cstdio>
#include <expected>
#include <optional>
#include <string>

#include "daemon/commands/commands.hpp"
#include "daemon/host/console.hpp"
#include "daemon/host/exit_code.hpp"
#include "daemon/host/http_token.hpp"
#include "daemon/host/messages.hpp"
#include "daemon/options/option_table.hpp"
#include "http/client.hpp"
#include "http/json.hpp"
#include "http/status_text.hpp"

namespace hogwild::daemon {
namespace {

namespace json = boost::json;

/// Why a question has no result.
struct Failure {
  std::string text;  ///< A sentence.
  int exit_code = kFailed;
};

/// What a refusal means, and what can be done about it.
Failure refusal(const Options& options, const http::ClientResponse& response) {
  std::string text = options.nodes[0].text() + ": " + http::problem_detail(response);
  if (response.status == 401) {
    text += options.http_token_file.empty()
                ? "; add --http-token-file FILE (event=token_made in the node's log has its path)"
                : fmt::format("; --http-token-file {} must contain the token of the node",
                              options.http_token_file.string());
  }
  const bool is_denied = response.status == 401 || response.status == 403;
  return {std::move(text), is_denied ? kRefused : kFailed};
}

/// Requests to one node.
struct NodeClient {
  const Options& options;
  std::optional<std::string> token{};

  /// Returns the body of the answer. With `body` the request is a POST.
  [[nodiscard]] std::expected<std::string, Failure> ask(
      std::string target, std::string accept, std::optional<std::string> body = {}) const {
    auto answer = http::fetch({.server = options.nodes[0],
                               .target = std::move(target),
                               .accept = std::move(accept),
                               .body = std::move(body),
                               .token = token,
                               .is_tls = options.is_tls,
                               .authorities = options.ca_file});
    if (!answer) {
      auto [text, is_gone] = answer.error();
      if (is_gone) text += kNoNodeHint;
      return std::unexpected(Failure{std::move(text)});
    }
    if (answer->status >= 300) return std::unexpected(refusal(options, *answer));
    return std::move(answer->body);
  }

  template <typename Value>
  [[nodiscard]] std::expected<Value, Failure> get(std::string target) const {
    const auto body = ask(std::move(target), "application/json");
    if (!body) return std::unexpected(body.error());
    const json::value value = http::parse_json(*body);
    if (value.is_object()) return http::from_json<Value>(value);
    return std::unexpected(
        Failure{options.nodes[0].text() + " answers, but not as a hogwild node"});
  }
};

void print_line(std::string_view text) {
  say(stdout, "{}", text);
  if (!text.ends_with('\n')) say(stdout, "\n");
}

// ── What shows something ──

/// Returns the status or the member list of a node, in the format for standard output.
std::expected<std::string, Failure> fetch_view(const NodeClient& node, bool is_terminal) {
  const Options& options = node.options;
  const bool is_status = options.command == kStatusCommand;
  const char* const target = is_status ? "/v1/status" : "/v1/members";
  if (options.format == OutputFormat::kJson) return node.ask(target, "application/json");
  if (!is_status || !is_terminal) return node.ask(target, "text/plain");
  const auto status = node.get<http::NodeStatus>(target);
  if (!status) return std::unexpected(status.error());
  return http::status_summary(*status, options.is_tls ? "https" : "http");
}

/// Runs `status` or `members`. On a terminal, text is clipped to the terminal's width.
int print_view(const NodeClient& node) {
  const Options& options = node.options;
  const auto terminal = terminal_size(STDOUT_FILENO);
  const auto text = fetch_view(node, terminal.has_value());
  if (!text) return complain(words_of(options.command), text.error().text, text.error().exit_code);
  const bool should_clip = terminal && options.format == OutputFormat::kText;
  print_line(should_clip ? http::clipped(*text, terminal->columns, text->size()) : *text);
  return kDone;
}

// ── What changes something ──

/// The token that a node on this machine has made for this user. Nothing: --http-token-file must
/// name it.
std::optional<std::string> token_of_node(const Options& options) {
  if (!options.nodes[0].is_loopback()) return std::nullopt;
  const auto config = NodeClient{options}.get<http::Config>("/v1/config");
  if (!config) return std::nullopt;
  const json::value& file = http::part(config->settings, "http-token-file");
  return file.is_string() ? own_token(std::string(file.get_string()), options.nodes[0].port)
                          : std::nullopt;
}

int act(const NodeClient& node) {
  const Options& options = node.options;
  const bool is_stop = options.command == kStopCommand;
  std::string body;
  if (!options.reason.empty()) body = http::json_text(json::object{{"reason", options.reason}});
  const auto answer =
      node.ask(is_stop ? "/v1/stop" : "/v1/leave", "application/json", std::move(body));
  if (!answer)
    return complain(words_of(options.command), answer.error().text, answer.error().exit_code);
  if (options.format == OutputFormat::kJson) {
    print_line(*answer);
  } else if (is_stop) {
    print_line("the run ends: its nodes write the result, and exit unless they serve it");
  } else {
    print_line(options.nodes[0].text() + " leaves its cluster and exits");
  }
  return kDone;
}

/// How likely a node is meant: by what it does, then by the start of its run.
using Rank = std::pair<int, std::optional<http::WallTime>>;
constexpr int kUnderWay = 3;

Rank rank_of(const http::NodeStatus& status) {
  using enum http::NodeState;
  const http::NodeState state = status.node.state;
  if (state == kTraining || state == kFollowing || state == kFinishing) return {kUnderWay, {}};
  const bool is_over = state == kFinished || state == kFailed;
  return {status.cluster.mode == "idle" ? 0 : is_over ? 1 : 2, status.run.started_at};
}

}  // namespace

HostPort find_node() {
  constexpr int kMostNodes = 100;            // of `hogwild local`, which use every second port
  constexpr std::chrono::seconds kLimit{1};  // Another program may never answer.
  http::ClientRequest request{{"127.0.0.1", kDefaultHttpPort}, "/v1/status"};
  HostPort best = request.server;
  Rank best_rank(-1, {});
  std::optional<std::string> best_run;
  for (int i = 0; i < kMostNodes && best_rank.first != kUnderWay; ++i, request.server.port += 2) {
    const json::value answer = http::fetch_json(request, {.connect = kLimit, .exchange = kLimit});
    if (!http::part(http::part(answer, "node"), "state").is_string()) continue;
    const auto status = http::from_json<http::NodeStatus>(answer);
    const Rank rank = rank_of(status);
    // Nodes of one run differ by milliseconds in when it began.
    if (rank <= best_rank || (rank.first == best_rank.first && status.run.id == best_run)) continue;
    best = request.server;
    best_rank = rank;
    best_run = status.run.id;
  }
  return best;
}

int run_client(Options options) {
  if (options.nodes.empty()) options.nodes = {find_node()};
  std::optional<std::string> token;
  if (!options.http_token_file.empty()) {
    token = read_token(options.http_token_file);
    if (!token) {
      return complain(words_of(options.command),
                      fmt::format("--http-token-file {}: cannot read a token from its first line",
                                  options.http_token_file.string()),
                      kUsage);
    }
  }
  const bool is_change = options.command == kStopCommand || options.command == kLeaveCommand;
  if (is_change && !token) token = token_of_node(options);
  const NodeClient node{options, std::move(token)};
  return is_change ? act(node) : print_view(node);
}

}  // namespace hogwild::daemon
