#include <fmt/format.h>

#include <boost/asio/io_context.hpp>
#include <boost/json.hpp>
#include <chrono>
#include <cmath>
#include <optional>
#include <random>

#include "daemon/commands/commands.hpp"
#include "daemon/log/console.hpp"
#include "daemon/log/errors.hpp"
#include "daemon/os/clocks.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/messages.hpp"
#include "daemon/os/output_file.hpp"
#include "daemon/report/html_report.hpp"
#include "daemon/report/run_files.hpp"
#include "http/api/text_views.hpp"
#include "http/client/uploader.hpp"
#include "http/util/json.hpp"
#include "sgd/job/stages/advice.hpp"

namespace hogwild::daemon {
namespace {

namespace json = boost::json;
using http::format_fixed;
using http::to_display;

/// The output directory of a finished run, with its parsed report.json.
struct RunDirectory {
  std::filesystem::path path;
  json::value report;  ///< Kept as JSON, to preserve fields that another version wrote.

  [[nodiscard]] std::string render_json() const { return http::format_json_value(report) + "\n"; }
  [[nodiscard]] std::string render_html(const std::optional<DataNames>& names) const {
    const auto history = parse_stats_csv(read_file(path / "val_stats.csv").value_or(""),
                                         read_file(path / "train_stats.csv").value_or(""));
    return render_html_report(http::from_json<NodeReport>(report), history, list_run_files(path),
                              names);
  }

  /// Adds the links and errors of the upload to `url` so far to the report. Returns *this.
  RunDirectory& record_upload(const std::string& url, const http::UploadOutcome& progress) {
    json::object& members = report.get_object();
    json::value& links = members["links"];
    if (!links.is_object()) links.emplace_object();
    for (const auto& [name, link] : progress.links) links.get_object()[name] = link;
    members["upload"] = http::to_json(ReportedUpload{url, progress.errors});
    return *this;
  }
};

void print_report(const RunDirectory& run) {
  constexpr std::size_t kLabelColumns = 10;
  const auto report = http::from_json<NodeReport>(run.report);
  const ReportedResult& result = report.result;
  print_prose(
      stdout,
      fmt::format("run       {}, {} on {}, {} nodes", report.run ? to_display(report.run->id) : "-",
                  report.node.state, report.node.name,
                  report.nodes.empty() ? "-" : to_display(report.nodes.size())),
      kLabelColumns);
  print_prose(
      stdout,
      fmt::format("result    {}, test loss {}, objective {}",
                  report.rmse() ? "RMSE " + to_display(report.rmse())
                  : report.has_test_data()
                      ? "accuracy " + http::format_percent(result.test_accuracy)
                      : fmt::format("{} {}", http::primary_metric_name(report.setting("loss")),
                                    http::kNoTestData),
                  format_fixed(result.test_loss, 5), format_fixed(result.objective, 5)),
      kLabelColumns);
  if (result.outcome_reason)
    print_to(stdout, "outcome   {}\n", http::format_outcome(result.outcome, result.outcome_reason));
  if (result.diverged)
    print_prose(stdout, fmt::format("FAILED    {}", sgd::kDivergedWarning), kLabelColumns);
  print_prose(stdout,
              fmt::format("updates   {} = {} epochs in {}, stop reason: {}",
                          to_display(result.updates), format_fixed(result.epochs, 2),
                          http::format_elapsed(result.elapsed_seconds.value_or(NAN)),
                          to_display(result.stop_reason)),
              kLabelColumns);
  print_to(stdout, "digest    {}\n", to_display(result.digest));
  print_to(stdout, "files     {}\n", run.path.string());
  for (const http::ReportFile& file : list_run_files(run.path)) {
    const auto link = find_link(report.links, file.name);
    print_to(stdout, "  {:<18} {:>9}{}\n", file.name,
             http::format_si(static_cast<double>(file.bytes), "B"), link ? "  " + *link : "");
  }
}

int upload(RunDirectory& run, const Options& options) {
  auto destination =
      http::make_upload_options(options.upload, options.ca_file, std::random_device{}());
  if (!destination) return report_error("report", destination.error(), kFailed);
  destination->unreachable_timeout = std::chrono::seconds(10);  // Fail fast: the user can retry.
  auto [files, bytes] = plan_upload(
      run.path, options.upload_model,
      [&](const auto& progress) {
        return run.record_upload(options.upload, progress).render_html(/*names=*/std::nullopt);
      },
      [&](const auto& progress) {
        return run.record_upload(options.upload, progress).render_json();
      });
  print_prose(
      stderr,
      fmt::format(
          "sending {} files of {} ({}) to {}{}", files.size(), run.path.string(),
          http::format_si(static_cast<double>(bytes), "B"), options.upload,
          destination->proxy ? " through the proxy " + destination->proxy->server.text() : ""));
  boost::asio::io_context context;
  http::UploadOutcome outcome;
  const http::Uploader uploader(context, kClocks, std::move(*destination), std::move(files),
                                [&](http::UploadOutcome ended) { outcome = std::move(ended); });
  context.run();
  for (const auto& [name, link] : outcome.links) print_to(stdout, "{}  {}\n", name, link);
  for (const auto& [name, reason] : outcome.errors) {
    print_prose(stderr, fmt::format("hogwild report: {} was not sent: {}", name, reason));
  }
  const auto names = extract_data_names(read_file(run.path / "report.html").value_or(""));
  auto written = write_file(run.path / "report.html",
                            run.record_upload(options.upload, outcome).render_html(names));
  if (written) written = write_file(run.path / "report.json", run.render_json());
  if (!written) return report_error("report", written.error(), kFailed);
  return outcome.errors.empty() ? kDone : kFailed;
}

}  // namespace

int run_report(const Options& options) {
  const std::string file = options.out / "report.json";
  const auto text = read_file(file);
  if (!text) {
    return report_error("report",
                        file + " cannot be read: expected the --out directory of a run that ended",
                        kBadData);
  }
  RunDirectory run{options.out, http::parse_json(*text)};
  if (!http::get_member(run.report, "node").is_object()) {
    return report_error("report", file + " is not the report of a run", kBadData);
  }
  if (!options.upload.empty()) return upload(run, options);
  print_report(run);
  return kDone;
}

}  // namespace hogwild::daemon
