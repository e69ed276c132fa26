#pragma once

#include <cstdint>
#include <string>

#include "daemon/load/data_failure.hpp"
#include "sgd/job/run_spec.hpp"
#include "sgd/rows/training/training_rows.hpp"

namespace hogwild::daemon {

/// Returns the RowFileHeader::encoded_id of the `split` of a run with these `constants`, whose
/// hash_encoding() is `encoding_key`.
[[nodiscard]] std::uint64_t make_download_id(const sgd::RunConstants& constants,
                                             std::uint64_t encoding_key, sgd::DataSplit split);

/// Loads the row file `path`, which another node has sent, into `store`. Fails unless the file
/// holds valid rows that were encoded as the `split` of the run `spec`.
[[nodiscard]] DataResult<sgd::TrainingRows> load_download(const std::string& path,
                                                          sgd::DataSplit split,
                                                          const sgd::RunSpec& spec,
                                                          sgd::RowStore store,
                                                          const sgd::ReadOptions& options);

}  // namespace hogwild::daemon
