#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "daemon/options/options.hpp"
#include "sgd/data/features/table_loader.hpp"
#include "sgd/data/formats/npy_file.hpp"
#include "sgd/data/training/training_rows.hpp"

namespace hogwild::daemon {

/// The training files of a --split run, as segments that can be read independently: ranges of bytes
/// in svmlight, CSV or plain text, or ranges of rows in arrays.
///
/// Thread safety: all members may be called concurrently.
class SegmentSource {
 public:
  /// Lists the segments of the files in `learn`. CSV and plain text are read with `recipe`.
  /// Fails if the files are empty or unreadable. REQUIRES: validate_split() succeeds.
  [[nodiscard]] static sgd::Result<std::shared_ptr<SegmentSource>> open(
      const LearnOptions& learn, const sgd::SharedRecipe& recipe);

  /// Returns the size of each segment in bytes.
  [[nodiscard]] const std::vector<std::uint64_t>& sizes() const { return sizes_; }
  [[nodiscard]] std::uint64_t total_bytes() const { return total_bytes_; }
  /// Returns the fraction of all bytes that the segment `index` has.
  [[nodiscard]] double share(std::size_t index) const;
  /// Returns a nonzero hash of the sizes and of a sample of the files. Nodes compare it.
  [[nodiscard]] std::uint64_t id() const { return id_; }
  /// Returns when the files last changed before they were opened.
  [[nodiscard]] std::uint64_t changed_unix_ms() const { return changed_unix_ms_; }
  /// Returns the recipe of CSV or plain text, or null.
  [[nodiscard]] const sgd::Recipe* recipe() const { return table_ ? &table_->recipe() : nullptr; }
  [[nodiscard]] const std::string& recipe_hash() const { return recipe_hash_; }
  /// Returns the memory limit for keeping a segment. It is the segment's share of the limit for all
  /// rows, because this node may have to take them over, or share its host with the others.
  [[nodiscard]] sgd::SpillPolicy storage(std::size_t index) const;

  /// Parses a segment. For CSV and plain text, it also sets `table_stats`.
  [[nodiscard]] sgd::Result<sgd::Dataset> read(std::size_t index,
                                               sgd::TableStats& table_stats) const;
  /// Stores the `rows` of a segment for take(), in memory or on disk. It drops them if neither has
  /// room.
  void keep(std::size_t index, sgd::Dataset rows);
  /// Converts rows within a memory limit. It throws std::system_error if a temporary file fails.
  using Conversion =
      std::function<sgd::Result<sgd::TrainingRows>(sgd::Dataset, const sgd::SpillPolicy&)>;
  /// Removes the kept rows of a segment, or else parses it, and returns the result of `convert`.
  [[nodiscard]] sgd::Result<sgd::TrainingRows> take(std::size_t index,
                                                    const sgd::CancelCheck& is_cancelled,
                                                    const Conversion& convert);

  /// Converts the line of `error`, which counts from the start of a segment, to a line of its file.
  [[nodiscard]] sgd::DataError locate(std::size_t index, sgd::DataError error) const;
  /// Returns the error for a segment whose rows are not those of the run.
  [[nodiscard]] sgd::DataError describe_mismatch(std::size_t index) const;

 private:
  /// Returns work(limit), where `limit` is the memory for the segment `index` on one thread.
  template <class Rows>
  [[nodiscard]] sgd::Result<Rows> within_memory(
      std::size_t index,
      const std::function<sgd::Result<Rows>(const sgd::SpillPolicy&)>& work) const;
  [[nodiscard]] const std::string& file(std::size_t index) const;
  [[nodiscard]] sgd::Result<sgd::Dataset> parse(std::size_t index, const sgd::SpillPolicy& limit,
                                                sgd::TableStats& table_stats,
                                                const sgd::CancelCheck& is_cancelled) const;

  // Fixed after open().
  std::vector<sgd::TextSegment> texts_;
  std::vector<sgd::NpySegment> arrays_;  ///< Empty unless `texts_` is.
  std::optional<sgd::TableSegmentReader> table_;
  std::string recipe_hash_;
  std::vector<std::uint64_t> sizes_;
  std::uint64_t total_bytes_ = 0;
  std::uint64_t id_ = 0;
  std::uint64_t changed_unix_ms_ = 0;
  sgd::SpillPolicy spill_;  ///< The limit for all rows.
  unsigned threads_ = 1;

  std::mutex mutex_;  ///< Guards `kept_`.
  std::map<std::size_t, sgd::Dataset> kept_;
};

}  // namespace hogwild::daemon
