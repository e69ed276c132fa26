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

/// A slot of a table should stand for this many entries. All tables then take a tenth of the
/// memory of the rows.
constexpr std::uint64_t kEntriesPerSlot = 32;

/// Returns the features in the batches of `rows` in ascending order. All are below `id_count`.
std::vector<std::uint32_t> list_features(const RowSelection& rows, std::uint32_t id_count) {
  std::vector<std::uint32_t> ids;
  if (id_count / 32 > rows.nonzero_count()) {  // A list of all entries is smaller than a bitmap.
    for (const RowBatch& batch : rows.batches()) {
      ids.insert(ids.end(), batch.rows.all_features().begin(), batch.rows.all_features().end());
    }
    boost::sort::spreadsort::integer_sort(ids.begin(), ids.end());
    return {ids.begin(), std::unique(ids.begin(), ids.end())};
  }
  std::vector<std::uint64_t> words(id_count / 64 + 1);
  for (const RowBatch& batch : rows.batches()) {
    for (const std::uint32_t id : batch.rows.all_features()) {
      words[id / 64] |= std::uint64_t{1} << (id % 64);
    }
  }
  for (std::uint32_t i = 0; i < words.size(); ++i) {
    for (std::uint64_t bits = words[i]; bits != 0; bits &= bits - 1) {
      ids.push_back(64 * i + static_cast<std::uint32_t>(std::countr_zero(bits)));
    }
  }
  return ids;
}

void add_total(const FeatureTotal& part, FeatureTotal& total) {
  total.squares += part.squares;
  keep_extreme(total.extreme, part.extreme);
  total.first_key = std::min(total.first_key, part.first_key);
  total.count += part.count;
}

/// Adds the batch `index` of `rows` to `sums`. `slots` is parallel to the batch's all_features().
void add_sparse_batch(const RowSelection& rows, std::size_t index,
                      std::span<const std::uint32_t> slots, FeatureTotals& sums) {
  rows.for_each_row(index, [&](const RowBatch& batch, std::size_t row, std::uint64_t number) {
    FeatureTotal* const totals = sums.totals.data();
    const auto key = static_cast<std::uint32_t>(row_key(number) >> (64 - FeatureTotal::kKeyBits));
    const float factor = batch.row_weight(row) > 0.0F ? 1.0F : 0.0F;
    const std::span<const float> values = batch.rows.values(row);
    const auto rest = slots.subspan(batch.rows.offset(row));
    const bool prefetches = rest.size() >= values.size() + FeatureIndex::kPrefetchDistance;
    double squared_norm = 0.0;
    for (std::size_t i = 0; i < values.size(); ++i) {
      if (prefetches) {
        // A total may span two cache lines, so request its first and its last field.
        const FeatureTotal& ahead = totals[rest[i + FeatureIndex::kPrefetchDistance]];
        __builtin_prefetch(&ahead.squares, 1);
        __builtin_prefetch(&ahead.count, 1);
      }
      const float value = values[i] * factor;
      const double square = double{value} * double{value};
      add_total({square, value, key, square > 0.0 ? 1U : 0U}, totals[rest[i]]);
      squared_norm += square;
    }
    sums.max_norm = std::max(sums.max_norm, std::sqrt(squared_norm));
  });
}

// Plain arrays let the compiler vectorize the inner loops.
void add_dense_batch(const RowSelection& rows, std::size_t index,
                     std::span<const std::uint32_t> slots, FeatureTotals& sums) {
  std::vector<double> squares(slots.size());
  std::vector<float> extremes(slots.size());
  std::vector<std::uint32_t> counts(slots.size());
  std::vector<float> unweighted(slots.size());  // The extremes of the rows of weight 0.
  rows.for_each_row(index, [&](const RowBatch& batch, std::size_t row, std::uint64_t /*number*/) {
    const std::span<const float> values = batch.rows.values(row);
    const bool has_weight = batch.row_weight(row) > 0.0F;
    float* const extreme = has_weight ? extremes.data() : unweighted.data();
    for (std::size_t j = 0; j < values.size(); ++j) keep_extreme(extreme[j], values[j]);
    if (!has_weight) return;
    for (std::size_t j = 0; j < values.size(); ++j) {
      squares[j] += double{values[j]} * double{values[j]};
      counts[j] += values[j] != 0.0F ? 1U : 0U;
    }
    sums.max_norm = std::max(sums.max_norm, l2_norm(values));
  });
  for (std::size_t j = 0; j < slots.size(); ++j) {
    if (extremes[j] != 0.0F || unweighted[j] != 0.0F) {
      add_total({squares[j], extremes[j], 0, counts[j]}, sums.totals[slots[j]]);
    }
  }
}

}  // namespace

FeatureTotals sum_features(const RowSelection& rows, unsigned threads) {
  constexpr std::uint64_t kMaxTables = 64;
  const std::span<const RowBatch> batches = rows.batches();
  std::uint32_t id_count = 0;
  for (const RowBatch& batch : batches) id_count = std::max(id_count, batch.feature_count);
  // A table has a slot for each id, or if that is too large, for each feature that occurs.
  const std::uint64_t affordable_slots = rows.nonzero_count() / kEntriesPerSlot;
  const bool is_compact = id_count > affordable_slots;
  FeatureIndex slots =
      is_compact ? FeatureIndex::from_features(list_features(rows, id_count), threads)
                 : FeatureIndex::from_features(make_consecutive_features(id_count).span());
  const std::uint32_t slot_count = slots.size();
  const std::size_t tables = std::bit_floor(std::clamp<std::uint64_t>(
      std::min(affordable_slots / (slot_count + 1), batches.size()), 1, kMaxTables));
  const unsigned table_threads = is_compact && threads >= 2 * tables ? 2 : 1;

  FeatureTotals all;
  const auto add_table = [&](std::size_t table, std::size_t /*last*/, OrderedTicket& ticket) {
    FeatureTotals sums{.totals = Array<FeatureTotal>(slot_count)};
    std::ranges::fill(sums.totals.span(), FeatureTotal());
    // One thread at a time adds to the table, while a second one looks up the next slots.
    const auto add_batch = [&](std::size_t first, std::size_t /*last*/, OrderedTicket& turn) {
      const RowMatrix& matrix = batches[table + first].rows;
      const auto found =
          is_compact ? slots.to_indices(matrix.all_features()) : Array<std::uint32_t>();
      const auto add = matrix.is_dense() ? add_dense_batch : add_sparse_batch;
      if (turn.wait()) {
        add(rows, table + first, is_compact ? found.span() : matrix.all_features(), sums);
      }
      return Result<void>();
    };
    parallel_for_ranges_ordered(batches.size() - table, tables, table_threads, add_batch).value();
    if (table == 0) {
      all = std::move(sums);
    } else if (ticket.wait()) {
      for (std::uint32_t slot = 0; slot < slot_count; ++slot) {
        add_total(sums.totals[slot], all.totals[slot]);
      }
      all.max_norm = std::max(all.max_norm, sums.max_norm);
    }
    return Result<void>();
  };
  parallel_for_ranges_ordered(tables, 1, threads, add_table).value();
  all.slots = std::move(slots);
  return all;
}

}  // namespace hogwild::sgd
