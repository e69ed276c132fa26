#include "sgd/data/dataset/dataset_builder.hpp"

#include <algorithm>
#include <cstddef>
#include <functional>
#include <tuple>
#include <vector>

#include "sgd/base/mix64.hpp"
#include "sgd/base/parallel.hpp"

namespace hogwild::sgd {
Dataset select_rows(const Dataset& dataset, std::size_t first, std::size_t last,
                    const std::function<bool(std::size_t)>& is_wanted) {
  std::vector<std::size_t> rows;
  std::size_t nonzeros = 0;
  for (std::size_t row = first; row < last; ++row) {
    if (is_wanted(row)) nonzeros += dataset.rows.nonzero_count(rows.emplace_back(row));
  }
  Dataset batch{.rows = allocate_rows(RowShape::like(dataset.rows, rows.size(), nonzeros), {}),
                .feature_count = dataset.feature_count,
                .array_columns = dataset.array_columns};
  // A batch extends up to the line of the next batch's first row.
  std::uint64_t line = first == 0 ? 0 : dataset.lines.line_number(first) - 1;
  const auto skip_to = [&](std::size_t row) {
    const std::uint64_t before = std::exchange(line, dataset.lines.line_number(row));
    batch.lines.skip(batch.label.size(), line - before - 1);
  };
  for (const std::size_t row : rows) {
    skip_to(row);
    const std::size_t index = batch.label.size();
    batch.rows.copy_rows(dataset.rows, row, 1, index, batch.rows.offset(index));
    batch.label.push_back(dataset.label[row]);
    for (const ExtraLabel& extra : dataset.find_extra_labels(row)) {
      batch.extra_labels.push_back({.row = index, .label = extra.label});
    }
    if (!dataset.weight.empty()) batch.weight.push_back(dataset.weight[row]);
  }
  skip_to(last);
  return batch;
}

void MetadataCollector::add(const Dataset& batch, std::uint64_t first_row) {
  const std::uint64_t terms = hashes_rows_ ? partial_fingerprint(batch, first_row) : 0;
  const auto put = [first_row](const auto& values, auto& all) {
    if (values.empty()) return;
    all.resize(std::max<std::size_t>(all.size(), first_row + values.size()), 1);
    std::copy(values.begin(), values.end(), all.data() + first_row);
  };
  const std::lock_guard lock(mutex_);
  put(batch.label, collected_.label);
  put(batch.weight, collected_.weight);
  for (const auto [row, label] : batch.extra_labels) {
    collected_.extra_labels.push_back({first_row + row, label});
  }
  if (batch.lines.skipped() != 0) lines_.insert({{first_row, batch.row_count() != 0}, batch.lines});
  collected_.feature_count = std::max(collected_.feature_count, batch.feature_count);
  collected_.array_columns = batch.array_columns;
  collected_.fingerprint += terms;
}

Dataset MetadataCollector::finish(std::string name) && {
  const std::size_t rows = collected_.label.size();
  const bool has_weights =
      std::ranges::any_of(collected_.weight, [](float each) { return each != 1; });
  collected_.weight.resize(has_weights ? rows : 0, 1.0F);
  // A stable sort preserves the order of the labels within a row.
  std::ranges::stable_sort(collected_.extra_labels, {}, &ExtraLabel::row);
  for (const auto& [key, lines] : lines_) collected_.lines.append(lines, key.first);
  if (hashes_rows_) collected_.fingerprint += mix64(rows);
  collected_.name = std::move(name);
  return std::move(collected_);
}

void DatasetBuilder::take(Dataset batch, std::uint64_t first_row) {
  metadata_.add(batch, first_row);
  if (batch.row_count() == 0) return;
  RowMatrix rows = keeps_entries_ ? std::move(batch.rows) : batch.rows.without_entries();
  if (const TempFileFactory create_file =
          spill_.factory_if_too_large(taken_bytes_ += rows.byte_count())) {
    rows = copy_rows(rows, create_file);
  }
  const std::lock_guard lock(mutex_);
  batches_.emplace(first_row, std::move(rows));
}

Dataset DatasetBuilder::finish(std::string name, unsigned threads) && {
  Dataset dataset = std::move(metadata_).finish(std::move(name));
  std::vector<std::tuple<std::uint64_t, std::uint64_t, RowMatrix*>> offsets;
  std::uint64_t entries = 0;
  std::uint64_t nonzeros = 0;
  for (auto& [first_row, rows] : batches_) {
    offsets.emplace_back(first_row, entries, &rows);
    entries += rows.offset(rows.row_count());
    nonzeros += rows.nonzero_count();
  }
  dataset.rows = allocate_rows(
      batches_.empty() ? RowShape()
                       : RowShape::like(batches_.begin()->second, dataset.label.size(), nonzeros),
      spill_.factory_if_too_large(taken_bytes_));
  parallel_for(offsets.size(), threads, [&](std::size_t i) {
    const auto [first_row, first_entry, rows] = offsets[i];
    const RowMatrix batch = std::move(*rows);
    dataset.rows.copy_rows(batch, 0, batch.row_count(), first_row, first_entry);
  });
  return dataset;
}

TrainTestSplitter::TrainTestSplitter(Holdout holdout, RowSink& train, RowSink& test)
    : train_(train), test_(test), selector_(holdout) {}

std::vector<bool> TrainTestSplitter::choose_test_rows(std::uint64_t first, std::size_t count) {
  const std::lock_guard lock(mutex_);
  while (is_test_row_.size() < first + count) is_test_row_.push_back(selector_.select_next());
  const auto begin = is_test_row_.begin() + static_cast<std::ptrdiff_t>(first);
  return {begin, begin + static_cast<std::ptrdiff_t>(count)};
}

void TrainTestSplitter::take(Dataset batch, std::uint64_t first_row) {
  const std::vector<bool> is_test_row = choose_test_rows(first_row, batch.row_count());
  const auto is_held_out = [&](std::size_t row) { return is_test_row[row]; };
  std::pair splits(select_rows(batch, 0, batch.row_count(), std::not_fn(is_held_out)),
                   select_rows(batch, 0, batch.row_count(), is_held_out));
  std::unique_lock lock(mutex_);
  pending_.emplace(first_row, std::move(splits));
  while (!pending_.empty() && pending_.begin()->first <= train_rows_ + test_rows_) {
    auto [train, test] = std::move(pending_.extract(pending_.begin()).mapped());
    const auto first_train = std::exchange(train_rows_, train_rows_ + train.row_count());
    const auto first_test = std::exchange(test_rows_, test_rows_ + test.row_count());
    lock.unlock();
    train_.take(std::move(train), first_train);
    test_.take(std::move(test), first_test);
    lock.lock();
  }
}

void feed_dataset(const Dataset& dataset, unsigned threads, RowSink& sink) {
  constexpr std::size_t kStep = 2048;
  parallel_for_ranges(
      dataset.row_count(), kStep, threads, [&](std::size_t first, std::size_t last) {
        sink.take(select_rows(dataset, first, last, [](std::size_t) { return true; }), first);
      });
}

}  // namespace hogwild::sgd
