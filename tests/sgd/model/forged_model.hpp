#pragma once

#include <zlib.h>

#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

namespace hogwild::sgd {

/// Returns the edited model `file` with a correct checksum.
inline std::string with_valid_crc(std::string file) {
  if (file.size() < 4) return file;
  const auto crc = static_cast<std::uint32_t>(
      ::crc32_z(0, reinterpret_cast<const Bytef*>(file.data()), file.size() - 4));
  std::memcpy(&file[file.size() - 4], &crc, 4);
  return file;
}

/// Replaces the first `from` in a model `file` by `to`, and corrects the checksum.
inline std::string forge_model(std::string file, std::string_view from, std::string_view to) {
  return with_valid_crc(file.replace(file.find(from), from.size(), to));
}

}  // namespace hogwild::sgd
