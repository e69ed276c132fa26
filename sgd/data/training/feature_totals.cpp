#include "sgd/data/training/feature_totals.hpp"

#include <algorithm>
#include <bit>
#include <boost/sort/spreadsort/integer_sort.hpp>
#include <span>
#include <utility>

#include "sgd/base/parallel.hpp"
#include "sgd/data/training/training_rows.hpp"

namespace hogwild::sgd {
namespace {

/// The tables of totals should together have at most one slot for this many entries of the rows. A
/// slot takes 24 bytes and an entry 8, so the tables then take a tenth of the memory of the rows.
constexpr std::uint64_t kEntriesPerSlot = 32;

/// Returns the features in the batches of `rows` in ascending order. All are below `id_count`.
std::vector<std::uint32_t> list_features(const RowSelection& rows, std::uint32_t id_count) {
  std::vector<std::uint32_t> ids;

  // If a list of all entries, at 32 bits each, is smaller than a bitmap of the ids, sort that list.
  if (id_count / 32 > rows.nonzero_count()) {
    for (const RowBatch& batch : rows.batches()) {
      ids.insert(ids.end(), batch.rows.all_features().begin(), batch.rows.all_features().end());
    }
    boost::sort::spreadsort::integer_sort(ids.begin(), ids.end());
    return {ids.begin(), std::unique(ids.begin(), ids.end())};
  }

  // Otherwise, mark the ids in a bitmap.
  std::vector<std::uint64_t> words(id_count / 64 + 1);
  for (const RowBatch& batch : rows.batches()) {
    for (const std::uint32_t id : batch.rows.all_features()) {
      words[id / 64] |= std::uint64_t{1} << (id % 64);
    }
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

/// Adds the sparse batch `index` of `rows` to the totals of the features in `sums`. For each entry
/// of the batch, `slots` has the position of its feature in sums.totals.
void add_sparse_batch(const RowSelection& rows, std::size_t index,
                      std::span<const std::uint32_t> slots, FeatureTotals& sums) {
  rows.for_each_row(index, [&](const RowBatch& batch, std::size_t row, std::uint64_t number) {
    FeatureTotal* const totals = sums.totals.data();

    // Training visits the rows by ascending key. Each total keeps its least key, from which
    // rank_features() learns when the feature is first used.
    const auto shuffle_key =
        static_cast<std::uint32_t>(row_key(number) >> (64 - FeatureTotal::kKeyBits));
    // A row with the sample weight 0 adds only zeros, but still marks its features as occurring.
    const float factor = batch.row_weight(row) > 0.0F ? 1.0F : 0.0F;

    // `row_slots` continues past this row, so that prefetching can reach into the next rows.
    const std::span<const float> values = batch.rows.values(row);
    const auto row_slots = slots.subspan(batch.rows.offset(row));
    const bool prefetches = row_slots.size() >= values.size() + FeatureIndex::kPrefetchDistance;

    double squared_norm = 0.0;
    for (std::size_t i = 0; i < values.size(); ++i) {
      if (prefetches) {
        // A total may span two cache lines, so request its first and its last field.
        const FeatureTotal& ahead = totals[row_slots[i + FeatureIndex::kPrefetchDistance]];
        __builtin_prefetch(&ahead.squares, 1);
        __builtin_prefetch(&ahead.count, 1);
      }

      const float value = values[i] * factor;
      const double square = double{value} * double{value};
      const FeatureTotal entry{.squares = square,
                               .extreme = value,
                               .min_shuffle_key = shuffle_key,
                               .count = square > 0.0 ? 1U : 0U};
      add_total(entry, totals[row_slots[i]]);
      squared_norm += square;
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

/// Chooses the layout and the number of the tables, so that they stay small beside `rows`. The
/// number of tables affects rounding, so it does not depend on `threads`.
TotalsTablePlan plan_totals_tables(const RowSelection& rows, unsigned threads) {
  constexpr std::uint64_t kMaxTables = 64;
  std::uint32_t id_count = 0;
  for (const RowBatch& batch : rows.batches()) id_count = std::max(id_count, batch.feature_count);

  // A table has a slot for each id, or if that is too large, for each feature that occurs.
  const std::uint64_t affordable_slots = rows.nonzero_count() / kEntriesPerSlot;
  const bool is_compact = id_count > affordable_slots;
  FeatureIndex slots =
      is_compact ? FeatureIndex::from_features(list_features(rows, id_count), threads)
                 : FeatureIndex::from_features(make_consecutive_features(id_count).span());

  const std::uint64_t affordable_tables = affordable_slots / (slots.size() + 1);
  const std::uint64_t useful_tables = std::min(affordable_tables, rows.batches().size());
  const std::size_t table_count =
      std::bit_floor(std::clamp<std::uint64_t>(useful_tables, 1, kMaxTables));
  return {.slots = std::move(slots), .is_compact = is_compact, .table_count = table_count};
}

/// Returns one of plan.table_count tables of partial totals per feature. The batches are dealt out
/// in turn: of 4 tables, number 1 sums the batches 1, 5, 9, … A feature's slot is its position in
/// the table.
FeatureTotals fill_totals_table(const RowSelection& rows, const TotalsTablePlan& plan,
                                std::size_t table_number, unsigned threads) {
  FeatureTotals sums{.totals = Array<FeatureTotal>(plan.slots.size())};
  std::ranges::fill(sums.totals.span(), FeatureTotal());

  const auto add_batch = [&](std::size_t offset, std::size_t /*last*/, OrderedTicket& ticket) {
    const std::size_t batch_number = table_number + offset;
    const RowMatrix& matrix = rows.batches()[batch_number].rows;

    // The feature ids serve as slots, unless the table is compact, which means that it
    // omits unused ids.
    std::span<const std::uint32_t> slots = matrix.all_features();
    Array<std::uint32_t> compact_slots;
    if (plan.is_compact) {
      compact_slots = plan.slots.to_indices(matrix.all_features());
      slots = compact_slots.span();
    }

    // The lookups above run in parallel. The ticket waits for all earlier batches, so `sums` needs
    // no lock, and its rounding is reproducible.
    const auto add = matrix.is_dense() ? add_dense_batch : add_sparse_batch;
    if (ticket.wait()) add(rows, batch_number, slots, sums);
    return Result<void>();
  };

  // This calls add_batch() with the offsets 0, step, 2·step, … No call can fail.
  parallel_for_ranges_ordered(rows.batches().size() - table_number, /*step=*/plan.table_count,
                              threads, add_batch)
      .value();
  return sums;
}

}  // namespace

// Sums the statistics of each feature over `rows`. The batches are dealt out to several tables of
// partial totals, which are then merged. A feature has the same position, or slot, in all tables.
FeatureTotals sum_features(const RowSelection& rows, unsigned threads) {
  TotalsTablePlan plan = plan_totals_tables(rows, threads);

  // A compact table omits unused ids, so its slots must be looked up. If threads are spare, a
  // second thread per table does that while the first thread adds.
  const unsigned threads_per_table = plan.is_compact && threads >= 2 * plan.table_count ? 2 : 1;

  // Fill the tables in parallel, but merge them in order, so that the rounding is reproducible.
  FeatureTotals all;
  const auto add_table = [&](std::size_t table, std::size_t /*last*/, OrderedTicket& ticket) {
    FeatureTotals sums = fill_totals_table(rows, plan, table, threads_per_table);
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
  parallel_for_ranges_ordered(plan.table_count, /*step=*/1, threads, add_table).value();

  all.slots = std::move(plan.slots);
  return all;
}

}  // namespace hogwild::sgd
