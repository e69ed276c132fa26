#pragma once

#include <filesystem>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <variant>

namespace hogwild::http {

/// Bytes that others may still hold, such as an exported model.
using SharedBytes = std::shared_ptr<const std::string>;
/// The bytes of an answer or an upload: own, shared, or of a file that is read while it is sent.
using Body = std::variant<std::string, SharedBytes, std::filesystem::path>;

inline constexpr std::string_view kJsonType = "application/json";
inline constexpr std::string_view kTextType = "text/plain; charset=utf-8";
inline constexpr std::string_view kCsvType = "text/csv; charset=utf-8";
inline constexpr std::string_view kHtmlType = "text/html; charset=utf-8";
inline constexpr std::string_view kBinaryType = "application/octet-stream";

/// The Content-Type of a file of a run.
[[nodiscard]] constexpr std::string_view guess_content_type(std::string_view name) {
  if (name.ends_with(".json")) return kJsonType;
  if (name.ends_with(".csv")) return kCsvType;
  if (name.ends_with(".html")) return kHtmlType;
  return name.ends_with(".bin") ? kBinaryType : kTextType;
}

/// A file that the build put into the program (http/page/embed.py makes the list).
struct EmbeddedFile {
  std::string_view name;
  std::string_view type;    ///< The value of Content-Type.
  std::string_view digest;  ///< Of its bytes, in hex.
  std::string_view uncompressed;
  std::string_view compressed;  ///< With gzip.
};

[[nodiscard]] std::span<const EmbeddedFile> embedded_files();

}  // namespace hogwild::http
