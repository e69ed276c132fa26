#include "daemon/commands/upload.hpp"

#include <fmt/format.h>

#include <boost/asio/io_context.hpp>

#include "daemon/log/console.hpp"
#include "daemon/log/errors.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/messages.hpp"
#include "daemon/os/output_file.hpp"
#include "daemon/report/result_writer.hpp"
#include "http/util/format.hpp"

namespace hogwild::daemon {

http::UploadOutcome upload_results(const ResultOptions& options, NodeReport& report,
                                   const std::function<void(UploadPlan&)>& on_start) {
  ensure_run_id(report);
  report.upload = {options.upload->text(), {}};
  http::UploadOutcome outcome;
  if (auto plan = plan_upload(options, report)) {
    on_start(*plan);
    boost::asio::io_context context;
    const http::Uploader uploader(context, std::move(plan->destination), std::move(plan->files),
                                  [&](http::UploadOutcome ended) { outcome = std::move(ended); });
    context.run();  // Returns when the upload has ended.
  } else {
    outcome.first_error = plan.error();
  }

  record_upload(outcome, report);
  return outcome;
}

void print_upload_start(const ResultOptions& options, const UploadPlan& plan) {
  const auto& proxy = plan.destination.proxy;
  print_prose(
      stderr,
      fmt::format("sending {} files of {} ({}) to {}{}", plan.files.size(), options.out.string(),
                  http::format_si(static_cast<double>(plan.bytes), "B"), options.upload->text(),
                  proxy ? " through the proxy " + proxy->server.text() : ""));
  if (plan.withholds_model) {
    print_prose(stderr, fmt::format("model.bin is not sent: {}", kIncompleteModelNotice));
  }
}

void print_links(const http::UploadOutcome& outcome) {
  for (const auto& [name, link] : outcome.links) print_to(stdout, "{}  {}\n", name, link);
}

void print_upload_errors(std::string_view command, const http::UploadOutcome& outcome) {
  for (const auto& [name, reason] : outcome.errors) {
    print_prose(stderr, fmt::format("hogwild {}: {} was not sent: {}", command, name, reason));
  }
  if (outcome.errors.empty() && !outcome.first_error.empty()) {
    print_prose(stderr, fmt::format("hogwild {}: {}", command, outcome.first_error));
  }
}

int rewrite_reports(std::string_view command, ResultOptions options, const NodeReport& report) {
  std::error_code ignored;
  if (options.report == "-" || !is_regular_file(resolve_trusted_links(options.report), ignored)) {
    options.report.clear();
  }

  ResultWriter writer(options);
  writer.write_reports(report);
  const auto& errors = writer.result().errors;
  return errors.empty() ? kDone : report_error(command, errors.front(), kFailed);
}

}  // namespace hogwild::daemon
