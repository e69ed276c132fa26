#pragma once

#include <cstddef>
#include <memory>
#include <span>

#include "sgd/base/error.hpp"
#include "sgd/table/json/json_rows.hpp"
#include "sgd/table/readers/table_file.hpp"
#include "sgd/table/values/record_batch.hpp"

namespace hogwild::sgd {

/// Delivers consecutive records of one file as batches of typed columns.
/// Thread safety: not thread-safe.
class BatchReader {
 public:
  virtual ~BatchReader() = default;

  /// Returns the description of the file, whose fields read() takes.
  [[nodiscard]] virtual const TableFile& file() const = 0;
  /// Replaces `batch` by the next records. It gets one column for each of `fields`, in which
  /// kNoField has only missing values. Its strings are valid as long as this reader. Returns false
  /// at the end, and after the last record before an error.
  [[nodiscard]] virtual bool read(std::span<const std::size_t> fields, RecordBatch& batch) = 0;
  /// Returns the error that has ended reading, or success.
  [[nodiscard]] virtual Result<void> status() const { return {}; }
  /// Returns the place of `field` in the record `row` of the last batch, with the count 0.
  [[nodiscard]] virtual Occurrences locate(std::size_t row, std::size_t field) const = 0;
  /// Returns the keys of all records if they are JSON, and otherwise nothing.
  [[nodiscard]] virtual std::span<const JsonKey> json_keys() const { return {}; }
};

/// Returns the reader of `chunk`, which must outlive it.
[[nodiscard]] std::unique_ptr<BatchReader> make_batch_reader(const TableChunk& chunk);

}  // namespace hogwild::sgd
