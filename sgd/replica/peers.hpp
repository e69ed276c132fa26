#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <random>
#include <ranges>
#include <set>
#include <vector>

#include "sgd/replica/ids.hpp"
#include "sgd/replica/ranking.hpp"
#include "sgd/replica/rates.hpp"
#include "sgd/replica/run_info.hpp"
#include "sgd/replica/status.hpp"
#include "sgd/replica/timeouts.hpp"
#include "sgd/replica/wire.hpp"

namespace hogwild::sgd {

/// A member of the cluster, as membership sees it.
struct MemberView {
  PeerId id = 0;
  std::uint64_t start_time = 0;  ///< Unix time in ms at which its process started
  std::uint64_t name_key = 0;    ///< a hash of its name, which chooses its rows in synchronous runs
  bool is_lost = false;          ///< dead only because of its silence; it may be alive and cut off
};

/// Another live member: its latest status, and how reliable it is.
struct Peer {
  std::uint64_t start_time = 0;
  std::uint64_t name_key = 0;
  Instant joined_at{};  ///< when it became a member
  bool has_heartbeat = false;
  Heartbeat heartbeat;  ///< the newest one, without points and coverage
  std::map<OriginId, VersionVectorEntry> version_vector;
  Instant last_heartbeat_at{};                    ///< its newest status
  Instant last_active_at{};                   ///< its newest status with is_at_work
  std::optional<Instant> first_seen_in_run_at;     ///< when it first named a run
  std::optional<Instant> failing_since;  ///< no request was answered since
  Instant retry_at{};                   ///< for a run that only it is known to have
  RejectionCounts rejections{};
  /// The shortest round trip that its statuses have shown.
  std::chrono::nanoseconds best_round_trip = std::chrono::nanoseconds::max();
  std::uint64_t requested_ack = 0;        ///< it waits for an Ack of its deltas up to this number
  std::uint32_t unanswered_requests = 0;  ///< for an Ack, since it was last heard
  /// Limits the datagrams that are sent to it again. An honest member needs fewer.
  TokenBucket retransmit_limit{10'000, 2'000};

  /// The number up to which it has all of an origin's datagrams.
  [[nodiscard]] std::uint64_t cumulative_ack(OriginId origin) const;
  /// Whether it has any of these datagrams of an origin.
  [[nodiscard]] bool has_any_delta(OriginId origin, std::span<const SeqRange> ranges) const;
  /// Records that it has all of an origin's datagrams up to `seq`.
  void acknowledge(OriginId origin, std::uint64_t seq);
};

/// The number of members that stand for all others in flow control and congestion control.
inline constexpr std::size_t kMaxWitnesses = 8;

/// The other members of the cluster, their runs, and which one to ask for something.
/// Threads: network thread only.
class Peers {
 public:
  struct Changes {
    std::vector<PeerId> joined;
    std::map<PeerId, Peer> departed;
  };
  /// Sets the live and the lost members.
  Changes set_members(const std::vector<MemberView>& members, Instant now);
  /// This member is in `run` now, with these founders.
  void enter_run(RunId run, std::vector<PeerId> initial_members);
  /// Records a status, and the round trip that it shows. Returns false if a newer one was heard.
  bool record_heartbeat(PeerId from, const Heartbeat& heartbeat, Instant now);

  [[nodiscard]] auto begin() const { return live_.begin(); }
  [[nodiscard]] auto end() const { return live_.end(); }
  [[nodiscard]] std::size_t size() const { return live_.size(); }
  [[nodiscard]] bool empty() const { return live_.empty(); }
  [[nodiscard]] bool contains(PeerId id) const { return live_.contains(id); }
  /// Null if it is not alive.
  [[nodiscard]] const Peer* find(PeerId id) const;
  [[nodiscard]] Peer* find(PeerId id);

  /// Returns the live member of this run that publishes as `origin`, or 0.
  [[nodiscard]] PeerId find_owner(OriginId origin) const;
  /// Returns the timers that suit these members and the delays of their statuses.
  [[nodiscard]] const Timeouts& timeouts() const { return timeouts_; }
  /// Returns true if the member's latest status is recent.
  [[nodiscard]] bool is_fresh(const Peer& peer, Instant now) const;

  [[nodiscard]] bool is_in_run(const Peer& peer) const {
    return run_ != 0 && peer.has_heartbeat && peer.heartbeat.run == run_;
  }
  /// The members that are in this member's run, or joining it, with their ids.
  [[nodiscard]] auto in_run() const {
    return live_ |
           std::views::filter([this](const auto& entry) { return is_in_run(entry.second); });
  }
  /// The last status of a live member of this run, or nullptr.
  [[nodiscard]] const Heartbeat* find_heartbeat(PeerId id) const;
  /// A founder that is not in the run yet.
  [[nodiscard]] bool is_missing_initial_member(PeerId id, const Peer& peer) const;
  /// The ids of the members for which `wanted(peer)` is true.
  [[nodiscard]] std::vector<PeerId> filter(auto&& predicate) const {
    std::vector<PeerId> found;
    for (const auto& [id, peer] : live_) {
      if (predicate(peer)) found.push_back(id);
    }
    return found;
  }
  /// Returns the first `count` members after `id`, in the ring of ids, for which
  /// `wanted(id, peer)` is true.
  [[nodiscard]] std::vector<PeerId> successors(PeerId id, std::size_t count, auto&& predicate) const {
    std::vector<PeerId> found;
    auto next = live_.upper_bound(id);
    for (std::size_t seen = 0; seen < live_.size() && found.size() < count; ++seen, ++next) {
      if (next == live_.end()) next = live_.begin();
      if (predicate(next->first, next->second)) found.push_back(next->first);
    }
    return found;
  }
  /// Returns the ids of the members of in_run() for which `wanted(peer)` is true.
  [[nodiscard]] std::vector<PeerId> filter_in_run(auto&& predicate) const {
    return filter([&](const Peer& peer) { return is_in_run(peer) && predicate(peer); });
  }
  /// Whether `holds(peer)` for a member of in_run().
  [[nodiscard]] bool any_in_run(auto&& predicate) const {
    return std::ranges::any_of(in_run() | std::views::values, predicate);
  }
  /// Members of the run that fell silent, see MemberView::is_lost.
  [[nodiscard]] const std::set<PeerId>& lost() const { return lost_; }
  /// Adds a member that fell silent before this one joined, unless it is alive here.
  void add_lost(PeerId id) {
    if (!contains(id)) lost_.insert(id);
  }
  /// Whether a lost member may still return. It then needs the newer deltas.
  [[nodiscard]] bool is_lost_member_expected() const { return is_lost_member_expected_; }

  /// Chooses one of `candidates` to ask for something, or returns 0 if there are none. Peers that
  /// were heard lately come first, and those whose last request failed last.
  [[nodiscard]] PeerId choose_source(std::vector<PeerId> candidates, std::mt19937_64& random) const;
  /// Notes whether a member answered a request. The longer it fails, the more rarely it is asked
  /// for its run.
  void record_response(PeerId from, bool is_success, Instant now);
  /// Whether the process of an origin is alive, so that its own status counts.
  [[nodiscard]] bool has_fresh_owner(OriginId origin, Instant now) const;

  /// Counts something that `from` sent and that is not used.
  void record_rejection(PeerId from, Rejection reason);
  /// Rejected messages of all members since the start of the process.
  [[nodiscard]] const RejectionCounts& rejections() const { return rejections_; }
  /// Rejected messages of one member; zeros if it is not alive.
  [[nodiscard]] RejectionCounts rejections_from(PeerId id) const;

 private:
  void measure_round_trip(Peer& peer, const Heartbeat& heartbeat, Instant now);

  std::map<PeerId, Peer> live_;
  std::map<OriginId, PeerId> owners_;  ///< the origin in the latest status of each live member
  Timeouts timeouts_;
  std::set<PeerId> lost_;
  bool is_lost_member_expected_ = false;
  RunId run_ = 0;
  std::vector<PeerId> initial_members_;  ///< ascending
  RejectionCounts rejections_{};
};

}  // namespace hogwild::sgd
