#include "sgd/job/repeated_work.hpp"

#include <algorithm>

#include "sgd/job/sampling/block_sampler.hpp"

namespace hogwild::sgd {
namespace {

/// Healthy members also repeat a few blocks when they join or fail. Repeats beyond this fraction of
/// the run show that states were merged.
constexpr double kMaxHealthyShare = 0.03;
/// The fraction of the run that is added after a merge, so that even a late merge is followed by
/// the whole final decay and as many updates at full weight. With little noise in the targets, a
/// merged regression model needs both to return to within 1 % of the objective.
constexpr double kRecoveryShare = 0.2;

}  // namespace

// The counts are of blocks, which differ in size, so the repeated rows can only be estimated. This
// takes the smaller of two estimates.
std::uint64_t estimate_duplicate_updates(const RunSpec& spec, const BlockCounts& counts,
                                         std::uint64_t updates) {
  const BlockCounts::Visits visits = counts.visits();
  if (visits.extra == 0) return 0;

  // The first estimate subtracts the first visits from all updates, with blocks of the mean size.
  // It is exact at the end of an epoch.
  const std::uint64_t rows = spec.constants.rows;
  const double epochs_done =
      static_cast<double>(visits.first) / static_cast<double>(counts.blocks_per_epoch());
  const double surplus = static_cast<double>(updates) - epochs_done * static_cast<double>(rows);

  // The second is an upper bound: every repeated block had the full size.
  const double full_blocks = static_cast<double>(visits.extra) * BlockSampler::rows_per_block(rows);
  return static_cast<std::uint64_t>(std::clamp(surplus, 0.0, full_blocks));
}

std::uint64_t estimate_repeated_updates(const RunSpec& spec, const BlockCounts& counts,
                                        std::uint64_t updates) {
  auto repeated = static_cast<double>(estimate_duplicate_updates(spec, counts, updates));
  const double limit = spec.max_updates();
  if (repeated > kMaxHealthyShare * limit) repeated += kRecoveryShare * limit;
  return static_cast<std::uint64_t>(std::min(repeated, static_cast<double>(updates)));
}

}  // namespace hogwild::sgd
