#pragma once

#include <fmt/format.h>

#include <string>
#include <utility>
#include <vector>

#include "http/api/backend.hpp"

namespace hogwild::http {

/// A Backend that returns the values that a test stores in it, and records the calls it receives.
class FakeBackend : public Backend {
 public:
  bool uses_tls() const override { return false; }
  NodeStatus status(Audience) const override { return status_value; }
  MemberList members() const override { return members_value; }
  History history() const override { return {history_value}; }
  Timeline timeline() const override { return timeline_value; }
  ModelSummary model_summary() const override { return model_value; }
  void metrics(MetricsWriter& out) const override { out.gauge("a", "A.").sample(1.0); }
  Health health() const override { return health_value; }
  Logs logs(const LogQuery& query) const override {
    calls.push_back(
        fmt::format("logs {} {} {}", query.level.value_or(-1), query.limit, query.since));
    return {logs_value};
  }
  Config config() const override { return config_value; }
  ReportStatus report(Audience) const override { return report_value; }
  void warn_of_overload(std::string_view) override { ++overload_warnings; }

  void export_model(ModelFormat format, ExportCallback completion) override {
    calls.push_back(fmt::format("export {}", std::to_underlying(format)));
    if (defers_exports) {
      deferred_exports.push_back(std::move(completion));
    } else {
      completion(model_bytes);
    }
  }

  std::string model_tag() const override { return tag_value; }
  void predict(PredictionQuery query, PredictCallback completion) override {
    const RowFormat from = query.from.value_or(own_format);
    calls.push_back(fmt::format("predict {} {} {}", std::to_underlying(from),
                                query.with_probabilities, query.rows));
    if (predictions) {
      completion(PredictedRows{from, *predictions});
    } else {
      completion(std::unexpected(predictions.error()));
    }
  }

  ApiResult<void> request_stop(std::string_view reason) override {
    return record_call("stop " + std::string(reason));
  }
  ApiResult<void> request_leave() override { return record_call("leave"); }
  ApiResult<void> request_join(const HostPort& peer) override {
    return record_call("join " + peer.text());
  }
  ApiResult<void> set_log_level(int level) override {
    return record_call("level " + std::to_string(level));
  }
  ApiResult<void> remove_member(std::string_view id) override {
    return record_call("remove " + std::string(id));
  }

  // The values to return
  NodeStatus status_value;
  MemberList members_value;
  std::vector<HistoryRow> history_value;
  Timeline timeline_value;
  ModelSummary model_value;
  Health health_value;
  std::vector<LogLine> logs_value;
  Config config_value;
  ReportStatus report_value;
  ExportResult model_bytes =
      std::make_shared<const std::string>("solver_type L2R_L1LOSS_SVC_DUAL\n");
  std::string tag_value = "0123456789abcdef";
  RowFormat own_format = RowFormat::kSvmlight;
  ApiResult<std::string> predictions = "1 0.5\n";
  ApiResult<void> outcome;  ///< The result of every mutating call.
  int overload_warnings = 0;
  bool defers_exports = false;  ///< If true, exports wait in deferred_exports.

  // The recorded calls
  mutable std::vector<std::string> calls;
  std::vector<ExportCallback> deferred_exports;

 private:
  ApiResult<void> record_call(std::string call) {
    calls.push_back(std::move(call));
    return outcome;
  }
};

}  // namespace hogwild::http
