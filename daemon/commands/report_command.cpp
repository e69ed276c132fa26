#include <fmt/format.h>

#include <boost/asio/io_context.hpp>
#include <boost/json.hpp>
#include <chrono>
#include <cmath>
#include <optional>
#include <random>

#include "daemon/commands/commands.hpp"
#include "daemon/host/clocks.hpp"
#include "daemon/host/exit_code.hpp"
#include "daemon/host/messages.hpp"
#include "daemon/host/output_file.hpp"
#include "daemon/report/html_report.hpp"
#include "daemon/report/run_files.hpp"
#include "http/json.hpp"
#include "http/status_text.hpp"
#include "http/uploader.hpp"

namespace hogwild::daemon {
namespace {

namespace json = boost::json;
using http::decimals;
using http::word;

/// The report of a finished run, from its files.
struct RunDirectory {
  std::filesystem::path path;
  json::value report;  ///< An object. It keeps the members that another version wrote.

  [[nodiscard]] std::string json_text() const { return http::json_text(report) + "\n"; }
  [[nodiscard]] std::string html_text() const {
    return html_report(http::from_json<NodeReport>(report),
                       read_file(path / "val_stats.csv").value_or(""),
                       read_file(path / "train_stats.csv").value_or(""), present_files(path));
  }

  /// Takes over what has been sent to `url` so far.
  RunDirectory& note(const std::string& url, const http::UploadOutcome& sofar) {
    json::object& members = report.get_object();
    json::value& links = members["links"];
    if (!links.is_object()) links.emplace_object();
    for (const auto& [name, link] : sofar.links) links.get_object()[name] = link;
    members["upload"] = http::to_json(ReportedUpload{url, sofar.errors});
    return *this;
  }
};

void show(const RunDirectory& run) {
  const auto report = http::from_json<NodeReport>(run.report);
  const ReportedResult& result = report.result;
  say(stdout, "run       {}, {} on {}, {} nodes\n", report.run ? report.run->id : "-",
      report.node.state, report.node.name, report.nodes.empty() ? "-" : word(report.nodes.size()));
  say(stdout, "result    {}, test loss {}, objective {}\n",
      report.rmse() ? "RMSE " + word(report.rmse())
      : report.is_tested()
          ? "accuracy " + http::percent_text(result.test_accuracy)
          : fmt::format("{} {}", http::measure_of(report.setting("loss")), http::kNoTestData),
      decimals(result.test_loss, 5), decimals(result.objective, 5));
  if (result.diverged) say(stdout, "FAILED    {}\n", sgd::kDivergedAdvice);
  say(stdout, "updates   {} = {} epochs in {}, stop reason: {}\n", word(result.updates),
      decimals(result.epochs, 2), http::short_duration(result.elapsed_seconds.value_or(NAN)),
      word(result.stop_reason));
  say(stdout, "digest    {}\n", word(result.state_digest));
  say(stdout, "files     {}\n", run.path.string());
  for (const http::ReportFile& file : present_files(run.path)) {
    const auto link = link_of(report.links, file.name);
    say(stdout, "  {:<18} {:>9}{}\n", file.name,
        http::short_number(static_cast<double>(file.bytes), "B"), link ? "  " + *link : "");
  }
}

int upload(RunDirectory& run, const Options& options) {
  auto where = http::upload_options(options.upload, options.ca_file, std::random_device{}());
  if (!where) return complain("report", where.error(), kFailed);
  where->unreachable_limit = std::chrono::seconds(10);  // no result waits for this upload
  auto [files, bytes] = run_upload(
      run.path, "", options.upload_model,
      [&](const auto& sofar) { return run.note(options.upload, sofar).html_text(); },
      [&](const auto& sofar) { return run.note(options.upload, sofar).json_text(); });
  say(stderr, "sending {} files of {} ({}) to {}{}\n", files.size(), run.path.string(),
      http::short_number(static_cast<double>(bytes), "B"), options.upload,
      where->proxy ? " through the proxy " + where->proxy->server.text() : "");
  boost::asio::io_context context;
  http::UploadOutcome outcome;
  const http::Uploader sender(context, kClocks, std::move(*where), std::move(files),
                              [&](http::UploadOutcome ended) { outcome = std::move(ended); });
  context.run();
  for (const auto& [name, link] : outcome.links) say(stdout, "{}  {}\n", name, link);
  for (const auto& [name, reason] : outcome.errors) {
    say(stderr, "hogwild report: {} was not sent: {}\n", name, reason);
  }
  auto written =
      write_file(run.path / "report.html", run.note(options.upload, outcome).html_text());
  if (written) written = write_file(run.path / "report.json", run.json_text());
  if (!written) return complain("report", written.error(), kFailed);
  return outcome.errors.empty() ? kDone : kFailed;
}

}  // namespace

int run_report(const Options& options) {
  const std::string file = options.out / "report.json";
  const auto text = read_file(file);
  if (!text) {
    return complain("report",
                    file + " cannot be read: expected the --out directory of a run that ended",
                    kBadData);
  }
  RunDirectory run{options.out, http::parse_json(*text)};
  if (!http::part(run.report, "node").is_object()) {
    return complain("report", file + " is not the report of a run", kBadData);
  }
  if (!options.upload.empty()) return upload(run, options);
  show(run);
  return kDone;
}

}  // namespace hogwild::daemon
