#pragma once

// sgd/table/parquet/ reads Parquet. Arrow's libraries are several times the size of this program,
// and Debian 12 lacks them. So pyarrow reads in a PythonProcess, and sends its buffers with the
// code that the Python package uses for DataFrames. python/hogwild/_parquet.py lists the requests.

#include <memory>

#include "sgd/table/readers/table_stream.hpp"

namespace hogwild::sgd {

/// Returns the reader of the Parquet files of `input`, on disk or in a bucket. `input` must outlive
/// it. A segment is a row group, and the line of a record is the number of its row in the file.
/// If the child process dies, its requests fail, and the next request starts another.
[[nodiscard]] std::unique_ptr<TableReader> make_parquet_reader(const TableInput& input);

}  // namespace hogwild::sgd
