#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <boost/json.hpp>
#include <chrono>
#include <condition_variable>
#include <cstdio>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "daemon/commands/commands.hpp"
#include "daemon/log/console.hpp"
#include "daemon/log/errors.hpp"
#include "daemon/log/progress_display.hpp"
#include "daemon/log/screen_gate.hpp"
#include "daemon/net/addresses.hpp"
#include "daemon/os/clocks.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/messages.hpp"
#include "daemon/report/result_text.hpp"
#include "daemon/secrets/http_token.hpp"
#include "http/api/sse.hpp"
#include "http/api/text_views.hpp"
#include "http/client/client.hpp"
#include "http/util/json.hpp"
#include "http/util/strings.hpp"
#include "sgd/base/strings.hpp"

namespace hogwild::daemon {
namespace {

namespace json = boost::json;
using http::format_fixed;
using http::from_json;
using http::to_display;
using http::to_printable;

/// The timeout for a silent node. A healthy node sends a status event every second.
constexpr std::chrono::seconds kEventTimeout{5};
/// How long to keep retrying while no node responds, unless all nodes are known to be gone.
constexpr std::chrono::seconds kUnreachableTimeout{60};
/// The delay before a member is reported as unreachable. A cut-off node loses its peers one by one,
/// so at first it is unclear which side of the partition is the larger.
constexpr std::chrono::seconds kPartitionSettleTime{3};

/// The evaluations that a terminal shows after a failed upload, so that all fits on one screen.
constexpr std::size_t kMaxRowsOnScreen = 3;

/// Returns the address at which this process can reach a member's HTTP server. Returns nullopt if
/// the member listens only on the loopback interface of another machine.
std::optional<HostPort> reachable_http_address(const http::MemberStatus& member) {
  auto http = http::parse_destination(member.http.value_or(""));
  const auto gossip = http::parse_destination(member.gossip);
  if (!http || !gossip || !gossip->is_address()) return std::nullopt;
  if (http->is_any_address()) http->host = gossip->host;
  if (http->is_loopback() && is_on_other_machine(boost::asio::ip::make_address(gossip->host))) {
    return std::nullopt;
  }
  return *http;
}

bool is_live_member(const http::MemberStatus& member) {
  return member.state == http::MemberState::kAlive || member.state == http::MemberState::kSuspect;
}

/// Says how a member that is dead or has left went away, such as "died".
std::string describe_departure(const http::MemberStatus& member) {
  if (member.change == "unreachable") return "was lost (unreachable over UDP)";
  if (!member.exit_code) return member.state == http::MemberState::kDead ? "died" : "left";
  return fmt::format("failed with exit code {} ({})", *member.exit_code,
                     to_display(member.failure));
}

/// Formats the live status line of a terminal. `history` has the evaluations so far.
std::string format_live_line(const http::NodeStatus& status,
                             std::span<const http::HistoryRow> history) {
  const std::optional<http::ProgressInfo>& progress = status.node.progress;
  if (progress && status.node.state == http::NodeState::kLoading &&
      status.node.wait_reason != http::WaitReason::kFile) {
    return format_progress(*progress);
  }
  if (status.node.waiting_for) {
    return status.node.name + " is waiting for " + *status.node.waiting_for;
  }

  const http::TrainingInfo& training = status.training;
  std::string text = to_display(status.node.state);
  // The bar of a brief pass would only flicker.
  const bool has_long_stage = training.stop_reason && progress && progress->seconds >= 1;
  if (has_long_stage) return text + "  " + format_progress(*progress);
  if (const auto& refinement = training.refinement) {
    return fmt::format("{}  {}  {} since SGD", text, http::format_refinement(*refinement),
                       http::format_elapsed(refinement->seconds));
  }

  if (training.epoch) text += "  epoch " + format_fixed(training.epoch, 2);
  if (training.updates_per_second > 0) {
    text += "  " + http::format_si(*training.updates_per_second) + " rows/s";
  }
  text += "  " + sgd::format_count(status.cluster.members.alive, "node");
  if (!history.empty()) text += "  " + format_quality(history.back());
  if (training.eta_seconds) {
    text += "  " + http::format_elapsed(*training.eta_seconds) + " of SGD left";
  }
  return text;
}

void sleep_unless_stopped(std::chrono::milliseconds time, const std::stop_token& stop) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any().wait_for(lock, stop, time, [] { return false; });
}

// ── Following a run ──

/// Follows a run through the event stream of one node, and fails over to the other nodes. Prints
/// each event once, whichever node reports it.
class RunWatcher {
 public:
  RunWatcher(const ClientOptions& options, std::vector<HostPort> nodes,
             std::optional<std::string> token, WatchControl control = {},
             OnFinish on_finish = OnFinish::kExit)
      : options_(options),
        token_(std::move(token)),
        on_finish_(on_finish),
        nodes_(std::move(nodes)),
        control_(std::move(control)),
        history_(control_.history) {
    if (nodes_.empty()) nodes_.push_back(find_local_node());
  }

  /// Follows the nodes in turn, until one of them reports the end of the run. Returns the exit code
  /// for the result that was printed, or the reason why there is no result.
  std::expected<int, std::string> run() {
    auto last_response = Clock::now();
    while (true) {
      // Try each node once. The loop uses an index and a copy, because follow() may add to nodes_.
      bool is_any_node_up = false;
      http::FetchError failure;
      for (std::size_t i = 0; i < nodes_.size(); ++i) {
        if (control_.stop.stop_requested()) break;
        if (control_.has_exited && control_.has_exited(i)) continue;
        has_responded_ = false;  // follow() sets it when the first event arrives.
        failure = follow(HostPort(nodes_[i]), [&] { return is_cut_off(i); });
        if (has_run_ended()) {
          follow_upload();
          return conclude(nodes_[i]);
        }

        if (has_responded_) last_response = Clock::now();
        if (has_responded_ || !failure.is_node_down || is_cut_off(i)) is_any_node_up = true;
      }

      // No node has reported a result. Give up, or try again after a pause.
      const bool is_lost = !is_any_node_up || Clock::now() - last_response > kUnreachableTimeout;
      if (!live_line_.empty() && is_lost) redraw_line(stdout);  // Erases the progress line.
      // An address given by the user must work on the first attempt. Nodes started by this program
      // are allowed more time.
      const bool has_never_connected = members_.empty();
      if (has_never_connected && !owns_nodes()) {
        return std::unexpected(describe_fetch_error(failure));
      }
      if (is_lost) {
        return std::unexpected("none of the run's nodes can be reached any more: " +
                               failure.message);
      }
      sleep_unless_stopped(std::chrono::milliseconds(200), control_.stop);
    }
  }

  /// Returns the members that were alive or suspect when a node last reported on them.
  [[nodiscard]] std::vector<http::MemberStatus> list_live_members() const {
    std::vector<http::MemberStatus> live;
    for (const auto& [id, member] : members_) {
      if (is_live_member(member)) live.push_back(member);
    }
    return live;
  }

  [[nodiscard]] const std::vector<http::HistoryRow>& history() const { return history_; }

 private:
  using Clock = std::chrono::steady_clock;

  /// Returns true if this program has started the nodes. It then follows no others.
  [[nodiscard]] bool owns_nodes() const { return options_.command != kWatchCommand; }

  /// Returns true once any node has reported the result, which is then in run_end_.
  [[nodiscard]] bool has_run_ended() const { return run_end_.has_value(); }

  /// Returns true if the result must come from another node than nodes_[index].
  [[nodiscard]] bool is_cut_off(std::size_t index) const {
    return !has_run_ended() && control_.is_cut_off && control_.is_cut_off(index);
  }

  /// Returns true if `node` passes the health check at `target`, such as /livez.
  [[nodiscard]] bool passes_check(const HostPort& node, const char* target) const {
    const auto response =
        http::fetch(make_request(node, target), {.request_timeout = kEventTimeout});
    return response && response->status == 200;
  }

  /// Returns the width of the terminal if a live line takes the place of the table of evaluations.
  /// From log level 2 on, log lines scroll through the terminal instead.
  [[nodiscard]] std::optional<std::size_t> find_live_terminal() const {
    return options_.log.level < 2 ? terminal_width(STDOUT_FILENO) : std::nullopt;
  }

  /// Builds a request to `node`. Discovered members are addressed by IP, which certificates often
  /// omit. So with --ca-file, the host name is verified only for nodes that the user named.
  [[nodiscard]] http::ClientRequest make_request(const HostPort& node, std::string target) const {
    return {.server = node,
            .target = std::move(target),
            .token = token_,
            .is_tls = options_.is_tls,
            .ca_file = options_.ca_file,
            .verify_hostname =
                options_.ca_file.empty() || std::ranges::count(options_.nodes, node) > 0};
  }

  /// Fetches the JSON at `target` from `node`, and decodes it.
  template <typename Value>
  [[nodiscard]] Value get(const HostPort& node, const char* target) const {
    return from_json<Value>(
        http::fetch_json(make_request(node, target), {.request_timeout = kEventTimeout}));
  }

  /// Reads a node's events until the run ends, the connection fails, or `should_abandon` returns
  /// true. Returns why it stopped.
  http::FetchError follow(const HostPort& node, const std::function<bool()>& should_abandon = {}) {
    http::EventReader events;
    const auto handle = [&](std::string_view type, std::string_view data) {
      on_stream_event(node, type, http::parse_json(data));
    };
    auto request = make_request(node, "/v1/events");
    request.accept = "text/event-stream";
    const auto response =
        http::fetch(request, {.request_timeout = kEventTimeout}, [&](std::string_view chunk) {
          if (should_abandon && should_abandon()) return false;
          return events.read(chunk, handle) && !is_stream_done_;
        });

    if (!response) return response.error();
    if (response->status != 200) {
      return {node.text() + ": " + http::describe_error_response(*response)};
    }
    return {.message = node.text() + " has ended", .is_node_down = true};
  }

  /// Handles one event from the stream of `node`. A terminal shows the progress in its last line,
  /// the live line, which is erased first and drawn again below any new output.
  void on_stream_event(const HostPort& node, std::string_view type, const json::value& event) {
    // A request to stop ends the stream only if the node still runs. The remaining events of a
    // node that has exited are read, because they may contain the result.
    if (!has_run_ended() && control_.stop.stop_requested() && passes_check(node, "/livez")) {
      is_stream_done_ = true;
    }
    if (event.is_null() || is_stream_done_) return;

    const auto width = find_live_terminal();  // Empty if the output has no live line.
    if (width) redraw_line(stdout);

    // With the first event of a stream, fetch what has happened before the stream was opened.
    if (!has_responded_) {
      has_responded_ = true;
      catch_up(node);
    }
    if (width && type == "status" && !has_run_ended()) {
      update_live_line(from_json<http::NodeStatus>(event));
    }
    if (type == "evaluation" && is_waiting_) {  // The wait that the live line shows is over.
      is_waiting_ = false;
      live_line_ = "training";
    }
    handle_event(node, type, event);

    if (width && !is_stream_done_) print_to(stdout, "{:.{}}", live_line_, *width - 1);
    const bool is_flushed = std::fflush(stdout) == 0;
    if (!is_flushed && !owns_nodes()) exit_on_broken_pipe();
  }

  void update_live_line(const http::NodeStatus& status) {
    live_line_ = format_live_line(status, history_);
    is_waiting_ = status.node.wait_reason.has_value();
  }

  /// Moves to the node that uploads, if the outcome of its upload is not known yet.
  void follow_upload() {
    if (!awaited_uploader_ || options_.command == kNodeCommand) return;
    const http::MemberStatus uploader = members_[*awaited_uploader_];
    is_stream_done_ = false;
    if (const auto address = reachable_http_address(uploader)) follow(*address);

    // handle_finished() resets awaited_uploader_ when the uploader reports its outcome.
    if (!awaited_uploader_) return;
    upload_error_ = fmt::format(
        "{} cannot be reached. If its log has no links, run hogwild report DIR --upload URL",
        uploader.name.empty() ? "the uploading node" : uploader.name);
  }

  /// Prints the summary of the run, and from log level 2 on its details.
  void print_result() const {
    if (options_.log.screen_gate) options_.log.screen_gate->close();
    if (options_.log.level >= 2) {
      print_prose(stdout, fmt::to_string(fmt::join(run_end_->report.details, "\n")));
    }
    print_to(stdout, "\n");
    print_summary(stdout, run_end_->status.summary);
  }

  /// Prints why the upload has failed. The user then has no link to the evaluations, so their table
  /// follows, unless it was printed during the run.
  void print_upload_failure() const {
    print_summary_row(stdout, {"upload", *upload_error_});
    // A summary row would be wrapped, and could not be pasted.
    if (retry_command_) print_to(stdout, "retry     {}\n", to_printable(*retry_command_));
    if (table_) return;

    EvaluationTable table(http::is_regression_task(run_end_->status.run.task));
    const auto rows = find_live_terminal() ? thin_history(history_, kMaxRowsOnScreen) : history_;
    print_to(stdout, "\n{}", table.format(rows));
  }

  /// Prints the last lines, once the run and its upload have ended. Returns the exit code.
  int conclude(const HostPort& node) {
    if (find_live_terminal()) redraw_line(stdout);
    if (upload_error_) print_upload_failure();

    // A node with an incomplete result is never ready.
    const auto& result = run_end_->status.result;
    const bool is_incomplete = result && result->outcome == "incomplete";
    if (on_finish_ == OnFinish::kServe &&
        passes_check(node, is_incomplete ? "/livez" : "/readyz")) {
      print_to(stdout, "Serving the {}; press Ctrl-C to stop\n",
               is_incomplete ? "report, but not the model" : "result");
    }
    std::fflush(stdout);

    if (!is_incomplete) return kDone;
    return result->diverged ? kFailed : kIncomplete;
  }

  /// Fetches the members and evaluations from before the event stream was opened.
  void catch_up(const HostPort& node) {
    const bool is_first = members_.empty();
    for (const auto& member : get<http::MemberList>(node, "/v1/members").members) {
      handle_member(member, /*should_announce=*/!is_first);
    }

    const auto rows = get<http::History>(node, "/v1/training/history").points;
    if (is_first && !rows.empty()) {
      print_old_run_notice(get<http::NodeStatus>(node, "/v1/status"), rows.back());
    }
    for (const auto& row : rows) handle_evaluation(node, row);
  }

  /// Warns if the run ended before this command started: the user may mean a different run.
  void print_old_run_notice(const http::NodeStatus& status, const http::HistoryRow& last) const {
    if (status.node.state != http::NodeState::kFinished || !status.run.started_at) return;

    using Seconds = std::chrono::duration<double>;
    const double ago = Seconds(wall_now() - *status.run.started_at).count() - last.t_seconds;
    const double watched_s = Seconds(Clock::now() - started_).count();
    if (ago < watched_s + 1) return;

    print_prose(stdout, fmt::format("This run ended {} ago; its nodes will keep serving the result "
                                    "until you run hogwild leave HOST:PORT\n\n",
                                    http::format_elapsed(ago)));
  }

  /// Decodes `event` by its `type`, and passes it to its handler.
  void handle_event(const HostPort& node, std::string_view type, const json::value& event) {
    if (type == "evaluation") handle_evaluation(node, from_json<http::HistoryRow>(event));
    if (type == "member") {
      handle_member(from_json<http::MemberStatus>(event), /*should_announce=*/true);
    }
    if (type == "coordinator") {
      handle_coordinator(from_json<http::CoordinatorEvent>(event).coordinator);
    }
    if (type == "uploading" || type == "finished") {
      handle_finished(node, from_json<http::FinishedEvent>(event));
    }
    if (type == "status") handle_status(node, from_json<http::NodeStatus>(event));
  }

  /// Prints what is new in the `status` that `node` sends every second.
  void handle_status(const HostPort& node, const http::NodeStatus& status) {
    // After the run, only the node that uploads the results still has news. Compare ids, because
    // another process may have taken the address of that node.
    if (has_run_ended() && status.node.id != awaited_uploader_) {
      is_stream_done_ = true;
      return;
    }

    has_run_ = status.run.id.has_value();
    has_shards_ = status.run.rows_missing.has_value();
    if (std::exchange(has_deferred_member_, false)) catch_up(node);
    announce_resumption(status);
    handle_coordinator(status.cluster.coordinator);
    if (!status.result) {
      announce_progress(status.node.progress);
      announce_wait(status);
      return;
    }

    // The run has ended, but its summary is not complete until the model is written.
    const bool is_writing_model =
        !status.result->digest && status.node.state == http::NodeState::kFinishing;
    if (is_writing_model) return;
    const auto report = get<http::ReportStatus>(node, "/v1/report");
    const bool is_uploading_or_done = report.complete || report.upload;
    if (is_uploading_or_done) handle_finished(node, {status, report});
  }

  /// Prints the `progress` of a long job from time to time, unless a live line shows it.
  void announce_progress(const std::optional<http::ProgressInfo>& progress) {
    if (options_.log.level == 0 || find_live_terminal()) return;
    if (progress_schedule_.is_due(progress, Clock::now())) {
      print_prose(stderr, format_progress(*progress));
    }
  }

  /// Prints once what the node waits for, if two consecutive statuses report the same wait.
  void announce_wait(const http::NodeStatus& status) {
    // The live line shows what the node waits for, but is too short to say why a join fails.
    if (!live_line_.empty() && status.node.wait_reason != http::WaitReason::kJoin) return;
    if (status.node.wait_reason == http::WaitReason::kLoading) return;  // That is progress.

    const auto& wait_reason = status.node.waiting_for;
    const bool is_persistent = wait_reason && wait_reason == last_wait_reason_;
    last_wait_reason_ = wait_reason;
    if (!is_persistent || *wait_reason == printed_wait_reason_) return;

    printed_wait_reason_ = *wait_reason;
    print_prose(stdout, format_live_line(status, history_));
  }

  /// Records `row` unless it is known already, and prints it if the output has a table.
  void handle_evaluation(const HostPort& node, const http::HistoryRow& row) {
    const auto progress = [](const http::HistoryRow& each) {
      return std::pair(each.updates, each.exact_passes);
    };
    if (!history_.empty() && progress(row) <= progress(history_.back())) return;
    history_.push_back(row);

    if (options_.log.level == 0 || find_live_terminal() || has_run_ended()) return;
    if (!table_) {
      const bool is_regression = row.test_rmse || (!row.test_accuracy && runs_regression(node));
      table_.emplace(is_regression);
    }
    print_to(stdout, "{}", table_->format({&row, 1}));
  }

  [[nodiscard]] bool runs_regression(const HostPort& node) const {
    return http::is_regression_task(get<http::NodeStatus>(node, "/v1/status").run.task);
  }

  /// Records the state of `member`, and announces it if the member has come or gone during the run.
  void handle_member(const http::MemberStatus& member, bool should_announce) {
    if (control_.is_cut_off && member.change == "unreachable" && member.since &&
        wall_now() - *member.since < kPartitionSettleTime) {
      has_deferred_member_ = true;
      return;
    }
    const bool is_live = is_live_member(member);

    // Remember the member's address, to fail over to it.
    const auto address = reachable_http_address(member);
    if (!owns_nodes() && is_live && address &&
        std::ranges::find(nodes_, *address) == nodes_.end()) {
      nodes_.push_back(*address);
    }

    const auto [known, is_new] = members_.try_emplace(member.id, member);
    const bool has_changed = is_new || is_live_member(known->second) != is_live;
    known->second = member;
    if (has_changed && control_.on_members) control_.on_members(list_live_members());

    // Nodes are expected to leave after the run.
    if (has_run_ended() || member.change == "finished") return;
    if (is_live && !has_run_) return;  // Do not announce the initial members.
    if (should_announce && has_changed && options_.log.level != 0) announce_member(member, is_new);
  }

  /// Prints a line such as "node-3 died; 2 nodes continue".
  void announce_member(const http::MemberStatus& member, bool is_new) const {
    const auto live_count = std::ranges::count_if(
        members_, [](const auto& each) { return is_live_member(each.second); });
    const std::string nodes = sgd::format_count(static_cast<std::uint64_t>(live_count), "node");

    if (is_live_member(member)) {
      print_prose(stdout, fmt::format("{} {}; the cluster now has {}", member.name,
                                      is_new ? "joined" : "is back", nodes));
    } else {
      // A run pauses while one of its shards is missing.
      const char* const verb = has_shards_ ? "remain" : "continue";
      print_prose(stdout, fmt::format("{} {}; {} {}{}", member.name, describe_departure(member),
                                      nodes, verb, live_count == 1 ? "s" : ""));
    }
  }

  /// Says once that the run has started from a checkpoint, if it has.
  void announce_resumption(const http::NodeStatus& status) {
    if (!status.run.resumed_updates || has_announced_resumption_) return;
    has_announced_resumption_ = true;
    print_prose(stdout, "Resumed from a checkpoint with " +
                            sgd::format_count(*status.run.resumed_updates, "update"));
  }

  /// Announces a new coordinator of a synchronous run. In other runs, the coordinator has no term.
  void handle_coordinator(const std::optional<http::CoordinatorInfo>& coordinator) {
    if (!coordinator || !coordinator->term || has_run_ended() || options_.log.level == 0) return;
    const std::string previous = std::exchange(coordinator_id_, coordinator->id);
    if (previous == coordinator->id) return;
    print_to(stdout, "{} {} the coordinator\n", coordinator->name,
             previous.empty() ? "is" : "became");
    if (control_.on_coordinator) control_.on_coordinator(coordinator->name);
  }

  /// Prints the result without waiting for its upload. The end may be reported several times: the
  /// first report gives the result, and a report that is `complete` adds the outcome of the upload.
  void handle_finished(const HostPort& node, const http::FinishedEvent& end) {
    handle_coordinator(end.status.cluster.coordinator);
    if (!has_run_ended()) {
      run_end_ = end;
      awaited_uploader_ = end.report.uploader;
      announce_resumption(end.status);
      // If the output files are on another machine, say where.
      if (!node.is_loopback() && end.report.directory) {
        run_end_->status.summary.push_back({"files", "on " + end.status.node.name});
      }
      print_result();
      if (control_.on_result) control_.on_result();
      live_line_.clear();
    }

    // While the node uploads its files, keep following it.
    const auto upload = end.report.upload.value_or(http::UploadStatus());
    if (!end.report.complete) {
      live_line_ = "uploading to " + upload.url;
      return;
    }

    // The node is done: print its links, and keep the error of its upload.
    for (const http::ReportFile& file : end.report.files) {
      if (file.link) print_summary_row(stdout, describe_link(file.name, *file.link));
    }
    if (upload.error) {
      upload_error_ = "failed: " + *upload.error;
      retry_command_ = upload.retry_command;
    }
    if (awaited_uploader_ == end.status.node.id) awaited_uploader_.reset();
    is_stream_done_ = true;
  }

  const ClientOptions& options_;
  const std::optional<std::string> token_;
  const OnFinish on_finish_;  ///< The --on-finish of the nodes, if this program has started them.
  const Clock::time_point started_ = Clock::now();
  std::vector<HostPort> nodes_;  ///< The endpoints to try, in order.
  WatchControl control_;
  std::map<std::string, http::MemberStatus> members_;  ///< The known members, by id.
  std::string coordinator_id_;  ///< The id of the last coordinator that was announced.
  bool has_run_ = false;
  bool has_shards_ = false;           ///< True if the run uses --shard.
  bool has_deferred_member_ = false;  ///< True if a change is waiting for kPartitionSettleTime.
  bool has_announced_resumption_ = false;
  bool has_responded_ = false;                  ///< True once the current node has sent an event.
  std::optional<http::FinishedEvent> run_end_;  ///< The result; its upload may continue.
  bool is_stream_done_ = false;  ///< True once the current node has nothing more to report.
  /// The id of the member that uploads, until the outcome of its upload is known.
  std::optional<std::string> awaited_uploader_;
  std::optional<std::string> upload_error_;
  std::optional<std::string> retry_command_;  ///< Sends the files of a failed upload again.
  std::vector<http::HistoryRow> history_;
  std::optional<EvaluationTable> table_;  ///< Set once a row is printed.
  std::string live_line_;                 ///< The live line of a terminal.
  bool is_waiting_ = false;               ///< True if the last status had a wait reason.
  std::optional<std::string> last_wait_reason_;
  std::string printed_wait_reason_;
  ProgressSchedule progress_schedule_;
};

}  // namespace

int run_watch(const ClientOptions& options) {
  const auto token = read_token_option(options.http_token_file);
  if (!token) return report_error("watch", token.error(), kUsage);

  const auto code = RunWatcher(options, options.nodes, *token).run();
  return code ? *code : report_error("watch", code.error(), kFailed);
}

std::future<WatchOutcome> watch_own_nodes(const NodeOptions& options, std::vector<HostPort> nodes,
                                          WatchControl control) {
  ClientOptions client;
  client.command = options.command;
  client.log = options.log;
  client.is_tls = !options.http_cert.empty();
  client.ca_file = options.http_cert;

  return std::async(std::launch::async, [=, on_finish = options.on_finish] {
    RunWatcher watcher(client, nodes, /*token=*/std::nullopt, control, on_finish);
    const auto code = watcher.run();
    return WatchOutcome{.exit_code = code ? std::optional(*code) : std::nullopt,
                        .live_members = watcher.list_live_members(),
                        .history = watcher.history()};
  });
}

}  // namespace hogwild::daemon
