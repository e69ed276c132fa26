#include "sgd/input/table/readers/batch_reader.hpp"

#include <algorithm>
#include <numeric>
#include <utility>

#include "sgd/base/unicode.hpp"
#include "sgd/input/table/readers/json_table.hpp"
#include "sgd/input/table/readers/record_cursor.hpp"
#include "sgd/input/table/values/arrow_batch.hpp"

namespace hogwild::sgd {
namespace {

Occurrences make_place(const TableChunk& chunk, TextPosition position) {
  return {.file = chunk.file->name,
          .position = position,
          .has_true_line = chunk.has_true_lines,
          .is_file_named = chunk.file->is_one_of_several};
}

/// Arranges the records of CSV or text by column.
class TextBatchReader final : public BatchReader {
 public:
  explicit TextBatchReader(const TableChunk& chunk)
      : chunk_(chunk),
        encoding_(validate_utf8(chunk.text.view(), chunk.file->name, chunk.first_line)) {}

  const TableFile& file() const override { return *chunk_.file; }
  Result<void> status() const override { return encoding_ ? records_.status() : encoding_; }

  bool read(std::span<const std::size_t> fields, RecordBatch& batch) override {
    if (!encoding_) return false;

    // Make room in each column, and note which field goes into which column.
    const std::size_t limit =
        std::min(RecordBatch::choose_row_limit(fields.size()), chunk_.line_count + 1);
    batch.columns.resize(fields.size());
    targets_.clear();
    verbatim_targets_.clear();
    for (std::size_t i = 0; i < fields.size(); ++i) {
      batch.columns[i].assign_missing(limit);
      auto& targets = batch.columns[i].is_verbatim ? verbatim_targets_ : targets_;
      if (fields[i] != kNoField) targets.emplace_back(fields[i], batch.columns[i].strings.data());
    }

    // Distribute the fields of each record to the columns.
    batch.blank_rows.clear();
    batch.joined_rows.clear();
    lines_.clear();
    texts_.clear();
    for (std::uint32_t row = 0; row < limit && records_.next(); ++row) {
      const std::span<const std::string_view> values = records_.fields();
      for (const auto& [field, strings] : targets_) strings[row] = values[field];
      for (const auto& [field, strings] : verbatim_targets_) {
        strings[row] = records_.read_untrimmed(field);
      }
      if (std::ranges::all_of(values, &std::string_view::empty)) batch.blank_rows.push_back(row);
      if (records_.may_join_rows()) batch.joined_rows.push_back(row);
      lines_.push_back(records_.line());
      texts_.push_back(records_.record());
    }

    batch.lines = lines_;
    for (ValueArray& column : batch.columns) column.strings.resize(lines_.size());
    return !lines_.empty();
  }

  // Few values are ever located, so their record is simply read again.
  Occurrences locate(std::size_t row, std::size_t field) const override {
    const std::string_view text = texts_[row];
    if (file().format == InputFormat::kText) {
      return make_place(chunk_, {lines_[row], field == 0 ? 1 : text.find('\t') + 2});
    }
    CsvReader record(text, file().dialect, lines_[row]);
    return make_place(chunk_, record.next() ? record.position(field) : TextPosition{lines_[row]});
  }

 private:
  const TableChunk& chunk_;
  Result<void> encoding_;  ///< An error if the chunk is not UTF-8.
  RecordCursor records_{chunk_};
  std::vector<std::pair<std::size_t, std::string_view*>> targets_;  ///< Fields and their columns.
  std::vector<std::pair<std::size_t, std::string_view*>> verbatim_targets_;
  // For each record of the last batch.
  std::vector<std::uint64_t> lines_;
  std::vector<std::string_view> texts_;
};

/// Decodes an ArrowBatch a few rows at a time.
class ArrowBatchReader final : public BatchReader {
 public:
  explicit ArrowBatchReader(const TableChunk& chunk)
      : chunk_(chunk), arrow_(ArrowBatch::parse(chunk.text.view())) {
    if (arrow_ && arrow_->list_names() != file().header) {
      arrow_ = std::unexpected("the columns of a batch do not match the first batch");
    }
  }

  const TableFile& file() const override { return *chunk_.file; }
  Result<void> status() const override {
    return arrow_ ? Result<void>() : file_error(file().name, arrow_.error());
  }

  bool read(std::span<const std::size_t> fields, RecordBatch& batch) override {
    // Decode the given `fields` of the next rows, [first_, end_), of the chunk's Arrow batch.
    // arrow_ has no value if the chunk was damaged.
    if (!arrow_ || end_ == arrow_->row_count()) return false;
    first_ = end_;
    const std::size_t rows =
        std::min(RecordBatch::choose_row_limit(fields.size()), arrow_->row_count() - first_);
    end_ += rows;

    batch.columns.resize(fields.size());
    for (std::size_t i = 0; i < fields.size(); ++i) {
      ValueArray& column = batch.columns[i];
      if (fields[i] < file().width()) {
        arrow_->decode(fields[i], first_, rows, file().decimal_separator, column);
        continue;
      }

      // The file does not store this column. It is absent, or has one value from a directory name
      // such as year=2026.
      column.assign_missing(rows);
      if (fields[i] != kNoField) {
        column.strings.assign(rows, file().partition_values[fields[i] - file().width()]);
      }
    }

    batch.lines.resize(rows);
    std::iota(batch.lines.begin(), batch.lines.end(), chunk_.first_line + first_);
    batch.blank_rows.clear();
    batch.joined_rows.clear();
    return true;
  }

  Occurrences locate(std::size_t row, std::size_t field) const override {
    return make_place(chunk_, {chunk_.first_line + first_ + row, field + 1});
  }

 private:
  const TableChunk& chunk_;
  std::expected<ArrowBatch, std::string> arrow_;
  // The rows of the last batch.
  std::size_t first_ = 0;
  std::size_t end_ = 0;
};

}  // namespace

std::unique_ptr<BatchReader> make_batch_reader(const TableChunk& chunk, const NameIndex& wanted) {
  if (chunk.file->is_binary) return std::make_unique<ArrowBatchReader>(chunk);
  if (chunk.file->is_json) return std::make_unique<JsonBatchReader>(chunk, wanted);
  return std::make_unique<TextBatchReader>(chunk);
}

}  // namespace hogwild::sgd
