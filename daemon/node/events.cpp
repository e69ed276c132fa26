// Handles the events of the core: logs them, and starts training, evaluation and export.
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "daemon/net/addresses.hpp"
#include "daemon/node/api/backend.hpp"
#include "daemon/node/node.hpp"
#include "daemon/os/clocks.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/report/result_events.hpp"
#include "sgd/job/advice/advice.hpp"
#include "sgd/job/stages/finalize.hpp"

namespace hogwild::daemon {
namespace {

/// Returns the log priority of a membership change. `has_failed` is true if the member has reported
/// a failure. Other departures are routine once the run is over.
LogPriority select_priority(membership::MemberEventType type, bool has_failed, bool is_run_over) {
  using Type = membership::MemberEventType;
  if (type == Type::kFailed || has_failed) return {LogLevel::kEvaluations, Severity::kWarn};
  if (type == Type::kSuspected) return {LogLevel::kMembership, Severity::kWarn};

  const bool has_arrived = type == Type::kJoined || type == Type::kReturned;
  const bool has_left_early = type == Type::kLeft && !is_run_over;
  if (has_arrived || has_left_early) return {LogLevel::kEvaluations, Severity::kInfo};
  return LogLevel::kMembership;
}

/// Makes the calling thread yield to training and gossip.
void lower_thread_priority() {
  constexpr int kNiceness = 10;  // The default of nice(1).
  static_cast<void>(::setpriority(PRIO_PROCESS, static_cast<id_t>(::gettid()), kNiceness));
}

/// Handles the events of one node. Its jobs refer to it, so it must not move after the first call.
class EventHandler {
 public:
  EventHandler(NodeServices& services, NodeBackend& backend)
      : context_(services.context), services_(services), backend_(backend) {}

  void operator()(const NodeOutbox& outbox) {
    for (const AdoptionEvent& adoption : outbox.adoptions) on_adoption(adoption);
    for (const membership::MemberEvent& event : outbox.member_events) on_member_event(event);
    if (!outbox.member_events.empty()) report_reachability();
    for (const sgd::RunEvent& event : outbox.run_events) {
      std::visit([this](const auto& content) { handle(content); }, event);
    }
    for (const RefusalEvent& refusal : outbox.refusals) on_refusal(refusal);
    if (!outbox.member_events.empty()) announce_join();
  }

 private:
  std::string name_of(sgd::PeerId peer) const { return context_.members().name(peer.bits); }

  /// Returns the name of `event` in the HTTP API, such as "joined".
  std::string_view name_change(const membership::MemberEvent& event) const {
    if (event.type == membership::MemberEventType::kFailed &&
        context_.core->reachability().is_unreachable(event.member.short_id())) {
      return "unreachable";
    }

    constexpr std::string_view kPrefix = "member_";
    const std::string_view name = to_string(event.type);
    return name.starts_with(kPrefix) ? name.substr(kPrefix.size()) : name;
  }

  /// Reports the size of this node's side of a network partition to `hogwild local`.
  void report_reachability() const {
    if (!context_.hooks.on_reachability) return;

    unsigned reachable = 0;
    unsigned unreachable = 0;
    for (const membership::Member& member : context_.members().all()) {
      const bool has_finished =
          member.state == membership::MemberState::kLeft && context_.run().final_record();
      if (context_.core->reachability().is_unreachable(member.short_id())) {
        ++unreachable;
      } else if (member.is_self || member.is_live() || has_finished) {
        ++reachable;
      }
    }
    context_.hooks.on_reachability(reachable, unreachable);
  }

  /// Records a change of the membership, and ends this node if the change excludes it.
  void on_member_event(membership::MemberEvent event) {
    using Type = membership::MemberEventType;
    // A member that leaves because of an error sends a report of that failure.
    const bool has_left = event.type == Type::kLeft;
    const auto failure = has_left ? find_failure_report(event.member) : std::nullopt;
    if (failure) event.evidence = failure->describe();
    record_member_event(event, failure.has_value());

    const bool has_finished = has_left && !failure && context_.run().final_record();
    backend_.publish_member(event, has_finished ? "finished" : name_change(event));
    services_.seeds.save_members();
    services_.transport.on_member_changed(event.member);

    // Remember whether the member that most recently left or died reported invalid data. If no
    // member with data remains, the handler of DataMissing reports that as the cause.
    if (has_left || event.type == Type::kFailed) {
      const bool had_bad_data = failure && failure->exit_code == kBadData;
      last_data_failure_ = had_bad_data ? failure : std::nullopt;
    }

    if (event.type == Type::kNameConflict) {
      context_.log.error(
          "name_in_use",
          {{"name", context_.options.name},
           {"holder", to_host_port(event.member.profile.gossip).text()},
           {"hint",
            "choose a different --name for this node, or stop the other node with hogwild leave"}});
      context_.leave(kRefused, "its name is already in use");
    } else if (event.type == Type::kExpelled) {
      context_.fail(
          "the other nodes have removed this node from the cluster; restart it to rejoin");
    }
  }

  /// Adds `event` to the log, to the report and to the timeline.
  void record_member_event(const membership::MemberEvent& event, bool has_failure_report) {
    using Type = membership::MemberEventType;
    const std::string_view name = to_string(event.type);
    const std::string& member = event.member.profile.name;

    const bool is_run_over = static_cast<bool>(context_.run().final_record());
    context_.log.event(select_priority(event.type, has_failure_report, is_run_over), name,
                       {{"name", member},
                        {"id", membership::to_string(event.member.profile.id)},
                        {"incarnation", event.member.incarnation},
                        {"gossip", to_host_port(event.member.profile.gossip).text()},
                        {"reason", event.evidence}});

    services_.results.record_member_change(
        {http::format_iso_8601(wall_now()), member, std::string(name), event.evidence});
    const bool is_join_or_failure = event.type == Type::kJoined || event.type == Type::kFailed ||
                                    event.type == Type::kReturned || has_failure_report;
    if (is_join_or_failure || event.type == Type::kLeft) {
      services_.timeline.record_event(name_change(event), member,
                                      has_failure_report ? event.evidence : "");
    }
  }

  /// Reports once that this node has joined the cluster named by --join.
  void announce_join() {
    const NodeOptions& options = context_.options;
    if (has_announced_join_ || options.join.empty() || context_.is_leaving) return;

    std::size_t node_count = 1;
    for (const membership::Member& member : context_.members().all()) {
      if (member.profile.id == context_.id || !member.is_live()) continue;
      if (member.profile.name == options.name) return;  // This node may still be refused.
      ++node_count;
    }
    if (node_count == 1) return;

    has_announced_join_ = true;
    context_.log.event(LogLevel::kEvaluations, "cluster_joined",
                       {{"cluster", options.cluster}, {"nodes", node_count}});
    if (context_.hooks.on_join) context_.hooks.on_join(options.cluster);
  }

  /// Records that this node has taken the cluster name of its seed.
  void on_adoption(const AdoptionEvent& adoption) {
    context_.options.cluster = adoption.cluster;
    context_.log.event(
        LogLevel::kEvaluations, "cluster_adopted",
        {{"cluster", adoption.cluster}, {"seed", to_host_port(adoption.seed).text()}});
  }

  /// Logs that a peer has refused a message of this node (`is_remote`), or the other way round.
  void on_refusal(const RefusalEvent& refusal) {
    const auto from = to_host_port(refusal.from).text();
    if (refusal.is_remote) {
      const std::string reason(to_string(refusal.reason));
      const std::string meaning = describe_refusal(refusal, context_.options);
      const LogField fields[] = {{"peer", from}, {"reason", reason}, {"hint", meaning}};
      const bool is_joining = !context_.options.join.empty() && !context_.has_joined_run();
      // The progress display already explains why a join fails.
      context_.log.event(is_joining ? kLogWarning.covered_by_viewer() : kLogWarning,
                         "refused_by_peer", fields);
      return;
    }

    const auto index = static_cast<std::size_t>(refusal.reason);
    context_.log.warning("traffic_refused",
                         {{"peer", from},
                          {"reason", to_string(refusal.reason)},
                          {"total", context_.core->traffic().refused_total[index]}});
  }

  // ── Commands ──

  void handle(const sgd::command::LoadRows& command) { services_.loader.load(command.options); }
  void handle(const sgd::command::ReadSegments& command) {
    services_.loader.read(command.segments);
  }
  void handle(const sgd::command::ComputeStatistics& command) {
    services_.loader.run_statistics_pass(command);
  }
  void handle(const sgd::command::EncodeRows&) { services_.loader.encode_rows(); }
  void handle(const sgd::command::ObtainRows&) { services_.loader.obtain_rows(); }
  void handle(const sgd::command::StartWorkers&) {
    services_.trainer.start(services_.loader.loaded());
  }
  void handle(const sgd::command::StopWorkers&) { services_.trainer.stop(); }
  void handle(const sgd::command::ExportModel&) {
    services_.results.export_model(services_.loader.feature_order());
  }

  /// Returns this node's rows if they are encoded for the current run, and otherwise null.
  std::shared_ptr<const TrainingData> encoded_data() const {
    return context_.has_encoded_rows() ? services_.loader.loaded() : nullptr;
  }

  /// Returns the threads and the buffers that a pass over the rows may use.
  sgd::PassResources refinement_resources() const {
    const LearnOptions& learn = context_.options.learn;
    const auto data = encoded_data();
    return {.threads = data ? data->limit_threads(learn.threads) : learn.threads,
            .instruction_set = learn.instructions,
            .is_cancelled = [&flag = context_.cancels_refinement] { return flag.load(); },
            .pool = context_.run().state()->pass_vectors(),
            .progress = &context_.reduce_progress};
  }

  /// Starts an evaluation of the model in the background. During training, it only computes
  /// metrics, on one thread of low priority so that it does not slow down the workers. The final
  /// evaluation also finishes the training, and calls `sum` for each sum over the rows of all
  /// nodes.
  void handle(const sgd::command::Evaluate& command) {
    const sgd::RunState& run = *context_.run().state();
    sgd::PassResources resources = refinement_resources();
    if (!command.request.is_final) resources.threads = 1;
    const auto evaluate = [command, resources, spec = run.shared_spec(), rule = run.rule(),
                           data = encoded_data()](const sgd::Reducer& sum) {
      const sgd::JobRows rows = data ? to_job_rows(*data) : sgd::JobRows();
      if (!command.request.is_final) {
        lower_thread_priority();
        return sgd::evaluate_state(command.request, *spec, *rule, rows, resources.threads);
      }
      return sgd::finish_training(
          command.request, *spec, *rule, rows,
          {.resources = resources, .sum = sum, .resume = command.resume.get()});
    };

    // StepwiseEvaluation suspends `evaluate` at each call of `sum`, and advance_evaluation()
    // resumes it with the total from the cluster. The first step needs no total.
    evaluation_ = {.steps = std::make_shared<sgd::StepwiseEvaluation>(evaluate),
                   .number = command.request.number,
                   .started_at = Clock::now()};
    advance_evaluation(/*total=*/std::nullopt);
  }

  void handle(const sgd::command::ContinueEvaluation& command) {
    advance_evaluation(std::move(*command.total));
  }

  /// Runs the evaluation until it needs a reduction over the cluster, or has its report. `total` is
  /// the result of the previous reduction, if there was one.
  void advance_evaluation(std::optional<sgd::ReduceAnswer> total) {
    const std::uint64_t number = evaluation_.number;
    context_.run_on(
        context_.background,
        [steps = evaluation_.steps, total = std::move(total)]() mutable {
          return steps->advance(std::move(total));
        },
        [this, number](sgd::StepwiseEvaluation::Step&& step) {
          on_evaluation_step(number, std::move(step));
        },
        /*on_error=*/[this, number] { on_evaluated({.number = number}); });
  }

  /// Starts the reduction that the evaluation `number` asks for, or passes its report to the run.
  void on_evaluation_step(std::uint64_t number, sgd::StepwiseEvaluation::Step&& step) {
    if (number != evaluation_.number) return;  // This node has entered another run.

    if (auto* request = std::get_if<sgd::ReduceRequest>(&step)) {
      if (request->kind == sgd::ReduceKind::kPass) {
        context_.log.event(LogLevel::kMembership, "exact_pass", {{"pass", request->passes()}});
      }
      context_.run().start_reduction(number, std::move(*request), Clock::now());
      return;
    }

    backend_.observe_evaluation_duration(
        sgd::seconds_between(evaluation_.started_at, Clock::now()));
    evaluation_.steps.reset();
    on_evaluated(std::get<sgd::EvaluationReport>(step));
  }

  /// Computes this node's part of a reduction on the reduce thread. Afterwards, `command.on_done`
  /// runs on the network thread, even if the computation has failed.
  void handle(const sgd::command::ComputeReduction& command) {
    const auto on_done = [report = command.on_done] { report(Clock::now()); };
    context_.run_on(
        context_.reduce_thread,
        [compute = command.compute, data = encoded_data(), resources = refinement_resources(),
         on_done] {
          compute(data ? to_job_rows(*data) : sgd::JobRows(), resources);
          return on_done;
        },
        [](const auto& completion) { completion(); }, /*on_error=*/on_done);
  }

  /// Passes `report` to the run. If this node has failed, the report may be incomplete, and must
  /// not become the result for the remaining members. In that case, the report is held back until
  /// this node has left.
  void on_evaluated(const sgd::EvaluationReport& report) {
    constexpr std::chrono::milliseconds kPollInterval{10};
    if (context_.is_leaving && is_failure(context_.exit_code) && !context_.run().has_left()) {
      context_.schedule(kPollInterval, [this, report] { on_evaluated(report); });
      return;
    }
    context_.call_run(&sgd::Run::on_evaluated, report);
  }

  void handle(const sgd::command::LeaveRefused& command) {
    context_.log.log_sensitive(kLogError, "refused_by_run", "reason",
                               command.reason +
                                   "; start this node with the same settings and data as the run, "
                                   "or with a different --cluster or --state");
    context_.leave(kRefused, "its settings or data do not match the run");
  }

  void handle(const sgd::command::LeaveOverflowed&) {
    context_.fail(
        "numeric overflow in training: the feature values are too large; scale them down");
  }

  void handle(const sgd::command::LeaveTimedOut& command) {
    context_.log.error("nodes_missing", {{"reason", command.reason}});
    context_.leave(context_.has_joined_run() ? kIncomplete : kRefused, command.reason);
  }

  // ── Notices ──

  /// Logs a warning of the run, with the names of peers in place of their ids.
  void handle(const sgd::notice::Warning& warning) {
    auto values = warning.fields;  // LogField does not own its text.
    std::vector<LogField> fields;
    for (auto& [key, value] : values) {
      if (const auto* peer = std::get_if<sgd::PeerId>(&value)) value = name_of(*peer);
      const auto* text = std::get_if<std::string>(&value);
      fields.push_back({key, text ? LogValue(*text) : LogValue(std::get<std::uint64_t>(value))});
    }
    context_.log.event(warning.is_error ? kLogError : kLogWarning, warning.name, fields);
  }

  /// Prepares the services for the run that this node has created, resumed or joined.
  void handle(const sgd::notice::RunEntered& notice) {
    log_run_entered(notice);
    services_.timeline.start();
    services_.results.on_run_entered();
    if (context_.options.writes_results()) services_.results.open();
    if (context_.options.mode == NodeMode::kIdle) return;

    if (const auto limit = context_.run_status().rate_limit; limit && !context_.options.rate) {
      context_.log.event(
          LogLevel::kEvaluations, "rate_inherited",
          {{"rate", *limit}, {"hint", "use --rate to set a different limit for this node"}});
    }
    services_.loader.exchange_rows();
  }

  /// Logs the origin and the size of the run that this node has entered.
  void log_run_entered(const sgd::notice::RunEntered& notice) {
    const sgd::RunSpec& spec = *context_.run().spec();
    const sgd::ReplicaStatus replica = context_.run().replica_status();
    const std::string id = sgd::hex(spec.id);

    if (notice.source == sgd::SnapshotSource::kNewRun) {
      context_.log.event(LogLevel::kMembership, "run_created", {{"run", id}});
      services_.wait_monitor.warn_of_other_version();
    } else if (notice.source == sgd::SnapshotSource::kCheckpoint) {
      context_.log.event(LogLevel::kMinimal, "run_resumed",
                         {{"from", id},
                          {"run", id},
                          {"updates", replica.updates},
                          {"digest", sgd::hex(replica.digest)}});
    }

    context_.log.event(LogLevel::kMembership, "run_joined",
                       {{"run", id},
                        {"rows", spec.constants.rows},
                        {"features", spec.constants.preconditioner.size()},
                        {"updates", replica.updates},
                        {"seed", spec.settings.seed}});
    if (context_.run_status().lacks_memory) {
      context_.log.warning("memory_low",
                           {{"reason", sgd::describe_memory_shortage(spec)},
                            {"hint", "the run can proceed as long as one node has enough memory"}});
    }
  }

  /// Tells the user that no member has rows that the run needs, and what to do about it.
  void handle(const sgd::notice::DataMissing& notice) {
    const sgd::Run& run = context_.run();

    if (context_.options.is_observer) {
      context_.log.error("data_missing",
                         {{"reason", "none of the remaining nodes has the training data"}});
      context_.leave(kIncomplete, "no node is left to continue the run");
      return;
    }

    // A node with a private shard (--shard) is gone, and the run is waiting for it to return.
    if (context_.run_status().rows_missing && run.wait()) {
      context_.log.warning("data_missing",
                           {{"reason", "the run is paused while waiting for " + run.wait()->text},
                            {"hint", "restart that node, or end the run with hogwild stop"}});
      return;
    }

    // The last node with the data reported that it is invalid, so there is no point in waiting.
    if (last_data_failure_ && run.local().options().is_trainer &&
        !run.local().options().keeps_serving) {
      context_.log.error(
          "data_load_failed",
          {{"reason", last_data_failure_->reason},
           {"hint",
            "this error was reported by the last node that had the data; see that node's log"}});
      context_.leave(kBadData, last_data_failure_->reason);
      return;
    }

    if (notice.run == 0) {  // No run exists yet.
      context_.log.warning("data_missing",
                           {{"reason", "no node has training data"},
                            {"hint", "start another node with --train DATA, --join and --expect"}});
    } else {
      context_.log.warning("data_missing",
                           {{"reason", "no node has the data for run " + sgd::hex(notice.run)},
                            {"hint", "start another node with --train DATA and --join"}});
    }
  }

  void handle(const sgd::notice::HistoryChanged&) {
    log_evaluation();
    backend_.publish_evaluations();
  }

  void handle(const sgd::notice::StopOrdered& notice) {
    context_.log.event(LogLevel::kEvaluations, "stopping",
                       {{"reason", notice.reason}, {"by", name_of(notice.peer)}});
    services_.timeline.record_event("stopped", name_of(notice.peer), /*detail=*/"");
  }

  void handle(const sgd::notice::StateConfirmed& notice) {
    context_.log.event(LogLevel::kMembership, "final_state_confirmed",
                       {{"digest", sgd::hex(context_.run().state()->digest())},
                        {"coordinator", name_of(notice.coordinator)}});
    if (const sgd::Solution* solution = context_.run().solution()) {
      context_.log.event(LogLevel::kEvaluations, "refinement_finished",
                         {{"passes", solution->passes},
                          {"optimality_gap", solution->gap.value_or(sgd::kUnknown)},
                          {"converged", solution->has_converged},
                          {"lambda", context_.run().spec()->final_lambda(solution)}});
    }
  }

  void handle(const sgd::notice::FellBehind& notice) {
    context_.log.event({LogLevel::kMembership, Severity::kWarn}, "fell_behind",
                       {{"node", name_of(notice.source)}});
  }

  void handle(const sgd::notice::InvalidObject& notice) {
    if (Clock::now() < next_invalid_object_warning_at_) return;
    next_invalid_object_warning_at_ = Clock::now() + std::chrono::minutes(1);
    context_.log.warning("invalid_object",
                         {{"kind", notice.kind},
                          {"from", name_of(notice.source)},
                          {"reason", "the object is corrupt or exceeds a protocol limit"}});
  }

  void handle(const sgd::notice::RoundCommitted& notice) {
    const sgd::RoundSummary& round = notice.summary;
    backend_.observe_round_duration(round.seconds);
    context_.log.event(LogLevel::kTraffic, "round",
                       {{"number", round.round},
                        {"contributors", round.contributors},
                        {"updates", round.updates},
                        {"seconds", round.seconds}});
  }

  void handle(const sgd::notice::CoordinatorChanged& notice) {
    services_.coordinator_monitor.on_election(notice);
  }

  void handle(const sgd::notice::CoordinatorLost& notice) {
    context_.log.event({LogLevel::kMembership, Severity::kWarn}, "coordinator_lost",
                       {{"name", name_of(notice.coordinator)}, {"reason", notice.reason}});
  }

  /// Logs the last point of the history, unless it has been logged already.
  void log_evaluation() {
    const auto& history = context_.run().history();
    if (history.empty()) return;
    const std::pair latest(history.back().updates, history.back().exact_passes);
    if (latest == logged_evaluation_) return;

    logged_evaluation_ = latest;
    log_last_evaluation(*context_.run().spec(), history,
                        [this](auto... event) { context_.log.event(event...); });
  }

  NodeContext& context_;
  NodeServices& services_;
  NodeBackend& backend_;
  /// The failure report of the latest member to depart, if that member could not use its data.
  std::optional<FailureReport> last_data_failure_;
  /// The updates and the exact passes of the last logged evaluation.
  std::pair<std::uint64_t, std::uint64_t> logged_evaluation_;
  Instant next_invalid_object_warning_at_{};
  bool has_announced_join_ = false;
  /// The latest Evaluate command.
  struct {
    std::shared_ptr<sgd::StepwiseEvaluation> steps;  ///< Null once the report is there.
    std::uint64_t number = 0;
    Instant started_at{};
  } evaluation_;
};

}  // namespace

OutboxHandler make_event_handler(NodeServices& services, NodeBackend& backend) {
  return EventHandler(services, backend);
}

}  // namespace hogwild::daemon
