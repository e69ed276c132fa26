#include <fmt/format.h>

#include <boost/asio/io_context.hpp>
#include <boost/json.hpp>
#include <chrono>

#include "daemon/commands/commands.hpp"
#include "daemon/log/console.hpp"
#include "daemon/log/errors.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/messages.hpp"
#include "daemon/os/output_file.hpp"
#include "daemon/report/result_writer.hpp"
#include "daemon/report/run_files.hpp"
#include "http/client/uploader.hpp"
#include "http/util/json.hpp"

namespace hogwild::daemon {
namespace {

void print_report(const NodeReport& report, const std::filesystem::path& directory) {
  const auto find = [&](const char* name) {
    std::error_code ignored;
    return exists(directory / name, ignored) ? (directory / name).string() : "";
  };
  http::Summary summary = summarize_result(report, {find("model.bin"), find("report.html")});
  for (const auto& [name, link] : report.links.value_or(ReportedLinks()))
    summary.push_back(describe_link(name, link));
  print_summary(stdout, summary);
}

}  // namespace

int upload_results(std::string_view command, NodeReport& report, const Options& options,
                   bool is_quiet) {
  report.upload = {options.upload, {}};
  auto plan = plan_upload(options, report);
  if (!plan) return report_error(command, plan.error(), kFailed);
  auto& [destination, files, bytes] = *plan;
  destination.unreachable_timeout = std::chrono::seconds(10);  // Fail fast: the user can retry.
  if (!is_quiet) {
    print_prose(
        stderr,
        fmt::format(
            "sending {} files of {} ({}) to {}{}", files.size(), options.out.string(),
            http::format_si(static_cast<double>(bytes), "B"), options.upload,
            destination.proxy ? " through the proxy " + destination.proxy->server.text() : ""));
  }
  boost::asio::io_context context;
  http::UploadOutcome outcome;
  const http::Uploader uploader(context, std::move(destination), std::move(files),
                                [&](http::UploadOutcome ended) { outcome = std::move(ended); });
  context.run();
  for (const auto& [name, link] : outcome.links) {
    if (!is_quiet) print_to(stdout, "{}  {}\n", name, link);
  }
  for (const auto& [name, reason] : outcome.errors) {
    report_error(command, fmt::format("{} was not sent: {}", name, reason), kFailed);
  }
  record_upload(outcome, report);
  NodeOptions outputs = options;
  outputs.report.clear();  // It may be a pipe, which must not get a second report.
  ResultWriter writer(outputs);
  writer.write_reports(report);
  if (!writer.result().errors.empty())
    return report_error(command, writer.result().errors.front(), kFailed);
  return outcome.errors.empty() ? kDone : kFailed;
}

int run_report(const Options& options) {
  const std::string file = options.out / "report.json";
  const auto text = read_file(file);
  if (!text) {
    return report_error("report",
                        file + " cannot be read: expected the --out directory of a run that ended",
                        kBadData);
  }
  const boost::json::value content = http::parse_json(*text);
  if (!http::get_member(content, "node").is_object()) {
    return report_error("report", file + " is not the report of a run", kBadData);
  }
  auto report = http::from_json<NodeReport>(content);
  if (!options.upload.empty()) return upload_results("report", report, options, /*is_quiet=*/false);
  print_report(report, options.out);
  return kDone;
}

}  // namespace hogwild::daemon
