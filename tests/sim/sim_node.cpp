#include "tests/sim/sim_node.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "daemon/os/exit_code.hpp"

namespace hogwild::sim {
namespace {

/// Returns the byte at `offset` of the pseudo-random data that nodes download from each other.
std::byte data_byte(std::uint64_t offset) {
  return static_cast<std::byte>(offset * 0x9e3779b97f4a7c15U >> 56U);
}

daemon::NodeCoreOptions make_core_options(const SimOptions& options, const SimProcess& process,
                                          const sgd::ResourceUsage& usage, std::mt19937_64& random,
                                          Instant now) {
  daemon::NodeCoreOptions core;
  // Draw in separate statements, because the evaluation order of arguments is unspecified.
  const std::uint64_t low = random();
  core.self.id = membership::NodeId::from_words(random(), low);
  core.random_seed = random();

  core.self.name = process.name;
  core.self.gossip = node_endpoint(process.address);
  const Duration wall_time = now.time_since_epoch() + process.clock_offset;
  core.self.start_time_unix_ms =
      1 + static_cast<std::uint64_t>(wall_time / std::chrono::milliseconds(1));
  core.self.meta = daemon::encode_meta({"127.0.0.1:7421", "sim"});

  if (options.is_encrypted) core.keys.emplace_back().id = 1;
  core.run = process.run;
  core.run.read_usage = [&usage] { return usage; };
  return core;
}

SimFiles choose_files(const SimOptions& options, std::size_t index) {
  if (options.is_shard_empty) return {};
  const std::uint64_t shard = options.is_sharded ? options.shard.value_or(index) : 0;
  const SimTask task = options.is_regression ? SimTask::kNoisyRegression : options.task;
  // Training files have even seeds, and test files odd seeds.
  SimFiles files{
      .train = SimFile{task, options.rows, options.features, 2 * (options.data_variant + shard)},
      .text_segments = options.text_segments};
  if (index < options.nodes_with_test_data) {
    files.test = {task, options.is_learning ? 2'000U : 100U, options.features,
                  options.has_private_test ? 2 * shard + 1 : 1};
  }
  return files;
}

}  // namespace

SimProcess make_process(const SimOptions& options, std::size_t index,
                        std::vector<std::size_t> seeds, bool has_data) {
  sgd::RunOptions run;
  run.must_meet_peer = !seeds.empty();
  run.names_training_data = has_data;

  sgd::JobOptions& job = run.job;
  job = {.solver = sgd::SolverKind::kSgd,  // A refinement would hide the faults of the first stage.
         .loss = options.is_regression ? sgd::Loss::kSquared : sgd::Loss::kHinge,
         .lambda = sgd::LambdaOption{1e-4},
         .bias = false,
         .loss_interval =
             sgd::Interval{false, static_cast<std::uint64_t>(options.loss_interval.count())},
         .is_sharded = options.is_sharded,
         .is_split = options.is_split};

  if (options.min_loss > 0) job.min_loss = options.min_loss;
  if (options.epochs > 0) job.epochs = options.epochs;
  if (seeds.empty() || options.defines_job) job.expect = options.expect;
  if (options.has_private_test) job.holdout = 0.1;
  if (options.task == SimTask::kOneFeaturePerRow) job.labels = {-1, 1};
  if (options.is_sync) {
    job.mode = sgd::Mode::kSync;
    if (options.round_updates > 0) job.broadcast_interval = {true, options.round_updates};
  }
  if (options.configure) options.configure(job);

  run.delta_log_bytes = options.delta_log_bytes;
  run.max_ended_origins = options.max_ended_origins;
  run.max_inline_bytes = options.max_inline_bytes;

  return {.name = node_name(index),
          .address = index,
          .seeds = std::move(seeds),
          .run = std::move(run),
          .files = has_data ? choose_files(options, index) : SimFiles()};
}

SimNode::SimNode(const SimOptions& options, SimProcess started, std::mt19937_64& random,
                 Instant now)
    : process(std::move(started)),
      started_at(now),
      core(make_core_options(options, process, usage, random, now), now),
      speed(process.address < options.slow_nodes ? 0.25 : 1),
      cpu_quota(options.cpu_quota),
      options_(options),
      random_(random),
      // The periods of different machines are not aligned.
      quota_(now + std::chrono::milliseconds(37 * process.address) % CpuQuota::kPeriod) {}

sgd::LocalData SimNode::describe_data() const {
  sgd::LocalData description = data.description();
  if (process.address < options_.small_nodes) description.memory_bytes = 0;
  return description;
}

void SimNode::leave(LeaveCause cause, Instant now) {
  if (leave_cause == LeaveCause::kNone) leave_cause = cause;
  if (cause == LeaveCause::kRefused || cause == LeaveCause::kTimedOut) {
    core.set_leave_reason(Bytes{std::byte{daemon::kRefused}});
  }
  core.leave(now);
}

void SimNode::fetch_data(Instant now) {
  if (options_.data_bytes == 0) return;
  downloaded.clear();
  core.run().row_transfers().start_download(sgd::DataSplit::kTrain, 0, now);
}

void SimNode::offer_data() {
  if (options_.data_bytes == 0 || data.rows().train == nullptr) return;
  const bool is_bad = process.address < options_.bad_donors;
  const auto read = [is_bad, size = options_.data_bytes,
                     bytes = Bytes()](std::uint64_t offset) mutable {
    bytes.resize(std::min(sgd::kMaxChunkBytes, size - std::min(size, offset)));
    for (std::byte& byte : bytes) byte = data_byte(is_bad ? ~offset++ : offset++);
    return std::span<const std::byte>(bytes);
  };
  core.run().row_transfers().offer(sgd::DataSplit::kTrain, read);
}

bool SimNode::store_chunk(const sgd::FetchedRows& chunk, Instant now) {
  if (is_disk_full) {
    leave(LeaveCause::kDiskFull, now);
    return false;
  }

  for (const Bytes& part : chunk.chunks) {
    downloaded.insert(downloaded.end(), part.begin(), part.end());
  }
  core.run().row_transfers().on_chunk_stored(sgd::DataSplit::kTrain, now);
  if (!chunk.is_last) return false;

  // Verify the complete download, and start over at the first wrong byte.
  for (std::uint64_t i = 0; i < downloaded.size(); ++i) {
    if (downloaded[i] == data_byte(i)) continue;
    require(options_.bad_donors > 0, "data fetched wrongly");
    ++corrupt_downloads;
    core.run().row_transfers().report_corrupt_data(sgd::DataSplit::kTrain, now);
    fetch_data(now);
    return false;
  }
  require(downloaded.size() == options_.data_bytes, "data cut short");
  return true;
}

// ── Training ──

void SimNode::start_training(const std::function<void()>& wake) {
  require(!session_, "training started twice");
  const sgd::TrainingRows* rows = data.rows().train;
  row_counts.resize(rows->row_count());
  session_.emplace(*core.run().state(), *core.run().local().data(),
                   options_.is_learning ? rows : nullptr, options_.gradients_per_row, random_,
                   wake);
  wake();
}

void SimNode::stop_training() {
  if (session_) session_->stop();
}

void SimNode::run_turn(Instant now) {
  if (session_ && session_->has_exited()) {
    core.call_run(now, &sgd::Run::on_workers_stopped, session_->channel);
    session_.reset();
  }
  core.on_tick(now);
  if (session_) next_drive_at_ = core.drive_workers(session_->channel, /*has_backlog=*/false, now);
}

Instant SimNode::next_deadline() const {
  return session_ ? std::min(core.next_deadline(), next_drive_at_) : core.next_deadline();
}

std::optional<Duration> SimNode::step_worker() {
  is_in_slow_block_ = false;
  if (!session_) return std::nullopt;

  const auto find_time = [this](sgd::RowRange rows) {
    is_in_slow_block_ = speed < 1;
    return std::chrono::ceil<Duration>(find_training_time(rows) / speed);
  };
  return session_->step(/*hangs=*/speed == 0, find_time,
                        [this](sgd::RowRange rows) { record_work(rows); });
}

void SimNode::record_work(sgd::RowRange rows) {
  trained_updates += rows.count;
  usage.rows += rows.count;
  usage.nonzeros += rows.count * (is_in_third_segment(rows) ? options_.long_row_factor : 1);
  for (std::uint32_t i = 0; i < rows.count; ++i) ++row_counts[rows.first + i];

  const sgd::Replica& replica = *find_replica(core.run());
  work.add({.run = replica.run(),
            .shard = data.description().shard.value_or(sgd::ShardKey()).fingerprint,
            .rows = rows,
            .origin = replica.self(),
            .seq = replica.last_seq() + 1});
}

std::chrono::duration<double> SimNode::find_training_time(sgd::RowRange rows) {
  const std::uint32_t cost =
      is_in_third_segment(rows) ? options_.long_row_factor * options_.costly_row_factor : 1;
  const std::chrono::duration<double> time(rows.count * cost / options_.updates_per_second);
  if (data.files().text_segments == 0) return time;
  return time + read_segments(std::array{find_segment(data.files(), rows.first)});
}

bool SimNode::is_in_third_segment(sgd::RowRange rows) const {
  return data.files().text_segments > 0 && find_segment(data.files(), rows.first) % 3 == 2;
}

Duration SimNode::read_segments(std::span<const std::uint32_t> segments) {
  std::uint64_t rows = 0;
  for (const std::uint32_t index : segments) {
    const bool is_new = parsed_segments_.insert(index).second;
    if (is_new) rows += locate_segment(data.files(), index).count();
  }
  return options_.reading_time_per_row * static_cast<Duration::rep>(rows);
}

std::optional<Duration> SimNode::run_within_quota(FunctionRef<std::optional<Duration>()> step,
                                                  Instant now) {
  if (!cpu_quota) return step();
  if (const Duration delay = quota_.find_delay(*cpu_quota, now); delay > Duration::zero()) {
    return delay;
  }

  const std::optional<Duration> cost = step();
  const Duration cpu_time = cost.value_or(Duration::zero());
  quota_.charge(cpu_time);
  usage.cpu_s += std::chrono::duration<double>(cpu_time).count();
  usage.cpus = *cpu_quota;
  return cost;
}

// ── Invariants ──

void SimNode::require(bool condition, const char* violation) {
  if (!condition && std::ranges::count(violations, violation) == 0) {
    violations.emplace_back(violation);
  }
}

bool SimNode::is_impaired(Instant now) const {
  const bool has_slow_cpu =
      speed < 1 || is_in_slow_block_ || network_slowdown > 1 || cpu_quota != options_.cpu_quota;
  // A node has no steps during a stall, so the stall counts for a moment longer.
  const bool has_stalled = now < stalled_until + CpuQuota::kPeriod;
  return has_slow_cpu || has_stalled || link_bytes_per_second || tcp_delay > Duration::zero();
}

void SimNode::check_standby(bool has_cut_link, Instant now) {
  const sgd::ActiveRun* run = core.run().joined();
  if (run == nullptr) return;

  const char* violation = standby_check_.observe({.is_impaired = has_cut_link || is_impaired(now),
                                                  .is_on_standby = run->coverage().is_on_standby(),
                                                  .is_in_sgd = !core.run().stop_order()},
                                                 now);
  require(violation == nullptr, violation);
}

bool SimNode::check_progress() {
  const sgd::Run& run = core.run();
  if (run.spec() == nullptr) return false;
  if (run.spec()->id != progress_.run) {
    progress_ = {.run = run.spec()->id};
    max_applied_updates = 0;
    updates_at_entry = find_replica(run)->sums().updates();
  }

  // The phase may step back when a final record is replaced by a record with more updates.
  const sgd::Phase before = std::exchange(progress_.phase, run.phase());
  const bool is_replaced = before == sgd::Phase::kConfirmed && run.phase() == sgd::Phase::kStopped;
  require(run.phase() >= before || is_replaced, "the phase fell");
  if (find_rounds(run) == nullptr) return false;

  // This bounds the work in flight: each member has at most one uncommitted contribution. Only a
  // snapshot from the other side of a partition can undo a commit during a round.
  const sgd::Replica& replica = *find_replica(run);
  const bool is_committed = replica.last_committed_seq(replica.self()) >= replica.last_seq();
  const bool is_in_round = session_ && session_->channel.barrier->is_running();
  const bool was_in_round = std::exchange(progress_.is_in_round, is_in_round);
  require(is_committed || !is_in_round || was_in_round,
          "began a round while its previous contribution was uncommitted");

  // Deltas that are retransmitted after the stop may arrive too late for the final state.
  if (run.phase() == sgd::Phase::kTraining) {
    max_applied_updates = std::max(max_applied_updates, find_replica(run)->sums().updates());
  }

  const sgd::RoundCommit& commit = find_rounds(run)->last_commit();
  require(commit.round >= progress_.round, "the round fell");
  require(commit.number >= progress_.commit, "the commit number decreased");
  const bool is_new_round = commit.round != progress_.round;
  progress_.commit = commit.number;
  progress_.round = commit.round;
  return is_new_round;
}

}  // namespace hogwild::sim
