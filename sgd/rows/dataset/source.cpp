#include "sgd/rows/dataset/source.hpp"

#include <algorithm>
#include <atomic>
#include <functional>
#include <map>
#include <mutex>
#include <numeric>
#include <utility>

namespace hogwild::sgd {

namespace {

/// Returns the threads for reading one segment: its share of all `threads` by size, rounded up. A
/// large file among small files thus does not hold up the loading.
unsigned count_threads_for_segment(std::uint64_t segment_bytes, std::uint64_t total_bytes,
                                   unsigned threads) {
  // ⌈threads · (segment_bytes + 1) / (total_bytes + 1)⌉, where the 1 allows for sizes of 0.
  return static_cast<unsigned>(((segment_bytes + 1) * threads + total_bytes) / (total_bytes + 1));
}

/// Reads one `segment` into `store`, and appends its batches to `batches` in order. If the store
/// takes the whole input, the share of the bytes read so far tells it how many rows to expect.
Result<void> read_segment_into_store(Source& source, std::uint32_t segment, RowStore& store,
                                     const ReadOptions& options, bool is_whole_input,
                                     Batches& batches) {
  const auto keep_batch = [&](RowBatch batch, const OrderedTicket& ticket) -> Result<void> {
    if (options.is_cancelled && options.is_cancelled()) {
      return file_error(batch.name, "reading was cancelled");
    }
    if (batch.row_count() == 0) return {};
    if (options.progress != nullptr) options.progress->add_rows(batch.row_count());

    if (options.hashes_rows) batch.hash = hash_rows(batch);
    store.keep(batch);
    if (is_whole_input && options.progress != nullptr) {
      const StageProgress read = options.progress->read();
      const bool knows_fraction = read.done > 0 && read.done <= read.total;
      if (knows_fraction) {
        store.extrapolate(static_cast<double>(read.done) / static_cast<double>(read.total));
      }
    }

    if (ticket.wait()) batches.push_back(std::move(batch));
    return {};
  };
  return source.read(segment, options, keep_batch);
}

/// Passes the batches of segments on in input order, without making a fast thread wait.
/// Thread safety: add() may be called concurrently, and calls of the consumer never overlap.
class SegmentSequencer {
 public:
  using Consumer = std::function<void(Batches)>;

  explicit SegmentSequencer(Consumer consume) : consume_(std::move(consume)) {}

  /// Adds the outcome of the segment at `position`, which counts from 0.
  void add(std::size_t position, Result<Batches> segment) {
    const std::lock_guard lock(mutex_);
    waiting_.emplace(position, std::move(segment));
    while (waiting_.contains(next_) && waiting_.at(next_).has_value()) {
      consume_(*std::move(waiting_.extract(next_).mapped()));
      ++next_;
    }
  }

  /// Returns the earliest error. REQUIRES: all calls of add() have returned, and left no gap.
  [[nodiscard]] Result<void> status() const {
    if (waiting_.empty()) return {};
    return std::unexpected(waiting_.at(next_).error());
  }

 private:
  Consumer consume_;
  std::mutex mutex_;
  std::map<std::size_t, Result<Batches>> waiting_;
  std::size_t next_ = 0;
};

/// Reads `segments` into `store`, several at a time, and passes their batches to `consume` in
/// order.
Result<void> read_each_segment(Source& source, std::span<const std::uint32_t> segments,
                               RowStore& store, const ReadOptions& options,
                               SegmentSequencer::Consumer consume) {
  std::uint64_t total_bytes = 0;
  for (const std::uint32_t segment : segments) total_bytes += source.segment_bytes()[segment];
  if (options.progress != nullptr) options.progress->add_work(total_bytes);

  // Read until a segment fails or the store is overfull. A task takes its segment from `started`
  // only after that check, so the segments that were read form a prefix without gaps.
  const bool is_whole_input = segments.size() == source.segment_bytes().size();
  SegmentSequencer sequencer(std::move(consume));
  std::atomic<std::size_t> started{0};
  std::atomic<bool> has_failed{false};
  parallel_for(segments.size(), options.threads, [&](std::size_t /*task*/) {
    if (has_failed || store.is_overfull()) return;
    const std::size_t i = started++;
    ReadOptions segment_options = options;
    segment_options.threads = count_threads_for_segment(source.segment_bytes()[segments[i]],
                                                        total_bytes, options.threads);

    Batches batches;
    const Result<void> done = read_segment_into_store(source, segments[i], store, segment_options,
                                                      is_whole_input, batches);
    if (!done) has_failed = true;
    sequencer.add(i, done ? Result<Batches>(std::move(batches)) : std::unexpected(done.error()));
  });
  return sequencer.status();
}

}  // namespace

Result<std::vector<Batches>> read_segments(Source& source, std::span<const std::uint32_t> segments,
                                           RowStore& store, const ReadOptions& options) {
  std::vector<Batches> batches;
  const auto append = [&](Batches segment) { batches.push_back(std::move(segment)); };
  const Result<void> done = read_each_segment(source, segments, store, options, append);
  if (!done) return std::unexpected(done.error());

  for (Batches& segment : batches) store.complete_spill(segment);
  return batches;
}

Result<Batches> read_all_rows(Source& source, const std::string& name, const RowStore& store,
                              const ReadOptions& options) {
  std::vector<std::uint32_t> all_segments(source.segment_bytes().size());
  std::iota(all_segments.begin(), all_segments.end(), 0U);

  // A source may find that it has guessed wrongly, for example the type of a column. It then
  // corrects the guess, and all rows are read again with a fresh memory budget.
  while (true) {
    begin_stage(options.progress, JobStage::kLoading);
    if (options.progress != nullptr) options.progress->set_previews(source.findings().summary);
    RowStore attempt_store = store.share(/*fraction=*/1);

    // Join the segments as they arrive. With many small files, a second list of batches is large.
    Batches batches;
    batches.reserve(all_segments.size());
    const auto append = [&](Batches segment) {
      std::ranges::move(segment, std::back_inserter(batches));
    };
    const auto done = read_each_segment(source, all_segments, attempt_store, options, append);
    if (!done) return std::unexpected(done.error());
    attempt_store.complete_spill(batches);
    if (batches.empty()) return std::unexpected(source.no_rows_error(name));

    const Result<bool> is_confirmed = source.confirm();
    if (!is_confirmed) return std::unexpected(is_confirmed.error());
    if (*is_confirmed) return batches;
  }
}

// Passes all rows of `source` to `sink`, without keeping them. Returns false if the source then
// finds that it has guessed wrongly, for example the type of a column, and must be read again.
Result<bool> stream_rows(Source& source, const std::string& name, const ReadOptions& options,
                         const BatchSink& sink) {
  const std::vector<std::uint64_t>& sizes = source.segment_bytes();
  if (options.progress != nullptr) {
    options.progress->add_work(std::reduce(sizes.begin(), sizes.end()));
  }

  std::atomic<bool> has_rows{false};
  const auto forward_batch = [&](RowBatch batch, const OrderedTicket& ticket) -> Result<void> {
    // Skip empty batches, unless they come from a table that is read for prediction, which is
    // allowed to have no rows.
    if (batch.row_count() == 0 && !batch.may_be_empty) return {};
    has_rows = true;
    if (options.progress != nullptr) options.progress->add_rows(batch.row_count());
    return sink(std::move(batch), ticket);
  };

  for (std::size_t segment = 0; segment < sizes.size(); ++segment) {
    if (const auto done = source.read(segment, options, forward_batch); !done) {
      return std::unexpected(done.error());
    }
  }

  if (!has_rows) return std::unexpected(source.no_rows_error(name));
  return source.confirm();
}

}  // namespace hogwild::sgd
