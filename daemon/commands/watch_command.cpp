#include <fmt/format.h>
#include <fmt/ranges.h>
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
#include "http/events.hpp"
#include "http/json.hpp"
#include "http/status_text.hpp"
#include "sgd/model/main_effects.hpp"

namespace hogwild::daemon {
namespace {

namespace json = boost::json;
using http::decimals;
using http::from_json;
using http::percent_text;
using http::word;

/// A node sends its status once per second.
constexpr std::chrono::seconds kLongestWithoutEvent{5};
/// How long all nodes may be out of reach, but not gone.
constexpr std::chrono::seconds kLongestAbsence{60};

// ── What is shown ──

/// The figures that the model is judged by.
void show_quality(const http::NodeStatus& status, const http::ResultInfo& result) {
  const http::TrainingInfo& training = status.training;
  const std::string objective = decimals(result.objective, 5);
  if (!training.test_loss) {
    say(stdout, "\n{:11}{}   (objective {})\n", http::measure_of(word(status.run.loss)),
        http::kNoTestData, objective);
  } else if (result.rmse) {
    say(stdout, "\nRMSE       {}   (MAE {}, R2 {}, always predicting the mean {}, objective {})\n",
        highlighted(word(result.rmse)), word(result.mae), decimals(result.r2, 4),
        word(result.mean_rmse), objective);
  } else {
    say(stdout, "\naccuracy   {}   (test loss {}, objective {})\n",
        highlighted(percent_text(training.test_accuracy)), decimals(training.test_loss, 5),
        objective);
  }
  if (result.balanced_accuracy) {
    say(stdout, "measures   balanced accuracy {}{}\n", percent_text(result.balanced_accuracy),
        result.roc_auc ? ", ROC AUC " + decimals(result.roc_auc, 4) : "");
    say(stdout, "baseline   {} by always predicting the largest class\n",
        percent_text(result.majority_accuracy));
  }
  if (result.advice)
    say(stdout, "{:11}{}\n", result.diverged ? "FAILED" : "advice", *result.advice);
}

/// `from` is the node that reports it, `seconds` the time that training took.
void show_result(const HostPort& from, const http::Finished& end, std::optional<double> seconds) {
  const auto& [status, report] = end;
  const http::TrainingInfo& training = status.training;
  const auto result = status.result.value_or(http::ResultInfo());
  show_quality(status, result);
  say(stdout, "updates    {} = {} epochs in {} s, stop reason: {}\n", word(training.updates_total),
      decimals(training.epoch, 2), decimals(seconds, 3), word(training.stop_reason));
  // Members confirm that they hold the same model, bit for bit, before a run is over.
  const bool is_whole = result.unreached.empty();
  say(stdout, "digest     {}, model {} {}{}{}\n", word(status.replica.state_digest),
      result.nodes == 1 ? "on"
      : is_whole        ? "identical on all"
                        : "identical on",
      plural(result.nodes, "node"),
      is_whole ? "" : "; not reached: ", fmt::join(result.unreached, ", "));
  if (report.directory) {
    say(stdout, "files      {}{}\n", *report.directory,
        from.is_loopback() ? "" : " on " + status.node.name);
  }
  std::vector<sgd::MainEffect> effects;
  for (const auto& [name, label, effect] : report.effects) effects.push_back({name, label, effect});
  const double errors_left = result.r2 ? 1 - *result.r2
                             : training.test_accuracy && result.majority_accuracy
                                 ? (1 - *training.test_accuracy) / (1 - *result.majority_accuracy)
                                 : 1;
  say(stdout, "{}", sgd::effects_text(effects, errors_left));
}

/// Prints the links of the uploaded files. If the upload failed, prints why, and `statistics`.
void show_upload(const http::ReportStatus& report, std::string_view statistics) {
  for (const http::ReportFile& file : report.files) {
    if (file.link) say(stdout, "link       {}  {}\n", file.name, *file.link);
  }
  if (!report.upload || !report.upload->error) return;
  say(stdout, "\nThe upload to {} failed ({}); the report is in {}/report.html.\n{}",
      report.upload->url, http::printable(*report.upload->error), report.directory.value_or("."),
      statistics);
}

/// Where a member's HTTP endpoint can be reached from here; nothing if it listens only on the
/// loopback address of another machine.
std::optional<HostPort> address_of(const http::MemberStatus& member) {
  auto http = http::parse_destination(member.http.value_or(""));
  const auto gossip = http::parse_destination(member.gossip);
  if (!http || !gossip) return std::nullopt;
  if (http->is_any_address()) http->host = gossip->host;
  if (http->is_loopback() && !gossip->is_loopback()) return std::nullopt;
  return *http;
}

std::string first_line(const std::string& text) { return text.substr(0, text.find('\n')); }

/// What a terminal shows below the table while a node has that status.
std::string live_text(const http::NodeStatus& status) {
  if (status.node.waiting_for) return status.node.name + " waits for " + *status.node.waiting_for;
  const http::TrainingInfo& training = status.training;
  std::string text = word(status.node.state);
  if (training.epoch) text += "  epoch " + decimals(training.epoch, 2);
  if (training.updates_per_second > 0)
    text += "  " + http::short_number(*training.updates_per_second) + "/s";
  text += "  " + plural(status.cluster.members.alive, "node");
  if (training.eta_seconds) text += "  " + http::short_duration(*training.eta_seconds) + " left";
  return text;
}

// ── Following ──

/// Shows each event of a run once, whichever of its nodes reports it.
class RunWatch {
 public:
  RunWatch(const Options& options, std::vector<HostPort> nodes)
      : options_(options), nodes_(std::move(nodes)) {
    if (nodes_.empty()) nodes_.push_back(find_node());
  }

  int run() {
    for (auto heard = Clock::now();;) {
      bool is_anybody_there = false;
      std::string reason;
      for (std::size_t i = 0; i < nodes_.size(); ++i) {  // a node names others
        has_answered_ = false;
        const http::FetchFailure failure = follow(HostPort(nodes_[i]));
        if (has_ended_) return exit_code_;
        if (has_answered_) heard = Clock::now();
        is_anybody_there = is_anybody_there || has_answered_ || !failure.is_gone;
        reason = failure.text;
      }
      const bool is_lost = !is_anybody_there || Clock::now() - heard > kLongestAbsence;
      if (is_lost && has_result_) return exit_code_;  // only the links are missing
      if (!live_.empty() && is_lost) say(stdout, "\n");
      if (members_.empty()) {
        const bool needs_hint = !is_anybody_there && options_.command == kWatchCommand;
        return complain("watch", reason + (needs_hint ? kNoNodeHint : ""), kFailed);
      }
      if (is_lost) {
        return complain("watch", "no node of the run can be reached any more: " + reason, kFailed);
      }
      std::this_thread::sleep_for(std::chrono::milliseconds(200));
    }
  }

 private:
  using Clock = std::chrono::steady_clock;

  /// Members know each other by addresses, which certificates often lack. If the user has chosen
  /// the authority, its signature is enough for nodes that the user did not name.
  [[nodiscard]] http::ClientRequest request(const HostPort& node, std::string target) const {
    return {
        .server = node,
        .target = std::move(target),
        .is_tls = options_.is_tls,
        .authorities = options_.ca_file,
        .checks_name = options_.ca_file.empty() || std::ranges::count(options_.nodes, node) > 0};
  }

  template <typename Value>
  [[nodiscard]] Value ask(const HostPort& node, const char* target) const {
    return from_json<Value>(
        http::fetch_json(request(node, target), {.exchange = kLongestWithoutEvent}));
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
      if (size && type == "status" && !has_result_) {
        const auto status = from_json<http::NodeStatus>(event);
        live_ = live_text(status);
        is_waiting_ = status.node.wait_reason.has_value();
      }
      if (type == "evaluation" && std::exchange(is_waiting_, false)) live_ = "training";
      show_event(node, type, event);
      if (size && !has_ended_) {
        say(stdout, "{}", first_line(http::clipped(live_, size->columns - 1, 1)));
      }
      if (std::fflush(stdout) != 0) end_of_pipe();
    };
    auto wanted = request(node, "/v1/events");
    wanted.accept = "text/event-stream";
    const auto answer = http::fetch(
        wanted, {.exchange = kLongestWithoutEvent},
        [&](std::string_view piece) { return events.read(piece, handle) && !has_ended_; });
    if (!answer) return answer.error();
    if (answer->status != 200) return {node.text() + ": " + http::problem_detail(*answer)};
    return {node.text() + " has ended", true};
  }

  /// What happened before this node was followed.
  void catch_up(const HostPort& node) {
    const bool is_first = members_.empty();
    for (const auto& member : ask<http::MemberList>(node, "/v1/members").members) {
      show_member(member, !is_first);
    }
    const auto rows = ask<http::History>(node, "/v1/training/history").points;
    if (is_first && !rows.empty())
      show_old_run(ask<http::NodeStatus>(node, "/v1/status"), rows.back());
    for (const auto& row : rows) show_row(node, row);
  }

  /// Nodes that serve their result may be forgotten ones, of another run than the user means.
  void show_old_run(const http::NodeStatus& status, const http::HistoryRow& last) const {
    if (status.node.state != http::NodeState::kFinished || !status.run.started_at) return;
    using Seconds = std::chrono::duration<double>;
    const double ago = Seconds(wall_now() - *status.run.started_at).count() - last.t_seconds;
    if (ago < Seconds(Clock::now() - started_).count() + 1) return;
    say(stdout,
        "This run ended {} ago; its nodes serve the result until hogwild leave HOST:PORT ends "
        "them\n\n",
        http::short_duration(ago));
  }

  void show_event(const HostPort& node, std::string_view type, const json::value& event) {
    if (type == "evaluation") show_row(node, from_json<http::HistoryRow>(event));
    if (type == "member") show_member(from_json<http::MemberStatus>(event), true);
    if (type == "uploading" || type == "finished") show_end(node, from_json<http::Finished>(event));
    if (type == "status") show_status(node, from_json<http::NodeStatus>(event));
  }

  void show_status(const HostPort& node, const http::NodeStatus& status) {
    has_run_ = status.run.id.has_value();
    if (status.result) {
      const auto report = ask<http::ReportStatus>(node, "/v1/report");
      if (report.complete || report.upload) show_end(node, {status, report});
      return;
    }
    if (!live_.empty()) return;
    // Shows a wait only if two statuses in a row have it.
    const auto& waits = status.node.waiting_for;
    const bool lasts = waits == std::exchange(waits_, waits);
    if (!lasts || !waits || waits == std::exchange(shown_waits_, *waits)) return;
    say(stdout, "{}\n", live_text(status));
  }

  void show_row(const HostPort& node, const http::HistoryRow& row) {
    if (row.updates <= shown_updates_) return;
    const bool is_first = shown_updates_ == 0;
    const bool is_numeric =
        row.test_rmse ||
        (is_first && !row.test_loss &&
         http::measure_of(word(ask<http::NodeStatus>(node, "/v1/status").run.loss)) == "RMSE");
    const std::string line = evaluation_text(row, is_numeric, is_first);
    if (options_.log.level > 0) say(stdout, "{}", line);
    // At level 0 the table is not printed, and from level 2 on, log lines tear it apart.
    if (options_.log.level != 1) unseen_table_ += line;
    shown_updates_ = row.updates;
    seconds_ = row.t_seconds;
  }

  void show_member(const http::MemberStatus& member, bool is_news) {
    using enum http::MemberState;
    const bool is_live = member.state == kAlive || member.state == kSuspect;
    const auto address = address_of(member);
    if (is_live && address && std::ranges::find(nodes_, *address) == nodes_.end()) {
      nodes_.push_back(*address);
    }
    const auto [known, is_new] = members_.try_emplace(member.id, is_live);
    const bool was_live = std::exchange(known->second, is_live);
    if (has_result_) return;  // nodes leave when the run is over
    if (!is_news || options_.log.level == 0 || (was_live == is_live && !is_new)) return;
    if (is_live && !has_run_) return;  // all join before it begins
    const auto live = std::ranges::count_if(members_, [](const auto& each) { return each.second; });
    say(stdout, "{} {}; {} {}\n", member.name,
        is_live                 ? (is_new ? "joined" : "is back")
        : member.state == kDead ? "died"
                                : "left",
        plural(static_cast<std::uint64_t>(live), "node"),
        is_live     ? "now"
        : live == 1 ? "goes on"
                    : "go on");
  }

  /// Prints the result once, and the outcome of the upload as soon as that is known.
  void show_end(const HostPort& node, const http::Finished& end) {
    if (!std::exchange(has_result_, true)) show_result(node, end, seconds_);
    if (end.status.result && end.status.result->diverged) exit_code_ = kDiverged;
    if (!end.report.complete) {
      live_ = "uploading to " + end.report.upload.value_or(http::UploadStatus()).url;
      return;
    }
    show_upload(end.report, unseen_table_);
    has_ended_ = true;
  }

  const Options& options_;
  const Clock::time_point started_ = Clock::now();
  std::vector<HostPort> nodes_;          ///< to be followed, in this order
  std::map<std::string, bool> members_;  ///< whether they live, by id
  bool has_run_ = false;
  bool has_answered_ = false;  ///< the node that is followed
  bool has_result_ = false;    ///< The result was printed; the upload may go on.
  bool has_ended_ = false;
  int exit_code_ = kDone;     ///< Valid once there is a result.
  std::string unseen_table_;  ///< the evaluations, unless they were printed as one table
  std::uint64_t shown_updates_ = 0;
  std::optional<double> seconds_;  ///< of training, by the last row
  std::string live_;               ///< the line below the table
  bool is_waiting_ = false;        ///< True if the last status had a wait reason.
  std::optional<std::string> waits_;
  std::string shown_waits_;
};

}  // namespace

int run_watch(const Options& options) { return RunWatch(options, options.nodes).run(); }

int watch_own_nodes(Options options, std::vector<HostPort> nodes) {
  options.is_tls = !options.http_cert.empty();
  options.ca_file = options.http_cert;
  return RunWatch(options, std::move(nodes)).run();
}

}  // namespace hogwild::daemon
