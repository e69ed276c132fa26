#include "http/body_reader.hpp"

#include <sys/stat.h>

#include <boost/test/unit_test.hpp>

#include "tests/temporary_directory.hpp"

namespace hogwild::http {
namespace {

BOOST_AUTO_TEST_SUITE(body_reader)

BOOST_AUTO_TEST_CASE(what_is_no_regular_file_is_refused_and_named) {
  const TemporaryDirectory dir;
  const auto pipe = dir.path() / "pipe";
  BOOST_TEST_REQUIRE(::mkfifo(pipe.c_str(), 0600) == 0);
  for (const auto& path : {dir.path(), dir.path() / "missing", pipe}) {
    const auto file = BodyReader::open(path);
    BOOST_TEST_REQUIRE(!file.has_value());
    BOOST_TEST(file.error().find(path.string()) != std::string::npos);
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::http
