#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <random>
#include <utility>
#include <vector>

#include "sgd/cluster/active_run.hpp"
#include "sgd/job/feature_overlap.hpp"
#include "sgd/learn/workers/worker.hpp"
#include "sgd/learn/workers/worker_channel.hpp"
#include "tests/sgd/learn/add_pending.hpp"
#include "tests/sim/sim_resources.hpp"

namespace hogwild::sim {

/// Simulates daemon::Trainer: one worker, and the state that it shares with the network thread.
///
/// step() follows sgd::Worker::run(), but returns wherever that function would block or take time.
/// With training rows, a production Worker learns from them. Without rows, the worker adds random
/// integers to the sums, which is enough to test replication.
class SimSession {
 public:
  /// `run`, `rows` and `random` must outlive the session. `rows` may be null. `wake` requests a
  /// turn of the network thread. See SimOptions for `gradients_per_row`.
  SimSession(const sgd::RunState& run, const sgd::LocalData& data, const sgd::TrainingRows* rows,
             double gradients_per_row, std::mt19937_64& random, const std::function<void()>& wake)
      : channel(run.spec().layout(), /*workers=*/1, run.spec().settings.is_sync(), wake),
        gradients_per_row_(gradients_per_row),
        random_(random) {
    if (rows == nullptr) return;
    overlap_ = sgd::measure_feature_overlap(run.spec(), data);
    // The portable kernels give the same bits on every processor.
    learner_.emplace(sgd::WorkerContext{*rows, *run.rule(), run.replica().sums(), channel.pending,
                                        channel.queue, channel.control, sgd::kPortableKernels, 1,
                                        channel.barrier.get(), overlap_},
                     0);
  }

  /// Trains on the rows that the previous step took, passes them to `on_trained`, and takes the
  /// next rows. Returns `find_time` for the new rows, or std::nullopt if the worker parks or exits.
  /// A worker that `hangs` takes no rows until it is stopped.
  std::optional<Duration> step(bool hangs, const auto& find_time, const auto& on_trained) {
    if (const auto rows = std::exchange(current_, std::nullopt)) {
      if (learner_) {
        learner_->train_rows(*rows);
      } else {
        add_random_work(rows->count);
      }
      on_trained(*rows);
    }
    if (has_exited_ || (hangs && !channel.queue.is_stopped())) return std::nullopt;
    current_ = channel.barrier ? take_from_barrier() : take_from_queue();
    if (current_) return find_time(*current_);
    has_exited_ = channel.queue.is_stopped();
    if (has_exited_ && learner_) learner_->merge_remaining();
    if (has_exited_) channel.control.wake();
    return std::nullopt;
  }

  /// Asks the worker to merge its updates and exit.
  void stop() {
    channel.queue.stop();
    if (channel.barrier) channel.barrier->stop();
  }
  /// Makes the worker fail as if it had computed a value that is too large.
  void overflow() {
    channel.control.has_overflowed = true;
    channel.control.wake();
  }

  /// Returns true if a parked worker has a reason to wake up.
  [[nodiscard]] bool has_work() const {
    if (channel.queue.is_stopped()) return !has_exited_;
    return channel.barrier ? channel.barrier->is_running()
                           : channel.queue.popped() != channel.queue.pushed();
  }
  [[nodiscard]] bool has_exited() const { return has_exited_; }

  sgd::WorkerChannel channel;

 private:
  std::optional<sgd::RowRange> take_from_queue() {
    const auto rows = channel.queue.pop();
    const bool was_parked = std::exchange(is_parked_, !rows);
    if (learner_ && (was_parked != is_parked_ || learner_->is_window_full())) {
      learner_->end_window();
    }
    if (rows) {
      channel.control.on_popped(channel.queue.popped());
    } else if (!was_parked) {
      channel.control.request_rows();
    }
    return rows;
  }

  std::optional<sgd::RowRange> take_from_barrier() {
    if (is_parked_) {
      if (!channel.barrier->is_running() || !channel.barrier->wait_for_round(0)) {
        return std::nullopt;
      }
      is_parked_ = false;
      if (learner_) learner_->begin_round();
    }
    if (const auto rows = channel.barrier->next(0)) return rows;
    if (learner_) learner_->end_round();
    is_parked_ = true;
    channel.barrier->finish();
    return std::nullopt;
  }

  void add_random_work(std::uint32_t rows) {
    channel.pending.scalars().add(sgd::SumsLayout::kUpdatesCell, rows);
    channel.pending.scalars().add(sgd::SumsLayout::gradient_norm_cell(0), rows * 100);
    const auto gradients = static_cast<std::uint32_t>(rows * gradients_per_row_);
    for (std::uint32_t i = 0; i < gradients; ++i) {
      const auto index =
          static_cast<std::uint32_t>(random_() % channel.pending.layout().features());
      sgd::add_pending(channel.pending, index, static_cast<std::int32_t>(random_() % 41) - 20);
    }
  }

  double gradients_per_row_;
  std::mt19937_64& random_;
  std::vector<float> overlap_;
  std::optional<sgd::Worker> learner_;
  /// Taken by the last step, and trained on by the next step.
  std::optional<sgd::RowRange> current_;
  bool is_parked_ = true;
  bool has_exited_ = false;
};

}  // namespace hogwild::sim
