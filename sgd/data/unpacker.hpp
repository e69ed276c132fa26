#pragma once

#include <cstddef>
#include <expected>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace hogwild::sgd {

/// Unpacks the members (gzip), streams (bzip2) or frames (zstd) of a file, one after the other;
/// here they are all called members. The bytes come and go in pieces of any size.
/// Threads: one. Throws std::bad_alloc.
class Unpacker {
 public:
  /// What one step did. No progress at all means that more packed bytes are needed.
  struct Step {
    std::size_t taken = 0;          ///< packed bytes
    std::size_t made = 0;           ///< unpacked bytes
    bool has_ended_member = false;  ///< the next packed byte begins another member, or none
  };

  virtual ~Unpacker() = default;
  /// Continues to unpack until the input, the room or the member ends.
  /// Error: in what way the data are corrupt ("" if the library does not tell).
  /// REQUIRES: `room` is not empty.
  [[nodiscard]] virtual std::expected<Step, std::string> step(std::string_view packed,
                                                              std::span<char> room) = 0;
};

/// How a file is packed.
struct Packing {
  const char* name;     ///< "gzip"
  const char* members;  ///< "gzip members"
  std::unique_ptr<Unpacker> (*make_unpacker)();
};

/// The number of bytes that packing_of() needs, if the file has them.
inline constexpr std::size_t kPackingBytes = 4;

/// The packing whose members begin as `bytes` do; null for plain text.
[[nodiscard]] const Packing* packing_of(std::string_view bytes);

}  // namespace hogwild::sgd
