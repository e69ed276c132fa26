#include "daemon/node/services/fault_checker.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "daemon/load/split_text.hpp"
#include "daemon/os/exit_code.hpp"

namespace hogwild::daemon {
namespace {

/// Limits the memory for reports, which a crash loop of other nodes produces without end.
constexpr std::size_t kMaxFaultReports = 256;
/// The interval at which reports are reviewed while this node cannot act on them yet.
constexpr std::chrono::milliseconds kFaultReviewInterval{200};

}  // namespace

void FaultChecker::add_report(const std::string& name, const FailureReport& failure) {
  if (context_.options.mode == NodeMode::kIdle) return;
  for (std::vector<Report>* list : {&reports_, &pending_}) {
    if (list->size() == kMaxFaultReports) list->erase(list->begin());
    list->push_back({name, failure.reason, *failure.fault});
  }
  review();
}

void FaultChecker::review() {
  std::erase_if(pending_, [this](const Report& report) {
    if (context_.is_leaving) return true;
    if (is_checking_ || loader_.is_loading()) return false;
    if (report.fault.stage == DataFault::Stage::kStatisticsPass) return review_before_run(report);
    review_in_run(report);
    return true;
  });
  if (pending_.empty() || std::exchange(is_review_scheduled_, true)) return;
  context_.schedule(kFaultReviewInterval, [this] {
    is_review_scheduled_ = false;
    review();
  });
}

bool FaultChecker::review_before_run(const Report& report) {
  if (context_.run().spec() != nullptr) return true;
  const std::shared_ptr<const TrainingData>& data = loader_.loaded();
  if (!data) {
    if (!is_confirmed(report)) return true;
    // A member whose copy is intact may still start a run.
    const auto may_have_data = [](const auto& peer) {
      return peer.second.heartbeat.has_train || !peer.second.heartbeat.is_loaded;
    };
    if (std::ranges::any_of(context_.run().peers(), may_have_data)) return false;
    leave_unchecked(report);
    return true;
  }
  if (data->segments.empty() || compute_text_id(data->segments) != report.fault.scope) return true;
  start_check(report, [data, share = report.fault.share, learn = context_.options.learn] {
    sgd::LoadProgress progress;
    const auto counted = run_statistics_pass(*data, share, learn, &progress);
    return counted ? std::nullopt : std::optional(counted.error());
  });
  return true;
}

void FaultChecker::review_in_run(const Report& report) {
  const sgd::Run& run = context_.run();
  if (run.spec() == nullptr || run.spec()->id.bits != report.fault.scope) return;
  // A run that is already ending needs no more rows.
  if (run.phase() > sgd::Phase::kTraining || !is_confirmed(report)) return;
  const std::shared_ptr<const TrainingData>& data = loader_.loaded();
  if (!data || !data->check_segment) return leave_unchecked(report);
  if (report.fault.part >= data->segments.size()) return;
  start_check(report, [data, segment = report.fault.part] {
    const auto checked = data->check_segment(segment);
    return checked ? std::nullopt : std::optional(bad_data(checked.error()).error());
  });
}

// The shares are not compared, because they change with the members of the statistics pass.
bool FaultChecker::is_confirmed(const Report& report) const {
  return std::ranges::any_of(reports_, [&](const Report& other) {
    return other.name != report.name && other.fault.stage == report.fault.stage &&
           other.fault.scope == report.fault.scope && other.fault.part == report.fault.part;
  });
}

void FaultChecker::start_check(const Report& report,
                               std::function<std::optional<DataFailure>()> check) {
  const auto on_checked = [this, report](const std::optional<DataFailure>& failure) {
    is_checking_ = false;
    if (context_.is_leaving) return;
    if (!failure || !failure->is_invalid_content()) {
      return context_.log.event(LogLevel::kEvaluations, "fault_not_confirmed",
                                {{"name", report.name}, {"reason", report.reason}});
    }
    context_.log.log_sensitive(LogLevel::kMinimal, "data_unusable", "reason", failure->message);
    context_.leave(kBadData, redact_data_failure(*failure), report.fault);
  };
  is_checking_ = true;
  check_thread_ = std::jthread([this, check = std::move(check), on_checked] {
    context_.run_and_post_result(check, on_checked);
  });
}

void FaultChecker::leave_unchecked(const Report& report) {
  context_.log.warning(
      "data_unusable",
      {{"reason", report.reason}, {"hint", "two nodes found this; see the log of " + report.name}});
  context_.leave(kBadData, report.reason);
}

}  // namespace hogwild::daemon
