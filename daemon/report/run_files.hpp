#pragma once

#include <array>
#include <boost/describe/class.hpp>
#include <cstdint>
#include <expected>
#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "daemon/host/output_file.hpp"
#include "http/status.hpp"
#include "sgd/model/model_file.hpp"
#include "sgd/model/weight_table.hpp"
#include "sgd/replica/block_tally.hpp"
#include "sgd/replica/records.hpp"
#include "sgd/replica/run.hpp"

namespace hogwild::daemon {

/// The files of a run that people may want, in the order in which they are uploaded.
inline constexpr std::array<const char*, 9> kRunFiles{
    "model.liblinear",   "model.bin",    "weights.csv", "val_stats.csv", "train_stats.csv",
    "filtered_logs.txt", "all_logs.txt", "report.html", "report.json"};

/// Those that are there.
[[nodiscard]] std::vector<std::string> present_files(const std::filesystem::path& directory);
/// Moves the files of an earlier run to `directory`/earlier, to keep them apart from those of the
/// new run. Files of a run without a model are removed, and never replace a model.
[[nodiscard]] std::expected<void, std::string> set_earlier_files_aside(
    const std::filesystem::path& directory);
/// Whether a file is uploaded: statistics and logs are, and the rest if the user wants it.
[[nodiscard]] bool is_uploaded(std::string_view name, bool with_model);

/// sgd::advice_of() for a run that is over.
[[nodiscard]] std::optional<std::string> advice_for(const sgd::RunInfo& run,
                                                    const sgd::FinalRecord& record);

/// The settings of a run, by the names of their flags. Times have their unit, and a setting that is
/// not set is null. The seed is text, because it may have more digits than JSON readers keep.
[[nodiscard]] http::Settings run_settings(const sgd::RunSettings& settings);

/// The order of nodes in all lists: "node-2" comes before "node-10".
[[nodiscard]] bool is_listed_before(const std::string& name, const std::string& other);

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

/// The content of report.json.
struct RunReportFacts {
  std::string node_name;
  std::string node_state;  ///< finished, left, failed
  std::string version;
  const sgd::RunInfo* run = nullptr;  ///< null if there never was one
  std::uint64_t updates = 0;
  std::optional<std::uint64_t> digest;
  const sgd::FinalRecord* final_record = nullptr;
  std::optional<std::uint64_t> nonzero_weights;  ///< of the model; nothing if none was written
  const sgd::Resumed* resumed = nullptr;         ///< null if it began from nothing
  const sgd::BlockTally* tally = nullptr;        ///< null if nothing is counted
  std::vector<std::string> unreached;
  std::vector<ReportedNode> nodes;
  std::vector<MemberChange> changes;
  std::optional<sgd::Links> links;  ///< empty: null
  std::string upload_to;            ///< where this node sent the files; empty: nowhere
  std::map<std::string, std::string> upload_errors;  ///< why, by the name of a file
};

[[nodiscard]] std::string report_json(RunReportFacts facts);

/// `t_seconds,updates,loss,accuracy`: the evaluations on the test data. Of numbers `rmse,r2`, too.
[[nodiscard]] std::string val_stats_csv(const std::vector<sgd::HistoryPoint>& history);
/// `t_seconds,updates,loss,accuracy,batch`: the same rows for the examples trained since the last.
[[nodiscard]] std::string train_stats_csv(const std::vector<sgd::HistoryPoint>& history);

/// Writes a model in the binary form or as LIBLINEAR's text, and puts the file in its place.
[[nodiscard]] std::expected<void, std::string> write_model(OutputFile& file,
                                                           const sgd::LinearModel& model,
                                                           bool is_binary, unsigned threads);

/// Writes the run's files but the logs and the reports. If the model's ids are too wide for
/// LIBLINEAR's text, only the binary form is written, and the text of an earlier run is removed.
[[nodiscard]] std::expected<void, std::string> write_result_files(
    const std::filesystem::path& directory, const sgd::LinearModel& model,
    const sgd::FeatureNotes& notes, const std::vector<sgd::HistoryPoint>& history);

/// Creates `directory` if it is missing, and locks it until the returned descriptor is closed: of
/// two processes that write the same files, one would lose its result. Fails if the directory takes
/// no files or another process holds it. Negative if the file system has no locks.
[[nodiscard]] std::expected<int, std::string> claim_directory(
    const std::filesystem::path& directory);

}  // namespace hogwild::daemon
