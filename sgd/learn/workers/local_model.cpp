#include "sgd/learn/workers/local_model.hpp"

#include <algorithm>
#include <bit>
#include <cassert>
#include <cmath>

namespace hogwild::sgd {
namespace {

/// An unchanged tile is rebuilt once the relative error of its weights may exceed this value. The
/// value was chosen by hand, as a trade-off between the cost of rebuilds and the accuracy of the
/// scores.
constexpr float kMaxScaleError = 0.02F;

/// The number of weights that count as frequent. In a model of this size, each window writes most
/// tiles, so dirty flags would cost more than they save.
constexpr std::uint32_t kFrequentWeights = 1 << 17;
constexpr std::uint32_t kFrequentStripes = kFrequentWeights / PendingDelta::kStripeSize;

/// The order in which an exchange visits the stripes: first the stripes of the frequent features,
/// then the stripes in its RareSlice, and finally the stripes that it does not cover.
class StripeOrder {
 public:
  StripeOrder(std::uint32_t stripes, std::uint32_t first_stripe, RareSlice slice)
      : frequent_(std::min(stripes, kFrequentStripes)),
        rare_(stripes - frequent_),
        first_frequent_(first_stripe),
        first_rare_(static_cast<std::uint64_t>(slice.start * rare_)),
        end_rare_(slice.is_whole() ? first_rare_ + rare_
                                   : static_cast<std::uint64_t>(slice.end() * rare_)) {}

  /// Returns the number of leading stripes that the exchange covers.
  [[nodiscard]] std::uint32_t covered_count() const {
    return frequent_ + std::min(rare_, static_cast<std::uint32_t>(end_rare_ - first_rare_));
  }
  [[nodiscard]] std::uint32_t operator[](std::uint32_t position) const {
    if (position < frequent_) return (first_frequent_ + position) % frequent_;
    return frequent_ + static_cast<std::uint32_t>((first_rare_ + position - frequent_) % rare_);
  }

 private:
  std::uint32_t frequent_;
  std::uint32_t rare_;
  std::uint32_t first_frequent_;
  std::uint64_t first_rare_;
  std::uint64_t end_rare_;
};

}  // namespace

LocalModel::LocalModel(std::uint32_t worker, const UpdateRule& rule, SumsLayout layout,
                       const Kernels& kernels, std::span<const float> overlap)
    : worker_(worker),
      rule_(rule),
      layout_(layout),
      kernels_(kernels),
      overlap_(overlap),
      is_wide_(layout.sum_count() > kFrequentWeights),
      u_(layout.padded_sum_count()),
      u_start_(layout.padded_sum_count()),
      inverse_scale_(layout.padded_sum_count()),
      is_dirty_(layout.tile_count(), 1),
      tiles_(layout.tile_count()),
      repeated_rho_(layout.outputs() + kTileSize),
      tile_rho_(kTileSize),
      tile_preconditioner_(kTileSize),
      tile_overlap_(kTileSize) {
  assert(rule.feature_count() == layout.features());
  assert(overlap.empty() || (overlap.size() == layout.features() && rule.l1 == 0.0));
  tracker_.factors.rho.resize(layout.outputs());
}

void LocalModel::initialize() {
  std::ranges::fill(u_.span(), 0.0F);
  std::ranges::fill(u_start_.span(), 0.0F);
  std::ranges::fill(inverse_scale_.span(), 1.0F);

  for (std::uint32_t tile = 0; tile < layout_.tile_count(); ++tile) {
    const float* const preconditioner =
        expand_to_tile(rule_.preconditioner, tile * kTileSize, tile_preconditioner_);
    // Non-negative floats sort like their bit patterns, and the integer maximum vectorizes.
    std::int32_t max_bits = 0;
    for (std::uint32_t i = 0; i < kTileSize; ++i) {
      max_bits = std::max(max_bits, std::bit_cast<std::int32_t>(preconditioner[i]));
    }
    tiles_[tile].max_preconditioner = std::bit_cast<float>(max_bits);
  }
}

// Moves this worker's new gradients into the node's `pending` sums, and rebuilds its private
// weights from `pending` and `shared`. It works by stripes, which are ranges of weights, and covers
// all frequent features, but only `slice` of the rare ones.
void LocalModel::exchange(PendingDelta& pending, const SharedSums& shared,
                          const ExchangeFactors& factors, RareSlice slice) {
  // Each output's ρ, which damps its steps, is positive once any factors have been adopted.
  const bool is_first_exchange = tracker_.factors.rho.front() == 0.0F;
  if (is_first_exchange) {
    initialize();
    slice.size = 1.0;
  }

  tracker_.advance(factors);

  // Repeat the outputs' ρ, so that they line up with the weights (features, outputs).
  for (std::size_t i = 0; i < repeated_rho_.size(); ++i) {
    repeated_rho_[i] = factors.rho[i % layout_.outputs()];
  }

  const ReplaceableSums::Lease sums = shared.gradient_sums();
  const StripeOrder order(pending.stripe_count(), pending.first_stripe(worker_), slice);
  has_unmerged_ = order.covered_count() < pending.stripe_count();
  for (std::uint32_t i = 0; i < order.covered_count(); ++i) {
    exchange_stripe(order[i], pending, *sums);
  }

  // Unmerged gradients are stored multiplied by factors.lookahead. If that has changed, they must
  // be rescaled even in the stripes outside the slice.
  if (tracker_.must_rebuild) {
    for (std::uint32_t i = order.covered_count(); i < pending.stripe_count(); ++i) {
      rescale_stripe(order[i]);
    }
  }

  // After a snapshot, drains move gradients to the new sums, where this exchange has missed them.
  if (shared.has_replaced(*sums)) exchange(pending, shared, factors, slice);
}

// Adopts the `next` factors, and adds the relative change of ρ to the drift.
void LocalModel::FactorTracker::advance(const ExchangeFactors& next) {
  built_lookahead = factors.lookahead;
  must_rebuild =
      next.lookahead != factors.lookahead || next.cluster_lookahead != factors.cluster_lookahead;

  float step = 0.0F;
  max_rho = 0.0F;
  for (std::size_t c = 0; c < factors.rho.size(); ++c) {
    // On the first call the old ρ is 0, so the step is infinite and every tile is stale.
    step = std::max(step, std::abs(std::log(next.rho[c] / factors.rho[c])));
    max_rho = std::max(max_rho, next.rho[c]);
  }

  must_rebuild = must_rebuild || !std::isfinite(step);
  if (std::isfinite(step)) drift += step;
  factors = next;
}

// Returns true if the step sizes of a tile are out of date. If ρ changes by a small fraction, then
// im = 1/(1 + ρ·sv) changes by at most min(1, ρ·sv) times that fraction.
bool LocalModel::FactorTracker::is_stale(const TileState& state) const {
  const float sensitivity = max_rho * state.max_preconditioner;
  return must_rebuild || (drift - state.drift) * std::min(1.0F, sensitivity) > kMaxScaleError;
}

// Moves this worker's gradients for one `stripe` of the weights into the node's `pending` sums, and
// rebuilds these weights. A stripe consists of tiles of kTileSize weights, and a tile is skipped if
// its sums are unchanged and its step sizes are not stale.
void LocalModel::exchange_stripe(std::uint32_t stripe, PendingDelta& pending,
                                 const GradientSums& shared) {
  const std::uint32_t first = stripe * PendingDelta::kTilesPerStripe;
  const std::uint32_t end = std::min(first + PendingDelta::kTilesPerStripe, layout_.tile_count());

  for (std::uint32_t tile = first; tile < end; ++tile) {
    TileState& state = tiles_[tile];
    const std::uint32_t shared_version = shared.version(tile);

    // The pending sums enter the model times cluster_lookahead, which is 0 in synchronous mode.
    const bool has_own_gradients = is_dirty_[tile] != 0;
    const bool has_new_pending = tracker_.factors.cluster_lookahead != 0.0F &&
                                 state.pending_version != pending.tiles().version(tile);
    const bool has_new_shared = state.shared_version != shared_version;
    if (!has_own_gradients && !has_new_pending && !has_new_shared && !tracker_.is_stale(state)) {
      continue;
    }

    // Work on a copy of the sums, which other threads may change at any moment.
    const AtomicTiles::Copy sums =
        pending.tiles().read(tile, &shared.sums[std::size_t{tile} * kTileSize]);
    AtomicTiles::Tile new_unsent;
    const TileResult result = rebuild(tile, sums, new_unsent);
    state.pending_version =
        result.has_changed ? pending.merge(worker_, tile, sums, new_unsent) : sums.version();

    // A tile stays dirty if a gradient was too large to merge in one step (has_more). Training sets
    // the flags only in a wide model, so the tiles of a small model must always stay dirty.
    is_dirty_[tile] = result.has_more || !is_wide_ ? 1 : 0;
    has_unmerged_ = has_unmerged_ || result.has_more;
    has_overflowed_ = has_overflowed_ || result.has_overflowed;
    state.shared_version = shared_version;
    state.drift = tracker_.drift;
  }
}

TileResult LocalModel::rebuild(std::uint32_t tile, const AtomicTiles::Copy& sums,
                               AtomicTiles::Tile& new_unsent) {
  const std::uint32_t begin = tile * kTileSize;
  const float* const preconditioner =
      expand_to_tile(rule_.preconditioner, begin, tile_preconditioner_);
  const float* const overlap =
      overlap_.empty() ? nullptr : expand_to_tile(overlap_, begin, tile_overlap_);
  return kernels_.exchange_tile({.u = u_.data() + begin,
                                 .start = u_start_.data() + begin,
                                 .inverse_scale = inverse_scale_.data() + begin,
                                 .preconditioner = preconditioner,
                                 .rho = gather_rho(begin),
                                 .shared = sums.base.data(),
                                 .unsent = sums.values.data(),
                                 .new_unsent = new_unsent.data(),
                                 .built_lookahead = tracker_.built_lookahead,
                                 .lookahead = tracker_.factors.lookahead,
                                 .cluster_lookahead = tracker_.factors.cluster_lookahead,
                                 .overlap = overlap,
                                 .node_lookahead = tracker_.factors.node_lookahead});
}

const float* LocalModel::expand_to_tile(std::span<const float> by_feature, std::uint32_t begin,
                                        std::span<float> buffer) const {
  const std::uint32_t outputs = layout_.outputs();
  if (outputs == 1 && begin + kTileSize <= layout_.sum_count()) return by_feature.data() + begin;

  // Repeat the value of each feature for its outputs, and pad the last tile with zeros.
  std::uint32_t i = 0;
  const WeightPattern& pattern = rule_.pattern;
  for (std::size_t feature = pattern.find_feature(begin, outputs);
       i < kTileSize && feature < layout_.features(); ++feature) {
    const auto end = std::min<std::size_t>(kTileSize, pattern.size(feature + 1, outputs) - begin);
    for (; i < end; ++i) buffer[i] = by_feature[feature];
  }
  for (; i < kTileSize; ++i) buffer[i] = 0.0F;
  return buffer.data();
}

const float* LocalModel::gather_rho(std::uint32_t begin) {
  const WeightPattern& pattern = rule_.pattern;
  if (pattern.is_full()) return repeated_rho_.data() + begin % layout_.outputs();

  // The padding of the last tile may keep any ρ, because its preconditioner is 0.
  const std::uint32_t count = std::min(kTileSize, layout_.sum_count() - begin);
  const std::uint16_t* const outputs = pattern.lists().outputs.data() + begin;
  for (std::uint32_t i = 0; i < count; ++i) tile_rho_[i] = repeated_rho_[outputs[i]];
  return tile_rho_.data();
}

// Rescales the unmerged gradients of a stripe that this exchange does not cover, so that they match
// the new look-ahead used for subsequent gradients. The stripe keeps its old ρ until an exchange
// covers it.
void LocalModel::rescale_stripe(std::uint32_t stripe) {
  const float ratio = tracker_.factors.lookahead / tracker_.built_lookahead;
  const std::uint32_t begin = stripe * PendingDelta::kStripeSize;
  const std::size_t size = std::min(PendingDelta::kStripeSize, layout_.sum_count() - begin);
  float* const __restrict u = u_.data() + begin;
  const float* const __restrict start = u_start_.data() + begin;
  for (std::size_t i = 0; i < size; ++i) u[i] = start[i] + ratio * (u[i] - start[i]);
}

}  // namespace hogwild::sgd
