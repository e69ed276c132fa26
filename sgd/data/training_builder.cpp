#include "sgd/data/training_builder.hpp"

#include <sys/mman.h>

#include <algorithm>
#include <bit>
#include <cmath>
#include <expected>
#include <limits>
#include <span>
#include <utility>

#include "sgd/data/array.hpp"
#include "sgd/data/parallel.hpp"

namespace hogwild::sgd {
namespace {

constexpr std::size_t kAhead = FeatureOrder::kAhead;

/// Sums of squares by rank, as integers: they do not depend on the order of the additions.
class SquareSums {
 public:
  /// REQUIRES: no row is longer than `largest_norm`.
  SquareSums(std::uint64_t rows, double largest_norm, std::size_t lanes, std::size_t expected_ranks)
      : sums_(lanes) {
    for (Lane& lane : sums_) lane.reserve(expected_ranks);
    // The unit is so small that no sum passes 2^62.
    int exponent = 0;
    std::frexp(static_cast<double>(rows) * largest_norm * largest_norm, &exponent);
    units_ = std::ldexp(1.0, 61 - exponent);
  }

  /// Adds the squares of `values`, each to the nearest unit. REQUIRES: all ranks < rank_count.
  void add(std::size_t lane, std::span<const std::uint32_t> ranks, const float* values,
           std::size_t rank_count) {
    sums_[lane].resize(rank_count, 0);
    std::uint64_t* const sums = sums_[lane].data();
    const double units = units_;
    for (std::size_t i = 0; i < ranks.size(); ++i) {
      if (i + kAhead < ranks.size()) __builtin_prefetch(sums + ranks[i + kAhead], 1);
      const auto value = static_cast<double>(values[i]);
      sums[ranks[i]] +=
          static_cast<std::uint64_t>(static_cast<std::int64_t>(value * value * units + 0.5));
    }
  }
  /// Sums over all lanes, divided by `rows`.
  [[nodiscard]] std::vector<double> means(std::uint32_t ranks, std::uint64_t rows,
                                          unsigned threads) const {
    constexpr std::size_t kStep = std::size_t{1} << 16U;
    std::vector<double> means(ranks);
    for_each_range(ranks, kStep, threads, [&](std::size_t first, std::size_t last) {
      for (std::size_t rank = first; rank < last; ++rank) {
        std::uint64_t sum = 0;
        for (const auto& lane : sums_) sum += rank < lane.size() ? lane[rank] : 0;
        means[rank] = static_cast<double>(sum) / units_ / static_cast<double>(rows);
      }
    });
    return means;
  }

 private:
  /// The sums of one thread. It grows with the ranks that this thread meets.
  using Lane = std::vector<std::uint64_t, HugeAllocator<std::uint64_t>>;

  double units_ = 1.0;
  std::vector<Lane> sums_;
};

/// Multiplies `values` by a power of two. Returns false if one is so small that it loses digits.
bool scale_exactly(std::span<float> values, float factor) {
  std::uint32_t inexact = 0;
  for (float& value : values) {
    inexact |= value * factor / factor != value ? 1U : 0U;
    value *= factor;
  }
  return inexact == 0;
}

/// 64 buckets, or up to 256, so that the rows of one are little beside the memory.
unsigned bucket_bits(const RowRoom& room) {
  const std::uint64_t wanted = 4 * (room.expected / std::max<std::uint64_t>(room.memory, 1));
  const std::uint64_t most = room.memory >> 20U;  // a bucket takes some pages, however small it is
  return static_cast<unsigned>(
      std::bit_width(std::clamp<std::uint64_t>(std::min(wanted, most), 64, 256)) - 1);
}

}  // namespace

void TrainingBuilder::Bucket::copy_in_order(SparseRows& rows, std::span<std::size_t> source) {
  struct Keyed {
    std::uint64_t key;
    std::uint64_t index;
    std::uint64_t first;  ///< of its entries in the bucket
    std::uint64_t entries;
  };
  for (GrowingMemory* memory : memories()) memory->bring_back();
  std::vector<Keyed> keyed;
  keyed.reserve(row.size());
  for (std::uint64_t first = 0; const auto& [index, norm, entries] : row.span()) {
    keyed.push_back({row_key(index), index, std::exchange(first, first + entries), entries});
  }
  std::ranges::sort(keyed, {}, &Keyed::key);
  const std::uint32_t* const features = feature.span().data();
  const float* const values = value.span().data();
  for (std::uint64_t i = 0, entry = first_entry; i < keyed.size(); ++i) {
    // Shuffled rows come from all over the bucket.
    const Keyed& soon = keyed[std::min<std::size_t>(i + 6, keyed.size() - 1)];
    for (std::size_t at = soon.first; at < soon.first + soon.entries; at += 64 / sizeof(float)) {
      __builtin_prefetch(features + at);
      __builtin_prefetch(values + at);
    }
    // Not std::ranges::copy: with GCC 12 it copies spans value by value.
    std::copy_n(features + keyed[i].first, keyed[i].entries, rows.feature().data() + entry);
    std::copy_n(values + keyed[i].first, keyed[i].entries, rows.value().data() + entry);
    entry += keyed[i].entries;
    rows.starts()[first_row + i + 1] = entry;
    source[first_row + i] = keyed[i].index;
  }
}

TrainingBuilder::TrainingBuilder(std::optional<LabelKind> kind, RowRoom room)
    : kind_(kind),
      room_(std::move(room)),
      bucket_bits_(bucket_bits(room_)),
      buckets_(std::size_t{1} << bucket_bits_) {}

void TrainingBuilder::take(Dataset part, std::uint64_t first_row) {
  notes_.note(part, first_row);
  const auto bucket_of = [&](std::size_t row) {
    return row_key(first_row + row) >> (64U - bucket_bits_);
  };
  // Rows by bucket, so that each bucket is taken hold of once.
  std::vector<std::size_t> ends(buckets_.size() + 1);
  for (std::size_t row = 0; row < part.row_count(); ++row) ++ends[bucket_of(row) + 1];
  for (std::size_t i = 0; i < buckets_.size(); ++i) ends[i + 1] += ends[i];
  std::vector<std::size_t> by_bucket(part.row_count());
  for (std::size_t row = 0; row < part.row_count(); ++row) by_bucket[ends[bucket_of(row)]++] = row;

  const SparseRows& rows = part.rows;
  const std::uint64_t taken = taken_bytes_ +=
      rows.nonzero_count() * (sizeof(std::uint32_t) + sizeof(float)) +
      rows.row_count() * sizeof(Bucket::Row);
  // Half of the memory is for the first buckets, and half for what gathers before it is written.
  const std::size_t resident =
      taken <= room_.memory ? buckets_.size() : buckets_.size() * (room_.memory / 2) / taken;
  const std::size_t worth_writing =
      std::max(room_.least_written, room_.memory / (4 * buckets_.size()));
  std::size_t next = 0;
  for (std::size_t i = 0; i < buckets_.size(); ++i) {
    if (next == ends[i]) continue;
    Bucket& bucket = buckets_[i];
    const std::lock_guard lock(bucket.mutex);
    for (; next < ends[i]; ++next) {
      const std::size_t row = by_bucket[next];
      bucket.row.append({{{first_row + row, norm_of(rows.values(row)), rows.values(row).size()}}});
      bucket.feature.append(rows.features(row));
      bucket.value.append(rows.values(row));
    }
    if (i < resident || bucket.feature.held() < worth_writing / 2) continue;
    for (GrowingMemory* memory : bucket.memories()) memory->move_to_file(room_.new_file);
  }
}

/// 1 if no norm is above 1.001. Else the power of two that brings the median norm of the rows that
/// are not empty into [0.5005, 1.001), and 1 at most.
RowScale TrainingBuilder::find_scale() const {
  constexpr double kUnitNorm = 1.001;  // a row printed with few digits is not exactly of length one
  std::vector<double> norms;
  for (const Bucket& bucket : buckets_) {
    for (const Bucket::Row& row : bucket.row.span()) {
      if (row.norm > 0.0) norms.push_back(row.norm);
    }
  }
  RowScale scale{.largest_norm = norms.empty() ? 0.0 : std::ranges::max(norms)};
  if (scale.largest_norm <= kUnitNorm) return scale;
  const auto median = norms.begin() + std::ssize(norms) / 2;
  std::ranges::nth_element(norms, median);
  scale.median_norm = *median;
  scale.factor = std::min(1.0F, std::ldexp(0.5F, -std::ilogb(*median / kUnitNorm)));
  return scale;
}

FeatureOrder::Numbering TrainingBuilder::begin_numbering(const Dataset& noted,
                                                         unsigned threads) const {
  const std::uint64_t rows = noted.label.size();
  // Keys are spread evenly over all numbers.
  constexpr auto kLastKey = std::numeric_limits<std::uint64_t>::max();
  const std::uint64_t last_key =
      rows <= FeatureOrder::kSample ? kLastKey : kLastKey / rows * FeatureOrder::kSample;
  std::vector<FeatureOrder::Features> sample;
  std::vector<FeatureOrder::Features> all;
  for (std::size_t i = 0; i < buckets_.size(); ++i) {
    FeatureOrder::Features left = all.emplace_back(buckets_[i].feature.span());
    if (i > last_key >> (64U - bucket_bits_)) continue;
    for (const Bucket::Row& row : buckets_[i].row.span()) {
      if (row_key(row.index) <= last_key) sample.push_back(left.first(row.entries));
      left = left.subspan(row.entries);
    }
  }
  return {sample, all, noted.feature_count, threads};
}

Loaded<TrainingSet> TrainingBuilder::finish(std::string name, unsigned threads,
                                            std::optional<int> file, LoadProgress* progress) && {
  const Dataset noted = std::move(notes_).finish(std::move(name));
  auto labels = find_labels(noted, kind_);
  if (!labels) return std::unexpected(labels.error());
  const auto file_labels = encode_labels(noted, *labels);
  if (!file_labels) return std::unexpected(file_labels.error());
  std::uint64_t row_count = 0;
  std::uint64_t entries = 0;
  for (Bucket& bucket : buckets_) {
    for (GrowingMemory* memory : bucket.memories()) memory->gather();
    bucket.first_row = std::exchange(row_count, row_count + bucket.row.size());
    bucket.first_entry = std::exchange(entries, entries + bucket.feature.size());
  }
  if (entries == 0) {
    return bad_file(noted.name, "no row has a feature; expected some to learn from");
  }
  TrainingSet set{.labels = std::move(*labels),
                  .scale = find_scale(),
                  .fingerprint = noted.fingerprint,
                  .feature_count = noted.feature_count};
  FeatureOrder::Numbering numbering = begin_numbering(noted, threads);
  SparseRows rows = file ? rows_in_file(*file, row_count, entries)
                         : new_rows(row_count, entries, room_.file_for(taken_bytes_));
  // They get the pages of the buckets, which are small.
  advise(std::as_bytes(rows.feature()), MADV_NOHUGEPAGE);
  advise(std::as_bytes(rows.value()), MADV_NOHUGEPAGE);
  std::vector<std::size_t> source(row_count);

  // The sums of all threads are no larger than the rows, and their buckets fit into the memory.
  const std::uint64_t bucket_bytes = taken_bytes_ / buckets_.size() + 1;
  const auto lanes = static_cast<unsigned>(std::clamp<std::uint64_t>(
      std::min(2 * entries / (numbering.expected_size() + 1), room_.memory / bucket_bytes / 2), 1,
      threads));
  SquareSums squares(row_count, set.scale.largest_norm * static_cast<double>(set.scale.factor),
                     lanes, numbering.expected_size());
  std::atomic<bool> is_exact{true};
  std::vector<Bucket*> used(lanes);  // by each thread, last
  const auto lay_out = [&](std::size_t i, std::size_t /*last*/, Turn& turn) -> Checked {
    Bucket& bucket = buckets_[i];
    const std::span features = rows.feature().subspan(bucket.first_entry, bucket.feature.size());
    const std::span values = rows.value().subspan(bucket.first_entry, bucket.value.size());
    if (Bucket* const before = std::exchange(used[turn.thread()], &bucket)) {
      const std::size_t room = rows.is_own() ? values.size() : 0;  // a file has its own pages
      before->feature.give_to(std::as_writable_bytes(features.first(room)));
      before->value.give_to(std::as_writable_bytes(values.first(room)));
    }
    bucket.copy_in_order(rows, source);
    if (set.scale.factor != 1.0F && !scale_exactly(values, set.scale.factor)) is_exact = false;
    if (const auto ranks = numbering.number(features, turn)) {
      squares.add(turn.thread(), features, values.data(), *ranks);
    }
    if (progress != nullptr) progress->laid_out_rows += bucket.row.size();
    bucket.row.clear();
    return {};
  };
  for_each_range_in_turn(buckets_.size(), 1, lanes, lay_out).value();
  buckets_.clear();
  set.order = std::move(numbering).finish();
  const std::string complaint = size_complaint(set.order.size(), set.labels.column_count());
  if (!complaint.empty()) return bad_file(noted.name, complaint);
  if (progress != nullptr) progress->laid_out_rows = 0;  // others may be read now
  set.scale.is_exact = is_exact;
  set.mean_square = squares.means(set.order.size(), row_count, threads);
  set.rows = TrainingRows(std::move(rows), file_labels->in_order(source), set.order.size());
  return set;
}

}  // namespace hogwild::sgd
