#include "sgd/job/local/local_trainer.hpp"

#include <algorithm>
#include <bit>
#include <cassert>
#include <cmath>
#include <cstddef>
#include <future>
#include <limits>
#include <utility>

#include "sgd/job/defaults.hpp"
#include "sgd/job/run_spec.hpp"
#include "sgd/job/stages/stop_rule.hpp"
#include "sgd/learn/metrics/history.hpp"

namespace hogwild::sgd {
namespace {

/// How often the calling thread checks for an interruption while the workers run.
constexpr std::chrono::duration<double> kInterruptPollInterval(0.05);

/// Returns an upper bound on the queue entries per epoch.
std::size_t max_ranges_per_epoch(std::uint64_t rows) {
  return static_cast<std::size_t>(rows / BlockSampler::rows_per_block(rows) + 3);
}

/// Returns the queue capacity, a power of two. It is enough for many epochs of a small data set,
/// and otherwise for one epoch or four million rows. The sums are checked whenever the queue is
/// empty.
std::size_t queue_capacity(std::uint64_t rows) {
  return std::bit_ceil(std::clamp<std::size_t>(max_ranges_per_epoch(rows), 4096, 16'384));
}

/// Returns the update limit of `spec` as an integer, or UINT64_MAX if there is no limit.
std::uint64_t max_updates(const RunSpec& spec) {
  const double limit = std::ceil(spec.max_updates());
  return limit > 0 && limit < 0x1p64 ? static_cast<std::uint64_t>(limit) : UINT64_MAX;
}

}  // namespace

LocalTrainer::LocalTrainer(const TrainingRows& rows, UpdateRule rule, const RunSpec& spec,
                           const Kernels& kernels, unsigned threads, WorkerSetup set_up_worker,
                           CancelCheck is_interrupted, ClockReader read_clock, ProgressMeter* meter)
    : row_count_(rows.row_count()),
      is_small_(default_epochs(rows.nonzero_count(), rows.output_count()) > kMinDefaultEpochs),
      rule_(std::move(rule)),
      spec_(spec),
      is_interrupted_(std::move(is_interrupted)),
      max_updates_(max_updates(spec)),
      sampler_(row_count_, settings_.seed, /*self=*/0),
      sums_(std::in_place, SumsLayout{rule_.feature_count(), rows.output_count(), rule_.pattern}),
      pending_(std::in_place, sums_->layout(), threads, kernels.tile_access),
      queue_(queue_capacity(row_count_)),
      pool_(std::in_place,
            WorkerContext{rows, rule_, *sums_, *pending_, queue_, control_, kernels, threads},
            /*on_all_exited=*/nullptr, std::move(set_up_worker)),
      read_clock_(std::move(read_clock)),
      meter_(meter) {
  begin_stage(meter_, JobStage::kTraining, count_sgd_work(spec));
  sampler_.start(0, {});
}

/// Queues the rows up to the end of `epoch`, as far as the queue and the update limit allow.
void LocalTrainer::fill_queue(std::uint64_t epoch) {
  const std::uint64_t epochs_that_fit =
      std::max<std::size_t>(1, queue_.capacity() / max_ranges_per_epoch(row_count_));
  const std::uint64_t last_epoch = std::min(epoch, pushed_updates_ / row_count_ + epochs_that_fit);
  const std::uint64_t end_updates =
      last_epoch <= max_updates_ / row_count_ ? last_epoch * row_count_ : max_updates_;

  while (pushed_updates_ < end_updates && queue_.pushed() < queue_.capacity()) {
    auto range = *sampler_.next();
    range.count = static_cast<std::uint32_t>(
        std::min<std::uint64_t>(range.count, end_updates - pushed_updates_));
    const bool is_pushed = queue_.push(range);
    assert(is_pushed);
    pushed_updates_ += range.count;
  }

  static_cast<void>(sampler_.take_finished(0));  // Lets the sampler forget these blocks.
}

/// Runs the workers until the queue is empty or training must stop. Then adds their gradients to
/// the sums.
void LocalTrainer::run_workers() {
  pool_->start();

  // join() has no timeout. So another thread joins, while this one polls for a reason to stop.
  const auto ended = std::async(std::launch::async, [this] { pool_->join(); });
  for (;;) {
    if (meter_ != nullptr) {
      meter_->advance_to(measure_sgd_work(spec_, {pending_->merged_updates(), elapsed_s()}));
    }
    if (should_stop()) {
      pool_->stop();
      ended.wait();
    }
    const auto timeout = std::min(kInterruptPollInterval, seconds_left());
    if (ended.wait_for(timeout) == std::future_status::ready) break;
  }

  pending_->publish_to(*sums_);
}

std::chrono::duration<double> LocalTrainer::seconds_left() const {
  const double limit =
      settings_.max_time_s > 0 ? settings_.max_time_s : std::numeric_limits<double>::infinity();
  return std::chrono::duration<double>(std::max(0.0, limit - elapsed_s()));
}

double LocalTrainer::elapsed_s() const {
  return read_clock_ ? seconds_between(started_at_, read_clock_()) : 0.0;
}

bool LocalTrainer::should_stop() const {
  return is_out_of_time() || (is_interrupted_ && is_interrupted_());
}

bool LocalTrainer::is_done() const {
  return sums_->updates() >= max_updates_ || sums_->is_full() || control_.has_overflowed.load() ||
         should_stop();
}

std::uint64_t LocalTrainer::next_evaluation_epoch() const {
  const std::uint64_t epochs_done = sums_->updates() / row_count_;
  if (!is_small_ || settings_.stops_on_test_loss() || epochs_done == 0) return epochs_done + 1;
  return static_cast<std::uint64_t>(next_milestone_epoch(static_cast<double>(epochs_done)));
}

LocalProgress LocalTrainer::train_to_next_evaluation() {
  // The queue may be too small for all epochs up to the evaluation, so refill it as needed.
  const std::uint64_t epoch = next_evaluation_epoch();
  do {
    queue_.reopen();
    fill_queue(epoch);
    queue_.close();
    run_workers();
  } while (!is_done() && sums_->updates() / row_count_ < epoch);

  LocalProgress progress{
      .train_s = elapsed_s(), .updates = sums_->updates(), .nonzeros = pool_->nonzeros()};

  // The workers stop at kMaxSum, where the sums are still exact. It is therefore harmless if full
  // sums reach that limit between two checks.
  progress.are_sums_full = sums_->is_full();
  progress.has_overflowed = control_.has_overflowed.load() && !progress.are_sums_full;
  progress.is_done = is_done();
  if (progress.is_done) pool_.reset();  // Makes room for the caller's last snapshot.
  return progress;
}

void LocalTrainer::release() {
  pool_.reset();
  pending_.reset();
  sums_.reset();
}

}  // namespace hogwild::sgd
