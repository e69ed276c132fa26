#pragma once

#include <boost/beast/core/file_posix.hpp>
#include <cstdint>
#include <expected>
#include <filesystem>
#include <memory>
#include <string>

#include "sgd/replica/run_outbox.hpp"

namespace hogwild::daemon {

/// A cache that arrives in pieces, in order. Errors are sentences with the path.
struct DownloadFile {
  /// Opens `directory`/`name`.partial, and keeps what an earlier process stored there. If `name` is
  /// empty, the file has none, and is gone with this process.
  [[nodiscard]] static std::expected<std::shared_ptr<DownloadFile>, std::string> open(
      const std::filesystem::path& directory, const std::string& name);

  /// After the last piece, the file gets its name. Waits for the disk: not for the network thread.
  [[nodiscard]] std::expected<void, std::string> store(const sgd::FetchResult& chunk);
  /// The path under which this process can open it.
  [[nodiscard]] std::string path() const {
    return "/proc/self/fd/" + std::to_string(file.native_handle());
  }

  boost::beast::file_posix file;
  std::string final_path;  ///< Empty if it has no name.
  // What open() found. Both are 0 if it is of no use.
  std::uint64_t cache_id = 0;
  std::uint64_t existing_bytes = 0;
};

}  // namespace hogwild::daemon
