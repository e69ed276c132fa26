#pragma once

// The content of report.json, as plain structs. Unlike run_report.hpp, this header includes nothing
// of the network protocol, so that `hogwild train` can fill in a report too.
//
// The field names of the described structs are the JSON keys (see http/util/json.hpp). Empty
// optionals and numbers that are not finite become null.

#include <boost/describe/class.hpp>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "daemon/report/chart_json.hpp"
#include "daemon/report/metrics_report.hpp"
#include "http/api/text_views.hpp"
#include "http/api/timeline.hpp"
#include "sgd/job/run_spec.hpp"
#include "sgd/job/stages/outcome.hpp"
#include "sgd/job/stages/stop_rule.hpp"
#include "sgd/learn/metrics/evaluation_report.hpp"
#include "sgd/model/explanation/feature_importance.hpp"

namespace hogwild::daemon {

/// The name and the URL of each uploaded file.
using ReportedLinks = std::vector<std::pair<std::string, std::string>>;

/// Returns the exit code of a process whose run has ended with `outcome`. `cause` is the code of
/// the signal or the failure that is ending the process, or kDone if there is none.
[[nodiscard]] int choose_exit_code(const sgd::Outcome& outcome, int cause);

/// Converts a run's settings to a JSON object that is keyed by flag name. Durations include their
/// unit, and unset settings are null. The seed is a string, because JSON parsers may round it.
[[nodiscard]] boost::json::object settings_to_json(const sgd::RunSettings& settings);

/// Returns true if `name` sorts before `other` in natural order, in which "node-2" comes before
/// "node-10".
[[nodiscard]] bool node_name_less(const std::string& name, const std::string& other);

/// Returns the URL of the uploaded file `name`, or std::nullopt if it was not uploaded.
[[nodiscard]] std::optional<std::string> find_link(const std::optional<ReportedLinks>& links,
                                                   std::string_view name);

/// A cluster member, as listed under `nodes` in report.json.
struct ReportedNode {
  std::string id;
  std::string name;
  std::string state;                         ///< "alive", "suspect", "dead" or "left".
  std::string gossip;                        ///< The member's gossip address, as HOST:PORT.
  std::optional<std::uint64_t> exit_code{};  ///< Set only if it has left because of a failure.
  std::optional<std::string> failure{};      ///< The reason that it gave for that failure.
  http::Omissible<bool> has_result{};        ///< Present if it has confirmed the result of the run.
};
BOOST_DESCRIBE_STRUCT(ReportedNode, (), (id, name, state, gossip, exit_code, failure, has_result))

/// A membership event, such as a join or a failure, as listed under `members` in report.json.
struct MemberChange {
  std::string time;                  ///< The wall-clock time, in RFC 3339 format.
  std::string name;                  ///< The name of the member.
  std::string event;                 ///< The name of the log event, such as "member_failed".
  std::string reason;                ///< A human-readable reason for the change.
  double t_seconds = sgd::kUnknown;  ///< Seconds since the run started; NaN before the run.
};
BOOST_DESCRIBE_STRUCT(MemberChange, (), (time, name, event, reason, t_seconds))

/// Identifies a run and describes its data. This is the `run` object of report.json.
struct ReportedRun {
  std::optional<std::string> id;  ///< In `hogwild train`, it is empty until an upload.
  std::uint64_t rows = 0;         ///< The number of training rows.
  std::uint64_t features = 0;
  std::uint64_t labels = 0;                      ///< The number of distinct labels.
  bool multilabel = false;                       ///< True if a row may have several labels.
  std::optional<std::string> train_fingerprint;  ///< A hash of the training data on a node, in hex.
  std::optional<std::string> test_fingerprint;   ///< Empty without test data.
  double row_scale = 0;  ///< The power of two by which feature values were multiplied for training.
  std::optional<std::string> resumed_from{};  ///< The run id of the checkpoint, if one was resumed.
  std::optional<std::uint64_t> resumed_updates{};  ///< The update count of that checkpoint.
  /// Present if the task is a guess, because the labels fit classes and numbers alike.
  http::Omissible<bool> is_task_unclear{};
};
BOOST_DESCRIBE_STRUCT(ReportedRun, (),
                      (id, rows, features, labels, multilabel, train_fingerprint, test_fingerprint,
                       row_scale, resumed_from, resumed_updates, is_task_unclear))

/// A point of a chart.
struct ChartPoint {
  double x = 0;
  double y = 0;
};
BOOST_DESCRIBE_STRUCT(ChartPoint, (), (x, y))

/// The part of a report that quotes the user's data. This is the `data` object of report.json.
struct DataNames {
  std::string train{};  ///< The value of --train. Empty if the rows came from a peer.
  std::vector<std::string> classes{};  ///< The names of the labels 1, 2, …, if they have names.
  std::vector<http::FeatureEffect> effects{};  ///< The most important columns and features.
  std::string label{};                         ///< The name of the label's column, if it has one.
  std::string test{};   ///< The value of --test, or the data of `hogwild predict`.
  std::string model{};  ///< The model file of `hogwild predict`.
  std::vector<ChartPoint> predictions{};  ///< Some true (x) and predicted values of a regression.
  std::vector<sgd::TermChart> charts{};
  std::vector<http::FeatureEffect> words{};  ///< The most important words of the texts.
  std::optional<std::string> leak_warning{};
  std::vector<std::string> warnings{};  ///< About the rows that this process has read.
};
BOOST_DESCRIBE_STRUCT(DataNames, (),
                      (train, classes, effects, label, test, model, predictions, charts, words,
                       leak_warning, warnings))

/// Returns the classes and the most important features of `model`, and a sample of the predictions
/// in its test `metrics`. The caller adds the names of the files, and may call explain_terms().
[[nodiscard]] DataNames explain_model(const sgd::LinearModel& model, const sgd::FeatureInfo& info,
                                      const sgd::Metrics& metrics);
/// Adds the charts and the words of `model` to `names`. Only report files show them.
void explain_terms(const sgd::LinearModel& model, const sgd::FeatureInfo& info, DataNames& names);

/// Identifies the node that wrote a report. This is the `node` object of report.json.
struct ReportingNode {
  std::string name;
  std::string state;                         ///< "finished", "left" or "failed".
  http::Omissible<std::uint64_t> threads{};  ///< On a node, the number of threads that ran SGD.
};
BOOST_DESCRIBE_STRUCT(ReportingNode, (), (name, state, threads))

/// Describes this node's upload of the output files. This is the `upload` object of report.json.
struct ReportedUpload {
  std::string to;                             ///< The URL from --upload.
  std::map<std::string, std::string> errors;  ///< Error messages, keyed by file name.
};
BOOST_DESCRIBE_STRUCT(ReportedUpload, (), (to, errors))

/// The content of report.json: one node's account of a run, its result and its members.
struct NodeReport {
  ReportingNode node;
  std::string version;              ///< The version of hogwild.
  std::optional<ReportedRun> run;   ///< Empty if the node never joined a run.
  std::optional<std::string> task;  ///< See sgd::name_task(). Empty if there is no model.
  std::optional<std::string> link;  ///< The name of the sgd::Link. Empty if there is no model.
  /// The run's settings, as an object that is keyed by flag name.
  boost::json::value settings;
  http::ResultInfo result;
  std::vector<http::HistoryRow> history;  ///< All evaluations, oldest first.
  std::optional<DataNames> data;          ///< Empty in a copy that is uploaded.
  /// Details that only `hogwild train` reports. They may quote the data, so this is null on nodes.
  boost::json::value train;
  std::vector<ReportedNode> nodes;     ///< All known members, sorted by name.
  std::vector<MemberChange> members;   ///< The membership events, oldest first.
  http::Timeline timeline;             ///< The throughput of each node, and the events of the run.
  std::optional<ReportedLinks> links;  ///< The URL of each uploaded file, by file name.
  std::optional<ReportedUpload> upload;  ///< Empty unless this node tried to upload.

  /// Inserts `member` into `nodes`, which stays sorted by name in natural order.
  void add_node(ReportedNode member);
  /// Removes all that may quote the user's data, as logs and uploads require.
  void remove_user_data();
  /// Returns the setting with the flag name `name` as display text, or "-" if it is unset.
  [[nodiscard]] std::string setting(std::string_view name) const {
    return http::to_display(http::get_member(settings, name));
  }
  [[nodiscard]] bool is_regression() const { return http::is_regression_task(task); }
  /// Returns true if the run had test data.
  [[nodiscard]] bool has_test_data() const {
    return (run && run->test_fingerprint) || result.metrics ||
           (http::get_member(settings, "holdout").is_number() && setting("holdout") != "0");
  }
};
BOOST_DESCRIBE_STRUCT(NodeReport, (),
                      (node, version, run, task, link, settings, result, history, data, train,
                       nodes, members, timeline, links, upload))

/// Builds the part of a report that all commands share: the version, the run `spec`, its settings,
/// and the result after `updates` updates. `evaluation` is the final evaluation. It is empty, like
/// `history`, if the job has not ended. The caller adds make_history_rows() if it needs them.
[[nodiscard]] NodeReport make_job_report(const sgd::RunSpec& spec, std::uint64_t updates,
                                         const sgd::EvaluationReport& evaluation = {},
                                         std::span<const sgd::HistoryPoint> history = {},
                                         sgd::StopReason stop_reason = {});

/// Converts evaluations of the run `spec` to rows for reports, the API and terminals.
[[nodiscard]] http::HistoryRow make_history_row(const sgd::RunSpec& spec,
                                                const sgd::HistoryPoint& point);
[[nodiscard]] std::vector<http::HistoryRow> make_history_rows(
    const sgd::RunSpec& spec, std::span<const sgd::HistoryPoint> history);

/// Returns at most `max_rows` evenly spaced `rows`, including the first row, the end of SGD and the
/// refined model. REQUIRES: max_rows ≥ 3.
[[nodiscard]] std::vector<http::HistoryRow> thin_history(std::span<const http::HistoryRow> rows,
                                                         std::size_t max_rows);

}  // namespace hogwild::daemon
