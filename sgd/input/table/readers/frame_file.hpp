#pragma once

#include <memory>
#include <string>

#include "sgd/input/table/readers/table_reader.hpp"

namespace hogwild::sgd {

/// Returns a reader for the frame file at `path`. The Python package uses frame files to pass
/// tables.
///
/// The file consists of kFrameFileMagic and one or more ArrowBatches, each preceded by its 8-byte
/// size. All batches have the same columns, but the column types may differ. For plain text, the
/// two columns are the label and the text. The file is a single segment, and row numbers are used
/// as line numbers.
[[nodiscard]] std::unique_ptr<TableReader> make_frame_reader(std::string path,
                                                             const TableHints& hints);

}  // namespace hogwild::sgd
