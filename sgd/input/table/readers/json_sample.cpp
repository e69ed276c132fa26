#include "sgd/input/table/readers/json_sample.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "sgd/input/table/readers/column_names.hpp"
#include "sgd/input/table/readers/json_table.hpp"

namespace hogwild::sgd {
namespace {

/// Returns the keys that the user has named, and those that a pass has found outside the sample.
std::set<std::string> list_wanted_keys(const RecipeOptions& options) {
  std::set<std::string> names(options.late_keys.begin(), options.late_keys.end());
  if (!options.label_column.empty()) names.insert(options.label_column);
  for (const DeclaredColumn& column : options.columns) names.insert(column.name);
  return names;
}

/// Returns the lines of `chunk` that have a value for one of the keys `sought`, and removes these
/// keys from the set. No other line is taken, since the sample may have it already, and repeated
/// rows would make ids look like categories.
Result<TableChunk> take_lines_with_keys(const TableChunk& chunk, std::set<std::string>& sought) {
  JsonRows rows;
  std::string_view text = chunk.text.view();
  if (auto parsed = parse_json_lines(text, chunk.file->name, chunk.first_line, rows); !parsed) {
    return std::unexpected(parsed.error());
  }

  std::vector<bool> is_sought;
  for (const JsonKey& key : rows.keys) {
    is_sought.push_back((key.has_value || key.has_object) && sought.erase(key.name) > 0);
  }
  const auto is_sought_value = [&](const JsonField& field) {
    return is_sought[field.key] && field.type != JsonField::Type::kNull;
  };

  TableChunk taken{.file = chunk.file, .has_true_lines = false};
  std::uint64_t next_line = chunk.first_line;
  for (const JsonRow& row : rows.rows) {
    if (std::ranges::none_of(rows.list_fields(row), is_sought_value)) continue;

    std::string_view line;
    for (; next_line <= row.line; ++next_line) line = take_line(text);
    taken.text.append(line);
    taken.text.append("\n");
    ++taken.line_count;
  }
  return taken;
}

/// Searches `input` for the first lines with each of the keys `sought`, and returns them.
Result<std::vector<TableChunk>> find_lines_with_keys(const TableInput& input,
                                                     const TableHints& hints,
                                                     std::set<std::string> sought) {
  constexpr std::size_t kMaxFoundBytes = std::size_t{64} << 20U;  // Bounds the memory of a sample.
  std::vector<TableChunk> found;
  std::size_t bytes = 0;

  for (const TableInput::File& file : input.files) {
    TableFileReader reader(file, hints, /*first=*/nullptr, input.files.size() > 1);
    while (reader.status() && reader.file()->is_json) {
      const std::optional<TableChunk> chunk = reader.next();
      if (!chunk) break;
      auto lines = take_lines_with_keys(*chunk, sought);
      if (!lines) return std::unexpected(lines.error());

      bytes += lines->text.size();
      if (lines->line_count > 0) found.push_back(std::move(*lines));
      if (sought.empty() || bytes > kMaxFoundBytes) return found;
    }
    if (!reader.status()) return std::unexpected(reader.status().error());
  }
  return found;
}

/// Adds those of `keys` to `first_spellings` that it lacks in every spelling. Returns true if a key
/// is a further spelling.
bool add_first_spellings(std::span<const JsonKey> keys, NameIndex& first_spellings) {
  bool has_further_spelling = false;
  for (const JsonKey& key : keys) {
    if (key.name.empty() || first_spellings.contains(key.name)) continue;
    if (first_spellings.find_only_spelling(key.name).empty()) {
      first_spellings.emplace(key.name, 0);
    } else {
      has_further_spelling = true;
    }
  }
  return has_further_spelling;
}

}  // namespace

Result<void> complete_json_sample(const TableInput& input, const TableHints& hints,
                                  const RecipeOptions& options, TableSample& sample) {
  JsonKeys keys(list_wanted_keys(options));
  NameIndex first_spellings;
  for (const TableChunk& chunk : sample.chunks) {
    auto reader = make_batch_reader(chunk, first_spellings);
    if (chunk.has_true_lines && !reader->status()) return reader->status();

    // Reading again merges the spellings of a new key, unless they occur together in a row.
    if (add_first_spellings(reader->json_keys(), first_spellings)) {
      reader = make_batch_reader(chunk, first_spellings);
    }
    keys.add(reader->json_keys());
  }

  const std::set<std::string> wanted =
      list_wanted_keys(respell_columns(options, keys.list_columns()));
  std::set<std::string> sought = wanted;
  for (const JsonKey& key : keys.list()) {
    if (key.has_value || key.has_object) sought.erase(key.name);
  }
  if (!sample.is_complete && !sought.empty()) {
    auto found = find_lines_with_keys(input, hints, std::move(sought));
    if (!found) return std::unexpected(found.error());
    for (TableChunk& chunk : *found) {
      keys.add(JsonBatchReader(chunk).json_keys());
      sample.chunks.push_back(std::move(chunk));
    }
  }

  if (keys.is_full()) {
    return file_error(
        input.name, fmt::format("the rows have {} or more different keys; store dense numbers as a "
                                "list, words as a string, or sparse features in svmlight format",
                                JsonKeys::kMaxKeys));
  }

  // A key that was always null may hold anything in the other rows. Leaving it out lets the pass
  // over all rows report it as a late key.
  std::vector<JsonKey> columns;
  for (const JsonKey& key : keys.list()) {
    const bool is_known = key.has_value || sample.is_complete || wanted.contains(key.name);
    if (key.is_column() && is_known) columns.push_back(key);
  }
  std::shared_ptr<const TableFile>& file = sample.chunks.front().file;
  file = std::make_shared<const TableFile>(describe_json_columns(*file, columns));
  return {};
}

}  // namespace hogwild::sgd
