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
class WaitMonitor {
 public:
  WaitMonitor(NodeContext& context, const SeedJoiner& seeds, const DataLoader& loader)
      : context_(context), seeds_(seeds), loader_(loader) {}

  /// Logs it from now on: when it changes, and every 30 s. Gives up joining after --join-timeout.
  void start();
  /// Returns the condition that the node is waiting for, or std::nullopt if it is not waiting.
  [[nodiscard]] std::optional<WaitStatus> status() const;
  /// It is alone, and there should be others.
  [[nodiscard]] bool is_joining() const { return is_alone() && !is_first_node_; }

 private:
  void poll();
  /// It has a --join, and has met no other node.
  [[nodiscard]] bool is_alone() const { return !context_.options.join.empty() && context_.is_alone(); }
  [[nodiscard]] std::string describe_join_failure() const;

  NodeContext& context_;
  const SeedJoiner& seeds_;
  const DataLoader& loader_;
  Instant started_at_{};
  bool is_first_node_ = false;  ///< of its cluster: there is no other node to join
  std::string logged_text_;
  Instant logged_at_{};
};

/// A sentence for people on why another node takes nothing from this one; `version` is the other's.
[[nodiscard]] std::string describe_refusal(RefusalReason reason, std::uint8_t version);

}  // namespace hogwild::daemon
