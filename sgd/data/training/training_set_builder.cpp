#include "sgd/data/training/training_set_builder.hpp"

#include <sys/mman.h>

#include <algorithm>
#include <bit>
#include <cmath>
#include <expected>
#include <limits>
#include <span>
#include <utility>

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

/// Returns log2 of the number of buckets. There are 64, or up to 256 if that is needed to keep a
/// bucket well below the memory limit.
unsigned bucket_bits(const SpillPolicy& spill) {
  const std::uint64_t wanted =
      4 * (spill.expected_bytes / std::max<std::uint64_t>(spill.memory_bytes, 1));
  const std::uint64_t max_buckets = spill.memory_bytes >> 20U;  // each bucket takes a few pages
  return static_cast<unsigned>(
      std::bit_width(std::clamp<std::uint64_t>(std::min(wanted, max_buckets), 64, 256)) - 1);
}

}  // namespace

void TrainingSetBuilder::Bucket::copy_shuffled(RowMatrix& rows, std::span<std::size_t> source) {
  struct Keyed {
    std::uint64_t key;
    std::uint64_t index;
    std::uint64_t first;  ///< offset of the row's entries in the bucket
    std::uint64_t entries;
  };
  for (SpillBuffer* buffer : buffers()) buffer->load_into_memory();
  std::vector<Keyed> keyed;
  keyed.reserve(row.size());
  for (std::uint64_t first = 0; const auto& [index, norm, entries] : row.span()) {
    keyed.push_back({row_key(index), index, std::exchange(first, first + entries), entries});
  }
  std::ranges::sort(keyed, {}, &Keyed::key);
  const std::uint32_t* const features = feature.span().data();
  const float* const values = value.span().data();
  for (std::uint64_t i = 0, entry = first_entry; i < keyed.size(); ++i) {
    // Prefetch, because the shuffled rows are scattered over the bucket.
    const Keyed& upcoming = keyed[std::min<std::size_t>(i + 6, keyed.size() - 1)];
    for (std::size_t at = upcoming.first; at < upcoming.first + upcoming.entries;
         at += 64 / sizeof(float)) {
      __builtin_prefetch(features + at);
      __builtin_prefetch(values + at);
    }
    // std::ranges::copy would be slower: GCC 12 copies spans element by element.
    std::copy_n(features + keyed[i].first, keyed[i].entries, rows.all_features().data() + entry);
    std::copy_n(values + keyed[i].first, keyed[i].entries, rows.all_values().data() + entry);
    entry += keyed[i].entries;
    rows.starts()[first_row + i + 1] = entry;
    source[first_row + i] = keyed[i].index;
  }
}

TrainingSetBuilder::TrainingSetBuilder(std::optional<LabelKind> kind, SpillPolicy spill)
    : kind_(kind),
      spill_(std::move(spill)),
      bucket_bits_(bucket_bits(spill_)),
      buckets_(std::size_t{1} << bucket_bits_) {}

void TrainingSetBuilder::take(Dataset batch, std::uint64_t first_row) {
  metadata_.add(batch, first_row);
  const auto bucket_index = [&](std::size_t row) {
    return row_key(first_row + row) >> (64U - bucket_bits_);
  };
  // Counting-sort the rows by bucket, so that each bucket is locked only once.
  std::vector<std::size_t> ends(buckets_.size() + 1);
  for (std::size_t row = 0; row < batch.row_count(); ++row) ++ends[bucket_index(row) + 1];
  for (std::size_t i = 0; i < buckets_.size(); ++i) ends[i + 1] += ends[i];
  std::vector<std::size_t> by_bucket(batch.row_count());
  for (std::size_t row = 0; row < batch.row_count(); ++row)
    by_bucket[ends[bucket_index(row)]++] = row;

  const RowMatrix& rows = batch.rows;
  const std::uint64_t taken = taken_bytes_ +=
      rows.nonzero_count() * (sizeof(std::uint32_t) + sizeof(float)) +
      rows.row_count() * sizeof(Bucket::Row);
  // Half of the memory holds the first buckets, and the other half buffers writes for the rest.
  const std::size_t resident = taken <= spill_.memory_bytes
                                   ? buckets_.size()
                                   : buckets_.size() * (spill_.memory_bytes / 2) / taken;
  const std::size_t spill_threshold =
      std::max(spill_.min_write_bytes, spill_.memory_bytes / (4 * buckets_.size()));
  std::size_t next = 0;
  for (std::size_t i = 0; i < buckets_.size(); ++i) {
    if (next == ends[i]) continue;
    Bucket& bucket = buckets_[i];
    const std::lock_guard lock(bucket.mutex);
    for (; next < ends[i]; ++next) {
      const std::size_t row = by_bucket[next];
      bucket.row.append({{{first_row + row, l2_norm(rows.values(row)), rows.values(row).size()}}});
      bucket.feature.append(rows.features(row));
      bucket.value.append(rows.values(row));
    }
    if (i < resident || bucket.feature.resident_bytes() < spill_threshold / 2) continue;
    for (SpillBuffer* buffer : bucket.buffers()) buffer->spill_to_file(spill_.create_file);
  }
}

/// Returns the factor 1 if no row norm exceeds 1.001. Otherwise returns the power of two, at most
/// 1, that brings the median norm of the non-empty rows into [0.5005, 1.001).
RowScale TrainingSetBuilder::find_scale() const {
  std::vector<double> norms;
  for (const Bucket& bucket : buckets_) {
    for (const Bucket::Row& row : bucket.row.span()) {
      if (row.norm > 0.0) norms.push_back(row.norm);
    }
  }
  RowScale scale{.max_norm = norms.empty() ? 0.0 : std::ranges::max(norms)};
  if (scale.max_norm <= kUnitRowNorm) return scale;
  const auto median = norms.begin() + std::ssize(norms) / 2;
  std::ranges::nth_element(norms, median);
  scale.median_norm = *median;
  scale.factor = std::min(1.0F, std::ldexp(0.5F, -std::ilogb(*median / kUnitRowNorm)));
  return scale;
}

FeatureIndex::Builder TrainingSetBuilder::make_index_builder(const Dataset& metadata,
                                                             unsigned threads) const {
  const std::uint64_t rows = metadata.label.size();
  // Keys are uniformly distributed, so about kSampleRows rows have a key up to last_key.
  constexpr auto kLastKey = std::numeric_limits<std::uint64_t>::max();
  const std::uint64_t last_key =
      rows <= FeatureIndex::kSampleRows ? kLastKey : kLastKey / rows * FeatureIndex::kSampleRows;
  std::vector<FeatureIndex::Features> sample;
  std::vector<FeatureIndex::Features> all;
  for (std::size_t i = 0; i < buckets_.size(); ++i) {
    FeatureIndex::Features remaining = all.emplace_back(buckets_[i].feature.span());
    if (i > last_key >> (64U - bucket_bits_)) continue;
    for (const Bucket::Row& row : buckets_[i].row.span()) {
      if (row_key(row.index) <= last_key) sample.push_back(remaining.first(row.entries));
      remaining = remaining.subspan(row.entries);
    }
  }
  return {sample, all, metadata.feature_count, threads};
}

Result<TrainingSet> TrainingSetBuilder::finish(std::string name, unsigned threads,
                                               std::optional<int> file, LoadProgress* progress) && {
  const Dataset metadata = std::move(metadata_).finish(std::move(name));
  auto labels = infer_label_encoding(metadata, kind_);
  if (!labels) return std::unexpected(labels.error());
  const auto file_labels = encode_labels(metadata, *labels);
  if (!file_labels) return std::unexpected(file_labels.error());
  std::uint64_t row_count = 0;
  std::uint64_t entries = 0;
  for (Bucket& bucket : buckets_) {
    for (SpillBuffer* buffer : bucket.buffers()) buffer->map_all();
    bucket.first_row = std::exchange(row_count, row_count + bucket.row.size());
    bucket.first_entry = std::exchange(entries, entries + bucket.feature.size());
  }
  if (entries == 0) {
    return std::unexpected(DataError{.file = metadata.name,
                                     .reason = "no row has a feature; expected some to learn from",
                                     .cause = DataError::Cause::kNoFeatures});
  }
  TrainingSet set{.labels = std::move(*labels),
                  .scale = find_scale(),
                  .fingerprint = metadata.fingerprint,
                  .feature_count = metadata.feature_count};
  FeatureIndex::Builder index_builder = make_index_builder(metadata, threads);
  RowMatrix rows =
      file ? allocate_rows_in_file(*file, row_count, entries)
           : allocate_rows(row_count, entries, spill_.factory_if_too_large(taken_bytes_));
  // The arrays will receive the buckets' pages, which are not huge pages.
  advise_pages(std::as_bytes(rows.all_features()), MADV_NOHUGEPAGE);
  advise_pages(std::as_bytes(rows.all_values()), MADV_NOHUGEPAGE);
  std::vector<std::size_t> source(row_count);

  // Limit the number of threads, so that their sums of squares together are no larger than the
  // rows, and the buckets in progress fit in memory.
  const std::uint64_t bucket_bytes = taken_bytes_ / buckets_.size() + 1;
  const auto lanes = static_cast<unsigned>(
      std::clamp<std::uint64_t>(std::min(2 * entries / (index_builder.expected_size() + 1),
                                         spill_.memory_bytes / bucket_bytes / 2),
                                1, threads));
  SquareSums squares(row_count, set.scale.max_norm * static_cast<double>(set.scale.factor), lanes,
                     index_builder.expected_size());
  std::atomic<bool> is_exact{true};
  std::vector<Bucket*> used(lanes);  // the bucket that each thread processed last
  const auto lay_out = [&](std::size_t i, std::size_t /*last*/,
                           OrderedTicket& ticket) -> Result<void> {
    Bucket& bucket = buckets_[i];
    const std::span features =
        rows.all_features().subspan(bucket.first_entry, bucket.feature.size());
    const std::span values = rows.all_values().subspan(bucket.first_entry, bucket.value.size());
    if (Bucket* const before = std::exchange(used[ticket.thread()], &bucket)) {
      const std::size_t reused =
          rows.owns_memory() ? values.size() : 0;  // files cannot adopt pages
      before->feature.donate_pages(std::as_writable_bytes(features.first(reused)));
      before->value.donate_pages(std::as_writable_bytes(values.first(reused)));
    }
    bucket.copy_shuffled(rows, source);
    if (set.scale.factor != 1.0F && !scale_exactly(values, set.scale.factor)) is_exact = false;
    if (const auto index_count = index_builder.assign_indices(features, ticket)) {
      squares.add(ticket.thread(), features, values.data(), *index_count);
    }
    if (progress != nullptr) progress->laid_out_rows += bucket.row.size();
    bucket.row.clear();
    return {};
  };
  parallel_for_ranges_ordered(buckets_.size(), 1, lanes, lay_out).value();
  buckets_.clear();
  set.feature_index = std::move(index_builder).finish();
  const auto valid = validate_model_size(set.feature_index.size(), set.labels.output_count());
  if (!valid) return file_error(metadata.name, valid.error());
  if (progress != nullptr) progress->laid_out_rows = 0;  // reset for the next data set
  set.scale.is_exact = is_exact;
  set.mean_square = squares.means(set.feature_index.size(), row_count, threads);
  set.rows =
      TrainingRows(std::move(rows), file_labels->select_rows(source), set.feature_index.size());
  return set;
}

}  // namespace hogwild::sgd
