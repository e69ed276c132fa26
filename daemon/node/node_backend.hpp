#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <variant>

#include "daemon/node/checkpoints.hpp"
#include "daemon/node/node_base.hpp"
#include "daemon/node/node_ports.hpp"
#include "daemon/node/node_training.hpp"
#include "daemon/node/run_data.hpp"
#include "daemon/node/run_results.hpp"
#include "daemon/node/seeds.hpp"
#include "daemon/node/waiting.hpp"
#include "http/backend.hpp"
#include "http/server.hpp"
#include "membership/swim.hpp"
#include "sgd/model/model_file.hpp"
#include "sgd/replica/history.hpp"
#include "sgd/replica/ids.hpp"
#include "sgd/replica/wire.hpp"

namespace hogwild::daemon {

/// Counts that are indexed by `Reason`, with the names of the reasons.
template <typename Reason>
[[nodiscard]] http::LabeledCounts label_by_reason(std::span<const std::uint64_t> counts) {
  http::LabeledCounts labelled;
  for (const std::uint64_t count : counts) {
    labelled.emplace_back(to_string(static_cast<Reason>(labelled.size())), count);
  }
  return labelled;
}

struct CachedModel;

/// What the status endpoint shows of a node and may do to it: translates the cores' values into
/// those of http/. Threads: network thread only. The node outlives it.
class NodeBackend final : public http::Backend {
 public:
  /// All arguments must outlive the backend.
  NodeBackend(NodeContext& context, const Transport& transport, SeedJoiner& seeds, const DataLoader& loader,
              const WaitMonitor& wait_monitor, const Trainer& trainer, const Checkpointer& checkpointer,
              const RunResults& results);

  /// Binds to --http. Throws as NodePorts::open().
  void listen();
  /// Applies the options for hosts and token, and makes a token if there is none. Throws if the
  /// token file cannot be used.
  void configure_access();
  /// Finishes open requests, then stops the node's event loop.
  void close();
  [[nodiscard]] http::Server& server() { return server_; }
  /// Empty unless this node made the token.
  [[nodiscard]] const std::filesystem::path& generated_token_file() const { return generated_token_file_; }

  // What happens, for /v1/events
  /// `name` is the event's name in the log.
  void publish_member(const membership::MemberEvent& event, std::string_view name);
  void publish_evaluations();
  /// Publishes the result: as `uploading` before the upload, and as `finished` with all files.
  void publish_result();
  /// Publishes an event if another member coordinates or evaluates now. Cheap if not.
  void publish_leaders();

  void observe_round_duration(double seconds) { round_duration_.observe(seconds); }
  void observe_evaluation_duration(double seconds) { evaluation_duration_.observe(seconds); }

  [[nodiscard]] http::NodeStatus status() const override;
  [[nodiscard]] http::MemberList members() const override;
  [[nodiscard]] http::History history() const override;
  [[nodiscard]] http::Deltas deltas() const override;
  [[nodiscard]] http::ModelSummary model_summary() const override;
  void metrics(http::MetricsWriter& out) const override;
  [[nodiscard]] http::Health health() const override;
  [[nodiscard]] http::Logs logs(const http::LogQuery& query) const override;
  [[nodiscard]] http::Config config() const override;
  [[nodiscard]] http::ReportStatus report() const override;
  void export_model(http::ModelFormat format,
                    std::move_only_function<void(http::ExportResult)> completion) override;
  [[nodiscard]] std::string model_tag() const override;
  void predict(http::PredictionQuery query,
               std::move_only_function<void(http::PredictResult)> completion) override;
  http::ApiResult<void> request_stop(std::string_view reason) override;
  http::ApiResult<void> request_leave() override;
  http::ApiResult<void> request_join(const http::HostPort& peer) override;
  http::ApiResult<void> set_log_level(int level) override;
  http::ApiResult<void> remove_member(std::string_view id) override;

 private:
  /// Makes the model of the run or, before there is one, gives that of --init; null without both.
  /// Called on the background thread.
  [[nodiscard]] std::function<sgd::LinearModel()> model_builder() const;
  [[nodiscard]] http::NodeState state() const;
  [[nodiscard]] std::optional<http::RoundsInfo> rounds_info() const;
  [[nodiscard]] http::RunOverview run_overview() const;
  [[nodiscard]] std::optional<double> majority_accuracy() const;
  [[nodiscard]] http::TrainingInfo training() const;
  [[nodiscard]] http::ClusterInfo cluster() const;
  void add_membership_metrics(http::MetricsWriter& out) const;
  void add_round_metrics(http::MetricsWriter& out) const;
  void add_training_metrics(http::MetricsWriter& out) const;
  void add_delta_metrics(http::MetricsWriter& out) const;
  void add_peer_metrics(http::MetricsWriter& out) const;
  /// Longest time since a live peer's newest datagram, in seconds.
  [[nodiscard]] double max_staleness_s() const;
  [[nodiscard]] http::HistoryRow to_history_row(const sgd::HistoryPoint& point) const;
  [[nodiscard]] http::MemberStatus to_member_status(const membership::Member& member) const;

  NodeContext& context_;
  const Transport& transport_;
  SeedJoiner& seeds_;
  const DataLoader& loader_;
  const WaitMonitor& wait_monitor_;
  const Trainer& trainer_;
  const Checkpointer& checkpointer_;
  const RunResults& results_;
  struct Transition {
    std::string name;
    std::string evidence;
  };
  std::map<std::uint64_t, Transition> last_transitions_;  ///< by short id: the last one of a member's state
  /// By short id: whose datagrams a member's are, kept after its death.
  mutable std::map<std::uint64_t, sgd::OriginId> origins_;
  /// Of the test rows with this fingerprint: what status() shows of them.
  mutable std::pair<std::uint64_t, double> majority_accuracy_{0, 0.0};
  std::size_t published_points_ = 0;                       ///< of the history
  std::pair<sgd::PeerId, sgd::PeerId> published_leaders_;  ///< evaluator, coordinator
  std::shared_ptr<CachedModel> cached_model_;                ///< what predictions are made with
  /// Each job holds a copy, so use_count() is one more than the number of jobs.
  using JobToken = std::shared_ptr<std::monostate>;
  JobToken export_jobs_ = std::make_shared<std::monostate>();
  JobToken prediction_jobs_ = std::make_shared<std::monostate>();
  http::Histogram round_duration_{{0.005, 0.01, 0.02, 0.03, 0.05, 0.1, 0.2, 0.5, 1.0, 3.0}};
  http::Histogram evaluation_duration_{{0.001, 0.003, 0.01, 0.03, 0.1, 0.3, 1.0, 3.0}};
  std::filesystem::path generated_token_file_;
  http::Server server_;
};

}  // namespace hogwild::daemon
