#pragma once

#include <filesystem>
#include <functional>

#include "daemon/node/node_base.hpp"

namespace hogwild::daemon {

/// Reads --key-file again when it changes: a mounted secret changes without a signal.
/// Threads: network thread only.
class KeyWatch {
 public:
  /// `on_keys`: there are others from now on.
  KeyWatch(NodeBase& node, std::function<void(KeyRing)> on_keys)
      : node_(node), on_keys_(std::move(on_keys)) {}

  void begin();
  /// A file that cannot be used leaves the keys as they are: a typing error must not cut a node
  /// off.
  void reload();

 private:
  NodeBase& node_;
  std::function<void(KeyRing)> on_keys_;
  std::filesystem::file_time_type read_at_;  ///< the file's time then
};

}  // namespace hogwild::daemon
