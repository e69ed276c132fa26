#include "daemon/node/services/checkpoint_file.hpp"

#include <boost/test/unit_test.hpp>

#include "tests/support/temporary_directory.hpp"

namespace hogwild::daemon {
BOOST_AUTO_TEST_SUITE(checkpoint_file)

BOOST_AUTO_TEST_CASE(a_checkpoint_round_trips_and_any_corruption_is_rejected) {
  const TemporaryDirectory directory;
  const auto path = checkpoint_path(directory.path());
  BOOST_TEST(!read_checkpoint(path).value().has_value());
  const std::vector<std::byte> content(100, std::byte{7});
  BOOST_TEST_REQUIRE(write_checkpoint(path, "clöuster", content).has_value());
  BOOST_TEST(write_checkpoint(path / "below", "c", content).error().contains("checkpoint/below"));
  const CheckpointFile written = read_checkpoint(path).value().value();
  BOOST_TEST((written.cluster == "clöuster" && written.content == content));
  const std::string original = read_file_to_string(path);
  const auto is_refused = [&](const std::string& text) {
    write_string_to_file(path, text);
    const auto read = read_checkpoint(path);
    return !read && read.error().file == path.string() && read.error().reason.contains("remove it");
  };
  for (std::size_t at = 0; at < original.size(); ++at) {
    std::string changed = original;
    changed[at] = static_cast<char>(changed[at] ^ 0x10);
    BOOST_TEST((is_refused(changed) && is_refused(original.substr(0, at))), at);
  }
  write_string_to_file(path, "hwckpt100\nany layout");
  BOOST_TEST(read_checkpoint(path).error().reason == kNewerCheckpointMessage);
  // Reading the first page of this file gives EIO.
  BOOST_CHECK(read_checkpoint("/proc/self/mem").error().cause ==
              sgd::DataError::Cause::kUnreadable);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::daemon
