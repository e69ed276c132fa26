#include "daemon/report/result_writer.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <random>
#include <thread>
#include <utility>

#include "daemon/os/memory_limits.hpp"
#include "daemon/report/html_report.hpp"
#include "daemon/report/run_files.hpp"
#include "sgd/job/advice/leak_warning.hpp"
#include "sgd/job/stages/export_model.hpp"
#include "sgd/model/explanation/weight_table.hpp"
#include "sgd/model/model_file.hpp"

namespace hogwild::daemon {
namespace {

/// The time between attempts on a full disk.
constexpr std::chrono::seconds kFullDiskRetryInterval{2};
/// The interval at which a waiting writer checks whether it should give up.
constexpr std::chrono::milliseconds kStopPollInterval{50};

}  // namespace

void SavedResult::add_to(NodeReport& report, const LearnOptions& learn) const {
  report.result.digest = digest;
  report.result.nonzero_weights = nonzero_weights;
  report.data = names;
  report.data->train = learn.train;
  report.data->test = learn.test;
}

std::expected<void, std::string> ResultWriter::open() {
  for (const auto& path : {options_.model, options_.weights, options_.report}) {
    auto file = OutputFile::open_optional(path);
    if (!file) return std::unexpected(file.error());
    if (*file) opened_.emplace(path, std::move(*file));
  }
  return {};
}

void ResultWriter::write_model(sgd::LinearModel model, const sgd::RunSpec& spec,
                               const sgd::EvaluationReport& evaluation, const sgd::Outcome& outcome,
                               const PathPredicate& is_newer) {
  // An update without a solution leaves the old model, which is as complete as it was before.
  const bool is_old_model = spec.initial && !evaluation.solution;
  if (!is_old_model) model.shortfall = outcome.reason().value_or("");

  // First explain the model. The reports are written later, and take these facts from `result_`.
  const sgd::FeatureInfo features = sgd::make_feature_info(model, spec);
  result_.names = explain_model(model, features, evaluation.metrics);
  if (!options_.report.empty() || !options_.out.empty()) {
    explain_terms(model, features, result_.names);
  }
  result_.names.leak_warning = sgd::describe_leak(spec, model, evaluation);

  // Serialize only now, so that the file and the explanation's copy of the weights are not in
  // memory at the same time.
  const sgd::SerializedModel bytes = sgd::serialize_model(model);
  result_.digest = sgd::compute_model_digest(bytes);
  result_.nonzero_weights = model.nonzero_weights();
  result_.paths.report = options_.report.empty() ? path_in_out_dir("report.html") : options_.report;

  // Write the model to the --out directory and to --model. If that fails, rescue() saves a copy in
  // a temporary directory.
  if (bytes) {
    const File named = place_user_file(options_.model, *bytes, outcome, is_newer);
    result_.paths.model = named.path.empty() ? path_in_out_dir("model.bin") : named.path;
    const bool is_written = write({{path_in_out_dir("model.bin"), *bytes}, named});
    if (!is_written) rescue(*bytes);
  } else if (!options_.model.empty() || !options_.out.empty()) {
    result_.errors.push_back("the model cannot be written: " + bytes.error());
  }

  if (!options_.weights.empty()) {
    const std::string csv = sgd::to_weights_csv(model, features, threads_);
    write({place_user_file(options_.weights, csv, outcome, is_newer)});
  }
}

/// Decides where to write `content`, which the user wants at `path`. The result has an empty path
/// if nothing should be written.
ResultWriter::File ResultWriter::place_user_file(std::filesystem::path path,
                                                 std::string_view content,
                                                 const sgd::Outcome& outcome,
                                                 const PathPredicate& is_newer) {
  // If a run with --init has refused the new rows, its model is still the old one. Under the new
  // name, that model would be mistaken for a trained result.
  if (path.empty() || outcome.shortfall == sgd::Shortfall::kUpdateRefused) return {};

  // An incomplete result must replace no file, and no result must replace a newer one.
  const bool is_protected =
      outcome.is_incomplete() || (is_newer && is_newer(path) && read_file(path) != content);
  if (!is_protected) return {path, content};

  // The model is safe in --out. Without that directory, write beside any existing file.
  if (!options_.out.empty()) {
    result_.kept_files.push_back(path);
    return {};
  }
  std::error_code error;
  if (is_regular_file(resolve_trusted_links(path), error)) {
    path.replace_extension(".incomplete" + path.extension().string());
  }
  return {path, content};
}

void ResultWriter::write_statistics(std::span<const http::HistoryRow> history) {
  write({{path_in_out_dir("val_stats.csv"), format_val_stats_csv(history)},
         {path_in_out_dir("train_stats.csv"), format_train_stats_csv(history)}});
}

void ResultWriter::write_reports(const NodeReport& report) {
  for (const auto& path : {path_in_out_dir("report.json"), path_in_out_dir("report.html")}) {
    if (!path.empty()) write({{path, render_report(path, report)}});
  }
  if (!options_.report.empty() && report.result.digest) {
    write({{options_.report, render_report(options_.report, report)}});
  }
}

/// Returns the path of the file `name` in --out, or an empty path without that option.
std::filesystem::path ResultWriter::path_in_out_dir(const char* name) const {
  return options_.out.empty() ? "" : options_.out / name;
}

/// Tries once to write `file`, and sets its `error` and `can_retry`.
void ResultWriter::attempt(File& file) {
  if (file.path.empty()) return;
  std::error_code ignored;  // The directory may have been removed during the run.
  create_directories(file.path.parent_path(), ignored);

  // The first attempt uses the file that open() has opened, if there is one.
  errno = 0;
  const auto opened = opened_.extract(file.path);
  const auto output = opened ? std::move(opened.mapped()) : OutputFile::open(file.path);
  const bool is_stream = output && (*output)->is_stream();  // It cannot start over.
  const auto written = output ? (*output)->commit(file.content) : std::unexpected(output.error());

  file.can_retry = !is_stream && (errno == ENOSPC || errno == EDQUOT);
  file.error = written ? "" : written.error();
}

// Each file is written once, so a retry on a nearly full disk needs no room for second copies.
bool ResultWriter::write(std::vector<File> files) {
  for (;;) {
    // Keep only the files that have failed. Rewriting the others would need room for second copies.
    for (File& file : files) attempt(file);
    std::erase_if(files, [](const File& file) { return file.error.empty(); });
    if (files.empty()) return true;

    const bool only_lacks_room =
        result_.errors.empty() && std::ranges::all_of(files, &File::can_retry);
    if (!only_lacks_room || !should_wait()) break;
    wait_for_room(files.front().error);
  }

  for (const File& file : files) result_.errors.push_back(file.error);
  return false;
}

/// Sleeps until the next attempt on a full disk is due, or until the policy gives up. Only the
/// first wait reports its `error`.
void ResultWriter::wait_for_room(const std::string& error) {
  if (policy_.on_first_wait) {
    policy_.on_first_wait(error);
    policy_.on_first_wait = nullptr;
  }

  for (auto polls = kFullDiskRetryInterval / kStopPollInterval; polls > 0; --polls) {
    if (!should_wait()) return;
    std::this_thread::sleep_for(kStopPollInterval);
  }
}

/// Saves a `model` that could not be written, as a private file in a temporary directory.
void ResultWriter::rescue(std::string_view model) {
  const std::string name = fmt::format("hogwild-{}-{:08x}.bin", name_, std::random_device{}());

  // Try several directories, because TMPDIR is often on the disk that is full.
  const std::filesystem::path directories[] = {temporary_directory(), "/tmp", "/dev/shm"};
  for (const std::filesystem::path& directory : directories) {
    const auto written = write_file(directory / name, model, 0600);
    result_.is_rescued = written.has_value();
    result_.paths.model = written ? directory / name : "";
    if (written) return;
    result_.errors.push_back(written.error());
  }
}

}  // namespace hogwild::daemon
