#include "tests/sim/sim_node.hpp"

#include <algorithm>
#include <memory>
#include <utility>

namespace hogwild::sim {
namespace {

constexpr double kFlushSeconds = std::chrono::duration<double>(kFlushInterval).count();

/// Of the data that nodes fetch from each other.
std::byte data_byte(std::uint64_t offset) {
  return static_cast<std::byte>(offset * 0x9e3779b97f4a7c15U >> 56U);
}

/// Node `index` has every other feature, from this one on; all together have all.
std::shared_ptr<const sgd::PartSummary> part_of(const SimOptions& options, std::size_t index) {
  sgd::PartSummary part{
      .rows = options.rows, .fingerprint = 100 + index, .test_fingerprint = 78, .labels = {-1, 1}};
  for (std::uint32_t j = index % 2; j < options.features; j += 2) part.features.push_back(j);
  part.frequency.assign(part.features.size(), 5);
  part.mean_square.assign(part.features.size(), 0.5);
  return std::make_shared<const sgd::PartSummary>(std::move(part));
}

/// Segments grow in size, and the first one may be empty.
std::shared_ptr<const sgd::PartSummary> survey_of(const SimOptions& options,
                                                  sgd::SurveyShare share) {
  sgd::PartSummary part{.fingerprint = share.index, .test_fingerprint = 78, .share = share};
  const std::uint64_t count = options.text_segments;
  const auto first_row = [&](std::uint64_t i) { return options.rows * i * i / count / count; };
  for (std::uint64_t i = share.index; i < count; i += share.count) {
    part.segments.push_back({first_row(i + 1) - first_row(i), 0, i});
  }
  part.rows = sgd::row_count_of(part.segments);
  if (part.rows > 0) part.labels = {-1, 1};
  for (std::uint32_t j = 0; part.rows > 0 && j < options.features; ++j) part.features.push_back(j);
  part.frequency.assign(part.features.size(), 1);
  part.mean_square.assign(part.features.size(), 0.5);
  return std::make_shared<const sgd::PartSummary>(std::move(part));
}

daemon::NodeCoreOptions core_options(const SimOptions& options, std::size_t index,
                                     bool must_meet_peer, std::mt19937_64& random, Instant now) {
  daemon::NodeCoreOptions core;
  // Drawn one after the other: in which order a call draws its arguments depends on the processor.
  const std::uint64_t low = random();
  core.self.id = membership::NodeId::from_words(random(), low);
  core.random_seed = random();
  core.self.name = "node-" + std::to_string(index);
  core.self.gossip = endpoint_of(index);
  core.self.start_time_unix_ms =
      1 + static_cast<std::uint64_t>(now.time_since_epoch() / std::chrono::milliseconds(1));
  core.run.must_meet_peer = must_meet_peer;
  core.self.meta = daemon::encode_meta({kDataPort, "127.0.0.1:7421", "sim"});
  if (options.is_sealed) core.keys.emplace_back().id = 1;
  sgd::RunSettings& settings = core.run.settings;
  settings.epochs = options.epochs;
  settings.expect = options.expect;
  settings.loss_interval = {false, static_cast<std::uint64_t>(options.loss_interval.count())};
  settings.early_stopping = options.early_stopping;
  settings.is_sharded = options.is_sharded;
  settings.is_split = options.is_split;
  if (options.has_numbers) settings.loss = sgd::Loss::kSquared;
  core.run.given = options.given;
  core.run.given.emplace("early-stopping", std::to_string(options.early_stopping));
  if (options.is_sync) {
    settings.mode = "sync";
    settings.broadcast_interval = options.round_updates > 0
                                      ? sgd::Interval{true, options.round_updates}
                                      : sgd::Interval{false, 20};
    settings.seed = options.run_seed;
    core.run.given["broadcast-interval"] = settings.broadcast_interval.text();
    core.run.needs_majority = options.needs_majority;
  }
  core.run.retained_bytes = options.retained_bytes;
  core.run.donor_bytes_per_second = options.donor_bytes_per_second;
  core.run.piece_bytes = options.piece_bytes;
  return core;
}

}  // namespace

SimNode::SimNode(const SimOptions& options, std::size_t index, bool must_meet_peer,
                 std::mt19937_64& random, Instant now)
    : core(core_options(options, index, must_meet_peer, random, now), now),
      speed(index < options.slow_nodes ? 0.25 : 1),
      row_counts(options.rows),
      options_(options),
      index_(index),
      random_(random) {}

sgd::LocalData SimNode::data(sgd::SurveyShare share) const {
  if (!has_data) return {};
  sgd::LocalData data{
      .has_train = true, .has_test = index_ < options_.tested, .test_fingerprint = 78};
  if (options_.is_sharded) data.part = part_of(options_, index_);
  if (share.count > 0) data.part = survey_of(options_, share);
  if (options_.text_segments > 0) {
    data.text_id = 79;
    return data;
  }
  sgd::RunConstants& constants = data.constants.emplace();
  constants.rows = options_.rows;
  constants.positives = {options_.rows / 2};
  if (options_.has_numbers) constants.labels = sgd::LabelEncoding::numbers();
  constants.train_fingerprint = 77;
  constants.test_fingerprint = 78;
  constants.metric.assign(options_.features, 1.0F);
  for (std::uint32_t j = 0; j < options_.features; ++j) constants.file_index.push_back(j);
  return data;
}

void SimNode::share_data(Instant now) {
  if (options_.data_bytes == 0) return;
  if (!has_data) {
    fetched.clear();
    return core.run().fetch_data(sgd::DataPart::kTrain, 0, 0, now);
  }
  const bool is_bad = index_ < options_.bad_donors;
  const auto read = [is_bad](std::uint64_t offset, std::span<std::byte> bytes) {
    for (std::byte& byte : bytes) byte = data_byte(is_bad ? ~offset++ : offset++);
  };
  core.run().offer_data(sgd::DataPart::kTrain, {1, options_.data_bytes, read});
}

void SimNode::store(const sgd::Arrival& piece, Instant now, NodeOutbox& out) {
  if (piece.begins_anew) fetched.clear();
  require(piece.offset == fetched.size(), "a piece out of order");
  fetched.insert(fetched.end(), piece.bytes.begin(), piece.bytes.end());
  if (!piece.is_last) return;
  for (std::uint64_t i = 0; i < fetched.size(); ++i) {
    if (fetched[i] == data_byte(i)) continue;
    require(options_.bad_donors > 0, "data fetched wrongly");
    ++fetched_badly;
    core.run().fetched_badly(sgd::DataPart::kTrain, now);
    return share_data(now);
  }
  require(fetched.size() == options_.data_bytes, "data cut short");
  has_data = true;
  core.call_run(now, out, &sgd::Run::data_loaded, data());
}

void SimNode::stop_workers(Instant now, sgd::RunOutbox& out) {
  core.run().workers_stopped(&workers_->own, now, out);
  workers_.reset();
}

void SimNode::work(Instant now, NodeOutbox& out) {
  if (!workers_) return;
  if (options_.is_sync) {
    core.call_run(now, out, &sgd::Run::work_round, workers_->own, workers_->board, true);
    train_round();
    core.call_run(now, out, &sgd::Run::work_round, workers_->own, workers_->board, true);
    return;
  }
  train();
  core.with_run(now, out, [&](sgd::Run& run, sgd::RunOutbox& wanted) {
    run.flush(workers_->own, now, wanted);
    static_cast<void>(run.feed(workers_->queue, now));
  });
}

void SimNode::train() {
  allowance_ += speed * options_.updates_per_second * kFlushSeconds;
  while (allowance_ > 0) {
    const auto range = workers_->queue.pop();
    if (!range) break;
    learn(*range);
  }
  allowance_ = std::min(allowance_, 0.0);
}

// The one worker of a node trains for as long as it has time, and parks when its part is done or
// closed.
void SimNode::train_round() {
  const double rate = speed * options_.updates_per_second;
  allowance_ = std::min(allowance_ + rate * kFlushSeconds, rate);
  sgd::RoundBoard& board = workers_->board;
  if (!board.is_running()) return;
  if (!std::exchange(workers_->has_begun_round, true)) static_cast<void>(board.await(0));
  while (allowance_ > 0) {
    const auto range = board.next(0);
    if (!range) {
      allowance_ = 0;
      workers_->has_begun_round = false;
      return board.finish(0);
    }
    learn(*range);
  }
}

void SimNode::learn(sgd::RowRange rows) {
  allowance_ -= rows.count;
  trained += rows.count;
  for (std::uint32_t i = 0; i < rows.count; ++i) ++row_counts[rows.first + i];
  sgd::OwnWork& own = workers_->own;
  own.add_scalar(sgd::SumsLayout::kExamples, rows.count);
  own.add_scalar(sgd::SumsLayout::curvature(0), rows.count * 100);
  for (std::uint32_t i = 0; i < rows.count / 4; ++i) {
    const auto index = static_cast<std::uint32_t>(random_() % options_.features);
    const auto stripe = index / sgd::OwnWork::kStripe;
    const auto claim = own.try_claim(stripe);
    own.unsent(stripe)[index - own.stripe_begin(stripe)] +=
        static_cast<std::int32_t>(random_() % 41) - 20;
    ++own.versions(stripe)[(index - own.stripe_begin(stripe)) / sgd::kBlock];
  }
}

bool SimNode::check_progress() {
  const sgd::Run& run = core.run();
  if (run.info() == nullptr) return false;
  if (run.info()->id != progress_.run) {
    progress_ = {.run = run.info()->id};
    most_examples = 0;
  }
  // A final record may be replaced by one with more work.
  const sgd::Phase before = std::exchange(progress_.phase, run.phase());
  const bool is_replaced = before == sgd::Phase::kConfirmed && run.phase() == sgd::Phase::kStopped;
  require(run.phase() >= before || is_replaced, "the phase fell");
  if (run.rounds() == nullptr) return false;
  // What repair brings after the stop may come too late for the end that the others have made.
  if (run.phase() == sgd::Phase::kTraining) {
    most_examples = std::max(most_examples, run.replica()->sums().examples());
  }
  const sgd::Border& border = run.rounds()->border();
  require(border.round >= progress_.round, "the round fell");
  require(border.number >= progress_.border, "the number of the border fell");
  progress_.border = border.number;
  return border.round != std::exchange(progress_.round, border.round);
}

}  // namespace hogwild::sim
