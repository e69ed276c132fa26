#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "membership/config.hpp"
#include "membership/counters.hpp"
#include "membership/member.hpp"
#include "membership/member_table.hpp"
#include "membership/outbox.hpp"
#include "membership/rumor_queue.hpp"
#include "membership/suspicion.hpp"
#include "membership/wire.hpp"

namespace hogwild::membership {

/// What this node knows about all members, and the rules by which claims change it.
///
/// Source: SWIM, 4.2 (incarnations, suspicion); Lifeguard (timeouts). Owns the table, the claims to
/// pass on, the suspicion timers and the burials. Invariants: the strength of what is known about
/// an id never falls; only this node raises its own incarnation; left is final; each change is
/// queued as a rumor; a member is suspect if and only if it has a timer.
class View {
 public:
  static constexpr Duration kMinAccuserAge = std::chrono::seconds(2);

  enum class ApplyResult {
    kIgnored,      // nothing new, or not believed
    kApplied,     // the view changed
    kNewSuspect,   // the view changed: the subject has just become suspect
    kNewAccuser,  // the subject was suspect and has one more accuser
    kNameInUse,  // not admitted: an older live member has the name
    kAddressInUse,  // not admitted: a live member has the address, and was not asked yet
    kAboutSelf,    // refuted, or nothing to refute
  };
  struct ApplyContext {
    Instant now;
    bool should_gossip = true;       // queue what was learned
    bool is_first_hand = false;  // an `alive` that came from the very address that it names
  };

  View(const SwimConfig& config, Profile self, Instant now);

  /// Believes the claim if it is stronger than what is believed. REQUIRES: the invariant of Claim.
  ApplyResult apply(const MemberUpdate& update, const ApplyContext& context, Outbox& out);
  /// This node's own accusation. `evidence` goes into the event.
  void accuse(std::uint64_t short_id, bool refused, std::string evidence, Instant now, Outbox& out);
  /// This node knows that the process is gone: dead at once.
  void declare_dead(std::uint64_t short_id, std::string evidence, Instant now, Outbox& out);
  /// A user declares that a suspect or dead member has left. Returns whether this changed anything.
  bool remove(std::uint64_t short_id, Instant now, Outbox& out);
  /// Whether an accusation of `subject` by `accuser` counts. The accuser must have been alive for
  /// two seconds in this node's view: a node that hears no member accuses all others, and is soon
  /// suspect itself. Accusations of this node always count, because it can refute them, and so do
  /// all while this node has just started.
  [[nodiscard]] bool can_accuse(std::uint64_t accuser, std::uint64_t subject, Instant now) const;
  /// Every suspicion lasts for some time from now on.
  void postpone_suspicions(Instant now);
  void record_contact(std::uint64_t short_id, Instant now);
  void record_probe(std::uint64_t short_id, Instant now);
  /// Whether to check an ICMP report that a member's port is closed. At most once per probe
  /// interval, because such reports can be forged.
  [[nodiscard]] bool try_start_closed_port_check(std::uint64_t short_id, Instant now);
  void add_rtt_sample(std::uint64_t short_id, Duration sample);
  /// How long to wait for an ack. A member that was never measured counts as one like all others.
  [[nodiscard]] Duration ack_timeout(const Member& member, Duration max_timeout) const;
  /// Changes the profile of this node. REQUIRES: id and name are as before.
  void set_profile(Profile profile, Instant now);
  /// This node has left: final.
  void leave(Instant now);
  [[nodiscard]] bool has_left() const { return table_.self().state == MemberState::kLeft; }

  /// Ends suspicions whose time is over, and reaps.
  void on_tick(Instant now, Outbox& out);
  [[nodiscard]] Instant next_deadline() const;

  /// The claim of this view about a member. For dead and left members it has no profile.
  [[nodiscard]] MemberUpdate make_update(const Member& member) const;
  [[nodiscard]] MemberUpdate make_update(const Tombstone& tombstone) const;
  /// The alive claim that introduces a live member, also a suspect.
  [[nodiscard]] static MemberUpdate make_alive_update(const Member& member);
  /// What two views have to exchange: the claims that are stronger here, and the ids whose claims
  /// are stronger there. Claims that need no profile are accepted at once, if `from` may make them.
  struct ViewDiff {
    std::vector<MemberUpdate> updates;
    std::vector<std::uint64_t> wanted;
  };
  ViewDiff reconcile(const std::vector<MemberSummary>& remote, std::uint64_t from, Instant now,
                       Outbox& out);
  [[nodiscard]] std::vector<MemberSummary> summaries() const;
  /// The introduction of a member, and its suspicion if there is one. Empty for an unknown id.
  [[nodiscard]] std::vector<MemberUpdate> make_full_updates(std::uint64_t short_id) const;

  /// How often a rumor is sent: factor * ceil(log2(N + 1)).
  [[nodiscard]] std::uint32_t retransmit_limit() const;
  /// A live member other than this node that has its name and started earlier; null if none.
  [[nodiscard]] const Member* find_older_name_holder() const;
  /// True if over a quarter of the members, and more than two, became suspect within the last two
  /// seconds.
  [[nodiscard]] bool is_suspicion_storm(Instant now) const;

  [[nodiscard]] const SwimConfig& config() const { return config_; }
  [[nodiscard]] const MemberTable& table() const { return table_; }
  [[nodiscard]] const TombstoneSet& tombstones() const { return tombstones_; }
  [[nodiscard]] BroadcastQueue& rumors() { return rumors_; }
  [[nodiscard]] const BroadcastQueue& rumors() const { return rumors_; }
  [[nodiscard]] LocalHealth& health() { return health_; }
  [[nodiscard]] const LocalHealth& health() const { return health_; }
  [[nodiscard]] SwimCounters& counters() { return counters_; }
  [[nodiscard]] const SwimCounters& counters() const { return counters_; }
  /// When the view last changed.
  [[nodiscard]] Instant last_change() const { return last_change_; }

 private:
  ApplyResult apply_to_self(const MemberUpdate& update, const ApplyContext& context, Outbox& out);
  ApplyResult admit(const MemberUpdate& update, const ApplyContext& context, Outbox& out);
  [[nodiscard]] bool evict_if_full(Instant now, Outbox& out);
  [[nodiscard]] Duration probe_order_offset(std::uint64_t short_id) const;
  ApplyResult check_address(const MemberUpdate& update, const ApplyContext& context);
  bool resolve_name_conflict(const Profile& newcomer, const ApplyContext& context, Outbox& out);
  ApplyResult apply_alive(Member& member, const MemberUpdate& update, const ApplyContext& context, Outbox& out);
  ApplyResult apply_suspect(Member& member, const MemberUpdate& update, const ApplyContext& context,
                        std::string evidence, Outbox& out);
  ApplyResult apply_dead_or_left(Member& member, const MemberUpdate& update, const ApplyContext& context,
                    std::string evidence, Outbox& out);
  void set_member_state(Member& member, MemberState state, std::uint32_t incarnation, Instant now);
  void refute(std::uint32_t incarnation, Instant now);
  void start_suspicion(const Member& member, Instant now);
  void update_suspicion(const Member& member, Instant now);
  void limit_confirmations();
  void expire_suspicions(Instant now, Outbox& out);
  void schedule_reap(Instant at);
  void reap(Instant now, Outbox& out);
  void replace_with_tombstone(std::uint64_t short_id, Instant now, Outbox& out);
  void apply_summary(const MemberSummary& summary, Instant now, Outbox& out);
  [[nodiscard]] std::string format_accusations(const std::vector<Accusation>& accusations) const;
  [[nodiscard]] std::string member_name(std::uint64_t short_id) const;

  // Fixed after construction.
  SwimConfig config_;

  MemberTable table_;
  TombstoneSet tombstones_;
  BroadcastQueue rumors_;
  std::map<std::uint64_t, Suspicion> suspicions_;  // by short id, of suspect members
  LocalHealth health_;
  RttEstimator cluster_rtt_;
  SwimCounters counters_;
  Instant last_change_;
  Instant next_reap_ = kNever;
  bool expelled_ = false;
};

}  // namespace hogwild::membership
