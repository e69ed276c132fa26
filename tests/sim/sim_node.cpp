#include "tests/sim/sim_node.hpp"

#include <algorithm>
#include <memory>
#include <utility>

namespace hogwild::sim {
namespace {

/// Returns the byte at `offset` of the pseudo-random data that nodes download from each other.
std::byte data_byte(std::uint64_t offset) {
  return static_cast<std::byte>(offset * 0x9e3779b97f4a7c15U >> 56U);
}

/// Returns the summary of a shard. Even nodes have the even features, and odd nodes the odd ones.
std::shared_ptr<const sgd::DataSummary> make_shard_summary(const SimOptions& options,
                                                           std::size_t index) {
  sgd::DataSummary summary{.rows = options.rows,
                           .fingerprint = 100 + index,
                           .test_fingerprint = options.has_private_test ? 0U : 78U,
                           .labels = {-1, 1}};
  for (std::uint32_t j = index % 2; j < options.features; j += 2) summary.features.push_back(j);
  summary.frequency.assign(summary.features.size(), 5);
  summary.entries.assign(summary.features.size(), {.mean = 0.5F, .extreme = 0.5F});
  summary.label_weights.assign(summary.labels.size(), summary.total_weight() / 2);
  return std::make_shared<const sgd::DataSummary>(std::move(summary));
}

/// Returns the summary of a share of split text. Segments grow in size; the first may be empty.
std::shared_ptr<const sgd::DataSummary> make_split_summary(const SimOptions& options,
                                                           sgd::StatsAssignment share) {
  sgd::DataSummary summary{.fingerprint = share.index, .test_fingerprint = 78, .assignment = share};
  const std::uint64_t count = options.text_segments;
  const auto first_row = [&](std::uint64_t i) { return options.rows * i * i / count / count; };
  for (std::uint64_t i = share.index; i < count; i += share.count) {
    summary.segments.push_back({first_row(i + 1) - first_row(i), 0, i});
  }
  summary.rows = sgd::count_segment_rows(summary.segments);
  if (summary.rows > 0) summary.labels = {-1, 1};
  for (std::uint32_t j = 0; summary.rows > 0 && j < options.features; ++j)
    summary.features.push_back(j);
  summary.frequency.assign(summary.features.size(), 1);
  summary.entries.assign(summary.features.size(), {.mean = 0.5F, .extreme = 0.5F});
  summary.label_weights.assign(summary.labels.size(), summary.total_weight() / 2);
  return std::make_shared<const sgd::DataSummary>(std::move(summary));
}

daemon::NodeCoreOptions make_core_options(const SimOptions& options, std::size_t index,
                                          bool must_meet_peer, bool names_training_data,
                                          std::mt19937_64& random, Instant now) {
  daemon::NodeCoreOptions core;
  // Draw in separate statements, because the evaluation order of arguments is unspecified.
  const std::uint64_t low = random();
  core.self.id = membership::NodeId::from_words(random(), low);
  core.random_seed = random();
  core.self.name = node_name(index);
  core.self.gossip = node_endpoint(index);
  core.self.start_time_unix_ms =
      1 + static_cast<std::uint64_t>(now.time_since_epoch() / std::chrono::milliseconds(1));
  core.run.must_meet_peer = must_meet_peer;
  core.run.names_training_data = names_training_data;
  core.self.meta = daemon::encode_meta({"127.0.0.1:7421", "sim"});
  if (options.is_encrypted) core.keys.emplace_back().id = 1;
  sgd::RunSettings& settings = core.run.settings;
  settings.epochs = options.epochs;
  settings.expect = options.expect;
  settings.loss_interval = {false, static_cast<std::uint64_t>(options.loss_interval.count())};
  settings.early_stopping = options.early_stopping;
  settings.is_sharded = options.is_sharded;
  settings.has_private_test = options.has_private_test;
  settings.is_split = options.is_split;
  if (options.is_regression) settings.loss = sgd::Loss::kSquared;
  core.run.explicit_settings = options.explicit_settings;
  if (options.has_exact_finish) {
    settings.epochs = 0;
  } else {
    core.run.explicit_settings.emplace("early-stopping", std::to_string(options.early_stopping));
  }
  if (options.is_sync) {
    settings.mode = "sync";
    settings.broadcast_interval = options.round_updates > 0
                                      ? sgd::Interval{true, options.round_updates}
                                      : sgd::Interval{false, 20};
    settings.seed = options.run_seed;
    core.run.explicit_settings["broadcast-interval"] = settings.broadcast_interval.text();
  }
  if (options.configure) options.configure(settings);
  core.run.delta_log_bytes = options.delta_log_bytes;
  core.run.donor_bytes_per_second = options.donor_bytes_per_second;
  core.run.chunk_bytes = options.chunk_bytes;
  core.run.max_ended_origins = options.max_ended_origins;
  core.run.max_inline_bytes = options.max_inline_bytes;
  return core;
}

}  // namespace

SimNode::SimNode(const SimOptions& options, const SimData* dataset, std::size_t index,
                 bool must_meet_peer, bool names_training_data, std::mt19937_64& random,
                 Instant now)
    : core(make_core_options(options, index, must_meet_peer, names_training_data, random, now),
           now),
      has_data(names_training_data),
      speed(index < options.slow_nodes ? 0.25 : 1),
      row_counts(options.rows),
      options_(options),
      dataset_(dataset),
      index_(index),
      data_variant_(options.data_variant),
      shard_(options.shard.value_or(index)),
      is_shard_empty_(options.is_shard_empty),
      random_(random) {}

sgd::LocalData SimNode::data(sgd::StatsAssignment share) const {
  if (!has_data || is_shard_empty_) return {};
  sgd::LocalData data{.has_train = true,
                      .has_test = index_ < options_.nodes_with_test_data,
                      .test_fingerprint = options_.has_private_test ? 0U : 78U};
  if (options_.has_exact_finish) data.nonzeros = 10 * options_.rows;
  if (options_.is_sharded) data.summary = make_shard_summary(options_, shard_);
  if (share.count > 0) data.summary = make_split_summary(options_, share);
  if (options_.text_segments > 0) {
    data.text_id = 79 + data_variant_;
    return data;
  }
  sgd::RunConstants constants;
  constants.rows = options_.rows;
  constants.positive_shares = {0.5};
  if (options_.is_regression) constants.labels = sgd::LabelEncoding::regression();
  constants.train_fingerprint = 77 + data_variant_;
  constants.test_fingerprint = 78;
  constants.preconditioner.assign(options_.features, 1.0F);
  for (std::uint32_t j = 0; j < options_.features; ++j) constants.feature_ids.push_back(j);
  if (dataset_ != nullptr) dataset_->describe(constants);
  if (options_.nodes_with_test_data == 0) data.test_fingerprint = constants.test_fingerprint = 0;
  data.constants = std::make_shared<const sgd::RunConstants>(std::move(constants));
  return data;
}

void SimNode::leave(LeaveCause cause, Instant now, NodeOutbox& out) {
  if (leave_cause == LeaveCause::kNone) leave_cause = cause;
  core.leave(now, out);
}

void SimNode::fetch_data(Instant now) {
  if (options_.data_bytes == 0) return;
  downloaded.clear();
  core.run().fetch_data(sgd::DataSplit::kTrain, 0, 0, now);
}

void SimNode::offer_data() {
  if (options_.data_bytes == 0 || !has_data) return;
  const bool is_bad = index_ < options_.bad_donors;
  const auto read = [is_bad](std::uint64_t offset, std::span<std::byte> bytes) {
    for (std::byte& byte : bytes) byte = data_byte(is_bad ? ~offset++ : offset++);
  };
  core.run().offer_data(sgd::DataSplit::kTrain, {1, options_.data_bytes, read});
}

void SimNode::store_chunk(const sgd::FetchResult& chunk, Instant now, NodeOutbox& out) {
  if (is_disk_full) return leave(LeaveCause::kDiskFull, now, out);
  if (chunk.is_restart) downloaded.clear();
  require(chunk.offset == downloaded.size(), "a piece out of order");
  for (const Bytes& part : chunk.parts)
    downloaded.insert(downloaded.end(), part.begin(), part.end());
  core.run().on_chunk_stored(sgd::DataSplit::kTrain, chunk.size(), now);
  if (!chunk.is_last) return;
  for (std::uint64_t i = 0; i < downloaded.size(); ++i) {
    if (downloaded[i] == data_byte(i)) continue;
    require(options_.bad_donors > 0, "data fetched wrongly");
    ++corrupt_downloads;
    core.run().report_corrupt_data(sgd::DataSplit::kTrain, now);
    return fetch_data(now);
  }
  require(downloaded.size() == options_.data_bytes, "data cut short");
  has_data = true;
  core.call_run(now, out, &sgd::Run::on_data_loaded, data());
}

// ── Training ──

void SimNode::start_training(const std::function<void()>& wake) {
  require(!session_, "training started twice");
  session_.emplace(*core.run().joined(), dataset_ == nullptr ? nullptr : &dataset_->train(),
                   random_, wake);
  wake();
}

void SimNode::stop_training() {
  if (session_) session_->stop();
}

void SimNode::run_turn(Instant now, NodeOutbox& out) {
  if (session_ && session_->has_exited()) {
    core.call_run(now, out, &sgd::Run::on_workers_stopped, session_->channel);
    session_.reset();
  }
  core.on_tick(now, out);
  if (session_)
    next_drive_at_ = core.drive_workers(session_->channel, /*has_backlog=*/false, now, out);
}

Instant SimNode::next_deadline() const {
  return session_ ? std::min(core.next_deadline(), next_drive_at_) : core.next_deadline();
}

std::optional<Duration> SimNode::step_worker() {
  if (!session_) return std::nullopt;
  return session_->step(speed * options_.updates_per_second, [this](sgd::RowRange rows) {
    trained_updates += rows.count;
    for (std::uint32_t i = 0; i < rows.count; ++i) ++row_counts[rows.first + i];
  });
}

// ── Invariants ──

void SimNode::require(bool condition, const char* violation) {
  if (!condition && std::ranges::count(violations, violation) == 0)
    violations.emplace_back(violation);
}

bool SimNode::check_progress() {
  const sgd::Run& run = core.run();
  if (run.spec() == nullptr) return false;
  if (run.spec()->id != progress_.run) {
    progress_ = {.run = run.spec()->id};
    max_applied_updates = 0;
  }
  // The phase may step back when a final record is replaced by a record with more updates.
  const sgd::Phase before = std::exchange(progress_.phase, run.phase());
  const bool is_replaced = before == sgd::Phase::kConfirmed && run.phase() == sgd::Phase::kStopped;
  require(run.phase() >= before || is_replaced, "the phase fell");
  if (run.rounds() == nullptr) return false;
  // This bounds the work in flight: each member has at most one uncommitted contribution. Only a
  // snapshot from the other side of a partition can undo a commit during a round.
  const sgd::Replica& replica = *run.replica();
  const bool is_committed = replica.last_committed_seq(replica.self()) >= replica.last_seq();
  const bool is_in_round = session_ && session_->channel.barrier->is_running();
  const bool was_in_round = std::exchange(progress_.is_in_round, is_in_round);
  require(is_committed || !is_in_round || was_in_round,
          "began a round while its previous contribution was uncommitted");
  // Deltas that are retransmitted after the stop may arrive too late for the final state.
  if (run.phase() == sgd::Phase::kTraining) {
    max_applied_updates = std::max(max_applied_updates, run.replica()->sums().updates());
  }
  const sgd::RoundCommit& commit = run.rounds()->last_commit();
  require(commit.round >= progress_.round, "the round fell");
  require(commit.number >= progress_.commit, "the commit number decreased");
  progress_.commit = commit.number;
  return commit.round != std::exchange(progress_.round, commit.round);
}

}  // namespace hogwild::sim
