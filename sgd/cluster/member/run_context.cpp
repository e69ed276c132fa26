#include "sgd/cluster/member/run_context.hpp"

#include <algorithm>
#include <cassert>
#include <iterator>
#include <limits>
#include <utility>

#include "sgd/cluster/train/async_mode.hpp"
#include "sgd/cluster/train/sync_mode.hpp"
#include "sgd/job/repeated_work.hpp"
#include "sgd/sampling/partition_sampler.hpp"

namespace hogwild::sgd {

// ── Stopping ──

void RunContext::request_stop(StopReason reason, Instant now, RunOutbox& out, std::string note) {
  assert(note.size() <= StopOrder::kMaxNoteBytes);
  if (stop_order()) return;
  lifecycle().adopt_stop({updates(), local_.id(), reason, std::move(note)}, now, out);
}

void RunContext::check_overflow(Instant now, RunOutbox& out) {
  const SharedSums& sums = replica().sums();
  if (const std::int64_t index = sums.overflowed_index(); index >= 0 && !stop_order()) {
    const std::size_t rank = static_cast<std::size_t>(index) / sums.layout().outputs();
    out.warn("overflow", {{"reason", "the gradient sum of feature " +
                                         std::to_string(spec().constants.feature_ids[rank] + 1) +
                                         " is too large; scale this feature down"}});
    request_stop(StopReason::kOverflow, now, out);
  }
  if (sums.is_full()) request_stop(StopReason::kSumLimit, now, out);

  // Stop well before the update count grows too large for the messages that carry it.
  if (sums.updates() > ByteReader::kMaxCounter / 2) request_stop(StopReason::kOverflow, now, out);
}

// ── Copies and evaluations ──

std::vector<PeerId> RunContext::find_members_ahead_in_finish() const {
  if (final_record()) return {};
  // The last pass counts as known too. A member that takes part in the passes needs no transfer,
  // because its next task tells it which request to save.
  const std::uint64_t known = std::max(finish().saved_pass(), finish().last_pass());
  return peers().filter_in_run([&](const Peer& peer) {
    return peer.heartbeat.saved_pass() >= known + FinishProgress::kMaxLag;
  });
}

// ── Queries ──

bool RunContext::is_lost_member_expected() const {
  return std::ranges::any_of(peers().gone(), [this](const MemberView& member) {
    return member.is_lost && attendance().contains(member.id, member.name);
  });
}

// Deltas that no live member has are lost for good, and are not counted.
std::uint64_t RunContext::replica_lag() const {
  std::uint64_t sum = 0;
  for (const Gap& gap : replica().gaps()) {
    const auto has_some = [&](const Peer& peer) {
      return peer.has_any_delta(gap.origin, gap.missing);
    };

    const bool is_recoverable = peers().find_owner(gap.origin) != 0 || peers().any_in_run(has_some);
    if (is_recoverable) sum += gap.count;
  }
  return sum;
}

std::uint64_t RunContext::lag() const {
  const auto knows_this_origin = [this](PeerId, const Peer& peer) {
    return peers().is_in_run(peer) && peer.version_vector.contains(replica().self());
  };

  // A peer's lag is (deltas published) − (deltas that it has received, with or without a gap).
  std::vector<std::uint64_t> lags;
  for (const PeerId id : peers().successors(local_.id(), kMaxWitnesses, knows_this_origin)) {
    const VersionVectorEntry& entry = peers().find(id)->version_vector.at(replica().self());
    std::uint64_t received = entry.cumulative_ack;
    for (const SeqRange& range : entry.selective_acks) received += range.last - range.first + 1;
    lags.push_back(replica().last_seq() - std::min(received, replica().last_seq()));
  }

  if (lags.empty()) return 0;
  const auto middle = lags.begin() + static_cast<std::ptrdiff_t>(lags.size() / 2);
  std::ranges::nth_element(lags, middle);
  return *middle;
}

std::unique_ptr<CommitPolicy> make_commit_policy(const LocalMember& local, RunState& state,
                                                 const Coverage& coverage, Rounds* rounds) {
  if (rounds != nullptr) return std::make_unique<RoundCommits>(local, state, *rounds);
  return std::make_unique<ImmediateCommits>(local.peers(), state.replica(), coverage);
}

RunContext::RunContext(LocalMember& local, PreparedRun& run, SnapshotSource source, Instant now)
    : RunState(run, source, local.options(), now),
      Coverage(local, *this),
      local_(local),
      rounds_(make_rounds(local, *this, now)),
      commits_(make_commit_policy(local, *this, *this, rounds_.get())) {}

}  // namespace hogwild::sgd
