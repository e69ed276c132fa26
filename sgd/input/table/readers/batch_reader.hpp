#pragma once

#include <cstddef>
#include <memory>
#include <span>

#include "sgd/base/error.hpp"
#include "sgd/input/table/json/json_rows.hpp"
#include "sgd/input/table/readers/table_file.hpp"
#include "sgd/input/table/values/record_batch.hpp"

namespace hogwild::sgd {

/// Reads consecutive records of one file as batches of typed columns.
/// Thread safety: not thread-safe.
class BatchReader {
 public:
  virtual ~BatchReader() = default;

  /// Returns the description of the file. The field indices passed to read() refer to it.
  [[nodiscard]] virtual const TableFile& file() const = 0;
  /// Reads the next records into `batch`, with one column for each of `fields`. The column for
  /// kNoField contains only missing values. The strings are valid for the lifetime of this reader.
  /// Returns false at the end of the input, or once all records before an error have been returned.
  [[nodiscard]] virtual bool read(std::span<const std::size_t> fields, RecordBatch& batch) = 0;
  /// Returns the error that stopped the reader, if any.
  [[nodiscard]] virtual Result<void> status() const { return {}; }
  /// Returns the location of `field` in record `row` of the last batch. The `count` field of the
  /// result is 0.
  [[nodiscard]] virtual Occurrences locate(std::size_t row, std::size_t field) const = 0;
  /// Returns the keys of all records for JSON input, or an empty span for other formats.
  [[nodiscard]] virtual std::span<const JsonKey> json_keys() const { return {}; }
};

/// Returns a reader for `chunk`, which must outlive it. The keys of JSON take the spellings of the
/// `wanted` columns; see respell_keys().
[[nodiscard]] std::unique_ptr<BatchReader> make_batch_reader(const TableChunk& chunk,
                                                             const NameIndex& wanted = {});

}  // namespace hogwild::sgd
