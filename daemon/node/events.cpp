// Handles the events of the core: logs them, and starts training, evaluation and export.
#include <fmt/format.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "daemon/node/api/backend.hpp"
#include "daemon/node/node.hpp"
#include "daemon/os/clocks.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/training/state_evaluation.hpp"

namespace hogwild::daemon {
namespace {

/// Returns true if no alive member started before this node.
bool is_oldest(const membership::MemberTable& members) {
  return std::ranges::none_of(members.all(), [&](const membership::Member& other) {
    return other.state == membership::MemberState::kAlive &&
           started_before(other.profile, members.self().profile);
  });
}

}  // namespace

void Node::on_member_event(membership::MemberEvent event) {
  using Type = membership::MemberEventType;
  const auto farewell = event.type == Type::kLeft ? find_farewell(event.member) : std::nullopt;
  if (farewell) event.evidence = farewell->describe();
  const std::string_view name = to_string(event.type);
  const std::string& member = event.member.profile.name;
  // At the default log level, only the oldest member logs a join or failure, so it appears once.
  const bool is_join_or_failure = event.type == Type::kJoined || event.type == Type::kFailed ||
                                  event.type == Type::kReturned || farewell.has_value();
  const bool logs_by_default = is_join_or_failure && is_oldest(context_.members());
  context_.log.event(logs_by_default ? LogLevel::kEvaluations : LogLevel::kMembership, name,
                     {{"name", member},
                      {"id", membership::to_string(event.member.profile.id)},
                      {"incarnation", event.member.incarnation},
                      {"gossip", membership::to_string(event.member.profile.gossip)},
                      {"evidence", event.evidence}});
  results_.record_member_change(
      {http::format_iso_8601(wall_now()), member, std::string(name), event.evidence});
  backend_->publish_member(event, name);
  seeds_.save_members();
  if (farewell && farewell->fault) fault_checker_.add_report(member, *farewell);
  if (event.type == Type::kNameConflict) {
    context_.log.warning(
        "name_in_use",
        {{"name", context_.options.name},
         {"holder", membership::to_string(event.member.profile.gossip)},
         {"hint", "give this node another --name, or stop the other node with hogwild leave"}});
    context_.leave(kRefused, "its name is in use");
  } else if (event.type == Type::kExpelled) {
    context_.fail("the other members have removed this node from the cluster; start it again");
  }
}

void Node::on_refusal(const RefusalEvent& refusal) {
  const auto from = membership::to_string(refusal.from);
  if (refusal.is_remote) {
    context_.log.warning("refused_by_peer",
                         {{"peer", from},
                          {"reason", to_string(refusal.reason)},
                          {"means", describe_refusal(refusal.reason, refusal.version)}});
    return;
  }
  const auto index = static_cast<std::size_t>(refusal.reason);
  context_.log.warning("traffic_refused",
                       {{"peer", from},
                        {"reason", to_string(refusal.reason)},
                        {"total", context_.core->traffic().refused_total[index]}});
}

void Node::on_run_event(sgd::RunEvent& event) {
  using Type = sgd::RunEventType;
  Logging& log = context_.log;
  const sgd::Run& run = context_.run();
  const std::string peer = context_.core->member_name(event.peer);
  switch (event.type) {
    case Type::kCreated:
      log.event(LogLevel::kMembership, "run_created", {{"run", event.detail}});
      wait_monitor_.warn_of_other_version();
      break;
    case Type::kResumed:
      log.event(LogLevel::kMinimal, "run_resumed",
                {{"from", event.detail},
                 {"run", sgd::hex(run.spec()->id)},
                 {"updates", run.replica()->sums().updates()},
                 {"digest", sgd::hex(run.replica()->digest())}});
      break;
    case Type::kJoined:
      on_run_joined();
      break;
    case Type::kDataMissing:
      if (event.detail.empty() && wait_monitor_.is_joining()) break;  // join_fails logs the cause.
      log.warning(
          "data_missing",
          {{"reason", event.detail.empty() ? "no member has training data"
                                           : "no member has the data of run " + event.detail},
           {"hint", "start a member that has the data, with --train and --join"}});
      break;
    case Type::kShardLost:
      log.warning("shard_lost", {{"name", peer}, {"rows", event.detail}});
      break;
    case Type::kComputeStatistics:
      loader_.run_statistics_pass();
      break;
    case Type::kStartTraining:
      trainer_.start(loader_.run_data()->train->rows);
      break;
    case Type::kStopTraining:
      trainer_.stop();
      break;
    case Type::kEvaluate:
      evaluate(std::move(*event.evaluation));
      break;
    case Type::kHistoryChanged:
      log_evaluation();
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
      results_.request_upload();
      break;
    case Type::kLinksKnown:
      log.event(LogLevel::kMembership, "links_known");
      break;
    case Type::kRefused:
      // The reason may quote class names from --class-weight, which are user data.
      log.log_sensitive(LogLevel::kMinimal, "refused_by_run", "reason",
                        event.detail +
                            "; start this node with the settings and data of the run, or with "
                            "another --cluster or --state");
      context_.leave(kRefused, "its settings or data differ from those of the run");
      break;
    case Type::kSwitchedRun:
      log.warning("run_given_up",
                  {{"for", event.detail},
                   {"reason", "two separate runs met, and the other run continues"}});
      break;
    case Type::kFellBehind:
      log.event(LogLevel::kMembership, "fell_behind", {{"asking", peer}});
      break;
    case Type::kLeaderBypassed:
      log.warning("leader_skipped", {{"node", peer},
                                     {"reason",
                                      "the leader made no progress on evaluating, finishing "
                                      "or uploading; this node takes over"}});
      break;
    case Type::kWorkLost:
      log.warning("work_lost", {{"lost", event.detail}, {"reason", "fell behind"}});
      break;
    case Type::kDigestMismatch:
      log.warning(
          "digest_mismatch",
          {{"with", peer},
           {"hint", "the same deltas gave different sums; this is a bug or a hardware fault"}});
      break;
    case Type::kRoundCommitted: {
      const sgd::RoundSummary& round = run.round_contributor().last_round();
      backend_->observe_round_duration(round.seconds);
      log.event(LogLevel::kTraffic, "round",
                {{"number", round.round},
                 {"contributors", round.contributors},
                 {"updates", round.updates},
                 {"seconds", round.seconds}});
      break;
    }
    case Type::kCoordinatorChanged:
      log.event(
          LogLevel::kMembership, "coordinator",
          {{"name", peer}, {"term", run.rounds()->last_commit().term}, {"why", event.detail}});
      break;
    case Type::kCoordinatorLost:
      log.event(LogLevel::kMembership, "coordinator_lost", {{"name", peer}, {"why", event.detail}});
      break;
    case Type::kOverflow:
      log.warning("overflow", {{"reason", event.detail}});
      break;
  }
}

void Node::on_run_joined() {
  const sgd::RunSpec& spec = *context_.run().spec();
  context_.rule = std::make_shared<const sgd::UpdateRule>(spec.rule());
  context_.log.event(LogLevel::kMembership, "run_joined",
                     {{"run", sgd::hex(spec.id)},
                      {"rows", spec.constants.rows},
                      {"features", spec.constants.preconditioner.size()},
                      {"updates", context_.run().replica()->sums().updates()},
                      {"seed", spec.settings.seed}});
  if (context_.options.mode == NodeMode::kIdle) return;
  if (const auto opened = results_.open(); !opened) {
    context_.log.warning("out_unusable",
                         {{"reason", opened.error()}, {"hint", "give this node another --out"}});
    return context_.leave(kFailed, "--out " + opened.error());
  }
  loader_.on_run_joined();
}

void Node::evaluate(sgd::EvaluationRequest request) {
  const auto& run = *context_.run().joined();
  context_.run_in_background(
      [request = std::move(request), spec = run.spec, rule = context_.rule,
       data = run.has_indexed_rows() ? loader_.run_data() : nullptr,
       all_threads = context_.options.learn.threads] {
        // Evaluation yields to training and gossip. On Linux, this call affects only one thread.
        static_cast<void>(::setpriority(PRIO_PROCESS, static_cast<id_t>(::gettid()), 10));
        const auto start = Clock::now();
        const unsigned threads = request.is_final ? all_threads : 1;
        auto report = evaluate_state(request, spec, *rule, data.get(), threads);
        return std::pair(std::move(report), sgd::seconds_between(start, Clock::now()));
      },
      [this](const auto& result) {
        const auto& [report, seconds] = result;
        backend_->observe_evaluation_duration(seconds);
        context_.call_run(&sgd::Run::on_evaluated, report);
      });
}

void Node::log_evaluation() {
  const auto& history = context_.run().history();
  if (history.empty() || history.back().updates == logged_updates_) return;
  const sgd::HistoryPoint& point = history.back();
  logged_updates_ = point.updates;
  const auto rows = static_cast<double>(context_.run().spec()->trained_rows());
  const auto& resumed = context_.run().joined()->resumed;
  const sgd::HistoryPoint first{.updates = resumed ? resumed->updates : 0};
  const sgd::HistoryPoint& previous = history.size() > 1 ? history.end()[-2] : first;
  const double seconds = point.t_seconds - previous.t_seconds;
  const double updates = static_cast<double>(point.updates) - static_cast<double>(previous.updates);
  const bool is_regression = sgd::is_regression(context_.run().spec()->settings.loss);
  context_.log.event(LogLevel::kEvaluations, "evaluation",
                     {{"t_seconds", point.t_seconds},
                      {"epoch", static_cast<double>(point.updates) / rows},
                      {"updates", point.updates},
                      {"train_loss", point.train_loss},
                      {"test_loss", point.test_loss},
                      {is_regression ? "test_rmse" : "test_accuracy",
                       is_regression ? point.test_rmse : point.test_accuracy},
                      {"lambda", context_.run().spec()->settings.lambda},
                      {"updates_per_second", seconds > 0 ? updates / seconds : 0.0}});
}

}  // namespace hogwild::daemon
