#include "daemon/node/services/results.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cassert>
#include <cmath>
#include <ranges>
#include <tuple>

#include "daemon/load/training_data.hpp"
#include "daemon/log/console.hpp"
#include "daemon/os/clocks.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/output_file.hpp"
#include "daemon/report/result_events.hpp"
#include "http/api/text_views.hpp"
#include "http/util/strings.hpp"
#include "sgd/job/export_model.hpp"
#include "sgd/job/stages/advice.hpp"
#include "sgd/job/stages/leak_warning.hpp"
#include "sgd/model/model_file.hpp"

namespace hogwild::daemon {
namespace {

/// The maximum number of membership changes in report.json. Later changes are only in the logs.
constexpr std::size_t kMaxMemberChanges = 10'000;
/// The time that `hogwild watch` has to move from another node to the uploader, however fast the
/// upload is.
constexpr std::chrono::seconds kWatcherHandoverTime{2};
/// The time in which Kubernetes notices that the uploader's pod has ended.
constexpr std::chrono::seconds kPodExitTime{6};

/// Returns the command with which the user can upload this node's files later.
std::string format_upload_command(const NodeOptions& options) {
  return fmt::format("hogwild report {} --upload {}{}{}", options.out.string(), options.upload,
                     options.upload_model ? " --upload-model" : "",
                     options.ca_file.empty() ? "" : " --ca-file " + options.ca_file.string());
}

/// Returns true if a result with `outcome` is written to `path`, the value of --model or
/// --weights-csv. A file from after `began_unix_ms` is taken for another member's result.
bool should_write_to(const std::filesystem::path& path, const sgd::Outcome& outcome,
                     std::uint64_t began_unix_ms, Logging& log) {
  if (path.empty()) return false;
  struct stat file {};
  const bool is_of_this_run =
      ::stat(path.c_str(), &file) == 0 && S_ISREG(file.st_mode) &&
      std::cmp_greater(file.st_mtim.tv_sec * 1000 + file.st_mtim.tv_nsec / 1'000'000,
                       began_unix_ms);
  if (!outcome.is_incomplete() && !is_of_this_run) return true;
  log.warning("file_not_written", {{"file", path.native()}, {"outcome", outcome.name()}});
  return false;
}

void warn_of_outcome(const sgd::Outcome& outcome, Logging& log) {
  if (outcome.is_incomplete()) {
    log.warning(
        "result_incomplete",
        {{"reason", "the result is " + http::format_outcome(outcome.name(), outcome.reason())}});
  }
}

/// Writes the model, its weights and the statistics to the files that `options` name. While the
/// disk is full, waits until there is room or `is_leaving` is set.
ModelWriter::Failures write_result_files(const NodeOptions& options, const sgd::LinearModel& model,
                                         const sgd::FeatureInfo& feature_info,
                                         std::span<const http::HistoryRow> history, Logging& log,
                                         const std::atomic<bool>& is_leaving) {
  ModelWriter writer(model);
  writer.add_model(options.out / "model.bin");
  if (!options.model.empty()) writer.add_model(options.model);
  if (!options.weights.empty())
    writer.add_text(options.weights, sgd::to_weights_csv(model, feature_info));
  writer.add_text(options.out / "val_stats.csv", format_val_stats_csv(history));
  writer.add_text(options.out / "train_stats.csv", format_train_stats_csv(history));
  const auto warn = [&](const std::string& reason) {
    const std::string hint =
        fmt::format("free some space; this node retries, and serves the model at {}/v1/model.bin",
                    options.http_url());
    log.warning("disk_full", {{"reason", reason}, {"hint", hint}});
  };
  return writer.write(options.name, warn, [&] { return !is_leaving; });
}

}  // namespace

NodeReport RunResults::build_short_report() const {
  const NodeOptions& options = context_.options;
  NodeReport report = make_node_report(context_.run());
  report.result.nonzero_weights = nonzero_weights_;
  report.result.digest = digest_;
  report.result.reading_seconds = context_.reading_s;
  report.data = explanation_;
  report.data->train = options.learn.train;
  report.data->test = options.learn.test;
  return report;
}

NodeReport RunResults::build_report(std::string state) const {
  NodeReport report = build_short_report();
  report.node = {context_.options.name, std::move(state)};
  if (const sgd::RunSpec* spec = context_.run().spec())
    report.history = make_history_rows(*spec, context_.run().history());
  for (const membership::Member& member : context_.members().all()) {
    ReportedNode node{membership::to_string(member.profile.id), member.profile.name,
                      std::string(membership::to_string(member.state)),
                      membership::to_string(member.profile.gossip)};
    if (const auto failure = find_failure_report(member)) {
      node.exit_code = failure->exit_code;
      node.failure = failure->reason;
    }
    report.add_node(std::move(node));
  }
  report.members = member_changes_;
  report.timeline = timeline_.timeline();
  if (is_exported_) report.links = upload_.links;
  if (upload_started_at_) report.upload = {context_.options.upload, upload_.errors};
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
  if (out_) return;
  out_ = context_.options.out;
  // The logs and reports of the process that trained say more than those of a restart.
  const sgd::Run& run = context_.run();
  keeps_records_ = is_result_old_ && has_report_of(*out_, sgd::hex(run.replica()->digest()),
                                                   sgd::hex(run.spec()->id));
  if (keeps_records_) return;
  if (const auto moved = archive_earlier_files(*out_); !moved) {
    context_.log.warning("earlier_files_stay", {{"reason", moved.error()}});
  }
  if (const auto opened = context_.log.open_files(*out_); !opened) {
    context_.log.warning("log_files_unusable", {{"reason", opened.error()}});
  }
}

void RunResults::record_member_change(MemberChange change) {
  if (const auto* run = context_.run().joined()) {
    change.t_seconds = run->elapsed_s(NodeContext::Clock::now());
  }
  if (member_changes_.size() < kMaxMemberChanges) member_changes_.push_back(std::move(change));
}

void RunResults::export_model() {
  const sgd::Run& run = context_.run();
  context_.log.event(LogLevel::kMembership, "run_finished",
                     {{"digest", sgd::hex(run.replica()->digest())},
                      {"updates", run.replica()->sums().updates()}});
  context_.exit_code = choose_exit_code(*run.outcome(), context_.exit_code);
  choose_uploader();
  // An idle member writes no files, unless no member that trains is left to write them.
  const auto writes_model = [](const sgd::Peer& peer) {
    const sgd::Heartbeat& heartbeat = peer.heartbeat;
    return heartbeat.has_train() && (!heartbeat.is_leaving || heartbeat.phase == sgd::Phase::kDone);
  };
  if (!out_ && !run.peers().any_in_run(writes_model)) {
    if (const auto locked = lock_directory()) {
      open();
    } else {
      log_failures({.messages = {"--out " + locked.error()}});
    }
  }
  is_exporting_ = true;
  context_.copy_model([this](sgd::ModelState state) { write_model(std::move(state)); });
}

void RunResults::write_model(sgd::ModelState state) {
  const sgd::RunContext& run = *context_.run().joined();
  // The creator's clock may be ahead, and this node may have restarted after the others finished.
  const std::uint64_t began_unix_ms =
      std::min(run.spec().creator_start_time, context_.members().self().profile.start_time_unix_ms);
  context_.run_in_background(
      [state = std::move(state), spec = run.shared_spec(), history = context_.run().history(),
       rule = run.rule(), outcome = *context_.run().outcome(), options = context_.options,
       result = context_.run().final_record()->result, began_unix_ms, has_files = out_.has_value(),
       &log = context_.log, &is_leaving = context_.is_leaving]() mutable {
        const sgd::LinearModel model = sgd::to_linear_model(std::move(state), *spec, *rule);
        const sgd::FeatureInfo feature_info = sgd::make_feature_info(model, *spec);
        DataNames names = explain_model(model, feature_info, result.column_shares, result.metrics);
        names.leak_warning = sgd::describe_leak(*spec, model, result);
        ResultPaths paths;
        ModelWriter::Failures failures;
        if (has_files) {
          for (std::filesystem::path* path : {&options.model, &options.weights}) {
            if (!should_write_to(*path, outcome, began_unix_ms, log)) path->clear();
          }
          failures = write_result_files(options, model, feature_info,
                                        make_history_rows(*spec, history), log, is_leaving);
          paths = {options.model.empty() ? options.out / "model.bin" : options.model,
                   options.out / "report.html"};
          if (failures.lacks_model) paths.model = failures.rescue_copy.value_or("");
        }
        return std::tuple(failures, sgd::compute_model_digest(model), model.nonzero_weights(),
                          names, paths);
      },
      [this](auto exported) {
        ModelWriter::Failures failures;
        std::tie(failures, digest_, nonzero_weights_, explanation_, paths_) = std::move(exported);
        log_failures(failures);
        on_exported();
      },
      /*on_error=*/[this] { on_exported(); });
}

void RunResults::log_failures(const ModelWriter::Failures& failures) {
  for (const std::string& message : failures.messages)
    context_.log.warning("export_failed", {{"reason", message}});
  if (failures.rescue_copy)
    context_.log.warning("model_rescued", {{"file", failures.rescue_copy->native()}});
  if (!failures.messages.empty()) context_.set_failure(kFailed, failures.messages.front());
}

void RunResults::on_exported() {
  is_exporting_ = false;
  is_exported_ = true;
}

void RunResults::step(Instant now) {
  assert(context_.run().phase() == sgd::Phase::kDone);
  if (is_reported_ || !is_exported_) return;
  if (is_uploading() && !upload_started_at_) {  // Show the result without waiting for the upload.
    upload_started_at_ = now;
    write_report("finished");
    print_result();
    on_result_();
    start_upload();
  }
  if (is_uploading()) return;
  is_reported_ = true;
  write_report("finished");
  print_result();
  print_links();
  finish_logs();
}

// A node that keeps serving finishes its log files now. Other nodes do so when they exit.
void RunResults::finish_logs() {
  const auto finished = [this](const std::expected<void, std::string>& written) {
    if (!written) context_.log.warning("log_files_unfinished", {{"reason", written.error()}});
    has_all_files_ = true;
    on_result_();
  };
  if (!writes_records() || context_.options.on_finish != OnFinish::kServe) return finished({});
  context_.run_in_background([&log = context_.log] { return log.finish_files(); }, finished);
}

void RunResults::close() {
  if (uploader_) upload_.first_error = "it was interrupted";
  uploader_.reset();
  if (is_reported_) return;
  const bool has_finished = is_exported_ && !context_.run().lifecycle().is_interrupted();
  write_report(has_finished ? "finished" : is_failure(context_.exit_code) ? "failed" : "left");
  if (!is_exported_) return;
  print_result();  // A signal interrupted the run, or its end.
  print_links();
}

void RunResults::on_logs_closed() {
  if (is_exported_ && !std::exchange(has_all_files_, true)) on_result_();
}

// ── Upload ──

// Of the members with --upload, the author of the final record uploads, or else the oldest.
void RunResults::choose_uploader() {
  const sgd::Run& run = context_.run();
  if (run.lifecycle().is_interrupted() || is_result_old_) return;
  const auto is_candidate = [&](const membership::Member& member) {
    const auto meta = decode_meta(member.profile.meta);
    if (!meta || !meta->has_upload_url) return false;
    if (member.is_self) return true;
    const sgd::Peer* peer = run.peers().find(sgd::PeerId(member.short_id()));
    return peer != nullptr && run.peers().is_in_run(*peer);
  };
  const auto rank = [&](const membership::Member& member) {
    return std::tuple(member.short_id() != run.final_record()->leader.bits,
                      member.profile.start_time_unix_ms, member.short_id());
  };
  const membership::Member* first = nullptr;
  for (const membership::Member& member : context_.members().all()) {
    if (is_candidate(member) && (first == nullptr || rank(member) < rank(*first))) first = &member;
  }
  if (first != nullptr) uploader_id_ = first->profile.id;
}

bool RunResults::is_uploading() const {
  if (uploader_id_ != context_.id || !out_ || context_.exit_code == kInterrupted) return false;
  return !upload_started_at_ || uploader_;
}

bool RunResults::is_upload_delaying_exit(Instant now) const {
  return is_uploading() || (upload_started_at_ && context_.members().all().size() > 1 &&
                            now - *upload_started_at_ < kWatcherHandoverTime);
}

bool RunResults::must_outlast_uploader(Instant now) const {
  if (!uploader_id_ || uploader_id_ == context_.id || http::get_env("JOB_COMPLETION_INDEX").empty())
    return false;
  const membership::Member* uploader = context_.members().find(uploader_id_->short_id());
  return uploader != nullptr && (uploader->is_live() || now - uploader->since < kPodExitTime);
}

std::optional<http::UploadStatus> RunResults::upload_status() const {
  if (!upload_started_at_) return std::nullopt;
  http::UploadStatus status{.url = context_.options.upload, .done = has_all_files_};
  if (upload_.links.empty() && !upload_.errors.empty()) {
    status.error = upload_.errors.begin()->second;  // All files failed, so omit the name.
  } else if (!upload_.first_error.empty()) {
    status.error = upload_.first_error;
  }
  return status;
}

// Files are uploaded from --out. The logs are still being written, so they end at this moment.
void RunResults::start_upload() {
  auto options = http::make_upload_options(context_.options.upload, context_.options.ca_file,
                                           context_.members().self().short_id());
  if (!options) return on_upload_finished({.first_error = options.error()});
  context_.log.drain();  // The uploaded log must include all lines so far.
  auto [files, bytes] = plan_upload(*out_, context_.options.upload_model, build_report("finished"));
  context_.log.event(LogLevel::kMinimal, "uploading",
                     {{"to", context_.options.upload},
                      {"through", options->proxy ? options->proxy->server.text() : "no proxy"},
                      {"files", fmt::to_string(fmt::join(
                                    files | std::views::transform(&http::Upload::name), ", "))},
                      {"bytes", bytes}});
  uploader_.emplace(
      context_.io, kClocks, std::move(*options), std::move(files),
      [this](http::UploadOutcome outcome) { on_upload_finished(std::move(outcome)); });
}

void RunResults::on_upload_finished(http::UploadOutcome outcome) {
  if (!outcome.first_error.empty()) {
    for (const auto& [name, reason] : outcome.errors) {
      context_.log.event(LogLevel::kMembership, "file_not_uploaded",
                         {{"file", name}, {"reason", reason}});
    }
    // LogField does not own its text.
    const std::string retry_command = format_upload_command(context_.options);
    const std::initializer_list<LogField> fields{{"to", context_.options.upload},
                                                 {"reason", outcome.first_error},
                                                 {"files", context_.options.out.native()},
                                                 {"again", retry_command}};
    if (context_.options.log.has_viewer) {  // The viewer prints the failure with the result.
      context_.log.event(LogLevel::kMinimal, "upload_failed", fields);
    } else {
      context_.log.warning("upload_failed", fields);
      context_.log.drain();
      const NodeReport report = build_report("finished");
      write_with_timeout(STDOUT_FILENO,
                         EvaluationTable(report.is_regression()).format(report.history));
    }
  }
  upload_ = std::move(outcome);
  uploader_.reset();
}

// ── Reports ──

void RunResults::write_report(std::string_view state) {
  if (!writes_records()) return;
  const auto write = [&](const char* name, std::string_view content) {
    if (const auto written = write_file(*out_ / name, content); !written) {
      context_.log.warning("report_failed", {{"reason", written.error()}});
      if (context_.exit_code == kDone && state == "finished")
        context_.set_failure(kFailed, written.error());
    }
  };
  const NodeReport content = build_report(std::string(state));
  if (!is_exported_) {  // No model was exported, so write the statistics so far.
    write("val_stats.csv", format_val_stats_csv(content.history));
    write("train_stats.csv", format_train_stats_csv(content.history));
  }
  write("report.json", http::format_json(content) + '\n');
  write("report.html", render_html_report(content, list_run_files(*out_)));
}

void RunResults::print_result() {
  if (std::exchange(is_printed_, true)) return;
  Logging& log = context_.log;
  const NodeReport report = build_short_report();
  const http::ResultInfo& result = report.result;
  log_result(report, out_.value_or("").native(), [&](auto... event) { log.event(event...); });
  if (!result.lost.empty()) {
    log.event(LogLevel::kEvaluations, "nodes_lost",
              {{"names", fmt::to_string(fmt::join(result.lost, ", "))}});
  }
  if (!report.has_test_data()) {
    const std::string_view metric = http::primary_metric_name(report.setting("loss"));
    log.event(LogLevel::kEvaluations, "advice",
              {{"hint", fmt::format("the {} is {}", metric, http::kNoTestData)}});
  }
  if (result.advice && !result.diverged)
    log.event(LogLevel::kMinimal, "advice", {{"hint", *result.advice}});
  if (context_.options.log.has_viewer) return;  // Its summary has the warnings.
  warn_of_outcome(*context_.run().outcome(), log);
  if (result.diverged) log.warning("diverged", {{"reason", sgd::kDivergedWarning}});
  if (const auto& leak = explanation_.leak_warning)
    log.log_sensitive(LogLevel::kMinimal, "data_warning", "reason", *leak);
}

void RunResults::print_links() {
  if (!upload_started_at_ && out_ && !context_.options.upload.empty()) {
    const std::string command = format_upload_command(context_.options);
    if (uploader_id_ && uploader_id_ != context_.id) {
      const std::string name = context_.core->member_name(sgd::PeerId(uploader_id_->short_id()));
      context_.log.event(LogLevel::kMinimal, "uploader", {{"node", name}, {"again", command}});
    } else {
      context_.log.event(LogLevel::kMinimal, "not_uploaded", {{"again", command}});
    }
  }
  for (const auto& [name, link] : upload_.links) {
    context_.log.event(LogLevel::kMinimal, "link", {{"file", name}, {"url", link}});
  }
}

}  // namespace hogwild::daemon
