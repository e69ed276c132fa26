#include "daemon/report/result_events.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <cassert>
#include <cmath>
#include <ranges>
#include <vector>

#include "http/util/strings.hpp"

namespace hogwild::daemon {
namespace {

/// Logs the members of `object` that are finite numbers, strings or booleans.
void log_scalars(LogLevel level, std::string_view event, const boost::json::value& object,
                 const EventSink& sink) {
  std::vector<LogField> fields;
  for (const auto& member : object.as_object()) {
    const boost::json::value& value = member.value();
    const auto add = [&](LogValue known) { fields.push_back({member.key(), known}); };
    if (value.is_bool()) add(value.get_bool());
    if (value.is_int64()) add(value.get_int64());
    if (value.is_uint64()) add(value.get_uint64());
    if (value.is_double() && std::isfinite(value.get_double())) add(value.get_double());
    if (value.is_string()) add(std::string_view(value.get_string()));
  }
  sink(level, event, fields);
}

}  // namespace

void log_last_evaluation(const sgd::RunSpec& spec, std::span<const sgd::HistoryPoint> history,
                         const EventSink& sink) {
  assert(!history.empty());
  const sgd::HistoryPoint& point = history.back();
  boost::json::value row = http::to_json(make_history_row(spec, point));

  // A point of SGD also gets its λ, and the speed since the previous point.
  const sgd::HistoryPoint previous = history.size() > 1 ? history.end()[-2] : sgd::HistoryPoint();
  if (point.exact_passes == 0 && point.updates > previous.updates) {
    row.as_object()["lambda"] = spec.settings.lambda;
    row.as_object()["updates_per_second"] = static_cast<double>(point.updates - previous.updates) /
                                            (point.t_seconds - previous.t_seconds);
  }
  log_scalars(LogLevel::kEvaluations, "evaluation", row, sink);
}

void log_result(NodeReport report, std::string_view directory, const EventSink& sink) {
  report.remove_user_data();
  boost::json::value result = http::to_json(report.result);
  boost::json::object& fields = result.as_object();
  // These are logged as separate events.
  fields["advice"] = fields["convergence"] = fields["may_differ"] = nullptr;
  fields["lambda"] = http::get_member(report.settings, "lambda");
  if (!directory.empty()) fields["files"] = directory;

  log_scalars(LogLevel::kMinimal, "result", result, sink);
  if (report.result.metrics) {
    log_scalars(LogLevel::kMinimal, "result_metrics", fields["metrics"], sink);
  }
}

std::string format_upload_command(const ResultOptions& options) {
  using http::shell_quote;
  std::string url = options.upload->text();
  if (!options.upload->authorization.empty()) url.insert(url.find("//") + 2, "USER:PASSWORD@");
  return fmt::format(
      "hogwild report {} --upload {}{}{}", shell_quote(options.out.native()), shell_quote(url),
      options.upload_model ? " --upload-model" : "",
      options.ca_file.empty() ? "" : " --ca-file " + shell_quote(options.ca_file.native()));
}

void log_upload_start(const ResultOptions& options, const UploadPlan& plan, const EventSink& sink) {
  const std::string url = options.upload->text();
  const auto& proxy = plan.destination.proxy;
  const std::string through = proxy ? proxy->server.text() : "no proxy";
  const std::string names =
      fmt::to_string(fmt::join(plan.files | std::views::transform(&http::Upload::name), ", "));
  const LogField fields[] = {
      {"to", url}, {"through", through}, {"files", names}, {"bytes", plan.bytes}};
  sink(LogLevel::kMinimal, "uploading", fields);

  if (plan.withholds_model) {
    const LogField withheld[] = {{"file", "model.bin"}, {"reason", kIncompleteModelNotice}};
    sink(kLogWarning, "file_not_uploaded", withheld);
  }
}

void log_upload_failure(const ResultOptions& options, const http::UploadOutcome& outcome,
                        const EventSink& sink) {
  for (const auto& [name, reason] : outcome.errors) {
    const LogField fields[] = {{"file", name}, {"reason", reason}};
    sink({LogLevel::kMembership, Severity::kWarn}, "file_not_uploaded", fields);
  }

  const std::string url = options.upload->text();
  const std::string retry_command = format_upload_command(options);
  const LogField fields[] = {{"to", url},
                             {"reason", outcome.first_error},
                             {"files", options.out.native()},
                             {"retry_command", retry_command}};
  sink(kLogError.covered_by_viewer(), "upload_failed", fields);
}

void log_links(const http::UploadOutcome& outcome, const EventSink& sink) {
  for (const auto& [name, link] : outcome.links) {
    const LogField fields[] = {{"file", name}, {"url", link}};
    sink(LogLevel::kMinimal, "link", fields);
  }
}

}  // namespace hogwild::daemon
