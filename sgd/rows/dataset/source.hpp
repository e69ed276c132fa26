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
#include "sgd/rows/dataset/row_batch.hpp"
#include "sgd/rows/dataset/row_store.hpp"
#include "sgd/rows/io/progress.hpp"

namespace hogwild::sgd {

struct Recipe;
class RecipeFitter;
struct RowEvidence;

/// Human-readable names for hashed features. They reveal the training data, so they are never
/// stored in a model.
struct HashedNames {
  std::vector<std::uint32_t> features{};
  std::vector<std::uint32_t> terms{};  ///< The column or cross that produced each feature.
  /// The names of the `features`, concatenated. Each name is terminated by a zero byte.
  std::string joined{};

  [[nodiscard]] std::size_t size_bytes() const {
    return sizeof(std::uint32_t) * (features.size() + terms.size()) + joined.size();
  }

  friend bool operator==(const HashedNames&, const HashedNames&) = default;
};

/// A shared pointer to HashedNames, which avoids copying names that can be larger than the model
/// itself. The pointer is never null.
using SharedNames = std::shared_ptr<const HashedNames>;

/// Identifies the version of an input's files.
struct InputVersion {
  std::uint64_t hash = 0;  ///< A version hash, which is the same for identical copies of the files.
  std::uint64_t changed_unix_ms = 0;
};

/// Information that a Source has collected about its input, other than the rows themselves.
struct SourceFindings {
  /// The recipe used to convert the input. Null unless the input is a table or text.
  std::shared_ptr<const Recipe> recipe{};
  HashedNames names{};
  /// A description of the columns found so far, as lines of text.
  std::vector<std::string> summary{};
  std::vector<std::string> warnings{};  ///< Warnings about possible mistakes.
  /// Labels in the prediction input that were not seen in training, sorted.
  std::vector<std::string> unknown_classes{};
  /// The version of the input files. Set only for Parquet input and for input divided among nodes.
  std::optional<InputVersion> version{};
  /// Number of table records skipped because they have no label.
  std::uint64_t skipped_records = 0;
  /// Warnings about values that are far outside the range seen by the --init model.
  std::vector<std::string> suspicious_values{};
  /// The fitter that ShardRounds uses to continue fitting the recipe. Set only if `recipe` is
  /// preliminary (RecipeOptions::is_shard).
  std::shared_ptr<const RecipeFitter> fitter{};
  /// True if the input is divided, and Source::review() may still correct `recipe`.
  bool is_recipe_provisional = false;
  /// True if the sample of `recipe` has a form in which later rows may have several labels.
  bool may_gain_tags = false;
};

/// Options for reading rows.
struct ReadOptions {
  unsigned threads = 1;
  ProgressMeter* progress = nullptr;
  CancelCheck is_cancelled{};
  /// True if the caller verifies the rows against a fingerprint, so file timestamps can be ignored.
  bool is_verified = false;
  /// If true, RowBatch::hash is filled in for stored batches, which saves a pass over the rows when
  /// the fingerprint is computed.
  bool hashes_rows = false;
};

/// A callback that receives the batches of one segment. Calls may run concurrently, but after a
/// call waits on `ticket`, the rest of it runs in row order. Returning an error stops the read.
using BatchSink = std::function<Result<void>(RowBatch batch, const OrderedTicket& ticket)>;

/// The rows of one input. Each format implements this interface, and open_source() chooses one.
///
/// The input consists of *segments* that can be read independently. A segment is a file, or a byte
/// range of a file if the input is divided among nodes. Segments are delivered in *batches* of
/// about a megabyte, so a segment may be compressed, piped, or larger than memory.
class Source {
 public:
  virtual ~Source() = default;

  /// Returns the size of each segment in bytes, or 0 where it is unknown.
  [[nodiscard]] const std::vector<std::uint64_t>& segment_bytes() const { return segment_bytes_; }
  /// Returns the findings collected so far. They are complete after confirm().
  [[nodiscard]] virtual SourceFindings& findings() { return findings_; }

  /// Checks that the first input files contain all required columns. Does not convert any rows.
  /// REQUIRES: the input is not a pipe.
  [[nodiscard]] virtual Result<void> validate_header() { return {}; }
  /// Validates the rows of `segment` and passes them to `sink`. Returns the earliest error,
  /// regardless of the number of threads. Different segments may be read concurrently.
  [[nodiscard]] virtual Result<void> read(std::size_t segment, const ReadOptions& options,
                                          const BatchSink& sink) = 0;
  /// Checks this source's guesses about the input against the segments read since the last call.
  /// Returns false if a guess had to be corrected, in which case these segments must be read again.
  /// The call may be retried after a storage error.
  [[nodiscard]] virtual Result<bool> confirm() { return true; }
  /// Returns the evidence of `segments`, which are ascending, and have been read with the present
  /// recipe. Returns null unless SourceFindings::is_recipe_provisional is set.
  [[nodiscard]] virtual std::shared_ptr<const RowEvidence> collect_evidence(
      std::span<const std::uint32_t> /*segments*/) {
    return nullptr;
  }
  /// Does the work of confirm() for a divided input, with the evidence that all nodes have merged
  /// in each of the `rounds` so far; see row_evidence.hpp. Returns false if the segments that were
  /// read before must be read again. The call may be retried after a storage error.
  [[nodiscard]] virtual Result<bool> review(
      std::span<const std::shared_ptr<const RowEvidence>> /*rounds*/) {
    return true;
  }
  /// Fetches the current version of an input in an object store, where callers cannot inspect the
  /// files directly.
  [[nodiscard]] virtual Result<InputVersion> fetch_version() const { return InputVersion{}; }
  /// Returns the error to report if the input `name` turns out to have no rows.
  [[nodiscard]] virtual DataError no_rows_error(const std::string& name) const {
    return empty_input_error(name, "no rows; expected at least one");
  }

 protected:
  void add_segment(std::uint64_t bytes) { segment_bytes_.push_back(bytes); }

 private:
  std::vector<std::uint64_t> segment_bytes_;
  SourceFindings findings_;
};

/// Reads the given `segments` of `source` into `store`, several at a time, and returns the batches
/// of each segment. If the store becomes overfull, the remaining segments are omitted.
[[nodiscard]] Result<std::vector<Batches>> read_segments(Source& source,
                                                         std::span<const std::uint32_t> segments,
                                                         RowStore& store,
                                                         const ReadOptions& options);

/// Reads all rows of `source`, repeating the read until Source::confirm() succeeds. Fails if there
/// are no rows; `name` identifies the input in that error. The rows may use the entire memory limit
/// of `store`. REQUIRES: `store` has no DiskFullHandler.
[[nodiscard]] Result<Batches> read_all_rows(Source& source, const std::string& name,
                                            const RowStore& store, const ReadOptions& options);

/// Streams all rows of `source` to `sink` in order, without storing them, and returns the result of
/// Source::confirm(). Fails if there are no rows; `name` identifies the input in that error. As an
/// exception, an empty table that is read for prediction yields one empty batch.
[[nodiscard]] Result<bool> stream_rows(Source& source, const std::string& name,
                                       const ReadOptions& options, const BatchSink& sink);

}  // namespace hogwild::sgd
