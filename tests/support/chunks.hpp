#pragma once

#include <vector>

#include "sgd/base/byte_io.hpp"

namespace hogwild::sgd {

/// Joins `chunks` into one buffer.
inline Bytes concatenate(const std::vector<Bytes>& chunks) {
  ByteReader reader(chunks);
  return reader.raw<Bytes>(reader.remaining());
}

}  // namespace hogwild::sgd
