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
      if (is_gone) text += kNoNodeHint;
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

// ── What shows something ──

/// Shows `text` in place of what the terminal showed, cut to its size.
void redraw(std::string_view text, TerminalSize size) {
  // Erasing line by line does not flicker.
  std::string out = "\x1b[H";
  for (const char c : http::clipped(text, size.columns, size.rows - 1)) {
    if (c == '\n') out += "\x1b[K";
    out += c;
  }
  out += "\x1b[J";
  say(stdout, "{}", out);
  std::fflush(stdout);
}

/// Shows the status or the members of a node. With --watch it redraws a terminal, and appends lines
/// to anything else.
class NodeView {
 public:
  explicit NodeView(const NodeClient& node) : node_(node), options_(node.options) {}

  int show_once() {
    const auto text = next_text();
    if (!text) return fail(text.error());
    print_line(is_screen_ ? http::clipped(*text, size().columns, text->size()) : *text);
    return kDone;
  }

  int watch() {
    if (is_screen_) {
      say(stdout, "\x1b[2J");
      // The prompt comes below what was drawn.
      static_cast<void>(std::signal(SIGINT, [](int) {
        static_cast<void>(!::write(STDOUT_FILENO, "\n", 1));
        ::_exit(kInterrupted);
      }));
    }
    std::optional<Clock::time_point> heard;
    for (std::string frame;; std::this_thread::sleep_for(options_.interval)) {
      const auto text = next_text();
      if (text) {
        heard = Clock::now();
        frame = *text;
        is_screen_ ? redraw(frame, size()) : say(stdout, "{}", frame);
      } else if (heard && text.error().is_gone) {
        return node_has_ended();
      } else if (!heard || Clock::now() - *heard > kLongestSilence) {
        return fail(text.error());
      } else if (is_screen_) {
        redraw(frame + "\n" + text.error().text + "; trying again\n", size());
      } else {
        fail({text.error().text + "; trying again", kDone});
      }
      if (std::fflush(stdout) == 0 && std::ferror(stdout) == 0) continue;
      if (errno == EPIPE) end_of_pipe();
      return fail({"cannot write to standard output"});
    }
  }

 private:
  static TerminalSize size() { return terminal_size(STDOUT_FILENO).value_or(TerminalSize()); }

  /// Whole lines.
  std::expected<std::string, Failure> next_text() {
    const bool is_status = options_.command == kStatusCommand;
    const char* const target = is_status ? "/v1/status" : "/v1/members";
    if (options_.format == OutputFormat::kJson) return node_.ask(target, "application/json");
    if (is_status && (is_screen_ || options_.watch)) {
      const auto status = node_.get<http::NodeStatus>(target);
      if (!status) return std::unexpected(status.error());
      return is_screen_ ? http::status_summary(*status, options_.is_tls ? "https" : "http")
                        : http::status_line(*status, wall_now()) + '\n';
    }
    if (is_screen_ || !options_.watch) return node_.ask(target, "text/plain");
    const auto list = node_.get<http::MemberList>(target);
    if (!list) return std::unexpected(list.error());
    return http::changes_text(std::exchange(members_, *list), *list, wall_now());
  }

  int fail(const Failure& failure) const {
    return complain(words_of(options_.command), failure.text, failure.exit_code);
  }

  [[nodiscard]] int node_has_ended() const {
    if (is_screen_) say(stdout, "\n");
    std::fflush(stdout);
    say(stderr, "hogwild {}: {} has ended\n", words_of(options_.command), options_.nodes[0].text());
    return kDone;
  }

  const NodeClient& node_;
  const Options& options_;
  const bool is_screen_ = options_.format == OutputFormat::kText && terminal_size(STDOUT_FILENO);
  http::MemberList members_;  ///< of the last answer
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
  return options.watch ? NodeView(node).watch() : NodeView(node).show_once();
}

}  // namespace hogwild::daemon
