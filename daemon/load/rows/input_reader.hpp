#pragma once

#include <memory>
#include <optional>

#include "daemon/load/data_notes.hpp"
#include "daemon/load/input.hpp"
#include "daemon/load/rows/load_options.hpp"

namespace hogwild::daemon {

/// All rows of an input before encoding, together with the findings of their source.
struct InputRows {
  sgd::Batches batches;
  sgd::SourceFindings findings;
};

/// Opens and reads the files of either --train or --test, and adds hints to their errors.
///
/// In these functions, `trained` is the schema of the rows that the model was or will be trained
/// on. It is unset while no such rows are known.
class InputReader {
 public:
  /// `options` and `budget` must outlive the reader.
  InputReader(sgd::DataSplit split, const LoadOptions& options, const MemoryBudget& budget);

  /// Lists the files as they are now.
  [[nodiscard]] DataResult<void> locate();
  /// Returns the result of the last locate() or open().
  [[nodiscard]] const LocatedInput& located() const { return located_; }

  /// Returns the options that convert a table or text with `recipe`, or that fit a new recipe if it
  /// is null. `extension` applies only to the training rows of a run with --init. Pass it only for
  /// the first read, because the same rows must not count as new evidence twice.
  [[nodiscard]] sgd::SourceOptions make_options(
      sgd::SharedRecipe recipe, sgd::Extension extension = sgd::Extension::kNone) const;
  /// Locates and opens the files. At most a sample of their rows is read.
  [[nodiscard]] DataResult<std::unique_ptr<sgd::Source>> open(
      const sgd::SourceOptions& source_options, const std::optional<sgd::InputSchema>& trained);
  /// Reads all rows of `source`, which open() has returned.
  [[nodiscard]] DataResult<InputRows> read(std::unique_ptr<sgd::Source> source) const;

  /// Checks that numeric rows with the `given` schema match `recipe`, or `trained` if the recipe is
  /// null. Adds any assumption to `notes`. Tables always pass, as their columns are matched by
  /// name.
  [[nodiscard]] DataResult<void> validate_schema(const sgd::InputSchema& given,
                                                 const sgd::SharedRecipe& recipe,
                                                 std::optional<sgd::InputSchema> trained,
                                                 LoadNotes& notes) const;
  /// Converts `error` to a failure, with any hints that suit the format of the files.
  [[nodiscard]] std::unexpected<DataFailure> explain(const sgd::DataError& error) const;

 private:
  [[nodiscard]] bool is_train() const { return split_ == sgd::DataSplit::kTrain; }

  const sgd::DataSplit split_;
  const LoadOptions& options_;
  const MemoryBudget& budget_;
  LocatedInput located_;
};

}  // namespace hogwild::daemon
