#include "sgd/learn/workers/local_model.hpp"

#include <algorithm>
#include <bit>
#include <cassert>
#include <cmath>

namespace hogwild::sgd {
namespace {

/// An unchanged tile is rebuilt once the relative error of its weights may exceed this value.
constexpr float kMaxScaleError = 0.02F;

/// A model with more positions than this is wide, and these first positions are its hot part. In a
/// smaller model each window writes most tiles, so dirty flags would cost more than they save.
constexpr std::uint32_t kHotPositions = 1 << 17;

}  // namespace

LocalModel::LocalModel(const UpdateRule& rule, SumsLayout layout, const Kernels& kernels)
    : rule_(rule),
      layout_(layout),
      kernels_(kernels),
      is_wide_(layout.sum_count() > kHotPositions),
      u_(layout.padded_sum_count()),
      u_start_(layout.padded_sum_count()),
      inverse_scale_(layout.padded_sum_count()),
      is_dirty_(layout.tile_count(), is_wide_ ? 0 : 1),
      tiles_(layout.tile_count()),
      repeated_rho_(layout.outputs() + kTileSize),
      tile_preconditioner_(kTileSize) {
  assert(rule.feature_count() == layout.features());
  tracker_.factors.rho.resize(layout.outputs());
}

void LocalModel::initialize() {
  std::ranges::fill(u_.span(), 0.0F);
  std::ranges::fill(u_start_.span(), 0.0F);
  std::ranges::fill(inverse_scale_.span(), 1.0F);
  for (std::uint32_t tile = 0; tile < layout_.tile_count(); ++tile) {
    const float* const preconditioner = tile_preconditioner(tile * kTileSize);
    // Non-negative floats sort like their bit patterns, and the integer maximum vectorizes.
    std::int32_t max_bits = 0;
    for (std::uint32_t i = 0; i < kTileSize; ++i) {
      max_bits = std::max(max_bits, std::bit_cast<std::int32_t>(preconditioner[i]));
    }
    tiles_[tile].max_preconditioner = std::bit_cast<float>(max_bits);
  }
}

std::uint32_t LocalModel::exchange(PendingDelta& pending, const SharedSums& shared,
                                   const ExchangeFactors& factors, ExchangeScope scope,
                                   std::uint32_t first_stripe, WhenBusy when_busy) {
  if (tracker_.factors.rho.front() == 0.0F) initialize();
  tracker_.advance(factors);
  for (std::size_t i = 0; i < repeated_rho_.size(); ++i) {
    repeated_rho_[i] = factors.rho[i % layout_.outputs()];
  }
  // After a change of s, a tile that is not rebuilt would mix gradients with the old and new s.
  const bool is_full = scope == ExchangeScope::kFull || !is_wide_ || tracker_.must_rebuild;
  has_unmerged_ = !is_full;
  std::uint32_t skipped = 0;
  const std::uint32_t stripes =
      is_full ? pending.stripe_count() : kHotPositions / PendingDelta::kStripeSize;
  for (std::uint32_t i = 0; i < stripes; ++i) {
    const std::uint32_t stripe = (first_stripe + i) % stripes;
    const PendingDelta::StripeLock lock = when_busy == WhenBusy::kWait
                                              ? pending.lock_stripe(stripe)
                                              : pending.try_lock_stripe(stripe);
    if (lock) {
      exchange_stripe(stripe, pending, shared);
    } else {
      skip_stripe(stripe, pending);
      has_unmerged_ = true;
      ++skipped;
    }
  }
  return skipped;
}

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

bool LocalModel::FactorTracker::is_stale(const TileState& state) const {
  const float sensitivity = max_rho * state.max_preconditioner;
  return must_rebuild || (drift - state.drift) * std::min(1.0F, sensitivity) > kMaxScaleError;
}

void LocalModel::exchange_stripe(std::uint32_t stripe, PendingDelta& pending,
                                 const SharedSums& shared) {
  const std::span<std::uint32_t> pending_versions = pending.versions(stripe);
  const std::uint32_t first = stripe * PendingDelta::kTilesPerStripe;
  const std::uint32_t end = std::min(first + PendingDelta::kTilesPerStripe, layout_.tile_count());
  for (std::uint32_t tile = first; tile < end; ++tile) {
    TileState& state = tiles_[tile];
    std::uint32_t& version = pending_versions[tile - first];
    const std::uint32_t shared_version = shared.version(tile);
    const bool is_dirty = is_dirty_[tile] != 0;
    // Changes to the pending delta affect the model only if s_cluster is not 0.
    const bool has_new_pending =
        tracker_.factors.cluster_lookahead != 0.0F && state.pending_version != version;
    if (!is_dirty && !has_new_pending && state.shared_version == shared_version &&
        !tracker_.is_stale(state)) {
      continue;
    }
    const TileResult result = rebuild(tile, pending, stripe, shared);
    if (result.has_changed) ++version;
    is_dirty_[tile] = result.has_more || !is_wide_ ? 1 : 0;
    has_unmerged_ = has_unmerged_ || result.has_more;
    has_overflowed_ = has_overflowed_ || result.has_overflowed;
    state.pending_version = version;
    state.shared_version = shared_version;
    state.drift = tracker_.drift;
  }
}

TileResult LocalModel::rebuild(std::uint32_t tile, PendingDelta& pending, std::uint32_t stripe,
                               const SharedSums& shared) {
  const std::uint32_t begin = tile * kTileSize;
  const std::uint32_t offset = begin - pending.stripe_begin(stripe);
  return kernels_.exchange_tile({.u = u_.data() + begin,
                                 .start = u_start_.data() + begin,
                                 .inverse_scale = inverse_scale_.data() + begin,
                                 .preconditioner = tile_preconditioner(begin),
                                 .rho = repeated_rho_.data() + begin % layout_.outputs(),
                                 .unsent = pending.unsent(stripe).data() + offset,
                                 .shared = shared.raw_sums(begin),
                                 .built_lookahead = tracker_.built_lookahead,
                                 .lookahead = tracker_.factors.lookahead,
                                 .cluster_lookahead = tracker_.factors.cluster_lookahead});
}

const float* LocalModel::tile_preconditioner(std::uint32_t begin) {
  const std::uint32_t outputs = layout_.outputs();
  if (outputs == 1 && begin + kTileSize <= layout_.sum_count())
    return rule_.preconditioner.data() + begin;
  std::uint32_t i = 0;
  for (std::uint32_t feature = begin / outputs; i < kTileSize && feature < layout_.features();
       ++feature) {
    const std::uint32_t end = std::min(kTileSize, (feature + 1) * outputs - begin);
    for (; i < end; ++i) tile_preconditioner_[i] = rule_.preconditioner[feature];
  }
  for (; i < kTileSize; ++i) tile_preconditioner_[i] = 0.0F;
  return tile_preconditioner_.data();
}

// A skipped stripe keeps its old ρ and is merged in a later exchange. If s has changed, its
// unmerged gradients are rescaled, because the gradients that follow use the new s.
void LocalModel::skip_stripe(std::uint32_t stripe, const PendingDelta& pending) {
  if (!tracker_.must_rebuild) return;
  const std::uint32_t begin = pending.stripe_begin(stripe);
  const std::uint32_t size = pending.stripe_size(stripe);
  const float ratio = tracker_.factors.lookahead / tracker_.built_lookahead;
  for (std::uint32_t i = begin; i < begin + size; ++i) {
    u_[i] = u_start_[i] + ratio * (u_[i] - u_start_[i]);
  }
  std::fill_n(is_dirty_.begin() + begin / kTileSize, (size + kTileSize - 1) / kTileSize,
              std::uint8_t{1});
}

}  // namespace hogwild::sgd
