#include "sgd/learn/rule/validation_rows.hpp"

#include <algorithm>
#include <bit>
#include <cmath>

#include "sgd/base/array.hpp"
#include "sgd/base/mix64.hpp"

namespace hogwild::sgd {
namespace {

/// The number of arcs into which the circle of hashes is divided. A row caches its arc in one byte,
/// where 0 means that the arc is not known yet.
constexpr std::uint64_t kArcs = 255;

}  // namespace

// With few features, higher frequencies are needed to spread the rows, and are safe because fewer
// rounding errors accumulate. With 12 bits, doubling a value takes a row around the circle up to
// eight times.
ValidationRows::ValidationRows(double share, std::size_t feature_count)
    : share_(share),
      fold_arcs_(static_cast<unsigned>(std::lround(share * kArcs))),
      frequency_bits_(std::max(12, 22 - static_cast<int>(std::bit_width(feature_count)))) {
  reserve_large(terms_, feature_count);
}

// Returns frequency·log(input value) modulo 2³², or 0 if the input value was 0 up to rounding.
inline std::uint32_t ValidationRows::Term::hash(float value) const {
  constexpr float kRoundingError = 4e-6F;
  const float input = offset + scale * value;
  const bool is_zero = std::abs(input) <= kRoundingError * std::abs(offset);

  // Read as an integer, the bits of a float are nearly linear in its logarithm. The bits of a
  // negative float are inverted.
  const auto bits = std::bit_cast<std::int32_t>(input);
  const auto logarithm = static_cast<std::uint32_t>(bits ^ (bits >> 31));
  return (frequency * logarithm) & (is_zero ? 0U : ~0U);
}

// Prepares the next feature's term of the hash that selects validation rows. A row's hash is
// Σ frequency_j·log(factor_j·input_j) modulo 2³², where input = offset + scale·value undoes the
// standardization. Unlike an ordinary hash, it barely changes with rounding errors. A frequency is
// a random multiplier, which must be large enough to spread different rows over all hashes.
void ValidationRows::add_feature(const InputFeature& feature) {
  // Choose the size of the feature's frequency. The logarithm of a column far from 0 barely varies,
  // so such a column needs more bits. They grow in coarse steps, so that slightly different
  // estimates of the spread give the same result.
  constexpr int kBitsPerStep = 7;
  int bits = frequency_bits_;
  double max_offset = 180 * feature.spread;  // The largest offset for which `bits` suffice.
  while (max_offset < std::abs(feature.offset) && bits < 32) {
    bits += kBitsPerStep;
    max_offset *= 1 << kBitsPerStep;
  }

  // Derive an odd frequency and a factor in [0.5, 1) from the feature's id. The factor gives equal
  // values of different features unrelated logarithms.
  const std::uint64_t random = mix64(std::uint64_t{feature.id} + 1);
  const double factor = 0.5 + 0x1p-33 * static_cast<std::uint32_t>(random);
  Term term{.scale = static_cast<float>(factor * feature.scale),
            .offset = static_cast<float>(factor * feature.offset),
            .frequency = static_cast<std::uint32_t>(random >> (64 - bits)) | 1U};

  // Sparse rows omit their zeros, so hash_row() starts from the hash of a row of zeros.
  term.zero_hash = term.hash(0.0F);
  empty_row_hash_ += term.zero_hash;
  terms_.push_back(term);
}

// Returns the sum of Term::hash() over all features. It starts from a row of zeros, and replaces
// the terms of the stored values, so that both layouts give the same hash.
std::uint32_t ValidationRows::hash_row(const RowMatrix& rows, std::uint64_t row) const {
  const auto features = rows.features(row);
  const auto values = rows.values(row);
  std::uint32_t hash = empty_row_hash_;
  const auto add = [&](std::size_t index, float value) {
    hash += terms_[index].hash(value) - terms_[index].zero_hash;
  };

  if (rows.is_dense()) {
    for (std::size_t i = 0; i < values.size(); ++i) add(i, values[i]);
  } else {
    // Rows are hashed in order, so the terms of a later row can be loaded in the meantime.
    for (const std::uint32_t index : rows.features(std::min(row + 2, rows.row_count() - 1))) {
      __builtin_prefetch(&terms_[index]);
    }
    for (std::size_t i = 0; i < values.size(); ++i) add(features[i], values[i]);
  }
  return hash;
}

std::uint8_t ValidationRows::find_arc(const TrainingRows& rows, std::uint64_t row) const {
  const std::span<const std::uint32_t> groups = rows.labels().groups();
  // The hash of a group must be independent of the one that selects the test rows.
  const std::uint64_t hash =
      groups.empty() ? hash_row(rows.matrix(), row) : mix64(~std::uint64_t{groups[row]}) >> 32U;
  const auto arc = static_cast<std::uint8_t>(1 + (kArcs * hash >> 32U));
  rows.cached_hash(row).store(arc, std::memory_order_relaxed);  // See contains().
  return arc;
}

}  // namespace hogwild::sgd
