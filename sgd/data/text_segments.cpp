#include "sgd/data/text_segments.hpp"

#include <algorithm>
#include <bit>
#include <utility>

#include "sgd/data/block_feeder.hpp"
#include "sgd/data/dataset_builder.hpp"
#include "sgd/data/input.hpp"
#include "sgd/data/svmlight.hpp"
#include "sgd/data/text_blocks.hpp"

namespace hogwild::sgd {
namespace {

std::expected<Input, DataError> input_of(const TextSegment& segment) {
  auto file = OpenFile::open(segment.file);
  if (!file) return std::unexpected(std::move(file.error()));
  Input input(std::move(*file), segment.file, nullptr);
  input.keep_lines(segment.first, segment.first + segment.bytes);
  return input;
}

std::expected<TextBlocks, DataError> blocks_of(const TextSegment& segment,
                                               std::size_t block_bytes) {
  auto input = input_of(segment);
  if (!input) return std::unexpected(std::move(input.error()));
  return TextBlocks::open(std::move(*input), block_bytes);
}

}  // namespace

std::vector<TextSegment> text_segments(const std::vector<std::string>& files) {
  std::uint64_t total = 0;
  for (const std::string& file : files) total += size_of(file);
  const std::uint64_t most = std::max(
      std::clamp<std::uint64_t>(std::bit_floor(total / 256), 1U << 16U, 1U << 26U), total / 16'384);
  std::vector<TextSegment> segments;
  for (const std::string& file : files) {
    const std::uint64_t size = size_of(file);
    const bool is_plain = packing_of(mappable_beginning(file, kPackingBytes)) == Packing::kNone;
    const std::uint64_t step = is_plain ? most : size;
    for (std::uint64_t first = 0; first < size; first += step) {
      segments.push_back({file, first, std::min(step, size - first)});
    }
  }
  return segments;
}

std::expected<void, DataError> feed_segment(const TextSegment& segment, RowSink& sink,
                                            const IsCancelled& is_cancelled) {
  auto blocks = blocks_of(segment, TextBlocks::kBlockBytes);
  if (!blocks) return std::unexpected(std::move(blocks.error()));
  LineStream stream = texts_of(*blocks);
  stream.next = [&] {
    return is_cancelled && is_cancelled()
               ? std::unexpected(DataError{.file = segment.file, .reason = "reading was cancelled"})
               : blocks->next();
  };
  const auto parse = [&](const Text& text) { return parse_svmlight_lines(text, segment.file); };
  const auto fed = feed_blocks(stream, parse, 1, nullptr, sink);
  if (!fed) return std::unexpected(located_in(segment, fed.error()));
  return {};
}

std::expected<Dataset, DataError> sample_of(const std::vector<TextSegment>& segments) {
  std::uint64_t total = 0;
  for (const TextSegment& segment : segments) total += segment.bytes;
  const std::uint64_t bytes = std::clamp<std::uint64_t>(total / 64, 1U << 20U, 1U << 23U);
  const std::size_t count = std::min<std::size_t>(segments.size(), 32);
  DatasetBuilder sample;
  std::uint64_t rows = 0;
  for (std::size_t i = 0; i < count; ++i) {
    const TextSegment& segment = segments[i * segments.size() / count];
    auto blocks = blocks_of(segment, bytes / count);
    if (!blocks) return std::unexpected(std::move(blocks.error()));
    const auto block = blocks->next();
    if (!block) return std::unexpected(block.error());
    if (!*block) continue;
    auto part = parse_svmlight_lines(**block, segment.file);
    if (!part) return std::unexpected(located_in(segment, part.error()));
    const std::uint64_t first_row = std::exchange(rows, rows + part->row_count());
    sample.take(std::move(*part), first_row);
  }
  return std::move(sample).finish({}, 1);
}

DataError located_in(const TextSegment& segment, DataError error) {
  auto before = input_of({segment.file, 0, segment.first});
  while (error.line != 0 && before) {
    const std::string_view bytes = before->peek(1).value_or("");
    if (bytes.empty()) break;
    error.line += static_cast<std::uint64_t>(std::ranges::count(bytes, '\n'));
    before->take(bytes.size());
  }
  return error;
}

}  // namespace hogwild::sgd
