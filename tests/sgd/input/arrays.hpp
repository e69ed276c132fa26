#pragma once

#include <span>
#include <string>
#include <string_view>

#include "sgd/rows/io/file_type.hpp"

namespace hogwild::sgd {

/// Returns a NumPy file with the float32 `values` and the `shape`, such as "(2, 3)".
inline std::string to_npy_bytes(std::span<const float> values, std::string_view shape) {
  const std::string header =
      "{'descr': '<f4', 'fortran_order': False, 'shape': " + std::string(shape) + ", }\n";
  std::string file(kNpyMagic);
  file += {'\1', '\0', static_cast<char>(header.size()), '\0'};
  return (file + header).append(reinterpret_cast<const char*>(values.data()), values.size_bytes());
}

}  // namespace hogwild::sgd
