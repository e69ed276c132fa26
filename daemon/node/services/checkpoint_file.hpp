#pragma once

#include <cstddef>
#include <expected>
#include <filesystem>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/base/error.hpp"

namespace hogwild::daemon {

/// The contents of the checkpoint file in the --state directory. A run resumes from this file after
/// all of its members have stopped.
///
/// File format (little-endian):
///
///     a line   "hwckpt" and the version of the snapshot; see stored_snapshot.hpp
///     u64      checksum of the name and the content (sgd/base/block_hash.hpp)
///     u64      length of the cluster's name, followed by the name
///     ...      content
struct CheckpointFile {
  std::string cluster;             ///< The name of the cluster that wrote the file.
  std::vector<std::byte> content;  ///< A snapshot; see sgd::decode_stored_snapshot().
  unsigned version = 0;            ///< The version of `content`.
};

/// Returns the path of the checkpoint file within the --state directory.
[[nodiscard]] std::filesystem::path checkpoint_path(const std::filesystem::path& state_directory);

/// Atomically replaces the checkpoint at `path`. Returns the file size in bytes, or an error
/// message. Blocks on the disk, so do not call it on the network thread.
[[nodiscard]] std::expected<std::size_t, std::string> write_checkpoint(
    const std::filesystem::path& path, std::string_view cluster,
    std::span<const std::byte> content);

/// Reads and verifies the checkpoint at `path`. Returns nullopt if the file does not exist, and an
/// error if it is unreadable, corrupt, or has a version that this program cannot read.
[[nodiscard]] sgd::Result<std::optional<CheckpointFile>> read_checkpoint(
    const std::filesystem::path& path);

/// Explains an intact checkpoint that this program cannot decode.
inline constexpr std::string_view kNewerCheckpointMessage =
    "the checkpoint was written by a newer version of hogwild; upgrade hogwild, or use a different "
    "--state";

}  // namespace hogwild::daemon
