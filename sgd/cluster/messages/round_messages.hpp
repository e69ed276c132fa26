#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "sgd/base/ids.hpp"
#include "sgd/cluster/replica/wire.hpp"

namespace hogwild::sgd {

/// One member's entry in the roster (the list of participants) of a synchronous round's commit.
struct RosterEntry {
  OriginId origin = 0;
  PeerId peer = 0;
  bool is_trainer = false;  ///< True if rounds wait for a contribution from this member.
  /// The commit includes this member's deltas up to this sequence number.
  std::uint64_t last_seq = 0;

  friend bool operator==(const RosterEntry&, const RosterEntry&) = default;
};

/// The coordinator's message that ends a synchronous round. It lists the deltas to apply from each
/// member. All members start the next round from the resulting state.
///
/// Commits can be merged: a member that applies two commits, in either order, ends up with every
/// delta that either commit includes. Two simultaneous coordinators are therefore harmless, and
/// members follow the commit with the higher number.
struct RoundCommit {
  /// Sequence number, which increases with each broadcast, including keep-alives.
  std::uint64_t number = 0;
  /// The number of times that the coordinator has changed. It is used only for display. Unlike a
  /// term in Raft, it does not decide which commit wins: is_newer_than() ignores it, and two
  /// coordinators may have the same term.
  std::uint64_t term = 0;
  std::uint64_t round = 0;     ///< The number of the round that this commit ends.
  std::uint64_t round_us = 0;  ///< The training time of the next round, in microseconds.
  bool has_started = false;    ///< False while the first round is waiting for the initial members.
  /// The members that take part in the rounds. The first entry is the coordinator.
  std::vector<RosterEntry> roster;

  /// Returns the member that coordinates the next round, or 0 if the roster is empty.
  [[nodiscard]] PeerId coordinator() const { return roster.empty() ? 0 : roster.front().peer; }
  /// Returns true if this commit has a higher number than `other`. Coordinator ids break ties.
  [[nodiscard]] bool is_newer_than(const RoundCommit& other) const {
    return std::pair(number, coordinator()) > std::pair(other.number, other.coordinator());
  }
  /// Returns the entry of the member that publishes its deltas as `origin`, or null if there is
  /// none.
  [[nodiscard]] const RosterEntry* find(OriginId origin) const;
  friend bool operator==(const RoundCommit&, const RoundCommit&) = default;
};

/// A member's report of its progress in the synchronous rounds. It is sent to the coordinator,
/// either directly or through another member.
struct RoundReport {
  PeerId peer = 0;
  OriginId origin = 0;
  bool is_trainer = false;  ///< True if the member contributes to rounds.
  bool is_leaving = false;  ///< True if the member asks to be removed from the roster.
  /// The number of the newest commit that the member has received.
  std::uint64_t commit_number = 0;
  /// The last round for which the member has published all of its deltas.
  std::uint64_t contributed_round = 0;
  /// The sequence number of the member's last delta in `contributed_round`.
  std::uint64_t last_seq = 0;
};

/// A datagram used in synchronous rounds. It holds either a RoundReport or one fragment of a
/// RoundCommit. Commits are fragmented because the roster may not fit in one datagram.
struct RoundMessage {
  RunId run = 0;
  std::uint8_t fragment_count = 0;  ///< The number of fragments of the commit; 0 for a report.
  std::uint8_t fragment_index = 0;
  /// The commit. Its roster contains only the entries in this fragment. Unused if the message is a
  /// report.
  RoundCommit commit{};
  RoundReport report{};  ///< The report. Used only if fragment_count is 0.
};

/// Reassembles a RoundCommit from its datagrams. It buffers the fragments of one commit at a time.
class CommitAssembler {
 public:
  /// Stores one fragment from member `from`. Returns the whole commit once it is complete.
  /// REQUIRES: `message` is a decoded fragment of a commit, not a report.
  [[nodiscard]] std::optional<RoundCommit> add(PeerId from, const RoundMessage& message);

 private:
  std::vector<std::optional<RoundCommit>> fragments_;
  /// Identifies the commit being reassembled in `fragments_`, by sender and commit number.
  std::pair<PeerId, std::uint64_t> key_;
};

/// The maximum number of members in the roster of a synchronous run.
inline constexpr std::size_t kMaxRosterSize = 1024;

/// Encodes `commit` as one or more RoundMessage datagrams of at most kMaxPayloadBytes bytes.
[[nodiscard]] std::vector<Bytes> encode_commit(RunId run, const RoundCommit& commit);
/// Encodes `report` as one RoundMessage datagram.
[[nodiscard]] Bytes encode_round_report(RunId run, const RoundReport& report);
/// Encodes or decodes a message, depending on the direction of `codec`.
void code(Codec& codec, RoundCommit& commit);
/// Encodes or decodes `message`, depending on the direction of `codec`.
void code(Codec& codec, RoundMessage& message);

}  // namespace hogwild::sgd
