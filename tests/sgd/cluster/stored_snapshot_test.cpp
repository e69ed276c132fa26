// Decodes the checkpoints that released versions have written. tests/e2e/compatibility resumes
// them.

#include "sgd/cluster/start/stored_snapshot.hpp"

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <cstring>
#include <filesystem>
#include <set>
#include <string>
#include <vector>

#include "sgd/cluster/state/run_state.hpp"
#include "tests/support/fuzz.hpp"
#include "tests/support/temporary_directory.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(stored_snapshot)

namespace {

struct StoredSnapshot {
  std::string path;
  unsigned version = 0;
  std::string content;
};

/// Returns the snapshot in the stored checkpoint of each first node; see CheckpointFile.
std::vector<StoredSnapshot> read_stored_snapshots() {
  std::vector<StoredSnapshot> stored;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(HOGWILD_CHECKPOINTS)) {
    if (entry.path().extension() != ".1") continue;
    const std::string file = read_file_to_string(entry.path());
    const auto version = static_cast<unsigned>(std::stoul(file.substr(std::strlen("hwckpt"))));

    // Skip the first line, the checksum and the name of the cluster.
    ByteReader reader(std::as_bytes(std::span(file)).subspan(file.find('\n') + 1));
    static_cast<void>(reader.fixed<std::uint64_t>());
    static_cast<void>(reader.raw<std::string>(reader.fixed<std::uint64_t>()));
    stored.push_back({entry.path(), version, reader.raw<std::string>(reader.remaining())});
  }
  std::ranges::sort(stored, {}, &StoredSnapshot::path);
  return stored;
}

std::optional<Snapshot> decode_content(unsigned version, const std::string& content) {
  const auto bytes = std::as_bytes(std::span(content));
  return decode_stored_snapshot(version, Bytes(bytes.begin(), bytes.end()));
}

}  // namespace

BOOST_AUTO_TEST_CASE(every_stored_version_becomes_a_snapshot_that_can_be_stored_again) {
  std::set<unsigned> versions;
  for (const auto& [path, version, content] : read_stored_snapshots()) {
    BOOST_TEST_CONTEXT(path) {
      versions.insert(version);
      const std::optional<Snapshot> snapshot = decode_content(version, content);
      BOOST_TEST_REQUIRE(snapshot.has_value());
      BOOST_TEST(snapshot->state.members.back().job_key == compute_job_key(snapshot->spec));

      const Bytes again = encode(*snapshot);
      BOOST_CHECK(encode(decode_stored_snapshot(kSnapshotVersion, again).value()) == again);
      BOOST_TEST(!decode_content(kSnapshotVersion + 1, content));
      BOOST_TEST(!decode_content(version, content.substr(0, content.size() - 1)));
    }
  }

  for (unsigned version = 0; version < kSnapshotVersion; ++version) {
    BOOST_TEST(can_read_snapshot_version(version) == versions.contains(version), version);
  }
}

BOOST_AUTO_TEST_CASE(fuzzed_snapshots_of_every_version_are_valid_or_rejected) {
  const std::vector<StoredSnapshot> stored = read_stored_snapshots();
  fuzz(1'000, [&](FuzzRandom& random) -> std::string {
    const StoredSnapshot& original = stored[random.below(stored.size())];

    // Most bytes are sums and recipes with checksums, so half of the cases change the options.
    constexpr std::size_t kOptionBytes = 400;
    const std::size_t size = random.one_in(2) ? kOptionBytes : original.content.size();
    std::string content = original.content.substr(0, size);
    mutate(random, {"\xff\xff\xff\xff\x7f", "\x80", "\x01"}, content);
    content += original.content.substr(std::min(size, original.content.size()));

    const std::optional<Snapshot> snapshot = decode_content(original.version, content);
    return snapshot && encode(*snapshot).empty() ? "an accepted snapshot cannot be encoded" : "";
  });
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
