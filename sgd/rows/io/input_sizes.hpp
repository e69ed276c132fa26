#pragma once

#include <cstddef>
#include <cstdint>

namespace hogwild::sgd {

/// The sizes from which on an input is sampled or divided, instead of being seen as a whole.
///
/// They were chosen by hand. Reading more makes the guesses about a table more reliable, but takes
/// time and memory before training starts.
struct InputSizes {
  /// The text that a thread parses at a time. The first chunk of a file determines its syntax.
  std::size_t chunk_bytes = std::size_t{1} << 20U;
  /// The size up to which an input is its own sample.
  std::uint64_t max_complete_bytes = std::uint64_t{16} << 20U;
  /// The number of places at which a larger input is sampled.
  std::size_t sample_places = 64;
  /// The text that is sampled at each place, which gives 8 MiB in all.
  std::size_t bytes_per_place = std::size_t{128} << 10U;
  /// The distance within which a quote helps to decide if a line of a CSV file starts a record.
  std::size_t lookahead_bytes = std::size_t{256} << 10U;
  /// The number of sampled rows from which the kinds of the columns are inferred.
  std::size_t max_profiled_rows = 10'000;
  /// The number of profiled rows of a very wide table.
  std::size_t min_profiled_rows = 256;
  /// The smallest range of a file that a node reads with --split.
  std::uint64_t min_segment_bytes = std::uint64_t{64} << 10U;
};

/// Returns the sizes of this process. They are the defaults, unless a test has set the variable
/// E2E_SHRINK_INPUT_SIZES to a divisor from 1 to 4096, so that small files take the path of large
/// ones. All nodes of a run need the same sizes.
[[nodiscard]] const InputSizes& get_input_sizes();

}  // namespace hogwild::sgd
