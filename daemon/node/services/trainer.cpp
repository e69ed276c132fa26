#include "daemon/node/services/trainer.hpp"

#include <algorithm>
#include <cassert>
#include <cmath>
#include <utility>

#include "daemon/os/clocks.hpp"
#include "daemon/os/cpu_limits.hpp"
#include "sgd/job/feature_overlap.hpp"

namespace hogwild::daemon {
namespace {

/// The time constant of the moving average in waiting_ratio(), in seconds.
constexpr double kWaitingTimeConstantS = 3;
/// The waiting ratio above which the node logs that the network is saturated.
constexpr double kWaitingRatioThreshold = 0.2;
/// A CPU quota can change while the node runs, but reading it takes several files.
constexpr std::chrono::seconds kCpuLimitLifetime{1};

}  // namespace

Trainer::Session::Session(const TrainingData& data, const sgd::RunState& run,
                          const LearnOptions& learn, unsigned workers,
                          const std::function<void()>& wake)
    : overlap(sgd::measure_feature_overlap(run.spec(), data.description)),
      channel(run.replica().sums().layout(), workers, run.spec().settings.is_sync(), wake,
              sgd::get_kernels(learn.instructions)),
      pool({.rows = *data.train,
            .rule = *run.rule(),
            .shared = run.replica().sums(),
            .pending = channel.pending,
            .queue = channel.queue,
            .control = channel.control,
            .kernels = sgd::get_kernels(learn.instructions),
            .workers = workers,
            .barrier = channel.barrier.get(),
            .overlap = overlap},
           wake, make_pinner(learn.pin, workers)) {}

Trainer::Trainer(NodeContext& context, const Transport& transport)
    : context_(context), transport_(transport), wake_(context.io) {
  wake_.start([this] {
    if (session_ && !session_->pool.is_running()) on_workers_exited();
  });
}

// Creates a Session, the worker threads with their state, which then trains on `data`. The session
// may keep references into the run, because a run is not replaced while it has workers.
void Trainer::start(std::shared_ptr<const TrainingData> data) {
  assert(context_.run().joined());
  data_ = std::move(data);
  should_stop_ = false;

  // The number of workers depends on how many nodes train.
  const LearnOptions& learn = context_.options.learn;
  const sgd::RunSpec& spec = *context_.run().spec();
  // Some initial members may still be unknown, and other members may have joined since.
  const std::size_t nodes =
      std::max(spec.initial_members.size(), context_.count_peers_with_rows() + 1);
  const sgd::ThreadBudget threads{.count = data_->limit_threads(learn.threads),
                                  .is_requested = context_.options.sources.contains("threads")};
  const unsigned workers = sgd::choose_worker_count(*data_->train, spec, nodes, threads);

  // The workers' state is as large as the model, so another thread allocates it.
  context_.run_on(
      context_.protocol_thread,
      [this, &run = *context_.run().state(), data = data_, learn, workers] {
        return std::make_unique<Session>(*data, run, learn, workers, [this] { wake_.raise(); });
      },
      [this, workers](auto session) { start_session(std::move(session), workers); },
      /*on_error=*/[this] { context_.run().on_workers_not_started(Clock::now()); });
}

// Starts the threads of a new session, unless stop() was called while it was being created.
void Trainer::start_session(std::unique_ptr<Session> session, unsigned workers) {
  if (should_stop_) {
    context_.call_run(&sgd::Run::on_workers_stopped, session->channel);
    return;
  }

  session_ = std::move(session);
  stepped_at_ = Clock::now();
  waiting_ratio_ = 0;
  step(stepped_at_);  // Queues the first rows for the workers.
  session_->pool.start();
  context_.max_workers = std::max(context_.max_workers, workers);

  const LearnOptions& learn = context_.options.learn;
  context_.log.event(LogLevel::kMembership, "training_started",
                     {{"threads", workers}, {"instructions", sgd::to_string(learn.instructions)}});
  const sgd::RunSpec& spec = *context_.run().spec();
  const std::size_t max_trainers = spec.max_trainers();
  if (max_trainers < spec.initial_members.size()) {
    context_.log.event(
        LogLevel::kEvaluations, "trainers_limited",
        {{"trainers", max_trainers},
         {"hint", "the other nodes are on standby; increase --epochs to use more nodes"}});
  }
}

void Trainer::stop() {
  should_stop_ = true;
  if (session_) session_->pool.stop();  // The last worker to exit wakes this thread.
}

void Trainer::step(Instant now) {
  if (!session_) return;
  update_waiting_ratio(now);
  next_step_at_ =
      context_.core->drive_workers(session_->channel, transport_.data_socket().has_backlog(), now);
}

// Workers count as waiting while they get no rows until their updates are sent or acknowledged.
void Trainer::update_waiting_ratio(Instant now) {
  const double seconds = sgd::seconds_between(stepped_at_, now);
  stepped_at_ = now;
  const bool is_waiting = context_.run().joined()->mode().is_waiting_for_network();

  // An exponential moving average over uneven steps: ratio += (x − ratio) · (1 − exp(−Δt / τ)).
  const double gain = 1 - std::exp(-seconds / kWaitingTimeConstantS);
  waiting_ratio_ += ((is_waiting ? 1 : 0) - waiting_ratio_) * gain;

  if (waiting_ratio_ < kWaitingRatioThreshold || has_logged_saturation_) return;
  has_logged_saturation_ = true;
  context_.log.event(
      {LogLevel::kEvaluations, Severity::kWarn}, "network_saturated",
      {{"waiting_ratio", waiting_ratio_},
       {"hint", "workers are waiting for the network, so more nodes will not help"}});
}

void Trainer::on_workers_exited() {
  session_->pool.join();
  past_nonzeros_ += session_->pool.nonzeros();
  past_updates_ += session_->channel.pending.merged_updates();
  context_.log.event(LogLevel::kMembership, "training_stopped", {{"node_updates", past_updates_}});

  // The session must outlive this call, which publishes the workers' remaining updates.
  const auto session = std::move(session_);
  context_.call_run(&sgd::Run::on_workers_stopped, session->channel);
}

std::uint64_t Trainer::nonzeros() const {
  return past_nonzeros_ + (session_ ? session_->pool.nonzeros() : 0);
}

std::uint64_t Trainer::updates() const {
  return past_updates_ + (session_ ? session_->channel.pending.merged_updates() : 0);
}

sgd::ResourceUsage Trainer::read_usage() {
  if (Clock::now() - cpu_limit_read_at_ > kCpuLimitLifetime) {
    cpu_limit_ = read_cpu_limit();
    cpu_limit_read_at_ = Clock::now();
  }
  return {.rows = static_cast<double>(updates()),
          .nonzeros = static_cast<double>(nonzeros()),
          .cpu_s = std::chrono::duration<double>(read_clock(CLOCK_PROCESS_CPUTIME_ID)).count(),
          .cpus = cpu_limit_};
}

double Trainer::lookahead() const {
  if (!session_) return 1;
  return static_cast<double>(session_->channel.control.lookahead.load(std::memory_order_relaxed));
}

std::uint64_t Trainer::pending_updates() const {
  return session_ ? session_->channel.pending.unsent_updates() : 0;
}

}  // namespace hogwild::daemon
