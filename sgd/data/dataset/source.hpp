#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "sgd/base/parallel.hpp"
#include "sgd/data/dataset/row_batch.hpp"
#include "sgd/data/dataset/row_store.hpp"
#include "sgd/data/io/progress.hpp"

namespace hogwild::sgd {

struct Recipe;
class RecipeFitter;

/// The readable names of some hashed features. They reveal the data, so models never keep them.
struct HashedNames {
  std::vector<std::uint32_t> features{};
  std::vector<std::uint32_t> terms{};  ///< The column or the cross of each of `features`.
  std::string joined{};  ///< The name of each of `features`, terminated by a zero byte.

  [[nodiscard]] std::size_t size_bytes() const {
    return sizeof(std::uint32_t) * (features.size() + terms.size()) + joined.size();
  }

  friend bool operator==(const HashedNames&, const HashedNames&) = default;
};

/// The names can be larger than the model, so the objects of a process share them. Never null.
using SharedNames = std::shared_ptr<const HashedNames>;

/// Identifies the state of the files of an input.
struct InputVersion {
  std::uint64_t hash = 0;  ///< Equal for copies of the files.
  std::uint64_t changed_unix_ms = 0;
};

/// Holds the facts that a Source has found in its input, apart from the rows.
struct SourceFindings {
  std::shared_ptr<const Recipe> recipe{};  ///< Null unless it converts a table or text.
  HashedNames names{};
  std::vector<std::string> summary{};          ///< Lines that list the columns, as known so far.
  std::vector<std::string> warnings{};         ///< Lines for the user about possible mistakes.
  std::vector<std::string> unknown_classes{};  ///< Sorted labels to predict that `recipe` lacks.
  std::optional<InputVersion> version{};       ///< Set for Parquet and for divided inputs.
  std::uint64_t skipped_records = 0;           ///< Records of a table that have no label.
  /// Lines for the user about values far outside the range of the --init model.
  std::vector<std::string> suspicious_values{};
  /// Set if `recipe` is preliminary (RecipeOptions::is_shard), so that ShardRounds can continue.
  std::shared_ptr<const RecipeFitter> fitter{};
};

/// The resources for reading rows.
struct ReadOptions {
  unsigned threads = 1;
  ProgressMeter* progress = nullptr;
  CancelCheck is_cancelled{};
  /// True if the caller compares the rows with a fingerprint, so the times of files do not matter.
  bool is_verified = false;
  /// If true, stored batches get RowBatch::hash, which spares their fingerprint a pass over them.
  bool hashes_rows = false;
};

/// A callback for the batches of one segment. Calls overlap until they wait for the ticket, and
/// then go on in the order of the rows. An error ends the reading.
using BatchSink = std::function<Result<void>(RowBatch batch, const OrderedTicket& ticket)>;

/// The rows of one input. Each format implements this interface, and open_source() chooses one.
///
/// The input consists of *segments*, which can be read independently: files, or ranges of them if
/// nodes divide the input. A segment arrives in *batches* of about a megabyte, so it may be larger
/// than the memory, compressed, or a pipe.
class Source {
 public:
  virtual ~Source() = default;

  /// Returns the size of each segment in bytes, or 0 where it is unknown.
  [[nodiscard]] const std::vector<std::uint64_t>& segment_bytes() const { return segment_bytes_; }
  /// Returns the findings so far. confirm() completes them.
  [[nodiscard]] virtual SourceFindings& findings() { return findings_; }

  /// Checks that the first files have all required columns, without converting any row.
  /// REQUIRES: the input is not a pipe.
  [[nodiscard]] virtual Result<void> validate_header() { return {}; }
  /// Validates the rows of `segment` and passes them to `sink`. Returns the earliest error,
  /// whatever the number of threads. Different segments may be read concurrently.
  [[nodiscard]] virtual Result<void> read(std::size_t segment, const ReadOptions& options,
                                          const BatchSink& sink) = 0;
  /// Checks the guesses of this source against the segments that were read since the last call.
  /// Returns false if it has corrected a guess, so that these segments must be read again.
  /// After a fault of the storage, the call may be repeated.
  [[nodiscard]] virtual Result<bool> confirm() { return true; }
  /// Returns the current version of the input, if it is in a bucket, where callers cannot examine
  /// the files themselves.
  [[nodiscard]] virtual Result<InputVersion> fetch_version() const { return InputVersion{}; }
  /// Returns the error for an input called `name` that has turned out to have no rows.
  [[nodiscard]] virtual DataError no_rows_error(const std::string& name) const {
    return empty_input_error(name, "no rows; expected at least one");
  }

 protected:
  void add_segment(std::uint64_t bytes) { segment_bytes_.push_back(bytes); }

 private:
  std::vector<std::uint64_t> segment_bytes_;
  SourceFindings findings_;
};

/// Reads the `segments` of `source` into `store`, several at a time, and returns the batches of
/// each. The result lacks the last segments if the store has become overfull.
[[nodiscard]] Result<std::vector<Batches>> read_segments(Source& source,
                                                         std::span<const std::uint32_t> segments,
                                                         RowStore& store,
                                                         const ReadOptions& options);

/// Reads all rows of `source`, and repeats that until Source::confirm() accepts them. Fails if
/// there are no rows; that error calls the input `name`. The rows may take all the memory of
/// `store`. REQUIRES: `store` has no DiskFullHandler.
[[nodiscard]] Result<Batches> read_all_rows(Source& source, const std::string& name,
                                            const RowStore& store, const ReadOptions& options);

/// Passes all rows of `source`, which is called `name`, to `sink` in order, without keeping them.
/// Fails if there are none, except for a table to predict, which then gives a batch without rows.
/// Otherwise returns the result of Source::confirm().
[[nodiscard]] Result<bool> stream_rows(Source& source, const std::string& name,
                                       const ReadOptions& options, const BatchSink& sink);

}  // namespace hogwild::sgd
