#pragma once

#include <boost/test/unit_test.hpp>
#include <cstddef>
#include <cstdint>
#include <random>
#include <span>

#include "sgd/cluster/replica/wire.hpp"

namespace hogwild::sgd {

/// Calls `accepts(bytes)`, which returns true if the bytes decode, on every truncation of
/// `message`. Returns how many truncations were accepted. Also calls it on corrupted copies and on
/// random bytes, to check that decoding does not crash.
template <typename Accepts>
std::size_t count_accepted_truncations(const Bytes& message, Accepts accepts) {
  std::size_t accepted = 0;
  for (std::size_t size = 0; size < message.size(); ++size) {
    accepted += accepts(std::span(message).first(size)) ? 1U : 0U;
  }
  std::mt19937_64 random(11);
  for (std::size_t at = 0; at < message.size(); ++at) {
    Bytes changed = message;
    changed[at] ^= static_cast<std::byte>(1 + random() % 255);
    static_cast<void>(accepts(std::span<const std::byte>(changed)));
  }
  for (int round = 0; round < 2'000; ++round) {
    Bytes noise(random() % 200);
    for (std::byte& byte : noise) byte = static_cast<std::byte>(random());
    if (!noise.empty() && round % 2 == 0) noise[0] = message[0];
    static_cast<void>(accepts(std::span<const std::byte>(noise)));
  }
  return accepted;
}

/// Decodes `message` and returns the record. Also checks that every truncation is rejected, and
/// that corrupted input does not crash the decoder.
template <typename Record>
Record checked_decode(const Bytes& message, const auto&... context) {
  const auto accepts = [&](auto bytes) { return decode<Record>(bytes, context...).has_value(); };
  BOOST_TEST(count_accepted_truncations(message, accepts) == 0U);
  return decode<Record>(message, context...).value();
}

}  // namespace hogwild::sgd
