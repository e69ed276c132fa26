#pragma once

#include <boost/beast/core/file_posix.hpp>
#include <cstdint>
#include <expected>
#include <filesystem>
#include <memory>
#include <string>

#include "sgd/cluster/messages/outbox.hpp"

namespace hogwild::daemon {

/// A data set in a row file that is being downloaded from a peer, chunk by chunk and in order.
/// Errors are messages for the user that include the path.
struct DownloadFile {
  /// Opens `directory`/`name`.partial and keeps its content, so that an interrupted download can
  /// resume. If `name` is empty, creates an anonymous file that disappears with the process.
  [[nodiscard]] static std::expected<std::shared_ptr<DownloadFile>, std::string> open(
      const std::filesystem::path& directory, const std::string& name);

  /// Appends `rows`. After the last chunk, syncs a named file and renames it to `final_path`. This
  /// blocks on the disk, so do not call it on the network thread.
  [[nodiscard]] std::expected<void, std::string> store(const sgd::FetchedRows& rows);
  /// Returns a /proc/self/fd path that opens the file, even if the file is anonymous.
  [[nodiscard]] std::string path() const {
    return "/proc/self/fd/" + std::to_string(file.native_handle());
  }

  boost::beast::file_posix file;
  std::string final_path;  ///< The path of the completed file. Empty for an anonymous file.
  /// The size of the file so far.
  std::uint64_t stored_bytes = 0;
};

}  // namespace hogwild::daemon
