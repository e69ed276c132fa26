#include "daemon/node/run_results.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <ranges>
#include <tuple>

#include "daemon/host/clocks.hpp"
#include "daemon/host/console.hpp"
#include "daemon/host/exit_code.hpp"
#include "daemon/host/output_file.hpp"
#include "daemon/report/html_report.hpp"
#include "daemon/report/measures_report.hpp"
#include "daemon/training/run_model.hpp"
#include "daemon/training/training_data.hpp"
#include "http/status_text.hpp"

namespace hogwild::daemon {
namespace {

/// Changes of members that report.json lists; a longer run has the rest in its logs.
constexpr std::size_t kMostChanges = 10'000;

/// The command that sends the files of this node later.
std::string upload_command(const NodeOptions& options) {
  return fmt::format("hogwild report {} --upload {}{}{}", options.out.string(), options.upload,
                     options.upload_model ? " --upload-model" : "",
                     options.ca_file.empty() ? "" : " --ca-file " + options.ca_file.string());
}

/// Formats the evaluations of a run as the table that `hogwild watch` prints.
std::string statistics_table(const sgd::Run& run) {
  const auto rows = static_cast<double>(run.info()->trained_rows());
  const bool is_numeric = sgd::is_numeric(run.info()->settings.loss);
  std::string table;
  for (const sgd::HistoryPoint& point : run.history()) {
    const http::HistoryRow row{.t_seconds = point.t_seconds,
                               .updates = point.updates,
                               .train_loss = point.train_loss,
                               .test_loss = point.test_loss,
                               .test_accuracy = point.test_accuracy,
                               .epoch = static_cast<double>(point.updates) / rows,
                               .test_rmse = point.test_rmse};
    table += evaluation_text(row, is_numeric, /*is_first=*/table.empty());
  }
  return table;
}

}  // namespace

NodeReport RunResults::report(std::string state, std::optional<sgd::Links> links) const {
  NodeReport report = report_on(node_.run());
  report.node = {node_.options.name, std::move(state)};
  report.result.nonzero_weights = nonzero_weights_;
  for (const sgd::PeerId peer : node_.run().unreached()) {
    report.result.unreached.push_back(node_.core->name_of(peer));
  }
  for (const membership::Member& member : node_.members().all()) {
    report.add({membership::to_string(member.profile.id), member.profile.name,
                std::string(membership::to_string(member.state)),
                membership::to_string(member.profile.gossip)});
  }
  report.members = changes_;
  report.links = std::move(links);
  if (uploader_) report.upload = {node_.options.upload, upload_errors_};
  return report;
}

/// report.html beside a report.json of that content.
std::string RunResults::page_text(const NodeReport& report) const {
  const auto& history = node_.run().history();
  auto files = present_files(*out_);
  for (const char* const log : {"filtered_logs.txt", "all_logs.txt"}) {
    // They get their names when the node ends; in a directory that is used again they have them.
    if (std::ranges::count(files, log, &http::ReportFile::name) == 0) files.push_back({log});
  }
  return html_report(report, val_stats_csv(history), train_stats_csv(history), files);
}

std::expected<void, std::string> RunResults::open() {
  if (out_) return {};
  const std::filesystem::path& directory = node_.options.out;
  std::error_code error;  // --state is claimed already
  if (!std::filesystem::equivalent(directory, node_.options.state, error)) {
    if (const auto claimed = claim_directory(directory); !claimed) {
      return std::unexpected(claimed.error().message);
    }
  }
  if (const auto moved = set_earlier_files_aside(directory); !moved) {
    node_.log.warning("earlier_files_stay", {{"reason", moved.error()}});
  }
  out_ = directory;
  if (const auto opened = node_.log.open_files(*out_); !opened) {
    node_.log.warning("log_files_unusable", {{"reason", opened.error()}});
  }
  return {};
}

void RunResults::note_change(MemberChange change) {
  if (const auto* run = node_.run().joined()) {
    change.t_seconds = run->elapsed_s(NodeBase::Clock::now());
  }
  if (changes_.size() < kMostChanges) changes_.push_back(std::move(change));
}

void RunResults::export_model() {
  const sgd::Run& run = node_.run();
  node_.log.event(LogLevel::kMembership, "run_finished",
                  {{"digest", sgd::hex(run.replica()->digest())},
                   {"updates", run.replica()->sums().examples()}});
  if (run.final_record()->result.has_diverged) {
    has_diverged_ = true;
    if (node_.exit_code == kDone) node_.exit_code = kFailed;
  }
  if (!out_) {  // an idle member creates nothing
    is_exported_ = true;
    return checkpoints_.forget();
  }
  is_exporting_ = true;
  node_.in_background(
      [image = run.model_image(), info = *run.info(), history = run.history(), rule = node_.rule,
       sigmoids = run.final_record()->result.sigmoids, options = node_.options] {
        const sgd::LinearModel model = linear_model(sgd::weights_of(image, *rule), info, sigmoids);
        const sgd::FeatureNotes notes = feature_notes(model, info);
        const auto errors = write_result_files(options, model, notes, history);
        return std::tuple(errors, model.nonzero_weights(), sgd::main_effects(model, notes));
      },
      [this](const auto& exported) {
        const auto& [errors, nonzero_weights, effects] = exported;
        is_exporting_ = false;
        is_exported_ = true;
        nonzero_weights_ = nonzero_weights;
        effects_ = effects;
        if (errors.empty()) return checkpoints_.forget();
        for (const auto& error : errors) node_.log.warning("export_failed", {{"reason", error}});
        node_.exit_code = kFailed;
      });
}

void RunResults::step(Instant now) {
  if (is_reported_ || !is_exported_) return;
  if (upload_status() && !is_printed_) {  // the result does not wait for the upload
    write_report("finished");
    print_result();
    on_result_();
  }
  upload_where_due();
  // Links that never came are null in the report.
  const sgd::Run& run = node_.run();
  if (!run.links() && !run.may_exit(now)) return;
  is_reported_ = true;
  write_report("finished");
  print_result();
  print_links();
  finish_logs();
}

// A node that goes on serving has all files of the run as soon as one that ends.
void RunResults::finish_logs() {
  const auto finished = [this](const std::expected<void, std::string>& written) {
    if (!written) node_.log.warning("log_files_unfinished", {{"reason", written.error()}});
    has_all_files_ = true;
    on_result_();
  };
  if (!out_ || node_.options.on_finish != OnFinish::kServe) return finished({});
  node_.in_background([&log = node_.log] { return log.finish_files(); }, finished);
}

void RunResults::close() {
  uploader_.reset();
  if (is_reported_) return;
  write_report(is_exported_ ? "finished" : node_.has_failed ? "failed" : "left");
  if (!is_exported_) return;
  print_result();  // A signal has cut the end of the run short.
  print_links();
}

// ── Upload ──

std::optional<http::UploadStatus> RunResults::upload_status() const {
  if (!is_exported_ || !out_ || node_.options.upload.empty()) return std::nullopt;
  http::UploadStatus status{.url = node_.options.upload, .done = is_reported_};
  if (!upload_failure_.empty()) {
    status.error = upload_failure_;
  } else if (is_reported_ && node_.run().links().value_or(sgd::Links()).empty()) {
    status.error = "the node that ended the run sent no file";
  }
  return status;
}

void RunResults::upload_where_due() {
  if (!is_exported_ || !std::exchange(must_upload_, false) || node_.run().links()) return;
  const bool is_hurried = node_.exit_code == kInterrupted;  // Ctrl-C
  if (!out_ || node_.options.upload.empty() || is_hurried) return uploads_done({});
  upload();
}

// Files are sent as they lie in --out; the logs go on until the node ends, so they have their
// temporary names and are sent as they are now.
void RunResults::upload() {
  auto options = http::upload_options(node_.options.upload, node_.options.ca_file,
                                      node_.members().self().short_id());
  if (!options) return uploads_done({.first_failure = options.error()});
  const auto report_of = [this](const http::UploadOutcome& sofar) {
    upload_errors_ = sofar.errors;
    return report("finished", sofar.links);
  };
  node_.log.drain();  // the uploaded log has all lines up to here
  auto [files, bytes] = run_upload(
      *out_, ".partial", node_.options.upload_model,
      [this, report_of](const auto& sofar) { return page_text(report_of(sofar)); },
      [report_of](const auto& sofar) { return http::json_of(report_of(sofar)) + '\n'; });
  node_.log.event(LogLevel::kMinimal, "uploading",
                  {{"to", node_.options.upload},
                   {"through", options->proxy ? options->proxy->server.text() : "no proxy"},
                   {"files", fmt::to_string(fmt::join(
                                 files | std::views::transform(&http::Upload::name), ", "))},
                   {"bytes", bytes}});
  uploader_.emplace(node_.context, kClocks, std::move(*options), std::move(files),
                    [this](http::UploadOutcome outcome) { uploads_done(std::move(outcome)); });
}

void RunResults::uploads_done(http::UploadOutcome outcome) {
  uploads_total_["success"] += outcome.links.size();
  uploads_total_["failure"] += outcome.errors.size();
  if (!outcome.first_failure.empty()) {
    for (const auto& [name, reason] : outcome.errors) {
      node_.log.event(LogLevel::kMembership, "file_not_uploaded",
                      {{"file", name}, {"reason", reason}});
    }
    const std::string again = upload_command(node_.options);  // fields only refer to their texts
    const std::initializer_list<LogField> fields{{"to", node_.options.upload},
                                                 {"reason", outcome.first_failure},
                                                 {"files", node_.options.out.native()},
                                                 {"again", again}};
    if (node_.options.log.has_viewer) {  // the viewer reports it, after the result
      node_.log.event(LogLevel::kMinimal, "upload_failed", fields);
    } else {
      node_.log.warning("upload_failed", fields);
      node_.log.drain();
      write_in_time(STDOUT_FILENO, statistics_table(node_.run()));
    }
    upload_failure_ = outcome.links.empty() && !outcome.errors.empty()
                          ? outcome.errors.begin()->second  // the file's name adds nothing
                          : outcome.first_failure;
  }
  upload_errors_ = std::move(outcome.errors);
  node_.call_run(&sgd::Run::set_links, std::move(outcome.links));
}

// ── What stays ──

void RunResults::write_report(std::string_view state) {
  if (!out_) return;
  const auto write = [&](const char* name, std::string_view content) {
    if (const auto written = write_file(*out_ / name, content); !written) {
      node_.log.warning("report_failed", {{"reason", written.error()}});
      if (node_.exit_code == kDone && state == "finished") node_.exit_code = kFailed;
    }
  };
  if (state != "finished") {  // the statistics so far, and no model
    write("val_stats.csv", val_stats_csv(node_.run().history()));
    write("train_stats.csv", train_stats_csv(node_.run().history()));
  }
  const NodeReport content = report(std::string(state), node_.run().links());
  write("report.json", http::json_of(content) + '\n');
  write("report.html", page_text(content));
}

void RunResults::print_result() {
  if (std::exchange(is_printed_, true)) return;
  const sgd::Run& run = node_.run();
  const sgd::FinalRecord& record = *run.final_record();
  const auto rows = static_cast<double>(run.info()->trained_rows());
  const sgd::Measures& measures = record.result.measures;
  const bool is_numeric = sgd::is_numeric(run.info()->settings.loss);
  const double rmse = measures.rows > 0 ? measures.regression.rmse : sgd::kUnknown;
  const std::string_view judged_by = is_numeric ? "test_rmse" : "test_accuracy";
  node_.log.event(LogLevel::kMinimal, "result",
                  {{judged_by, is_numeric ? rmse : record.result.test_accuracy},
                   {"test_loss", record.result.test_loss},
                   {"objective", record.result.objective},
                   {"diverged", has_diverged_},
                   {"updates", record.examples},
                   {"epochs", static_cast<double>(record.examples) / rows},
                   {"seconds", record.result.elapsed_s},
                   {"stop_reason", record.stop.reason},
                   {"digest", sgd::hex(record.digest)},
                   {"partial", !run.unreached().empty()},
                   {"files", out_ ? out_->string() : std::string()}});
  if (!std::isfinite(record.result.test_loss)) {
    node_.log.event(LogLevel::kEvaluations, "advice",
                    {{"hint", fmt::format("{} is {}", judged_by, http::kNoTestData)}});
  }
  if (has_diverged_ && !node_.options.log.has_viewer) {  // a viewer shows it with the result
    node_.log.warning("diverged", {{"reason", sgd::kDivergedAdvice}});
  } else if (const auto advice = advice_for(*run.info(), record)) {
    node_.log.event(LogLevel::kMinimal, "advice", {{"hint", *advice}});
  }
  if (measures.is_numeric()) {
    node_.log.event(LogLevel::kMinimal, "result_measures",
                    {{"mae", measures.regression.mae},
                     {"r2", measures.regression.r2},
                     {"mean_rmse", measures.regression.mean_rmse}});
  } else if (measures.rows > 0 && !measures.is_multilabel) {
    std::vector<LogField> fields{{"majority_accuracy", measures.majority_accuracy()},
                                 {"balanced_accuracy", measures.balanced_accuracy()},
                                 {"macro_f1", measures.macro_f1()}};
    // Not every model has scores that rank, or that are probabilities.
    if (std::isfinite(measures.roc_auc)) fields.push_back({"roc_auc", measures.roc_auc});
    if (std::isfinite(measures.log_loss)) fields.push_back({"log_loss", measures.log_loss});
    node_.log.event(LogLevel::kMinimal, "result_measures", fields);
  }
  if (run.info()->constants.labels.is_multilabel) {
    node_.log.event(LogLevel::kMinimal, "result_labels",
                    {{"micro_f1", record.result.micro_f1}, {"macro_f1", record.result.macro_f1}});
  }
}

void RunResults::print_links() {
  const sgd::Links links = node_.run().links().value_or(sgd::Links());
  // The node that ended the run had no --upload, or it failed there.
  if (links.empty() && !uploader_ && out_ && !node_.options.upload.empty()) {
    node_.log.event(LogLevel::kMinimal, "not_uploaded", {{"again", upload_command(node_.options)}});
  }
  for (const auto& [name, link] : links) {
    node_.log.event(LogLevel::kMinimal, "link", {{"file", name}, {"url", link}});
  }
}

}  // namespace hogwild::daemon
