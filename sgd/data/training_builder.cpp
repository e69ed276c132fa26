#include "sgd/data/training_builder.hpp"

#include <sys/mman.h>

#include <algorithm>
#include <bit>
#include <cmath>
#include <expected>
#include <functional>
#include <limits>
#include <span>
#include <utility>

#include "sgd/data/array.hpp"
#include "sgd/data/parallel.hpp"

namespace hogwild::sgd {
namespace {

constexpr std::size_t kAhead = FeatureOrder::kAhead;

/// Asks for the entries of a row that is read soon: shuffled rows come from all over a bucket.
void prefetch(std::span<const std::uint32_t> features, std::span<const float> values) {
  constexpr std::size_t kLine = 64 / sizeof(float);
  for (std::size_t i = 0; i < features.size(); i += kLine) {
    __builtin_prefetch(features.data() + i);
    __builtin_prefetch(values.data() + i);
  }
}

double norm_of(std::span<const float> values) {
  // Four sums, so that no addition waits for the one before it.
  double squares[4] = {};
  std::size_t i = 0;
  for (; i + 4 <= values.size(); i += 4) {
    for (std::size_t lane = 0; lane < 4; ++lane) {
      const auto value = static_cast<double>(values[i + lane]);
      squares[lane] += value * value;
    }
  }
  for (; i < values.size(); ++i) {
    squares[0] += static_cast<double>(values[i]) * static_cast<double>(values[i]);
  }
  return std::sqrt((squares[0] + squares[1]) + (squares[2] + squares[3]));
}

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

/// 64 buckets, or up to 256, so that the rows of one are little beside the memory.
unsigned bucket_bits(const RowRoom& room) {
  const std::uint64_t wanted = 4 * (room.expected / std::max<std::uint64_t>(room.memory, 1));
  const std::uint64_t most = room.memory >> 20U;  // a bucket takes some pages, however small it is
  return static_cast<unsigned>(
      std::bit_width(std::clamp<std::uint64_t>(std::min(wanted, most), 64, 256)) - 1);
}

}  // namespace

/// The final rows in the making. Threads: each lays out other buckets.
class TrainingBuilder::Layout {
 public:
  Layout(std::span<const Bucket> buckets, FeatureOrder::Numbering& numbering, RowScale scale,
         const std::function<SparseRows(std::uint64_t, std::uint64_t)>& make_rows)
      : numbering_(numbering), factor_(scale.factor) {
    places_.resize(buckets.size() + 1);
    for (std::size_t i = 0; i < buckets.size(); ++i) {
      places_[i + 1] = {.row = places_[i].row + buckets[i].row.size(),
                        .entry = places_[i].entry + buckets[i].feature.size()};
    }
    rows_ = make_rows(places_.back().row, places_.back().entry);
    // They get the pages of the buckets, which are small.
    advise(std::as_bytes(rows_.feature()), MADV_NOHUGEPAGE);
    advise(std::as_bytes(rows_.value()), MADV_NOHUGEPAGE);
    source_.resize(places_.back().row);
  }

  /// Gives the memory of `used`, whose rows were laid out, to those of bucket `index`, unless they
  /// are in a file.
  void reuse(Bucket& used, std::size_t index) {
    if (!rows_.is_own()) return clear(used);
    const std::size_t first = places_[index].entry;
    const std::size_t count = places_[index + 1].entry - first;
    used.feature.give_to(std::as_writable_bytes(rows_.feature().subspan(first, count)));
    used.value.give_to(std::as_writable_bytes(rows_.value().subspan(first, count)));
  }

  /// Puts the rows of bucket `index` into their places, and adds up their squares.
  void lay_out(std::size_t index, Bucket& bucket, SquareSums& squares, Turn& turn) {
    constexpr std::size_t kRowsAhead = 6;
    for (GrowingMemory* memory : bucket.memories()) memory->bring_back();
    const std::vector<Taken> taken = in_order(bucket);
    const auto features_of = [&](const Taken& row) {
      return bucket.feature.span().subspan(row.first_entry, row.entries);
    };
    const auto values_of = [&](const Taken& row) {
      return bucket.value.span().subspan(row.first_entry, row.entries);
    };
    std::uint32_t* const features = rows_.feature().data();
    float* const values = rows_.value().data();
    std::uint64_t entry = places_[index].entry;
    for (std::size_t i = 0; i < taken.size(); ++i) {
      if (i + kRowsAhead < taken.size()) {
        prefetch(features_of(taken[i + kRowsAhead]), values_of(taken[i + kRowsAhead]));
      }
      // Not std::ranges::copy: with GCC 12 it copies spans value by value.
      std::copy_n(features_of(taken[i]).data(), taken[i].entries, features + entry);
      std::copy_n(values_of(taken[i]).data(), taken[i].entries, values + entry);
      entry += taken[i].entries;
      const std::uint64_t row = places_[index].row + i;
      rows_.starts()[row + 1] = entry;
      source_[row] = taken[i].index;
    }
    const std::size_t first = places_[index].entry;
    if (factor_ != 1.0F) scale({values + first, entry - first});
    const std::span ranks(features + first, entry - first);
    if (const auto rank_count = numbering_.number(ranks, turn)) {
      squares.add(turn.thread(), ranks, values + first, *rank_count);
    }
  }

  [[nodiscard]] std::uint64_t row_count() const { return source_.size(); }
  [[nodiscard]] std::uint64_t entry_count() const { return places_.back().entry; }
  /// The index in the source of each row.
  [[nodiscard]] std::span<const std::size_t> source() const { return source_; }
  /// Whether scaling has lost no value.
  [[nodiscard]] bool is_exact() const { return is_exact_; }
  [[nodiscard]] SparseRows finish() && { return std::move(rows_); }

  static void clear(Bucket& bucket) {
    for (GrowingMemory* memory : bucket.memories()) memory->clear();
  }

 private:
  /// Where the rows of a bucket begin among the final ones.
  struct Place {
    std::uint64_t row = 0;
    std::uint64_t entry = 0;
  };
  struct Taken {
    std::uint64_t key;
    std::uint64_t index;
    std::uint64_t first_entry;
    std::uint64_t entries;
  };

  void scale(std::span<float> values) {
    const float factor = factor_;
    // The factor is a power of two, so only the smallest numbers can lose digits.
    std::uint32_t inexact = 0;
    for (float& value : values) {
      inexact |= value * factor / factor != value ? 1U : 0U;
      value *= factor;
    }
    if (inexact != 0) is_exact_ = false;
  }

  static std::vector<Taken> in_order(const Bucket& bucket) {
    std::vector<Taken> taken;
    taken.reserve(bucket.row.size());
    std::uint64_t entry = 0;
    for (const TakenRow& row : bucket.row.span()) {
      taken.push_back({row_key(row.index), row.index, entry, row.entries});
      entry += row.entries;
    }
    std::ranges::sort(taken, {}, &Taken::key);
    return taken;
  }

  // Fixed after construction.
  FeatureOrder::Numbering& numbering_;
  float factor_;
  std::vector<Place> places_;
  // Threads write the rows of their buckets.
  SparseRows rows_;
  std::vector<std::size_t> source_;
  std::atomic<bool> is_exact_{true};
};

TrainingBuilder::TrainingBuilder(std::optional<LabelKind> kind, RowRoom room)
    : kind_(kind),
      room_(std::move(room)),
      bucket_bits_(bucket_bits(room_)),
      buckets_(std::size_t{1} << bucket_bits_) {}

/// How many buckets, the first ones, stay in memory.
std::size_t TrainingBuilder::resident_buckets(std::uint64_t taken_bytes) const {
  if (taken_bytes <= room_.memory) return buckets_.size();
  // Half of the memory is for them, and half for what gathers before it is written.
  return buckets_.size() * (room_.memory / 2) / taken_bytes;
}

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
  const std::uint64_t bytes = rows.nonzero_count() * (sizeof(std::uint32_t) + sizeof(float)) +
                              rows.row_count() * sizeof(TakenRow);
  // Relaxed: which rows wait in files, and when, changes nothing but speed.
  const std::size_t resident =
      resident_buckets(taken_bytes_.fetch_add(bytes, std::memory_order_relaxed) + bytes);
  const std::size_t worth_writing =
      std::max(room_.least_written, room_.memory / (4 * buckets_.size()));
  std::size_t next = 0;
  for (std::size_t i = 0; i < buckets_.size(); ++i) {
    if (next == ends[i]) continue;
    Bucket& bucket = buckets_[i];
    const std::lock_guard lock(bucket.mutex);
    for (; next < ends[i]; ++next) {
      const std::size_t row = by_bucket[next];
      const TakenRow taken{.index = first_row + row,
                           .norm = norm_of(rows.values(row)),
                           .entries = rows.features(row).size()};
      bucket.row.append({&taken, 1});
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
    for (const TakenRow& row : bucket.row.span()) {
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

FeatureOrder::Numbering TrainingBuilder::begin_numbering(std::uint32_t feature_count,
                                                         unsigned threads) const {
  std::uint64_t rows = 0;
  for (const Bucket& bucket : buckets_) rows += bucket.row.size();
  // Keys are spread evenly over all numbers.
  constexpr auto kLastKey = std::numeric_limits<std::uint64_t>::max();
  const std::uint64_t last_key =
      rows <= FeatureOrder::kSample ? kLastKey : kLastKey / rows * FeatureOrder::kSample;
  std::vector<FeatureOrder::Features> sample;
  std::vector<FeatureOrder::Features> all;
  for (std::size_t i = 0; i < buckets_.size(); ++i) {
    FeatureOrder::Features left = all.emplace_back(buckets_[i].feature.span());
    if (i > last_key >> (64U - bucket_bits_)) continue;
    for (const TakenRow& row : buckets_[i].row.span()) {
      if (row_key(row.index) <= last_key) sample.push_back(left.first(row.entries));
      left = left.subspan(row.entries);
    }
  }
  return {sample, all, feature_count, threads};
}

Loaded<TrainingSet> TrainingBuilder::finish(std::string name, unsigned threads,
                                            std::optional<int> file, LoadProgress* progress) && {
  const Dataset noted = std::move(notes_).finish(std::move(name));
  auto labels = find_labels(noted, kind_);
  if (!labels) return std::unexpected(labels.error());
  const auto file_labels = encode_labels(noted, *labels);
  if (!file_labels) return std::unexpected(file_labels.error());
  if (std::ranges::none_of(buckets_, [](const Bucket& bucket) { return bucket.feature.size(); })) {
    return bad_file(noted.name, "no row has a feature; expected some to learn from");
  }
  for (Bucket& bucket : buckets_) {
    for (GrowingMemory* memory : bucket.memories()) memory->gather();
  }
  TrainingSet set{.labels = std::move(*labels),
                  .scale = find_scale(),
                  .fingerprint = noted.fingerprint,
                  .feature_count = noted.feature_count};
  FeatureOrder::Numbering numbering = begin_numbering(noted.feature_count, threads);

  const auto make_rows = [&](std::uint64_t rows, std::uint64_t nonzeros) {
    return file ? rows_in_file(*file, rows, nonzeros)
                : new_rows(rows, nonzeros, room_.file_for(taken_bytes_));
  };
  Layout layout(buckets_, numbering, set.scale, make_rows);
  // All threads' sums are about the rows at most; their buckets are no more than the memory.
  const std::uint64_t bucket_bytes = taken_bytes_ / buckets_.size() + 1;
  const std::size_t lanes = std::clamp<std::size_t>(
      std::min<std::uint64_t>(2 * layout.entry_count() / (numbering.expected_size() + 1),
                              room_.memory / bucket_bytes / 2),
      1, threads);
  SquareSums squares(layout.row_count(),
                     set.scale.largest_norm * static_cast<double>(set.scale.factor), lanes,
                     numbering.expected_size());
  std::vector<Bucket*> used(lanes);  // by each thread, last
  const auto lay_out = [&](std::size_t i, std::size_t /*last*/, Turn& turn) -> Checked {
    if (Bucket* before = std::exchange(used[turn.thread()], &buckets_[i])) layout.reuse(*before, i);
    layout.lay_out(i, buckets_[i], squares, turn);
    if (progress != nullptr) progress->laid_out_rows += buckets_[i].row.size();
    buckets_[i].row.clear();
    return {};
  };
  for_each_range_in_turn(buckets_.size(), 1, static_cast<unsigned>(lanes), lay_out).value();
  for (Bucket& bucket : buckets_) Layout::clear(bucket);
  set.order = std::move(numbering).finish();
  const std::string complaint = size_complaint(set.order.size(), set.labels.column_count());
  if (!complaint.empty()) return bad_file(noted.name, complaint);
  if (progress != nullptr) progress->laid_out_rows = 0;  // others may be read now
  set.scale.is_exact = layout.is_exact();
  set.mean_square = squares.means(set.order.size(), layout.row_count(), threads);
  RowLabels row_labels = file_labels->in_order(layout.source());
  set.rows = TrainingRows(std::move(layout).finish(), std::move(row_labels), set.order.size());
  return set;
}

}  // namespace hogwild::sgd
