#include "sgd/run/state/quorum.hpp"

#include <utility>

namespace hogwild::sgd {

Quorum::Quorum(std::string name, bool has_vote, std::uint64_t ballot,
               const std::vector<RunMember>& members)
    : name_(std::move(name)), has_vote_(has_vote), ballot_(ballot) {
  for (const RunMember& member : members) {
    if (member.name != name_ && others_.size() + 1 < kMaxRunMembers)
      others_.emplace(member.name, member);
  }
}

void Quorum::note_member(PeerId id, const Peer& peer) {
  if (!others_.contains(peer.name)) {
    if (peer.name == name_ || others_.size() + 1 >= kMaxRunMembers) return;
    others_[peer.name] = {.id = id, .name = peer.name};
    ++version_;
  }
  // A process that may yet be refused must not take, and then resign, the name of an earlier one.
  const Heartbeat& heartbeat = peer.heartbeat;
  if (!heartbeat.running) return;
  others_[peer.name] = {id, peer.name, heartbeat.running->has_vote,
                        heartbeat.phase >= Phase::kConfirmed ? heartbeat.final_record_id() : 0};
}

void Quorum::remove(PeerId id) {
  version_ += std::erase_if(others_, [id](const auto& entry) { return entry.second.id == id; });
}

// Other newcomers that know of this member count for neither side. Otherwise one member could never
// admit two others at a time.
bool Quorum::try_gain_vote(const Peers& peers) {
  if (has_vote_ || !may_gain_vote_) return false;
  std::size_t votes = 0;
  std::size_t unaware = 0;
  for (const auto& [name, member] : others_) {
    const RunningSection* running = peers.find_running(member.id);
    if (running == nullptr || !running->counts_receiver) {
      ++unaware;
    } else if (running->has_vote) {
      ++votes;
    }
  }
  has_vote_ = unaware == 0 || votes > unaware;
  if (has_vote_) ++version_;
  return has_vote_;
}

void Quorum::give_up_vote() {
  has_vote_ = may_gain_vote_ = false;
  ++version_;
}

void Quorum::vote_for(std::uint64_t record) {
  if (ballot_ == 0) {
    ballot_ = record;
    is_ballot_pending_ = true;
    ++version_;
  } else if (ballot_ != record && may_gain_vote_) {
    give_up_vote();
  }
}

void Quorum::settle_ballot(bool is_saved) {
  if (std::exchange(is_ballot_pending_, false) && !is_saved) give_up_vote();
}

std::vector<RunMember> Quorum::others() const {
  std::vector<RunMember> members;
  for (const auto& [name, member] : others_) members.push_back(member);
  return members;
}

bool Quorum::has_majority(std::uint64_t record) const {
  std::size_t confirmed = 1;
  std::size_t votes = has_vote_ ? 1 : 0;
  for (const auto& [name, member] : others_) {
    if (member.confirmed_record != record) continue;
    ++confirmed;
    if (member.has_vote) ++votes;
  }
  const std::size_t total = others_.size() + 1;
  return confirmed == total || 2 * votes > total;
}

}  // namespace hogwild::sgd
