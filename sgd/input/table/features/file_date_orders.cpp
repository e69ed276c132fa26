#include "sgd/input/table/features/file_date_orders.hpp"

#include <algorithm>
#include <ranges>
#include <set>
#include <utility>

#include "sgd/rows/io/input_file.hpp"

namespace hogwild::sgd {
namespace {

bool is_read_only_once(const std::string& path) {
  if (path == "-") return true;
  const auto stamp = stamp_file(path);
  return stamp && !stamp->is_regular;
}

}  // namespace

Result<std::optional<DateOrder>> FileDateOrders::find(const std::string& file, std::size_t segment,
                                                      std::size_t column, bool has_dots) {
  const std::lock_guard lock(mutex_);
  const std::tuple key(file, column, has_dots);
  if (const auto known = orders_.find(key); known != orders_.end()) return known->second;

  const Result<std::size_t> first = find_first_segment(file, segment);
  if (!first) return std::unexpected(first.error());

  // A segment of Parquet may have rows of other files, before and after those of this file.
  DateOrderVote vote(std::get<DateColumn>(converter_.recipe().columns[column].reading).order);
  bool has_file_begun = false;
  bool is_done = false;
  const auto count_votes = [&](const TableReader::ChunkStream& next, const TextSegment& origin) {
    while (!is_done) {
      const std::optional<TableChunk> chunk = next();
      if (!chunk) break;

      const bool is_of_file = chunk->file->name == file;
      if (is_of_file) converter_.vote_on_dates(*chunk, column, vote);
      has_file_begun |= is_of_file;
      is_done = vote.has_ended(has_dots) || (has_file_begun && !is_of_file);
    }
    is_done |= has_file_begun && origin.is_whole;
    return Result<void>();
  };
  for (std::size_t i = *first; i < segment_count_ && !is_done; ++i) {
    if (const auto done = read(i, count_votes); !done) return std::unexpected(done.error());
  }

  orders_[key] = vote.counts(has_dots).find_majority();
  return orders_[key];
}

Result<void> FileDateOrders::read(std::size_t segment, const TableReader::Consumer& consume) const {
  const std::set<std::string> columns = converter_.list_needed_columns();
  const ReadOptions options;
  return reader_.read(
      segment, {.recipe = converter_.recipe(), .columns = &columns, .options = options}, consume);
}

/// Returns the segment with the start of `file`, searching backwards from `segment`.
Result<std::size_t> FileDateOrders::find_first_segment(const std::string& file,
                                                       std::size_t segment) const {
  bool has_start = false;
  const auto inspect = [&](const TableReader::ChunkStream& next, const TextSegment& /*origin*/) {
    const std::optional<TableChunk> chunk = next();
    has_start =
        chunk && (chunk->file->name != file || (chunk->has_true_lines && chunk->first_line == 1));
    return Result<void>();
  };
  for (; segment > 0; --segment) {
    if (const auto done = read(segment, inspect); !done) return std::unexpected(done.error());
    if (has_start) break;
  }
  return segment;
}

DatedChunks::DatedChunks(const TableReader::ChunkStream& stream, std::size_t segment,
                         const TextSegment& origin, const RowConverter& converter,
                         FileDateOrders& orders)
    : stream_(stream), segment_(segment), orders_(orders) {
  const bool has_dates =
      std::ranges::count(converter.recipe().columns, ColumnKind::kDate, &Column::kind) > 0;
  if (!has_dates || !origin.is_whole) return;

  if (is_read_only_once(origin.file)) {
    vote_on_pipe(converter);
  } else {
    // This saves opening each of many small files twice.
    is_single_chunk_ = hold_chunk() && !hold_chunk();
  }
}

/// Moves one chunk from the stream to `held_`. Returns false at the end of the stream.
bool DatedChunks::hold_chunk() {
  std::optional<TableChunk> chunk = stream_();
  has_stream_ended_ = !chunk;
  if (chunk) held_.push_back(std::move(*chunk));
  return !has_stream_ended_;
}

/// Holds chunks, and counts their votes, for as long as their dates depend on further chunks.
void DatedChunks::vote_on_pipe(const RowConverter& converter) {
  constexpr std::size_t kMaxHeldBytes = std::size_t{64} << 20U;
  const std::vector<Column>& columns = converter.recipe().columns;
  for (std::size_t i = 0; i < columns.size(); ++i) {
    const auto* const dates = std::get_if<DateColumn>(&columns[i].reading);
    if (dates != nullptr) pipe_votes_.emplace(i, DateOrderVote(dates->order));
  }

  std::size_t held_bytes = 0;
  while (held_bytes < kMaxHeldBytes && hold_chunk()) {
    held_bytes += held_.back().text.size();
    for (auto& [column, vote] : pipe_votes_) converter.vote_on_dates(held_.back(), column, vote);
    if (std::ranges::none_of(std::views::values(pipe_votes_), &DateOrderVote::is_needed)) return;
  }
}

std::optional<TableChunk> DatedChunks::next() {
  if (held_.empty()) return has_stream_ended_ ? std::nullopt : stream_();

  TableChunk chunk = std::move(held_.front());
  held_.pop_front();
  return chunk;
}

DateOrderFinder DatedChunks::make_finder(const TableChunk& chunk) const {
  if (is_single_chunk_) return {};
  return [this, &chunk](std::size_t column, bool has_dots) -> Result<std::optional<DateOrder>> {
    if (!pipe_votes_.empty()) return pipe_votes_.at(column).counts(has_dots).find_majority();
    return orders_.find(chunk.file->name, segment_, column, has_dots);
  };
}

}  // namespace hogwild::sgd
