#pragma once

// sgd/data/parquet/ reads Parquet. Arrow's libraries are several times the size of this program,
// and Debian 12 lacks them. So pyarrow reads in a PythonProcess, and converts the values with the
// code that the Python package uses for DataFrames. python/hogwild/_parquet.py lists the requests.

#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "sgd/data/dataset/source.hpp"
#include "sgd/data/features/table_stream.hpp"
#include "sgd/data/parquet/python_process.hpp"

namespace hogwild::sgd {

/// Presents Parquet files, on disk or in a bucket, as chunks of CSV.
///
/// A segment is a row group, and the line of a record is the number of its row in the file.
/// If the reader dies, its requests fail, and the next request starts another reader.
/// Thread safety: const members may be called concurrently.
class ParquetTable {
 public:
  /// Creates a table for `input`, which must outlive it.
  explicit ParquetTable(const TableInput& input) : input_(input) {}

  /// Starts the reader, and returns the size of each segment. Adds to `findings`.
  [[nodiscard]] Result<std::vector<std::uint64_t>> open(SourceFindings& findings);
  /// Reads a sample like sample_table(). Adds the kinds that follow from the types of the columns
  /// to `declared`, unless it has these columns.
  [[nodiscard]] Result<TableSample> sample(std::vector<DeclaredColumn>& declared) const;
  /// Starts to read `segment`. Columns that `recipe` does not need stay empty, and numbers
  /// go to TableChunk::numbers, unless `needs_all_text`.
  [[nodiscard]] PythonProcess::Response read(std::size_t segment, const Recipe& recipe,
                                             bool needs_all_text, unsigned threads) const;
  /// Returns the next chunk of `rows`, or nullopt at their end or after an error.
  [[nodiscard]] std::optional<TableChunk> next_chunk(PythonProcess::Response& rows) const;
  /// Returns the version that the files have now.
  [[nodiscard]] Result<InputVersion> fetch_version() const;

 private:
  /// A running reader, and its response to "open".
  struct Reader {
    std::shared_ptr<PythonProcess> process{};
    std::string header{};
    std::string files{};  ///< The names, between zero bytes.
    InputVersion version{};
    std::vector<std::uint64_t> segment_bytes{};
    std::vector<std::string> warnings{};
  };

  [[nodiscard]] Result<Reader> start_reader(const std::string& files) const;
  [[nodiscard]] PythonProcess::Response send(std::string_view request) const;

  const TableInput& input_;
  mutable std::mutex mutex_;  ///< Guards `reader_`.
  mutable Reader reader_;
  TableFile columns_;  ///< The columns of all files together, without partition columns.
};

}  // namespace hogwild::sgd
