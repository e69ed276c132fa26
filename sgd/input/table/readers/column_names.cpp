#include "sgd/input/table/readers/column_names.hpp"

#include <algorithm>
#include <cstdint>
#include <map>

namespace hogwild::sgd {
namespace {

/// Returns true if a row has more than one of `keys`, which are indices of JsonRows::keys.
bool occur_together(const std::vector<std::uint32_t>& keys, const JsonRows& rows) {
  const auto is_listed = [&](const JsonField& field) {
    return std::ranges::find(keys, field.key) != keys.end();
  };
  return keys.size() > 1 && std::ranges::any_of(rows.rows, [&](const JsonRow& row) {
           return std::ranges::count_if(rows.list_fields(row), is_listed) > 1;
         });
}

}  // namespace

std::vector<std::string> list_column_names(const Recipe& recipe) {
  std::vector<std::string> names;
  names.reserve(recipe.columns.size() + 1);
  for (const Column& column : recipe.columns) names.push_back(column.name);
  names.push_back(recipe.label_column);
  return names;
}

RecipeOptions respell_columns(RecipeOptions options, const std::vector<std::string>& names) {
  const std::string label =
      options.label_column.empty() ? kDefaultLabelColumn : options.label_column;
  NameIndex wanted;
  wanted.emplace(label, 0);
  for (const DeclaredColumn& column : options.columns) wanted.emplace(column.name, 0);

  const NameIndex present(names);
  const auto respell = [&](const std::string& name, std::string& option) {
    const std::size_t position = present.match(name, wanted);
    if (position != kNoField && names[position] != name) option = names[position];
  };
  // "last" stands for the last column, also if there is a column "Last".
  if (label != "last") respell(label, options.label_column);
  for (DeclaredColumn& column : options.columns) respell(column.name, column.name);
  return options;
}

void respell_keys(const NameIndex& wanted, JsonRows& rows) {
  std::map<std::string, std::vector<std::uint32_t>> spellings;
  for (std::uint32_t i = 0; i < rows.keys.size(); ++i) {
    const std::string& key = rows.keys[i].name;
    if (!wanted.contains(key)) spellings[wanted.find_only_spelling(key)].push_back(i);
  }
  spellings.erase("");

  for (std::uint32_t i = 0; i < rows.keys.size() && !spellings.empty(); ++i) {
    const auto exact = spellings.find(rows.keys[i].name);
    if (exact != spellings.end()) exact->second.push_back(i);
  }
  for (const auto& [name, keys] : spellings) {
    if (occur_together(keys, rows)) continue;
    for (const std::uint32_t key : keys) rows.keys[key].name = name;
  }
}

}  // namespace hogwild::sgd
