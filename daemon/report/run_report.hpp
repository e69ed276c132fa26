#pragma once

// daemon/report/ turns the outcome of a run into files and text for users. Its functions take plain
// values, and use no sockets or threads.
//
//   report_types     NodeReport, the content of report.json
//   run_report       fills it in from the state of a run
//   metrics_report   the test metrics in it
//   cross_validation the scores of --cv in it
//   result_text      the report on a terminal: the summary, the details and the evaluations
//   result_events    the report in the log
//   run_timeline     the throughput of each node over time, and the events of the run
//   html_report      report.html, a self-contained page that is built from the files of http/page/
//   result_writer    writes the files of a result for all commands, and retries if that fails
//   run_files        the output directory: locking, archiving, CSV statistics, and the upload list
//
// NodeReport is the one result: the terminal, the page, the log and the CSV files are all rendered
// from it. So `hogwild report` needs only report.json.

#include <optional>

#include "daemon/report/report_types.hpp"
#include "sgd/cluster/run.hpp"

namespace hogwild::daemon {

/// Returns how many blocks of rows the finished epochs missed or repeated, as counted in `replica`,
/// this node's copy of the run's state. Returns std::nullopt if the run does not count blocks.
[[nodiscard]] std::optional<http::SamplingInfo> to_sampling_info(const sgd::ReplicaStatus& replica);

/// Builds a report with the version, the run, its settings and its result. The caller fills in the
/// node, the history, the members, the timeline, the links and the upload.
[[nodiscard]] NodeReport make_node_report(const sgd::Run& run);

/// Returns true if the member `id` has confirmed this node's result of `run`, even if it has left
/// since.
[[nodiscard]] bool has_confirmed_result(const sgd::Run& run, sgd::PeerId id);

}  // namespace hogwild::daemon
