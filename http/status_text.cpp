#include "http/status_text.hpp"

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
void add_leaves(TextTable& table, const std::string& name, const json::value& value) {
  if (!value.is_object()) return table.add({name, cell_of(value)});
  for (const auto& [key, element] : value.get_object()) {
    add_leaves(table, name.empty() ? std::string(key) : name + '.' + std::string(key), element);
  }
}

/// A line "outer.inner  value" for each leaf.
std::string leaves_text(const json::value& value) {
  TextTable table;
  add_leaves(table, "", value);
  return table.text();
}

/// Enough digits to distinguish members. `DELETE /v1/members/{id}` accepts them.
constexpr std::size_t kShownIdDigits = 8;

/// A column for each member of the rows; ids are long and come last.
template <Described Row>
std::string rows_text(const std::vector<Row>& rows) {
  std::vector<std::string> columns;
  for_each_member<Row>([&](auto member) { columns.emplace_back(member.name); });
  if (columns.front() == "id") std::ranges::rotate(columns, columns.begin() + 1);
  TextTable table(columns);
  for (const Row& each : rows) {
    const json::value row = json::parse(json_of(each));
    TextTable::Row cells;
    for (const auto& column : columns) cells.push_back(cell_of(row.at(column)));
    table.add(std::move(cells));
  }
  return table.text();
}

/// An unknown number as an empty field.
std::string csv_field(const std::optional<double>& value) {
  return value ? number_text(*value) : std::string();
}

std::string joined(std::span<const std::string> words) {
  std::string out;
  for (const std::string& word : words) out.append(out.empty() ? "" : ",").append(word);
  return out;
}

/// The port alone where the host is that of `other`.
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

std::string text_of(const NodeStatus& status) { return leaves_text(json::parse(json_of(status))); }
std::string text_of(const ModelSummary& model) { return leaves_text(json::parse(json_of(model))); }
std::string text_of(const History& history) { return rows_text(history.points); }
std::string text_of(const Deltas& deltas) { return rows_text(deltas.peers); }
std::string text_of(const ReportStatus& report) { return rows_text(report.files); }

std::string text_of(const MemberList& list) {
  TextTable table(
      {"name", "state", "for", "note", "rtt_ms", "gossip", "http", "version", "keys", "id"});
  std::array<std::size_t, 4> counts{};
  for (const MemberStatus& member : list.members) {
    ++counts[static_cast<std::size_t>(member.state)];
    std::vector<std::string> notes = member.roles;
    if (member.self) notes.insert(notes.begin(), "this node");
    std::string note = notes.empty() ? " " : joined(notes);
    if (!member.suspected_by.empty()) note = "suspected by " + joined(member.suspected_by);
    const bool has_age = list.now && member.since;
    table.add({member.name, std::string(name_of(member.state)),
               has_age ? age_text(*list.now - *member.since) : "", note,
               member.rtt_seconds ? milliseconds_text(*member.rtt_seconds) : "", member.gossip,
               shortened(member.http.value_or(""), member.gossip), member.version.value_or(""),
               joined(member.keys), member.id.substr(0, kShownIdDigits)});
  }
  std::string text = table.text() + '\n' + std::to_string(list.members.size()) +
                     (list.members.size() == 1 ? " member: " : " members: ");
  for (std::size_t state = 0; state < counts.size(); ++state) {
    if (state > 0) text += ", ";
    text.append(std::to_string(counts[state])).append(" ");
    text += kMemberStates[state];
  }
  text += '\n';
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
  TextTable table({"name", "value", "source"});
  for (const auto& [name, value, source] : settings) {
    table.add({name, cell_of(to_value(value)), source});
  }
  return table.text();
}

std::string health_text(std::string_view endpoint, std::span<const HealthCheck> checks) {
  std::string out;
  bool passes = true;
  for (const auto& check : checks) {
    passes = passes && check.passes;
    out.append(check.passes ? "[+]" : "[-]").append(printable(check.name));
    if (check.passes) {
      out += " ok\n";
    } else {
      out.append(" failed: ").append(printable(check.reason)).append("\n");
    }
  }
  return out + std::string(endpoint) + (passes ? " check passed\n" : " check failed\n");
}

std::string history_csv(const History& history) {
  std::string out = "t_seconds,updates,train_loss,test_loss,test_accuracy,test_rmse,test_r2\n";
  for (const auto& point : history.points) {
    out += csv_field(point.t_seconds) + ',' + std::to_string(point.updates) + ',' +
           csv_field(point.train_loss) + ',' + csv_field(point.test_loss) + ',' +
           csv_field(point.test_accuracy) + ',' + csv_field(point.test_rmse) + ',' +
           csv_field(point.test_r2) + '\n';
  }
  return out;
}

}  // namespace hogwild::http
