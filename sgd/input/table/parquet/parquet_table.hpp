#pragma once

// sgd/input/table/parquet/ reads Parquet. Arrow's libraries are several times the size of this
// program, and are not packaged in Debian 12. Instead, pyarrow reads the files in a PythonProcess,
// and sends the buffers using the same code that the Python package uses for DataFrames. The
// requests are listed in python/hogwild/_parquet.py.

#include <memory>

#include "sgd/input/table/readers/table_stream.hpp"

namespace hogwild::sgd {

/// Returns a reader for the Parquet files of `input`, which may be on disk or in a bucket. `input`
/// must outlive the reader. Each row group is one segment, and row numbers are used as line
/// numbers. If the child process dies, its requests fail, and the next request starts a new
/// process. The unnamed index of Dask is a column only if `recipe` has it. `recipe` may
/// be null.
[[nodiscard]] std::unique_ptr<TableReader> make_parquet_reader(const TableInput& input,
                                                               const Recipe* recipe);

}  // namespace hogwild::sgd
