#include "daemon/node/services/results.hpp"

#include <fmt/format.h>
#include <malloc.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cassert>
#include <tuple>

#include "daemon/log/console.hpp"
#include "daemon/net/addresses.hpp"
#include "daemon/node/context/replaced_members.hpp"
#include "daemon/os/clocks.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/permissions/output_access.hpp"
#include "daemon/report/result_events.hpp"
#include "daemon/report/result_text.hpp"
#include "http/api/text_views.hpp"
#include "http/util/strings.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/job/advice/advice.hpp"
#include "sgd/job/stages/export_model.hpp"

namespace hogwild::daemon {
namespace {

/// The maximum number of membership changes in report.json. Later changes are only in the logs.
constexpr std::size_t kMaxMemberChanges = 10'000;
/// The time in which the uploader's process ends after it has left the cluster.
constexpr std::chrono::milliseconds kProcessExitTime{500};
/// The time in which Kubernetes notices that the uploader's pod has ended.
constexpr std::chrono::seconds kPodExitTime{6};

/// Returns true if the run `spec` has an --init model or a test file that `own` does not name.
bool has_foreign_files(const sgd::RunSpec& spec, const LearnOptions& own) {
  const bool has_test_file = spec.constants.test_fingerprint != 0 && spec.settings.holdout == 0;
  return (spec.initial && own.init.empty()) || (has_test_file && own.test.empty());
}

/// Returns true if the file at `path` was written between `unix_ms` and now.
bool is_written_since(const std::filesystem::path& path, std::uint64_t unix_ms) {
  struct stat file{};
  if (::stat(path.c_str(), &file) != 0) return false;
  const auto to_ms = [](timespec time) { return time.tv_sec * 1000 + time.tv_nsec / 1'000'000; };

  // Either timestamp alone can be too late: a copied file may have its modification time from
  // another machine's clock, and chmod updates the change time. So take the earlier one.
  const auto written = std::min(to_ms(file.st_mtim), to_ms(file.st_ctim));
  return std::cmp_greater(written, unix_ms) && written <= wall_now().time_since_epoch().count();
}

/// Warns that the existing file at `path` was not replaced, and says where the new model is.
void warn_of_kept_file(const std::filesystem::path& path, const sgd::Outcome& outcome,
                       const std::filesystem::path& out, Logging& log) {
  const std::string reason = fmt::format(
      "{}; this run's model is in {}",
      outcome.is_incomplete() ? "the result is incomplete" : "the file is newer than the run",
      (out / "model.bin").native());
  log.warning("file_not_written",
              {{"file", path.native()}, {"outcome", outcome.name()}, {"reason", reason}});
}

/// Builds and writes the final model on the background thread. It has its own copy of all that it
/// needs, because only the network thread may use the run.
struct FinalModelJob {
  sgd::ModelState state;
  std::shared_ptr<const sgd::FeatureIndex> order;  ///< May be null.
  std::shared_ptr<const sgd::RunSpec> spec;
  std::shared_ptr<const sgd::UpdateRule> rule;
  std::vector<sgd::HistoryPoint> history;
  sgd::Outcome outcome;
  sgd::EvaluationReport evaluation;
  NodeOptions options;
  /// The files that the result may replace, with their modification times.
  std::map<std::filesystem::path, std::filesystem::file_time_type> earlier_files;
  /// True if this node has just finished without the warning that the models may differ.
  bool is_majority = false;
  bool has_lost_nodes = false;
  sgd::ArrayPool pass_vectors;
  Logging& log;
  ResultWriter::FullDiskPolicy full_disk_policy;

  /// Writes the model and the table of evaluations. On a full disk, it retries until the node
  /// leaves.
  SavedResult operator()() {
    // Writing needs more memory than any other step, and its arrays may not fit into the gaps in
    // the heap. So first return the buffers of the training to the system.
    pass_vectors.release();
    ::malloc_trim(0);
    sgd::LinearModel model =
        sgd::to_linear_model(std::move(state), *spec, *rule, order.get(), options.learn.threads);

    ResultWriter writer(options, full_disk_policy, options.learn.threads, options.name);
    // The writer does not replace a user's file that is newer than this run, unless a minority of
    // this run's nodes has written it.
    const bool replaces_newer_files = is_majority && has_minority_written_files(model);
    writer.write_model(std::move(model), *spec, evaluation, outcome,
                       [&](const std::filesystem::path& path) {
                         return !replaces_newer_files && is_newer_than_run(path);
                       });
    writer.write_statistics(make_history_rows(*spec, history));

    for (const std::string& path : writer.result().kept_files) {
      warn_of_kept_file(path, outcome, options.out, log);
    }
    return writer.result();
  }

  /// Returns true if the user's files seem to come from other nodes of this job, whose result is
  /// `model` here. A table of weights does not show its job, so without --model, the lost nodes are
  /// the only evidence.
  bool has_minority_written_files(const sgd::LinearModel& model) {
    if (options.model.empty()) return has_lost_nodes;
    if (!is_newer_than_run(options.model)) return false;
    const auto stored = sgd::load_model(options.model);

    // Without a training state, models of different rows can look alike.
    return stored && sgd::is_of_same_job(*stored, model) && (model.state || has_lost_nodes);
  }

  /// Returns true if a file exists at `path`, and is not the one from before the run.
  bool is_newer_than_run(const std::filesystem::path& path) {
    std::error_code absent;
    const auto modified_at = last_write_time(path, absent);
    return !absent && modified_at != earlier_files[path];
  }
};

/// Logs the nodes that have not confirmed `result`. If their model may differ, the warning says so,
/// and appears at every verbosity.
void log_lost_nodes(const http::ResultInfo& result, Logging& log) {
  if (result.lost.empty()) return;

  const std::string names = sgd::format_short_list(result.lost);
  if (result.may_differ) {
    log.event(kLogWarning.covered_by_viewer(), "nodes_lost",
              {{"names", names}, {"reason", kMayDifferWarning}});
  } else {
    log.event({LogLevel::kEvaluations, Severity::kWarn}, "nodes_lost", {{"names", names}});
  }
}

}  // namespace

bool RunResults::withholds_model() const {
  const std::optional<sgd::Outcome> outcome = context_.run().outcome();
  return outcome && outcome->is_incomplete();
}

NodeReport RunResults::build_short_report() const {
  NodeReport report = make_node_report(context_.run());
  report.result.reading_seconds = context_.reading_s;
  if (finishing_s_) report.result.finishing_seconds = *finishing_s_;
  saved_.add_to(report, context_.options.learn);
  report.data->warnings = context_.data_warnings;
  return report;
}

// Returns the full report: the short report, plus the history, the members and the upload.
NodeReport RunResults::build_report() const {
  NodeReport report = build_short_report();
  report.node = {context_.options.name, is_failure(context_.exit_code) ? "failed" : "left"};
  report.node.threads = context_.max_workers;
  if (has_final_model() && !context_.run().lifecycle().is_interrupted()) {
    report.node.state = "finished";
  }
  if (const sgd::RunSpec* spec = context_.run().spec()) {
    report.history = make_history_rows(*spec, context_.run().history());
  }

  const auto replaced = find_replaced_members(context_.members());
  for (const membership::Member& member : context_.members().all()) {
    if (replaced.contains(member.short_id())) continue;
    ReportedNode node{
        membership::to_string(member.profile.id), member.profile.name,
        std::string(membership::to_string(context_.core->effective_member(member).state)),
        to_host_port(member.profile.gossip).text()};
    if (const auto failure = find_failure_report(member)) {
      node.exit_code = failure->exit_code;
      node.failure = failure->reason;
    }
    if (has_confirmed_result(context_.run(), sgd::PeerId(member.short_id()))) {
      node.has_result = true;
    }
    report.add_node(std::move(node));
  }
  report.members = member_changes_;
  report.timeline = timeline_.timeline();

  if (has_final_model()) report.links = upload_.links;
  if (is_uploader()) report.upload = {context_.options.upload->text(), list_upload_errors(upload_)};
  return report;
}

std::expected<void, std::string> RunResults::lock_directory() {
  std::error_code error;  // If --out is the --state directory, it is already locked.
  if (lock_ || equivalent(context_.options.out, context_.options.state, error)) return {};
  auto lock = DirectoryLock::acquire(context_.options.out);
  if (!lock) return std::unexpected(lock.error().message);
  lock_.emplace(std::move(*lock));
  return {};
}

void RunResults::open() {
  if (has_opened_directory()) return;
  out_ = context_.options.out;

  // If this process only restarts a finished run, it keeps the logs and reports of the process that
  // trained, which say more than its own.
  const sgd::Run& run = context_.run();
  keeps_records_ = is_result_old_ &&
                   has_report_of(*out_, sgd::hex(run.state()->digest()), sgd::hex(run.spec()->id));
  if (keeps_records_) return;

  context_.log.warn_if_failed("archive_failed", archive_earlier_files(*out_));
  context_.log.warn_if_failed("log_files_unusable", context_.log.open_files(*out_));
}

// The result must not replace a file that was written after the run began. To detect such a file,
// this records the modification times, which the export compares for equality, without any clock.
// Only a node that joins late must ask the clock whether an existing file is already too new.
void RunResults::on_run_entered() {
  const sgd::RunState& run = *context_.run().state();
  // An observer stands in for nodes that have trained, however late it arrives.
  is_result_old_ = context_.run().final_record() && !context_.options.is_observer;
  if (has_foreign_files(run.spec(), context_.options.learn)) record_foreign_input();

  const sgd::PeerId self(context_.members().self().short_id());
  const bool is_late =
      run.updates() > 0 && !std::ranges::binary_search(run.spec().initial_members, self);
  for (const auto& path : {context_.options.model, context_.options.weights}) {
    if (is_late && is_written_since(path, run.spec().creator_start_time)) continue;
    std::error_code absent;
    earlier_files_[path] = last_write_time(path, absent);
  }
}

void RunResults::record_member_change(MemberChange change) {
  change.t_seconds = context_.run_status().elapsed_s;
  if (member_changes_.size() < kMaxMemberChanges) member_changes_.push_back(std::move(change));
}

// Begins the output of a run that has ended: sets the exit code, chooses the node that uploads,
// and starts to write the model. `order` is the index of the run's features, or null if it is
// not built yet.
void RunResults::export_model(std::shared_ptr<const sgd::FeatureIndex> order) {
  const sgd::Run& run = context_.run();
  context_.log.event(
      LogLevel::kMembership, "run_finished",
      {{"digest", sgd::hex(run.state()->digest())}, {"updates", run.state()->updates()}});
  is_cut_off_ = context_.hooks.is_cut_off && context_.hooks.is_cut_off();

  // A result that existed before this process entered the run is not uploaded again.
  const std::optional<membership::NodeId> uploader = choose_uploader();
  if (!is_result_old_) uploader_id_ = uploader;
  if (uploader != context_.id) awaited_uploader_ = uploader;

  // A node that is already leaving cannot wait for the uploader, so it must not report success.
  const int code = choose_exit_code(*run.outcome(), context_.exit_code);
  const bool would_succeed_early = code == kDone && awaited_uploader_;
  if (!would_succeed_early) context_.exit_code = code;

  // A node with --mode idle has not opened --out. It does so now only if no member that trains is
  // left to write the model.
  const bool has_other_writer =
      std::ranges::any_of(run.list_peers(Clock::now()), &sgd::PeerStatus::writes_model);
  if (!has_opened_directory() && !has_other_writer) {
    if (const auto locked = lock_directory()) {
      open();
    } else {
      fail_export("--out " + locked.error());
    }
  }

  context_.copy_model(
      [this, order](sgd::ModelState state) { write_model(std::move(state), order); });
}

// Builds and writes the final model on the background thread, which must not access the run. So the
// job gets its own copy of what it needs.
void RunResults::write_model(sgd::ModelState state,
                             std::shared_ptr<const sgd::FeatureIndex> order) {
  const sgd::Run& run = context_.run();
  const auto report_full_disk = [this](const std::string& error) {
    post_task(context_.io, [this, error] { on_full_disk(error); });
  };
  const auto should_wait = [this] { return !context_.is_leaving && !is_asked_to_leave_; };
  FinalModelJob job{
      .state = std::move(state),
      .order = std::move(order),
      .spec = run.state()->shared_spec(),
      .rule = run.state()->rule(),
      .history = run.history(),
      .outcome = *run.outcome(),
      .evaluation = run.final_record()->result,
      .options = make_writer_options(),
      .earlier_files = earlier_files_,
      .is_majority = !run.confirmation().may_differ && !is_result_old_,
      .has_lost_nodes = !run.confirmation().lost.empty(),
      .pass_vectors = run.state()->pass_vectors(),
      .log = context_.log,
      .full_disk_policy = {.on_first_wait = report_full_disk, .should_wait = should_wait}};
  // An idle node that has not opened --out builds the model, but writes no files.
  if (!has_opened_directory()) job.options.out.clear();

  const auto on_done = [this](SavedResult saved) { on_model_written(std::move(saved)); };
  const auto on_error = [this] {
    fail_export("the model could not be built, so it is not saved");
    stage_ = Stage::kExported;
  };
  context_.run_on(context_.background, std::move(job), on_done, on_error);
}

// Returns the options for a ResultWriter. A cut-off node omits the files that all nodes share.
NodeOptions RunResults::make_writer_options() const {
  NodeOptions options = context_.options;
  if (is_cut_off_) {
    options.model.clear();
    options.weights.clear();
    options.report.clear();
  }
  return options;
}

void RunResults::on_full_disk(const std::string& error) {
  full_disk_error_ = error;
  std::string hint = "free some space; this node keeps retrying";
  if (!withholds_model()) {
    hint += fmt::format(", and serves the model at {}/v1/model.bin", context_.options.http_url());
  }
  context_.log.warning("disk_full", {{"reason", error}, {"hint", hint}});
}

void RunResults::on_model_written(SavedResult saved) {
  full_disk_error_.reset();
  saved_ = std::move(saved);
  finishing_s_ = measure_finishing_s();
  for (const std::string& error : saved_.errors) fail_export(error);
  if (saved_.is_rescued) context_.log.warning("model_rescued", {{"file", saved_.paths.model}});
  stage_ = Stage::kExported;
}

// Returns the time since the last evaluation of the run, or since this node entered the run if that
// was later.
double RunResults::measure_finishing_s() const {
  const Instant now = Clock::now();
  const sgd::RunClock& clock = context_.run().state()->clock();
  const double evaluated_s = context_.run().final_record()->history.back().t_seconds;
  return std::clamp(clock.elapsed_s(now) - evaluated_s, 0.0,
                    sgd::seconds_between(clock.entered_at(), now));
}

void RunResults::fail_export(const std::string& reason) {
  context_.log.error("export_failed", {{"reason", reason}});
  context_.set_failure(kFailed, reason);
}

// ── Upload ──

// Chooses the member that uploads, among the run's members with --upload: the coordinator that
// announced the result, or else the oldest. Each member applies this rule by itself.
std::optional<membership::NodeId> RunResults::choose_uploader() const {
  const sgd::Run& run = context_.run();
  if (run.lifecycle().is_interrupted() || is_cut_off_) return std::nullopt;

  const auto is_candidate = [&](const membership::Member& member) {
    const auto meta = decode_meta(member.profile.meta);
    if (!meta || !meta->has_upload_url) return false;
    if (member.is_self) return !is_result_old_;
    const auto peer = run.peer_status(sgd::PeerId(member.short_id()), Clock::now());
    return peer && peer->is_in_run;
  };

  // The lowest rank wins.
  const auto rank = [&](const membership::Member& member) {
    const bool is_coordinator = member.short_id() == run.final_record()->coordinator.bits;
    return std::tuple(!is_coordinator, member.profile.start_time_unix_ms, member.short_id());
  };
  const membership::Member* first = nullptr;
  for (const membership::Member& member : context_.members().all()) {
    if (is_candidate(member) && (first == nullptr || rank(member) < rank(*first))) first = &member;
  }
  if (first == nullptr) return std::nullopt;
  return first->profile.id;
}

bool RunResults::must_outlast_uploader(Instant now) const {
  if (!awaited_uploader_) return false;
  const membership::Member* uploader = context_.members().find(awaited_uploader_->short_id());
  if (uploader == nullptr) return false;

  const auto meta = decode_meta(uploader->profile.meta);
  const auto peer = context_.run().peer_status(sgd::PeerId(uploader->short_id()), now);
  const bool has_changed_run = peer && !peer->is_in_run;
  if (!meta || meta->is_upload_over || has_changed_run) return false;
  if (uploader->is_live()) return true;

  const bool is_in_kubernetes_job = !http::get_env("JOB_COMPLETION_INDEX").empty();
  return now - uploader->since < (is_in_kubernetes_job ? kPodExitTime : kProcessExitTime);
}

void RunResults::leave_after_upload(std::string_view reason) {
  const bool will_upload = is_uploader() && stage_ != Stage::kComplete;
  if (will_upload || must_outlast_uploader(Clock::now())) {
    is_asked_to_leave_ = true;
  } else {
    context_.leave(context_.leave_code(), reason);
  }
}

std::optional<http::UploadStatus> RunResults::upload_status() const {
  if (!is_uploader() || stage_ < Stage::kUploading) return std::nullopt;
  http::UploadStatus status{.url = context_.options.upload->text(),
                            .done = stage_ == Stage::kComplete};
  if (upload_.links.empty() && !upload_.errors.empty()) {
    status.error = upload_.errors.begin()->second;  // All files failed, so omit the name.
  } else if (!upload_.first_error.empty()) {
    status.error = upload_.first_error;
  }
  if (status.error) status.retry_command = format_upload_command(context_.options);
  return status;
}

// Files are uploaded from --out. The logs keep growing, so their uploaded copies end at this
// moment.
bool RunResults::start_upload() {
  if (!is_uploader()) return false;
  stage_ = Stage::kUploading;
  context_.log.drain();  // The uploaded log must include all lines so far.

  auto plan = plan_upload(context_.options, build_report());
  if (!plan) {
    on_upload_finished({.first_error = plan.error()});
    return true;
  }

  log_upload_start(context_.options, *plan, [&](auto... event) { context_.log.event(event...); });
  uploader_.emplace(
      context_.io, std::move(plan->destination), std::move(plan->files),
      [this](http::UploadOutcome outcome) { on_upload_finished(std::move(outcome)); });
  return true;
}

// Records the outcome of the upload. After a failure, the evaluations are printed instead.
void RunResults::on_upload_finished(http::UploadOutcome outcome) {
  if (!outcome.first_error.empty()) {
    log_upload_failure(context_.options, outcome,
                       [&](auto... event) { context_.log.event(event...); });
    // A progress display on the same terminal prints the evaluations itself.
    if (!context_.options.log.has_viewer) {
      context_.log.drain();
      const NodeReport report = build_report();
      write_with_timeout(STDOUT_FILENO,
                         EvaluationTable(report.is_regression()).format(report.history));
    }
  }

  upload_ = std::move(outcome);
  stage_ = Stage::kUploaded;
}

// ── Reports ──

void RunResults::write_report() {
  if (!has_opened_directory()) return;

  // If this process has only restarted a finished run, it keeps the reports of the process that
  // trained. The writer skips each output whose path is empty.
  NodeOptions options = make_writer_options();
  if (keeps_records_) {
    options.out.clear();
    std::error_code error;
    if (exists(options.report, error)) options.report.clear();
  }

  // A shared --report must describe the model that has stayed in --model.
  const NodeReport report = build_report();
  const bool has_yielded =
      report.result.may_differ && !withholds_model() && !saved_.kept_files.empty();
  if (std::error_code error; has_yielded && exists(options.report, error)) options.report.clear();

  ResultWriter writer(options);
  // If there is a model, the table of evaluations has already been written with it.
  if (!has_final_model()) writer.write_statistics(report.history);
  writer.write_reports(report);

  for (const std::string& error : writer.result().errors) {
    context_.log.error("report_failed", {{"reason", error}});
    if (context_.exit_code == kDone && has_final_model()) context_.set_failure(kFailed, error);
  }
}

void RunResults::log_outcome() {
  assert(stage_ == Stage::kExported);
  Logging& log = context_.log;
  const NodeReport report = build_short_report();
  const http::ResultInfo& result = report.result;
  log_result(report, out_.value_or("").native(), [&](auto... event) { log.event(event...); });

  if (!report.has_test_data()) {
    const std::string_view metric = http::primary_metric_name(report.task);
    log.event(LogLevel::kEvaluations, "advice",
              {{"hint", fmt::format("the {} is {}", metric, http::kNoTestData)}});
  }
  if (result.advice && !result.diverged) {
    log.event(LogLevel::kMinimal, "advice", {{"hint", *result.advice}});
  }

  // A progress display on the same terminal prints the following problems in its summary.
  log_lost_nodes(result, log);
  if (result.outcome_reason) {
    const std::string outcome = http::format_outcome(result.outcome, result.outcome_reason);
    log.event(kLogError.covered_by_viewer(), "result_incomplete",
              {{"reason", "the result is " + outcome}});
  }
  if (result.diverged) {
    log.event(kLogError.covered_by_viewer(), "diverged", {{"reason", sgd::kDivergedWarning}});
  }
  if (const auto& leak = saved_.names.leak_warning) {
    log.log_sensitive(kLogWarning.covered_by_viewer(), "data_warning", "reason", *leak);
  }
}

// Ends the output of the run: cancels an upload that is still under way, and logs the links.
void RunResults::complete() {
  if (stage_ == Stage::kUploading) upload_.first_error = "it was interrupted";
  uploader_.reset();
  stage_ = Stage::kComplete;

  // The uploader adds the links to its reports. Any other node with --upload logs the command that
  // would upload its own files.
  if (is_uploader()) {
    write_report();
  } else if (has_opened_directory() && context_.options.upload) {
    const std::string command = format_upload_command(context_.options);
    if (uploader_id_) {
      const std::string name = context_.members().name(uploader_id_->short_id());
      context_.log.event(LogLevel::kMinimal, "uploader",
                         {{"node", name}, {"retry_command", command}});
    } else {
      context_.log.event(LogLevel::kMinimal, "not_uploaded", {{"retry_command", command}});
    }
  }

  log_links(upload_, [&](auto... event) { context_.log.event(event...); });
  context_.log.drain();  // Clients may now read the log files.
}

}  // namespace hogwild::daemon
