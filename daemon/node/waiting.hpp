#pragma once

#include <optional>
#include <string>

#include "daemon/node/node_base.hpp"
#include "daemon/node/run_data.hpp"
#include "daemon/node/seeds.hpp"
#include "http/status.hpp"

namespace hogwild::daemon {

/// Describes why a node cannot train yet, both for programs and for users.
struct WaitStatus {
  http::WaitReason reason;
  /// A phrase that completes "waits for", such as "2 more nodes (1 of 3, see --expect)".
  std::string text;
  /// The address and the cause of the failed join. Set only with WaitReason::kJoin.
  std::optional<std::string> join_error{};
  /// The file name of the model in --init. Set only with WaitReason::kRun.
  std::optional<std::string> served_model{};
};

/// What a node that is in no run yet waits for, for people. Threads: network thread only.
class Waiting {
 public:
  Waiting(NodeBase& node, const Seeds& seeds, const RunData& data)
      : node_(node), seeds_(seeds), data_(data) {}

  /// Logs it from now on: when it changes, and every 30 s. Gives up joining after --join-timeout.
  void begin();
  /// Returns the condition that the node is waiting for, or std::nullopt if it is not waiting.
  [[nodiscard]] std::optional<WaitStatus> status() const;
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
