#include "sgd/base/array.hpp"

#include <boost/test/unit_test.hpp>
#include <cstdint>
#include <vector>

#include "sgd/data/dataset/row_store.hpp"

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

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::sgd
