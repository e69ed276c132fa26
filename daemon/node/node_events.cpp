// What the cores report: log lines, workers, evaluations.
#include <fmt/format.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "daemon/host/clocks.hpp"
#include "daemon/host/exit_code.hpp"
#include "daemon/node/node.hpp"
#include "daemon/node/node_backend.hpp"
#include "daemon/training/state_evaluation.hpp"

namespace hogwild::daemon {
namespace {

/// Whether no member that is alive started before this one.
bool is_oldest(const membership::MemberTable& members) {
  return std::ranges::none_of(members.all(), [&](const membership::Member& other) {
    return other.state == membership::MemberState::kAlive &&
           started_before(other.profile, members.self().profile);
  });
}

}  // namespace

void Node::on_member_event(const membership::MemberEvent& event) {
  using Type = membership::MemberEventType;
  const std::string_view name = to_string(event.type);
  const std::string& member = event.member.profile.name;
  // At the default level, the cluster logs one line per join and death.
  const bool is_news =
      event.type == Type::kJoined || event.type == Type::kFailed || event.type == Type::kReturned;
  const bool is_shown = is_news && is_oldest(base_.members());
  base_.log.event(is_shown ? LogLevel::kEvaluations : LogLevel::kMembership, name,
                  {{"name", member},
                   {"id", membership::to_string(event.member.profile.id)},
                   {"incarnation", event.member.incarnation},
                   {"gossip", membership::to_string(event.member.profile.gossip)},
                   {"evidence", event.evidence}});
  results_.note_change({http::iso_8601(wall_now()), member, std::string(name), event.evidence});
  backend_->publish_member(event, name);
  seeds_.save_members();
  if (event.type == Type::kNameConflict) {
    base_.log.warning(
        "name_in_use",
        {{"name", base_.options.name},
         {"holder", membership::to_string(event.member.profile.gossip)},
         {"hint", "give this node another --name, or end that one with hogwild leave"}});
    base_.leave(kRefused, "name in use");
  } else if (event.type == Type::kExpelled) {
    base_.fail("the other members consider this process gone; start it again");
  }
}

void Node::on_refusal(const RefusalEvent& refusal) {
  const auto from = membership::to_string(refusal.from);
  if (refusal.by_other) {
    base_.log.warning("refused_by_peer",
                      {{"peer", from},
                       {"reason", to_string(refusal.reason)},
                       {"means", refusal_text(refusal.reason, refusal.version)}});
    return;
  }
  const auto index = static_cast<std::size_t>(refusal.reason);
  base_.log.warning("traffic_refused", {{"peer", from},
                                        {"reason", to_string(refusal.reason)},
                                        {"total", base_.core->traffic().refused_total[index]}});
}

void Node::on_run_event(sgd::RunEvent& event) {
  using Type = sgd::RunEventType;
  Logging& log = base_.log;
  const sgd::Run& run = base_.run();
  const std::string peer = base_.core->name_of(event.peer);
  switch (event.type) {
    case Type::kCreated:
      log.event(LogLevel::kMembership, "run_created", {{"run", event.detail}});
      break;
    case Type::kResumed:
      log.event(LogLevel::kMinimal, "run_resumed",
                {{"from", event.detail},
                 {"run", sgd::hex(run.info()->id)},
                 {"updates", run.replica()->sums().examples()},
                 {"digest", sgd::hex(run.replica()->digest())}});
      break;
    case Type::kJoined:
      run_joined();
      break;
    case Type::kDataMissing:
      if (event.detail.empty() && waiting_.is_joining()) break;  // join_fails has the reason
      log.warning(
          "data_missing",
          {{"reason", event.detail.empty() ? "no member has training data"
                                           : "no member has the data of run " + event.detail},
           {"hint", "start a member that has them, with --train and --join"}});
      break;
    case Type::kPartGone:
      log.warning("part_gone", {{"name", peer}, {"rows", event.detail}});
      break;
    case Type::kSurvey:
      data_.survey();
      break;
    case Type::kStartTraining:
      training_.start(data_.of_run()->train->rows);
      break;
    case Type::kStopTraining:
      training_.stop();
      break;
    case Type::kEvaluate:
      evaluate(std::move(*event.evaluation));
      break;
    case Type::kPoint:
      log_point();
      backend_->publish_evaluations();
      break;
    case Type::kStopping:
      log.event(LogLevel::kEvaluations, "stopping", {{"reason", event.detail}, {"by", peer}});
      break;
    case Type::kConfirmed:
      log.event(LogLevel::kMembership, "final_state_confirmed",
                {{"digest", sgd::hex(run.replica()->digest())}, {"finisher", peer}});
      break;
    case Type::kDone:
      results_.export_model();
      break;
    case Type::kUpload:
      results_.begin_upload();
      break;
    case Type::kLinks:
      log.event(LogLevel::kMembership, "links_known");
      break;
    case Type::kRefused:
      // --class-weight has names of classes.
      log.show_data_text(
          LogLevel::kMinimal, "refused_by_run", "reason",
          event.detail + "; start it with what the run has, or with another --cluster or --state");
      base_.leave(kRefused, "refused");
      break;
    case Type::kAdopted:
      log.warning("run_given_up", {{"for", event.detail}, {"reason", "two separate runs met"}});
      break;
    case Type::kFellBehind:
      log.event(LogLevel::kMembership, "fell_behind", {{"asking", peer}});
      break;
    case Type::kCrowded:
      log.warning("run_is_crowded", {{"reason", "too many processes have taken part in this run"},
                                     {"hint", "this node follows without training"}});
      break;
    case Type::kPassedOver:
      log.warning(
          "nominee_passed_over",
          {{"node", peer},
           {"reason",
            "it showed no work on the run's evaluation, end or upload, so this node does it"}});
      break;
    case Type::kWorkLost:
      log.warning("work_lost", {{"lost", event.detail}, {"reason", "fell behind"}});
      break;
    case Type::kDigestMismatch:
      log.warning("digest_mismatch",
                  {{"with", peer},
                   {"hint", "equal datagrams gave different sums: a bug or a broken machine"}});
      break;
    case Type::kRound: {
      const sgd::RoundSummary& round = run.round_work().last();
      backend_->time_round(round.seconds);
      log.event(LogLevel::kTraffic, "round",
                {{"number", round.round},
                 {"contributors", round.contributors},
                 {"updates", round.examples},
                 {"seconds", round.seconds}});
      break;
    }
    case Type::kCoordinator:
      log.event(LogLevel::kMembership, "coordinator",
                {{"name", peer}, {"term", run.rounds()->border().term}, {"why", event.detail}});
      break;
    case Type::kLeaderless:
      log.event(LogLevel::kMembership, "coordinator_lost", {{"name", peer}, {"why", event.detail}});
      break;
    case Type::kOverflow:
      log.warning("overflow", {{"reason", event.detail}});
      break;
  }
}

void Node::run_joined() {
  const sgd::RunInfo& info = *base_.run().info();
  base_.rule = std::make_shared<const sgd::Rule>(info.rule());
  base_.log.event(LogLevel::kMembership, "run_joined",
                  {{"run", sgd::hex(info.id)},
                   {"rows", info.constants.rows},
                   {"features", info.constants.metric.size()},
                   {"updates", base_.run().replica()->sums().examples()},
                   {"seed", info.settings.seed}});
  if (base_.options.mode == NodeMode::kIdle) return;
  if (const auto opened = results_.open(); !opened) {
    base_.log.warning("out_unusable",
                      {{"reason", opened.error()}, {"hint", "give this node another --out"}});
    return base_.leave(kFailed, "out");
  }
  data_.enter_run();
}

void Node::evaluate(sgd::EvaluationRequest request) {
  const auto& run = *base_.run().joined();
  base_.in_background(
      [request = std::move(request), info = run.info, rule = base_.rule,
       data = run.has_rows_in_order() ? data_.of_run() : nullptr,
       all_threads = base_.options.learn.threads] {
        // An evaluation may wait, unlike training and gossip. This affects one thread, on Linux.
        static_cast<void>(::setpriority(PRIO_PROCESS, static_cast<id_t>(::gettid()), 10));
        const auto start = Clock::now();
        const unsigned threads = request.is_final ? all_threads : 1;
        auto report = evaluate_state(request, info, *rule, data.get(), threads);
        return std::pair(std::move(report), sgd::seconds_between(start, Clock::now()));
      },
      [this](const auto& measured) {
        const auto& [report, seconds] = measured;
        backend_->time_evaluation(seconds);
        base_.call_run(&sgd::Run::evaluated, report);
      });
}

void Node::log_point() {
  const auto& history = base_.run().history();
  if (history.empty() || history.back().updates == logged_updates_) return;
  const sgd::HistoryPoint& point = history.back();
  logged_updates_ = point.updates;
  const auto rows = static_cast<double>(base_.run().info()->trained_rows());
  const auto& resumed = base_.run().joined()->resumed;
  const sgd::HistoryPoint first{.updates = resumed ? resumed->updates : 0};
  const sgd::HistoryPoint& before = history.size() > 1 ? history.end()[-2] : first;
  const double seconds = point.t_seconds - before.t_seconds;
  const double updates = static_cast<double>(point.updates) - static_cast<double>(before.updates);
  const bool is_numeric = sgd::is_numeric(base_.run().info()->settings.loss);
  base_.log.event(LogLevel::kEvaluations, "evaluation",
                  {{"t_seconds", point.t_seconds},
                   {"epoch", static_cast<double>(point.updates) / rows},
                   {"updates", point.updates},
                   {"train_loss", point.train_loss},
                   {"test_loss", point.test_loss},
                   {is_numeric ? "test_rmse" : "test_accuracy",
                    is_numeric ? point.test_rmse : point.test_accuracy},
                   {"lambda", base_.run().info()->settings.lambda},
                   {"updates_per_second", seconds > 0 ? updates / seconds : 0.0}});
}

}  // namespace hogwild::daemon
