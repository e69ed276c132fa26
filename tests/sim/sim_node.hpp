#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <random>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "daemon/core/node_core.hpp"
#include "tests/sim/row_check.hpp"
#include "tests/sim/sim_data.hpp"
#include "tests/sim/sim_resources.hpp"
#include "tests/sim/sim_session.hpp"
#include "tests/sim/standby_check.hpp"
#include "tests/support/function_ref.hpp"

namespace hogwild::sim {

// Simulations check more of a run than its status shows. Each result is null or 0 without a run.
inline const sgd::Replica* find_replica(const sgd::Run& run) {
  return run.joined() ? &run.state()->replica() : nullptr;
}
inline const sgd::Rounds* find_rounds(const sgd::Run& run) {
  return run.joined() ? run.joined()->rounds() : nullptr;
}
inline sgd::PeerId find_elected(const sgd::Run& run) {
  return run.joined() ? run.joined()->election().ranking().coordinator() : 0;
}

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
  std::size_t slow_nodes = 0;   ///< This many of the first nodes run at a quarter of the speed.
  std::size_t small_nodes = 0;  ///< The first nodes, which have no memory for refinement.
  std::uint32_t expect = 1;     ///< `--expect`
  std::size_t delta_log_bytes = std::size_t{64} << 20U;
  double min_loss = 0;  ///< `--min-loss`, unless it is 0.
  /// The size of the training data that nodes without data download. 0 disables downloads.
  std::uint64_t data_bytes = 0;
  double donor_bytes_per_second = 0;  ///< Limits each node's TCP bodies, unless it is 0.
  std::size_t max_ended_origins = sgd::RunOptions().max_ended_origins;
  std::size_t bad_donors = 0;  ///< This many of the first nodes serve corrupt data.
  bool is_encrypted = false;   ///< True if all nodes share a cluster key.
  bool is_sync = false;
  std::uint64_t round_updates = 0;  ///< The length of a round in updates, or 0 for timed rounds.
  bool is_sharded = false;          ///< `--shard`; `rows` is then the size of each shard.
  bool is_split = false;            ///< `--split`
  bool is_regression = false;       ///< `--loss squared`
  /// The segments under `--split`, or 0 for a pipe, of which each node reads all rows.
  std::uint32_t text_segments = 0;
  /// The rows of every third segment have this many times the nonzeros, and take that much longer.
  std::uint32_t long_row_factor = 1;
  /// The same rows take this much longer without more nonzeros, as if their ids were scattered.
  std::uint32_t costly_row_factor = 1;
  /// The CPU time to parse one row. A process parses a segment when it first needs it.
  std::chrono::microseconds reading_time_per_row{0};
  /// The cores that each process may use, in bursts; see CpuQuota. By default there is no quota.
  std::optional<double> cpu_quota{};
  bool defines_job = false;  ///< True to give `--expect` to every process with seeds.
  std::chrono::milliseconds layout_time{0};  ///< Node n takes n times this to lay out its shard.
  std::chrono::milliseconds loss_interval{200};
  std::chrono::milliseconds evaluation_time{3};
  std::chrono::milliseconds final_evaluation_time{3};
  std::chrono::milliseconds statistics_time{100};  ///< The minimum time to summarize a share.
  std::chrono::milliseconds sum_time{1};           ///< The time for a node's part of a sum.
  /// The extra delay of TCP responses of 1 kB or more.
  std::chrono::milliseconds transfer_time{0};
  std::size_t nodes_with_test_data = 1000;  ///< Nodes from this index on have no test data.
  /// True to learn from the rows. Otherwise workers add random gradients, which is cheaper.
  bool is_learning = false;
  double gradients_per_row = 0.25;  ///< The number of random gradients, which sets a delta's size.
  SimTask task = SimTask::kText;    ///< The data to learn from.
  /// If set, is called last to change the options of each node, such as the loss.
  std::function<void(sgd::JobOptions&)> configure{};
  /// Selects the training data. Nodes with different values have different rows.
  std::uint64_t data_variant = 0;
  /// The shard of the next process. By default, each process has its own shard.
  std::optional<std::size_t> shard{};
  bool is_shard_empty = false;    ///< True if the next process names a shard without rows.
  bool has_private_test = false;  ///< `--shard --test N%`
  /// Larger states are copied in slices, and coded in jobs that take `job_time`.
  std::size_t max_inline_bytes = sgd::RunOptions().max_inline_bytes;
  std::chrono::milliseconds job_time{20};
  bool allows_refusals = false;  ///< False if a refused node counts as a violation.
  Limits limits{};
};

inline constexpr std::uint16_t kGossipPort = 7420;

/// Returns the name of the node with this index.
inline std::string node_name(std::size_t node) { return "node-" + std::to_string(node); }

/// Returns the address of the node with this index, in 10.0.0.0/16.
inline Endpoint node_endpoint(std::size_t node, std::uint16_t port = kGossipPort) {
  return Endpoint::v4(
      {10, 0, static_cast<std::uint8_t>(node >> 8U), static_cast<std::uint8_t>(node & 0xffU)},
      port);
}

/// The command line and the circumstances of one process.
struct SimProcess {
  std::string name;
  std::size_t address = 0;           ///< See node_endpoint(). A restart may reuse an address.
  std::vector<std::size_t> seeds{};  ///< The addresses to join through.
  sgd::RunOptions run{};
  SimFiles files{};
  Duration load_time{0};
  Duration clock_offset{0};  ///< The error of the wall clock.
};

/// Returns the process that `options` describe, for the node with this `index`.
[[nodiscard]] SimProcess make_process(const SimOptions& options, std::size_t index,
                                      std::vector<std::size_t> seeds, bool has_data);

/// The reason why a simulated process has begun to leave.
enum class LeaveCause : std::uint8_t {
  kNone,
  kFinished,
  kSignal,
  kRefused,
  kTimedOut,
  kOverflow,
  kDiskFull
};

/// One simulated process: a production NodeCore, which also feeds the worker and decides what to
/// load, with stand-ins for its files and its worker thread. SimCluster decides when its two
/// threads run.
class SimNode {
 public:
  /// `options` and `random` must outlive the node.
  SimNode(const SimOptions& options, SimProcess started, std::mt19937_64& random, Instant now);

  /// Offers the node's data, if it has any, to the run that it has entered.
  void offer_data();
  /// Starts to download the run's data, if SimOptions::data_bytes allows that.
  void fetch_data(Instant now);
  /// Starts to leave the cluster, unless the node is already leaving.
  void leave(LeaveCause cause, Instant now);
  /// Returns the description of `data`, with the free memory of this node.
  [[nodiscard]] sgd::LocalData describe_data() const;
  /// Stores a downloaded chunk. Returns true if the download is now complete and correct.
  [[nodiscard]] bool store_chunk(const sgd::FetchedRows& chunk, Instant now);
  /// Starts the worker. It calls `wake` when it needs a turn of the network thread.
  void start_training(const std::function<void()>& wake);
  /// Makes the worker, if there is one, compute a value that is too large.
  void overflow() {
    if (session_) session_->overflow();
  }
  /// Asks the worker to exit. The run is notified in the first turn after the worker has exited.
  void stop_training();
  /// Runs one turn of the event loop, as Node::run_turn() does.
  void run_turn(Instant now);
  /// Returns when the next turn is due if no input arrives.
  [[nodiscard]] Instant next_deadline() const;
  /// Runs one step of the worker thread; see Scheduler::Step.
  [[nodiscard]] std::optional<Duration> step_worker();
  [[nodiscard]] bool worker_has_work() const { return session_ && session_->has_work(); }
  /// Returns the time to parse the `segments`, unless this process has parsed them before.
  [[nodiscard]] Duration read_segments(std::span<const std::uint32_t> segments);
  /// Runs `step` on one of the node's threads, unless the CPU quota delays it; see Scheduler::Step.
  [[nodiscard]] std::optional<Duration> run_within_quota(
      FunctionRef<std::optional<Duration>()> step, Instant now);
  /// Applies StandbyCheck. `has_cut_link` is true if traffic from or to this node is dropped.
  void check_standby(bool has_cut_link, Instant now);
  /// Records a violation if the phase, the round or the commit number has decreased within a run.
  /// Returns true if the node has entered a new round.
  bool check_progress();

  const SimProcess process;
  const Instant started_at;
  sgd::ResourceUsage usage;  ///< Counts the CPU time only under a quota.
  NodeCore core;
  SimData data;

  // Set by the cluster and by tests.
  bool is_up = true;
  int network_slowdown = 1;  ///< Multiplies the CpuCosts of this node's network thread.
  double speed = 1;  ///< Scales the worker's speed. At 0 the worker hangs, but the node responds.
  std::optional<double> cpu_quota;              ///< Starts as SimOptions::cpu_quota.
  std::optional<double> link_bytes_per_second;  ///< If set, replaces the value in Limits.
  Instant stalled_until{};
  bool is_disk_full = false;   ///< True if downloads cannot be stored.
  bool hangs_in_sums = false;  ///< True if the node responds, but never completes a sum.
  Duration sum_delay{0};       ///< Is added to SimOptions::sum_time.
  Duration tcp_delay{0};       ///< Delays each TCP message that the node sends or receives.

  // Observations, for tests to check.
  std::uint64_t trained_updates = 0;  ///< The rows that the worker trained on, published or not.
  std::vector<std::uint32_t> row_counts;  ///< How often the worker trained on each row.
  WorkLog work;
  std::uint64_t max_applied_updates = 0;  ///< The replica's peak during synchronous training.
  std::uint64_t updates_at_entry = 0;     ///< The updates with which the node entered its run.
  Bytes downloaded;                       ///< The training data received from donors so far.
  std::size_t corrupt_downloads = 0;      ///< How often the downloaded data were corrupt.
  LeaveCause leave_cause = LeaveCause::kNone;
  std::string leave_reason;              ///< The explanation, if the run told the node to leave.
  std::optional<sgd::ModelState> model;  ///< The model that the node has exported.
  std::vector<std::string> violations;   ///< Descriptions of the invariants that were broken.

 private:
  struct Progress {
    sgd::RunId run = 0;
    sgd::Phase phase = sgd::Phase::kNoRun;
    std::uint64_t round = 0;
    std::uint64_t commit = 0;
    bool is_in_round = false;
  };

  /// Records `violation`, at most once, if `condition` is false.
  void require(bool condition, const char* violation);
  [[nodiscard]] bool is_impaired(Instant now) const;
  /// Returns the time that the worker needs for `rows`, at a `speed` of 1.
  [[nodiscard]] std::chrono::duration<double> find_training_time(sgd::RowRange rows);
  /// Returns true if the `rows` are subject to SimOptions::long_row_factor and costly_row_factor.
  [[nodiscard]] bool is_in_third_segment(sgd::RowRange rows) const;
  void record_work(sgd::RowRange rows);

  const SimOptions& options_;
  std::mt19937_64& random_;
  std::optional<SimSession> session_;
  Instant next_drive_at_{};
  Progress progress_;
  std::set<std::uint32_t> parsed_segments_;
  bool is_in_slow_block_ = false;  ///< A block keeps the `speed` with which it began.
  CpuQuota quota_;
  StandbyCheck standby_check_;
};

}  // namespace hogwild::sim
