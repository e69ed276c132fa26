#include "sgd/input/table/features/key_checks.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <set>

namespace hogwild::sgd {

std::vector<std::string> list_input_keys(const Recipe& recipe) {
  if (recipe.format == InputFormat::kText) return {std::string(kTextKey)};

  std::vector<std::string> keys;
  for (const Column& column : recipe.columns) {
    if (column.traits().is_input()) keys.push_back(column.name);
  }
  return keys;
}

std::expected<void, std::string> validate_keys(const Recipe& recipe, const JsonKeys& keys) {
  if (keys.list().empty()) return {};
  const std::vector<std::string> inputs = list_input_keys(recipe);
  const auto is_present = [&](const std::string& name) { return keys.has_column(name); };
  if (inputs.empty() || std::ranges::any_of(inputs, is_present)) return {};

  return std::unexpected(
      fmt::format("no row has a key that the model was trained with; expected {}, but found {}",
                  format_keys(inputs), format_keys(keys.list_columns())));
}

std::optional<std::string> describe_absent_keys(const Recipe& recipe, const JsonKeys& keys) {
  // Most training rows lacked the sparse columns too.
  std::set<std::string_view> sparse;
  for (const Column& column : recipe.columns) {
    if (column.is_sparse()) sparse.insert(column.name);
  }

  std::vector<std::string> absent = list_input_keys(recipe);
  std::erase_if(absent, [&](const std::string& name) {
    return keys.has_column(name) || sparse.contains(name);
  });
  if (absent.empty()) return std::nullopt;
  return "these columns do not appear in any row, so they count as missing: " + format_keys(absent);
}

std::vector<std::string> list_late_keys(const Recipe& recipe, const JsonKeys& keys) {
  std::set<std::string_view> known{"", recipe.label_column};
  for (const Column& column : recipe.columns) known.insert(column.name);

  std::vector<std::string> late;
  for (const JsonKey& key : keys.list()) {
    if (key.has_value && !key.is_nested && !known.contains(key.name)) late.push_back(key.name);
  }
  return late;
}

std::string format_keys(std::span<const std::string> keys) {
  std::vector<std::string> quoted;
  for (const std::string& key : keys) quoted.push_back(quote_value(key));
  return format_name_list(quoted);
}

}  // namespace hogwild::sgd
