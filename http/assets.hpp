#pragma once

#include <span>
#include <string_view>

namespace hogwild::http {

/// A file that the build put into the program (http/page/embed.py makes the list).
struct EmbeddedFile {
  std::string_view name;
  std::string_view type;    ///< The value of Content-Type.
  std::string_view digest;  ///< Of its bytes, in hex.
  std::string_view plain;
  std::string_view packed;  ///< With gzip.
};

[[nodiscard]] std::span<const EmbeddedFile> embedded_files();

}  // namespace hogwild::http
