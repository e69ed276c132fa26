#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <boost/json.hpp>
#include <chrono>
#include <cstdio>
#include <map>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "daemon/commands/commands.hpp"
#include "daemon/host/clocks.hpp"
#include "daemon/host/console.hpp"
#include "daemon/host/exit_code.hpp"
#include "daemon/host/messages.hpp"
#include "daemon/report/measures_report.hpp"
#include "http/client.hpp"
#include "http/client_text.hpp"
#include "http/events.hpp"
#include "http/json_text.hpp"
#include "sgd/model/main_effects.hpp"

namespace hogwild::daemon {
namespace {

namespace json = boost::json;
using http::number;
using http::part;
using http::word;

/// A node sends its status once per second.
constexpr std::chrono::seconds kLongestSilence{5};
/// How long all nodes may be out of reach, but not gone.
constexpr std::chrono::seconds kLongestAbsence{60};

// ── What is shown ──

std::string nodes_of(const json::value& status, http::JsonKeys keys) {
  return plural(static_cast<std::uint64_t>(number(status, keys).value_or(0)), "node");
}

void show_measures(const json::value& result) {
  const auto balanced = number(result, {"balanced_accuracy"});
  if (!balanced) return;
  const auto area = number(result, {"roc_auc"});
  say(stdout,
      "measures   balanced accuracy {}{}\nbaseline   {} by always predicting the largest class\n",
      http::percent(result, {"balanced_accuracy"}),
      area ? ", ROC AUC " + http::decimals(area, 4) : "",
      http::percent(result, {"majority_accuracy"}));
}

/// Members confirm that they hold the same model, bit for bit, before a run is over.
void show_holders(const json::value& status) {
  const std::string nodes = nodes_of(status, {"result", "nodes"});
  std::string unreached;
  for (const auto& name : http::elements(status, {"result", "unreached"})) {
    unreached += (unreached.empty() ? "; not reached: " : ", ") + word(name, {});
  }
  say(stdout, "digest     {}, model {}{}{}\n", word(status, {"replica", "state_digest"}),
      nodes == "1 node"   ? "on "
      : unreached.empty() ? "identical on all "
                          : "identical on ",
      nodes, unreached);
}

/// `from` is the node that reports it, `seconds` the time that training took.
void show_result(const HostPort& from, const json::value& status, const json::value& report,
                 std::optional<double> seconds) {
  const std::string objective = http::decimals(status, {"result", "objective"}, 5);
  if (part(status, {"training", "test_loss"}).is_null()) {
    say(stdout, "\n{:11}{}   (objective {})\n", http::measure_of(word(status, {"run", "loss"})),
        http::kNoTestData, objective);
  } else if (const auto rmse = number(status, {"result", "rmse"})) {
    say(stdout, "\nRMSE       {}   (MAE {}, R2 {}, always predicting the mean {}, objective {})\n",
        http::rounded_text(*rmse), http::rounded_text(number(status, {"result", "mae"})),
        http::decimals(status, {"result", "r2"}, 4),
        http::rounded_text(number(status, {"result", "mean_rmse"})), objective);
  } else {
    say(stdout, "\naccuracy   {}   (test loss {}, objective {})\n",
        http::percent(status, {"training", "test_accuracy"}),
        http::decimals(status, {"training", "test_loss"}, 5), objective);
  }
  show_measures(part(status, {"result"}));
  if (part(status, {"result", "advice"}).is_string()) {
    say(stdout, "advice     {}\n", word(status, {"result", "advice"}));
  }
  say(stdout, "updates    {} = {} epochs in {} s, stop reason: {}\n",
      word(status, {"training", "updates_total"}), http::decimals(status, {"training", "epoch"}, 2),
      http::decimals(seconds, 3), word(status, {"training", "stop_reason"}));
  show_holders(status);
  if (part(report, {"directory"}).is_string()) {
    say(stdout, "files      {}{}\n", word(report, {"directory"}),
        from.is_loopback() ? "" : " on " + word(status, {"node", "name"}));
  }
  std::vector<sgd::MainEffect> effects;
  for (const auto& effect : http::elements(report, {"effects"})) {
    effects.push_back({.name = word(effect, {"name"}),
                       .label = word(effect, {"label"}),
                       .effect = number(effect, {"effect"}).value_or(0)});
  }
  const auto accuracy = number(status, {"training", "test_accuracy"});
  const auto majority = number(status, {"result", "majority_accuracy"});
  const auto r2 = number(status, {"result", "r2"});
  say(stdout, "{}",
      sgd::effects_text(effects, r2                     ? 1 - *r2
                                 : accuracy && majority ? (1 - *accuracy) / (1 - *majority)
                                                        : 1));
  for (const auto& file : http::elements(report, {"files"})) {
    if (!part(file, {"link"}).is_string()) continue;
    say(stdout, "link       {}  {}\n", word(file, {"name"}), word(file, {"link"}));
  }
}

/// Where a member's HTTP endpoint can be reached from here; nothing if it listens only on the
/// loopback address of another machine.
std::optional<HostPort> address_of(const json::value& member) {
  auto http = http::parse_destination(word(member, {"http"}));
  const auto gossip = http::parse_destination(word(member, {"gossip"}));
  if (!http || !gossip) return std::nullopt;
  if (http->is_any_address()) http->host = gossip->host;
  if (http->is_loopback() && !gossip->is_loopback()) return std::nullopt;
  return *http;
}

std::string first_line(const std::string& text) { return text.substr(0, text.find('\n')); }

/// What a terminal shows below the table while a node has that status.
std::string live_text(const json::value& status) {
  if (part(status, {"node", "waiting_for"}).is_string()) {
    return word(status, {"node", "name"}) + " waits for " + word(status, {"node", "waiting_for"});
  }
  std::string text = word(status, {"node", "state"});
  if (const auto epoch = number(status, {"training", "epoch"})) {
    text += "  epoch " + http::decimals(epoch, 2);
  }
  if (const auto rate = number(status, {"training", "updates_per_second"}); rate > 0) {
    text += "  " + http::short_number(*rate) + "/s";
  }
  text += "  " + nodes_of(status, {"cluster", "members", "alive"});
  if (const auto eta = number(status, {"training", "eta_seconds"})) {
    text += "  " + http::short_duration(*eta) + " left";
  }
  return text;
}

// ── Following ──

/// Shows each event of a run once, whichever of its nodes reports it.
class RunWatch {
 public:
  explicit RunWatch(const Options& options) : options_(options), nodes_(options.nodes) {
    if (nodes_.empty()) nodes_.push_back(find_node());
  }

  int run() {
    for (auto heard = Clock::now();;) {
      bool is_anybody_there = false;
      std::string reason;
      for (std::size_t i = 0; i < nodes_.size(); ++i) {  // a node names others
        has_answered_ = false;
        const http::FetchFailure failure = follow(HostPort(nodes_[i]));
        if (has_ended_) return kDone;
        if (has_answered_) heard = Clock::now();
        is_anybody_there = is_anybody_there || has_answered_ || !failure.is_gone;
        reason = failure.text;
      }
      const bool is_lost = !is_anybody_there || Clock::now() - heard > kLongestAbsence;
      if (!live_.empty() && is_lost) say(stdout, "\n");
      if (members_.empty()) return complain("watch", reason, kFailed);
      if (is_lost) {
        return complain("watch", "no node of the run can be reached any more: " + reason, kFailed);
      }
      std::this_thread::sleep_for(std::chrono::milliseconds(200));
    }
  }

 private:
  using Clock = std::chrono::steady_clock;

  [[nodiscard]] http::ClientRequest request(const HostPort& node, std::string target) const {
    return {.server = node,
            .target = std::move(target),
            .is_tls = options_.is_tls,
            .authorities = options_.ca_file};
  }

  [[nodiscard]] json::value ask(const HostPort& node, std::string target) const {
    return http::fetch_json(request(node, std::move(target)), {.exchange = kLongestSilence});
  }

  /// Follows a node until the run is over or the node stops answering. Returns the reason.
  http::FetchFailure follow(const HostPort& node) {
    http::EventReader events;
    const auto handle = [&](std::string_view type, std::string_view data) {
      const json::value event = http::parse_json(data);
      if (event.is_null() || has_ended_) return;
      // From level 2 on, the log scrolls through the terminal, and there is no live line.
      const auto size = options_.log.level < 2 ? terminal_size(STDOUT_FILENO) : std::nullopt;
      if (size) say(stdout, "\r\x1b[K");
      if (!std::exchange(has_answered_, true)) catch_up(node);
      if (size && type == "status") live_ = live_text(event);
      if (type == "evaluation" && live_.contains(" waits for ")) live_ = "training";
      show_event(node, type, event);
      if (size && !has_ended_) {
        say(stdout, "{}", first_line(http::clipped(live_, size->columns - 1, 1)));
      }
      if (std::fflush(stdout) != 0) end_of_pipe();
    };
    auto wanted = request(node, "/v1/events");
    wanted.accept = "text/event-stream";
    const auto answer = http::fetch(
        wanted, {.exchange = kLongestSilence},
        [&](std::string_view piece) { return events.read(piece, handle) && !has_ended_; });
    if (!answer) return answer.error();
    if (answer->status != 200) return {node.text() + ": " + http::problem_detail(*answer)};
    return {node.text() + " has ended", true};
  }

  /// What happened before this node was followed.
  void catch_up(const HostPort& node) {
    const bool is_first = members_.empty();
    const json::value members = ask(node, "/v1/members");
    for (const auto& member : http::elements(members, {"members"})) {
      show_member(member, !is_first);
    }
    const json::value history = ask(node, "/v1/training/history");
    if (is_first) show_old_run(ask(node, "/v1/status"), http::elements(history, {"points"}));
    for (const auto& row : http::elements(history, {"points"})) show_row(node, row);
  }

  /// Nodes that serve their result may be forgotten ones, of another run than the user means.
  void show_old_run(const json::value& status, const json::array& rows) const {
    if (word(status, {"node", "state"}) != "finished" || rows.empty()) return;
    const double ago = http::age_of(part(status, {"run", "started_at"}), wall_now()).value_or(0) -
                       number(rows.back(), {"t_seconds"}).value_or(0);
    const std::chrono::duration<double> watched = Clock::now() - started_;
    if (ago < watched.count() + 1) return;
    say(stdout,
        "This run ended {} ago; its nodes serve the result until hogwild leave HOST:PORT ends "
        "them\n\n",
        http::short_duration(ago));
  }

  void show_event(const HostPort& node, std::string_view type, const json::value& event) {
    if (type == "evaluation") return show_row(node, event);
    if (type == "member") return show_member(event, true);
    if (type == "finished") return show_end(node, part(event, {"status"}), part(event, {"report"}));
    if (type != "status") return;
    has_run_ = part(event, {"run", "id"}).is_string();
    if (word(event, {"node", "state"}) == "finished") {
      const json::value report = ask(node, "/v1/report");
      if (part(report, {"complete"}) == json::value(true)) show_end(node, event, report);
      return;
    }
    if (!live_.empty()) return;
    // Shows a wait only if two statuses in a row have it.
    const std::string waits = word(event, {"node", "waiting_for"});
    const bool lasts = waits == std::exchange(waits_, waits);
    if (!lasts || waits == "-" || waits == shown_waits_) return;
    shown_waits_ = waits;
    say(stdout, "{} waits for {}\n", word(event, {"node", "name"}), waits);
  }

  void show_row(const HostPort& node, const json::value& row) {
    const double updates = number(row, {"updates"}).value_or(0);
    if (updates <= shown_updates_) return;
    const bool is_first = shown_updates_ == 0;
    const bool is_numeric =
        number(row, {"test_rmse"}) ||
        (is_first && !number(row, {"test_loss"}) &&
         http::measure_of(word(ask(node, "/v1/status"), {"run", "loss"})) == "RMSE");
    if (options_.log.level > 0) say(stdout, "{}", evaluation_text(row, is_numeric, is_first));
    shown_updates_ = updates;
    seconds_ = number(row, {"t_seconds"});
  }

  void show_member(const json::value& member, bool is_news) {
    const std::string state = word(member, {"state"});
    const bool is_live = state == "alive" || state == "suspect";
    const auto address = address_of(member);
    if (is_live && address && std::ranges::find(nodes_, *address) == nodes_.end()) {
      nodes_.push_back(*address);
    }
    const auto [known, is_new] = members_.try_emplace(word(member, {"id"}), is_live);
    const bool was_live = std::exchange(known->second, is_live);
    if (!is_news || options_.log.level == 0 || (was_live == is_live && !is_new)) return;
    if (is_live && !has_run_) return;  // all join before it begins
    const auto live = std::ranges::count_if(members_, [](const auto& each) { return each.second; });
    say(stdout, "{} {}; {} {}\n", word(member, {"name"}),
        is_live           ? (is_new ? "joined" : "is back")
        : state == "dead" ? "died"
                          : "left",
        plural(static_cast<std::uint64_t>(live), "node"),
        is_live     ? "now"
        : live == 1 ? "goes on"
                    : "go on");
  }

  void show_end(const HostPort& node, const json::value& status, const json::value& report) {
    show_result(node, status, report, seconds_);
    has_ended_ = true;
  }

  const Options& options_;
  const Clock::time_point started_ = Clock::now();
  std::vector<HostPort> nodes_;          ///< to be followed, in this order
  std::map<std::string, bool> members_;  ///< whether they live, by id
  bool has_run_ = false;
  bool has_answered_ = false;  ///< the node that is followed
  bool has_ended_ = false;
  double shown_updates_ = 0;
  std::optional<double> seconds_;  ///< of training, by the last row
  std::string live_;               ///< the line below the table
  std::string waits_;
  std::string shown_waits_;
};

}  // namespace

int run_watch(const Options& options) { return RunWatch(options).run(); }

int watch_own_nodes(Options options, std::vector<HostPort> nodes) {
  options.nodes = std::move(nodes);
  options.is_tls = !options.http_cert.empty();
  options.ca_file = options.http_cert;
  return run_watch(options);
}

}  // namespace hogwild::daemon
