#include "sgd/data/dataset_builder.hpp"

#include <algorithm>
#include <cstddef>
#include <functional>
#include <tuple>
#include <vector>

#include "sgd/data/mix64.hpp"
#include "sgd/data/parallel.hpp"

namespace hogwild::sgd {
namespace {

/// Copies those of the rows [first, last) that are wanted, as a part of their source. The others
/// count as lines that are no rows.
Dataset rows_of(const Dataset& dataset, std::size_t first, std::size_t last,
                const std::function<bool(std::size_t)>& is_wanted) {
  std::vector<std::size_t> rows;
  std::size_t entries = 0;
  for (std::size_t row = first; row < last; ++row) {
    if (is_wanted(row)) entries += dataset.rows.features(rows.emplace_back(row)).size();
  }
  Dataset part{.rows = SparseRows(rows.size(), entries), .feature_count = dataset.feature_count};
  // A part ends before the line of the next row.
  std::uint64_t line = first == 0 ? 0 : dataset.lines.line_of(first) - 1;
  const auto skip_to = [&](std::size_t row) {
    const std::uint64_t before = std::exchange(line, dataset.lines.line_of(row));
    part.lines.skip(part.label.size(), line - before - 1);
  };
  for (const std::size_t row : rows) {
    skip_to(row);
    const std::size_t own = part.label.size();
    const std::uint64_t entry = part.rows.starts()[own];
    std::ranges::copy(dataset.rows.features(row), part.rows.feature().data() + entry);
    std::ranges::copy(dataset.rows.values(row), part.rows.value().data() + entry);
    part.rows.starts()[own + 1] = entry + dataset.rows.features(row).size();
    part.label.push_back(dataset.label[row]);
    for (const FurtherLabel& further : dataset.further_labels_of(row)) {
      part.further_label.push_back({.row = own, .label = further.label});
    }
    if (!dataset.weight.empty()) part.weight.push_back(dataset.weight[row]);
  }
  skip_to(last);
  return part;
}

}  // namespace

void RowNotes::note(const Dataset& part, std::uint64_t first_row) {
  const std::uint64_t terms = fingerprint_terms(part, first_row);
  const auto put = [first_row](const std::vector<float>& values, std::vector<float>& all) {
    if (values.empty()) return;
    all.resize(std::max<std::size_t>(all.size(), first_row + values.size()), 1.0F);
    std::copy(values.begin(), values.end(), all.data() + first_row);
  };
  const std::lock_guard lock(mutex_);
  put(part.label, noted_.label);
  put(part.weight, noted_.weight);
  for (const auto [row, label] : part.further_label) {
    noted_.further_label.push_back({first_row + row, label});
  }
  if (part.lines.skipped() != 0) lines_.insert({{first_row, part.row_count() != 0}, part.lines});
  noted_.feature_count = std::max(noted_.feature_count, part.feature_count);
  noted_.fingerprint += terms;
}

Dataset RowNotes::finish(std::string name) && {
  const std::size_t rows = noted_.label.size();
  const bool has_weights = std::ranges::any_of(noted_.weight, [](float each) { return each != 1; });
  noted_.weight.resize(has_weights ? rows : 0, 1.0F);
  // Stable: labels of a row keep their order.
  std::ranges::stable_sort(noted_.further_label, {}, &FurtherLabel::row);
  for (const auto& [place, lines] : lines_) noted_.lines.append(lines, place.first);
  noted_.fingerprint += mix64(rows);
  noted_.name = std::move(name);
  return std::move(noted_);
}

void DatasetBuilder::take(Dataset part, std::uint64_t first_row) {
  notes_.note(part, first_row);
  if (part.row_count() == 0) return;
  SparseRows rows = keeps_entries_ ? std::move(part.rows) : std::move(part.rows).without_entries();
  if (const NewFile new_file = room_.file_for(taken_bytes_ += rows.byte_count())) {
    SparseRows waiting = new_rows(rows.row_count(), rows.nonzero_count(), new_file);
    std::ranges::copy(rows.starts(), waiting.starts().begin());
    std::ranges::copy(rows.feature(), waiting.feature().begin());
    std::ranges::copy(rows.value(), waiting.value().begin());
    rows = std::move(waiting);
  }
  const std::lock_guard lock(mutex_);
  parts_.emplace(first_row, std::move(rows));
}

Dataset DatasetBuilder::finish(std::string name, unsigned threads) && {
  Dataset whole = std::move(notes_).finish(std::move(name));
  std::vector<std::tuple<std::uint64_t, std::uint64_t, SparseRows*>> places;
  std::uint64_t entries = 0;
  for (auto& [first_row, rows] : parts_) {
    places.emplace_back(first_row, std::exchange(entries, entries + rows.starts().back()), &rows);
  }
  whole.rows =
      new_rows(whole.label.size(), keeps_entries_ ? entries : 0, room_.file_for(taken_bytes_));
  for_each_part(places.size(), threads, [&](std::size_t i) {
    const auto [first_row, first_entry, rows] = places[i];
    const SparseRows part = std::move(*rows);
    for (std::size_t row = 1; row <= part.row_count(); ++row) {
      whole.rows.starts()[first_row + row] = first_entry + part.starts()[row];
    }
    if (!keeps_entries_) return;
    std::ranges::copy(part.feature(), whole.rows.feature().data() + first_entry);
    std::ranges::copy(part.value(), whole.rows.value().data() + first_entry);
  });
  return whole;
}

void HoldingOut::take(Dataset part, std::uint64_t first_row) {
  const auto hashes = part.record_hash.empty() ? row_hashes(part) : std::move(part.record_hash);
  const auto is_held_out = [&](std::size_t row) { return hashes[row] < limit_; };
  std::pair sides(rows_of(part, 0, part.row_count(), std::not_fn(is_held_out)),
                  rows_of(part, 0, part.row_count(), is_held_out));
  std::unique_lock lock(mutex_);
  waiting_.emplace(first_row, std::move(sides));
  while (!waiting_.empty() && waiting_.begin()->first <= train_rows_ + test_rows_) {
    auto [train, test] = std::move(waiting_.extract(waiting_.begin()).mapped());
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
  for_each_range(dataset.row_count(), kStep, threads, [&](std::size_t first, std::size_t last) {
    sink.take(rows_of(dataset, first, last, [](std::size_t) { return true; }), first);
  });
}

}  // namespace hogwild::sgd
