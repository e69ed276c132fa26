#pragma once

// daemon/node/api/ implements the node's side of the HTTP API. http/ parses the requests and
// formats the responses, and knows a node only through the http::Backend interface. NodeBackend
// implements that interface on top of the node's context and services.
//
//   backend.cpp      the server's setup, the actions (stop, leave, join), downloads, and events
//   status.cpp       converts the core's state to the response types in http/api/types.hpp
//   metrics.cpp      the Prometheus metrics
//   predictions.cpp  POST /v1/predict, with a recent copy of the model
//
// Requests are handled on the network thread and must not block. To build a model, the backend
// copies the state, and continues on the serving thread. Node calls the publish_...() functions
// to send server-sent events. Nothing in this folder depends on Node.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <variant>

#include "daemon/node/context/node_context.hpp"
#include "daemon/node/services/services.hpp"
#include "daemon/serving/input_counters.hpp"
#include "daemon/serving/waiting_bytes.hpp"
#include "http/api/backend.hpp"
#include "http/server/server.hpp"
#include "sgd/base/ids.hpp"
#include "sgd/cluster/replica/wire.hpp"
#include "sgd/learn/metrics/history.hpp"
#include "sgd/model/model_file.hpp"

namespace hogwild::daemon {

/// A list of (label, count) pairs: the samples of one metric.
using LabeledCounts = std::vector<std::pair<std::string, std::uint64_t>>;

/// Pairs each count with the name of its reason. `counts` is indexed by the enum `Reason`.
template <typename Reason>
[[nodiscard]] LabeledCounts label_by_reason(std::span<const std::uint64_t> counts) {
  LabeledCounts labelled;
  for (const std::uint64_t count : counts) {
    labelled.emplace_back(to_string(static_cast<Reason>(labelled.size())), count);
  }
  return labelled;
}

class AnswerCounters;
struct CachedModel;

/// Serves a node's HTTP API. It owns the HTTP server, converts the node's state to response types,
/// and applies actions such as stop and leave.
///
/// Thread safety: network thread only.
class NodeBackend final : public http::Backend {
 public:
  /// Creates a backend that is not listening yet. `services` must outlive it.
  explicit NodeBackend(NodeServices& services);

  /// Binds the server to --http. Throws PortInUse if the port is taken, and otherwise
  /// std::runtime_error with a message for the user.
  void listen();
  /// Configures the allowed Host names and the bearer token. Without --http-token-file, generates a
  /// token. Throws std::runtime_error if the token file cannot be read.
  void configure_access();
  /// Deletes a generated token file, lets open requests finish for 1 s, and stops the event loop.
  void close();
  [[nodiscard]] http::Server& server() { return server_; }
  /// Returns the path of the token file that this node generated, or an empty path.
  [[nodiscard]] const std::filesystem::path& generated_token_file() const {
    return generated_token_file_;
  }

  /// Sends a `member` event to the clients of /v1/events, and records the change for /v1/members.
  /// `name` is the name of the change, such as "joined".
  void publish_member(const membership::MemberEvent& event, std::string_view name);
  /// Sends an `evaluation` event to the clients of /v1/events for each new point of the history.
  void publish_evaluations();
  /// Sends the run's result to the clients of /v1/events: as an `uploading` event while files are
  /// outstanding, and as a `finished` event once all files are complete.
  void publish_result();
  /// Sends a `coordinator` event to the clients of /v1/events if `current` is new in that role.
  void publish_coordinator(sgd::PeerId current);
  /// Gives an open web page time to learn from the status that this finished node is leaving.
  void announce_exit() { final_news_at_ = Clock::now(); }
  /// Returns true if a web page is open that may not have learned of the run's result, or of an
  /// announced exit. The node then delays its exit, for a few seconds at most.
  [[nodiscard]] bool is_page_awaiting_result(Instant now) const;

  /// Adds the duration of a synchronous round to its Prometheus histogram.
  void observe_round_duration(double seconds) { round_duration_.observe(seconds); }
  /// Adds the duration of an evaluation to its Prometheus histogram.
  void observe_evaluation_duration(double seconds) { evaluation_duration_.observe(seconds); }

  // Implementation of http::Backend.

  /// Returns true if the node has a certificate for HTTPS.
  [[nodiscard]] bool uses_tls() const override { return !context_.options.http_cert.empty(); }
  /// Returns the state of the node, the cluster and the run, for `GET /v1/status`.
  [[nodiscard]] http::NodeStatus status(http::Audience audience) const override;
  /// Returns all known members, including dead ones, for `GET /v1/members`.
  [[nodiscard]] http::MemberList members() const override;
  /// Returns all evaluations of the run, oldest first.
  [[nodiscard]] http::History history() const override;
  /// Returns the throughput of each node and the events of the run.
  [[nodiscard]] http::Timeline timeline() const override;
  /// Describes the current model, its input and its output.
  [[nodiscard]] http::ModelSummary model_summary() const override;
  /// Writes all Prometheus metrics of the node to `out`.
  void metrics(http::MetricsWriter& out) const override;
  /// Returns the results of the liveness, readiness and startup checks.
  [[nodiscard]] http::Health health() const override;
  /// Returns the recent log lines that match `query`, oldest first.
  [[nodiscard]] http::Logs logs(const http::LogQuery& query) const override;
  /// Returns the effective settings and their sources.
  [[nodiscard]] http::Config config() const override;
  /// Returns the output files of the run and the state of their upload.
  [[nodiscard]] http::ReportStatus report(http::Audience audience) const override;
  /// Serializes the current model in `format`, and passes the bytes or an error to `completion`,
  /// possibly on another thread.
  void export_model(http::ModelFormat format, http::ExportCallback completion) override;
  /// Returns a string that changes whenever the model changes, or "" if there is no model yet.
  [[nodiscard]] std::string model_tag() const override;
  /// Applies the current model to the rows of `query`, and passes the output or an error to
  /// `completion`, possibly on another thread.
  void predict(http::PredictionQuery query, http::PredictCallback completion) override;
  /// Logs that the HTTP server delays or refuses requests.
  void warn_of_overload(std::string_view reason) override {
    context_.log.warning("http_overloaded", {{"reason", reason}});
  }
  /// Asks the whole cluster to stop the run. `reason` is reported as the run's `stop_reason`.
  http::ApiResult<void> request_stop(std::string_view reason) override;
  /// Asks this node to leave the cluster and exit.
  http::ApiResult<void> request_leave() override;
  /// Asks this node to join a cluster through the node at `peer`. Does not wait for the join.
  http::ApiResult<void> request_join(const http::HostPort& peer) override;
  /// Changes the log level, from 0 (warnings and results) to 3 (every message).
  http::ApiResult<void> set_log_level(int level) override;
  /// Marks a suspect or dead member as having left. `id` is its id, or a unique prefix of it.
  http::ApiResult<void> remove_member(std::string_view id) override;

 private:
  struct ExportRequest;

  /// Builds the model, once, on another thread.
  using ModelSource = std::function<sgd::LinearModel()>;
  /// Calls `use` with the run's current model once it has been copied.
  /// REQUIRES: model_tag() is not empty.
  void with_model(std::move_only_function<void(ModelSource)> use);
  /// Returns the run's model without its weights. REQUIRES: there is a run.
  [[nodiscard]] sgd::LinearModel make_weightless_model() const;
  /// Returns the input and the output of the run's model. REQUIRES: there is a run.
  [[nodiscard]] http::ModelSummary describe_model_interface() const;

  /// Returns the short report of the run, without the features that `audience` may not see.
  [[nodiscard]] NodeReport build_report_for(http::Audience audience) const;

  // Downloads of the model (backend.cpp).
  void start_next_export();
  void run_export_job(ModelSource source);
  void finish_export(std::span<ExportRequest> requests, http::ApiResult<std::string> bytes);

  // Predictions (predictions.cpp).
  void warn_of_shifted_probabilities();
  void add_answer_metrics(http::MetricsWriter& out) const;
  [[nodiscard]] std::string name_answering_model() const;
  [[nodiscard]] bool is_cached_model_usable() const;
  void cache_model_and_predict(ModelSource source);
  void start_predictions();
  void drop_cached_model();

  // The parts of /v1/status and /metrics (status.cpp and metrics.cpp).
  [[nodiscard]] http::NodeInfo node_info() const;
  [[nodiscard]] http::NodeState state() const;
  [[nodiscard]] std::optional<http::RoundsInfo> rounds_info() const;
  [[nodiscard]] http::RunOverview run_overview() const;
  [[nodiscard]] http::TrainingInfo training() const;
  [[nodiscard]] http::ClusterInfo cluster() const;
  void add_membership_metrics(http::MetricsWriter& out) const;
  void add_round_metrics(http::MetricsWriter& out) const;
  void add_training_metrics(http::MetricsWriter& out) const;
  void add_quality_metrics(const http::TrainingInfo& info, http::MetricsWriter& out) const;
  void add_delta_metrics(http::MetricsWriter& out) const;
  void add_socket_metrics(http::MetricsWriter& out) const;
  void add_snapshot_metrics(http::MetricsWriter& out) const;
  /// Returns the longest time since the last datagram from any live peer, in seconds.
  [[nodiscard]] double max_staleness_s() const;
  [[nodiscard]] http::HistoryRow to_history_row(const sgd::HistoryPoint& point) const;
  [[nodiscard]] http::MemberStatus to_member_status(const membership::Member& member) const;

  NodeContext& context_;
  NodeServices& services_;

  /// A change of a member's state, such as "failed", and the evidence for it.
  struct Transition {
    std::string name;
    std::string evidence;
  };
  std::map<std::uint64_t, Transition> last_transitions_;  ///< Keyed by the member's short id.
  /// Counts the member events, indexed by their type, up to kLeft.
  LabeledCounts member_changes_{{"joined", 0}, {"suspect", 0},  {"refuted", 0},
                                {"failed", 0}, {"returned", 0}, {"left", 0}};
  std::size_t published_points_ = 0;  ///< History points already sent.
  sgd::PeerId published_coordinator_ = 0;
  std::shared_ptr<CachedModel> cached_model_;  ///< The model that serves predictions.

  /// Counts pending jobs: each job holds a copy, so use_count() is the number of jobs plus one.
  using JobToken = std::shared_ptr<std::monostate>;
  JobToken export_jobs_ = std::make_shared<std::monostate>();
  struct ExportRequest {
    http::ModelFormat format;
    JobToken token;
    http::ExportCallback completion;
  };
  std::vector<ExportRequest> waiting_exports_;
  bool is_exporting_ = false;

  struct PredictionRequest {
    http::PredictionQuery query;
    WaitingBytes::Reservation reservation;
    http::PredictCallback completion;
  };
  std::vector<PredictionRequest> waiting_predictions_;
  WaitingBytes waiting_bytes_;
  /// Shared with the tasks of the serving thread, which may outlive this object.
  const std::shared_ptr<InputCounters> input_counters_ = std::make_shared<InputCounters>();
  /// Null until the first prediction, because it depends on the classes of the run.
  std::shared_ptr<AnswerCounters> answer_counters_;
  bool has_warned_of_probabilities_ = false;

  http::Histogram round_duration_{{0.005, 0.01, 0.02, 0.03, 0.05, 0.1, 0.2, 0.5, 1.0, 3.0}};
  http::Histogram evaluation_duration_{{0.001, 0.003, 0.01, 0.03, 0.1, 0.3, 1.0, 3.0}};
  mutable std::optional<Instant> page_polled_at_;
  /// The time of the `finished` event, or of a later announce_exit().
  std::optional<Instant> final_news_at_;
  std::filesystem::path generated_token_file_;
  http::Server server_;
};

}  // namespace hogwild::daemon
