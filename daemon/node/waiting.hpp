#pragma once

#include <optional>
#include <string>

#include "daemon/node/node_base.hpp"
#include "daemon/node/run_data.hpp"
#include "daemon/node/seeds.hpp"

namespace hogwild::daemon {

/// What a node that is in no run yet waits for, for people. Threads: network thread only.
class Waiting {
 public:
  Waiting(NodeBase& node, const Seeds& seeds, const RunData& data)
      : node_(node), seeds_(seeds), data_(data) {}

  /// Logs it from now on: when it changes, and every 30 s. Gives up joining after --join-timeout.
  void begin();
  /// "2 more nodes (1 of 3, see --expect)"; nothing if it waits for nothing.
  [[nodiscard]] std::optional<std::string> text() const;
  /// It is alone, and there should be others.
  [[nodiscard]] bool is_joining() const { return is_alone() && !is_first_; }

 private:
  void look();
  /// It has a --join, and has met no other node.
  [[nodiscard]] bool is_alone() const { return !node_.options.join.empty() && node_.is_alone(); }
  [[nodiscard]] std::string why_alone() const;

  NodeBase& node_;
  const Seeds& seeds_;
  const RunData& data_;
  Instant begun_at_{};
  bool is_first_ = false;  ///< of its cluster: there is no other node to join
  std::string logged_;
  Instant logged_at_{};
};

/// A sentence for people on why another node takes nothing from this one; `version` is the other's.
[[nodiscard]] std::string refusal_text(Refusal reason, std::uint8_t version);

}  // namespace hogwild::daemon
