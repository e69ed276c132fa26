#include "sgd/cluster/messages/round_messages.hpp"

#include <algorithm>
#include <cassert>
#include <utility>

namespace hogwild::sgd {
namespace {

/// The number of roster entries that fit into one datagram, even with the longest varints.
constexpr std::size_t kEntriesPerFragment = 44;
constexpr std::size_t kMaxCommitFragments =
    (kMaxRosterSize + kEntriesPerFragment - 1) / kEntriesPerFragment;

}  // namespace

const RosterEntry* RoundCommit::find(OriginId origin) const {
  const auto at = std::ranges::find(roster, origin, &RosterEntry::origin);
  return at == roster.end() ? nullptr : &*at;
}

static void code(Codec& codec, RosterEntry& entry) {
  codec.fixed(entry.origin, entry.peer);
  codec.flags(entry.is_trainer);
  codec.counter(entry.last_seq);
  codec.check([&] { return entry.origin != 0; });
}

void code(Codec& codec, RoundCommit& commit) {
  codec.counter(commit.number, commit.term, commit.round, commit.round_us);
  codec.flags(commit.has_started);
  codec.list(commit.roster, kMaxRosterSize);
  codec.check([&] { return !commit.roster.empty(); });
}

static void code(Codec& codec, RoundReport& report) {
  codec.fixed(report.peer, report.origin);
  codec.flags(report.is_trainer, report.is_leaving);
  codec.counter(report.commit_number, report.contributed_round, report.last_seq);
  codec.check([&] { return report.peer != 0 && report.origin != 0; });
}

void code(Codec& codec, RoundMessage& message) {
  codec.tag(MessageType::kRound);
  codec.fixed(message.run);
  codec.bounded(message.fragment_count, kMaxCommitFragments);
  if (message.fragment_count == 0) {
    code(codec, message.report);
    return;
  }

  codec.bounded(message.fragment_index, message.fragment_count - 1);
  code(codec, message.commit);
  codec.check([&] { return message.commit.roster.size() <= kEntriesPerFragment; });
}

std::vector<Bytes> encode_commit(RunId run, const RoundCommit& commit) {
  const std::size_t fragment_count =
      (commit.roster.size() + kEntriesPerFragment - 1) / kEntriesPerFragment;
  RoundMessage message{
      .run = run, .fragment_count = static_cast<std::uint8_t>(fragment_count), .commit = commit};

  std::vector<Bytes> datagrams;
  for (std::size_t index = 0; index < fragment_count; ++index) {
    message.fragment_index = static_cast<std::uint8_t>(index);
    const auto rest = std::span(commit.roster).subspan(index * kEntriesPerFragment);
    const auto entries = rest.first(std::min(rest.size(), kEntriesPerFragment));
    message.commit.roster.assign(entries.begin(), entries.end());
    datagrams.push_back(encode(message));
  }
  return datagrams;
}

Bytes encode_round_report(RunId run, const RoundReport& report) {
  return encode(RoundMessage{.run = run, .report = report});
}

// Reassembles a commit whose member list (roster) is split over several datagrams. Only one commit
// is buffered at a time. Returns it once all of its fragments are here.
std::optional<RoundCommit> CommitAssembler::add(PeerId from, const RoundMessage& message) {
  assert(message.fragment_index < message.fragment_count);
  if (message.fragment_count == 1) return message.commit;

  // A fragment of another commit replaces the buffered fragments, unless it was merely reordered.
  const std::pair key(from, message.commit.number);
  if (key != key_ || fragments_.size() != message.fragment_count) {
    const bool is_older_commit = from == key_.first && key < key_;
    if (is_older_commit) return std::nullopt;
    key_ = key;
    fragments_.assign(message.fragment_count, std::nullopt);
  }

  fragments_[message.fragment_index] = message.commit;
  if (!std::ranges::all_of(fragments_, [](const auto& fragment) { return fragment.has_value(); })) {
    return std::nullopt;
  }

  // The fragments differ only in their slices of the roster.
  RoundCommit complete = message.commit;
  complete.roster.clear();
  for (const auto& fragment : fragments_) {
    complete.roster.insert(complete.roster.end(), fragment->roster.begin(), fragment->roster.end());
  }
  return complete;
}

}  // namespace hogwild::sgd
