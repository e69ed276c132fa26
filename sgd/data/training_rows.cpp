#include "sgd/data/training_rows.hpp"

#include <algorithm>
#include <atomic>
#include <cassert>
#include <cmath>
#include <utility>

#include "sgd/data/lazy_rows.hpp"
#include "sgd/data/parallel.hpp"
#include "sgd/data/training_builder.hpp"

namespace hogwild::sgd {
namespace {

/// Norms up to this count as one: a row printed with few digits is not exactly of length one.
constexpr double kUnitNorm = 1.001;
constexpr std::size_t kRowStep = 2048;
constexpr std::size_t kEntryStep = std::size_t{1} << 17U;

/// Moves the entries that have a rank to where the others were.
void drop_unknown(SparseRows& rows) {
  std::uint64_t kept = 0;
  std::uint64_t entry = 0;
  for (std::size_t row = 0; row < rows.row_count(); ++row) {
    for (const std::uint64_t end = rows.starts()[row + 1]; entry < end; ++entry) {
      if (rows.feature()[entry] == FeatureOrder::kNoRank) continue;
      rows.feature()[kept] = rows.feature()[entry];
      rows.value()[kept++] = rows.value()[entry];
    }
    rows.starts()[row + 1] = kept;
  }
  rows.truncate(rows.row_count(), kept);
}

}  // namespace

TrainingRows::TrainingRows(SparseRows rows, RowLabels labels, std::uint32_t feature_count)
    : rows_(std::make_shared<SparseRows>(std::move(rows))),
      labels_(std::make_shared<const RowLabels>(std::move(labels))),
      row_count_(rows_->row_count()),
      feature_count_(feature_count) {
  assert(labels_->row_count() == row_count_);
}

TrainingRows::TrainingRows(std::shared_ptr<const LazyRows> rows, const TrainingRows& like)
    : lazy_(std::move(rows)),
      labels_(like.labels_),
      row_count_(lazy_->row_count()),
      feature_count_(like.feature_count_) {}

std::uint64_t TrainingRows::nonzero_count() const {
  return lazy_ ? lazy_->nonzero_count() : rows_->nonzero_count();
}

bool TrainingRows::load(std::uint64_t row, const IsCancelled& is_cancelled) const {
  return !lazy_ || lazy_->load(row, is_cancelled);
}

TrainingRows::Place TrainingRows::find(std::uint64_t row) const {
  return lazy_ ? lazy_->find(row) : Place{*this, row};
}

bool TrainingRows::has_read(std::uint64_t row) const {
  return lazy_ ? lazy_->has(row) : !check_ || check_->is_checked(row);
}

std::vector<std::uint64_t> TrainingRows::hashes(unsigned threads) const {
  if (!check_) return stretch_hashes(unchecked(), threads);
  return {check_->hashes().begin(), check_->hashes().end()};
}

RowScale scale_of_norms(std::vector<double> norms) {
  RowScale scale;
  for (const double norm : norms) scale.largest_norm = std::max(scale.largest_norm, norm);
  if (scale.largest_norm <= kUnitNorm) return scale;
  const auto median = norms.begin() + static_cast<std::ptrdiff_t>(norms.size() / 2);
  std::nth_element(norms.begin(), median, norms.end());
  scale.median_norm = *median;
  int exponent = 0;
  std::frexp(scale.median_norm / kUnitNorm, &exponent);
  scale.factor = std::min(1.0F, std::ldexp(1.0F, -exponent));
  return scale;
}

std::vector<std::size_t> training_order(std::size_t rows) {
  std::vector<std::pair<std::uint64_t, std::size_t>> keyed(rows);
  for (std::size_t row = 0; row < rows; ++row) keyed[row] = {row_key(row), row};
  std::sort(keyed.begin(), keyed.end());
  std::vector<std::size_t> order(rows);
  for (std::size_t row = 0; row < rows; ++row) order[row] = keyed[row].second;
  return order;
}

void feed_dataset(const Dataset& dataset, unsigned threads, RowSink& sink) {
  for_each_range(dataset.row_count(), kRowStep, threads, [&](std::size_t first, std::size_t last) {
    sink.take(rows_of(dataset, first, last, [](std::size_t) { return true; }), first);
  });
}

std::expected<TrainingSet, DataError> prepare_training(const Dataset& dataset, unsigned threads,
                                                       LabelKind kind) {
  TrainingBuilder builder(kind);
  feed_dataset(dataset, threads, builder);
  auto set = std::move(builder).finish(dataset.name, threads);
  if (set) set->shared_source = dataset.shared_source;
  return set;
}

std::expected<ScoringSet, DataError> prepare_scoring(Dataset dataset, const FeatureOrder& order,
                                                     const LabelEncoding& labels,
                                                     const RowScale& scale, unsigned threads) {
  auto encoded = encode_labels(dataset, labels);
  if (!encoded) return std::unexpected(std::move(encoded.error()));
  if (auto weighted = add_weights(dataset, encoded->rows); !weighted) {
    return std::unexpected(std::move(weighted.error()));
  }
  SparseRows rows = std::move(dataset.rows);
  std::atomic<std::uint64_t> unknown{0};
  const auto translate = [&](std::size_t first, std::size_t last) {
    std::uint64_t unknown_here = 0;
    for (std::size_t entry = first; entry < last; ++entry) {
      const std::uint32_t rank = order.rank_of(rows.feature()[entry]);
      rows.feature()[entry] = rank;
      rows.value()[entry] *= scale.factor;
      unknown_here += rank == FeatureOrder::kNoRank ? 1U : 0U;
    }
    unknown += unknown_here;
  };
  for_each_range(rows.nonzero_count(), kEntryStep, threads, translate);
  if (unknown > 0) drop_unknown(rows);
  return ScoringSet{.rows = TrainingRows(std::move(rows), std::move(encoded->rows), order.size()),
                    .unknown_entries = unknown,
                    .unknown_labels = encoded->unknown};
}

}  // namespace hogwild::sgd
