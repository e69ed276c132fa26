#include "sgd/rows/training/row_sampler.hpp"

#include <algorithm>

#include "sgd/rows/training/training_rows.hpp"

namespace hogwild::sgd {

RowSampler::RowSampler(const RowSelection& rows, std::uint64_t candidates,
                       std::uint64_t copied_rows)
    : rows_(rows),
      candidates_(candidates),
      copied_rows_(copied_rows),
      copies_(copied_rows > 0 ? rows.batches().size() : 0) {}

/// Returns the largest key in a sample of `count` rows. The keys are uniform hashes, so the
/// fraction count / candidates of them is at most as large.
std::uint64_t RowSampler::find_max_key(std::uint64_t count) const {
  return candidates_ <= count ? UINT64_MAX : UINT64_MAX / candidates_ * count;
}

void RowSampler::copy_batch(std::size_t index) {
  if (copies_.empty()) return;
  CopiedRows& copy = copies_[index];
  const std::uint64_t max_key = find_max_key(copied_rows_);

  std::vector<std::uint64_t> starts{0};
  std::vector<std::uint32_t> features;
  std::vector<float> values;
  rows_.for_each_row(index, [&](const RowBatch& batch, std::size_t row, std::uint64_t number) {
    if (row_key(number) > max_key || batch.row_weight(row) <= 0.0F) return;
    batch.rows.for_each_nonzero(row, [&](std::uint32_t feature, float value) {
      features.push_back(feature);
      values.push_back(value);
    });
    starts.push_back(values.size());
    copy.keys.push_back(row_key(number));
    copy.batch.label.push_back(batch.label[row]);
    if (!batch.weight.empty()) copy.batch.weight.push_back(batch.weight[row]);
  });

  copy.keys.shrink_to_fit();
  copy.batch.rows = {Array<std::uint64_t>::copy_of(starts), Array<std::uint32_t>::copy_of(features),
                     Array<float>::copy_of(values)};
}

std::vector<SampledRow> RowSampler::draw(std::uint64_t count, unsigned threads) const {
  using Sample = std::vector<SampledRow>;
  const std::uint64_t max_key = find_max_key(count);
  Sample sample;
  sample.reserve(std::min(candidates_, 2 * count));

  if (count <= copied_rows_) {
    for (const CopiedRows& copy : copies_) {
      for (std::size_t row = 0; row < copy.keys.size(); ++row) {
        if (copy.keys[row] <= max_key) sample.push_back({&copy.batch, row});
      }
    }
    return sample;
  }

  const auto pick = [=](Sample& part, const RowBatch& batch, std::size_t row,
                        std::uint64_t number) {
    if (row_key(number) <= max_key && batch.row_weight(row) > 0.0F) part.push_back({&batch, row});
  };
  for (const Sample& part : rows_.fold_ranges<Sample>(threads, pick)) {
    sample.insert(sample.end(), part.begin(), part.end());
  }
  return sample;
}

}  // namespace hogwild::sgd
