#pragma once

// Presents JSON rows as a table. JSON Lines files are split into chunks and segments like unquoted
// CSV, but they have no header, and any line may introduce a new key. Each chunk therefore has only
// the columns that occur in its own lines, and all other columns are treated as missing. JsonKeys
// collects the keys across chunks.

#include <cstddef>
#include <deque>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "sgd/input/table/json/json_rows.hpp"
#include "sgd/input/table/readers/batch_reader.hpp"

namespace hogwild::sgd {

/// Collects the distinct keys of many chunks, in bounded memory. Thread safety: not thread-safe.
class JsonKeys {
 public:
  /// The maximum number of top-level keys. The same limit applies separately to nested fields. An
  /// input with more keys is using them as data rather than as column names, as in an object that
  /// maps words to counts.
  static constexpr std::size_t kMaxKeys = 20'000;

  /// Creates an empty set. The keys in `wanted` are exempt from the limit.
  explicit JsonKeys(std::set<std::string> wanted = {}) : wanted_(std::move(wanted)) {}

  void add(std::span<const JsonKey> keys);
  /// Returns the key called `name`, or null if there is none. The pointer is valid until the next
  /// call to add().
  [[nodiscard]] const JsonKey* find(const std::string& name) const;
  /// Returns true if any row has the column `name`, even if its value is null.
  [[nodiscard]] bool has_column(const std::string& name) const;
  /// Returns the keys in the order of their first appearance.
  [[nodiscard]] std::span<const JsonKey> list() const { return keys_; }
  /// Returns the names of the keys that are columns, in the same order as list().
  [[nodiscard]] std::vector<std::string> list_columns() const;
  /// Returns true if the number of top-level keys has reached the limit.
  [[nodiscard]] bool is_full() const { return flat_count_ >= kMaxKeys; }

 private:
  std::set<std::string> wanted_;
  std::vector<JsonKey> keys_;
  std::unordered_map<std::string, std::size_t> indices_;
  std::size_t flat_count_ = 0;
  std::size_t nested_count_ = 0;
};

/// Arranges JSON rows by column. Values are kept as text, so they are interpreted as in CSV. If a
/// row has duplicate keys, the last value wins, as in Python and jq.
class JsonBatchReader final : public BatchReader {
 public:
  /// Parses the JSON Lines in `chunk`. file() has a field for each key of the chunk.
  explicit JsonBatchReader(const TableChunk& chunk, const NameIndex& wanted = {});
  /// Reads the `rows` of a request into the fields of `file`, and ignores all other keys.
  JsonBatchReader(JsonRows rows, TableFile file);

  [[nodiscard]] const TableFile& file() const override { return file_; }
  [[nodiscard]] bool read(std::span<const std::size_t> fields, RecordBatch& batch) override;
  /// Makes read() start at the first row again.
  void rewind() { end_ = 0; }
  [[nodiscard]] Result<void> status() const override { return status_; }
  [[nodiscard]] Occurrences locate(std::size_t row, std::size_t field) const override;
  [[nodiscard]] std::span<const JsonKey> json_keys() const override { return rows_.keys; }

 private:
  void map_keys_to_fields();
  [[nodiscard]] bool is_sparse(std::size_t column_count) const;
  void store(const JsonField& value, std::uint32_t row, ValueArray& column);

  JsonRows rows_;
  TableFile file_;
  TableFile path_;  ///< Describes the partition columns, which come from the file's path.
  bool is_request_ = false;
  bool has_true_lines_ = true;
  Result<void> status_;
  /// Maps each of JsonRows::keys to its field index, or to kNoField.
  std::vector<std::size_t> field_of_key_;
  std::deque<std::string> rewritten_;  ///< Storage for numbers rewritten with a decimal comma.
  // The last batch.
  std::vector<std::vector<ValueArray*>> columns_of_field_;
  std::size_t first_ = 0;
  std::size_t end_ = 0;
};

/// Like inspect_table(), but for the JSON Lines file `name`. The columns are taken from `first` if
/// it is not null, and otherwise from the lines in `head`. Fails if the file is a single JSON
/// array.
[[nodiscard]] Result<TableFile> inspect_json_lines(std::string name, std::string_view head,
                                                   bool is_whole, const TableHints& hints,
                                                   const TableFile* first);

/// Returns a description of `file` whose columns are `keys` plus the partition columns from its
/// path.
[[nodiscard]] TableFile describe_json_columns(const TableFile& file, std::span<const JsonKey> keys);

}  // namespace hogwild::sgd
