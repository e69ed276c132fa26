#include <fmt/format.h>
#include <unistd.h>

#include <boost/json.hpp>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <expected>
#include <optional>
#include <string>
#include <thread>

#include "daemon/commands/commands.hpp"
#include "daemon/host/clocks.hpp"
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
using Clock = std::chrono::steady_clock;

/// A watched node that has been silent for so long is given up; one that is gone is at once.
constexpr std::chrono::seconds kLongestSilence{60};

/// Why a question has no result.
struct Failure {
  std::string text;  ///< A sentence.
  int exit_code = kFailed;
  bool is_gone = false;  ///< No node is there.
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
      if (is_gone)
        text +=
            "; no node answers there (give the address of its --http, which it prints at its "
            "start)";
      return std::unexpected(Failure{std::move(text), kFailed, is_gone});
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

// ── Once ──

std::string target_of(Command command) {
  return command == kMembersCommand ? "/v1/members" : "/v1/status";
}

/// What the command shows people of the node now.
std::expected<std::string, Failure> screen(const NodeClient& node, Command command) {
  if (command == kMembersCommand) return node.ask(target_of(command), "text/plain");
  const auto status = node.get<http::NodeStatus>(target_of(command));
  if (!status) return std::unexpected(status.error());
  return http::status_summary(*status, node.options.is_tls ? "https" : "http");
}

int show_once(const NodeClient& node) {
  const Options& options = node.options;
  std::expected<std::string, Failure> text;
  if (options.format == OutputFormat::kJson) {
    text = node.ask(target_of(options.command), "application/json");
  } else if (const auto terminal = terminal_size(STDOUT_FILENO)) {
    text = screen(node, options.command);
    if (text) *text = http::clipped(*text, terminal->columns, text->size());
  } else {
    text = node.ask(target_of(options.command), "text/plain");
  }
  if (!text) return complain(words_of(options.command), text.error().text, text.error().exit_code);
  print_line(*text);
  return kDone;
}

// ── Again and again ──

/// Asks a node again and again. Redraws a terminal, and appends lines to anything else.
class Watch {
 public:
  explicit Watch(const NodeClient& node)
      : node_(node), options_(node.options), terminal_(terminal_size(STDOUT_FILENO)) {}

  int run() {
    const bool is_redrawn = terminal_ && options_.format == OutputFormat::kText;
    if (is_redrawn) {
      say(stdout, "\x1b[2J");
      // The prompt comes below what was drawn.
      static_cast<void>(std::signal(SIGINT, [](int) {
        static_cast<void>(!::write(STDOUT_FILENO, "\n", 1));
        ::_exit(kInterrupted);
      }));
    }
    auto heard = Clock::now();
    for (;; std::this_thread::sleep_for(options_.interval)) {
      const auto shown = is_redrawn ? draw() : append();
      if (std::ferror(stdout) != 0) {
        if (errno == EPIPE) end_of_pipe();
        return complain(words_of(options_.command), "cannot write to standard output", kFailed);
      }
      if (shown) {
        has_answered_ = true;
        heard = Clock::now();
        continue;
      }
      const Failure& failure = shown.error();
      if (has_answered_ && failure.is_gone) return node_has_ended(is_redrawn);
      if (!has_answered_ || Clock::now() - heard > kLongestSilence) {
        return complain(words_of(options_.command), failure.text, failure.exit_code);
      }
      if (is_redrawn) {
        redraw(frame_ + "\n" + failure.text + "; trying again\n", terminal_.value());
      } else {
        complain(words_of(options_.command), failure.text + "; trying again", kDone);
      }
    }
  }

 private:
  std::expected<void, Failure> draw() {
    terminal_ = terminal_size(STDOUT_FILENO).value_or(TerminalSize{});
    auto text = screen(node_, options_.command);
    if (!text) return std::unexpected(text.error());
    frame_ = std::move(*text);
    redraw(frame_, *terminal_);
    return {};
  }

  std::expected<void, Failure> append() {
    if (options_.format == OutputFormat::kJson) {
      const auto body = node_.ask(target_of(options_.command), "application/json");
      if (!body) return std::unexpected(body.error());
      print_line(*body);
    } else if (options_.command == kMembersCommand) {
      const auto list = node_.get<http::MemberList>("/v1/members");
      if (!list) return std::unexpected(list.error());
      say(stdout, "{}", http::changes_text(std::exchange(members_, *list), *list, wall_now()));
    } else {
      const auto status = node_.get<http::NodeStatus>("/v1/status");
      if (!status) return std::unexpected(status.error());
      print_line(http::status_line(*status, wall_now()));
    }
    std::fflush(stdout);
    return {};
  }

  [[nodiscard]] int node_has_ended(bool is_redrawn) const {
    if (is_redrawn) say(stdout, "\n");
    std::fflush(stdout);
    say(stderr, "hogwild {}: {} has ended\n", words_of(options_.command), options_.nodes[0].text());
    return kDone;
  }

  const NodeClient& node_;
  const Options& options_;
  std::optional<TerminalSize> terminal_;
  std::string frame_;
  http::MemberList members_;  ///< of the last answer
  bool has_answered_ = false;
};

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
  if (is_change) return act(node);
  return options.watch ? Watch(node).run() : show_once(node);
}

}  // namespace hogwild::daemon
