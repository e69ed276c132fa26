#include "http/status_text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <boost/json.hpp>
#include <vector>

#include "http/described.hpp"
#include "http/json_text.hpp"

namespace hogwild::http {
namespace {

namespace json = boost::json;

/// Adds a row "outer.inner  value" for each leaf of `value`.
void add_leaves(std::vector<Cells>& rows, const std::string& name, const json::value& value) {
  if (!value.is_object()) return rows.push_back({name, cell_of(value)});
  for (const auto& [key, element] : value.get_object()) {
    add_leaves(rows, name.empty() ? std::string(key) : name + '.' + std::string(key), element);
  }
}

std::string leaves_text(const Described auto& value) {
  std::vector<Cells> rows;
  add_leaves(rows, "", json::parse(json_of(value)));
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
    const json::value row = json::parse(json_of(each));
    Cells& cells = rows.emplace_back();
    for (const auto& column : columns) cells.push_back(cell_of(row.at(column)));
  }
  return table_text(columns, std::move(rows));
}

std::string joined(const Cells& words) { return fmt::to_string(fmt::join(words, ",")); }

/// The port alone if the host is that of `other`.
std::string shortened(const std::string& address, const std::string& other) {
  const std::size_t host = address.rfind(':');
  const bool is_same = host != std::string::npos && host == other.rfind(':') &&
                       address.compare(0, host, other, 0, host) == 0;
  return is_same ? address.substr(host) : address;
}

}  // namespace

std::string cell_of(const json::value& value) {
  if (value.is_string()) return std::string(value.get_string());
  if (value.is_double()) return rounded_text(value.get_double());
  if (value.is_number() || value.is_bool()) return json_text(value);
  std::vector<std::string> parts;
  for (const auto& element : elements(value, {})) parts.push_back(cell_of(element));
  if (const auto* object = value.if_object()) {
    for (const auto& [key, element] : *object) {
      parts.push_back(std::string(key) + '=' + cell_of(element));
    }
  }
  return joined(parts);
}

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

std::string text_of(const Settings& settings) {
  std::vector<Cells> rows;
  for (const auto& [name, value, source] : settings) rows.push_back({name, cell_of(value), source});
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

}  // namespace hogwild::http
