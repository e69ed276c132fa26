#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "sgd/replica/ids.hpp"
#include "sgd/replica/wire.hpp"

namespace hogwild::sgd {

/// One member's line in a border.
struct RosterEntry {
  OriginId origin = 0;
  PeerId peer = 0;
  bool is_trainer = false;
  std::uint64_t last_seq = 0;  ///< its deltas up to this number are part of the state

  friend bool operator==(const RosterEntry&, const RosterEntry&) = default;
};

/// The border between two rounds: which deltas make up the state that all members train from next.
///
/// Borders merge: a member that applies two of them, in any order, has all deltas that either
/// counts. So two coordinators at once do no harm; the border with the higher number is followed.
struct RoundCommit {
  std::uint64_t number = 0;  ///< grows with each border and with each sign of life
  std::uint64_t term = 0;    ///< grows when another member coordinates
  std::uint64_t round = 0;
  std::uint64_t round_us = 0;       ///< how long members train in the next round
  bool has_started = false;             ///< false while the run still waits for its founders
  std::vector<RosterEntry> roster;  ///< the first member coordinates

  [[nodiscard]] PeerId coordinator() const { return roster.empty() ? 0 : roster.front().peer; }
  [[nodiscard]] bool is_newer_than(const RoundCommit& other) const {
    return std::pair(number, coordinator()) > std::pair(other.number, other.coordinator());
  }
  /// Null if the roster does not list `origin`.
  [[nodiscard]] const RosterEntry* find(OriginId origin) const;
  friend bool operator==(const RoundCommit&, const RoundCommit&) = default;
};

/// What a member has done. It goes to the coordinator, directly or through another member.
struct RoundReport {
  PeerId peer = 0;
  OriginId origin = 0;
  bool is_trainer = false;
  bool is_leaving = false;
  std::uint64_t commit_number = 0;       ///< of the newest border that the member has heard of
  std::uint64_t contributed_round = 0;  ///< its part of this round is complete …
  std::uint64_t last_seq = 0;      ///< … with its deltas up to this number
};

/// A datagram about rounds: a report, or one part of a border. Long rosters need several parts.
struct RoundMessage {
  RunId run = 0;
  std::uint8_t fragment_count = 0;  ///< of the border; 0: this is a report
  std::uint8_t fragment_index = 0;
  RoundCommit commit{};
  RoundReport report{};
};

/// Puts a border together from its datagrams.
class CommitAssembler {
 public:
  /// Returns the border if `message` completes it. REQUIRES: message.parts > 0.
  [[nodiscard]] std::optional<RoundCommit> add(PeerId from, const RoundMessage& message);

 private:
  std::vector<std::optional<RoundCommit>> fragments_;
  std::pair<PeerId, std::uint64_t> key_;  ///< sender and number of the border in parts_
};

/// Members that a roster can list.
inline constexpr std::size_t kMaxRosterSize = 1024;

[[nodiscard]] std::vector<Bytes> encode_commit(RunId run, const RoundCommit& commit);
[[nodiscard]] Bytes encode_round_report(RunId run, const RoundReport& report);
void code(Codec& codec, RoundCommit& commit);
void code(Codec& codec, RoundMessage& message);

}  // namespace hogwild::sgd
