#include "daemon/load/rows/download.hpp"

#include <utility>

#include "daemon/load/rows/training_input.hpp"
#include "sgd/base/mix64.hpp"
#include "sgd/input/formats/row_file.hpp"
#include "sgd/job/data_summary.hpp"

namespace hogwild::daemon {

std::uint64_t make_download_id(const sgd::RunConstants& constants, std::uint64_t encoding_key,
                               sgd::DataSplit split) {
  const std::uint64_t test_hash = split == sgd::DataSplit::kTest ? constants.test_fingerprint : 0;
  return sgd::mix64(encoding_key + test_hash) | 1U;  // The id is never 0.
}

DataResult<sgd::TrainingRows> load_download(const std::string& path, sgd::DataSplit split,
                                            const sgd::RunSpec& spec, sgd::RowStore store,
                                            const sgd::ReadOptions& options) {
  const sgd::RunConstants& constants = spec.constants;
  const auto source =
      sgd::open_row_file(path, /*is_divided=*/false,
                         make_download_id(constants, sgd::hash_encoding(constants), split));
  if (!source) return bad_data(source.error());
  auto batches = sgd::read_all_rows(**source, path, store, options);
  if (!batches) return bad_data(batches.error());

  // The sender has encoded and shuffled the rows. Encoding them by the identity changes nothing,
  // but makes sure that all indices and labels are valid for the run.
  const sgd::Encoding identity{
      .index = sgd::FeatureIndex::from_features(
          sgd::make_consecutive_features(constants.feature_ids.size()).span()),
      .labels = {constants.labels.labels, constants.labels.is_multilabel},
      .mean_weight = constants.mean_weight,
      .mean_squared_weight = constants.mean_squared_weight,
      .must_be_sparse = !constants.pattern.is_full()};
  auto encoded = sgd::encode_rows(std::move(*batches), identity, store,
                                  {.split = split,
                                   .is_shuffled = true,
                                   .threads = options.threads,
                                   .progress = options.progress});
  if (!encoded) return bad_data(encoded.error());

  if (split == sgd::DataSplit::kTrain) {
    const auto valid = validate_row_count(encoded->rows, spec, path);
    if (!valid) return std::unexpected(valid.error());
  }
  return std::move(encoded->rows);
}

}  // namespace hogwild::daemon
