#include "daemon/report/run_report.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <cstring>

#include "daemon/host/version.hpp"
#include "sgd/data/recipe.hpp"

namespace hogwild::daemon {
namespace {

namespace json = boost::json;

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

void add_final_record(const sgd::RunInfo& run, const sgd::FinalRecord& record,
                      ReportedResult& result) {
  const sgd::RunResult& figures = record.result;
  result.test_accuracy = figures.test_accuracy;
  result.test_loss = figures.test_loss;
  if (result.micro_f1) result.micro_f1 = figures.micro_f1;
  if (result.macro_f1) result.macro_f1 = figures.macro_f1;
  result.measures = measures_report(figures.measures, run.constants.labels.labels);
  result.objective = figures.objective;
  result.elapsed_seconds = figures.elapsed_s;
  result.stop_reason = record.stop.reason;
  if (!record.history.empty()) result.best_row = record.model_row();
  result.advice = advice_for(run, record);
  result.diverged = figures.has_diverged;
}

ReportedResult result_on(const sgd::Run& run) {
  const sgd::RunInfo& info = *run.info();
  const sgd::Replica& replica = *run.replica();
  ReportedResult result;
  result.state_digest = sgd::hex(replica.digest());
  result.updates = replica.sums().examples();
  result.epochs = static_cast<double>(*result.updates) / static_cast<double>(info.trained_rows());
  if (info.constants.labels.is_multilabel) result.micro_f1 = result.macro_f1 = sgd::kUnknown;
  if (run.final_record()) add_final_record(info, *run.final_record(), result);
  result.sampling = sampling_of(replica);
  result.partial = !run.unreached().empty();
  return result;
}

}  // namespace

std::optional<std::string> advice_for(const sgd::RunInfo& run, const sgd::FinalRecord& record) {
  if (record.result.has_diverged) return std::string(sgd::kDivergedAdvice);
  if (record.rows_missing > 0) {
    return fmt::format(
        "{} of the {} training rows were missing at the end, because their nodes were gone or not "
        "ready; the model may fit them badly",
        record.rows_missing, run.constants.rows);
  }
  sgd::LastLosses losses;
  const std::string& reason = record.stop.reason;
  if (reason == "epochs" || reason == "updates" || reason == "max_time") {
    for (const auto& point : record.history) losses.add(point.train_loss, point.test_loss);
  }
  std::string advice = sgd::advice_of(losses, record.result.measures);
  return advice.empty() ? std::nullopt : std::optional(std::move(advice));
}

std::optional<http::SamplingInfo> sampling_of(const sgd::Replica& replica) {
  const sgd::BlockTally& tally = replica.tally();
  if (tally.blocks_an_epoch() == 0) return std::nullopt;
  return {{tally.closed_epochs(), tally.blocks_an_epoch(), tally.missed(), tally.repeated()}};
}

json::object run_settings(const sgd::RunSettings& settings) {
  json::object shown;
  for (const auto& [name, text] : settings.items()) shown[name] = setting_value(name, text);
  return shown;
}

bool is_listed_before(const std::string& name, const std::string& other) {
  return ::strverscmp(name.c_str(), other.c_str()) < 0;
}

void NodeReport::add(ReportedNode member) {
  const auto place =
      std::ranges::upper_bound(nodes, member.name, is_listed_before, &ReportedNode::name);
  nodes.insert(place, std::move(member));
}

std::optional<std::string> link_of(const std::optional<sgd::Links>& links, std::string_view name) {
  for (const auto& [file, link] : links.value_or(sgd::Links())) {
    if (file == name) return link;
  }
  return {};
}

NodeReport report_on(const sgd::Run& run) {
  NodeReport report;
  report.version = version();
  if (run.info() == nullptr) return report;
  const sgd::RunInfo& info = *run.info();
  const sgd::RunConstants& data = info.constants;
  report.run = {
      sgd::hex(info.id),
      data.rows,
      data.metric.size(),
      data.labels.labels.size(),
      data.labels.is_multilabel,
      sgd::hex(data.train_fingerprint),
      data.test_fingerprint == 0 ? std::nullopt : std::optional(sgd::hex(data.test_fingerprint)),
      std::ldexp(1.0, data.scale_exponent)};
  if (const auto& resumed = run.joined()->resumed) {
    report.run->resumed_from = report.run->id;
    report.run->resumed_updates = resumed->updates;
  }
  // Reports may be uploaded: classes have their numbers there, and no names.
  sgd::RunSettings shown = info.settings;
  shown.class_weight = shown.class_weight.by_number(sgd::classes_of(info.recipe));
  report.settings = run_settings(shown);
  report.result = result_on(run);
  return report;
}

}  // namespace hogwild::daemon
