#include "tests/daemon/encoding/samples.hpp"

#include <fmt/format.h>

#include <boost/test/unit_test.hpp>

#include "sgd/base/block_hash.hpp"

namespace hogwild::samples {

void Fingerprints::add_bytes(const std::string& name, std::span<const std::byte> bytes) {
  BOOST_REQUIRE_MESSAGE(!bytes.empty(), "the sample " << name << " is no longer valid; adapt it");
  BOOST_REQUIRE_MESSAGE(!by_name_.contains(name), "two samples are called " << name);
  by_name_[name] = fmt::format("{:016x}", sgd::hash_chunk(bytes));
}

void Fingerprints::add_message(const std::string& name, sgd::Bytes bytes, const Decoder& accepts) {
  add_bytes(name, bytes);
  BOOST_REQUIRE_MESSAGE(accepts(bytes), "the sample " << name << " cannot be decoded");

  sgd::Bytes verdicts;
  for (std::byte& byte : bytes) {
    const std::byte original = byte;
    const auto try_value = [&](std::byte value) {
      byte = value;
      const bool is_accepted = accepts(bytes);
      byte = original;
      verdicts.push_back(static_cast<std::byte>(is_accepted));
      return is_accepted;
    };

    // Most bytes belong to numbers that may have any value, and need no further trials.
    if (try_value(~original)) continue;

    // Flipping each bit finds the flags, and adding 1 finds the end of an enumeration.
    for (unsigned bit = 0; bit < 8; ++bit) try_value(original ^ (std::byte{1} << bit));
    try_value(static_cast<std::byte>(std::to_integer<unsigned>(original) + 1));
  }
  add_bytes(name + ".accepted", verdicts);
}

}  // namespace hogwild::samples
