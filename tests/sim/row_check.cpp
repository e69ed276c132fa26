#include "tests/sim/row_check.hpp"

#include <algorithm>
#include <array>
#include <map>

namespace hogwild::sim {

std::uint64_t count_trained_rows(std::span<const WorkLog* const> logs, sgd::RunId run,
                                 const sgd::ReplicaSnapshot& result) {
  std::map<sgd::OriginId, sgd::VersionVectorEntry> applied;
  for (const auto& entry : result.version_vector) applied[entry.origin] = entry;
  for (const auto& entry : result.retired) applied[entry.origin] = entry;

  std::map<std::uint64_t, std::vector<bool>> is_trained_by_shard;
  for (const WorkLog* log : logs) {
    for (const WorkLog::Entry& work : log->entries()) {
      const std::array delta{sgd::SeqRange{.first = work.seq, .last = work.seq}};
      const bool counts = log->may_lose_deltas() || applied[work.origin].covers_any(delta);
      if (work.run != run || !counts) continue;

      std::vector<bool>& is_trained = is_trained_by_shard[work.shard];
      const std::uint64_t end = work.rows.first + work.rows.count;
      if (is_trained.size() < end) is_trained.resize(end);
      for (std::uint64_t row = work.rows.first; row < end; ++row) is_trained[row] = true;
    }
  }

  std::uint64_t rows = 0;
  for (const auto& [shard, is_trained] : is_trained_by_shard) {
    rows += static_cast<std::uint64_t>(std::ranges::count(is_trained, true));
  }
  return rows;
}

}  // namespace hogwild::sim
