#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "sgd/job/local_data.hpp"
#include "sgd/job/run_spec.hpp"

namespace hogwild::daemon {

/// Records how the run in a checkpoint has converted its table or text.
///
/// A node that resumes a run reads its files again, and must get the same features. A later version
/// of the program may fit another recipe to the same files, and then needs the saved recipe.
/// It may also divide files that the run has read as a whole.
class SavedReading {
 public:
  /// Returns the reading of the run `spec`, or nullopt if the options alone determine it.
  [[nodiscard]] static std::optional<SavedReading> of(const sgd::RunSpec& spec);

  /// Returns the recipe that the run has fitted, or null.
  [[nodiscard]] const sgd::SharedRecipe& recipe() const { return recipe_; }
  /// Returns true if the nodes of the run have divided the files among themselves.
  [[nodiscard]] bool is_divided() const { return files_id_ != 0; }
  /// Returns true if `options` ask for the same reading as the options of the run.
  [[nodiscard]] bool has_options(const sgd::JobOptions& options) const;
  /// Returns the value of sgd::RecipeOptions::keeps_literal_classes with which the run resumes.
  [[nodiscard]] bool has_literal_classes() const;
  /// Returns true if `data` may be the run's rows in a different reading. Only reading them again
  /// in the saved way can show that they are.
  [[nodiscard]] bool may_be_refitted(const sgd::LocalData& data) const;
  /// Returns true if `data`, which were read with recipe(), are the rows of the run.
  [[nodiscard]] bool matches(const sgd::LocalData& data) const;
  /// Returns true if `data` are one of the run's shards.
  [[nodiscard]] bool has_shard(const sgd::LocalData& data) const;
  /// Returns the identity of the run's rows, if the test rows have `test_fingerprint` with
  /// recipe(). Other test rows keep their fingerprint.
  [[nodiscard]] sgd::RowIdentity identify(std::uint64_t test_fingerprint) const;

 private:
  explicit SavedReading(const sgd::RunSpec& spec);

  sgd::SharedRecipe recipe_;
  sgd::TableOptions table_;
  std::uint64_t rows_;
  sgd::RowIdentity identity_;       ///< With --split, its hashes are from before any correction.
  std::uint64_t test_fingerprint_;  ///< The hash of the test rows, as read with `recipe_`.
  std::uint64_t files_id_;          ///< See sgd::RunConstants::files_id.
  std::vector<sgd::ShardKey> shards_;
};

}  // namespace hogwild::daemon
