#include <array>
#include <boost/json.hpp>
#include <chrono>

#include "daemon/commands/commands.hpp"
#include "daemon/commands/upload.hpp"
#include "daemon/log/errors.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/messages.hpp"
#include "daemon/os/output_file.hpp"
#include "daemon/os/permissions/output_access.hpp"
#include "daemon/os/version.hpp"
#include "daemon/report/html_report.hpp"
#include "daemon/report/result_writer.hpp"
#include "http/util/json.hpp"
#include "sgd/base/decimal.hpp"
#include "sgd/base/text_buffer.hpp"

namespace hogwild::daemon {
namespace {

/// Prints the summary of `report`, with the paths of its files in `directory` and its links.
void print_report(const NodeReport& report, const std::filesystem::path& directory) {
  const auto path_if_present = [&](const char* name) {
    std::error_code ignored;
    return exists(directory / name, ignored) ? (directory / name).string() : "";
  };
  http::Summary summary = summarize_result(
      report, {.model = path_if_present("model.bin"), .report = path_if_present("report.html")});
  for (const auto& [name, link] : report.links.value_or(ReportedLinks())) {
    summary.push_back(describe_link(name, link));
  }
  print_summary(stdout, summary);
}

/// Uploads the files of a finished run, and adds the links to its reports. Returns the exit code.
int upload_saved_run(const ReportOptions& options, NodeReport& report) {
  const auto outcome = upload_results(options, report, [&](UploadPlan& plan) {
    // The upload is all that this command does, so it waits longer than a run.
    plan.destination.unreachable_timeout = std::chrono::seconds(10);
    print_upload_start(options, plan);
  });

  print_links(outcome);
  print_upload_errors("report", outcome);
  const int code = rewrite_reports("report", options, report);
  return outcome.first_error.empty() ? code : kFailed;
}

/// Returns `out` if it contains a report. Otherwise returns the subdirectory with the newest
/// report, if there is one, because each node of a cluster writes to its own subdirectory.
std::filesystem::path find_report_directory(const std::filesystem::path& out) {
  std::error_code error;
  if (exists(out / "report.json", error)) return out;

  std::filesystem::path newest = out;
  auto newest_time = std::filesystem::file_time_type::min();
  for (const auto& node : std::filesystem::directory_iterator(out, error)) {
    if (node.path().filename() == "earlier") continue;  // See archive_earlier_files().
    if (node.is_symlink(error)) continue;  // It could lead to files that must not be uploaded.
    const auto time = last_write_time(node.path() / "report.json", error);
    if (error || time <= newest_time) continue;
    newest = node.path();
    newest_time = time;
  }
  return newest;
}

/// Returns the three numbers of a release such as "0.1.0". A part that is no number counts as 0.
std::array<unsigned, 3> parse_release(std::string_view text) {
  std::array<unsigned, 3> numbers{};
  for (unsigned& number : numbers) {
    number = sgd::parse_number<unsigned>(sgd::take_until(text, '.')).value_or(0);
  }
  return numbers;
}

}  // namespace

int run_report(ReportOptions options) {
  options.out = find_report_directory(options.out);
  const std::string file = options.out / "report.json";
  const auto text = options.upload ? read_report_file(options.out) : read_file(file);
  if (std::error_code ignored;
      !text && options.upload && std::filesystem::is_symlink(file, ignored)) {
    return report_error(
        "report",
        file + " is a symbolic link, and links are never uploaded; copy the directory with cp -rL",
        kBadData);
  }
  if (!text) {
    return report_error("report",
                        file + " cannot be read: expected the --out directory of a finished run",
                        kBadData);
  }
  record_input_file(file);

  const boost::json::value content = http::parse_json(*text);
  if (!http::get_member(content, "node").is_object()) {
    return report_error("report", file + " is not the report of a run", kBadData);
  }
  auto report = http::from_json<NodeReport>(content);

  // A newer report may have fields that this program would omit, and an upload rewrites the file.
  if (parse_release(report.version) > parse_release(version())) {
    return report_error(
        "report", file + " was written by a newer version of hogwild; upgrade hogwild", kBadData);
  }

  if (!options.report.empty()) {
    const auto written = write_file(options.report, render_report(options.report, report));
    if (!written) return report_error("report", written.error(), kFailed);
  }

  if (options.upload) return upload_saved_run(options, report);
  if (options.format == OutputFormat::kJson) {
    print_to(stdout, "{}", *text);
  } else {
    print_report(report, options.out);
  }
  return kDone;
}

}  // namespace hogwild::daemon
