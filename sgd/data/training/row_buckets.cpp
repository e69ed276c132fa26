#include "sgd/data/training/row_buckets.hpp"

#include <algorithm>
#include <bit>
#include <boost/sort/pdqsort/pdqsort.hpp>
#include <boost/unordered/unordered_flat_set.hpp>
#include <cassert>
#include <limits>
#include <numeric>
#include <utility>

#include "sgd/base/parallel.hpp"
#include "sgd/data/training/training_rows.hpp"

namespace hogwild::sgd {
namespace {

constexpr double kMaxFloat = std::numeric_limits<float>::max();

/// Returns log2 of the number of buckets. There are 64, or up to 256 if that is needed to keep a
/// bucket well below the memory limit.
unsigned choose_bucket_bits(const SpillPolicy& spill) {
  const std::uint64_t wanted =
      4 * (spill.expected_bytes / std::max<std::uint64_t>(spill.memory_bytes, 1));
  const std::uint64_t max_buckets = spill.memory_bytes >> 20U;  // each bucket takes a few pages
  return static_cast<unsigned>(
      std::bit_width(std::clamp<std::uint64_t>(std::min(wanted, max_buckets), 64, 256)) - 1);
}

/// Rewrites the rows of `bucket`, which are dense with `features`, without their zeros.
void drop_zeros(RowBucket& bucket, std::span<const std::uint32_t> features) {
  std::vector<RowBucket::Row> rows(bucket.row.span().begin(), bucket.row.span().end());
  std::vector<float> nonzeros;
  const float* value = bucket.value.span().data();
  for (RowBucket::Row& row : rows) {
    row.entries = 0;
    for (const std::uint32_t& feature : features) {
      if (*value++ == 0.0F) continue;
      bucket.feature.append({&feature, 1});
      nonzeros.push_back(value[-1]);
      ++row.entries;
    }
  }
  bucket.value.clear();
  bucket.value.append(nonzeros);
  bucket.row.clear();
  bucket.row.append(rows);
}

}  // namespace

std::vector<RowBucket::KeyedRow> RowBucket::load_in_key_order() {
  for (SpillBuffer* buffer : buffers()) buffer->load_into_memory();
  std::vector<KeyedRow> keyed;
  keyed.reserve(row.size());
  for (std::uint64_t first = 0; const auto& [index, norm, entries] : row.span()) {
    keyed.push_back({row_key(index), index, std::exchange(first, first + entries), entries});
  }
  // The keys are random, so the branches of std::sort would be mispredicted half of the time.
  boost::sort::pdqsort_branchless(
      keyed.begin(), keyed.end(),
      [](const KeyedRow& a, const KeyedRow& b) { return a.key < b.key; });
  return keyed;
}

RowBuckets::RowBuckets(SpillPolicy spill)
    : spill_(std::move(spill)), bits_(choose_bucket_bits(spill_)), buckets_(1U << bits_) {}

void RowBuckets::add(const RowMatrix& rows, std::uint64_t first_row) {
  if (rows.row_count() == 0) return;
  std::call_once(has_layout_, [&] {
    dense_features_.assign(rows.all_features().data(),
                           rows.all_features().data() + rows.dense_columns());
  });
  assert(rows.dense_columns() == dense_features_.size());
  const auto bucket_index = [&](std::size_t row) { return find_bucket(row_key(first_row + row)); };
  // Counting-sort the rows by bucket, so that each bucket is locked only once.
  std::vector<std::size_t> ends(buckets_.size() + 1);
  for (std::size_t row = 0; row < rows.row_count(); ++row) ++ends[bucket_index(row) + 1];
  std::partial_sum(ends.begin(), ends.end(), ends.begin());
  std::vector<std::size_t> by_bucket(rows.row_count());
  for (std::size_t row = 0; row < rows.row_count(); ++row)
    by_bucket[ends[bucket_index(row)]++] = row;

  nonzero_count_ += rows.nonzero_count();
  const std::size_t entry_bytes = sizeof(float) + (rows.is_dense() ? 0 : sizeof(std::uint32_t));
  const std::uint64_t taken = byte_count_ +=
      rows.entry_count() * entry_bytes + rows.row_count() * sizeof(RowBucket::Row);
  // Half of the memory holds the first buckets, and the other half buffers writes for the rest.
  const std::size_t resident = taken <= spill_.memory_bytes
                                   ? buckets_.size()
                                   : buckets_.size() * (spill_.memory_bytes / 2) / taken;
  const std::size_t spill_threshold =
      std::max(spill_.min_write_bytes, spill_.memory_bytes / (4 * buckets_.size()));
  std::size_t next = 0;
  for (std::size_t i = 0; i < buckets_.size(); ++i) {
    if (next == ends[i]) continue;
    RowBucket& bucket = buckets_[i];
    const std::lock_guard lock(bucket.mutex);
    for (; next < ends[i]; ++next) {
      const std::size_t row = by_bucket[next];
      const std::span<const float> values = rows.values(row);
      const double norm = l2_norm(values);
      bucket.max_norm = std::max(bucket.max_norm, norm);
      bucket.row.append({{{.index = first_row + row,
                           .norm = static_cast<float>(std::min(norm, kMaxFloat)),
                           .entries = static_cast<std::uint32_t>(values.size())}}});
      if (!rows.is_dense()) bucket.feature.append(rows.features(row));
      bucket.value.append(values);
    }
    if (i < resident || bucket.value.resident_bytes() < spill_threshold / 2) continue;
    for (SpillBuffer* buffer : bucket.buffers()) buffer->spill_to_file(spill_.create_file);
  }
}

void RowBuckets::seal() {
  row_count_ = 0;
  std::uint64_t entries = 0;
  for (RowBucket& bucket : buckets_) {
    for (SpillBuffer* buffer : bucket.buffers()) buffer->map_all();
    bucket.first_row = std::exchange(row_count_, row_count_ + bucket.row.size());
    bucket.first_entry = std::exchange(entries, entries + bucket.value.size());
  }
}

std::vector<std::uint32_t> RowBuckets::find_dense_columns(unsigned threads) const {
  const std::uint64_t limit = max_dense_columns(nonzero_count_, row_count_);
  std::vector<std::uint32_t> columns =
      dense_features_.empty() ? find_features(limit, threads) : find_nonzero_columns();
  if (columns.size() > limit) columns.clear();
  return columns;
}

// Returns the features of dense rows that are not always 0.
std::vector<std::uint32_t> RowBuckets::find_nonzero_columns() const {
  const std::size_t width = dense_features_.size();
  if (nonzero_count_ == row_count_ * width) return dense_features_;
  std::vector<std::uint32_t> is_used(width);
  for (const RowBucket& bucket : buckets_) {
    for (auto rest = bucket.value.span(); !rest.empty(); rest = rest.subspan(width)) {
      for (std::size_t j = 0; j < width; ++j) is_used[j] |= rest[j] != 0.0F ? 1U : 0U;
    }
    if (std::ranges::count(is_used, 0U) == 0) break;
  }
  std::vector<std::uint32_t> columns;
  for (std::size_t j = 0; j < width; ++j) {
    if (is_used[j] != 0) columns.push_back(dense_features_[j]);
  }
  return columns;
}

// Returns the features of sparse rows in ascending order, or none if there are more than `limit`.
std::vector<std::uint32_t> RowBuckets::find_features(std::uint64_t limit, unsigned threads) const {
  std::mutex mutex;  // guards `all`
  boost::unordered_flat_set<std::uint32_t> all;
  std::atomic<bool> has_too_many{false};
  parallel_for(buckets_.size(), threads, [&](std::size_t i) {
    if (has_too_many) return;
    boost::unordered_flat_set<std::uint32_t> found;
    for (const std::uint32_t feature : buckets_[i].feature.span()) {
      if (found.insert(feature).second && found.size() > limit) break;
    }
    const std::lock_guard lock(mutex);
    all.insert(found.begin(), found.end());
    if (all.size() > limit) has_too_many = true;
  });
  if (has_too_many) return {};
  std::vector<std::uint32_t> features(all.begin(), all.end());
  std::ranges::sort(features);
  return features;
}

void RowBuckets::make_sparse(unsigned threads) {
  if (dense_features_.empty()) return;
  const bool must_spill = byte_count_ > spill_.memory_bytes;
  std::atomic<std::uint64_t> nonzeros{0};
  parallel_for(buckets_.size(), must_spill ? 1 : threads, [&](std::size_t i) {
    drop_zeros(buckets_[i], dense_features_);
    nonzeros += buckets_[i].value.size();
    if (!must_spill) return;
    for (SpillBuffer* buffer : buckets_[i].buffers()) buffer->spill_to_file(spill_.create_file);
  });
  dense_features_.clear();
  nonzero_count_ = nonzeros.load();
  byte_count_ =
      nonzeros * (sizeof(std::uint32_t) + sizeof(float)) + row_count_ * sizeof(RowBucket::Row);
  seal();
}

}  // namespace hogwild::sgd
