#include "daemon/core/cluster_key.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <malloc.h>
#include <sys/stat.h>
#include <unistd.h>

#include <boost/test/unit_test.hpp>
#include <fstream>
#include <string>

#include "http/util/strings.hpp"
#include "tests/daemon/files.hpp"

namespace hogwild::daemon {

BOOST_FIXTURE_TEST_SUITE(cluster_key, InTemporaryDirectory)

namespace {

/// Two keys in base64: 32 bytes of 0, and 32 bytes of 1.
constexpr const char* kZeros = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";
constexpr const char* kOnes = "AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE=";

std::filesystem::path key_file(const std::filesystem::path& path, std::string_view text,
                               mode_t mode) {
  std::ofstream(path) << text;
  BOOST_TEST_REQUIRE(::chmod(path.c_str(), mode) == 0);
  return path;
}

}  // namespace

// RFC 4231, test case 2.
BOOST_AUTO_TEST_CASE(hmac_matches_the_rfc_test_vector) {
  const std::string key = "Jefe";
  const std::string message = "what do ya want for nothing?";
  const auto code = hmac_sha256(std::as_bytes(std::span(key)), std::as_bytes(std::span(message)));
  BOOST_TEST(std::to_integer<int>(code[0]) == 0x5b);
  BOOST_TEST(std::to_integer<int>(code[1]) == 0xdc);
  BOOST_TEST(std::to_integer<int>(code[31]) == 0x43);
}

// The expected bytes were computed with Python's hmac module, by the formulas of RFC 5869.
BOOST_AUTO_TEST_CASE(keys_are_derived_with_hkdf) {
  const ClusterKey key = parse_keys(kZeros)->front();
  const std::string info = "info";
  BOOST_TEST(fmt::format("{:02x}", fmt::join(key.root, "")) ==
             "3b58f84f007c27925bc98163180d73604d40f9ea989f15564177c25f34fa538e");
  BOOST_TEST(fmt::format("{:02x}", fmt::join(key.expand(std::as_bytes(std::span(info))), "")) ==
             "4960220b2a0a50df017596bd229d3d92494c5770b27a56a7ee5a93af3436b01d");
}

BOOST_AUTO_TEST_CASE(generated_keys_can_be_parsed_and_differ) {
  const KeyText text = generate_key_file();
  const auto keys = parse_keys(text);
  BOOST_TEST_REQUIRE(keys.has_value());
  BOOST_TEST(keys->size() == 1U);
  BOOST_TEST(text.contains(format_key_id(keys->front().id)));
  BOOST_TEST(generate_key_file() != text);
}

BOOST_AUTO_TEST_CASE(keys_keep_their_order_around_comments_and_blanks) {
  const auto keys = parse_keys("# new\r\n\n  " + std::string(kOnes) + " \r\n# old\n" + kZeros);
  BOOST_TEST_REQUIRE(keys.has_value());
  BOOST_TEST_REQUIRE(keys->size() == 2U);
  BOOST_TEST((keys->at(0) == parse_keys(kOnes)->front()));
  BOOST_TEST((keys->at(1) == parse_keys(kZeros)->front()));
  BOOST_TEST(keys->at(0).id != keys->at(1).id);
}

BOOST_AUTO_TEST_CASE(error_for_an_invalid_key_gives_the_line_number_but_not_the_content) {
  const std::string good = kOnes;
  const std::vector<std::string> bad_lines = {good.substr(1), good + "A", "!" + good.substr(1),
                                              good.substr(0, 42) + "==", "A" + good.substr(0, 43)};
  for (const std::string& bad : bad_lines) {
    const auto keys = parse_keys("# comment\n" + bad + "\n");
    BOOST_TEST_CONTEXT(bad) {
      BOOST_TEST_REQUIRE(!keys.has_value());
      BOOST_TEST(keys.error().contains("line 2:"));
      BOOST_TEST(!keys.error().contains(bad));
      BOOST_TEST(keys.error().contains("length") == (bad.size() != good.size()));
    }
  }
  BOOST_TEST(!parse_keys("").has_value());
  BOOST_TEST(!parse_keys("# only a comment\n").has_value());
  BOOST_TEST(parse_keys(good + "\n" + good).error().contains("line 2:"));
}

BOOST_AUTO_TEST_CASE(too_many_keys_are_rejected) {
  std::string text;
  for (std::size_t i = 0; i < kMaxKeys; ++i) text += generate_key_file();
  BOOST_TEST(parse_keys(text).has_value());
  BOOST_TEST(parse_keys(text + kZeros).error().contains("at most"));
}

BOOST_AUTO_TEST_CASE(key_file_with_loose_permissions_is_rejected) {
  for (const mode_t mode : {0644U, 0604U, 0602U, 0620U, 0666U}) {
    const auto keys = read_key_file(key_file("key", kOnes, mode));
    BOOST_TEST_REQUIRE(!keys.has_value());
    BOOST_TEST(keys.error().contains("chmod 600"));
    BOOST_TEST(keys.error().contains("--key-file key: "));
  }
  for (const mode_t mode : {0600U, 0400U, 0640U}) {
    BOOST_TEST(read_key_file(key_file("key", kOnes, mode)).has_value());
  }
}

BOOST_AUTO_TEST_CASE(missing_or_invalid_key_file_is_rejected) {
  BOOST_TEST(read_key_file("none").error().contains("No such file"));
  BOOST_TEST(!read_key_file(".").has_value());
  const auto huge = key_file("huge", std::string(70'000, '\n'), 0600U);
  BOOST_TEST(read_key_file(huge).error().contains("64 KiB"));
}

BOOST_AUTO_TEST_CASE(rotation_appends_then_promotes_the_new_key_then_retires_the_old_key) {
  const std::string old = "# old\n" + std::string(kZeros) + "\n";
  key_file("key", "# old\n" + std::string(kZeros), 0640);
  for (const auto step : {RotationStep::kPromote, RotationStep::kRetire}) {
    BOOST_TEST(rotate_key_file("key", step).error().contains("only one key"));
  }
  BOOST_TEST_REQUIRE(rotate_key_file("key", RotationStep::kAdd).has_value());
  BOOST_TEST_REQUIRE(read_file_to_string("key").starts_with(old + "# hogwild cluster key"));
  const std::string added = read_file_to_string("key").substr(old.size());
  std::ofstream("key", std::ios::app) << "# end";
  BOOST_TEST_REQUIRE(rotate_key_file("key", RotationStep::kPromote).has_value());
  BOOST_TEST(read_file_to_string("key") == added + old + "# end\n");
  const std::string sentence = rotate_key_file("key", RotationStep::kRetire).value();
  BOOST_TEST(read_file_to_string("key") == added + "# end\n");
  BOOST_TEST(sentence.contains(format_key_id(parse_keys(added)->front().id)));
  BOOST_TEST(permission_bits("key") == 0640U);
}

BOOST_AUTO_TEST_CASE(rotation_creates_a_private_file_and_leaves_an_invalid_file_unchanged) {
  BOOST_TEST(!rotate_key_file("key", RotationStep::kPromote).has_value());
  BOOST_TEST(rotate_key_file("key", RotationStep::kAdd).has_value());
  BOOST_TEST(permission_bits("key") == 0600U);
  write("key", "no key\n");
  BOOST_TEST(!rotate_key_file("key", RotationStep::kAdd).has_value());
  BOOST_TEST(read_file_to_string("key") == "no key\n");
  BOOST_TEST(count_directory_entries(".") == 1U);
}

BOOST_AUTO_TEST_CASE(no_key_text_remains_in_freed_memory) {
  KeyText heap(64U << 20U, '\0');  // Large enough to get its own mapping, outside the heap.
  for (const auto step : {RotationStep::kAdd, RotationStep::kAdd, RotationStep::kPromote}) {
    BOOST_TEST_REQUIRE((rotate_key_file("key", step) && read_key_file("key")));
  }
  const auto read = [](const char* file, std::span<char> into, off_t offset) {
    const int descriptor = ::open(file, O_RDONLY);
    const ssize_t size = ::pread(descriptor, into.data(), into.size(), offset);
    ::close(descriptor);
    return std::string_view(into.data(), static_cast<std::size_t>(std::max<ssize_t>(size, 0)));
  };
  const auto size = std::min(heap.size(), ::mallinfo2().arena);  // 0 with a sanitizer
  const auto memory = read("/proc/self/mem", std::span(heap).first(size),
                           reinterpret_cast<off_t>(::sbrk(0)) - static_cast<off_t>(size));
  BOOST_TEST(memory.size() == size);
  std::array<char, 1024> file;
  for (std::string_view text = read("key", file, 0); !text.empty();) {
    const auto line = http::take_until(text, '\n');
    // free() overwrites the first 16 bytes.
    if (!line.starts_with('#')) BOOST_TEST(!memory.contains(line.substr(16)));
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::daemon
