#include "daemon/node/services/trainer.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

namespace hogwild::daemon {
namespace {

using std::chrono::milliseconds;

/// The interval at which the queue is refilled under a rate limit (--rate).
constexpr milliseconds kRateLimitedFeedInterval{20};
/// The time constant of the moving average in waiting_ratio(), in seconds.
constexpr double kWaitingTimeConstantS = 3;
/// The waiting ratio above which the node logs that the network is saturated.
constexpr double kWaitingRatioThreshold = 0.2;

}  // namespace

Trainer::Trainer(NodeContext& context, const Transport& transport)
    : context_(context), transport_(transport), wake_(context.io) {
  wake_.start([this] {
    if (session_ && !session_->pool.is_running()) on_workers_exited();
  });
}

void Trainer::start(const sgd::TrainingRows& rows) {
  const LearnOptions& learn = context_.options.learn;
  sgd::Run& run = context_.run();
  const unsigned workers = choose_worker_count(rows, learn.threads);
  rule_ = context_.rule;
  session_ = std::make_unique<TrainingSession>(
      rows, *rule_, run.replica()->sums(), sgd::get_kernels(learn.instructions), workers, learn.pin,
      run.rounds() != nullptr, [this] { wake_.raise(); });
  const Instant now = NodeContext::Clock::now();
  update_worker_control(now);
  if (!session_->barrier) feed(now);
  next_flush_ = now;
  stepped_at_ = now;
  waiting_ratio_ = 0;
  is_waiting_ = false;
  session_->pool.start();
  context_.log.event(LogLevel::kMembership, "training_started",
                     {{"threads", workers}, {"instructions", sgd::to_string(learn.instructions)}});
  if (const std::size_t max_trainers = run.spec()->max_trainers();
      max_trainers < run.spec()->initial_members.size()) {
    context_.log.event(LogLevel::kEvaluations, "run_is_short",
                       {{"trainers", max_trainers},
                        {"hint", "the other nodes stand by; more --epochs use more nodes"}});
  }
}

void Trainer::stop() {
  if (!session_ || session_->is_stopping) return;
  session_->is_stopping = true;
  session_->pool.stop();  // The last worker to exit wakes this thread.
}

bool Trainer::can_publish() const {
  return !transport_.data_socket().has_backlog() &&
         context_.core->can_send(NodeContext::Clock::now());
}

void Trainer::step(Instant now) {
  if (!session_) return;
  if (session_->barrier) return step_round(now);
  update_repeated_updates();
  update_waiting_ratio(now);
  const bool wants_rows = session_->control.wants_rows.load(std::memory_order_relaxed);
  if (now >= next_flush_ || (is_throttled_ && wants_rows)) {
    flush(now);
  } else if (now >= next_feed_ || is_throttled_ || wants_rows) {
    feed(now);
  }
  const bool has_no_rows = session_->queue.popped() == session_->queue.pushed();
  const bool awaits_acks = has_no_rows && pending_updates() == 0;
  is_waiting_ = is_throttled_ && (awaits_acks || !can_publish());
}

// Workers count as waiting while they get no rows until their updates are sent or acknowledged.
void Trainer::update_waiting_ratio(Instant now) {
  const double seconds = std::chrono::duration<double>(now - stepped_at_).count();
  stepped_at_ = now;
  waiting_ratio_ +=
      ((is_waiting_ ? 1 : 0) - waiting_ratio_) * (1 - std::exp(-seconds / kWaitingTimeConstantS));
  if (waiting_ratio_ < kWaitingRatioThreshold || std::exchange(has_logged_saturation_, true))
    return;
  context_.log.event(LogLevel::kEvaluations, "network_is_full",
                     {{"waiting_ratio", waiting_ratio_},
                      {"hint", "workers wait for the network: more nodes will not help"}});
}

Instant Trainer::next_deadline() const {
  if (!session_ || session_->barrier) return Instant::max();
  return std::min(next_flush_, next_feed_);
}

// Workers request more rows when a full queue is half empty, because fast workers drain it several
// times between two flushes. Under a rate limit, a timer refills the queue instead.
void Trainer::feed(Instant now) {
  session_->control.wants_rows.store(false, std::memory_order_relaxed);
  const sgd::FeedResult result = context_.run().feed(session_->queue, now);
  is_throttled_ = result == sgd::FeedResult::kBlocked;
  next_feed_ =
      result == sgd::FeedResult::kPartial ? now + kRateLimitedFeedInterval : Instant::max();
  const std::uint64_t popped = session_->queue.popped();
  session_->control.refill_at.store(result == sgd::FeedResult::kFull
                                        ? popped + (session_->queue.pushed() - popped) / 2
                                        : sgd::WorkerControl::kNever,
                                    std::memory_order_relaxed);
}

// Relaxed stores suffice, because workers tolerate stale values (see WorkerControl).
void Trainer::update_worker_control(Instant now) {
  session_->control.lookahead.store(static_cast<float>(context_.core->lookahead(now)),
                                    std::memory_order_relaxed);
  session_->control.row_weight.store(static_cast<float>(context_.run().row_weight(now)),
                                     std::memory_order_relaxed);
  update_repeated_updates();
}

void Trainer::update_repeated_updates() {
  if (const sgd::RunContext* run = context_.run().joined())
    session_->control.repeated_updates.store(run->repeated_updates(), std::memory_order_relaxed);
}

// The look-ahead changes only between rounds, so it is constant while the workers run.
void Trainer::step_round(Instant now) {
  sgd::RoundBarrier& barrier = *session_->barrier;
  if (!barrier.is_running() && !context_.run().round_contributor().is_waiting_for_commit())
    update_worker_control(now);
  context_.core->call_run(now, context_.outbox, &sgd::Run::drive_round, session_->pending, barrier,
                          can_publish());
}

void Trainer::flush(Instant now) {
  const sgd::RunSpec* spec = context_.run().spec();
  if (spec == nullptr) return;
  const sgd::Interval& interval = spec->settings.broadcast_interval;
  next_flush_ = now + context_.run().broadcast_interval();
  const bool is_due = !interval.in_updates || pending_updates() >= interval.amount || is_throttled_;
  const bool should_publish = is_due && can_publish();
  context_.core->with_run(now, context_.outbox, [&](sgd::Run& run, sgd::RunOutbox& outbox) {
    if (should_publish) run.flush(session_->pending, now, outbox);
    feed(now);  // Feed first, so that the workers keep running while the deltas are encrypted.
  });
  update_worker_control(now);
}

void Trainer::on_workers_exited() {
  session_->pool.join();
  const bool has_overflowed = session_->control.has_overflowed.load();
  past_nonzeros_ += session_->pool.nonzeros();
  past_updates_ += session_->pending.merged_updates();
  context_.log.event(LogLevel::kMembership, "training_stopped", {{"node_updates", past_updates_}});
  // The session must outlive this call, which publishes the workers' remaining updates.
  const auto session = std::move(session_);
  context_.call_run(&sgd::Run::on_workers_stopped, &session->pending);
  // After an overflow, nothing more is published and the node leaves.
  if (has_overflowed) {
    context_.fail(
        "numeric overflow in training: the feature values are too large; scale them down");
  }
}

std::uint64_t Trainer::nonzeros() const {
  return past_nonzeros_ + (session_ ? session_->pool.nonzeros() : 0);
}

std::uint64_t Trainer::updates() const {
  return past_updates_ + (session_ ? session_->pending.merged_updates() : 0);
}

std::uint64_t Trainer::pending_updates() const {
  if (!session_) return 0;
  const std::int64_t unsent = session_->pending.unsent_scalar(sgd::SumsLayout::kUpdatesCell);
  return static_cast<std::uint64_t>(std::max<std::int64_t>(0, unsent));
}

}  // namespace hogwild::daemon
