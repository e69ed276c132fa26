#include "daemon/node/node_training.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

namespace hogwild::daemon {
namespace {

using std::chrono::milliseconds;

/// The interval at which a limited rate releases rows.
constexpr milliseconds kShortSupply{20};
/// The seconds over which the share of waiting is measured, and the share above which it is
/// reported.
constexpr double kSmoothed = 3;
constexpr double kMostWaiting = 0.2;

}  // namespace

NodeTraining::NodeTraining(NodeBase& node, const NodePorts& ports)
    : node_(node), ports_(ports), wake_(node.context) {
  wake_.start([this] {
    if (session_ && !session_->pool.has_running()) workers_left();
  });
}

void NodeTraining::start(const sgd::TrainingRows& rows) {
  const LearnOptions& learn = node_.options.learn;
  sgd::Run& run = node_.run();
  const unsigned workers = workers_for(rows, learn.threads);
  rule_ = node_.rule;
  session_ = std::make_unique<TrainingSession>(
      rows, *rule_, run.replica()->sums(), sgd::kernels_of(learn.instructions), workers, learn.pin,
      run.rounds() != nullptr, [this] { wake_.raise(); });
  const Instant now = NodeBase::Clock::now();
  set_pace(now);
  if (!session_->rounds) feed(now);
  next_flush_ = now;
  stepped_at_ = now;
  waiting_ratio_ = 0;
  is_waiting_ = false;
  session_->pool.start();
  node_.log.event(LogLevel::kMembership, "training_started",
                  {{"threads", workers}, {"instructions", sgd::to_string(learn.instructions)}});
  if (const std::size_t most = run.info()->most_trainers(); most < run.info()->founders.size()) {
    node_.log.event(
        LogLevel::kEvaluations, "run_is_short",
        {{"trainers", most}, {"hint", "the other nodes stand by; more --epochs use more nodes"}});
  }
}

void NodeTraining::stop() {
  if (!session_ || session_->is_stopping) return;
  session_->is_stopping = true;
  session_->pool.stop();  // the last worker wakes this thread
}

bool NodeTraining::may_publish() const {
  return !ports_.data().is_waiting() && node_.core->may_send(NodeBase::Clock::now());
}

void NodeTraining::step(Instant now) {
  if (!session_) return;
  if (session_->rounds) return work_round(now);
  note_waiting(now);
  const bool wants_rows = session_->pace.wants_rows.load(std::memory_order_relaxed);
  if (now >= next_flush_ || (is_held_back_ && wants_rows)) {
    flush(now);
  } else if (now >= next_feed_ || is_held_back_ || wants_rows) {
    feed(now);
  }
  const bool has_no_rows = session_->queue.popped() == session_->queue.pushed();
  const bool awaits_acks = has_no_rows && pending_updates() == 0;
  is_waiting_ = is_held_back_ && (awaits_acks || !may_publish());
}

// Workers wait for the network if they get no rows until their work is sent or acknowledged.
void NodeTraining::note_waiting(Instant now) {
  const double seconds = std::chrono::duration<double>(now - stepped_at_).count();
  stepped_at_ = now;
  waiting_ratio_ += ((is_waiting_ ? 1 : 0) - waiting_ratio_) * (1 - std::exp(-seconds / kSmoothed));
  if (waiting_ratio_ < kMostWaiting || std::exchange(has_told_, true)) return;
  node_.log.event(LogLevel::kEvaluations, "network_is_full",
                  {{"waiting_ratio", waiting_ratio_},
                   {"hint", "workers wait for the network: more nodes will not help"}});
}

Instant NodeTraining::next_deadline() const {
  if (!session_ || session_->rounds) return Instant::max();
  return std::min(next_flush_, next_feed_);
}

// Workers ask for more when they have taken half of a full queue, because fast ones empty it
// several times between two flushes. With a rate limit, the queue is filled every kShortSupply.
void NodeTraining::feed(Instant now) {
  session_->pace.wants_rows.store(false, std::memory_order_relaxed);
  const sgd::Supply supply = node_.run().feed(session_->queue, now);
  is_held_back_ = supply == sgd::Supply::kHeldBack;
  next_feed_ = supply == sgd::Supply::kShort ? now + kShortSupply : Instant::max();
  const std::uint64_t popped = session_->queue.popped();
  session_->pace.refill_at.store(supply == sgd::Supply::kFull
                                     ? popped + (session_->queue.pushed() - popped) / 2
                                     : sgd::Pace::kNever,
                                 std::memory_order_relaxed);
}

// Relaxed: see Pace.
void NodeTraining::set_pace(Instant now) {
  session_->pace.lookahead.store(static_cast<float>(node_.core->lookahead(now)),
                                 std::memory_order_relaxed);
  session_->pace.row_weight.store(static_cast<float>(node_.run().row_weight(now)),
                                  std::memory_order_relaxed);
}

// The look-ahead of a round is fixed before its workers begin.
void NodeTraining::work_round(Instant now) {
  sgd::RoundBoard& board = *session_->rounds;
  if (!board.is_running() && !node_.run().round_work().awaits_border()) set_pace(now);
  node_.core->call_run(now, node_.outbox, &sgd::Run::work_round, session_->own, board,
                       may_publish());
}

void NodeTraining::flush(Instant now) {
  const sgd::RunInfo* info = node_.run().info();
  if (info == nullptr) return;
  const sgd::Interval& interval = info->settings.broadcast_interval;
  next_flush_ = now + node_.run().broadcast_interval();
  const bool is_due = !interval.in_updates || pending_updates() >= interval.amount || is_held_back_;
  const bool publishes = is_due && may_publish();
  node_.core->with_run(now, node_.outbox, [&](sgd::Run& run, sgd::RunOutbox& wanted) {
    if (publishes) run.flush(session_->own, now, wanted);
    feed(now);  // before the deltas are sealed, so that the workers go on meanwhile
  });
  set_pace(now);
}

void NodeTraining::workers_left() {
  session_->pool.join();
  const bool has_overflowed = session_->pace.has_overflowed.load();
  nonzeros_before_ += session_->pool.nonzeros();
  updates_before_ += session_->own.examples_made();
  node_.log.event(LogLevel::kMembership, "training_stopped", {{"node_updates", updates_before_}});
  // The session ends with the call: what its workers left is published in it.
  const auto session = std::move(session_);
  node_.call_run(&sgd::Run::workers_stopped, &session->own);
  // After an overflow nothing more is published, and this node leaves.
  if (has_overflowed) {
    node_.fail("training left the range of its numbers: values of the rows are too large");
  }
}

std::uint64_t NodeTraining::nonzeros() const {
  return nonzeros_before_ + (session_ ? session_->pool.nonzeros() : 0);
}

std::uint64_t NodeTraining::updates() const {
  return updates_before_ + (session_ ? session_->own.examples_made() : 0);
}

std::uint64_t NodeTraining::pending_updates() const {
  if (!session_) return 0;
  const std::int64_t unsent = session_->own.unsent_scalar(sgd::SumsLayout::kExamples);
  return static_cast<std::uint64_t>(std::max<std::int64_t>(0, unsent));
}

}  // namespace hogwild::daemon
