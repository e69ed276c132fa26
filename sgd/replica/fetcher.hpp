#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <random>
#include <set>
#include <span>
#include <vector>

#include "sgd/replica/peers.hpp"
#include "sgd/replica/run_outbox.hpp"
#include "sgd/replica/transfer.hpp"

namespace hogwild::sgd {

/// What this member gets from others next, and who has it.
struct Lack {
  Content content = Content::kState;
  RunId run = 0;
  std::vector<PeerId> donors;
};
/// Fetches contents from members, each from one donor as long as it gives. States and the like are
/// put together in memory, the run's data goes out piece by piece.
/// Threads: network thread only.
class Fetcher {
 public:
  /// Both must outlive this object.
  Fetcher(Peers& peers, std::mt19937_64& random) : peers_(peers), random_(random) {}

  /// Fetches this from now on, and nothing else of its content.
  void begin(Fetch fetch);
  void clear() { transfers_.clear(); }
  /// Null if it is not fetched.
  [[nodiscard]] const Fetch* find(Content content) const;
  /// Asks one of `donors` for the next piece, if it is time for that.
  void step(Content content, const std::vector<PeerId>& donors, Instant now, RunOutbox& out);
  /// Fetches `lack`, and stops all other fetches except those of data. Returns false if it is time
  /// to begin and there is no donor.
  [[nodiscard]] bool pursue(const std::optional<Lack>& lack, Instant now, RunOutbox& out);
  /// pursue() begins no fetch before `time`.
  void wait_until(Instant time) { next_begin_ = std::max(next_begin_, time); }
  /// When step() may have something to do.
  [[nodiscard]] Instant next_deadline() const;

  /// What the reply to a request brings. It may be nothing for now.
  [[nodiscard]] std::optional<Arrival> on_reply(std::uint64_t token,
                                                std::optional<std::span<const std::byte>> reply,
                                                Instant now);
  /// No answer will come of members that are gone.
  void members_changed(Instant now);
  /// The content that arrived is wrong. The next attempt asks the donors of this one last.
  void fetched_badly(Content content, Instant now);

 private:
  struct Transfer {
    Fetch fetch;
    Bytes bytes{};  ///< so far, of what is put together here
    PeerId donor = 0;
    std::set<PeerId> gave{};     ///< members that some of it is of
    std::uint64_t token = 0;     ///< of the request under way; 0 none
    std::uint32_t failures = 0;  ///< of the donor, one after the other
    Instant next{};
  };

  Peers& peers_;
  std::mt19937_64& random_;
  std::map<Content, Transfer> transfers_;
  Instant next_begin_{};
  std::uint64_t last_token_ = 0;
};

}  // namespace hogwild::sgd
