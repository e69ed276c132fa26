#pragma once

#include <cstdint>
#include <optional>

#include "sgd/job/run_spec.hpp"
#include "sgd/run/messages/round_messages.hpp"

namespace hogwild::sgd {

/// The datagram with which the creator of a run announces it to the initial members. A member that
/// has the same data computes the constants itself, so it can start without downloading a snapshot
/// over TCP.
struct BootstrapMessage {
  /// The run. Only its id, settings, initial members and test fingerprint are transmitted.
  RunSpec spec;
  std::uint64_t constants_hash = 0;     ///< hash_constants() of the run, to verify the local data
  double elapsed_s = 0.0;               ///< the age of the run when the message was sent
  std::optional<RoundCommit> commit{};  ///< the initial commit; present only in sync mode
};

/// Encodes or decodes `message`, depending on the direction of `codec`. Decoding validates it.
void code(Codec& codec, BootstrapMessage& message);

}  // namespace hogwild::sgd
