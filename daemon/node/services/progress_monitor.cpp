#include "daemon/node/services/progress_monitor.hpp"

#include "sgd/job/stages/stop_rule.hpp"

namespace hogwild::daemon {

// SGD is measured for the whole cluster, and each other stage for the rows of this node.
sgd::StageProgress ProgressMonitor::read_stage(Instant now) const {
  if (loader_.is_loading()) return loader_.progress().read();
  if (loader_.is_fetching()) {
    return {.stage = sgd::JobStage::kDownloading, .done = loader_.fetched_bytes()};
  }

  const sgd::Run& run = context_.run();
  if (!context_.has_joined_run() || run.final_record()) return {};
  if (run.stop_order()) return context_.reduce_progress.read();
  return {.stage = sgd::JobStage::kTraining,
          .number = run.spec()->id.bits,
          .done = sgd::measure_sgd_work(*run.spec(), run.state()->progress(now)),
          .total = sgd::count_sgd_work(*run.spec())};
}

std::optional<http::ProgressInfo> ProgressMonitor::observe() {
  const Instant now = Clock::now();
  return tracker_.update(read_stage(now), now);
}

void ProgressMonitor::poll() {
  constexpr std::chrono::milliseconds kInterval{500};
  if (context_.is_leaving) return;
  context_.schedule(kInterval, [this] { poll(); });

  const std::optional<http::ProgressInfo> progress = observe();
  if (progress && progress->seconds >= kPreviewDelayS) {
    loader_.log_posted_notes(/*with_previews=*/true);
  }
  if (!schedule_.is_due(progress, Clock::now())) return;

  log_progress(*progress, [this](LogPriority priority, std::string_view event,
                                 std::span<const LogField> fields) {
    context_.log.event(priority, event, fields);
  });
}

}  // namespace hogwild::daemon
