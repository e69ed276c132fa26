#pragma once

// daemon/load/rows/ turns command-line options into rows that are ready for training. `train`,
// `local` and nodes all use RowLoader, which chooses one TrainingInput when it opens the files:
//
//   type         used for      reads                     encodes
//   WholeInput   the default   all rows                  immediately
//   SplitInput   --split       some of the segments      when the run exists, and more on demand
//   ShardInput   --shard       the node's private rows   when the run exists
//   NoInput      no --train    nothing                   nothing; see download.hpp
//
// TestInput handles the files of --test in every mode. To follow a CSV file to the learner, read
// RowLoader::load_whole_input(), then whole_input.cpp, and then raw_rows.cpp.
//
// The parent folder has the parts that other commands use too: input.hpp opens files with retries,
// and memory_budget.hpp decides what stays in memory. The formats are in sgd/input/ and
// sgd/input/table/.

#include <optional>
#include <string>
#include <variant>

#include "daemon/load/rows/shard_input.hpp"
#include "daemon/load/rows/split_input.hpp"
#include "daemon/load/rows/whole_input.hpp"
#include "daemon/load/training_data.hpp"

namespace hogwild::daemon {

/// Takes the rows that a command line names from their files to the learner.
///
/// Its steps block on the disk. They fail with exit code 2 for a malformed source name or class
/// weight, 3 for unusable rows or labels, and 1 for too little memory or a storage fault.
/// Thread safety: calls must not overlap.
class RowLoader {
 public:
  RowLoader(LearnOptions learn, JobInputs inputs, LoadContext context);
  RowLoader(const RowLoader&) = delete;  // The members refer to each other.

  /// Chooses the mode, and does all the loading that needs no other node. If this process reads all
  /// rows, it also encodes them, and returns the result of sgd::derive_spec(). A node without
  /// training files skips this call.
  [[nodiscard]] DataResult<std::optional<sgd::RunSpec>> open();
  /// Returns true if the input may be that of the node's checkpoint, although open() has failed or
  /// has fitted another recipe, and a new loader could read it with
  /// LoadContext::repeats_saved_reading.
  [[nodiscard]] bool may_need_saved_reading(bool has_opened);
  /// Returns true if open() has read the rows of the node's checkpoint with the saved recipe.
  [[nodiscard]] bool has_saved_rows();

  /// Returns the input, for the steps of --split. REQUIRES: open() has chosen that mode.
  [[nodiscard]] SplitInput& split_input() { return std::get<SplitInput>(input_); }
  /// Returns the input, for the steps of --shard. REQUIRES: open() has chosen that mode.
  [[nodiscard]] ShardInput& shard_input() { return std::get<ShardInput>(input_); }

  /// Converts the rows to the feature order and the scales of the run `spec`, unless they are
  /// already encoded that way.
  [[nodiscard]] DataResult<void> encode(const sgd::RunSpec& spec);
  /// Adds the `split` of the run `spec` from the row file `path`, which another member has sent.
  /// REQUIRES: encode() has succeeded for `spec`.
  [[nodiscard]] DataResult<void> add_download(const std::string& path, sgd::DataSplit split,
                                              const sgd::RunSpec& spec);

  /// Returns the data, with the notes that have arisen since the last call.
  [[nodiscard]] TrainingData take_data();

 private:
  [[nodiscard]] TrainingInput& input();
  [[nodiscard]] DataResult<void> validate_arguments();
  [[nodiscard]] DataResult<bool> should_split() const;
  [[nodiscard]] DataResult<sgd::RunSpec> load_whole_input();
  [[nodiscard]] DataResult<void> encode_training_rows(const sgd::RunSpec& spec);
  void set_test_rows(sgd::TrainingRows rows, const sgd::RunSpec& spec);
  void choose_threads();

  const LoadOptions options_;
  MemoryBudget budget_;
  TrainingData data_;  ///< The encoded rows and the notes. take_data() adds the description.
  std::uint64_t encoding_key_ = 0;  ///< The sgd::hash_encoding() of `data_`, or 0 before encode().
  TestInput test_;
  std::variant<NoInput, WholeInput, SplitInput, ShardInput> input_;
};

}  // namespace hogwild::daemon
