#include "http/status_text.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <boost/json.hpp>
#include <span>
#include <utility>
#include <vector>

#include "http/json.hpp"

namespace hogwild::http {
namespace {

namespace json = boost::json;

std::string joined(const Cells& words) { return fmt::to_string(fmt::join(words, ",")); }

/// One value in a cell: lists joined by commas, objects as key=value. Null is an empty text.
std::string cell_of(const json::value& value) {
  if (value.is_string()) return std::string(value.get_string());
  if (value.is_double()) return rounded_text(value.get_double());
  if (value.is_number() || value.is_bool()) return json_text(value);
  std::vector<std::string> parts;
  if (const auto* array = value.if_array()) {
    for (const auto& element : *array) parts.push_back(cell_of(element));
  }
  if (const auto* object = value.if_object()) {
    for (const auto& [key, element] : *object) {
      parts.push_back(std::string(key) + '=' + cell_of(element));
    }
  }
  return joined(parts);
}

/// Adds a row "outer.inner  value" for each leaf of `value`.
void add_leaves(std::vector<Cells>& rows, const std::string& name, const json::value& value) {
  if (!value.is_object()) return rows.push_back({name, cell_of(value)});
  for (const auto& [key, element] : value.get_object()) {
    add_leaves(rows, name.empty() ? std::string(key) : name + '.' + std::string(key), element);
  }
}

std::string leaves_text(const Described auto& value) {
  std::vector<Cells> rows;
  add_leaves(rows, "", to_json(value));
  return table_text({}, std::move(rows));
}

/// Enough digits to distinguish members. `DELETE /v1/members/{id}` accepts them.
constexpr std::size_t kShownIdDigits = 8;

/// A column for each member of the rows. Ids are long and come last.
template <Described Row>
std::string rows_text(const std::vector<Row>& values) {
  Cells columns;
  for_each_member<Row>([&](auto member) { columns.emplace_back(member.name); });
  if (columns.front() == "id") std::ranges::rotate(columns, columns.begin() + 1);
  std::vector<Cells> rows;
  for (const Row& each : values) {
    const json::value row = to_json(each);
    Cells& cells = rows.emplace_back();
    for (const auto& column : columns) cells.push_back(cell_of(row.at(column)));
  }
  return table_text(columns, std::move(rows));
}

/// The port alone if the host is that of `other`.
std::string shortened(const std::string& address, const std::string& other) {
  const std::size_t host = address.rfind(':');
  const bool is_same = host != std::string::npos && host == other.rfind(':') &&
                       address.compare(0, host, other, 0, host) == 0;
  return is_same ? address.substr(host) : address;
}

constexpr std::size_t kSummaryWidth = 80;
constexpr std::size_t kLabelWidth = 10;

/// Rows of a label and facts with commas between them. Long rows are wrapped between facts.
class Facts {
 public:
  /// Leaves out empty facts, and a row without facts.
  void row(std::string_view label, std::vector<std::string> facts) {
    std::erase(facts, "");
    if (facts.empty()) return;
    std::string line = fmt::format("{:{}}{}", label, kLabelWidth, facts.front());
    for (const std::string& fact : std::span(facts).subspan(1)) {
      if (line.size() + 2 + fact.size() < kSummaryWidth) {
        line += ", " + fact;
      } else {
        text_ += std::exchange(line, std::string(kLabelWidth, ' ') + fact) + ",\n";
      }
    }
    text_ += line + '\n';
  }

  [[nodiscard]] std::string text() && { return std::move(text_); }

 private:
  std::string text_;
};

/// phrase(), or nothing if `value` is unknown.
std::string fact(std::string_view form, const Optional auto& value) {
  return value ? phrase(form, value) : "";
}
/// phrase(), or nothing if `count` is 0.
std::string count_fact(std::string_view form, std::uint64_t count) {
  return count > 0 ? phrase(form, count) : "";
}

void add_cluster(Facts& summary, const ClusterInfo& cluster,
                 const std::optional<RoundsInfo>& rounds) {
  const MemberCounts& members = cluster.members;
  summary.row("cluster", {cluster.name, cluster.mode, phrase("{} alive", members.alive),
                          count_fact("{} suspect", members.suspect),
                          count_fact("{} dead", members.dead), count_fact("{} left", members.left),
                          cluster.evaluator ? cluster.evaluator->name + " evaluates" : ""});
  if (const auto& leader = cluster.coordinator) {
    summary.row("leads", {leader->name, phrase("term {}", leader->term),
                          fact("since {}", leader->since), leader->reason});
  }
  if (!rounds) return;
  summary.row("rounds", {phrase("{} contribute", rounds->contributors),
                         decimals(rounds->round_seconds * 1e3, 1, " ms each"),
                         phrase("{} stragglers", rounds->stragglers_total),
                         fact("waits: {}", rounds->waiting)});
}

void add_training(Facts& summary, const RunOverview& run, const TrainingInfo& training) {
  summary.row("run", {word(run.loss), phrase("lambda {}", run.lambda), phrase("{} rows", run.rows),
                      phrase("{} features", run.features), phrase("seed {}", run.seed)});
  summary.row("progress",
              {"epoch " + decimals(training.epoch, 2), fact("round {}", training.round),
               phrase("{} updates ({} here)", training.updates_total, training.node_updates_total),
               training.updates_per_second ? short_number(*training.updates_per_second) + "/s" : "",
               training.eta_seconds ? short_duration(*training.eta_seconds) + " left" : ""});
  const std::string judged = training.test_rmse ? phrase("RMSE {}", training.test_rmse)
                             : training.train_loss && !training.test_loss
                                 ? phrase("{} {}", measure_of(word(run.loss)), kNoTestData)
                                 : "accuracy " + percent_text(training.test_accuracy);
  summary.row("loss", {"train " + decimals(training.train_loss, 5),
                       "test " + decimals(training.test_loss, 5),
                       "best " + decimals(training.best_test_loss, 5), judged});
  if (const auto& sampling = training.sampling) {
    summary.row("sampling", {phrase("{} epochs of {} blocks", sampling->epochs, sampling->blocks),
                             phrase("{} missed", sampling->missed_blocks),
                             phrase("{} trained again", sampling->repeated_blocks)});
  }
  if (training.waiting_ratio > 0.2) {
    summary.row("limit", {percent_text(training.waiting_ratio) +
                          " of the time workers wait for the network; more nodes will not help"});
  }
}

void add_state(Facts& summary, const NodeStatus& status) {
  const NetworkInfo& network = status.network;
  summary.row("network",
              {short_number(static_cast<double>(network.sent_bytes_total), "B sent"),
               short_number(static_cast<double>(network.received_bytes_total), "B received"),
               phrase("{} lost", network.datagrams_lost_total),
               phrase("{} repaired", network.datagrams_repaired_total),
               phrase("{} rejected", network.datagrams_rejected_total)});
  summary.row("state", {word(status.replica.state_digest),
                        phrase("{} updates to publish", status.replica.pending_updates),
                        phrase("{} datagrams behind", status.replica.divergence)});
  summary.row("missing", {count_fact("{} rows of parts whose nodes are gone",
                                     status.run.rows_missing.value_or(0))});
  if (const auto& saved = status.checkpoint) {
    summary.row("saved", {saved->age_seconds ? phrase("{} updates", saved->updates) : "nothing yet",
                          saved->age_seconds ? short_duration(*saved->age_seconds) + " ago" : "",
                          count_fact("{} failed", saved->failed_total)});
  }
}

void add_result(Facts& summary, const ResultInfo& result,
                const std::optional<std::string>& reason) {
  if (result.rmse) {
    summary.row("measures", {phrase("RMSE {}", result.rmse), phrase("MAE {}", result.mae),
                             "R2 " + decimals(result.r2, 4),
                             phrase("always predicting the mean: RMSE {}", result.mean_rmse)});
  }
  if (result.balanced_accuracy) {
    summary.row("measures",
                {"majority " + percent_text(result.majority_accuracy),
                 "balanced " + percent_text(result.balanced_accuracy),
                 result.f1 ? phrase("F1 {} of {}", decimals(result.f1, 4), result.positive) : "",
                 result.roc_auc ? "ROC AUC " + decimals(result.roc_auc, 4) : "",
                 result.log_loss ? "log loss " + decimals(result.log_loss, 4) : ""});
  }
  summary.row("advice", {result.advice.value_or("")});
  if (!reason) return;
  summary.row("stopped", {*reason, result.partial ? "without " + joined(result.unreached) : ""});
}

}  // namespace

std::string text_of(const NodeStatus& status) { return leaves_text(status); }
std::string text_of(const ModelSummary& model) { return leaves_text(model); }
std::string text_of(const History& history) { return rows_text(history.points); }
std::string text_of(const Deltas& deltas) { return rows_text(deltas.peers); }
std::string text_of(const ReportStatus& report) { return rows_text(report.files); }

std::string text_of(const MemberList& list) {
  std::vector<Cells> rows;
  std::array<std::size_t, 4> counts{};
  for (const MemberStatus& member : list.members) {
    ++counts[static_cast<std::size_t>(member.state)];
    std::vector<std::string> notes = member.roles;
    if (member.self) notes.insert(notes.begin(), "this node");
    std::string note = notes.empty() ? " " : joined(notes);
    if (!member.suspected_by.empty()) note = "suspected by " + joined(member.suspected_by);
    const bool has_age = list.now && member.since;
    rows.push_back({member.name, std::string(name_of(member.state)),
                    has_age ? age_text(*list.now - *member.since) : "", note,
                    member.rtt_seconds ? milliseconds_text(*member.rtt_seconds) : "", member.gossip,
                    shortened(member.http.value_or(""), member.gossip), member.version.value_or(""),
                    joined(member.keys), member.id.substr(0, kShownIdDigits)});
  }
  std::string text = table_text(
      {"name", "state", "for", "note", "rtt_ms", "gossip", "http", "version", "keys", "id"}, rows);
  text += fmt::format("\n{} member{}: {} alive, {} suspect, {} dead, {} left\n", rows.size(),
                      rows.size() == 1 ? "" : "s", counts[0], counts[1], counts[2], counts[3]);
  if (!list.refused_by.empty()) {
    text += "\nThese nodes refuse messages from this one:\n" + rows_text(list.refused_by);
  }
  return text;
}

std::string text_of(const Logs& logs) {
  std::string out;
  for (const auto& line : logs.lines) out += printable(line.text) + '\n';
  return out;
}

std::string text_of(const Config& config) {
  std::vector<Cells> rows;
  for (const auto& [name, source] : config.sources) {
    rows.push_back({name, cell_of(config.settings.at(name)), source});
  }
  return table_text({"name", "value", "source"}, std::move(rows));
}

std::string history_csv(const History& history) {
  const auto field = [](std::optional<double> value) { return value ? number_text(*value) : ""; };
  std::string out = "t_seconds,updates,train_loss,test_loss,test_accuracy,test_rmse,test_r2\n";
  for (const HistoryRow& row : history.points) {
    out += fmt::format("{},{},{},{},{},{},{}\n", field(row.t_seconds), row.updates,
                       field(row.train_loss), field(row.test_loss), field(row.test_accuracy),
                       field(row.test_rmse), field(row.test_r2));
  }
  return out;
}

std::string status_summary(const NodeStatus& status, std::string_view scheme) {
  Facts summary;
  const NodeInfo& node = status.node;
  summary.row("node", {node.name, word(node.state), "up " + short_duration(node.uptime_seconds),
                       phrase("{}://{}", scheme, node.http), "hogwild " + node.version});
  summary.row("waits", {fact("for {}", node.waiting_for)});
  add_cluster(summary, status.cluster, status.rounds);
  if (status.run.id) {
    add_training(summary, status.run, status.training);
    add_state(summary, status);
    add_result(summary, status.result.value_or(ResultInfo()), status.training.stop_reason);
  } else {
    summary.row("run", {"none yet"});
  }
  return std::move(summary).text();
}

}  // namespace hogwild::http
