#include "sgd/data/training/training_set_builder.hpp"

#include <sys/mman.h>

#include <algorithm>
#include <atomic>
#include <cmath>
#include <expected>
#include <functional>
#include <limits>
#include <span>
#include <utility>
#include <vector>

#include "sgd/base/array.hpp"
#include "sgd/base/parallel.hpp"

namespace hogwild::sgd {
namespace {

constexpr std::size_t kPrefetchDistance = FeatureIndex::kPrefetchDistance;

/// Accumulates the sum of squares of each feature. The sums are fixed-point integers, so they do
/// not depend on the order of the additions. Each thread adds to its own lane.
class SquareSums {
 public:
  /// REQUIRES: no row has a norm above `max_norm`.
  SquareSums(std::uint64_t rows, double max_norm, std::size_t lanes, std::size_t expected_indices)
      : sums_(lanes) {
    for (Lane& lane : sums_) lane.reserve(expected_indices);
    // Choose the finest resolution at which no sum can exceed 2^62.
    int exponent = 0;
    std::frexp(static_cast<double>(rows) * max_norm * max_norm, &exponent);
    units_ = std::ldexp(1.0, 61 - exponent);
  }

  /// Adds the rounded squares of `values` to `lane`. REQUIRES: all indices are below `index_count`.
  void add(std::size_t lane, std::span<const std::uint32_t> indices, const float* values,
           std::size_t index_count) {
    sums_[lane].resize(index_count, 0);
    std::uint64_t* const sums = sums_[lane].data();
    const double units = units_;
    for (std::size_t i = 0; i < indices.size(); ++i) {
      if (i + kPrefetchDistance < indices.size())
        __builtin_prefetch(sums + indices[i + kPrefetchDistance], 1);
      const auto value = static_cast<double>(values[i]);
      sums[indices[i]] +=
          static_cast<std::uint64_t>(static_cast<std::int64_t>(value * value * units + 0.5));
    }
  }
  /// Returns each feature's sum over all lanes, divided by `rows`.
  [[nodiscard]] std::vector<double> means(std::uint32_t index_count, std::uint64_t rows,
                                          unsigned threads) const {
    constexpr std::size_t kStep = std::size_t{1} << 16U;
    std::vector<double> means(index_count);
    parallel_for_ranges(index_count, kStep, threads, [&](std::size_t first, std::size_t last) {
      for (std::size_t index = first; index < last; ++index) {
        std::uint64_t sum = 0;
        for (const auto& lane : sums_) sum += index < lane.size() ? lane[index] : 0;
        means[index] = static_cast<double>(sum) / units_ / static_cast<double>(rows);
      }
    });
    return means;
  }

 private:
  /// The sums of one thread. It grows as new feature indices are assigned.
  using Lane = std::vector<std::uint64_t, HugePageAllocator<std::uint64_t>>;

  double units_ = 1.0;
  std::vector<Lane> sums_;
};

/// Multiplies `values` by the power of two `factor`. Returns false if any value loses digits.
bool scale_exactly(std::span<float> values, float factor) {
  std::uint32_t inexact = 0;
  for (float& value : values) {
    inexact |= value * factor / factor != value ? 1U : 0U;
    value *= factor;
  }
  return inexact == 0;
}

/// Returns the factor 1 if no row norm exceeds 1.001. Otherwise returns the power of two, at most
/// 1, that brings the median norm of the non-empty rows into [0.5005, 1.001).
RowScale find_scale(const RowBuckets& buckets) {
  RowScale scale;
  for (const RowBucket& bucket : buckets.all())
    scale.max_norm = std::max(scale.max_norm, bucket.max_norm);
  if (scale.max_norm <= kUnitRowNorm) return scale;
  std::vector<float> norms;
  norms.reserve(buckets.row_count());
  for (const RowBucket& bucket : buckets.all()) {
    for (const RowBucket::Row& row : bucket.row.span()) {
      if (row.norm > 0.0F) norms.push_back(row.norm);
    }
  }
  const auto median = norms.begin() + std::ssize(norms) / 2;
  std::ranges::nth_element(norms, median);
  scale.median_norm = *median;
  scale.factor = std::min(1.0F, std::ldexp(0.5F, -std::ilogb(scale.median_norm / kUnitRowNorm)));
  return scale;
}

FeatureIndex::Builder make_index_builder(const RowBuckets& buckets, std::uint32_t feature_count,
                                         unsigned threads) {
  const std::uint64_t rows = buckets.row_count();
  // Keys are uniformly distributed, so about kSampleRows rows have a key up to last_key.
  constexpr auto kLastKey = std::numeric_limits<std::uint64_t>::max();
  const std::uint64_t last_key =
      rows <= FeatureIndex::kSampleRows ? kLastKey : kLastKey / rows * FeatureIndex::kSampleRows;
  std::vector<FeatureIndex::Features> sample;
  std::vector<FeatureIndex::Features> all;
  for (const RowBucket& bucket : buckets.all()) {
    const bool has_sampled_rows = all.size() <= buckets.find_bucket(last_key);
    FeatureIndex::Features remaining = all.emplace_back(bucket.feature.span());
    if (!has_sampled_rows) continue;
    for (const RowBucket::Row& row : bucket.row.span()) {
      if (row_key(row.index) <= last_key) sample.push_back(remaining.first(row.entries));
      remaining = remaining.subspan(row.entries);
    }
  }
  return {sample, all, feature_count, threads};
}

/// Returns the mean square of each column of the dense `rows`. Fixed ranges of rows are added in a
/// fixed order, so the result does not depend on `threads`.
std::vector<double> compute_dense_mean_squares(const RowMatrix& rows, unsigned threads) {
  constexpr std::size_t kStep = 2048;
  std::vector<double> means(rows.dense_columns());
  const auto add = [&](std::size_t first, std::size_t last, OrderedTicket& ticket) {
    std::vector<double> sums(means.size());
    for (std::size_t row = first; row < last; ++row) {
      const float* const values = rows.values(row).data();
      for (std::size_t j = 0; j < sums.size(); ++j) {
        sums[j] += static_cast<double>(values[j]) * static_cast<double>(values[j]);
      }
    }
    if (ticket.wait()) std::ranges::transform(means, sums, means.begin(), std::plus());
    return Result<void>();
  };
  parallel_for_ranges_ordered(rows.row_count(), kStep, threads, add).value();
  for (double& mean : means) mean /= static_cast<double>(rows.row_count());
  return means;
}

/// Moves the rows from their buckets into one shuffled and scaled matrix. Its two entry points also
/// set the feature index and the mean squares of the TrainingSet.
class RowArranger {
 public:
  /// `set` must have its scale and its feature count. See TrainingSetBuilder::finish() for the
  /// rest.
  RowArranger(RowBuckets& buckets, TrainingSet& set, const SpillPolicy& spill,
              std::optional<int> file, LoadProgress* progress)
      : buckets_(buckets), set_(set), spill_(spill), file_(file), progress_(progress) {}

  /// Returns the rows in the sparse layout. REQUIRES: the buckets hold sparse rows.
  RowMatrix arrange_sparse(unsigned threads) {
    const std::uint64_t entries = buckets_.nonzero_count();
    FeatureIndex::Builder index_builder = make_index_builder(buckets_, set_.feature_count, threads);
    allocate({buckets_.row_count(), entries});
    // Limit the number of threads, so that their sums of squares together are no larger than the
    // rows.
    const unsigned lanes = limit_threads(
        std::min<std::uint64_t>(threads, 2 * entries / (index_builder.expected_size() + 1)));
    SquareSums squares(buckets_.row_count(),
                       set_.scale.max_norm * static_cast<double>(set_.scale.factor), lanes,
                       index_builder.expected_size());
    for_each_bucket(lanes, [&](RowBucket& bucket, RowBucket* finished, OrderedTicket& ticket) {
      const std::size_t size = bucket.value.size();
      const std::span features = rows_.all_features().subspan(bucket.first_entry, size);
      const std::span values = rows_.all_values().subspan(bucket.first_entry, size);
      if (finished != nullptr) {
        reuse_pages(finished->feature, std::as_writable_bytes(features));
        reuse_pages(finished->value, std::as_writable_bytes(values));
      }
      copy_sparse(bucket);
      scale(values);
      if (const auto index_count = index_builder.assign_indices(features, ticket)) {
        squares.add(ticket.thread(), features, values.data(), *index_count);
      }
    });
    set_.feature_index = std::move(index_builder).finish();
    set_.mean_square = squares.means(set_.feature_index.size(), buckets_.row_count(), threads);
    return std::move(rows_);
  }

  /// Returns the rows in the dense layout. `columns` are the features that occur, ascending.
  RowMatrix arrange_dense(std::span<const std::uint32_t> columns, unsigned threads) {
    set_.feature_index = FeatureIndex::from_features(columns);
    allocate({buckets_.row_count(), buckets_.nonzero_count(),
              make_consecutive_features(columns.size()).span()});
    const auto arrange = [&](RowBucket& bucket, RowBucket* finished, OrderedTicket& /*ticket*/) {
      const auto [first, size] = rows_.entry_range(bucket.first_row, bucket.row.size());
      if (finished != nullptr) {
        finished->feature.clear();
        reuse_pages(finished->value,
                    std::as_writable_bytes(rows_.all_values().subspan(first, size)));
      }
      copy_dense(bucket);
    };
    for_each_bucket(limit_threads(threads), arrange);
    set_.mean_square = compute_dense_mean_squares(rows_, threads);
    return std::move(rows_);
  }

  /// Returns the position in the source of each arranged row.
  [[nodiscard]] std::span<const std::size_t> source_rows() const { return source_.span(); }
  /// Returns false if scaling has cost any value digits.
  [[nodiscard]] bool is_exact() const { return is_exact_; }

 private:
  void allocate(const RowShape& shape) {
    const std::uint64_t bytes = std::max(shape.byte_count(), buckets_.byte_count());
    rows_ = file_ ? allocate_rows_in_file(*file_, shape)
                  : allocate_rows(shape, spill_.factory_if_too_large(bytes));
    // The arrays will receive the buckets' pages, which are not huge pages.
    advise_pages(std::as_bytes(rows_.all_features()), MADV_NOHUGEPAGE);
    advise_pages(std::as_bytes(rows_.all_values()), MADV_NOHUGEPAGE);
  }

  /// Returns how many of `threads` threads may run, so that the buckets in progress fit in memory.
  [[nodiscard]] unsigned limit_threads(std::uint64_t threads) const {
    const std::uint64_t bucket_bytes = buckets_.byte_count() / buckets_.all().size() + 1;
    return static_cast<unsigned>(
        std::max<std::uint64_t>(1, std::min(threads, spill_.memory_bytes / bucket_bytes / 2)));
  }

  /// Calls arrange(bucket, finished, ticket) for each bucket in parallel, and then frees all.
  /// `finished` is the bucket that the same thread arranged before, or null.
  template <class Arrange>
  void for_each_bucket(unsigned threads, const Arrange& arrange) {
    std::vector<RowBucket*> finished(threads);
    const auto work = [&](std::size_t i, std::size_t /*last*/, OrderedTicket& ticket) {
      RowBucket& bucket = buckets_.all()[i];
      arrange(bucket, std::exchange(finished[ticket.thread()], &bucket), ticket);
      if (progress_ != nullptr) progress_->laid_out_rows += bucket.row.size();
      bucket.row.clear();
      return Result<void>();
    };
    parallel_for_ranges_ordered(buckets_.all().size(), 1, threads, work).value();
    for (RowBucket& bucket : buckets_.all()) {
      for (SpillBuffer* buffer : bucket.buffers()) buffer->clear();
    }
    if (progress_ != nullptr) progress_->laid_out_rows = 0;  // reset for the next data set
  }

  void reuse_pages(SpillBuffer& buffer, std::span<std::byte> destination) const {
    // Files cannot adopt pages.
    buffer.donate_pages(destination.first(rows_.owns_memory() ? destination.size() : 0));
  }

  void scale(std::span<float> values) {
    if (set_.scale.factor != 1.0F && !scale_exactly(values, set_.scale.factor)) is_exact_ = false;
  }

  void copy_sparse(RowBucket& bucket) {
    const std::vector<RowBucket::KeyedRow> keyed = bucket.load_in_key_order();
    const std::uint32_t* const features = bucket.feature.span().data();
    const float* const values = bucket.value.span().data();
    for (std::uint64_t i = 0, entry = bucket.first_entry; i < keyed.size(); ++i) {
      // Prefetch, because the shuffled rows are scattered over the bucket.
      const RowBucket::KeyedRow& upcoming = keyed[std::min<std::size_t>(i + 6, keyed.size() - 1)];
      for (std::size_t at = upcoming.first; at < upcoming.first + upcoming.entries;
           at += 64 / sizeof(float)) {
        __builtin_prefetch(features + at);
        __builtin_prefetch(values + at);
      }
      // std::ranges::copy would be slower: GCC 12 copies spans element by element.
      std::copy_n(features + keyed[i].first, keyed[i].entries, rows_.all_features().data() + entry);
      std::copy_n(values + keyed[i].first, keyed[i].entries, rows_.all_values().data() + entry);
      entry += keyed[i].entries;
      rows_.starts()[bucket.first_row + i + 1] = entry;
      source_[bucket.first_row + i] = keyed[i].index;
    }
  }

  void copy_dense(RowBucket& bucket) {
    const std::span<const std::uint32_t> dense_features = buckets_.dense_features();
    const std::vector<RowBucket::KeyedRow> shuffled = bucket.load_in_key_order();
    for (std::uint64_t row = bucket.first_row; const RowBucket::KeyedRow& keyed : shuffled) {
      const float* const values = bucket.value.span().data() + keyed.first;
      // Prefetch, because the shuffled rows are scattered over the bucket.
      const std::size_t upcoming = std::min(row - bucket.first_row + 6, shuffled.size() - 1);
      __builtin_prefetch(bucket.value.span().data() + shuffled[upcoming].first);
      const std::span<float> target = rows_.mutable_values(row);
      if (dense_features.size() == target.size()) {
        std::copy_n(values, target.size(), target.data());
      } else {
        const std::uint32_t* const features = dense_features.empty()
                                                  ? bucket.feature.span().data() + keyed.first
                                                  : dense_features.data();
        std::ranges::fill(target, 0.0F);
        for (std::size_t i = 0; i < keyed.entries; ++i) {
          const std::uint32_t index = set_.feature_index.to_index(features[i]);
          if (index != FeatureIndex::kNoIndex) target[index] = values[i];
        }
      }
      scale(target);
      source_[row++] = keyed.index;
    }
  }

  // Fixed after construction.
  RowBuckets& buckets_;
  TrainingSet& set_;
  const SpillPolicy& spill_;
  std::optional<int> file_;
  LoadProgress* progress_;
  // Each thread writes the rows of its own bucket.
  RowMatrix rows_;
  /// Uninitialized, so that it takes memory only as the buckets give theirs up.
  Array<std::size_t> source_{buckets_.row_count()};
  std::atomic<bool> is_exact_{true};
};

}  // namespace

TrainingSetBuilder::TrainingSetBuilder(std::optional<LabelKind> kind, SpillPolicy spill,
                                       bool hashes_rows)
    : kind_(kind), spill_(std::move(spill)), metadata_(hashes_rows), buckets_(spill_) {}

void TrainingSetBuilder::take(Dataset batch, std::uint64_t first_row) {
  metadata_.add(batch, first_row);
  buckets_.add(batch.rows, first_row);
}

Result<TrainingSet> TrainingSetBuilder::finish(std::string name, unsigned threads,
                                               std::optional<int> file, LoadProgress* progress) && {
  Dataset metadata = std::move(metadata_).finish(std::move(name));
  auto labels = infer_label_encoding(metadata, kind_);
  if (!labels) return std::unexpected(labels.error());
  const auto file_labels = encode_labels(metadata, *labels);
  if (!file_labels) return std::unexpected(file_labels.error());
  // The memory peaks from here on, and file_labels has both of these.
  metadata.label = std::vector<double>();
  metadata.weight = std::vector<float>();
  buckets_.seal();
  if (buckets_.nonzero_count() == 0) {
    return std::unexpected(DataError{.file = metadata.name,
                                     .reason = "no row has a feature; expected some to learn from",
                                     .cause = DataError::Cause::kNoFeatures});
  }
  TrainingSet set{.labels = std::move(*labels),
                  .scale = find_scale(buckets_),
                  .fingerprint = metadata.fingerprint,
                  .feature_count = metadata.feature_count,
                  .array_columns = metadata.array_columns};
  const std::vector<std::uint32_t> dense_columns = buckets_.find_dense_columns(threads);
  if (dense_columns.empty()) buckets_.make_sparse(threads);
  RowArranger arranger(buckets_, set, spill_, file, progress);
  RowMatrix rows = dense_columns.empty() ? arranger.arrange_sparse(threads)
                                         : arranger.arrange_dense(dense_columns, threads);
  const auto valid = validate_model_size(set.feature_index.size(), set.labels.output_count());
  if (!valid) return file_error(metadata.name, valid.error());
  set.scale.is_exact = arranger.is_exact();
  set.rows = TrainingRows(std::move(rows), file_labels->select_rows(arranger.source_rows()),
                          set.feature_index.size());
  return set;
}

}  // namespace hogwild::sgd
