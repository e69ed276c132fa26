#pragma once

// membership/view/ holds one node's knowledge of the cluster, and the rules by which gossiped
// updates change it. It sends nothing; Swim (membership/swim.hpp) does that.
//
// * View (this file) owns all of the following. No other class changes a member's state.
// * MemberTable stores the members and a digest of their states.
// * TombstoneSet remembers reaped members.
// * BroadcastQueue holds the updates that still have to be gossiped ("rumors").
// * Suspicion is the timer of one suspect. LocalHealth lengthens timeouts if this node is slow.
//
// Swim passes each received MemberUpdate to View::apply(). If the update overrides the member's
// current state, View changes the table, queues the update as a rumor, and emits a MemberEvent.
// Swim then piggybacks the queued rumors on its packets. The usual transitions of a member are:
//
//     alive --(failed probe)--> suspect --(timeout)--> dead --(10 minutes)--> tombstone
//     suspect or dead --(the member announces a higher incarnation)--> alive
//     any state --(leave, or removal by an operator)--> left --(10 minutes)--> tombstone

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "membership/types/config.hpp"
#include "membership/types/counters.hpp"
#include "membership/types/member.hpp"
#include "membership/types/outbox.hpp"
#include "membership/types/wire.hpp"
#include "membership/view/broadcast_queue.hpp"
#include "membership/view/member_table.hpp"
#include "membership/view/suspicion.hpp"

namespace hogwild::membership {

/// Holds this node's knowledge of all members, and applies gossiped updates to it. Owns the member
/// table, the updates that are still to be gossiped (rumors), the timers of suspects, and the
/// records of removed members (tombstones). A member's incarnation is the version of its state.
///
/// Invariants: the precedence() of a member's state never decreases; only this node increments its
/// own incarnation; "left" is final; a member is suspect if and only if it has a timer.
/// Source: SWIM, section 4.2 (incarnations, suspicion); Lifeguard (timeouts).
class View {
 public:
  /// Time for which a member must have been alive in this view before this node believes its
  /// reports that other members are unresponsive.
  static constexpr Duration kMinAccuserAge = std::chrono::seconds(2);

  /// The effect that a gossiped update about one member (the subject) had on this node's view.
  enum class ApplyResult {
    kIgnored,       ///< The update was stale, was about this node, or could not be applied.
    kApplied,       ///< The view changed.
    kNewSuspect,    ///< The subject became suspect in this incarnation.
    kNewAccuser,    ///< The subject was already suspect, and has a new or stronger accusation.
    kNameInUse,     ///< The newcomer was rejected, because an older alive member has its name.
    kAddressInUse,  ///< A live member has the newcomer's address, and must be probed first.
  };
  /// The time and the origin of a member update, and whether to pass the update on.
  struct ApplyContext {
    Instant now;
    /// True if an update that changes the view is queued for gossip to other members.
    bool should_gossip = true;
    /// True for an alive update that its subject sent itself, from the address that it announces.
    bool is_first_hand = false;
  };

  /// Creates a view that contains only this node, whose identity is `self`. It appends its changes
  /// to `events`, which must outlive it.
  View(const SwimConfig& config, Profile self, Instant now, std::vector<MemberEvent>& events);

  /// Applies a gossiped update about a member if it overrides that member's current state or adds
  /// an accuser, and appends the resulting MemberEvents to `events`. If the update calls this node
  /// suspect or dead, queues an alive update that refutes it.
  /// REQUIRES: `update` satisfies the invariants of MemberUpdate, or is about this node.
  ApplyResult apply(const MemberUpdate& update, const ApplyContext& context);
  /// Marks a live peer as suspect after a failed probe by this node, or adds this node to its
  /// accusers. `refused` is true if its port was closed. For a new suspect, appends a kSuspected
  /// event to `events`, with `evidence` as the human-readable cause.
  void accuse(std::uint64_t short_id, bool refused, std::string evidence, Instant now);
  /// Marks an alive or suspect peer as dead immediately, without waiting for a timeout. Appends a
  /// kFailed event to `events`, with `evidence` as the human-readable cause.
  void declare_dead(std::uint64_t short_id, std::string evidence, Instant now);
  /// Marks a suspect or dead member as left, at an operator's request, and appends a kLeft event to
  /// `events`. Returns false, and changes nothing, for any other member.
  bool remove(std::uint64_t short_id, Instant now);
  /// Returns true if this node should believe a report by the member `accuser` that the member
  /// `subject` is suspect or dead. Both are short ids. The accuser must have been alive for
  /// kMinAccuserAge, because a node that receives nothing accuses all others before it becomes
  /// suspect itself. Accusations against this node always count, so that it refutes them. All
  /// accusations count during this node's first kMinAccuserAge.
  [[nodiscard]] bool can_accuse(std::uint64_t accuser, std::uint64_t subject, Instant now) const;
  /// Ensures that no current suspect is declared dead by timeout within the next two probe
  /// intervals.
  void postpone_suspicions(Instant now);
  /// Records that a message from the member arrived at `now`. Ignores an unknown id.
  void record_contact(std::uint64_t short_id, Instant now);
  /// Records that an ack from the member arrived at `now`. Ignores an unknown id.
  void record_ack(std::uint64_t short_id, Instant now);
  /// Records that a helper relayed an ack from the member at `now`. Ignores an unknown id.
  void record_relayed_ack(std::uint64_t short_id, Instant now);
  /// Records that this node started to probe the member at `now`. Ignores an unknown id.
  void record_probe(std::uint64_t short_id, Instant now);
  /// Returns true if the caller should verify an ICMP error that says that the member's port is
  /// closed. Returns true at most once per probe interval, because ICMP errors can be forged.
  [[nodiscard]] bool try_start_closed_port_check(std::uint64_t short_id, Instant now);
  /// Adds a measured round-trip time to the member's estimate and to the cluster-wide estimate.
  void add_rtt_sample(std::uint64_t short_id, Duration sample);
  /// Returns the time to wait for an ack from `member`, at most `max_timeout`. Uses the
  /// cluster-wide RTT estimate if the member's RTT was never measured.
  [[nodiscard]] Duration ack_timeout(const Member& member, Duration max_timeout) const;
  /// Replaces this node's profile, increments its incarnation (the version of its state), and
  /// queues the change for gossip.
  /// Does nothing if the profile is unchanged or this node has left.
  /// REQUIRES: the id and the name are unchanged.
  void set_profile(Profile profile, Instant now);
  /// Marks this node as left, which is final. Drops all suspicion timers, and all queued gossip
  /// except the announcement of the leave, which carries `leave_reason`.
  void leave(Instant now, std::vector<std::byte> leave_reason = {});
  /// Returns true if leave() has been called.
  [[nodiscard]] bool has_left() const { return table_.self().state == MemberState::kLeft; }

  /// Declares suspects dead whose timeout has expired, and removes members that have been dead or
  /// left for SwimConfig::reap_after, keeping a Tombstone for each. Appends the kFailed and kReaped
  /// events to `events`.
  void on_tick(Instant now);
  /// Returns the time at which on_tick() next has work, or kNever.
  [[nodiscard]] Instant next_deadline() const;

  /// Returns an update that states the member's current state and incarnation in this view.
  [[nodiscard]] MemberUpdate make_update(const Member& member) const;
  /// Returns an alive update with the member's profile, even if the member is suspect. A node needs
  /// it to add the member to its table.
  [[nodiscard]] static MemberUpdate make_alive_update(const Member& member);
  /// The difference between this view and a peer's view, as found by reconcile().
  struct ViewDiff {
    std::vector<MemberUpdate> updates;  ///< Updates that the peer does not have yet.
    /// Short ids of members for which the peer has newer state.
    std::vector<std::uint64_t> wanted;
  };
  /// Compares this view with the member list `remote` of the peer with the short id `from`, and
  /// returns the updates that the two nodes have to exchange. Leaves, deaths and accusations
  /// against this node need no profile, so they are applied immediately, subject to can_accuse().
  /// Their MemberEvents are appended to `events`.
  ViewDiff reconcile(const std::vector<MemberSummary>& remote, std::uint64_t from, Instant now);
  /// Returns the id, incarnation and state of each member, for a peer to compare with its own view.
  [[nodiscard]] std::vector<MemberSummary> summaries() const;
  /// Returns all updates that a peer needs to learn a member's state: an alive update if the member
  /// is live, and a suspect, dead or left update if it is not alive. Returns no updates for an
  /// unknown id.
  [[nodiscard]] std::vector<MemberUpdate> make_full_updates(std::uint64_t short_id) const;

  /// Returns how many times each queued update is gossiped before it is dropped: kRetransmitFactor
  /// × ceil(log2(live members + 1)).
  [[nodiscard]] std::uint32_t retransmit_limit() const;
  /// Returns a live peer that has this node's name and started earlier, or null if there is none.
  [[nodiscard]] const Member* find_older_name_holder() const;
  /// Returns true if more than two members, and more than a quarter of the live members, became
  /// suspect within the last two seconds. This suggests a fault of this node's own network.
  [[nodiscard]] bool is_suspicion_storm(Instant now) const;

  [[nodiscard]] const SwimConfig& config() const { return config_; }
  [[nodiscard]] const MemberTable& table() const { return table_; }
  /// Returns the records of dead or left members that were removed from the table.
  [[nodiscard]] const TombstoneSet& tombstones() const { return tombstones_; }
  /// Returns the queue of updates that still have to be gossiped.
  [[nodiscard]] BroadcastQueue& rumors() { return rumors_; }
  [[nodiscard]] const BroadcastQueue& rumors() const { return rumors_; }
  /// Returns the estimate of this node's own slowness, which scales its timeouts.
  [[nodiscard]] LocalHealth& health() { return health_; }
  [[nodiscard]] const LocalHealth& health() const { return health_; }
  [[nodiscard]] SwimCounters& counters() { return counters_; }
  [[nodiscard]] const SwimCounters& counters() const { return counters_; }
  /// Returns the time at which a member was last added, or changed its state or incarnation.
  [[nodiscard]] Instant last_change() const { return last_change_; }

 private:
  /// Returns an update by this node, without a profile, accusations or a leave reason.
  [[nodiscard]] MemberUpdate make_update(MemberState state, std::uint64_t subject,
                                         std::uint32_t incarnation) const;
  void apply_to_self(const MemberUpdate& update, Instant now);
  void apply_summary(const MemberSummary& summary, std::uint64_t from, Instant now);
  void compare_summary(const MemberSummary& summary, ViewDiff& difference) const;
  ApplyResult admit(const MemberUpdate& update, const ApplyContext& context);
  [[nodiscard]] bool evict_if_full(Instant now);
  [[nodiscard]] Duration probe_order_offset(std::uint64_t short_id) const;
  ApplyResult check_address(const MemberUpdate& update, const ApplyContext& context);
  bool resolve_name_conflict(const Profile& newcomer, const ApplyContext& context);
  ApplyResult apply_alive(Member& member, const MemberUpdate& update, const ApplyContext& context);
  ApplyResult apply_suspect(Member& member, const MemberUpdate& update, const ApplyContext& context,
                            std::string evidence);
  ApplyResult apply_dead_or_left(Member& member, const MemberUpdate& update,
                                 const ApplyContext& context, std::string evidence);
  void set_member_state(Member& member, MemberState state, std::uint32_t incarnation, Instant now);
  /// Gossips that this node is alive, in the incarnation after `incarnation`.
  void announce_after(std::uint32_t incarnation, Instant now);
  void start_suspicion(const Member& member, Instant now);
  void update_suspicion(const Member& member, Instant now);
  void limit_confirmations();
  void expire_suspicions(Instant now);
  void schedule_reap(Instant at);
  void reap(Instant now);
  void replace_with_tombstone(std::uint64_t short_id, Instant now);
  [[nodiscard]] std::string format_accusations(const std::vector<Accusation>& accusations) const;

  // Fixed after construction.
  SwimConfig config_;
  std::vector<MemberEvent>* events_;

  MemberTable table_;
  TombstoneSet tombstones_;
  BroadcastQueue rumors_;
  std::map<std::uint64_t, Suspicion> suspicions_;  ///< One timer per suspect, by short id.
  LocalHealth health_;
  RttEstimator cluster_rtt_;
  SwimCounters counters_;
  Instant last_change_;
  Instant next_reap_ = kNever;
  bool expelled_ = false;
};

}  // namespace hogwild::membership
