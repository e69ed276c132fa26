#include "sgd/job/sampling/partition_sampler.hpp"

#include <boost/test/unit_test.hpp>
#include <set>
#include <vector>

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(partition_sampler)

namespace {

constexpr std::uint64_t kSegments = 256;
constexpr std::uint64_t kSegmentRows = 20'000;
constexpr std::uint64_t kRows = kSegments * kSegmentRows;

/// Returns the number of segments that a single member visits in the first fifth of an epoch.
std::size_t count_mixed_segments(double memory_bytes, double total_bytes) {
  std::vector<Partition> segments;
  for (std::uint64_t i = 0; i < kSegments; ++i) {
    segments.push_back({i * kSegmentRows, kSegmentRows});
  }
  const BlockCounts counts(PartitionSampler::count_blocks(segments));

  constexpr std::uint64_t kSelf = 7;
  PartitionSampler sampler(segments, std::nullopt, /*is_shuffled=*/false, /*seed=*/1, kSelf);
  sampler.limit_memory(memory_bytes, total_bytes);
  sampler.update({kSelf}, counts, Instant());

  std::set<std::uint64_t> visited;
  for (std::uint64_t rows = 0; rows < kRows / 5;) {
    const RowRange block = sampler.next(counts).value();
    visited.insert(block.first / kSegmentRows);
    rows += block.count;
  }
  return visited.size();
}

}  // namespace

BOOST_AUTO_TEST_CASE(a_member_mixes_as_many_segments_as_fit_into_its_memory) {
  BOOST_TEST(count_mixed_segments(1e18, 1e6) == kSegments);
  BOOST_TEST(count_mixed_segments(1e6, 1e6) == kSegments);
  BOOST_TEST(count_mixed_segments(0.9e6, 1e6) == kSegments / 2);
  BOOST_TEST(count_mixed_segments(64 * PartitionSampler::kStreamBytes, 1e12) == 64U);
}

BOOST_AUTO_TEST_CASE(a_segment_counts_as_unread_while_its_former_owner_still_reads_it) {
  constexpr std::uint64_t kSelf = 7;
  constexpr std::uint64_t kOther = 8;
  const std::vector<Partition> segments{
      {.first_row = 0, .rows = kSegmentRows, .bytes = 1, .parsed_by = kSelf},
      {.first_row = kSegmentRows, .rows = kSegmentRows, .bytes = 1, .parsed_by = kOther}};
  const BlockCounts counts(PartitionSampler::count_blocks(segments));
  PartitionSampler sampler(segments, std::nullopt, /*is_shuffled=*/false, /*seed=*/1, kSelf);

  // The other member is away for just long enough that a worker begins to read its segment.
  sampler.update({kSelf}, counts, Instant());
  std::uint64_t taken_rows = 0;
  for (RowRange block{}; block.first < kSegmentRows; taken_rows += block.count) {
    block = sampler.next(counts).value();
  }
  sampler.update({kSelf, kOther}, counts, Instant());
  BOOST_TEST(sampler.load(/*is_parser=*/true).owned == 0.5);
  BOOST_TEST(sampler.load(/*is_parser=*/true).unread == 0.5);

  static_cast<void>(sampler.take_finished(taken_rows));
  BOOST_TEST(sampler.load(/*is_parser=*/true).unread == 0);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
