#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "daemon/load/rows/input_reader.hpp"
#include "sgd/rows/training/encoding.hpp"

namespace hogwild::daemon {

/// The test rows in the files of --test. Held-out rows belong to the TrainingInput instead.
///
/// The files are read before a run exists, because nodes compare their test data by fingerprint.
class TestInput {
 public:
  /// All arguments must outlive this object.
  TestInput(const LoadOptions& options, const MemoryBudget& budget, LoadNotes& notes)
      : options_(options),
        budget_(budget),
        notes_(notes),
        reader_(sgd::DataSplit::kTest, options, budget) {}

  /// Returns true if the job has test files.
  [[nodiscard]] bool exists() const;
  /// Returns the hash of the test rows, or 0 if they have not been read.
  [[nodiscard]] std::uint64_t fingerprint() const { return fingerprint_; }
  /// Returns the memory of the rows that await encoding.
  [[nodiscard]] std::uint64_t count_resident_bytes() const {
    return sgd::count_resident_bytes(batches_);
  }

  /// Checks that the files, if there are any, exist and may be read.
  [[nodiscard]] DataResult<void> locate();
  /// Checks the header of the files against the `recipe` of the opened `training` source, so that
  /// a missing column is reported before the training rows are read. REQUIRES: locate() has
  /// succeeded.
  [[nodiscard]] DataResult<void> validate_header(const sgd::SharedRecipe& recipe,
                                                 const sgd::Source& training);
  /// Reads the files, if there are any, and sets fingerprint(). `recipe` and `trained` describe the
  /// training rows. `features` lists the ids that occur in those rows, in any order. It is unset if
  /// this process has read only some of them.
  [[nodiscard]] DataResult<void> scan(const sgd::SharedRecipe& recipe,
                                      const std::optional<sgd::InputSchema>& trained,
                                      std::optional<std::vector<std::uint32_t>> features);
  /// Returns true if the files can be read more than once. REQUIRES: locate() has succeeded.
  [[nodiscard]] bool is_repeatable() const { return reader_.located().is_repeatable(); }
  /// Sets fingerprint() to a constant, after scan() has failed with a recipe that may yet be
  /// corrected. Call rescan() with the final recipe.
  void postpone();
  /// Repeats scan() for a node that has only some of the training rows, unless that has succeeded
  /// with an equal `recipe`.
  [[nodiscard]] DataResult<void> rescan(const sgd::SharedRecipe& recipe);
  /// Validates the rows, and encodes them for the run `spec`. REQUIRES: exists().
  [[nodiscard]] DataResult<sgd::TrainingRows> encode(const sgd::RunSpec& spec,
                                                     const sgd::Encoding& encoding);

 private:
  [[nodiscard]] DataResult<InputRows> read(const sgd::SharedRecipe& recipe,
                                           const std::optional<sgd::InputSchema>& trained,
                                           std::optional<std::vector<std::uint32_t>> features);
  void keep(InputRows rows);

  const LoadOptions& options_;
  const MemoryBudget& budget_;
  LoadNotes& notes_;
  InputReader reader_;
  sgd::Batches batches_;  ///< Empty unless rows await encoding.
  std::uint64_t fingerprint_ = 0;
  sgd::SharedRecipe scanned_recipe_;  ///< The recipe that has given `fingerprint_`.
};

}  // namespace hogwild::daemon
