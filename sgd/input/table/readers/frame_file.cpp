#include "sgd/input/table/readers/frame_file.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "sgd/input/table/values/arrow_batch.hpp"
#include "sgd/rows/io/file_type.hpp"
#include "sgd/rows/io/input_file.hpp"
#include "sgd/rows/io/input_sizes.hpp"

namespace hogwild::sgd {
namespace {

/// The reader of a frame file; see make_frame_reader() for the format.
class FrameFile final : public TableReader {
 public:
  FrameFile(std::string path, const TableHints& hints) : path_(std::move(path)), hints_(hints) {}

  Result<std::vector<std::uint64_t>> open(SourceFindings& /*findings*/) override {
    const InputFile input(path_);
    const std::uint64_t file_bytes = regular_file_size(path_);
    if (auto indexed = index_batches(input, file_bytes); !indexed) {
      return std::unexpected(indexed.error());
    }

    // The first batch has the names of the columns.
    const auto first = read_chunk(input, batches_.front());
    if (!first) return std::unexpected(first.error());
    const auto batch = ArrowBatch::parse(first->text.view());
    if (!batch) return file_error(path_, batch.error());

    file_ = std::make_shared<TableFile>(describe_binary_table(path_, *batch, hints_));
    if (file_->names.empty() || (hints_.format == InputFormat::kText && file_->names.size() != 2)) {
      return file_error(path_, "the table has the wrong number of columns");
    }
    return std::vector{file_bytes};
  }

  Result<TableSample> sample(const RecipeOptions& /*options*/) override {
    // A batch has about the size of a chunk, and numbers take more bytes in it than in CSV.
    const InputSizes& sizes = get_input_sizes();
    const std::size_t max_batches = 2 * sizes.max_complete_bytes / sizes.chunk_bytes;
    const InputFile input(path_);
    const std::size_t count = std::min(batches_.size(), max_batches);
    TableSample sample{.is_complete = count == batches_.size(),
                       .share = static_cast<double>(count) / static_cast<double>(batches_.size())};
    for (std::size_t i = 0; i < count; ++i) {
      // Take evenly spaced batches, including the first and the last.
      const std::size_t index = i == 0 ? 0 : i * (batches_.size() - 1) / (count - 1);
      auto chunk = read_chunk(input, batches_[index]);
      if (!chunk) return std::unexpected(chunk.error());
      sample.chunks.push_back(std::move(*chunk));
    }
    return sample;
  }

  Result<void> read(std::size_t /*segment*/, const Request& request,
                    const Consumer& consume) override {
    const InputFile input(path_, request.options.progress);
    Result<void> status;
    auto batch = batches_.begin();
    const auto next = [&]() -> std::optional<TableChunk> {
      if (!status || batch == batches_.end()) return std::nullopt;
      auto chunk = read_chunk(input, *batch++);
      if (chunk) return std::move(*chunk);
      status = std::unexpected(chunk.error());
      return std::nullopt;
    };

    const Result<void> done = consume(next, /*origin=*/{});
    return done ? status : done;
  }

 private:
  struct Batch {
    std::uint64_t offset;
    std::uint64_t bytes;
    std::uint64_t first_row;
    std::uint64_t rows;
  };

  /// Fills `batches_` by jumping from the size of one batch to the next. There must be a batch.
  Result<void> index_batches(const InputFile& input, std::uint64_t file_bytes) {
    const auto cut_off = [this] {
      return file_error(path_, "the file ends in the middle of a batch");
    };
    std::uint64_t next_row = 1;
    std::uint64_t offset = kFrameFileMagic.size();
    while (offset < file_bytes || batches_.empty()) {
      // Read the size of the batch, and its first word, which is the number of its rows.
      std::array<std::uint64_t, 2> head{};
      if (file_bytes < offset + sizeof head) return cut_off();
      if (const auto done = input.read_at(offset, std::as_writable_bytes(std::span(head))); !done) {
        return std::unexpected(done.error());
      }
      const auto [bytes, rows] = head;
      offset += sizeof bytes;
      if (bytes > file_bytes - offset) return cut_off();

      batches_.push_back({.offset = offset,
                          .bytes = bytes,
                          .first_row = next_row,
                          .rows = std::min(rows, ArrowBatch::kMaxRows)});
      next_row += batches_.back().rows;
      offset += bytes;
    }
    return {};
  }

  [[nodiscard]] Result<TableChunk> read_chunk(const InputFile& input, const Batch& batch) const {
    TableChunk chunk{.file = file_, .first_line = batch.first_row, .line_count = batch.rows};
    chunk.text.resize(batch.bytes);
    const std::span<char> bytes(chunk.text.data(), chunk.text.size());
    if (const auto done = input.read_at(batch.offset, std::as_writable_bytes(bytes)); !done) {
      return std::unexpected(done.error());
    }
    return chunk;
  }

  const std::string path_;
  const TableHints hints_;
  std::vector<Batch> batches_;
  std::shared_ptr<const TableFile> file_;
};

}  // namespace

std::unique_ptr<TableReader> make_frame_reader(std::string path, const TableHints& hints) {
  return std::make_unique<FrameFile>(std::move(path), hints);
}

}  // namespace hogwild::sgd
