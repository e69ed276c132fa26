#include "sgd/run/messages/bootstrap_message.hpp"

#include <algorithm>

#include "sgd/replica/wire.hpp"

namespace hogwild::sgd {

namespace {

/// Returns true if `commit` has the form of a run's first commit: round 0, with only the creator on
/// the roster and no deltas.
bool is_initial_commit(const RoundCommit& commit) {
  return commit.round == 0 && !commit.has_started && commit.roster.size() == 1 &&
         commit.roster[0].last_seq == 0;
}

}  // namespace

void code(Codec& codec, BootstrapMessage& message) {
  RunSpec& spec = message.spec;
  codec.tag(MessageType::kBootstrap);
  codec.fixed(message.constants_hash, message.elapsed_s, spec.id);
  code(codec, spec.settings);
  codec.fixed(spec.constants.test_fingerprint);
  codec.array(spec.initial_members, kMaxInitialMembers);
  if (codec.is_reading() && spec.settings.is_sync()) message.commit.emplace();
  if (message.commit) code(codec, *message.commit);
  codec.check([&] {
    return spec.id != 0 && is_valid_duration(message.elapsed_s) &&
           std::ranges::is_sorted(spec.initial_members) &&
           (!message.commit || is_initial_commit(*message.commit));
  });
}

}  // namespace hogwild::sgd
