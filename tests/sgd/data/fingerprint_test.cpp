#include <boost/test/unit_test.hpp>
#include <cstdint>
#include <set>

#include "tests/sgd/data/datasets.hpp"

namespace hogwild::sgd {
namespace {

BOOST_AUTO_TEST_SUITE(fingerprint)

BOOST_AUTO_TEST_CASE(fingerprint_is_the_same_forever) {
  // Rows are shuffled by it, and nodes of one run compare it: a change is a new format.
  BOOST_TEST(parse_valid("+1 1:0.5 7:-2\n-1 2:1\n").fingerprint == 5733359089833367081U);
}

BOOST_AUTO_TEST_CASE(each_difference_gives_another_fingerprint) {
  std::set<std::uint64_t> seen;
  const char* const texts[] = {
      "+1 1:0.5 7:-2\n-1 2:1\n",  "-1 2:1\n+1 1:0.5 7:-2\n",          // order of rows
      "-1 1:0.5 7:-2\n-1 2:1\n",  "+1 1:0.5 8:-2\n-1 2:1\n",          // a label, an id
      "+1 1:0.5 7:-3\n-1 2:1\n",  "+1 1:0.5000001 7:-2\n-1 2:1\n",    // values
      "+1 1:0.5\n-1 2:1\n",       "+1 1:0.5 7:-2\n-1\n",              // fewer entries
      "+1 1:0.5 7:-2\n",          "+1 1:0.5 7:-2\n-1 2:1\n-1 2:1\n",  // other numbers of rows
      "+1 1:0.5 7:-2\n-1 2:0\n",  "+1 1:0.5 7:-2\n-1 2:1 3:0\n",      // zeros count
      " 1:0.5 7:-2\n-1 2:1\n",    "0 1:0.5 7:-2\n-1 2:1\n",           // no label is not label 0
      "1,2 1:0.5 7:-2\n-1 2:1\n", "+1 1:-2 7:0.5\n-1 2:1\n",          // values swapped
      "+1\n-1 2:1 1:0.5 7:-2\n",                                      // entries in another row
  };
  for (const char* text : texts) {
    BOOST_TEST(seen.insert(parse_valid(text).fingerprint).second, text);
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::sgd
