#include "sgd/data/dataset/row_batch.hpp"

#include <bit>
#include <utility>

#include "sgd/base/mix64.hpp"
#include "sgd/base/parallel.hpp"
#include "sgd/data/io/line_reader.hpp"

namespace hogwild::sgd {

void RowBatch::skip_lines(std::size_t row, std::size_t count) {
  skipped_lines.insert(skipped_lines.end(), count, static_cast<std::uint32_t>(row));
}

std::uint64_t RowBatch::line_number(std::size_t row) const {
  const auto skipped = std::ranges::upper_bound(skipped_lines, row) - skipped_lines.begin();
  return lines_before + static_cast<std::uint64_t>(skipped) + row + 1;
}

std::unexpected<DataError> RowBatch::row_error(std::size_t row, std::string reason) const {
  return std::unexpected(
      locate_error({name, first_byte}, {name, line_number(row), 1, std::move(reason)}));
}

std::vector<std::uint64_t> hash_rows(const RowBatch& batch) {
  const auto bits = [](float value) -> std::uint64_t {
    return std::bit_cast<std::uint32_t>(value);
  };
  const auto label_hash = [&](float label) { return mix64(~bits(label + 0.0F)); };  // −0 → 0
  std::vector<std::uint64_t> hashes(batch.row_count());
  for (const auto [row, label] : batch.extra_labels) hashes[row] += label_hash(label);
  for (std::size_t row = 0; row < hashes.size(); ++row) {
    std::uint64_t sum = hashes[row];
    if (!std::isnan(batch.label[row])) sum += label_hash(static_cast<float>(batch.label[row]));
    const std::uint32_t* feature = batch.rows.features(row).data();
    for (const float value : batch.rows.values(row)) {
      const std::uint64_t hash = mix64(std::uint64_t{*feature++} << 32U | bits(value)) + 1;
      sum += hash * (bits(value) << 33U != 0 ? 1U : 0U);  // branch-free: zeros are unpredictable
    }
    if (!batch.group.empty()) sum = mix64(sum) + batch.group[row];
    const float weight = batch.row_weight(row);
    hashes[row] = mix64(sum) + (weight == 1.0F ? 0 : mix64(~bits(weight)));
  }
  return hashes;
}

void Fingerprint::add(std::span<const std::uint64_t> hashes) {
  for (const std::uint64_t hash : hashes) sum_ += mix64(hash + rows_++ * 0x9e3779b97f4a7c15U);
}

std::uint64_t Fingerprint::value() const { return sum_ + mix64(rows_); }

std::uint64_t compute_fingerprint(std::span<const RowBatch> batches, unsigned threads) {
  Fingerprint fingerprint;
  const auto add = [&](std::size_t index, std::size_t /*last*/, OrderedTicket& ticket) {
    const std::vector<std::uint64_t> hashes = hash_rows(batches[index]);
    if (ticket.wait()) fingerprint.add(hashes);
    return Result<void>();
  };
  parallel_for_ranges_ordered(batches.size(), 1, threads, add).value();
  return fingerprint.value();
}

}  // namespace hogwild::sgd
