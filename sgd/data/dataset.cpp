#include "sgd/data/dataset.hpp"

#include <algorithm>
#include <cassert>
#include <utility>

namespace hogwild::sgd {

void LineNumbers::skip(std::uint64_t row, std::uint64_t count) {
  if (count == 0) return;
  const std::uint64_t before = skipped_.empty() ? 0 : skipped_.back().total;
  if (!skipped_.empty() && skipped_.back().row == row) {
    skipped_.back().total += count;
    return;
  }
  assert(skipped_.empty() || skipped_.back().row < row);
  skipped_.push_back({.row = row, .total = before + count});
}

void LineNumbers::append(const LineNumbers& part, std::uint64_t first_row) {
  std::uint64_t before = 0;
  for (const Skipped& skipped : part.skipped_) {
    skip(first_row + skipped.row, skipped.total - std::exchange(before, skipped.total));
  }
}

std::uint64_t LineNumbers::line_of(std::uint64_t row) const {
  const auto after = std::upper_bound(
      skipped_.begin(), skipped_.end(), row,
      [](std::uint64_t wanted, const Skipped& skipped) { return wanted < skipped.row; });
  return row + 1 + (after == skipped_.begin() ? 0 : std::prev(after)->total);
}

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

}  // namespace hogwild::sgd
