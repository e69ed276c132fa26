#include "daemon/node/services/progress_monitor.hpp"

#include <algorithm>

#include "daemon/report/report_types.hpp"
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
  if (run.stop_order()) return read_finishing_stage();
  return {.stage = sgd::JobStage::kTraining,
          .number = run.spec()->id.bits,
          .done = sgd::measure_sgd_work(*run.spec(), run.state()->progress(now)),
          .total = sgd::count_sgd_work(*run.spec())};
}

// A node that has no part in the current pass shows that pass without a share of finished work.
sgd::StageProgress ProgressMonitor::read_finishing_stage() const {
  using enum sgd::JobStage;
  const sgd::StageProgress own = context_.reduce_progress.read();
  const std::optional<http::RefinementInfo> refinement = describe_refinement();
  const bool has_other_work = own.stage != kIdle && own.stage != kExactPass;
  if (!refinement || has_other_work || own.pass >= refinement->pass) return own;
  return {.stage = kExactPass, .number = own.number + refinement->pass, .pass = refinement->pass};
}

bool ProgressMonitor::is_finishing() const {
  const sgd::Run& run = context_.run();
  return context_.has_joined_run() && run.stop_order() && !run.final_record();
}

std::optional<http::RefinementInfo> ProgressMonitor::describe_refinement() const {
  if (!is_finishing()) return std::nullopt;
  const sgd::Run& run = context_.run();
  const Instant now = Clock::now();

  http::RefinementInfo info;
  const auto add_member = [&](const std::string& name, std::uint64_t pass) {
    info.pass = std::max(info.pass, pass);
    if (pass > 0) info.working_nodes.push_back(name);
  };
  add_member(run.local().options().name, run.state()->refinement().last_pass());
  for (const sgd::PeerStatus& peer : run.list_peers(now)) {
    add_member(peer.name, peer.refinement_pass);
  }
  if (info.pass == 0) return std::nullopt;
  std::ranges::sort(info.working_nodes, node_name_less);

  // Until the run has its result, the last evaluation marks the end of SGD.
  const double sgd_s = run.history().empty() ? 0 : run.history().back().t_seconds;
  info.seconds = std::max(0.0, run.state()->clock().elapsed_s(now) - sgd_s);
  return info;
}

std::uint64_t ProgressMonitor::count_exact_passes() const {
  const auto& record = context_.run().final_record();
  if (record && record->result.solution) {
    return std::max<std::uint64_t>(max_pass_, record->result.solution->passes);
  }
  return std::max(max_pass_, describe_refinement().value_or(http::RefinementInfo()).pass);
}

// Each member counts the seconds in which it has computed or read anything, and sends that counter
// in its heartbeats. So even a node without rows sees whether the others are working.
void ProgressMonitor::observe_activity(Instant now) {
  const sgd::LocalMember& local = context_.run().local();
  std::uint64_t activity = local.progress();
  for (const auto& [id, peer] : local.peers().in_run()) activity += peer.heartbeat.progress;
  max_pass_ = count_exact_passes();
  activity += max_pass_;

  if (activity != activity_ || !is_finishing()) active_at_ = now;
  activity_ = activity;
}

double ProgressMonitor::finishing_idle_s() const {
  return is_finishing() ? sgd::seconds_between(active_at_, Clock::now()) : 0;
}

std::optional<http::ProgressInfo> ProgressMonitor::observe() {
  const Instant now = Clock::now();
  return tracker_.update(read_stage(now), now);
}

void ProgressMonitor::poll() {
  constexpr std::chrono::milliseconds kInterval{500};
  if (context_.is_leaving) return;
  context_.schedule(kInterval, [this] { poll(); });
  observe_activity(Clock::now());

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
