#include "sgd/job/local_data.hpp"

#include "sgd/job/data_summary.hpp"

namespace hogwild::sgd {

bool LocalData::shares_shard_statistics() const { return summary && summary->shard_statistics; }

}  // namespace hogwild::sgd
