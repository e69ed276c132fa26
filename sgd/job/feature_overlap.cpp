#include "sgd/job/feature_overlap.hpp"

#include <algorithm>
#include <cstdint>

#include "sgd/job/data_summary.hpp"
#include "sgd/rows/training/feature_index.hpp"

namespace hogwild::sgd {
namespace {

/// Returns the number of rows in the summaries of all nodes. The summary of a segment includes its
/// held-out rows.
std::uint64_t count_summarized_rows(const RunConstants& constants) {
  std::uint64_t rows = constants.rows;
  for (const SegmentSummary& segment : constants.segments) rows += segment.test_rows;
  return rows;
}

}  // namespace

std::vector<float> measure_feature_overlap(const RunSpec& spec, const LocalData& data) {
  if (!spec.is_read_in_parts() || !data.summary) return {};
  // The kernels scale a weight's steps and its L1 threshold by the same factor.
  if (spec.settings.l1 != 0) return {};

  const RunConstants& constants = spec.constants;
  const ColumnSummary& own = data.summary->columns;
  const auto all_rows = static_cast<double>(count_summarized_rows(constants));
  // The mean squares ignore sample weights, so they mix by the share of the rows. If this node's
  // rows weigh less than the others, a smaller share errs towards the full look-ahead.
  const double own_share = static_cast<double>(own.rows) / all_rows *
                           std::min(1.0, own.mean_weight / constants.mean_weight);
  if (own_share >= 1) return {};

  const FeatureIndex indices = FeatureIndex::make_compact(constants.feature_ids);
  std::vector<float> overlap(constants.feature_ids.size(), 1.0F);
  for (const FeatureSize& feature : own.features) {
    // --min-count may have dropped the feature. A centred feature has a value in all rows.
    const std::uint32_t index = indices.to_index(feature.id);
    if (index == FeatureIndex::kNoIndex || constants.subtracted_mean(index) != 0) continue;

    // The preconditioner is the root mean square of the scaled values in all rows.
    const double all_rms = constants.preconditioner[index] / constants.total_scale(index);
    const double rms_ratio = all_rms / feature.root_mean_square;
    const bool is_concentrated_here = rms_ratio < 1;  // False for NaN.
    if (!is_concentrated_here) continue;

    // The mean squares satisfy all = own_share·own + (1 − own_share)·others. Solve for others/own.
    const double ratio = (rms_ratio * rms_ratio - own_share) / (1 - own_share);
    overlap[index] = static_cast<float>(std::max(0.0, ratio));
  }
  return overlap;
}

}  // namespace hogwild::sgd
