#pragma once

#include <string>
#include <string_view>

#include "sgd/base/error.hpp"
#include "sgd/data/dataset/dataset.hpp"
#include "sgd/data/io/file_type.hpp"

namespace hogwild::sgd {

/// Maps and validates a CSR file (`.csr`), and passes its rows to `sink`. `progress` may be null.
/// Returns an error for a malformed file or row, in which case `sink` may have received some rows.
[[nodiscard]] Result<void> feed_csr_file(const std::string& path, unsigned threads,
                                         LoadProgress* progress, RowSink& sink);

}  // namespace hogwild::sgd
