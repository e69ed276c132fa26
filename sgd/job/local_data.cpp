#include "sgd/job/local_data.hpp"

#include "sgd/job/data_summary.hpp"

namespace hogwild::sgd {

LabelKind LocalData::label_kind(const RunSettings& settings) const {
  return guesses_task ? LabelKind::kGuess : to_label_kind(settings.loss);
}

bool LocalData::shares_shard_statistics() const { return summary && summary->shard_statistics; }

}  // namespace hogwild::sgd
