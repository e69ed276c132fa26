#include "sgd/base/array.hpp"

#include <malloc.h>

#include <boost/test/unit_test.hpp>
#include <cstdint>
#include <set>
#include <vector>

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/asan_interface.h>
#endif

namespace hogwild::sgd {
namespace {

BOOST_AUTO_TEST_SUITE(array)

BOOST_AUTO_TEST_CASE(moved_from_array_is_empty) {
  Array<int> first(3);
  first[2] = 7;
  Array<int> second(std::move(first));
  BOOST_TEST(first.size() == 0U);
  BOOST_TEST(first.data() == nullptr);
  BOOST_TEST(second.size() == 3U);
  BOOST_TEST(second[2] == 7);
  first = std::move(second);
  BOOST_TEST(second.size() == 0U);
  BOOST_TEST(first[2] == 7);
}

BOOST_AUTO_TEST_CASE(values_start_at_a_cache_line) {
  std::vector<Array<char>> arrays;
  for (std::size_t size = 1; size < 10'000'000; size *= 3) {
    const auto& array = arrays.emplace_back(size);
    BOOST_TEST(reinterpret_cast<std::uintptr_t>(array.data()) % 64 == 0U, size);
  }
}

BOOST_AUTO_TEST_CASE(values_are_followed_by_zero_padding) {
  const auto padding_is_zero = [](const Array<std::uint32_t>& array) {
    const auto* const after = reinterpret_cast<const char*>(array.data() + array.size());
    return std::all_of(after, after + kArrayPadding, [](char byte) { return byte == 0; });
  };
  for (const std::size_t size : {1U, 16U, 1000U, 1U << 20U, 3'000'000U}) {
    Array<std::uint32_t> array(size);
    std::fill_n(array.data(), size, 0xffffffffU);
    BOOST_TEST(padding_is_zero(array), size);
    array.truncate(size / 2);
    BOOST_TEST(padding_is_zero(array), size);
    BOOST_TEST((size < 2 || array[size / 2 - 1] == 0xffffffffU), size);
  }
}

#ifdef __SANITIZE_ADDRESS__
BOOST_AUTO_TEST_CASE(the_sanitizer_guards_both_ends) {
  for (const std::size_t size : {1U, 7U, 64U, 100U, 1000U, 1'000'000U, 5'000'000U}) {
    Array<char> array(size);
    BOOST_TEST(__asan_address_is_poisoned(array.data() - 1), size);
    BOOST_TEST(!__asan_region_is_poisoned(array.data(), size + kArrayPadding), size);
    BOOST_TEST(__asan_address_is_poisoned(array.data() + size + kArrayPadding), size);
  }
}
#endif

BOOST_AUTO_TEST_CASE(batches_reuse_the_memory_of_freed_ones) {
  // A sanitizer replaces glibc's heap, and delays the reuse of memory on purpose.
  if (::mallinfo2().arena == 0) return;

  constexpr std::size_t kBatches = 500;
  for (const std::size_t size : {200'000U, 300'016U, 500'032U, 1'000'048U, 5'000'000U}) {
    // Small allocations that outlive their batch are what fragments a heap.
    std::vector<std::vector<char>> lasting;
    std::set<std::uintptr_t> places;
    Array<char> batch;
    for (std::size_t index = 0; index < kBatches; ++index) {
      batch = Array<char>(size);
      for (std::size_t bytes = 8; bytes < 128; bytes += 16) lasting.emplace_back(bytes);
      places.insert(reinterpret_cast<std::uintptr_t>(batch.data()) / size);
    }
    BOOST_TEST(places.size() < kBatches / 10, places.size() << " places for the size " << size);
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::sgd
