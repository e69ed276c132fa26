#include "http/api/text_views.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <boost/json.hpp>
#include <map>
#include <span>
#include <utility>
#include <vector>

#include "http/util/json.hpp"

namespace hogwild::http {
namespace {

namespace json = boost::json;

std::string join_with_commas(const TableRow& words) {
  return fmt::to_string(fmt::join(words, ","));
}

/// Formats a table cell: arrays comma-separated, objects as key=value, and null as empty text.
std::string format_cell(const json::value& value) {
  if (value.is_string()) return std::string(value.get_string());
  if (value.is_double()) return format_rounded(value.get_double());
  if (value.is_number() || value.is_bool()) return format_json_value(value);

  std::vector<std::string> parts;
  if (const auto* array = value.if_array()) {
    for (const auto& element : *array) parts.push_back(format_cell(element));
  }
  if (const auto* object = value.if_object()) {
    for (const auto& [key, element] : *object) {
      parts.push_back(std::string(key) + '=' + format_cell(element));
    }
  }
  return join_with_commas(parts);
}

/// Adds a row "outer.inner  value" for each leaf of `value`, and for each object in an array.
void add_leaves(std::vector<TableRow>& rows, const std::string& name, const json::value& value) {
  const auto* array = value.if_array();
  const bool is_array_of_objects = array && !array->empty() && array->front().is_object();

  if (is_array_of_objects) {
    for (const json::value& element : *array) rows.push_back({name, format_cell(element)});
  } else if (value.is_object()) {
    for (const auto& [key, element] : value.get_object()) {
      add_leaves(rows, name.empty() ? std::string(key) : name + '.' + std::string(key), element);
    }
  } else {
    rows.push_back({name, format_cell(value)});
  }
}

/// Formats a struct with one line for each field, including the fields of nested structs.
std::string format_leaves(const Described auto& value) {
  std::vector<TableRow> rows;
  add_leaves(rows, "", to_json(value));
  return format_table({}, std::move(rows));
}

/// The number of id digits shown. It is enough for `DELETE /v1/members/{id}`.
constexpr std::size_t kShortIdDigits = 8;

/// Formats `values` as a table with one column per struct member.
template <Described Row>
std::string format_rows(const std::vector<Row>& values) {
  TableRow columns;
  [&]<class... Member>(boost::mp11::mp_list<Member...>) {
    (columns.emplace_back(Member::name), ...);
  }(Members<Row>());

  std::vector<TableRow> rows;
  for (const Row& each : values) {
    const json::value row = to_json(each);
    TableRow& cells = rows.emplace_back();
    for (const auto& column : columns) cells.push_back(format_cell(row.at(column)));
  }
  return format_table(columns, std::move(rows));
}

/// Returns only ":PORT" if `address` has the same host as `other`, and otherwise all of `address`.
std::string shorten_address(const std::string& address, const std::string& other) {
  const std::size_t colon = address.rfind(':');
  const bool has_same_host = colon != std::string::npos && colon == other.rfind(':') &&
                             address.compare(0, colon, other, 0, colon) == 0;
  return has_same_host ? address.substr(colon) : address;
}

/// Removes the column `name` from a table if all rows have the same value in it. Returns a line
/// that states this value, or an empty string if the column stays or the value is empty.
std::string remove_if_uniform(std::string_view name, TableRow& header,
                              std::vector<TableRow>& rows) {
  const auto column = std::ranges::find(header, name) - header.begin();
  const std::string value = rows.empty() ? "" : rows.front().begin()[column];
  const auto differs = [&](const TableRow& row) { return row.begin()[column] != value; };
  if (std::ranges::any_of(rows, differs)) return "";

  header.erase(header.begin() + column);
  for (TableRow& row : rows) row.erase(row.begin() + column);
  return value.empty() ? "" : fmt::format("{} of all members: {}\n", name, to_printable(value));
}

constexpr std::size_t kSummaryWidth = 80;
constexpr std::size_t kLabelWidth = 10;

/// Appends a row with a label and comma-separated items to `summary`. Long rows wrap between items.
/// Skips empty items, and adds nothing if all items are empty.
void add_row(std::string& summary, std::string_view label, std::vector<std::string> items) {
  std::erase(items, "");
  if (items.empty()) return;

  std::string line = fmt::format("{:{}} {}", label, kLabelWidth - 1, items.front());
  for (const std::string& item : std::span(items).subspan(1)) {
    if (line.size() + 2 + item.size() < kSummaryWidth) {
      line += ", " + item;
    } else {
      summary += line + ",\n";
      line = std::string(kLabelWidth, ' ') + item;
    }
  }
  summary += line + '\n';
}

/// Formats `value` with `pattern`, or returns an empty string if `value` is unset.
std::string format_if_known(std::string_view pattern, const OptionalLike auto& value) {
  return value ? format_display(pattern, value) : "";
}
/// Formats `count` with `pattern`, or returns an empty string if `count` is 0.
std::string format_if_nonzero(std::string_view pattern, std::uint64_t count) {
  return count > 0 ? format_display(pattern, count) : "";
}

/// Appends the row about the members. A synchronous run also gets a row about its rounds.
void add_cluster(std::string& summary, const ClusterInfo& cluster,
                 const std::optional<RoundsInfo>& rounds) {
  const MemberCounts& members = cluster.members;
  const auto& coordinator = cluster.coordinator;
  add_row(summary, "cluster",
          {cluster.name, cluster.mode, format_display("{} alive", members.alive),
           format_if_nonzero("{} suspect", members.suspect),
           format_if_nonzero("{} dead", members.dead), format_if_nonzero("{} left", members.left),
           coordinator ? "coordinator " + coordinator->name : ""});

  if (!rounds) return;
  add_row(summary, "rounds",
          {format_display("{} contributors", rounds->contributors),
           format_fixed(rounds->round_seconds * 1e3, 1, " ms each"),
           format_if_known("waiting: {}", rounds->waiting)});
}

/// Formats the test RMSE or the test accuracy, or explains that the run has no test data.
std::string format_status_test_metric(const RunOverview& run, const TrainingInfo& training) {
  if (training.test_rmse) return format_display("RMSE {}", training.test_rmse);

  const std::string metric_name(primary_metric_name(run.task));
  const bool lacks_test_data = run.has_test_data.has_value() && !*run.has_test_data;
  if (training.train_loss && lacks_test_data) {
    return format_display("{} {}", metric_name, kNoTestData);
  }
  return metric_name + ' ' + format_percent(training.test_accuracy);
}

/// Appends the row about the work that follows SGD, if any is under way. `progress` describes this
/// node's own part.
void add_finishing_stage(std::string& summary, const std::optional<RefinementInfo>& refinement,
                         const std::optional<ProgressInfo>& progress) {
  const bool is_in_pass = refinement && (!progress || progress->pass);
  if (!is_in_pass && !progress) return;

  const bool has_ratio = progress && progress->done_ratio;
  add_row(summary, "stage",
          {is_in_pass ? format_refinement(*refinement) : to_printable(progress->stage),
           has_ratio ? format_fixed(100 * *progress->done_ratio, 0, " % done here") : "",
           refinement ? format_elapsed(refinement->seconds) + " since SGD" : ""});
}

/// Appends the rows about a run in progress: its settings, its speed and its latest metrics.
void add_training(std::string& summary, const NodeStatus& status) {
  const RunOverview& run = status.run;
  const TrainingInfo& training = status.training;
  add_row(summary, "run",
          {to_display(run.loss), format_display("lambda {}", run.lambda),
           format_display("{} rows", run.rows), format_display("{} features", run.features),
           format_display("seed {}", run.seed)});

  // The speed, the time left and the losses all describe SGD.
  const bool has_sgd_ended = training.stop_reason.has_value();
  const bool has_rate = training.updates_per_second && !has_sgd_ended;
  add_row(
      summary, "progress",
      {"epoch " + format_fixed(training.epoch, 2), format_if_known("round {}", training.round),
       format_display("{} updates ({} here)", training.updates_total, training.node_updates_total),
       has_rate ? format_si(*training.updates_per_second) + " rows/s" : "",
       training.eta_seconds ? format_elapsed(*training.eta_seconds) + " of SGD left" : "",
       format_if_known("SGD has ended ({})", training.stop_reason)});
  if (has_sgd_ended) add_finishing_stage(summary, training.refinement, status.node.progress);

  add_row(summary, "loss",
          {(training.refinement ? "after SGD: train " : "train ") +
               format_fixed(training.train_loss, 5),
           "test " + format_fixed(training.test_loss, 5),
           "best " + format_fixed(training.best_test_loss, 5),
           format_status_test_metric(run, training)});

  constexpr double kNetworkBoundRatio = 0.2;  // The OpenAPI document states the same threshold.
  if (training.waiting_ratio > kNetworkBoundRatio) {
    add_row(summary, "limit",
            {format_percent(training.waiting_ratio) + " of the time workers wait for the network",
             "so more nodes will not help"});
  }
}

/// Appends the rows about the node's traffic, missing shards and its latest checkpoint.
void add_state(std::string& summary, const NodeStatus& status) {
  const NetworkInfo& network = status.network;
  add_row(summary, "network",
          {format_si(static_cast<double>(network.sent_bytes_total), "B sent"),
           format_si(static_cast<double>(network.received_bytes_total), "B received"),
           format_display("{} lost", network.datagrams_lost_total),
           format_display("{} repaired", network.datagrams_repaired_total),
           format_display("{} rejected", network.datagrams_rejected_total)});

  add_row(summary, "missing",
          {format_if_nonzero("{} rows of shards whose nodes are gone",
                             status.run.rows_missing.value_or(0))});

  if (const auto& saved = status.checkpoint) {
    add_row(summary, "saved",
            {saved->age_seconds ? format_display("{} updates", saved->updates) : "nothing yet",
             saved->age_seconds ? format_elapsed(*saved->age_seconds) + " ago" : "",
             format_if_nonzero("{} failed", saved->failed_total)});
  }
}

/// Returns the cell of `member` in the column "note" of the member table.
std::string format_member_note(const MemberStatus& member) {
  if (member.exit_code) return fmt::format("exit code {}", *member.exit_code);
  if (!member.suspected_by.empty()) return "suspected by " + join_with_commas(member.suspected_by);
  return member.self ? "this node" : " ";  // An empty cell would be shown as "-".
}

/// Returns the cells of `member` in the member table. The age of its state is measured at `now`.
TableRow make_member_table_row(const MemberStatus& member, std::optional<WallTime> now) {
  const bool has_age = now && member.since;
  return {member.name,
          std::string(enum_name(member.state)),
          has_age ? format_age(*now - *member.since) : "",
          format_member_note(member),
          member.rtt_seconds ? format_milliseconds(*member.rtt_seconds) : "",
          member.gossip,
          shorten_address(member.http.value_or(""), member.gossip),
          member.version.value_or(""),
          join_with_commas(member.keys),
          member.id.substr(0, kShortIdDigits)};
}

/// Returns `members` without the processes that have departed and have a successor of the same
/// name.
std::vector<MemberStatus> omit_replaced_members(const std::vector<MemberStatus>& members) {
  const auto is_live = [](const MemberStatus& member) {
    return member.state != MemberState::kDead && member.state != MemberState::kLeft;
  };

  std::map<std::string_view, const MemberStatus*> newest_by_name;
  for (const MemberStatus& member : members) {
    const MemberStatus*& newest = newest_by_name[member.name];
    if (newest != nullptr && is_live(*newest)) continue;
    if (newest == nullptr || is_live(member) || member.since > newest->since) newest = &member;
  }

  std::vector<MemberStatus> current;
  for (const MemberStatus& member : members) {
    if (is_live(member) || newest_by_name[member.name] == &member) current.push_back(member);
  }
  return current;
}

/// Returns a line such as "3 members: 2 alive, 1 suspect, 0 dead, 0 left". A member whose state
/// this version does not know counts only towards the total.
std::string format_member_state_counts(const std::vector<MemberStatus>& members) {
  const auto count = [&](MemberState state) {
    return std::ranges::count(members, state, &MemberStatus::state);
  };
  return fmt::format("{} member{}: {} alive, {} suspect, {} dead, {} left\n", members.size(),
                     members.size() == 1 ? "" : "s", count(MemberState::kAlive),
                     count(MemberState::kSuspect), count(MemberState::kDead),
                     count(MemberState::kLeft));
}

}  // namespace

std::string format_outcome(std::optional<std::string_view> outcome,
                           std::optional<std::string_view> reason) {
  std::string text(outcome.value_or("-"));
  if (reason) text.append(": ").append(*reason);
  std::ranges::replace(text, '_', ' ');
  return to_printable(text);
}

std::string format_text(const NodeStatus& status) { return format_leaves(status); }
std::string format_text(const ModelSummary& model) { return format_leaves(model); }
std::string format_text(const History& history) { return format_rows(history.points); }
std::string format_text(const ReportStatus& report) { return format_rows(report.files); }

std::string format_text(const MemberList& list) {
  const std::vector<MemberStatus> members = omit_replaced_members(list.members);
  TableRow header{"name",   "state", "for",     "note", "rtt_ms",
                  "gossip", "http",  "version", "keys", "id"};
  std::vector<TableRow> rows;
  for (const MemberStatus& member : members) {
    rows.push_back(make_member_table_row(member, list.now));
  }

  // These columns would rarely fit a terminal, and only matter during an upgrade or a key rotation.
  const std::string uniform_values =
      remove_if_uniform("version", header, rows) + remove_if_uniform("keys", header, rows);

  // Roles and the reasons of failures are too long for a column, so they go below the table.
  std::string roles;
  std::string failures;
  for (const MemberStatus& member : members) {
    for (const std::string& role : member.roles) {
      roles += to_printable(role + ": " + member.name) + '\n';
    }
    if (member.exit_code) {
      failures += to_printable(member.name + " failed: " + member.failure.value_or("-")) + '\n';
    }
  }

  std::string text = format_table(header, rows) + '\n';
  text += format_member_state_counts(members) + uniform_values + roles;
  if (!failures.empty()) text += '\n' + failures;
  if (!list.refused_by.empty()) {
    text += "\nThese nodes refuse messages from this one:\n" + format_rows(list.refused_by);
  }
  return text;
}

std::string format_text(const Logs& logs) {
  std::string out;
  for (const auto& line : logs.lines) out += to_printable(line.text) + '\n';
  return out;
}

std::string format_text(const Config& config) {
  std::vector<TableRow> rows;
  for (const auto& [name, source] : config.sources) {
    rows.push_back({name, format_cell(config.settings.at(name)), source});
  }
  return format_table({"name", "value", "source"}, std::move(rows));
}

std::string format_history_csv(const History& history) {
  const auto field = [](std::optional<double> value) {
    return value ? format_shortest(*value) : "";
  };
  std::string out =
      "t_seconds,updates,train_loss,test_loss,test_accuracy,test_rmse,test_r2,exact_passes\n";

  for (const HistoryRow& row : history.points) {
    out += fmt::format("{},{},{},{},{},{},{},{}\n", field(row.t_seconds), row.updates,
                       field(row.train_loss), field(row.test_loss), field(row.test_accuracy),
                       field(row.test_rmse), field(row.test_r2), row.exact_passes);
  }
  return out;
}

std::string format_refinement(const RefinementInfo& refinement) {
  constexpr std::size_t kMaxNames = 4;
  const std::vector<std::string>& names = refinement.working_nodes;
  std::string text = "exact pass " + std::to_string(refinement.pass);
  if (names.size() > kMaxNames) return text + " on " + std::to_string(names.size()) + " nodes";
  for (std::size_t i = 0; i < names.size(); ++i) {
    text += (i == 0 ? " on " : ", ") + to_display(names[i]);
  }
  return text;
}

std::string format_status_summary(const NodeStatus& status, std::string_view scheme) {
  std::string summary;
  const NodeInfo& node = status.node;
  add_row(summary, "node",
          {node.name, to_display(node.state), "up " + format_elapsed(node.uptime_seconds),
           format_display("{}{}{}", scheme, scheme.empty() ? "" : "://", node.http),
           "hogwild " + node.version});
  add_row(summary, "waiting", {format_if_known("for {}", node.waiting_for)});
  add_cluster(summary, status.cluster, status.rounds);
  for (const PathFault& fault : status.cluster.unreachable) {
    add_row(summary, "warning", {to_printable(fault.reason + "; " + fault.hint)});
  }

  // Show the result of a run that has ended, or else the progress of the current run.
  if (status.result) {
    for (const auto& [label, text] : status.summary) {
      add_row(summary, to_printable(label), {to_printable(text)});
    }
  } else if (status.run.id) {
    add_training(summary, status);
    add_state(summary, status);
  } else {
    add_row(summary, "run", {"none yet"});
  }
  return summary;
}

}  // namespace hogwild::http
