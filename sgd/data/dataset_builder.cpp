#include "sgd/data/dataset_builder.hpp"

#include <algorithm>
#include <cassert>
#include <utility>

#include "sgd/data/fingerprint.hpp"
#include "sgd/data/parallel.hpp"

namespace hogwild::sgd {

void RowNotes::note(const Dataset& part, std::uint64_t first_row) {
  // Relaxed: a sum, read after the threads have ended.
  fingerprint_terms_.fetch_add(fingerprint_terms(part, first_row), std::memory_order_relaxed);
  const std::lock_guard lock(mutex_);
  if (label_.size() < first_row + part.row_count()) label_.resize(first_row + part.row_count());
  std::copy(part.label.begin(), part.label.end(),
            label_.begin() + static_cast<std::ptrdiff_t>(first_row));
  if (!part.weight.empty()) {
    if (weight_.size() < label_.size()) weight_.resize(label_.size(), 1.0F);
    std::copy(part.weight.begin(), part.weight.end(),
              weight_.begin() + static_cast<std::ptrdiff_t>(first_row));
  }
  for (const FurtherLabel& further : part.further_label) {
    further_label_.push_back({.row = first_row + further.row, .label = further.label});
  }
  if (part.lines.skipped() != 0)
    lines_.push_back({.first_row = first_row, .rows = part.row_count(), .lines = part.lines});
  rows_ += part.row_count();
  feature_count_ = std::max(feature_count_, part.feature_count);
}

Dataset RowNotes::finish(std::string name) && {
  assert(label_.size() == rows_);
  Dataset noted{.name = std::move(name), .label = std::move(label_)};
  noted.further_label = std::move(further_label_);
  if (std::ranges::any_of(weight_, [](float weight) { return weight != 1.0F; })) {
    weight_.resize(rows_, 1.0F);
    noted.weight = std::move(weight_);
  }
  // Stable: labels of a row keep their order.
  std::stable_sort(noted.further_label.begin(), noted.further_label.end(),
                   [](const FurtherLabel& a, const FurtherLabel& b) { return a.row < b.row; });
  // A part without rows begins where the part behind it does.
  std::sort(lines_.begin(), lines_.end(), [](const PartLines& a, const PartLines& b) {
    return std::pair(a.first_row, a.rows != 0) < std::pair(b.first_row, b.rows != 0);
  });
  for (const PartLines& part : lines_) noted.lines.append(part.lines, part.first_row);
  noted.feature_count = feature_count_;
  noted.fingerprint = fingerprint_base(rows_) + fingerprint_terms_;
  return noted;
}

void DatasetBuilder::take(Dataset part, std::uint64_t first_row) {
  notes_.note(part, first_row);
  if (part.row_count() == 0) return;
  SparseRows rows = std::move(part.rows);
  if (!form_.has_entries) rows = std::move(rows).without_entries();
  // Relaxed: which rows wait on disk changes nothing but speed.
  const std::uint64_t bytes = rows.byte_count();
  if (taken_bytes_.fetch_add(bytes, std::memory_order_relaxed) + bytes > form_.room.memory) {
    SparseRows waiting = rows_on_disk(form_.room.new_file, rows.row_count(), rows.nonzero_count());
    std::ranges::copy(rows.starts(), waiting.starts().begin());
    std::ranges::copy(rows.feature(), waiting.feature().begin());
    std::ranges::copy(rows.value(), waiting.value().begin());
    rows = std::move(waiting);
  }
  const std::lock_guard lock(mutex_);
  parts_.push_back({.first_row = first_row, .rows = std::move(rows)});
}

Dataset DatasetBuilder::finish(std::string name, unsigned threads) && {
  Dataset whole = std::move(notes_).finish(std::move(name));
  std::sort(parts_.begin(), parts_.end(),
            [](const Part& a, const Part& b) { return a.first_row < b.first_row; });
  std::vector<std::uint64_t> first_entry(parts_.size() + 1);
  for (std::size_t i = 0; i < parts_.size(); ++i) {
    first_entry[i + 1] = first_entry[i] + parts_[i].rows.starts().back();
  }
  const std::size_t rows = whole.label.size();
  const std::size_t entries = form_.has_entries ? first_entry.back() : 0;
  whole.rows = taken_bytes_ > form_.room.memory ? rows_on_disk(form_.room.new_file, rows, entries)
                                                : SparseRows(rows, entries);
  for_each_part(parts_.size(), threads, [&](std::size_t i) {
    const Part part = std::move(parts_[i]);
    for (std::size_t row = 0; row < part.rows.row_count(); ++row) {
      whole.rows.starts()[part.first_row + row + 1] = first_entry[i] + part.rows.starts()[row + 1];
    }
    if (!form_.has_entries) return;
    const auto entry = static_cast<std::ptrdiff_t>(first_entry[i]);
    std::ranges::copy(part.rows.feature(), whole.rows.feature().begin() + entry);
    std::ranges::copy(part.rows.value(), whole.rows.value().begin() + entry);
  });
  return whole;
}

}  // namespace hogwild::sgd
