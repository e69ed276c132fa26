#pragma once

#include <filesystem>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <variant>

namespace hogwild::http {

/// An immutable buffer that several owners can share without copying, such as an exported model.
using SharedBytes = std::shared_ptr<const std::string>;
/// The body of a response or an upload: an owned string, a shared buffer, or the path of a file
/// that is read while it is sent. The file must be a regular file, and not a symlink.
using Body = std::variant<std::string, SharedBytes, std::filesystem::path>;

inline constexpr std::string_view kJsonType = "application/json";
inline constexpr std::string_view kTextType = "text/plain; charset=utf-8";
inline constexpr std::string_view kCsvType = "text/csv; charset=utf-8";
inline constexpr std::string_view kHtmlType = "text/html; charset=utf-8";
inline constexpr std::string_view kBinaryType = "application/octet-stream";

/// Returns the Content-Type for a run's output file by its extension. The default is plain text.
[[nodiscard]] constexpr std::string_view guess_content_type(std::string_view name) {
  if (name.ends_with(".json")) return kJsonType;
  if (name.ends_with(".csv")) return kCsvType;
  if (name.ends_with(".html")) return kHtmlType;
  return name.ends_with(".bin") ? kBinaryType : kTextType;
}

/// A file of the web page that is compiled into the program by http/page/embed.py.
struct EmbeddedFile {
  std::string_view name;          ///< The file name, without a directory.
  std::string_view type;          ///< The value of the Content-Type header.
  std::string_view digest;        ///< A hash of the uncompressed content in hex, used in the ETag.
  std::string_view uncompressed;  ///< The content of the file.
  std::string_view compressed;    ///< The content, compressed with gzip.
};

/// Returns all files of the web page. They stay valid for the life of the program.
[[nodiscard]] std::span<const EmbeddedFile> embedded_files();

}  // namespace hogwild::http
