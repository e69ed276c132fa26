#include "daemon/node/services/checkpoints.hpp"

#include <algorithm>

#include "daemon/node/services/checkpoint_file.hpp"

namespace hogwild::daemon {
namespace {

/// The maximum fraction of time spent on writing checkpoints. Slow writes stretch the interval.
constexpr double kMaxWriteTimeShare = 0.02;
/// The time after which an identical failure is logged again.
constexpr std::chrono::minutes kFailureLogInterval{1};

}  // namespace

void CheckpointPace::add_write(double seconds) {
  previous_seconds_ = last_seconds_;
  last_seconds_ = seconds;
}

Duration CheckpointPace::stretch(Duration interval) const {
  const std::chrono::duration<double> write_time(std::min(last_seconds_, previous_seconds_));
  return std::max(interval, std::chrono::round<Duration>(write_time / kMaxWriteTimeShare));
}

void Checkpointer::start() {
  if (context_.options.state.empty()) return;
  save();
  context_.schedule(pace_.stretch(context_.options.checkpoint_interval), [this] { start(); });
}

Checkpointer::Milestone Checkpointer::milestone() const {
  const sgd::RunState* run = context_.run().state();
  if (run == nullptr) return {};
  return {run->spec().id, context_.run().phase(),
          context_.run().lifecycle().has_withdrawn_confirmation()};
}

void Checkpointer::save_if_run_changed() {
  if (milestone() != attempted_) save();
}

bool Checkpointer::save() {
  const sgd::Run& run = context_.run();
  const bool is_enabled =
      !context_.options.state.empty() && context_.has_joined_run() && !context_.has_failed;
  if (!is_enabled || is_saving_) return false;

  const StateKey key(milestone(), run.state()->digest(), run.state()->refinement().saved_pass());
  if (key == saved_) return false;

  // The state is copied in slices, so that the network thread stays responsive.
  is_saving_ = true;
  context_.repeat_until_done([this] { return context_.run().try_copy_checkpoint(Clock::now()); },
                             [this](sgd::SharedSnapshot snapshot) { write(std::move(snapshot)); });
  return true;
}

// Encodes and writes `snapshot` on the disk thread, and measures how long that takes.
void Checkpointer::write(sgd::SharedSnapshot snapshot) {
  attempted_ = milestone();
  const std::uint64_t updates = snapshot.sums->updates();
  const std::uint64_t pass = context_.run().state()->refinement().saved_pass();
  const StateKey key(attempted_, snapshot.state.replica.digest, pass);

  context_.run_on(
      context_.disk_thread,
      [snapshot = std::move(snapshot), path = checkpoint_path(context_.options.state),
       cluster = context_.options.cluster] {
        const Instant started_at = Clock::now();
        auto bytes = write_checkpoint(path, cluster, snapshot.encode());
        return std::pair(std::move(bytes), sgd::seconds_between(started_at, Clock::now()));
      },
      [this, key, updates](const auto& result) {
        const auto& [bytes, seconds] = result;
        on_write_ended(key, updates, bytes, seconds);
      },
      /*on_error=*/[this] { is_saving_ = false; });
}

// Records the outcome of writing the state `key`. `bytes` is the size of the file, or the error.
void Checkpointer::on_write_ended(const StateKey& key, std::uint64_t updates,
                                  const std::expected<std::size_t, std::string>& bytes,
                                  double seconds) {
  is_saving_ = false;
  counters_.write_seconds = seconds;
  pace_.add_write(seconds);
  if (!bytes) {
    on_write_failed(bytes.error());
    return;
  }

  saved_ = key;
  ++counters_.written_total;
  counters_.updates = updates;
  counters_.bytes = *bytes;
  written_at_ = Clock::now();
  context_.log.event(LogLevel::kTraffic, "checkpoint_written",
                     {{"updates", updates}, {"bytes", *bytes}, {"seconds", seconds}});
}

// A failed write is not fatal. It only means that a restart of all nodes would lose more work.
void Checkpointer::on_write_failed(const std::string& reason) {
  ++counters_.failed_total;
  const Instant now = Clock::now();
  if (reason == logged_reason_ && now - logged_at_ < kFailureLogInterval) return;

  logged_reason_ = reason;
  logged_at_ = now;
  context_.log.warning("checkpoint_failed",
                       {{"reason", reason}, {"updates_saved", counters_.updates.value_or(0)}});
}

std::optional<http::CheckpointInfo> Checkpointer::info() const {
  if (context_.options.state.empty()) return std::nullopt;
  http::CheckpointInfo info = counters_;
  if (info.updates) info.age_seconds = sgd::seconds_between(written_at_, Clock::now());
  return info;
}

bool Checkpointer::flush_before_exit() {
  if (is_saving_) return true;
  if (has_started_final_save_) return false;
  has_started_final_save_ = true;
  return save();
}

}  // namespace hogwild::daemon
