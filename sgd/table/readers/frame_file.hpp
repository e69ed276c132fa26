#pragma once

#include <memory>
#include <string>

#include "sgd/table/readers/table_reader.hpp"

namespace hogwild::sgd {

/// Returns the reader of the frame file at `path`, in which the Python package passes a table.
///
/// After kFrameFileMagic, the file has one or more ArrowBatch, each after its size in 8 bytes. All
/// have the same columns, but their types may differ. For lines of text, the two columns are the
/// label and the text. The file is one segment, and the line of a record is the number of its row.
[[nodiscard]] std::unique_ptr<TableReader> make_frame_reader(std::string path,
                                                             const TableHints& hints);

}  // namespace hogwild::sgd
