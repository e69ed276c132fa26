#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "daemon/core/node_core.hpp"
#include "tests/sim/sim_data.hpp"
#include "tests/sim/sim_resources.hpp"
#include "tests/sim/sim_session.hpp"

namespace hogwild::sim {

using daemon::Bytes;
using daemon::Endpoint;
using daemon::NodeCore;
using daemon::NodeOutbox;

/// Configures the network, the run and the processes of a simulated cluster.
struct SimOptions {
  std::uint64_t seed = 1;  ///< Seeds the simulator's random number generator.
  double drop = 0;         ///< The probability that a datagram is lost.
  double duplicate = 0;    ///< The probability that a datagram is duplicated.
  double reorder = 0;      ///< The probability of an extra delay of up to `max_reorder_delay`.
  std::chrono::microseconds delay{200};  ///< The one-way latency is 1 to 2 times this.
  std::chrono::milliseconds max_reorder_delay{20};
  std::uint64_t rows = 20'000;
  std::uint32_t features = 300;
  double epochs = 2;
  double updates_per_second = 40'000;  ///< The speed of each worker while it has a core.
  std::size_t slow_nodes = 0;  ///< This many of the first nodes run at a quarter of the speed.
  std::uint32_t expect = 1;    ///< `--expect`
  std::size_t delta_log_bytes = std::size_t{64} << 20U;
  double best_epoch = 0;  ///< The epoch with the lowest test loss, or 0 for a constant loss.
  std::uint64_t early_stopping = 0;
  /// The size of the training data that nodes without data download. 0 disables downloads.
  std::uint64_t data_bytes = 0;
  double donor_bytes_per_second = 0;
  std::size_t chunk_bytes = sgd::kMaxChunkBytes;
  std::size_t max_ended_origins = sgd::RunOptions().max_ended_origins;
  std::size_t bad_donors = 0;  ///< This many of the first nodes serve corrupt data.
  bool is_encrypted = false;   ///< True if all nodes share a cluster key.
  bool is_sync = false;
  std::uint64_t round_updates = 0;  ///< The length of a round in updates, or 0 for timed rounds.
  std::uint64_t run_seed = 0;       ///< `--seed`
  bool is_sharded = false;          ///< `--shard`; `rows` is then the size of each shard.
  bool is_split = false;            ///< `--split`
  bool is_regression = false;       ///< `--loss squared`
  /// True to leave the length of the run to apply_defaults(), which chooses an exact finish.
  /// Overrides `epochs` and `early_stopping`. Each node computes a different, made-up solution.
  bool has_exact_finish = false;
  /// The segments of text under `--split`, or 0 for a cache file.
  std::uint32_t text_segments = 0;
  /// The flags that the user set, by name.
  std::map<std::string, std::string> explicit_settings{};
  std::chrono::milliseconds load_time{0};    ///< The time that a node takes to load its data.
  std::chrono::milliseconds layout_time{0};  ///< Node n takes n times this to lay out its shard.
  std::chrono::milliseconds loss_interval{200};
  std::chrono::milliseconds evaluation_time{3};
  std::chrono::milliseconds final_evaluation_time{3};
  /// The extra delay of TCP responses of 1 kB or more.
  std::chrono::milliseconds transfer_time{0};
  std::chrono::milliseconds upload_time{10};
  std::size_t nodes_with_test_data = 1000;  ///< Nodes from this index on have no test data.
  /// True to train and evaluate a real model on SimData. Excludes shards and split text.
  bool is_learning = false;
  SimTask task = SimTask::kText;  ///< The data to learn from.
  /// If set, is called last to change the settings of each node, such as the loss.
  std::function<void(sgd::RunSettings&)> configure{};
  Limits limits{};
};

inline constexpr std::uint16_t kGossipPort = 7420;
inline constexpr std::uint16_t kDataPort = 7422;

/// Returns the address of the node with this index, in 10.0.0.0/16.
inline Endpoint node_endpoint(std::size_t node, std::uint16_t port = kGossipPort) {
  return Endpoint::v4(
      {10, 0, static_cast<std::uint8_t>(node >> 8U), static_cast<std::uint8_t>(node & 0xffU)},
      port);
}

/// One simulated process: a production NodeCore, driven as the daemon drives it, with stand-ins for
/// its data and its worker thread. SimCluster decides when its two threads run.
class SimNode {
 public:
  /// `dataset` is null without real learning. All references must outlive the node.
  SimNode(const SimOptions& options, const SimData* dataset, std::size_t index, bool must_meet_peer,
          std::mt19937_64& random, Instant now);

  /// Describes the node's data. With `share`, includes the statistics of that share of split text.
  [[nodiscard]] sgd::LocalData data(sgd::StatsAssignment share = {}) const;
  /// Offers the node's data to the run that it has joined, or starts to download the run's data.
  void offer_or_fetch_data(Instant now);
  /// Stores a downloaded chunk. After the last chunk, verifies the data and passes them to the run.
  void store_chunk(const sgd::FetchResult& chunk, Instant now, NodeOutbox& out);
  /// Starts the worker. It calls `wake` when it needs a turn of the network thread.
  void start_training(Instant now, const std::function<void()>& wake);
  /// Asks the worker to exit. The run is notified in the first turn after the worker has exited.
  void stop_training();
  /// Runs one turn of the event loop, as Node::run_turn() does.
  void run_turn(Instant now, NodeOutbox& out);
  /// Returns when the next turn is due if no input arrives.
  [[nodiscard]] Instant next_deadline() const;
  /// Runs one step of the worker thread; see Scheduler::Step.
  [[nodiscard]] std::optional<Duration> step_worker();
  [[nodiscard]] bool worker_has_work() const { return session_ && session_->has_work(); }
  /// Records a violation if the phase, the round or the commit number has decreased within a run.
  /// Returns true if the node has entered a new round.
  bool check_progress();

  NodeCore core;

  // Set by the cluster and by tests.
  bool is_up = true;
  bool has_data = false;
  double speed = 1;  ///< Scales the worker's speed. At 0 the worker hangs, but the node responds.
  Instant stalled_until{};

  // Observations, for tests to check.
  std::uint64_t trained_updates = 0;  ///< The rows that the worker trained on, published or not.
  std::vector<std::uint32_t> row_counts;  ///< How often the worker trained on each row.
  std::uint64_t max_applied_updates = 0;  ///< The replica's peak during synchronous training.
  Bytes downloaded;                       ///< The training data received from donors so far.
  std::size_t corrupt_downloads = 0;      ///< How often the downloaded data were corrupt.
  std::vector<std::string> violations;    ///< Descriptions of the invariants that were broken.

 private:
  struct Progress {
    sgd::RunId run = 0;
    sgd::Phase phase = sgd::Phase::kNoRun;
    std::uint64_t round = 0;
    std::uint64_t commit = 0;
  };

  // These functions mirror those of daemon::Trainer in daemon/node/services/trainer.cpp.
  void step_training(Instant now, NodeOutbox& out);
  void feed(Instant now);
  void update_worker_control(Instant now);
  [[nodiscard]] Duration flush_interval() const;

  /// Records `violation`, at most once, if `condition` is false.
  void require(bool condition, const char* violation);

  const SimOptions& options_;
  const SimData* dataset_;
  std::size_t index_;
  std::mt19937_64& random_;
  std::optional<SimSession> session_;
  Instant next_flush_{};
  Instant next_feed_ = Instant::max();  ///< Set if the last feed() was rate-limited.
  bool is_throttled_ = false;           ///< True if the limit on unacknowledged rows is reached.
  Progress progress_;
};

}  // namespace hogwild::sim
