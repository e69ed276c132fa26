#include "daemon/report/run_files.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <boost/json.hpp>
#include <cerrno>
#include <cmath>
#include <cstring>

#include "daemon/host/messages.hpp"
#include "daemon/host/output_file.hpp"
#include "daemon/report/measures_report.hpp"
#include "http/json_text.hpp"
#include "sgd/model/binary_model.hpp"

namespace hogwild::daemon {
namespace {

namespace json = boost::json;

std::string csv_number(double value) { return http::number_text(value, /*unknown=*/""); }

json::value run_of(const sgd::RunInfo* run, const sgd::Resumed* resumed) {
  if (run == nullptr) return nullptr;
  return json::object{
      {"id", sgd::hex(run->id)},
      {"rows", run->constants.rows},
      {"features", run->constants.metric.size()},
      {"labels", run->constants.labels.labels.size()},
      {"multilabel", run->constants.labels.is_multilabel},
      {"train_fingerprint", sgd::hex(run->constants.train_fingerprint)},
      {"test_fingerprint", run->constants.test_fingerprint == 0
                               ? json::value(nullptr)
                               : json::value(sgd::hex(run->constants.test_fingerprint))},
      {"row_scale", std::ldexp(1.0, run->constants.scale_exponent)},
      {"resumed_from", resumed != nullptr ? json::value(sgd::hex(resumed->from_run)) : nullptr},
      {"resumed_updates", resumed != nullptr ? json::value(resumed->updates) : nullptr},
  };
}

/// Settings for which 0 means "none".
constexpr std::array<std::string_view, 5> kOptional{"epochs", "max-time", "updates", "min-loss",
                                                    "features"};

json::value setting_value(std::string_view name, const std::string& text) {
  if (text.empty()) return {};
  if (text == "true" || text == "false") return text == "true";
  const json::string_view word = text;
  if (name == "seed" || name == "init" || name == "recipe") return word;  // 64 bits, and digests
  if (text == "0" && std::ranges::find(kOptional, name) != kOptional.end()) return {};
  if (const auto time = http::parse_duration(text)) return json::string(http::duration_text(*time));
  const auto number = http::parse_number(text);
  if (!number) return word;
  if (name == "max-time") {
    return json::string(
        http::duration_text(duration_cast<http::Duration>(std::chrono::duration<double>(*number))));
  }
  // A count without a fraction is one in JSON, too.
  if (const auto count = http::parse_whole<std::int64_t>(text, 0, INT64_MAX)) return *count;
  return *number;
}

/// Reports may be uploaded: classes have their numbers there, and no names.
json::value settings_of(const sgd::RunInfo* run) {
  if (run == nullptr) return nullptr;
  json::object settings;
  sgd::RunSettings shown = run->settings;
  shown.class_weight = shown.class_weight.by_number(sgd::classes_of(run->recipe));
  for (const auto& [name, value, source] : run_settings(shown)) {
    settings[name] = value;
  }
  return settings;
}

json::value sampling_of(const sgd::BlockTally* tally) {
  if (tally == nullptr) return nullptr;
  return json::object{{"epochs", tally->closed_epochs()},
                      {"blocks", tally->blocks_an_epoch()},
                      {"missed_blocks", tally->missed()},
                      {"repeated_blocks", tally->repeated()}};
}

json::value result_of(const RunReportFacts& facts) {
  json::object result;
  const sgd::FinalRecord* record = facts.final_record;
  const auto figure = [record](auto member) {
    return record == nullptr ? json::value() : record->result.*member;
  };
  result["state_digest"] =
      facts.digest ? json::value(sgd::hex(*facts.digest)) : json::value(nullptr);
  result["updates"] = facts.updates;
  result["epochs"] = facts.run == nullptr
                         ? json::value(nullptr)
                         : json::value(static_cast<double>(facts.updates) /
                                       static_cast<double>(facts.run->trained_rows()));
  result["test_accuracy"] = figure(&sgd::RunResult::test_accuracy);
  result["test_loss"] = figure(&sgd::RunResult::test_loss);
  if (facts.run != nullptr && facts.run->constants.labels.is_multilabel) {
    result["micro_f1"] = figure(&sgd::RunResult::micro_f1);
    result["macro_f1"] = figure(&sgd::RunResult::macro_f1);
  }
  result["measures"] =
      record == nullptr || record->result.measures.rows == 0
          ? json::value()
          : json::value(measures_json(record->result.measures, facts.run->constants.labels.labels));
  if (facts.run != nullptr && facts.run->candidate_count() > 1) {
    const std::vector<double>& lambda = facts.run->settings.lambda;
    result["lambda"] = record == nullptr ? json::value() : lambda[record->result.candidate];
    json::array candidates;
    for (std::size_t i = 0; record != nullptr && i < record->result.candidates.size(); ++i) {
      const sgd::CandidateFigures& figures = record->result.candidates[i];
      candidates.push_back(json::object{{"lambda", lambda[i]},
                                        {"test_loss", figures.test_loss},
                                        {"test_accuracy", figures.test_accuracy},
                                        {"test_rmse", figures.test_rmse},
                                        {"best", i == record->result.candidate}});
    }
    result["candidates"] = std::move(candidates);
  }
  result["objective"] = figure(&sgd::RunResult::objective);
  result["nonzero_weights"] = json::value_from(facts.nonzero_weights);
  result["elapsed_seconds"] = figure(&sgd::RunResult::elapsed_s);
  result["stop_reason"] = record == nullptr ? json::value() : json::value(record->stop.reason);
  result["best_row"] = record == nullptr || record->history.empty()
                           ? json::value()
                           : json::value(record->model_row());
  const auto advice = record == nullptr ? std::nullopt : advice_for(*facts.run, *record);
  result["advice"] = advice ? json::value(*advice) : json::value();
  result["sampling"] = sampling_of(facts.tally);
  result["partial"] = !facts.unreached.empty();
  result["unreached"] = json::value_from(facts.unreached);
  return result;
}

}  // namespace

http::Settings run_settings(const sgd::RunSettings& settings) {
  http::Settings shown;
  for (const auto& [name, text] : settings.items()) {
    shown.push_back({name, setting_value(name, text), "cluster"});
  }
  return shown;
}

std::vector<std::string> present_files(const std::filesystem::path& directory) {
  std::vector<std::string> names;
  for (const char* const name : kRunFiles) {
    std::error_code error;
    if (std::filesystem::is_regular_file(directory / name, error)) names.emplace_back(name);
  }
  return names;
}

std::expected<void, std::string> set_earlier_files_aside(const std::filesystem::path& directory) {
  const std::vector<std::string> names = present_files(directory);
  const bool has_model = std::ranges::any_of(
      names, [](const std::string& name) { return name.starts_with("model."); });
  const std::filesystem::path earlier = directory / "earlier";
  std::error_code error;
  if (has_model) {
    std::filesystem::create_directories(earlier, error);
    for (const char* const name : kRunFiles) {
      if (!error) std::filesystem::remove(earlier / name, error);
    }
  }
  for (const std::string& name : names) {
    if (error) break;
    if (has_model) {
      std::filesystem::rename(directory / name, earlier / name, error);
    } else {
      std::filesystem::remove(directory / name, error);
    }
  }
  if (!error) return {};
  return std::unexpected(directory.string() +
                         ": files of an earlier run stay there: " + error.message());
}

bool is_listed_before(const std::string& name, const std::string& other) {
  return ::strverscmp(name.c_str(), other.c_str()) < 0;
}

std::string report_json(RunReportFacts facts) {
  std::ranges::stable_sort(facts.nodes, is_listed_before, &ReportedNode::name);
  json::value links;
  if (facts.links) {
    json::object by_name;
    for (const auto& [name, link] : *facts.links) by_name[name] = link;
    links = std::move(by_name);
  }
  json::value upload;
  if (!facts.upload_to.empty()) {
    upload =
        json::object{{"to", facts.upload_to}, {"errors", json::value_from(facts.upload_errors)}};
  }
  const json::object report = {
      {"node", json::object{{"name", facts.node_name}, {"state", facts.node_state}}},
      {"version", facts.version},
      {"run", run_of(facts.run, facts.resumed)},
      {"settings", settings_of(facts.run)},
      {"result", result_of(facts)},
      {"nodes", json::value_from(facts.nodes)},
      {"members", json::value_from(facts.changes)},
      {"links", std::move(links)},
      {"upload", std::move(upload)},
  };
  return http::json_text(report) + "\n";
}

bool is_uploaded(std::string_view name, bool with_model) {
  return with_model || name.ends_with("_stats.csv") || name == "filtered_logs.txt" ||
         name.starts_with("report.");
}

std::optional<std::string> advice_for(const sgd::RunInfo& run, const sgd::FinalRecord& record) {
  sgd::LastLosses losses;
  const std::string& reason = record.stop.reason;
  if (reason == "epochs" || reason == "updates" || reason == "max_time") {
    for (const auto& point : record.history) losses.add(point.train_loss, point.test_loss);
  }
  std::string advice = sgd::advice_of(losses, record.result.measures,
                                      run.candidate_count() > 1 ? "" : sgd::kStrengthsToSearch);
  return advice.empty() ? std::nullopt : std::optional(std::move(advice));
}

std::string val_stats_csv(const std::vector<sgd::HistoryPoint>& history) {
  const bool is_numeric = std::ranges::any_of(
      history, [](const sgd::HistoryPoint& point) { return std::isfinite(point.test_rmse); });
  std::string text = "t_seconds,updates,loss,accuracy";
  text += is_numeric ? ",rmse,r2\n" : "\n";
  for (const sgd::HistoryPoint& point : history) {
    text += fmt::format("{},{},{},{}", csv_number(point.t_seconds), point.updates,
                        csv_number(point.test_loss), csv_number(point.test_accuracy));
    if (is_numeric) {
      text += fmt::format(",{},{}", csv_number(point.test_rmse), csv_number(point.test_r2));
    }
    text += '\n';
  }
  return text;
}

std::string train_stats_csv(const std::vector<sgd::HistoryPoint>& history) {
  std::string text = "t_seconds,updates,loss,accuracy,batch\n";
  std::uint64_t before = 0;
  for (const sgd::HistoryPoint& point : history) {
    text += fmt::format("{},{},{},{},{}\n", csv_number(point.t_seconds), point.updates,
                        csv_number(point.train_loss), csv_number(point.train_accuracy),
                        point.updates - before);
    before = point.updates;
  }
  return text;
}

std::expected<void, std::string> write_model(OutputFile& file, const sgd::LinearModel& model,
                                             bool is_binary, unsigned threads) {
  if (is_binary) return file.commit(sgd::to_binary(model));
  std::expected<void, std::string> written;
  static_cast<void>(sgd::write_liblinear(model, threads, [&](std::string_view piece) {
    written = file.write(piece);
    return written.has_value();
  }));
  return written ? file.commit() : written;
}

std::expected<void, std::string> write_result_files(const std::filesystem::path& directory,
                                                    const sgd::LinearModel& model,
                                                    const sgd::FeatureNotes& notes,
                                                    const std::vector<sgd::HistoryPoint>& history) {
  std::error_code ignored;
  std::filesystem::create_directories(directory, ignored);
  std::expected<void, std::string> written;
  if (sgd::liblinear_complaint(model.feature_count, model.column_count()).empty()) {
    const auto file = OutputFile::open(directory / "model.liblinear");
    if (!file) return std::unexpected(file.error());
    written = write_model(**file, model, false, 1);
  } else {
    std::filesystem::remove(directory / "model.liblinear", ignored);
  }
  const auto then = [&](const char* name, const std::string& content) {
    if (written) written = write_file(directory / name, content);
  };
  then("model.bin", sgd::to_binary(model));
  then("weights.csv", sgd::to_weights_csv(model, notes));
  then("val_stats.csv", val_stats_csv(history));
  then("train_stats.csv", train_stats_csv(history));
  return written;
}

std::expected<int, std::string> claim_directory(const std::filesystem::path& directory) {
  std::error_code error;
  std::filesystem::create_directories(directory, error);
  const int probe = open_nameless(directory, 0600);
  if (probe < 0) return file_failure(directory, "cannot create a file there");
  ::close(probe);
  const int lock = ::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (lock >= 0 && ::flock(lock, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    ::close(lock);
    return std::unexpected(directory.string() + ": another process uses this directory");
  }
  return lock;
}

}  // namespace hogwild::daemon
