#include "sgd/cluster/replica/delta.hpp"

#include <array>
#include <boost/test/unit_test.hpp>
#include <random>

#include "tests/sgd/cluster/replica/decoding.hpp"
#include "tests/support/print_ids.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(delta)

namespace {

constexpr SumsLayout kLayout(1'000, 1);

Bytes make_header() {
  Bytes bytes;
  ByteWriter writer(bytes);
  writer.u8(1);
  writer.fixed(std::uint64_t{5});
  writer.fixed(std::uint64_t{6});
  writer.varint(7);
  return bytes;
}

/// Returns a delta whose entries use the single-cell encoding.
Bytes raw_delta(std::initializer_list<std::pair<std::uint64_t, std::int64_t>> gaps_and_values) {
  Bytes bytes = make_header();
  ByteWriter writer(bytes);
  for (const auto& [gap, value] : gaps_and_values) {
    writer.varint(2 * gap);
    writer.zigzag(value);
  }
  return bytes;
}

/// Returns the delta `before` with one item in the group encoding appended.
Bytes raw_group(Bytes before, std::uint64_t gap, std::uint16_t present,
                std::initializer_list<std::int64_t> values) {
  ByteWriter writer(before);
  writer.varint(2 * gap + 1);
  writer.fixed(std::uint16_t{present});
  for (const std::int64_t value : values) writer.zigzag(value);
  return before;
}

/// Encodes the entries into datagrams and decodes them again. Checks that all datagrams but the
/// last have the maximum size, which lets the kernel send them in one call.
std::vector<CellDelta> round_trip(std::span<const CellDelta> remaining, const SumsLayout& layout) {
  std::vector<CellDelta> all;
  while (!remaining.empty()) {
    Bytes bytes;
    remaining = remaining.subspan(encode_delta({1, 2, 3}, remaining, bytes));
    BOOST_TEST_REQUIRE(bytes.size() <= kMaxPayloadBytes);
    BOOST_TEST_REQUIRE((remaining.empty() || bytes.size() == kMaxPayloadBytes));
    std::vector<CellDelta> decoded;
    BOOST_TEST_REQUIRE(decode_delta(bytes, layout, decoded).has_value());
    all.insert(all.end(), decoded.begin(), decoded.end());
  }
  return all;
}

Rejection decode_error(const Bytes& bytes) {
  std::vector<CellDelta> entries;
  const auto decoded = decode_delta(bytes, kLayout, entries);
  BOOST_TEST_REQUIRE(!decoded.has_value());
  return decoded.error();
}

}  // namespace

BOOST_AUTO_TEST_CASE(a_delta_round_trips) {
  const std::vector<CellDelta> entries = {{0, 64}, {2, 16'384},        {3, -9},
                                          {6, 1},  {7, -kMaxSumDelta}, {1'005, kMaxSumDelta}};
  Bytes bytes;
  BOOST_TEST(encode_delta({11, 22, 33}, entries, bytes) == entries.size());
  std::vector<CellDelta> decoded;
  const auto header = decode_delta(bytes, kLayout, decoded);
  BOOST_TEST_REQUIRE(header.has_value());
  BOOST_TEST(header->run == 11);
  BOOST_TEST(header->origin == 22);
  BOOST_TEST(header->seq == 33U);
  BOOST_TEST((decoded == entries));
}

// The typical case: features are sorted by frequency, so cells are adjacent and values are small.
BOOST_AUTO_TEST_CASE(adjacent_cells_take_one_byte_each_plus_three_per_group) {
  std::vector<CellDelta> entries;
  for (std::uint32_t i = 0; i < 512; ++i) {
    entries.push_back({16 + i, static_cast<int>(i % 100) - 60});
  }
  std::erase_if(entries, [](CellDelta entry) { return entry.value == 0; });
  Bytes bytes;
  BOOST_TEST(encode_delta({1, 2, 3}, entries, bytes) == entries.size());
  BOOST_TEST(bytes.size() == make_header().size() + 3 * 32 + entries.size());
}

BOOST_AUTO_TEST_CASE(each_group_uses_the_shorter_encoding) {
  const std::size_t head = make_header().size();
  const auto encoded_size = [&](const std::vector<CellDelta>& entries) {
    Bytes bytes;
    BOOST_TEST(encode_delta({1, 2, 3}, entries, bytes) == entries.size());
    std::vector<CellDelta> decoded;
    BOOST_TEST_REQUIRE(decode_delta(bytes, SumsLayout(1 << 20, 1), decoded).has_value());
    BOOST_TEST((decoded == entries));
    return bytes.size() - head;
  };
  BOOST_TEST(encoded_size({{5, 1}}) == 2U);
  BOOST_TEST(encoded_size({{5, 1}, {9, 1}, {15, 1}}) == 6U);
  BOOST_TEST(encoded_size({{5, 1}, {9, 1}, {11, 1}, {15, 1}}) == 3U + 4U);
  // After a large gap, three cells are enough, because a group gap is shorter than a cell gap.
  BOOST_TEST(encoded_size({{100, 1}, {101, 1}}) == 2U + 1U + 2U);
  BOOST_TEST(encoded_size({{100, 1}, {101, 1}, {102, 1}}) == 1U + 2U + 3U);
  BOOST_TEST(encoded_size({{100, 1}, {101, 1}, {102, 1}, {103, 1}}) == 1U + 2U + 4U);
  // Single cells before and after a group, the next group, and one far away.
  BOOST_TEST(
      encoded_size(
          {{5, 1}, {6, 1}, {16, 1}, {17, 1}, {18, 1}, {19, 1}, {31, 1}, {32, 1}, {1'000'000, 1}}) ==
      2 * 2U + 3U + 5U + 2U + 4U);
}

BOOST_AUTO_TEST_CASE(random_entries_round_trip_through_datagrams_of_bounded_size) {
  std::mt19937_64 random(3);
  const SumsLayout layout(1 << 16, 2);
  for (int round = 0; round < 40; ++round) {
    std::vector<CellDelta> entries;
    const std::uint64_t sparseness = 1 + random() % (round % 2 == 0 ? 4 : 400);
    for (std::uint64_t cell = random() % 100; cell < layout.cell_count() + 9'000;
         cell += 1 + random() % sparseness) {
      const bool may_be_negative = cell >= layout.scalar_count() && cell < layout.cell_count();
      const std::uint64_t largest = may_be_negative && round % 5 == 0 ? 300'000 : 255;
      const auto size =
          static_cast<std::int64_t>(1 + random() % (random() % 8 == 0 ? largest : 40));
      entries.push_back(
          {static_cast<std::uint32_t>(cell), may_be_negative && random() % 2 == 0 ? -size : size});
    }
    BOOST_TEST_REQUIRE((round_trip(entries, layout) == entries));
  }
}

BOOST_AUTO_TEST_CASE(invalid_deltas_are_rejected_with_a_reason) {
  BOOST_CHECK(decode_error(raw_delta({})) == Rejection::kEmpty);
  BOOST_CHECK(decode_error(raw_delta({{0, 1}})) == Rejection::kCellOutOfRange);
  BOOST_CHECK(decode_error(raw_delta({{1'000, 1}, {0xffff'ffff, 1}})) ==
              Rejection::kCellOutOfRange);
  // Entries past the last cell report trained blocks, with a value from 1 to 255.
  BOOST_CHECK(decode_error(raw_delta({{1'007, -1}})) == Rejection::kValueOutOfRange);
  BOOST_CHECK(decode_error(raw_delta({{1'007, 256}})) == Rejection::kValueOutOfRange);
  BOOST_CHECK(decode_error(raw_delta({{~std::uint64_t{0} / 2, 1}})) == Rejection::kCellOutOfRange);
  BOOST_CHECK(decode_error(raw_delta({{7, 0}})) == Rejection::kValueOutOfRange);
  BOOST_CHECK(decode_error(raw_delta({{7, kMaxSumDelta + 1}})) == Rejection::kValueOutOfRange);
  BOOST_CHECK(decode_error(raw_delta({{7, INT64_MIN}})) == Rejection::kValueOutOfRange);
  // Counters may only grow, but the intercept may decrease.
  BOOST_CHECK(decode_error(raw_delta({{1, -64}})) == Rejection::kValueOutOfRange);  // updates
  BOOST_CHECK(decode_error(raw_delta({{2, -1}})) == Rejection::kValueOutOfRange);   // discount
  BOOST_CHECK(decode_error(raw_delta({{3, -1}})) == Rejection::kValueOutOfRange);   // gradient norm
  BOOST_CHECK(decode_error(raw_delta({{5, -1}})) == Rejection::kValueOutOfRange);   // loss
  std::vector<CellDelta> entries;
  BOOST_TEST(decode_delta(raw_delta({{4, -1}}), kLayout, entries).has_value());  // intercept
  BOOST_TEST(decode_delta(raw_delta({{1'006, 1}}), kLayout, entries).has_value());
  BOOST_CHECK(decode_error({std::byte{1}, std::byte{2}}) == Rejection::kTruncated);
  BOOST_CHECK(decode_error(raw_delta({{1, kMaxUpdatesDelta + 1}})) == Rejection::kValueOutOfRange);
  // Groups.
  const Bytes none = make_header();
  BOOST_TEST(decode_delta(raw_group(none, 2, 0x8001, {5, -6}), kLayout, entries).has_value());
  BOOST_TEST((entries == std::vector<CellDelta>{{16, 5}, {31, -6}}));
  BOOST_CHECK(decode_error(raw_group(none, 2, 0, {})) == Rejection::kCellOutOfRange);
  BOOST_CHECK(decode_error(raw_group(none, 0, 1, {5})) == Rejection::kCellOutOfRange);
  BOOST_CHECK(decode_error(raw_group(none, 1, 1, {-5})) == Rejection::kValueOutOfRange);  // t
  BOOST_CHECK(decode_error(raw_group(none, 2, 3, {5, 0})) == Rejection::kValueOutOfRange);
  BOOST_CHECK(decode_error(raw_group(none, 2, 3, {5})) == Rejection::kTruncated);
  BOOST_CHECK(decode_error(raw_group(none, 1ULL << 28U, 1, {-5})) == Rejection::kValueOutOfRange);
  BOOST_CHECK(decode_error(raw_group(none, (1ULL << 28U) + 1, 1, {5})) ==
              Rejection::kCellOutOfRange);
  BOOST_CHECK(decode_error(raw_group(none, ~0ULL / 2, 1, {5})) == Rejection::kCellOutOfRange);
  // A group may overlap the previous item, but its cells must come after that item.
  const Bytes one = raw_delta({{21, 9}});  // cell 20, the fifth of its group
  BOOST_TEST(decode_delta(raw_group(one, 1, 0x20, {7}), kLayout, entries).has_value());
  BOOST_TEST((entries == std::vector<CellDelta>{{20, 9}, {21, 7}}));
  BOOST_CHECK(decode_error(raw_group(one, 1, 0x10, {7})) == Rejection::kCellOutOfRange);
  BOOST_CHECK(decode_error(raw_group(one, 1, 0x21, {7, 7})) == Rejection::kCellOutOfRange);
  // Padding must consist of zeros.
  Bytes padded = raw_delta({{4, -1}});
  padded.resize(padded.size() + 5);
  BOOST_TEST(decode_delta(padded, kLayout, entries).has_value());
  BOOST_TEST(entries.size() == 1U);
  padded.back() = std::byte{1};
  BOOST_CHECK(decode_error(padded) == Rejection::kCellOutOfRange);
}

BOOST_AUTO_TEST_CASE(decoding_arbitrary_bytes_is_safe) {
  const Bytes message = raw_delta({{1, 64}, {1, 900}, {5, -5}, {200, 77}});
  std::vector<CellDelta> entries;
  const std::size_t accepted = count_accepted_truncations(
      message, [&](auto bytes) { return decode_delta(bytes, kLayout, entries).has_value(); });
  // A delta that is cut between two entries is a valid shorter delta. UDP never truncates there.
  BOOST_TEST(accepted == 3U);
  const Bytes group = raw_group(message, 1, 0xf000, {7, 7, -100, 7});
  BOOST_TEST(count_accepted_truncations(group, [&](auto bytes) {
               return decode_delta(bytes, kLayout, entries).has_value();
             }) == 4U);
}

// The values of a group are read in bulk if all take one byte, and otherwise one by one.
BOOST_AUTO_TEST_CASE(small_varints_accepts_only_nonzero_one_byte_values) {
  for (unsigned count = 1; count <= 16; ++count) {
    for (unsigned at = 0; at <= 16; ++at) {  // the position of `other`; 16 means absent
      for (const std::uint64_t other : {0, 128, 255}) {
        Bytes bytes;
        ByteWriter writer(bytes);
        for (unsigned i = 0; i < 16; ++i) writer.varint(at == i ? other : 1 + (i * 25) % 127);
        ByteReader reader(bytes);
        std::array<std::uint8_t, 16> got{};
        const bool is_small = reader.try_small_varints(count, got);
        BOOST_TEST(is_small == (at >= count));
        BOOST_TEST(reader.remaining() == bytes.size() - (is_small ? count : 0));
        for (unsigned i = 0; is_small && i < count; ++i) BOOST_TEST(got[i] == 1 + (i * 25) % 127);
      }
    }
  }
}

BOOST_AUTO_TEST_CASE(small_varints_does_not_read_past_the_end_of_the_buffer) {
  const Bytes bytes(15, std::byte{1});
  ByteReader reader(bytes);
  std::array<std::uint8_t, 16> got{};
  BOOST_TEST(!reader.try_small_varints(3, got));
  BOOST_TEST(reader.remaining() == 15U);
  BOOST_TEST(reader.ok());
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
