#include "http/api/server_index.hpp"

#include <fmt/format.h>

#include <cmath>

#include "http/util/json.hpp"

namespace hogwild::http {
namespace {

/// Returns a plausible JSON value for `column`: its example, its rounded mean, or a placeholder.
std::string format_example_value(const InputColumn& column) {
  if (!column.example.empty()) return format_json(column.example);
  if (column.mean && std::abs(*column.mean) >= 1000) return fmt::format("{:.0f}", *column.mean);
  if (column.mean) return fmt::format("{:.4g}", *column.mean);
  return column.kind == "text" ? R"("some text")" : "null";
}

/// Returns a JSON row with all columns of `model`.
std::string format_example_row(const ModelSummary& model) {
  if (model.columns.empty()) return R"({"1": 0.5, "2": 1})";

  std::string row;
  for (const InputColumn& column : model.columns) {
    row += fmt::format("{}{}: {}", row.empty() ? "" : ", ", format_json(column.name),
                       format_example_value(column));
  }
  return '{' + row + '}';
}

}  // namespace

std::string format_server_greeting(const ModelSummary& model, std::string_view url) {
  return fmt::format(
      "Serving {} (digest {}) at {}\nOpen that address in a browser, or try:\n"
      "  curl {}/v1/predict --json {}\n",
      to_display(model.file), to_display(model.digest), to_printable(url), to_printable(url),
      shell_quote('[' + to_printable(format_example_row(model)) + ']'));
}

}  // namespace hogwild::http
