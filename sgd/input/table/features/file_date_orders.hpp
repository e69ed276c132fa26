#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <tuple>

#include "sgd/input/table/features/row_converter.hpp"
#include "sgd/input/table/readers/table_reader.hpp"

namespace hogwild::sgd {

/// Finds the order of day and month in the files of an input, by reading a file once more from its
/// start. That happens only once a date depends on the order, and usually ends in the first chunk.
/// Thread safety: find() may be called concurrently.
class FileDateOrders {
 public:
  /// `reader` has `segment_count` segments. It and `converter` must outlive this object.
  FileDateOrders(TableReader& reader, std::size_t segment_count, const RowConverter& converter)
      : reader_(reader), segment_count_(segment_count), converter_(converter) {}

  /// Works like a DateOrderFinder for the file called `file`, of which `segment` has some records.
  [[nodiscard]] Result<std::optional<DateOrder>> find(const std::string& file, std::size_t segment,
                                                      std::size_t column, bool has_dots);

 private:
  [[nodiscard]] Result<void> read(std::size_t segment, const TableReader::Consumer& consume) const;
  [[nodiscard]] Result<std::size_t> find_first_segment(const std::string& file,
                                                       std::size_t segment) const;

  TableReader& reader_;
  std::size_t segment_count_;
  const RowConverter& converter_;

  std::mutex mutex_;  ///< Guards `orders_`.
  /// The results so far, by the arguments `file`, `column` and `has_dots`.
  std::map<std::tuple<std::string, std::size_t, bool>, std::optional<DateOrder>> orders_;
};

/// Passes on the chunks of one segment, and provides the DateOrderFinder for each.
///
/// A pipe cannot be read again, so its first chunks are held back until they show the order.
/// Thread safety: calls of next() must not overlap. The finders may be called concurrently.
class DatedChunks {
 public:
  /// Reads the first chunks of `segment`, which is at `origin`, from `stream`. All references must
  /// outlive this object.
  DatedChunks(const TableReader::ChunkStream& stream, std::size_t segment,
              const TextSegment& origin, const RowConverter& converter, FileDateOrders& orders);

  /// Returns the next chunk of the stream.
  [[nodiscard]] std::optional<TableChunk> next();
  /// Returns the finder for `chunk`, which must outlive it. It is empty if the chunk is all of its
  /// file.
  [[nodiscard]] DateOrderFinder make_finder(const TableChunk& chunk) const;

 private:
  [[nodiscard]] bool hold_chunk();
  void vote_on_pipe(const RowConverter& converter);

  const TableReader::ChunkStream& stream_;
  std::size_t segment_;
  FileDateOrders& orders_;
  std::deque<TableChunk> held_;
  bool has_stream_ended_ = false;
  bool is_single_chunk_ = false;
  /// The vote of each date column, by its index in Recipe::columns. Empty except for a pipe.
  std::map<std::size_t, DateOrderVote> pipe_votes_;
};

}  // namespace hogwild::sgd
