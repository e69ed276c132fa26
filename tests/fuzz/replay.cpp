// Runs a fuzz target on each input of its committed corpus. This needs no libFuzzer, so any
// compiler can build it.
#define BOOST_TEST_MODULE fuzz_corpus
#include <boost/test/unit_test.hpp>
#include <cstdint>
#include <filesystem>
#include <string>

#include "tests/support/temporary_directory.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size);

// The targets abort when they find a defect. The corpus directory is the argument after `--`.
BOOST_AUTO_TEST_CASE(no_input_of_the_corpus_finds_a_defect) {
  const auto& arguments = boost::unit_test::framework::master_test_suite();
  BOOST_TEST_REQUIRE(arguments.argc == 2);
  BOOST_TEST_REQUIRE(!std::filesystem::is_empty(arguments.argv[1]));
  for (const auto& file : std::filesystem::directory_iterator(arguments.argv[1])) {
    BOOST_TEST_CHECKPOINT(file.path());
    const std::string input = hogwild::read_file_to_string(file.path());
    LLVMFuzzerTestOneInput(reinterpret_cast<const std::uint8_t*>(input.data()), input.size());
  }
}
