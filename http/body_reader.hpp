#pragma once

#include <boost/beast/core/file_posix.hpp>
#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>

#include "http/message.hpp"

namespace hogwild::http {

/// Reads the body of an answer or an upload in pieces, from memory or from a file.
///
/// Threads: one at a time. A call may wait for the disk, for one piece at most.
class BodyReader {
 public:
  static constexpr std::size_t kPieceBytes = 64 * 1024;

  /// Fails for a path that is not a readable, regular file. The error names it and the cause.
  [[nodiscard]] static std::expected<BodyReader, std::string> open(Body body);

  /// The size at the time of open(). A file that grows is read up to here.
  [[nodiscard]] std::uint64_t size() const { return size_; }
  [[nodiscard]] bool is_done() const { return offset_ == size_; }
  /// Returns the next piece, which is valid until the next call. It is empty at the end.
  /// Returns nothing if the file became shorter or cannot be read.
  [[nodiscard]] std::optional<std::string_view> next();

 private:
  SharedBytes bytes_;  // Null for a file
  boost::beast::file_posix file_;
  std::string piece_;  // Of the file
  std::uint64_t size_ = 0;
  std::uint64_t offset_ = 0;
};

}  // namespace hogwild::http
