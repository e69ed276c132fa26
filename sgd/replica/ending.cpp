#include "sgd/replica/ending.hpp"

#include <algorithm>

#include "sgd/replica/admission.hpp"

namespace hogwild::sgd {
namespace {

using std::chrono::seconds;

/// How long the nominee waits for members to stop and to hold the same datagrams.
constexpr seconds kLongestBarrier{10};
/// How long a confirmed member waits for the others.
constexpr seconds kLongestConfirmation{15};
/// The same for a member without a run. A short run may be over before that member has heard of it.
constexpr seconds kLongestJoin{2};
/// How long a finished member waits for the links of the upload, and for others to know them.
constexpr seconds kLongestUpload{60};
constexpr seconds kLongestFarewell{3};
/// After a restart of all the run does not end before this time: others may have saved more of it.
constexpr seconds kQuickReturn{10};

}  // namespace

// This member has all deltas of the others, and the sets of applied deltas are equal. By then,
// repair has delivered the missing deltas of dead members. Deltas that no live member has are void.
bool Ending::sees_all_stopped() const {
  const Replica& replica = run_.replica;
  // By rounds what was published must be counted as well.
  const auto has_part = [&](OriginId origin, std::uint64_t last) {
    if (!run_.rounds) return replica.contiguous(origin) >= last;
    return run_.is_at_reproducible_end() || replica.applied_through(origin) >= last;
  };
  if (!has_part(replica.self(), replica.last_seq())) return false;
  return std::ranges::all_of(run_.own.peers, [&](const auto& entry) {
    const Peer& peer = entry.second;
    const Status& status = peer.status;
    if (!peer.has_status) return false;  // it may be in the run: nothing was heard of it yet
    if (!run_.own.peers.is_in_run(peer) || status.phase < Phase::kTraining) return true;
    const bool has_record = status.final_id != 0 && status.final_id != given_up_;
    return status.phase >= Phase::kStopped && !has_record &&
           has_part(status.origin, status.last_seq) &&
           status.applied_hash == replica.applied_hash();
  });
}

bool Ending::may_measure(bool lacks_best_state, Instant now) const {
  if (run_.resumed && run_.resumed->has_others && now < run_.resumed->at + kQuickReturn) {
    return false;
  }
  if (now - run_.phase_since > kLongestBarrier) return true;
  // A run that goes on from a checkpoint may be over before the rows to measure it with are read.
  if (run_.info.constants.test_fingerprint != 0 && !run_.may_measure()) return false;
  if (lacks_best_state) return false;
  return sees_all_stopped() || run_.own.peers.any_in_run([&](const Peer& peer) {
    const Status& status = peer.status;
    return status.phase == Phase::kStopped && status.sees_all &&
           status.applied_hash == run_.replica.applied_hash();
  });
}

bool Ending::takes(const FinalRecord& record) {
  if (run_.phase == Phase::kDone || record.id() == given_up_) return false;
  if (run_.final_record && !run_.final_record->yields_to(record.examples, record.id())) {
    return false;
  }
  if (!is_clearly_more(run_.replica.sums().examples(), record.examples)) return true;
  given_up_ = record.id();
  return false;
}

bool Ending::wants_record_of(const Status& status) const {
  if (status.final_id == 0 || status.final_id == given_up_) return false;
  // A member that has confirmed a record has as many updates as the record.
  return !run_.final_record || (run_.phase < Phase::kDone && status.phase >= Phase::kConfirmed &&
                                run_.final_record->yields_to(status.examples, status.final_id));
}

bool Ending::gives_up_record(bool is_fetching, Instant now) {
  const auto has_state = [&](const Peer& peer) {
    return peer.status.confirms(run_.final_record->id());
  };
  if (run_.phase != Phase::kStopped || is_fetching || run_.own.peers.any_in_run(has_state)) {
    stateless_since_.reset();
    return false;
  }
  if (!stateless_since_) stateless_since_ = now;
  if (now - *stateless_since_ < kLongestConfirmation) return false;
  stateless_since_.reset();
  given_up_ = run_.final_record->id();
  return true;
}

bool Ending::is_done(Instant now) {
  const Peers& peers = run_.own.peers;
  const std::uint64_t final_id = run_.final_record->id();
  std::size_t in_run = 1;
  bool others_are_done = false;
  bool others_reached_all = true;
  std::vector<PeerId> late;
  for (const auto& [id, peer] : peers) {
    if (peer.has_status && !peers.is_in_run(peer)) {
      const bool is_about_to_join = peer.status.run == 0 && peer.status.is_loaded;
      if (is_about_to_join && now - run_.phase_since < kLongestJoin) return false;
      continue;
    }
    ++in_run;
    if (!peer.status.confirms(final_id)) {
      late.push_back(id);
    } else if (peer.status.phase == Phase::kDone) {
      others_are_done = true;
      others_reached_all = others_reached_all && peer.status.sees_all;
    }
  }
  const bool is_too_long = now - run_.phase_since > kLongestConfirmation;
  if (!late.empty() && !others_are_done && !is_too_long) return false;
  holders_ = in_run;
  if (!others_are_done || !others_reached_all) {
    holders_ -= late.size();
    unreached_ = std::move(late);
  }
  unreached_.insert(unreached_.end(), peers.lost().begin(), peers.lost().end());
  return true;
}

bool Ending::may_exit(PeerId uploader, Instant now) const {
  if (run_.phase != Phase::kDone) return false;
  const auto since = now - run_.phase_since;
  if (!run_.links) return uploader != run_.own.id && since > kLongestUpload;
  // The member that has the links stays until the others know them. While a member still loads, one
  // stays, so that it does not train a model of its own.
  return std::ranges::none_of(run_.own.peers, [&](const auto& entry) {
    const Peer& peer = entry.second;
    if (!run_.own.peers.is_in_run(peer)) {
      return peer.has_status && !peer.status.is_loaded && since < kLongestLoading;
    }
    return (peer.status.phase != Phase::kDone || !peer.status.knows_links) &&
           since <= kLongestUpload + kLongestFarewell;
  });
}

}  // namespace hogwild::sgd
