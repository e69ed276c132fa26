#pragma once

// Encodes the models and metrics of a run, for messages and checkpoints. Their sizes are not sent,
// but follow from the RunSpec, against which everything is validated.

#include <memory>

#include "sgd/base/codec.hpp"
#include "sgd/job/run_spec.hpp"
#include "sgd/learn/metrics/evaluation_report.hpp"
#include "sgd/learn/metrics/metric_sums.hpp"

namespace hogwild::sgd {

/// Encodes the record that `shared` points to, or decodes a new record into it.
template <typename Record>
void code_shared(Codec& codec, std::shared_ptr<const Record>& shared, const auto&... context) {
  if (codec.is_reading()) shared = std::make_shared<Record>();
  code(codec, const_cast<Record&>(*shared), context...);  // A writing Codec only reads it.
}

/// Encodes or decodes `sums`. The sizes of the per-label arrays are not sent, but follow from the
/// run's label `encoding`.
void code(Codec& codec, MetricSums& sums, const LabelEncoding& encoding);
/// Encodes or decodes `solution` without changing a bit.
void code(Codec& codec, Solution& solution, const RunSpec& spec);
/// Encodes or decodes `terms`, which may be null. Only a run with a recipe has terms.
void code_terms(Codec& codec, std::shared_ptr<const TermStatistics>& terms, const RunSpec& spec);
/// Encodes or decodes all fields of `result` except its number, depending on the direction of
/// `codec`. Decoding fails if the result does not match the run described by `spec`. `known` is a
/// model that both sides already have, and is therefore not sent.
void code(Codec& codec, EvaluationReport& result, const RunSpec& spec,
          const std::shared_ptr<const Solution>& known = nullptr);

}  // namespace hogwild::sgd
