#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>

#include "sgd/data/cache.hpp"
#include "sgd/data/data_source.hpp"
#include "sgd/data/dataset.hpp"
#include "sgd/data/dataset_builder.hpp"
#include "sgd/data/feature_names.hpp"
#include "sgd/data/loading.hpp"
#include "sgd/data/recipe.hpp"
#include "sgd/data/row_room.hpp"
#include "sgd/data/training_rows.hpp"

namespace hogwild::sgd {

/// How raw files become rows. One object reads all data of a model, the training rows first.
struct RawReading {
  std::optional<Recipe> recipe{};            ///< learned from the first raw file, if there is none
  std::optional<RecipeOptions> options{};    ///< by which it is learned; nothing: it may not be
  std::vector<std::string> notes{};          ///< what was decided when it was, a line each
  std::optional<FeatureNames> names{};       ///< filled from raw files, if it is there
  std::optional<UnlabelledRows> left_out{};  ///< if it is there, rows without a label are left out
  std::optional<Text> text{};                ///< what the last raw file had, if it is there
};

/// True for the name of a cache.
[[nodiscard]] bool is_cache(const DataSource& source);

/// About how many bytes the rows of text files take, judged by the beginning of the first file. 0
/// if that is surely less than `memory`, or if it cannot be known. Cost: some milliseconds.
[[nodiscard]] std::uint64_t estimated_bytes(const DataSource& source, std::uint64_t memory);

/// Reads or makes data, in the order of its source. `default_part` is for `synth:` and `lyrl2004:`
/// without a part; without `n` the training part of `synth:` has 200,000 rows and the test part
/// 23,149. Any number of threads gives the same. `progress` and `raw` may be null: then raw files
/// are an error. Throws std::bad_alloc where memory is short, and std::system_error where the disk
/// is.
[[nodiscard]] std::expected<Dataset, DataError> load_data(const DataSource& source,
                                                          DataPart default_part, unsigned threads,
                                                          LoadProgress* progress = nullptr,
                                                          RawReading* raw = nullptr,
                                                          DatasetForm form = {});

/// How load_training() lays rows out; see TrainingBuilder.
struct TrainingForm {
  std::optional<LabelKind> kind = LabelKind::kClasses;
  RowRoom room{};
  std::optional<int> file{};  ///< not for caches
  OnDamage on_damage{};       ///< see Cache::open()
  DataPart default_part = DataPart::kTrain;
};

/// The same, laid out for training as it comes, so that it is in memory once, or on disk where it
/// is too large. A cache is used where it is mapped, without a pass over its rows but for its
/// hashes.
/// Errors: those of load_data() and TrainingBuilder::finish(); raw data without labels; a cache
/// whose labels are not of that kind. Throws std::system_error if the disk does not take the rows.
[[nodiscard]] std::expected<TrainingSet, DataError> load_training(const DataSource& source,
                                                                  unsigned threads,
                                                                  LoadProgress* progress = nullptr,
                                                                  RawReading* raw = nullptr,
                                                                  const TrainingForm& form = {});

/// Training rows, and those of the same source that are held out to test with.
struct DividedData {
  TrainingSet train{};
  Dataset test{};
};

/// The same of all rows but about `share` of them; see HoldingOut.
/// Error, too: no row on one of the sides.
[[nodiscard]] std::expected<DividedData, DataError> load_divided(const DataSource& source,
                                                                 double share, unsigned threads,
                                                                 LoadProgress* progress,
                                                                 RawReading* raw,
                                                                 const TrainingForm& form);

}  // namespace hogwild::sgd
