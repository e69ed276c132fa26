#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "daemon/node/node_core.hpp"
#include "tests/sim/sim_data.hpp"
#include "tests/sim/sim_resources.hpp"
#include "tests/sim/sim_session.hpp"

namespace hogwild::sim {

using daemon::Bytes;
using daemon::Endpoint;
using daemon::NodeCore;
using daemon::NodeOutbox;

/// What the network and the processes of a simulated cluster do. Shares are of datagrams.
struct SimOptions {
  std::uint64_t seed = 1;
  double drop = 0;
  double duplicate = 0;
  double reorder = 0;                    ///< share that is delayed by up to `reorder_by` more
  std::chrono::microseconds delay{200};  ///< one way, plus up to as much again
  std::chrono::milliseconds max_reorder_delay{20};
  std::uint64_t rows = 20'000;
  std::uint32_t features = 300;
  double epochs = 2;
  double updates_per_second = 40'000;  ///< of each node, while its worker has a core
  std::size_t slow_nodes = 0;          ///< of those started first, a quarter as fast
  std::uint32_t expect = 1;
  std::size_t delta_log_bytes = std::size_t{64} << 20U;
  double best_epoch = 0;  ///< at which the test loss is lowest; 0: it never changes
  std::uint64_t early_stopping = 0;
  /// Of the training data, which nodes without any fetch from the others; 0: they go without.
  std::uint64_t data_bytes = 0;
  double donor_bytes_per_second = 0;
  std::size_t chunk_bytes = sgd::kMaxChunkBytes;
  std::size_t bad_donors = 0;  ///< nodes before this one give wrong data
  bool is_encrypted = false;      ///< all nodes have one cluster key
  bool is_sync = false;
  std::uint64_t round_updates = 0;  ///< sync: a round's length in updates; 0: 20 ms
  std::uint64_t run_seed = 0;       ///< `--seed`
  bool is_sharded = false;          ///< `rows` are those of each node's private part
  bool is_split = false;
  bool is_regression = false;                    ///< `--loss squared`
  std::uint32_t text_segments = 0;             ///< of split text, which nodes survey; 0: a cache
  std::map<std::string, std::string> explicit_settings{};  ///< what the user gave to nodes that start now
  std::chrono::milliseconds load_time{0};        ///< how long these take to load their data
  std::chrono::milliseconds layout_time{0};         ///< node n lays out its part n times as long
  std::chrono::milliseconds loss_interval{200};
  std::chrono::milliseconds evaluation_time{3};        ///< how long one takes
  std::chrono::milliseconds final_evaluation_time{3};  ///< the same, of all rows
  std::chrono::milliseconds transfer_time{0};          ///< how long an answer of 1 kB or more takes
  std::chrono::milliseconds upload_time{10};           ///< how long it takes
  std::size_t nodes_with_test_data = 1000;                      ///< nodes from this one on have no test data
  /// Nodes train and evaluate a real model on SimData. Not with shards, split text or numbers.
  bool is_learning = false;
  Limits limits{};
};

inline constexpr std::uint16_t kGossipPort = 7420;
inline constexpr std::uint16_t kDataPort = 7422;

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

  /// What it has loaded. With `share`, it has surveyed that share of split text.
  [[nodiscard]] sgd::LocalData data(sgd::StatsAssignment share = {}) const;
  /// Offers its data to the run that it has joined, or begins to fetch them.
  void offer_or_fetch_data(Instant now);
  /// Stores and checks a piece of fetched data. Loads the data after the last piece.
  void store_chunk(const sgd::FetchResult& chunk, Instant now, NodeOutbox& out);
  /// Starts the worker. It calls `wake` when it needs a turn of the network thread.
  void start_training(Instant now, const std::function<void()>& wake);
  /// Tells the worker to leave. The run learns of it in the turn after the worker has left.
  void stop_training();
  /// Takes a turn of the network thread, as Node::take_turn() does.
  void run_turn(Instant now, NodeOutbox& out);
  /// Returns when the next turn is due if no input arrives.
  [[nodiscard]] Instant next_deadline() const;
  /// Runs one step of the worker thread; see Scheduler::Step.
  [[nodiscard]] std::optional<Duration> step_worker();
  [[nodiscard]] bool worker_has_work() const { return session_ && session_->has_work(); }
  /// Checks that phase, round and border never fall within a run. Returns true in a new round.
  bool check_progress();

  NodeCore core;

  // Set by the cluster and by tests.
  bool is_up = true;
  bool has_data = false;
  double speed = 1;  ///< of its workers; 0: they hang, while the node goes on answering
  Instant stalled_until{};

  // What happened to it.
  std::uint64_t trained_updates = 0;              ///< updates of its workers, published or not
  std::vector<std::uint32_t> row_counts;  ///< how often they trained on each row
  std::uint64_t max_applied_updates = 0;        ///< by rounds: of its state, before its run stopped
  Bytes downloaded;
  std::size_t report_corrupt_data = 0;  ///< how often `fetched` was not the run's data
  std::vector<std::string> violations;

 private:
  struct Progress {
    sgd::RunId run = 0;
    sgd::Phase phase = sgd::Phase::kNoRun;
    std::uint64_t round = 0;
    std::uint64_t commit = 0;
  };

  // These mirror the functions of NodeTraining in daemon/node/node_training.cpp.
  void step_training(Instant now, NodeOutbox& out);
  void feed(Instant now);
  void update_worker_control(Instant now);
  [[nodiscard]] Duration flush_interval() const;

  /// Records a violation, once, unless `holds`.
  void require(bool condition, const char* violation);

  const SimOptions& options_;
  const SimData* dataset_;
  std::size_t index_;
  std::mt19937_64& random_;
  std::optional<SimSession> session_;
  Instant next_flush_{};
  Instant next_feed_ = Instant::max();  ///< set if the queue could not be filled
  bool is_throttled_ = false;           ///< see Supply::kHeldBack
  Progress progress_;
};

}  // namespace hogwild::sim
