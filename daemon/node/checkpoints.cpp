#include "daemon/node/checkpoints.hpp"

#include <algorithm>
#include <filesystem>

#include "daemon/training/checkpoint_file.hpp"

namespace hogwild::daemon {
namespace {

/// A state that takes long to write is written less often: this part of the time goes into it.
constexpr double kMostShare = 0.02;
/// The time after which the same failure is logged again.
constexpr std::chrono::minutes kFailureLoggedAgain{1};

}  // namespace

void Checkpoints::begin() {
  if (node_.options.state.empty()) return;
  save();
  const std::chrono::duration<double> slow(counters_.write_seconds / kMostShare);
  node_.after(
      std::max(node_.options.checkpoint_interval, std::chrono::duration_cast<Duration>(slow)),
      [this] { begin(); });
}

// Returns false if there is nothing new to save.
bool Checkpoints::save() {
  const sgd::Run& run = node_.run();
  const bool is_wanted = !node_.options.state.empty() && run.replica() != nullptr &&
                         !is_forgotten_ && !node_.has_failed;
  if (!is_wanted || is_saving_) return false;
  const std::uint64_t updates = run.replica()->sums().examples();
  const std::pair saved(run.info()->id, run.replica()->digest());
  if (saved == newest_) return false;
  if (!info_ || info_->id != run.info()->id) {
    info_ = std::make_shared<const sgd::RunInfo>(*run.info());
  }
  is_saving_ = true;
  node_.in_background(
      [info = info_, state = run.state(NodeBase::Clock::now()),
       path = checkpoint_path(node_.options.state), cluster = node_.options.cluster] {
        const Instant begin = NodeBase::Clock::now();
        auto bytes = write_checkpoint(path, cluster, sgd::encode_snapshot(*info, state));
        return std::pair(std::move(bytes), sgd::seconds_between(begin, NodeBase::Clock::now()));
      },
      [this, saved, updates](const auto& result) {
        const auto& [bytes, seconds] = result;
        is_saving_ = false;
        counters_.write_seconds = seconds;
        if (!bytes) return failed(bytes.error());
        newest_ = saved;
        ++counters_.written_total;
        counters_.updates = updates;
        counters_.bytes = *bytes;
        written_at_ = NodeBase::Clock::now();
        node_.log.event(LogLevel::kTraffic, "checkpoint_written",
                        {{"updates", updates}, {"bytes", *bytes}, {"seconds", seconds}});
      });
  return true;
}

// The run goes on, but a restart of all nodes would lose more work.
void Checkpoints::failed(const std::string& reason) {
  ++counters_.failed_total;
  const Instant now = NodeBase::Clock::now();
  if (reason == logged_reason_ && now - logged_at_ < kFailureLoggedAgain) return;
  logged_reason_ = reason;
  logged_at_ = now;
  node_.log.warning("checkpoint_failed",
                    {{"reason", reason}, {"updates_saved", counters_.updates.value_or(0)}});
}

std::optional<http::CheckpointInfo> Checkpoints::info() const {
  if (node_.options.state.empty()) return std::nullopt;
  http::CheckpointInfo info = counters_;
  if (info.updates) info.age_seconds = sgd::seconds_between(written_at_, NodeBase::Clock::now());
  return info;
}

bool Checkpoints::saves_last() {
  if (is_saving_ || is_removing_) return true;
  return !std::exchange(is_last_begun_, true) && save();
}

void Checkpoints::forget() {
  if (node_.options.state.empty()) return;
  is_forgotten_ = is_removing_ = true;
  node_.in_background(
      [path = checkpoint_path(node_.options.state)] {
        std::error_code error;
        std::filesystem::remove(path, error);
        return error;
      },
      [this](std::error_code error) {
        is_removing_ = false;
        if (!error) return;
        node_.log.warning(
            "checkpoint_stays",
            {{"file", checkpoint_path(node_.options.state).string()}, {"reason", error.message()}});
      });
}

}  // namespace hogwild::daemon
