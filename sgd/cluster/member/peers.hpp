#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <random>
#include <ranges>
#include <vector>

#include "sgd/base/ids.hpp"
#include "sgd/cluster/member/rates.hpp"
#include "sgd/cluster/member/timeouts.hpp"
#include "sgd/cluster/member/wait.hpp"
#include "sgd/cluster/messages/snapshot.hpp"
#include "sgd/cluster/replica/wire.hpp"

namespace hogwild::sgd {

/// Identifies the result that a member has confirmed.
struct ResultId {
  std::uint64_t job_key = 0;  ///< See RunState::job_key().
  std::uint64_t record = 0;   ///< See FinalRecord::id().
  /// True if the member had confirmed another result before.
  bool has_withdrawn_confirmation = false;
};

/// SWIM's view of one other member, as passed to Run::set_members().
struct MemberView {
  PeerId id = 0;
  /// The member's process start time, in Unix milliseconds.
  std::uint64_t start_time = 0;
  /// Hash of the member's name, used to assign rows to it in synchronous runs and with --split.
  std::uint64_t name_key = 0;
  /// True if the member was declared dead only because it stopped responding. It may still be
  /// running on the other side of a network partition.
  bool is_lost = false;
  /// True if the member has left the cluster, or has been removed from it.
  bool has_left = false;
  std::string name{};
  bool has_failed = false;           ///< True if the member was refused, or its input was invalid.
  std::optional<ResultId> result{};  ///< Set if the member has left after confirming a result.
};

/// The protocol state that this member tracks for one other live member.
struct Peer {
  std::uint64_t start_time = 0;  ///< The peer's process start time, in Unix milliseconds.
  std::uint64_t name_key = 0;    ///< Hash of the peer's name, used to assign rows to it.
  std::string name;
  Instant joined_at{};  ///< When this member first learned of the peer.
  bool has_heartbeat = false;
  /// The peer's newest heartbeat, without the history rows and the version vector. The optional
  /// sections are absent until `has_heartbeat` is true.
  Heartbeat heartbeat;
  /// The deltas that the peer is known to have, collected from heartbeats and acks.
  std::map<OriginId, VersionVectorEntry> version_vector;
  Instant last_heartbeat_at{};
  Instant last_active_at{};  ///< When the peer last reported working on a coordinator task.
  /// When this member first received a heartbeat from the peer that contained a run id.
  std::optional<Instant> first_seen_in_run_at;
  /// When TCP requests to the peer started failing, if they are still failing.
  std::optional<Instant> failing_since;
  bool is_sending = false;  ///< True once the response to the current download begins to arrive.
  Instant retry_at{};  ///< Earliest time at which this member may retry joining the peer's run.
  /// The shortest round-trip time that was measured to the peer.
  std::chrono::nanoseconds best_round_trip = std::chrono::nanoseconds::max();
  /// The amount by which the latest round-trip time exceeded `best_round_trip`.
  std::chrono::nanoseconds queueing_delay{};
  /// If the peer has requested an Ack, the sequence number to acknowledge. Otherwise 0.
  std::uint64_t requested_ack = 0;
  /// The number of ack requests sent since the peer's last ack or heartbeat.
  std::uint32_t unanswered_requests = 0;
  /// Rate limit for retransmitting deltas to the peer. A well-behaved peer stays below it.
  TokenBucket retransmit_limit{/*per_second=*/10'000, /*burst=*/2'000};

  /// Returns the sequence number up to which the peer is known to have all deltas of `origin`.
  [[nodiscard]] std::uint64_t cumulative_ack(OriginId origin) const;
  /// Returns true if the peer is known to have at least one delta of `origin` in `ranges`.
  [[nodiscard]] bool has_any_delta(OriginId origin, std::span<const SeqRange> ranges) const;
  /// Records that the peer has all deltas of `origin` up to `seq`.
  void acknowledge(OriginId origin, std::uint64_t seq);
};

/// The maximum number of ack peers. A member uses only the acknowledgements of its ack peers for
/// flow control and congestion control, so the cost does not depend on the cluster size. The value
/// was chosen by hand. A larger value would sample the cluster better, but would require more acks.
inline constexpr std::size_t kMaxAckPeers = 8;

/// The table of other live members and their newest heartbeats. It also remembers members that
/// stopped responding, measures round-trip times, and chooses which peer to send a request to.
/// Iteration yields (PeerId, Peer) pairs, sorted by id.
///
/// Thread safety: network thread only.
class Peers {
 public:
  /// The members that a call to set_members() added and removed.
  struct Changes {
    std::vector<PeerId> joined;
    std::map<PeerId, Peer> departed;
  };
  /// Replaces the set of other members with `members`, which includes live, lost and departed
  /// members. Returns the members that were added and removed.
  Changes set_members(const std::vector<MemberView>& members, Instant now);
  /// Records that this member has entered `run`.
  /// REQUIRES: `initial_members` is sorted.
  void enter_run(RunId run, std::vector<PeerId> initial_members);
  /// Records that this process was suspended until `now`. Round trips that span the suspension are
  /// ignored, because they do not reflect network delays.
  void note_stall(Instant now) { stalled_until_ = now; }
  [[nodiscard]] Instant stalled_until() const { return stalled_until_; }
  /// Forgets all live members, because this member has left the cluster.
  void drop_all();
  /// Stores a heartbeat received from member `from`, and uses it to measure the round-trip time.
  /// Returns false and stores nothing if a newer heartbeat arrived recently.
  /// REQUIRES: contains(from).
  bool record_heartbeat(PeerId from, const Heartbeat& heartbeat, Instant now);

  [[nodiscard]] auto begin() const { return live_.begin(); }
  [[nodiscard]] auto end() const { return live_.end(); }
  [[nodiscard]] std::size_t size() const { return live_.size(); }
  [[nodiscard]] bool empty() const { return live_.empty(); }
  [[nodiscard]] bool contains(PeerId id) const { return live_.contains(id); }
  /// Returns the live member `id`, or null if there is none.
  [[nodiscard]] const Peer* find(PeerId id) const;
  /// Returns the live member `id` for modification, or null if there is none.
  [[nodiscard]] Peer* find(PeerId id);

  /// Returns the live member of this run that publishes deltas as `origin`, or 0 if there is none.
  [[nodiscard]] PeerId find_owner(OriginId origin) const;
  /// Returns the timeouts, which are adapted to the cluster's size and its round-trip times.
  [[nodiscard]] const Timeouts& timeouts() const { return timeouts_; }
  /// Returns the queueing delay that the paths to all members of the run have in common, and which
  /// therefore arises at this member. Returns 0 unless there are several paths.
  [[nodiscard]] std::chrono::nanoseconds find_own_delay() const;
  /// Returns true if the last heartbeat from `peer` is less than 2 seconds old. This limit is
  /// extended when the cluster is under load.
  [[nodiscard]] bool is_fresh(const Peer& peer, Instant now) const;

  /// Returns true if `peer` is in the same run as this member, according to its newest heartbeat.
  [[nodiscard]] bool is_in_run(const Peer& peer) const {
    return run_ != 0 && peer.has_heartbeat && peer.heartbeat.run == run_;
  }
  /// Returns a view of the (PeerId, Peer) pairs of the peers that are in this member's run or are
  /// joining it.
  [[nodiscard]] auto in_run() const {
    return live_ |
           std::views::filter([this](const auto& entry) { return is_in_run(entry.second); });
  }
  /// Returns the running section of the newest heartbeat from `id`, or null if that member does not
  /// hold the state of this run.
  [[nodiscard]] const RunningSection* find_running(PeerId id) const;
  /// Returns the updates per second of member `id`, or 0 if it is not known to be training now.
  [[nodiscard]] double find_current_rate(PeerId id, Instant now) const;
  /// Returns true if member `id` is one of the run's initial members but has not yet reported that
  /// it holds the run's state.
  [[nodiscard]] bool is_missing_initial_member(PeerId id, const Peer& peer) const;
  /// Returns the ids of the peers for which `predicate(peer)` is true.
  [[nodiscard]] std::vector<PeerId> filter(auto&& predicate) const {
    std::vector<PeerId> found;
    for (const auto& [id, peer] : live_) {
      if (predicate(peer)) found.push_back(id);
    }
    return found;
  }
  /// Returns up to `count` peers for which `predicate(peer_id, peer)` is true. The search starts
  /// after `id` and wraps around, treating the member ids as a ring.
  [[nodiscard]] std::vector<PeerId> successors(PeerId id, std::size_t count,
                                               auto&& predicate) const {
    std::vector<PeerId> found;
    auto next = live_.upper_bound(id);
    for (std::size_t seen = 0; seen < live_.size(); ++seen) {
      if (found.size() == count) break;
      if (next == live_.end()) next = live_.begin();
      if (predicate(next->first, next->second)) found.push_back(next->first);
      ++next;
    }
    return found;
  }
  /// Returns the ids of the peers in this member's run for which `predicate(peer)` is true.
  [[nodiscard]] std::vector<PeerId> filter_in_run(auto&& predicate) const {
    return filter([&](const Peer& peer) { return is_in_run(peer) && predicate(peer); });
  }
  /// Returns true if `predicate(peer)` is true for any peer in this member's run.
  [[nodiscard]] bool any_in_run(auto&& predicate) const {
    return std::ranges::any_of(in_run() | std::views::values, predicate);
  }
  /// Returns true if every peer in the run is known to have the deltas of `origin` up to `seq`.
  [[nodiscard]] bool have_acknowledged(OriginId origin, std::uint64_t seq) const;
  /// Returns the lost and departed members from the last call to set_members().
  [[nodiscard]] const std::vector<MemberView>& gone() const { return gone_; }
  /// Returns the name of the last member that announced `shard`, or "" if none did.
  [[nodiscard]] std::string find_shard_holder(const ShardKey& shard) const;
  /// Formats the names of the live members in `ids` as a phrase, such as "a, b, c and 4 others".
  [[nodiscard]] std::string format_names(const std::vector<PeerId>& ids) const;
  /// Returns a Wait that describes the download of `object` from one of the `donors`, which are
  /// live members.
  [[nodiscard]] Wait wait_for_transfer(const std::string& object,
                                       const std::vector<PeerId>& donors) const;

  /// Chooses a random member of `candidates` to send a request to, or returns 0 if the list is
  /// empty. Peers whose last request did not fail are preferred. Among those, peers with a recent
  /// heartbeat are preferred.
  [[nodiscard]] PeerId choose_source(std::vector<PeerId> candidates, std::mt19937_64& random) const;
  /// Records whether a TCP request to member `from` succeeded. After a failure, the next attempt to
  /// join that peer's run is delayed. The delay is a quarter of the time since requests started
  /// failing.
  void record_response(PeerId from, bool is_success, Instant now);
  /// Returns true if the member that publishes as `origin` is alive and has a recent heartbeat.
  [[nodiscard]] bool has_fresh_owner(OriginId origin, Instant now) const;

  /// Counts a rejected message.
  void record_rejection(Rejection reason);
  /// Returns the number of rejected messages from all members since the process started, by reason.
  [[nodiscard]] const RejectionCounts& rejections() const { return rejections_; }

 private:
  void measure_round_trip(Peer& peer, const Heartbeat& heartbeat, Instant now);
  void update_origin(PeerId id, Peer& peer, OriginId origin);

  std::map<PeerId, Peer> live_;
  /// Maps each origin to the live member that announces it in heartbeats.
  std::map<OriginId, PeerId> owners_;
  Timeouts timeouts_;
  Instant stalled_until_{};
  std::vector<MemberView> gone_;
  std::map<ShardKey, std::string> shard_holders_;
  RunId run_ = 0;
  std::vector<PeerId> initial_members_;  ///< The run's initial members, sorted by id.
  RejectionCounts rejections_{};
};

}  // namespace hogwild::sgd
