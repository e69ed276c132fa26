#include "sgd/rows/training/feature_totals.hpp"

#include <algorithm>
#include <bit>
#include <boost/sort/spreadsort/integer_sort.hpp>
#include <numeric>
#include <span>
#include <utility>

#include "sgd/base/parallel.hpp"
#include "sgd/rows/training/training_rows.hpp"

namespace hogwild::sgd {
namespace {

/// The tables of totals should together have at most one slot for this many entries of the rows. A
/// slot takes 24 bytes and an entry 8, so the tables then take a tenth of the memory of the rows.
constexpr std::uint64_t kEntriesPerSlot = 32;

/// The size of spilled rows says nothing about the free memory. Their tables should have at most
/// this many slots (48 MiB) at a time, unless the model has more features.
constexpr std::uint64_t kMaxSpilledSlots = 1U << 21U;

/// Two threads gain nothing from a StripeAccumulator, because selecting entries costs as much as
/// adding.
constexpr unsigned kMinStripeThreads = 4;

/// Returns the features in the batches of `rows` in ascending order. All are below `id_count`.
std::vector<std::uint32_t> list_features(const RowSelection& rows, std::uint32_t id_count,
                                         unsigned threads) {
  std::vector<std::uint32_t> ids;

  // If a list of all entries, at 32 bits each, is smaller than a bitmap of the ids, sort that list.
  // Spilled rows drop its duplicates whenever it has doubled, so that it does not grow with them.
  if (id_count / 32 > rows.nonzero_count()) {
    const auto drop_duplicates = [&ids] {
      boost::sort::spreadsort::integer_sort(ids.begin(), ids.end());
      ids.erase(std::unique(ids.begin(), ids.end()), ids.end());
    };
    std::size_t max_size = rows.is_spilled() ? kMaxSpilledSlots : SIZE_MAX;
    for (const RowBatch& batch : rows.batches()) {
      ids.insert(ids.end(), batch.rows.all_features().begin(), batch.rows.all_features().end());
      if (ids.size() <= max_size) continue;
      drop_duplicates();
      max_size = std::max(max_size, 2 * ids.size());
    }
    drop_duplicates();
    ids.shrink_to_fit();
    return ids;
  }

  // Otherwise, mark the ids in a bitmap. Each thread has its own, as far as these are affordable.
  const std::size_t word_count = id_count / 64 + 1;
  const std::uint64_t affordable_words =
      rows.is_spilled() ? kMaxSpilledSlots : rows.nonzero_count() / kEntriesPerSlot;
  std::vector<std::vector<std::uint64_t>> bitmaps(std::clamp<std::size_t>(
      std::min(affordable_words / word_count, rows.batches().size()), 1, threads));
  parallel_for(bitmaps.size(), threads, [&](std::size_t part) {
    std::vector<std::uint64_t> bitmap(word_count);
    for (std::size_t i = part; i < rows.batches().size(); i += bitmaps.size()) {
      for (const std::uint32_t id : rows.batches()[i].rows.all_features()) {
        bitmap[id / 64] |= std::uint64_t{1} << (id % 64);
      }
    }
    bitmaps[part] = std::move(bitmap);
  });

  std::vector<std::uint64_t>& words = bitmaps.front();
  for (const std::vector<std::uint64_t>& bitmap : bitmaps) {
    std::ranges::transform(words, bitmap, words.begin(), std::bit_or());
  }

  // List the set bits. `bits &= bits - 1` clears the lowest of them.
  for (std::uint32_t i = 0; i < words.size(); ++i) {
    for (std::uint64_t bits = words[i]; bits != 0; bits &= bits - 1) {
      ids.push_back(64 * i + static_cast<std::uint32_t>(std::countr_zero(bits)));
    }
  }
  return ids;
}

/// Merges `part` into `total`.
void add_total(const FeatureTotal& part, FeatureTotal& total) {
  total.squares += part.squares;
  keep_extreme(total.extreme, part.extreme);
  total.min_shuffle_key = std::min(total.min_shuffle_key, part.min_shuffle_key);
  total.count += part.count;
}

/// Returns the total of a single entry.
FeatureTotal to_total(float value, std::uint32_t shuffle_key) {
  const double square = double{value} * double{value};
  return {.squares = square,
          .extreme = value,
          .min_shuffle_key = shuffle_key,
          .count = square > 0.0 ? 1U : 0U};
}

/// Training visits the rows by ascending key. Each total keeps its least key, from which
/// rank_features() learns when the feature is first used.
std::uint32_t to_shuffle_key(std::uint64_t row_number) {
  return static_cast<std::uint32_t>(row_key(row_number) >> (64 - FeatureTotal::kKeyBits));
}

/// A total may span two cache lines, so this requests its first and its last field.
[[gnu::always_inline]] inline void prefetch_total(const FeatureTotal& total) {
  __builtin_prefetch(&total.squares, 1);
  __builtin_prefetch(&total.count, 1);
}

/// Adds the sparse batch `index` of `rows` to the totals of the features in `sums`. For each entry
/// of the batch, `slots` has the position of its feature in sums.totals.
void add_sparse_batch(const RowSelection& rows, std::size_t index,
                      std::span<const std::uint32_t> slots, FeatureTotals& sums) {
  rows.for_each_row(index, [&](const RowBatch& batch, std::size_t row, std::uint64_t number) {
    FeatureTotal* const totals = sums.totals.data();
    const std::uint32_t shuffle_key = to_shuffle_key(number);
    // A row with the sample weight 0 adds only zeros, but still marks its features as occurring.
    const float factor = batch.row_weight(row) > 0.0F ? 1.0F : 0.0F;

    // `row_slots` continues past this row, so that prefetching can reach into the next rows.
    const std::span<const float> values = batch.rows.values(row);
    const auto row_slots = slots.subspan(batch.rows.offset(row));
    const bool prefetches = row_slots.size() >= values.size() + FeatureIndex::kPrefetchDistance;

    double squared_norm = 0.0;
    for (std::size_t i = 0; i < values.size(); ++i) {
      if (prefetches) prefetch_total(totals[row_slots[i + FeatureIndex::kPrefetchDistance]]);
      const FeatureTotal entry = to_total(values[i] * factor, shuffle_key);
      add_total(entry, totals[row_slots[i]]);
      squared_norm += entry.squares;
    }
    sums.max_norm = std::max(sums.max_norm, std::sqrt(squared_norm));
  });
}

/// Adds the dense batch `index` of `rows` to the totals of the features in `sums`. For each column,
/// `slots` has its position in sums.totals.
void add_dense_batch(const RowSelection& rows, std::size_t index,
                     std::span<const std::uint32_t> slots, FeatureTotals& sums) {
  // Sum the batch in one plain array per statistic, so that the compiler vectorizes the loops.
  std::vector<double> squares(slots.size());
  std::vector<float> extremes(slots.size());
  std::vector<std::uint32_t> counts(slots.size());
  std::vector<float> ignored_extremes(slots.size());  // For the rows with the sample weight 0.

  rows.for_each_row(index, [&](const RowBatch& batch, std::size_t row, std::uint64_t /*number*/) {
    const std::span<const float> values = batch.rows.values(row);
    const bool has_sample_weight = batch.row_weight(row) > 0.0F;
    float* const extreme = has_sample_weight ? extremes.data() : ignored_extremes.data();
    for (std::size_t j = 0; j < values.size(); ++j) keep_extreme(extreme[j], values[j]);
    if (!has_sample_weight) return;

    for (std::size_t j = 0; j < values.size(); ++j) {
      squares[j] += double{values[j]} * double{values[j]};
      counts[j] += values[j] != 0.0F ? 1U : 0U;
    }
    sums.max_norm = std::max(sums.max_norm, l2_norm(values));
  });

  // Adding a total marks the feature as occurring, so skip the columns that have only zeros.
  for (std::size_t j = 0; j < slots.size(); ++j) {
    if (extremes[j] != 0.0F || ignored_extremes[j] != 0.0F) {
      add_total(
          {.squares = squares[j], .extreme = extremes[j], .min_shuffle_key = 0, .count = counts[j]},
          sums.totals[slots[j]]);
    }
  }
}

/// Says how sum_features() divides its work. Each table of totals sums a subset of the batches.
struct TotalsTablePlan {
  FeatureIndex slots;  ///< The position of each feature in a table.
  bool is_compact;     ///< True if only occurring features have slots. Otherwise, a slot is an id.
  std::size_t table_count;
};

/// Chooses the layout and the number of tables so that they stay small compared with `rows`. The
/// number of tables affects rounding, so it depends neither on `threads` nor on the available
/// memory.
TotalsTablePlan plan_totals_tables(const RowSelection& rows, unsigned threads) {
  constexpr std::uint64_t kMaxTables = 64;
  std::uint32_t id_count = 0;
  for (const RowBatch& batch : rows.batches()) id_count = std::max(id_count, batch.feature_count);

  // A table has a slot for each id, or if that is too large, for each feature that occurs.
  const std::uint64_t affordable_slots = rows.nonzero_count() / kEntriesPerSlot;
  const bool can_afford_ids = id_count <= affordable_slots;
  const bool is_compact = !can_afford_ids || (rows.is_spilled() && id_count > kMaxSpilledSlots);
  FeatureIndex slots =
      is_compact ? FeatureIndex::from_features(list_features(rows, id_count, threads), threads)
                 : FeatureIndex::from_features(make_consecutive_features(id_count).span());

  const std::uint64_t affordable_tables =
      affordable_slots / ((can_afford_ids ? id_count : slots.size()) + 1);
  const std::uint64_t useful_tables = std::min(affordable_tables, rows.batches().size());
  const std::size_t table_count =
      std::bit_floor(std::clamp<std::uint64_t>(useful_tables, 1, kMaxTables));
  return {.slots = std::move(slots), .is_compact = is_compact, .table_count = table_count};
}

/// Lets one of several threads add sparse rows to a table that they share.
///
/// The features are divided among the threads in *stripes* of consecutive ids. Each thread reads
/// all entries, which is cheap, but performs the lookups and additions, which cause cache misses,
/// only for its own stripes. Every feature is still summed in row order, as it would be by a single
/// thread.
class StripeAccumulator {
 public:
  /// Creates the accumulator `number` of `count`, which is a power of two.
  StripeAccumulator(const TotalsTablePlan& plan, std::size_t number, std::size_t count,
                    std::span<FeatureTotal> totals)
      : plan_(plan), number_(number), mask_(count - 1), totals_(totals) {}

  /// Adds this accumulator's entries of the batch `index`, as add_sparse_batch() would.
  void add_batch(const RowSelection& rows, std::size_t index) {
    const RowMatrix& matrix = rows.batches()[index].rows;
    const std::span<const std::uint64_t> starts = matrix.starts();
    const std::span<const std::uint32_t> all_ids = matrix.all_features();
    const std::span<const float> all_values = matrix.all_values();
    const Array<std::size_t> own = find_own_entries(all_ids);

    // Attach the row's key to each entry, and skip the entries of unselected rows.
    Array<std::uint32_t> ids(own.size());
    Array<Entry> entries(own.size());
    std::size_t count = 0;
    const std::size_t* next = own.data();
    rows.for_each_row(index, [&](const RowBatch& batch, std::size_t row, std::uint64_t number) {
      const std::uint32_t shuffle_key = to_shuffle_key(number);
      const float factor = batch.row_weight(row) > 0.0F ? 1.0F : 0.0F;
      while (*next < starts[row]) ++next;
      for (; *next < starts[row + 1]; ++next, ++count) {
        ids[count] = all_ids[*next];
        entries[count] = {all_values[*next] * factor, shuffle_key};
      }
    });

    const Array<std::uint32_t> slots =
        plan_.is_compact ? plan_.slots.to_indices(ids.span().first(count)) : std::move(ids);
    for (std::size_t i = 0; i < count; ++i) {
      prefetch_total(totals_[slots[std::min(i + FeatureIndex::kPrefetchDistance, count - 1)]]);
      add_total(to_total(entries[i].value, entries[i].shuffle_key), totals_[slots[i]]);
    }
  }

 private:
  /// The number of ids per stripe. It is large enough that threads rarely share a cache line.
  static constexpr std::uint32_t kStripeIds = 64;

  struct Entry {
    float value;
    std::uint32_t shuffle_key;
  };

  /// Returns the positions of the `ids` that are in this accumulator's stripes, and then SIZE_MAX.
  [[nodiscard]] Array<std::size_t> find_own_entries(std::span<const std::uint32_t> ids) const {
    Array<std::size_t> positions(ids.size() + 1);
    std::size_t* end = positions.data();
    const std::size_t mask = mask_;  // The stores below could alias the members.
    const std::size_t number = number_;
    for (std::size_t i = 0; i < ids.size(); ++i) {
      *end = i;  // The next entry overwrites a foreign one. A branch would be unpredictable.
      end += (ids[i] / kStripeIds & mask) == number ? 1 : 0;
    }

    *end++ = SIZE_MAX;
    positions.truncate(static_cast<std::size_t>(end - positions.data()));
    return positions;
  }

  const TotalsTablePlan& plan_;
  std::size_t number_;
  std::size_t mask_;
  std::span<FeatureTotal> totals_;
};

/// Returns the largest norm in the sparse batch `index`, rounded as in add_sparse_batch().
double measure_max_norm(const RowSelection& rows, std::size_t index) {
  double max_square = 0.0;
  rows.for_each_row(index, [&](const RowBatch& batch, std::size_t row, std::uint64_t /*number*/) {
    double square = 0.0;
    for (const double value : batch.rows.values(row)) square += value * value;
    if (batch.row_weight(row) > 0.0F) max_square = std::max(max_square, square);
  });
  return std::sqrt(max_square);
}

/// Adds the sparse `batches` of `rows` to `sums`, on `threads` threads, which is a power of two.
void add_batches_in_stripes(const RowSelection& rows, std::span<const std::size_t> batches,
                            const TotalsTablePlan& plan, unsigned threads,
                            const BatchCallback& on_batch, FeatureTotals& sums) {
  std::vector<double> max_norms(batches.size());
  parallel_for(threads, threads, [&](std::size_t thread) {
    StripeAccumulator accumulator(plan, thread, threads, sums.totals.span());
    for (std::size_t i = 0; i < batches.size(); ++i) {
      accumulator.add_batch(rows, batches[i]);
      if (i % threads != thread) continue;
      max_norms[i] = measure_max_norm(rows, batches[i]);
      on_batch(batches[i]);
    }
  });
  sums.max_norm = std::ranges::max(max_norms);
}

/// Computes one of the plan.table_count tables of partial totals per feature. Each table covers
/// adjacent batches, which are the fastest to read from disk. A feature's slot is its position in
/// the table. `threads` is a power of two.
FeatureTotals fill_totals_table(const RowSelection& rows, const TotalsTablePlan& plan,
                                std::size_t table_number, unsigned threads,
                                const BatchCallback& on_batch) {
  FeatureTotals sums{.totals = Array<FeatureTotal>(plan.slots.size())};
  parallel_for_items(sums.totals.size(), threads,
                     [&](std::size_t slot) { sums.totals[slot] = {}; });

  const std::size_t first = rows.batches().size() * table_number / plan.table_count;
  const std::size_t last = rows.batches().size() * (table_number + 1) / plan.table_count;
  std::vector<std::size_t> batches(last - first);
  std::iota(batches.begin(), batches.end(), first);
  const auto is_dense = [&](std::size_t batch) { return rows.batches()[batch].rows.is_dense(); };
  if (threads >= kMinStripeThreads && batches.size() > 1 &&
      std::ranges::none_of(batches, is_dense)) {
    add_batches_in_stripes(rows, batches, plan, threads, on_batch, sums);
    return sums;
  }

  // The feature ids serve as slots, unless the table is compact and so omits unused ids. A second
  // thread can then look up the slots of one batch, while the first adds the batch before it.
  const auto add_batch = [&](std::size_t i, std::size_t /*last*/, OrderedTicket& ticket) {
    const std::span<const std::uint32_t> ids = rows.batches()[batches[i]].rows.all_features();
    const auto compact_slots =
        plan.is_compact ? plan.slots.to_indices(ids) : Array<std::uint32_t>();
    const auto add = is_dense(batches[i]) ? add_dense_batch : add_sparse_batch;
    if (ticket.wait()) add(rows, batches[i], plan.is_compact ? compact_slots.span() : ids, sums);
    on_batch(batches[i]);
    return Result<void>();
  };
  const unsigned useful_threads = plan.is_compact ? std::min(threads, 2U) : 1;
  parallel_for_ranges_ordered(batches.size(), /*step=*/1, useful_threads, add_batch).value();
  return sums;
}

}  // namespace

// Sums the statistics of each feature over `rows`. The batches are divided among several tables of
// partial totals, which are then merged. A feature has the same position, or slot, in all tables.
FeatureTotals sum_features(const RowSelection& rows, unsigned threads,
                           const BatchCallback& on_batch) {
  TotalsTablePlan plan = plan_totals_tables(rows, threads);
  std::size_t parallel_tables = std::min<std::size_t>(plan.table_count, threads);
  if (rows.is_spilled()) {
    parallel_tables =
        std::clamp<std::size_t>(kMaxSpilledSlots / (plan.slots.size() + 1), 1, parallel_tables);
  }

  // Spare threads share a table. Beyond this limit, they would mostly read each other's entries.
  constexpr std::size_t kMaxThreadsPerTable = 16;
  const auto threads_per_table = static_cast<unsigned>(
      std::bit_floor(std::clamp<std::size_t>(threads / parallel_tables, 1, kMaxThreadsPerTable)));

  // Fill the tables in parallel, but merge them in order, so that the rounding is reproducible.
  FeatureTotals all;
  const auto add_table = [&](std::size_t table, std::size_t /*last*/, OrderedTicket& ticket) {
    FeatureTotals sums = fill_totals_table(rows, plan, table, threads_per_table, on_batch);
    if (table == 0) {
      // This needs no lock, because ticket.wait() holds back all later tables until this task ends.
      all = std::move(sums);
    } else if (ticket.wait()) {
      const std::uint32_t slot_count = plan.slots.size();
      for (std::uint32_t slot = 0; slot < slot_count; ++slot) {
        add_total(sums.totals[slot], all.totals[slot]);
      }
      all.max_norm = std::max(all.max_norm, sums.max_norm);
    }
    return Result<void>();
  };
  parallel_for_ranges_ordered(plan.table_count, /*step=*/1, static_cast<unsigned>(parallel_tables),
                              add_table)
      .value();

  all.slots = std::move(plan.slots);
  return all;
}

}  // namespace hogwild::sgd
