#pragma once

#include <optional>
#include <string>

#include "daemon/net/seed_finder.hpp"
#include "daemon/node/node_base.hpp"
#include "daemon/node/run_data.hpp"

namespace hogwild::daemon {

/// What a node that is in no run yet waits for, for people. Threads: network thread only.
class Waiting {
 public:
  /// All must outlive this object.
  Waiting(NodeBase& node, const RunData& data) : node_(node), data_(data) {}

  /// Logs it from now on: when it changes, and each 30 s. Gives up joining after --join-timeout.
  void begin(const SeedFinder& seeds);
  /// "2 more nodes (1 of 3, see --expect)"; nothing where it waits for nothing.
  [[nodiscard]] std::optional<std::string> text() const;
  /// It is alone, and there should be others.
  [[nodiscard]] bool is_joining() const;

 private:
  void look();
  void look_again(Duration pause);
  /// It has met no other node.
  [[nodiscard]] bool is_alone() const;
  [[nodiscard]] std::string why_alone() const;

  NodeBase& node_;
  const RunData& data_;
  const SeedFinder* seeds_ = nullptr;
  Instant begun_at_{};
  bool is_first_ = false;  ///< of its cluster: there is no other node to join
  std::string told_;
  Instant told_at_{};
};

/// A sentence for people on why another node takes nothing from this one; `version` is the other's.
[[nodiscard]] std::string refusal_text(Refusal reason, std::uint8_t version);

}  // namespace hogwild::daemon
