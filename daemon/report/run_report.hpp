#pragma once

// daemon/report/ turns the outcome of a run into files and text for users. Its functions take plain
// values, and use no sockets or threads.
//
//   report_types     NodeReport, the content of report.json
//   run_report       fills it in from the state of a run
//   metrics_report   test metrics as JSON and as text tables
//   run_timeline     the throughput of each node over time, and the events of the run
//   html_report      report.html, a self-contained page that is built from the files of http/page/
//   model_writer     writes a model, and retries or rescues it if that fails
//   run_files        the output directory: locking, models, CSV statistics, and the upload list
//
// make_node_report() copies the facts of a run into a NodeReport, and the node adds its members,
// the timeline and the upload links. That struct quotes nothing from the user's data, because it
// may be uploaded. The page is rendered from it, the two CSV files and, for the local copy only,
// DataNames. So `hogwild report` can render it again from a directory.

#include <optional>

#include "daemon/report/report_types.hpp"
#include "sgd/run/run.hpp"

namespace hogwild::daemon {

/// Returns how many blocks of rows the finished epochs missed or repeated, as counted in `replica`,
/// this node's copy of the run's state. Returns std::nullopt if the run does not count blocks.
[[nodiscard]] std::optional<http::SamplingInfo> to_sampling_info(const sgd::Replica& replica);

/// Builds a report with the version, the run, its settings and its result. The caller fills in the
/// node, the members, the timeline, the links and the upload.
[[nodiscard]] NodeReport make_node_report(const sgd::Run& run);

}  // namespace hogwild::daemon
