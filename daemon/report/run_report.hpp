#pragma once

#include <boost/describe/class.hpp>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "daemon/report/measures_report.hpp"
#include "sgd/replica/records.hpp"
#include "sgd/replica/run.hpp"

/// The content of report.json, described as the status is (http/status.hpp). A figure that is not
/// finite is unknown.
namespace hogwild::daemon {

/// Returns advice on the model of a finished run: divergence, missing rows, or sgd::advice_of().
[[nodiscard]] std::optional<std::string> final_advice(const sgd::RunSpec& run,
                                                    const sgd::FinalRecord& record);

/// Nothing if parts are private.
[[nodiscard]] std::optional<http::SamplingInfo> to_sampling_info(const sgd::Replica& replica);

/// The settings of a run, by the names of their flags. Times have their unit, and a setting that is
/// not set is null. The seed is text, because it may have more digits than JSON readers keep.
[[nodiscard]] boost::json::object settings_to_json(const sgd::RunSettings& settings);

/// The order of nodes in all lists: "node-2" comes before "node-10".
[[nodiscard]] bool node_name_less(const std::string& name, const std::string& other);

/// Nothing if the file `name` was not uploaded.
[[nodiscard]] std::optional<std::string> find_link(const std::optional<sgd::UploadLinks>& links,
                                                 std::string_view name);

/// A member as report.json lists it.
struct ReportedNode {
  std::string id;
  std::string name;
  std::string state;
  std::string gossip;
};
BOOST_DESCRIBE_STRUCT(ReportedNode, (), (id, name, state, gossip))

/// A change of the membership: RFC 3339 time, name, what happened, why.
struct MemberChange {
  std::string time;
  std::string name;
  std::string event;
  std::string evidence;
  double t_seconds = sgd::kUnknown;  ///< as in val_stats.csv; unknown before the run
};
BOOST_DESCRIBE_STRUCT(MemberChange, (), (time, name, event, evidence, t_seconds))

struct ReportedRun {
  std::string id;
  std::uint64_t rows = 0;
  std::uint64_t features = 0;
  std::uint64_t labels = 0;
  bool multilabel = false;
  std::string train_fingerprint;
  std::optional<std::string> test_fingerprint;  ///< Empty without test data.
  double row_scale = 0;
  std::optional<std::string> resumed_from{};
  std::optional<std::uint64_t> resumed_updates{};
};
BOOST_DESCRIBE_STRUCT(ReportedRun, (),
                      (id, rows, features, labels, multilabel, train_fingerprint, test_fingerprint,
                       row_scale, resumed_from, resumed_updates))

struct ReportedResult {
  std::optional<std::string> state_digest;
  std::optional<std::uint64_t> updates;
  double epochs = sgd::kUnknown;
  double test_accuracy = sgd::kUnknown;
  double test_loss = sgd::kUnknown;
  http::Omissible<double> micro_f1, macro_f1;  ///< With several labels per row.
  std::optional<MetricsReport> measures;
  double objective = sgd::kUnknown;
  std::optional<std::uint64_t> nonzero_weights;  ///< Empty if no model was written.
  std::optional<double> elapsed_seconds;         ///< Empty if the node left before the end.
  std::optional<std::string> stop_reason;
  std::optional<std::uint64_t> best_row;  ///< The row of val_stats.csv that is the model.
  std::optional<std::string> advice;
  bool diverged = false;
  std::optional<http::SamplingInfo> sampling;
  bool partial = false;
  std::vector<std::string> unreached;
};
BOOST_DESCRIBE_STRUCT(ReportedResult, (),
                      (state_digest, updates, epochs, test_accuracy, test_loss, micro_f1, macro_f1,
                       measures, objective, nonzero_weights, elapsed_seconds, stop_reason, best_row,
                       advice, diverged, sampling, partial, unreached))

/// The node that wrote the report.
struct ReportingNode {
  std::string name;
  std::string state;  ///< finished, left, failed
};
BOOST_DESCRIBE_STRUCT(ReportingNode, (), (name, state))

struct ReportedUpload {
  std::string to;
  std::map<std::string, std::string> errors;  ///< By the name of the file.
};
BOOST_DESCRIBE_STRUCT(ReportedUpload, (), (to, errors))

struct NodeReport {
  ReportingNode node;
  std::string version;
  std::optional<ReportedRun> run;  ///< Empty if there never was one.
  boost::json::value settings;     ///< See run_settings().
  ReportedResult result;
  std::vector<ReportedNode> nodes;
  std::vector<MemberChange> members;
  std::optional<sgd::UploadLinks> links;
  std::optional<ReportedUpload> upload;  ///< Empty if this node sent nothing.

  /// Keeps the order of is_listed_before().
  void add_node(ReportedNode member);
  [[nodiscard]] std::string setting(std::string_view name) const {
    return http::to_display(http::get_member(settings, name));
  }
  [[nodiscard]] bool has_test_data() const { return (run && run->test_fingerprint) || result.measures; }
  [[nodiscard]] std::optional<double> rmse() const {
    return result.measures ? result.measures->rmse : std::nullopt;
  }
};
BOOST_DESCRIBE_STRUCT(NodeReport, (),
                      (node, version, run, settings, result, nodes, members, links, upload))

/// The parts of a report that `run` knows: all but the nodes, the files and the upload.
[[nodiscard]] NodeReport make_node_report(const sgd::Run& run);

}  // namespace hogwild::daemon
