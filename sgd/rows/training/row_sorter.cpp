#include "sgd/rows/training/row_sorter.hpp"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstring>
#include <numeric>
#include <utility>

#include "sgd/base/parallel.hpp"

namespace hogwild::sgd {
namespace {

/// The rows of about one stripe exist twice, and each stripe has a partly filled block.
constexpr std::size_t kMaxStripes = 12;
constexpr std::size_t kMinBucketsPerStripe = 12;

constexpr std::size_t kWordsPerCacheLine = 16;

/// Starts to load `words` into the CPU cache. Unless it is inlined, GCC may remove a function that
/// only prefetches.
[[gnu::always_inline]] inline void prefetch_words(std::span<const std::uint32_t> words) {
  for (std::size_t i = 0; i < words.size(); i += kWordsPerCacheLine) __builtin_prefetch(&words[i]);
}

/// The first words of a record; see RecordFormat.
struct RecordHead {
  std::uint64_t key;
  std::uint32_t entries;
  std::uint32_t label;  ///< The bits of the target, or the number of positives.

  [[nodiscard]] static RecordHead read(const std::uint32_t* record) {
    RecordHead head{};
    std::memcpy(&head, record, sizeof head);  // The key may be unaligned.
    return head;
  }
  [[nodiscard]] RowExtent measure(const RecordFormat& format) const {
    return {.rows = 1, .entries = entries, .positives = format.has_positives ? label : 0};
  }
};
static_assert(sizeof(RecordHead) == RecordFormat::kHeadWords * sizeof(std::uint32_t));

/// Fills the arrays of the sorted rows from records. Threads may write different rows concurrently.
class SortedRowsWriter {
 public:
  /// Allocates the arrays for the `total` rows in one block of `store`.
  SortedRowsWriter(const RecordFormat& format, const RowExtent& total, RowStore& store)
      : format_(format) {
    std::size_t bytes = 0;
    for_each_array({}, total, [&]<class T>(Array<T>&, std::size_t, std::size_t count) {
      bytes += StoredBlock::measure<T>(count);
    });
    block_ = store.allocate(bytes, BlockKind::kEncoded);
    for_each_array({}, total, [&]<class T>(Array<T>& array, std::size_t, std::size_t count) {
      array = block_->take<T>(count);
    });

    reserve({}, {});
    if (format_.dense_columns == 0) starts_[0] = 0;
    if (format_.has_positives) labels_.starts[0] = 0;
  }

  /// Prepares the rows of the `size` at `start` for write().
  void reserve(const RowExtent& start, const RowExtent& size) {
    for_each_array(start, size, [this](const auto& array, std::size_t first, std::size_t count) {
      block_->reserve(std::as_bytes(array.span().subspan(first, count)));
    });
    std::fill_n(hash_cache_.data() + start.rows, size.rows, 0);
  }

  /// Writes the row of `record` to the position `at`, and returns the size of that row.
  RowExtent write(const std::uint32_t* record, const RowExtent& at) {
    const RecordHead head = RecordHead::read(record);
    const std::uint32_t* word = record + RecordFormat::kHeadWords;
    if (format_.has_weights) labels_.sample_weights[at.rows] = std::bit_cast<float>(*word++);
    if (format_.has_groups) labels_.groups[at.rows] = *word++;

    if (format_.has_positives) {
      std::copy_n(word, head.label, labels_.positives.data() + at.positives);
      labels_.starts[at.rows + 1] = at.positives + head.label;
      word += head.label;
    } else {
      labels_.targets[at.rows] = std::bit_cast<float>(head.label);
    }

    if (format_.dense_columns == 0) {
      std::copy_n(word, head.entries, features_.data() + at.entries);
      starts_[at.rows + 1] = at.entries + head.entries;
      word += head.entries;
    }
    std::memcpy(values_.data() + at.entries, word, head.entries * sizeof(float));
    return head.measure(format_);
  }

  [[nodiscard]] SortedRows finish() && {
    const std::size_t entries = values_.size();
    return {.matrix = format_.dense_columns > 0
                          ? RowMatrix::dense(format_.dense_columns, std::move(values_), entries)
                          : RowMatrix(std::move(starts_), std::move(features_), std::move(values_)),
            .labels = std::move(labels_),
            .hash_cache = std::move(hash_cache_)};
  }

 private:
  /// Calls visit(array, first, count) for each array of the format, with the elements that belong
  /// to the rows of the `size` at `start`.
  void for_each_array(const RowExtent& start, const RowExtent& size, const auto& visit) {
    visit(values_, start.entries, size.entries);
    if (format_.dense_columns == 0) {
      visit(features_, start.entries, size.entries);
      visit(starts_, start.rows, size.rows + 1);
    }

    if (format_.has_positives) {
      visit(labels_.positives, start.positives, size.positives);
      visit(labels_.starts, start.rows, size.rows + 1);
    } else {
      visit(labels_.targets, start.rows, size.rows);
    }
    if (format_.has_weights) visit(labels_.sample_weights, start.rows, size.rows);
    if (format_.has_groups) visit(labels_.groups, start.rows, size.rows);
    visit(hash_cache_, start.rows, size.rows);
  }

  const RecordFormat format_;
  std::shared_ptr<StoredBlock> block_;
  Array<float> values_;
  Array<std::uint32_t> features_;
  Array<std::uint64_t> starts_;
  LabelArrays labels_;
  Array<std::uint8_t> hash_cache_;
};

}  // namespace

SortPlan plan_sort(std::uint64_t total_bytes, std::uint64_t memory_bytes, unsigned threads) {
  // Each run has a slice of piece² / total bytes for each bucket. A disk reads smaller slices
  // slowly, whereas in memory, small pieces make better use of the CPU cache and of many threads.
  constexpr double kDiskSliceBytes = 64 << 10;
  constexpr double kMemorySliceBytes = 8 << 10;
  const double slice_bytes = total_bytes > memory_bytes ? kDiskSliceBytes : kMemorySliceBytes;
  const auto wanted_bytes =
      static_cast<std::uint64_t>(std::sqrt(slice_bytes * static_cast<double>(total_bytes)));

  // A thread holds its input, its output and their keys or indices, and the kernel needs room to
  // write. At least two threads should fit.
  constexpr std::uint64_t kPiecesPerThread = 4;
  constexpr std::uint64_t kMinPieceBytes = 512 << 10;
  const std::uint64_t piece_bytes =
      std::max(kMinPieceBytes, std::min(wanted_bytes, memory_bytes / kPiecesPerThread / 2));
  const std::uint64_t max_threads = memory_bytes / kPiecesPerThread / piece_bytes;
  return {piece_bytes, static_cast<unsigned>(std::clamp<std::uint64_t>(max_threads, 1, threads))};
}

// ── Writing runs ──

void RowSorter::RunWriter::count(std::uint64_t key, std::size_t entries, const RowLabels& labels,
                                 std::size_t row) {
  const std::size_t positives = sorter_.format_.has_positives ? labels.positives(row).size() : 0;
  sizes_[sorter_.find_bucket(key)] += {.rows = 1, .entries = entries, .positives = positives};
}

void RowSorter::RunWriter::allocate() {
  const std::span offsets =
      sorter_.offsets_.span().subspan(run_ * (sizes_.size() + 1), sizes_.size() + 1);
  offsets[0] = 0;
  for (std::size_t bucket = 0; bucket < sizes_.size(); ++bucket) {
    offsets[bucket + 1] = offsets[bucket] + sorter_.format_.count_words(sizes_[bucket]);
  }

  const std::lock_guard lock(sorter_.mutex_);
  std::size_t first = 0;
  for (Stripe& stripe : sorter_.stripes_) {
    const std::size_t last = std::min(first + sorter_.buckets_per_stripe_, sizes_.size());
    stripe.parts[run_] = sorter_.allocate_part(stripe, offsets[last] - offsets[first]);
    first = last;
  }

  for (std::size_t bucket = 0; bucket < sizes_.size(); ++bucket) {
    cursors_.push_back(sorter_.find_records(run_, bucket).data());
    sorter_.bucket_sizes_[bucket] += sizes_[bucket];
  }
}

/// Returns room for `words` words in `stripe`. REQUIRES: `mutex_` is locked.
RowSorter::StripePart RowSorter::allocate_part(Stripe& stripe, std::size_t words) {
  const std::size_t bytes = StoredBlock::measure<std::uint32_t>(words);
  if (bytes == 0) return {};

  // A block's disk space is allocated up front, so a block holds only a fraction of a large stripe.
  if (bytes > stripe.free_bytes) {
    constexpr std::uint64_t kUsualBlockBytes = 10 << 20;
    const std::uint64_t wanted_bytes = std::max(kUsualBlockBytes, stripe.expected_bytes / 32);
    const std::size_t block_bytes =
        std::max<std::size_t>(bytes, std::min(wanted_bytes, stripe.expected_bytes));
    stripe.last_block = scratch_.allocate(block_bytes, BlockKind::kScratch);
    stripe.free_bytes = block_bytes;
  }

  stripe.free_bytes -= bytes;
  stripe.expected_bytes -= std::min<std::uint64_t>(bytes, stripe.expected_bytes);
  return {stripe.last_block, stripe.last_block->take<std::uint32_t>(words).data()};
}

RowSorter::RunWriter::Entries RowSorter::RunWriter::add(std::uint64_t key, std::size_t entries,
                                                        const RowLabels& labels, std::size_t row) {
  const RecordFormat& format = sorter_.format_;
  const auto positives =
      format.has_positives ? labels.positives(row) : std::span<const std::uint32_t>();
  const RecordHead head{.key = key,
                        .entries = static_cast<std::uint32_t>(entries),
                        .label = format.has_positives
                                     ? static_cast<std::uint32_t>(positives.size())
                                     : std::bit_cast<std::uint32_t>(labels.target(row))};

  std::uint32_t*& cursor = cursors_[sorter_.find_bucket(key)];
  std::memcpy(cursor, &head, sizeof head);
  std::uint32_t* word = cursor + RecordFormat::kHeadWords;
  if (format.has_weights) {
    *word++ = std::bit_cast<std::uint32_t>(labels.weights().empty() ? 1.0F : labels.weights()[row]);
  }
  if (format.has_groups) *word++ = labels.groups().empty() ? 0 : labels.groups()[row];
  for (const std::uint32_t output : positives) *word++ = output;

  // The hardware prefetcher cannot track this many buckets, so prefetch the place of the bucket's
  // next record, which is probably about as long as this record.
  constexpr std::size_t kMaxPrefetchedWords = 16 * kWordsPerCacheLine;
  std::uint32_t* const values = format.dense_columns > 0 ? word : word + entries;
  const auto record_words = static_cast<std::size_t>(values + entries - cursor);
  cursor = values + entries;
  for (std::size_t i = 0; i < std::min(record_words, kMaxPrefetchedWords);
       i += kWordsPerCacheLine) {
    __builtin_prefetch(cursor + kWordsPerCacheLine + i, 1);
  }
  return {.indices = word, .values = {reinterpret_cast<float*>(values), entries}};
}

// ── Sorting buckets ──

RowSorter::RowSorter(const RecordFormat& format, std::size_t run_count, std::size_t bucket_count,
                     std::uint64_t expected_bytes, RowStore& scratch)
    : format_(format),
      bucket_count_(bucket_count),
      buckets_per_stripe_(std::max(kMinBucketsPerStripe, 1 + bucket_count / kMaxStripes)),
      scratch_(scratch),
      offsets_(scratch.allocate_array<std::uint64_t>(run_count * (bucket_count + 1),
                                                     BlockKind::kRowIndex)),
      bucket_sizes_(bucket_count) {
  for (std::size_t first = 0; first < bucket_count; first += buckets_per_stripe_) {
    const std::size_t buckets = std::min(buckets_per_stripe_, bucket_count - first);
    stripes_.push_back({.parts = std::vector<StripePart>(run_count),
                        .expected_bytes = expected_bytes / bucket_count * buckets});
  }
}

/// Returns the words that `run` has for `bucket`.
std::span<std::uint32_t> RowSorter::find_records(std::size_t run, std::size_t bucket) const {
  const std::size_t stripe = bucket / buckets_per_stripe_;
  const std::uint64_t* const offsets = offsets_.data() + run * (bucket_count_ + 1);
  const std::uint64_t offset = offsets[bucket] - offsets[stripe * buckets_per_stripe_];
  return {stripes_[stripe].parts[run].words + offset, offsets[bucket + 1] - offsets[bucket]};
}

/// Returns the records of `bucket` from all runs, by ascending key.
std::vector<RowSorter::KeyedRecord> RowSorter::sort_bucket(std::size_t bucket) const {
  const std::vector<StripePart>& parts = stripes_[bucket / buckets_per_stripe_].parts;
  for (std::size_t run = 0; run < parts.size(); ++run) {
    if (parts[run].block) parts[run].block->prefetch(std::as_bytes(find_records(run, bucket)));
  }

  const auto for_each_record = [&](std::size_t run, const auto& visit) {
    for (std::span rest = find_records(run, bucket); !rest.empty();) {
      const RecordHead head = RecordHead::read(rest.data());
      visit(KeyedRecord{head.key, rest.data()});
      rest = rest.subspan(format_.count_words(head.measure(format_)));
    }
  };

  // The keys are uniform, so a counting sort into one bin per record leaves few out of order. The
  // fraction that find_bucket() discards is the position of a key within its bucket.
  std::vector<KeyedRecord> records(bucket_sizes_[bucket].rows);
  const auto find_bin = [bins = records.size(), buckets = bucket_count_](std::uint64_t key) {
    return static_cast<std::uint32_t>((key >> 32U) * buckets) * bins >> 32U;
  };
  std::vector<std::uint32_t> starts(records.size() + 1);
  for (std::size_t run = 0; run < parts.size(); ++run) {
    if (run + 1 < parts.size()) prefetch_words(find_records(run + 1, bucket));
    for_each_record(run, [&](KeyedRecord record) { ++starts[find_bin(record.key) + 1]; });
  }
  std::partial_sum(starts.begin(), starts.end(), starts.begin());
  for (std::size_t run = 0; run < parts.size(); ++run) {
    for_each_record(run,
                    [&](KeyedRecord record) { records[starts[find_bin(record.key)]++] = record; });
  }

  // An insertion sort orders the records within each bin.
  for (std::size_t i = 1; i < records.size(); ++i) {
    const KeyedRecord record = records[i];
    std::size_t to = i;
    for (; to > 0 && records[to - 1].key > record.key; --to) records[to] = records[to - 1];
    records[to] = record;
  }
  return records;
}

SortedRows RowSorter::finish(RowStore& store, unsigned threads, ProgressMeter* progress) && {
  std::vector<RowExtent> starts;
  RowExtent total;
  for (const RowExtent& size : bucket_sizes_) {
    starts.push_back(total);
    total += size;
  }
  SortedRowsWriter writer(format_, total, store);

  std::vector<std::atomic<std::size_t>> written_buckets(stripes_.size());
  parallel_for(bucket_count_, threads, [&](std::size_t bucket) {
    constexpr std::size_t kPrefetchedRecords = 8;
    const std::vector<KeyedRecord> records = sort_bucket(bucket);
    RowExtent at = starts[bucket];
    writer.reserve(at, bucket_sizes_[bucket]);
    for (std::size_t i = 0; i < records.size(); ++i) {
      __builtin_prefetch(records[std::min(i + kPrefetchedRecords, records.size() - 1)].words);
      at += writer.write(records[i].words, at);
    }
    advance_stage(progress, records.size());

    const std::size_t stripe = bucket / buckets_per_stripe_;
    if (++written_buckets[stripe] == buckets_per_stripe_) stripes_[stripe] = {};
  });

  stripes_.clear();
  return std::move(writer).finish();
}

}  // namespace hogwild::sgd
