#include "sgd/rows/dataset/row_batch.hpp"

#include <bit>
#include <utility>

#include "sgd/base/mix64.hpp"
#include "sgd/base/parallel.hpp"
#include "sgd/rows/io/line_reader.hpp"

namespace hogwild::sgd {

namespace {

/// Returns the hash of one label. Adding 0 turns −0 into +0, so that both have the same hash.
std::uint64_t hash_row_label(float label) {
  return mix64(~std::uint64_t{std::bit_cast<std::uint32_t>(label + 0.0F)});
}

/// Returns the sum of the hashes of the (feature, value) pairs of `row`. Zeros do not count, so the
/// dense and the sparse layout give the same result.
std::uint64_t hash_row_entries(const RowMatrix& rows, std::size_t row) {
  std::uint64_t sum = 0;
  const std::uint32_t* feature = rows.features(row).data();
  for (const float value : rows.values(row)) {
    const std::uint64_t value_bits = std::bit_cast<std::uint32_t>(value);
    const std::uint64_t hash = mix64(std::uint64_t{*feature} << 32U | value_bits) + 1;
    const bool is_nonzero = value_bits << 33U != 0;  // The shift discards the sign of −0.
    sum += hash * (is_nonzero ? 1U : 0U);            // A branch would be unpredictable.
    ++feature;
  }
  return sum;
}

/// Returns the hash of a sample weight. The default of 1 gives 0, so it leaves a sum unchanged.
std::uint64_t hash_sample_weight(float sample_weight) {
  if (sample_weight == 1.0F) return 0;
  return mix64(~std::uint64_t{std::bit_cast<std::uint32_t>(sample_weight)});
}

}  // namespace

void RowBatch::skip_lines(std::size_t row, std::size_t count) {
  skipped_lines.insert(skipped_lines.end(), count, static_cast<std::uint32_t>(row));
}

std::uint64_t RowBatch::line_number(std::size_t row) const {
  const auto skipped = std::ranges::upper_bound(skipped_lines, row) - skipped_lines.begin();
  return lines_before + static_cast<std::uint64_t>(skipped) + row + 1;
}

std::unexpected<DataError> RowBatch::row_error(std::size_t row, std::string reason) const {
  DataError error{.file = name, .line = line_number(row), .column = 1, .reason = std::move(reason)};
  return std::unexpected(locate_error({.file = name, .first = first_byte}, std::move(error)));
}

RowVector<std::uint64_t> hash_rows(const RowBatch& batch) {
  // The hashes of a row's labels and entries are added, so that their order does not matter.
  RowVector<std::uint64_t> hashes(batch.row_count());
  for (const auto [row, label] : batch.extra_labels) hashes[row] += hash_row_label(label);

  for (std::size_t row = 0; row < hashes.size(); ++row) {
    std::uint64_t sum = hashes[row] + hash_row_entries(batch.rows, row);
    if (!std::isnan(batch.label[row])) sum += hash_row_label(static_cast<float>(batch.label[row]));
    if (!batch.group.empty()) sum = mix64(sum) + batch.group[row];
    hashes[row] = mix64(sum) + hash_sample_weight(batch.row_weight(row));
  }
  return hashes;
}

void Fingerprint::add(std::span<const std::uint64_t> hashes) {
  // Mixing in the row number makes the sum depend on the order of the rows.
  constexpr std::uint64_t kRowStride = 0x9e3779b97f4a7c15U;  // 2⁶⁴ divided by the golden ratio
  for (const std::uint64_t hash : hashes) {
    sum_ += mix64(hash + rows_ * kRowStride);
    ++rows_;
  }
}

std::uint64_t Fingerprint::value() const { return sum_ + mix64(rows_); }

std::uint64_t compute_fingerprint(std::span<const RowBatch> batches, unsigned threads) {
  Fingerprint fingerprint;
  const auto add = [&](std::size_t index, std::size_t /*last*/, OrderedTicket& ticket) {
    const RowBatch& batch = batches[index];
    const RowVector<std::uint64_t> hashes = batch.hash.empty() ? hash_rows(batch) : batch.hash;
    if (ticket.wait()) fingerprint.add(hashes);
    return Result<void>();
  };
  parallel_for_ranges_ordered(batches.size(), /*step=*/1, threads, add).value();
  return fingerprint.value();
}

}  // namespace hogwild::sgd
