#include "sgd/input/table/readers/table_stream.hpp"

#include <fmt/format.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <system_error>
#include <tuple>
#include <utility>

#include "sgd/base/parallel.hpp"
#include "sgd/input/table/readers/decimal_separator.hpp"
#include "sgd/input/table/readers/json_table.hpp"
#include "sgd/input/table/readers/record_boundary.hpp"
#include "sgd/rows/io/file_type.hpp"
#include "sgd/rows/io/input_sizes.hpp"

namespace hogwild::sgd {
namespace {

int open_memory_file() {
  const int file = memfd_create("hogwild-input", MFD_CLOEXEC);
  if (file < 0) throw std::system_error(errno, std::generic_category(), "cannot buffer the input");
  return file;
}

std::system_error make_copy_error(int error, const StorageLimits& storage) {
  return {error, std::generic_category(),
          "cannot copy the piped input to " + storage.describe_full_directory()};
}

void append_to_file(int file, std::span<const std::byte> bytes, const StorageLimits& storage) {
  while (!bytes.empty()) {
    const ssize_t written = TEMP_FAILURE_RETRY(write(file, bytes.data(), bytes.size()));
    if (written < 0) throw make_copy_error(errno, storage);
    bytes = bytes.subspan(static_cast<std::size_t>(written));
  }
}

/// Keeps evenly spaced chunks of a stream whose length is not known in advance, and its last chunk.
/// Whenever it is full, it drops every second chunk and doubles the spacing.
class SpacedChunks {
 public:
  /// Creates a store that keeps `min_count` to 2·`min_count` chunks of a long stream.
  explicit SpacedChunks(std::size_t min_count) : min_count_(min_count) {}

  void add(TableChunk chunk) {
    // The previous chunk may have been kept only because it was the last.
    if (added_ > 0 && (added_ - 1) % stride_ != 0) chunks_.pop_back();
    if (chunks_.size() == 2 * min_count_) {
      for (std::size_t i = 1; i < min_count_; ++i) chunks_[i] = std::move(chunks_[2 * i]);
      chunks_.resize(min_count_);
      stride_ *= 2;
    }
    chunks_.push_back(std::move(chunk));
    ++added_;
  }

  [[nodiscard]] std::vector<TableChunk> take() && { return std::move(chunks_); }

 private:
  std::size_t min_count_;
  std::uint64_t stride_ = 1;
  std::uint64_t added_ = 0;
  std::vector<TableChunk> chunks_;
};

/// Lets the small files of a sample share one TableFile, which can be far larger than their rows.
///
/// The shared description has the name of the whole input, so its chunks have no true lines, and
/// their errors are left to the pass over all rows. The first files keep their own descriptions,
/// because they provide most of the examples in messages.
class SyntaxSharer {
 public:
  explicit SyntaxSharer(std::string input_name) : input_name_(std::move(input_name)) {}

  /// Replaces the description of `chunk`, which is a whole file, by a shared one if possible.
  void share(TableChunk& chunk) {
    constexpr std::size_t kMaxNamedFiles = 256;
    ++files_;
    // JSON derives partition columns, such as year=2026, from the name of the file.
    const bool needs_name = chunk.file->is_json && chunk.file->name.contains('=');
    if (files_ <= kMaxNamedFiles || needs_name) return;

    if (!shared_ || !has_same_syntax(*shared_, *chunk.file)) {
      shared_ = std::make_shared<TableFile>(*chunk.file);
      shared_->name = input_name_;
    }
    chunk.file = shared_;
    chunk.has_true_lines = false;
  }

 private:
  static bool has_same_syntax(const TableFile& a, const TableFile& b) {
    if (a.is_json || b.is_json) return a.is_json == b.is_json;  // Each row names its own columns.

    const auto syntax = [](const TableFile& file) {
      return std::tie(file.dialect.delimiter, file.dialect.quoting,
                      file.dialect.is_quoting_uncertain, file.dialect.is_also_valid_unquoted,
                      file.dialect.width, file.decimal_separator, file.has_header, file.header,
                      file.names, file.has_labeled_lines, file.is_fasttext, file.partition_values);
    };
    return syntax(a) == syntax(b);
  }

  std::string input_name_;
  std::size_t files_ = 0;
  std::shared_ptr<TableFile> shared_;
};

/// One file with some of the places of a sample, and the chunks that were read there.
struct SampledFile {
  std::string path;
  std::uint64_t bytes;
  bool is_compressed;
  std::shared_ptr<const TableFile> syntax;
  std::vector<std::uint64_t> offsets;  ///< The places that remain to be read, ascending.

  std::vector<TableChunk> chunks{};
  double expansion = 1.0;     ///< The bytes of text per byte of the file.
  bool is_cut_short = false;  ///< True if the chunks come only from a first part of the text.
  Result<void> status{};
};

/// Reads a chunk of the compressed `file` for each of its offsets. An offset at a third of the file
/// stands for a third of its text. Decompresses about `max_bytes` at most, and spreads the chunks
/// over that part if the text is longer.
Result<void> sample_compressed_file(std::uint64_t max_bytes, SampledFile& file) {
  // The file cannot seek, and only its end reveals the length of its text. With several candidates
  // per offset, one pass is enough to have a chunk near each.
  constexpr std::size_t kMinCandidates = 16;
  SpacedChunks spaced(std::max(kMinCandidates, 2 * file.offsets.size()));
  const std::size_t place_bytes = get_input_sizes().bytes_per_place;
  ProgressMeter compressed_bytes;
  TableFileReader reader(file.syntax, {.file = file.path, .is_whole = true}, place_bytes,
                         &compressed_bytes);
  std::uint64_t bytes = 0;
  while (auto chunk = reader.next()) {
    file.is_cut_short = bytes > max_bytes;
    if (file.is_cut_short) break;
    bytes += chunk->text.size();
    spaced.add(std::move(*chunk));
  }
  std::vector<TableChunk> candidates = std::move(spaced).take();
  file.expansion = static_cast<double>(bytes) /
                   static_cast<double>(std::max<std::uint64_t>(1, compressed_bytes.read().done));

  std::size_t first_unused = 0;
  for (const std::uint64_t offset : file.offsets) {
    const std::size_t index =
        std::max(first_unused, candidates.size() * offset / std::max<std::uint64_t>(1, file.bytes));
    if (index >= candidates.size()) break;

    // The last chunk can be very short. That would shrink a sample in which many files end.
    const bool is_short_end = file.syntax->is_one_of_several &&
                              candidates.size() < kMinCandidates &&
                              candidates[index].text.size() < place_bytes / 2;
    if (is_short_end && index > first_unused) {
      file.chunks.push_back(std::move(candidates[index - 1]));
    }
    file.chunks.push_back(std::move(candidates[index]));
    first_unused = index + 1;
  }
  return reader.status();
}

/// Reads a chunk of the uncompressed `file` near each of its offsets.
Result<void> sample_plain_file(SampledFile& file) {
  const std::size_t place_bytes = get_input_sizes().bytes_per_place;
  const std::uint64_t last_offset = file.bytes - std::min<std::uint64_t>(file.bytes, place_bytes);
  std::uint64_t sampled_end = 0;
  for (const std::uint64_t place : file.offsets) {
    // Long records can reach beyond the next place. Taking one twice would make ids seem to repeat.
    const std::uint64_t offset = std::max(sampled_end, std::min(place, last_offset));
    const auto segment = align_to_records({file.path, offset, file.bytes - offset}, *file.syntax);
    if (!segment) return std::unexpected(segment.error());
    // No record starts after this place. Each later place would search the same long line again.
    if (segment->bytes == 0) break;

    TableFileReader reader(file.syntax, *segment, place_bytes);
    if (auto chunk = reader.next()) {
      sampled_end = segment->first + chunk->text.size();
      file.chunks.push_back(std::move(*chunk));
    }
    const Result<void>& done = reader.status();

    // Malformed text in the middle of a file is left to the pass over all rows, which knows the
    // line numbers.
    if (!done && (offset == 0 || done.error().cause != DataError::Cause::kOther)) return done;
    if (offset >= last_offset) break;
  }
  return {};
}

/// Reads all of `input` into `sample`. Leaves the sample incomplete if the text exceeds
/// InputSizes::max_complete_bytes, as it can after decompression.
Result<void> sample_everything(const TableInput& input, const TableHints& hints,
                               TableSample& sample) {
  std::shared_ptr<const TableFile> first;
  SyntaxSharer sharer(input.name);
  std::uint64_t bytes = 0;
  for (const TableInput::File& file : input.files) {
    TableFileReader reader(file, hints, first.get(), /*is_one_of_several=*/input.files.size() > 1);
    if (!reader.status()) return reader.status();
    if (reader.file()->names.empty()) continue;  // The file has only blank lines.
    if (!first) first = reader.file();

    const std::size_t earlier_chunks = sample.chunks.size();
    while (auto chunk = reader.next()) {
      bytes += chunk->text.size();
      sample.chunks.push_back(std::move(*chunk));
      if (bytes > get_input_sizes().max_complete_bytes) return {};
    }
    if (!reader.status()) return reader.status();
    if (sample.chunks.size() == earlier_chunks + 1) sharer.share(sample.chunks.back());
  }

  if (sample.chunks.empty()) {
    return std::unexpected(empty_table_error(input.name, hints.format, first != nullptr));
  }
  sample.is_complete = true;
  return {};
}

/// Returns the offset of the sample's `place` in concatenated files of `total` bytes.
std::uint64_t locate_place(std::size_t place, std::uint64_t total, bool is_compressed) {
  const InputSizes& sizes = get_input_sizes();
  if (is_compressed) return (total - 1) * place / (sizes.sample_places - 1);

  // A chunk of plain text starts at its place, so the last place lies one chunk before the end.
  const std::uint64_t span = total - std::min<std::uint64_t>(total - 1, sizes.bytes_per_place);
  return (span - 1) / (sizes.sample_places - 1) * place;
}

/// Returns all text of `reader` if its file is one of several, and too small to fill a place.
std::optional<TableChunk> read_small_file(TableFileReader& reader) {
  if (!reader.file()->is_one_of_several) return std::nullopt;
  std::optional<TableChunk> chunk = reader.next();
  const bool is_small =
      chunk && chunk->text.size() < get_input_sizes().bytes_per_place && !reader.next();
  return is_small && reader.status() ? std::move(chunk) : std::nullopt;
}

/// Returns the number of bytes that `chunk` contributes to a sample location. A header only counts
/// to the extent that it exceeds half of the text, which bounds memory use for files with very few
/// rows.
std::size_t count_sampled_bytes(const TableChunk& chunk) {
  return chunk.text.size() - std::min(chunk.header_bytes, chunk.text.size() / 2);
}

/// Chooses evenly spaced sample locations in the concatenated files, which have `total` bytes. A
/// small file is read immediately, and the rest of that location's sample comes from the next
/// files.
Result<std::vector<SampledFile>> choose_places(const TableInput& input, const TableHints& hints,
                                               std::uint64_t total) {
  const InputSizes& sizes = get_input_sizes();
  // Small files get here only if decompression has made them large.
  const bool is_compressed =
      total <= sizes.max_complete_bytes || is_compressed_file(input.files.back().path);

  std::shared_ptr<const TableFile> first;
  std::vector<SampledFile> chosen;
  std::uint64_t file_start = 0;
  std::size_t place = 0;
  std::uint64_t missing_bytes = 0;  // The text that the latest place still needs.
  SyntaxSharer sharer(input.name);
  for (const TableInput::File& file : input.files) {
    // Collect the places that fall into this file.
    const std::uint64_t size = regular_file_size(file.path);
    std::vector<std::uint64_t> offsets;
    for (; place < sizes.sample_places; ++place) {
      const std::uint64_t offset = locate_place(place, total, is_compressed);
      if (offset >= file_start + size) break;
      offsets.push_back(offset - file_start);
    }
    file_start += size;

    if (!offsets.empty()) missing_bytes = sizes.bytes_per_place;
    if (offsets.empty() && missing_bytes > 0 && size > 0) offsets.push_back(0);

    // The first file with columns is sampled from its start, which names the columns.
    if (offsets.empty() && !first) offsets.push_back(0);
    if (!first) offsets.front() = 0;
    if (offsets.empty()) continue;

    TableFileReader head(file, hints, first.get(),
                         /*is_one_of_several=*/input.files.size() > 1);
    if (!head.status()) return std::unexpected(head.status().error());
    if (head.file()->names.empty()) continue;  // The file has only blank lines.
    if (!first) first = head.file();

    if (std::optional<TableChunk> whole = read_small_file(head)) {
      missing_bytes -= std::min<std::uint64_t>(missing_bytes, count_sampled_bytes(*whole));
      sharer.share(*whole);
      chosen.push_back({file.path, size, /*is_compressed=*/false, whole->file, /*offsets=*/{}});
      chosen.back().expansion = static_cast<double>(whole->text.size()) /
                                static_cast<double>(std::max<std::uint64_t>(1, size));
      chosen.back().chunks.push_back(std::move(*whole));
    } else {
      missing_bytes = 0;
      chosen.push_back({file.path, size, is_compressed_file(file.path), head.file(), offsets});
    }
  }
  return chosen;
}

/// Estimates the share of `chunks` in the text of an input of `total` bytes. They come from
/// `files`, each of which represents an equal part of the input for each of its places.
double estimate_sampled_share(std::span<const TableChunk> chunks,
                              std::span<const SampledFile> files, std::uint64_t total) {
  double places = 0;
  double expansions = 0;
  for (const SampledFile& file : files) {
    const auto own_places = static_cast<double>(std::max<std::size_t>(1, file.offsets.size()));
    places += own_places;
    expansions += own_places * file.expansion;
  }
  const double text_bytes = static_cast<double>(total) * expansions / places;

  double sampled_bytes = 1;
  for (const TableChunk& chunk : chunks) sampled_bytes += static_cast<double>(chunk.text.size());
  return sampled_bytes / std::max(sampled_bytes, text_bytes);
}

/// Fills `sample` from evenly spaced places of the concatenated files, which have `total` bytes.
Result<void> sample_places(const TableInput& input, const TableHints& hints, std::uint64_t total,
                           const SampleLimits& limits, TableSample& sample) {
  auto files = choose_places(input, hints, total);
  if (!files) return std::unexpected(files.error());

  const std::uint64_t bytes_per_place =
      limits.max_decompressed_bytes / get_input_sizes().sample_places;
  parallel_for(files->size(), limits.threads, [&](std::size_t i) {
    SampledFile& file = (*files)[i];
    if (!file.is_compressed) return;
    file.status = sample_compressed_file(bytes_per_place * file.offsets.size(), file);
  });

  for (SampledFile& file : *files) {
    if (!file.is_compressed) file.status = sample_plain_file(file);
    if (!file.status) return file.status;
    std::ranges::move(file.chunks, std::back_inserter(sample.chunks));
    // If each file has only one place, the places are still spread over the input.
    if (file.is_cut_short && file.offsets.size() > 1) sample.is_spread = false;
  }

  if (sample.chunks.empty()) return file_error(input.name, "no rows");
  sample.share = estimate_sampled_share(sample.chunks, *files, total);
  return {};
}

/// Detects each file's decimal separator again, now from all of its sampled chunks.
void revise_decimal_separators(const TableInput& input, const TableHints& hints,
                               TableSample& sample) {
  for (auto first = sample.chunks.begin(); first != sample.chunks.end();) {
    const auto last = std::find_if(first, sample.chunks.end(), [&](const TableChunk& chunk) {
      return chunk.file->name != first->file->name;
    });
    const std::span chunks(first, last);
    first = last;
    // The chunks of a SyntaxSharer are whole files, whose separators are final and may differ.
    const TableFile& syntax = *chunks.front().file;
    const bool is_shared = syntax.is_one_of_several && syntax.name == input.name;
    if (chunks.size() == 1 || is_shared) continue;

    TableFile file = syntax;
    detect_decimal_separator(chunks, hints, file);
    std::shared_ptr<const TableFile> original;
    std::shared_ptr<const TableFile> revised;
    for (TableChunk& chunk : chunks) {
      if (chunk.file != original) {
        original = chunk.file;
        file.dialect = original->dialect;  // It changes at the first quote of the file.
        revised = std::make_shared<const TableFile>(file);
      }
      chunk.file = revised;
    }
  }
}

}  // namespace

TableInput::TableInput(std::string path) : name(std::move(path)) {
  for (const std::string& file : list_files(name)) files.push_back({file, file});
}

// Copies each pipe to a temporary file and redirects its path there, so that it can be read twice.
Result<void> TableInput::make_seekable(const StorageLimits& storage, ProgressMeter* progress) {
  std::uint64_t copied_bytes = 0;
  for (File& file : files) {
    const auto stamp = stamp_file(file.path);
    if (!stamp) return std::unexpected(stamp.error());
    if (file.path != "-" && stamp->is_regular) continue;

    // Read one buffer first. If the input ends within it, the copy can stay in memory.
    begin_stage(progress, JobStage::kLoading);
    InputFile pipe(file.path, progress);
    constexpr std::size_t kBufferBytes = std::size_t{4} << 20U;
    Array<char> buffer(kBufferBytes);
    const auto fill = [&] { return std::as_bytes(buffer.span().first(pipe.read(buffer.span()))); };
    std::span<const std::byte> bytes = fill();
    const bool is_large = bytes.size() == buffer.size();
    const int copy = is_large && storage.create_file ? storage.create_file() : open_memory_file();
    // The deleter closes the copy when this object is destroyed.
    copies_.emplace_back(nullptr, [copy](const void*) { close(copy); });

    while (!bytes.empty()) {
      copied_bytes += bytes.size();
      if (is_large && storage.is_tmpfs && copied_bytes > storage.memory_bytes) {
        throw make_copy_error(ENOMEM, storage);
      }
      append_to_file(copy, bytes, storage);
      bytes = fill();
    }
    if (!pipe.status()) return pipe.status();
    file.path = fmt::format("/proc/self/fd/{}", copy);
    begin_stage(progress, JobStage::kExamining);
  }
  return {};
}

TableFileReader::TableFileReader(const TableInput::File& file, const TableHints& hints,
                                 const TableFile* first, bool is_one_of_several,
                                 ProgressMeter* progress)
    : name_(file.name),
      lines_({.file = file.path, .is_whole = true}, get_input_sizes().chunk_bytes, progress) {
  // Detect the syntax and the column names from the start of the file.
  // read_more() fills pending_. It also returns false for an empty file, which is not an error
  // here.
  if (!read_more() && !status_) return;
  const bool is_json = hints.format == InputFormat::kTable &&
                       (has_json_ending(name_) || starts_like_json_object(pending_.view()));
  const auto inspect = is_json ? inspect_json_lines : inspect_table;
  auto inspected = inspect(name_, pending_.view(), lines_.is_at_end(), hints, first);
  if (!inspected) {
    status_ = std::unexpected(inspected.error());
    return;
  }
  const auto table = std::make_shared<TableFile>(std::move(*inspected));
  table->is_one_of_several = is_one_of_several;

  // `first`, the first file of the input, defines the columns. It is null if this is that file.
  const auto extra = std::ranges::find_if(table->names, [&](const std::string& name) {
    return first != nullptr && !name.empty() && first->match_field(name, table->fields) == kNoField;
  });
  if (extra != table->names.end()) {
    table->notes.push_back(
        fmt::format("column \"{}\" is ignored, because {} does not have it", *extra, first->name));
  }

  // Detecting the decimal separator needs whole records, so read the first chunk now, and keep it
  // for next().
  file_ = table;
  head_ = read_chunk();
  if (head_) detect_decimal_separator({&*head_, 1}, hints, *table);
}

TableFileReader::TableFileReader(std::shared_ptr<const TableFile> file, const TextSegment& segment,
                                 std::size_t chunk_bytes, ProgressMeter* progress)
    : name_(file->name),
      lines_(segment, chunk_bytes, progress),
      file_(std::move(file)),
      starts_at_header_(segment.first == 0) {}

std::optional<TableChunk> TableFileReader::next() {
  return head_ ? std::exchange(head_, std::nullopt) : read_chunk();
}

Result<void> TableFileReader::finish(Result<void> converted) {
  Result<void> result = lines_.finish(converted ? status_ : std::move(converted));
  if (!result) result.error().file = name_;
  return result;
}

/// Appends more lines to pending_. Returns false at the end of the input, or after an error.
bool TableFileReader::read_more() {
  std::optional<TextBuffer> text = lines_.next();
  if (!lines_.status()) status_ = finish({});
  if (!text) return false;
  if (pending_.size() == 0) {
    pending_ = std::move(*text);
  } else {
    pending_.append(text->view());
  }
  return true;
}

/// Reads until pending_ holds `header_bytes` bytes and a whole record, and returns the length of
/// its whole records. Returns 0 if no text is left.
std::size_t TableFileReader::buffer_whole_records(std::size_t header_bytes) {
  // The constructor may have read the first chunk. Later, pending_ has at most a partial record.
  const bool is_first_chunk = line_count_ == 0;
  bool needs_text = !is_first_chunk || pending_.size() == 0;
  while (true) {
    // If a quote is never closed, pass on all text. Parsing it reports where the quote was opened.
    if (needs_text && !read_more()) return pending_.size();

    if (pending_.size() >= header_bytes) {
      // Later records can change the quoting. Earlier chunks share file_, so they keep theirs.
      const std::string_view records = pending_.view().substr(header_bytes);
      if (auto revised = revise_quoting(*file_, records, lines_.is_at_end())) file_ = revised;

      const std::size_t length = header_bytes + find_whole_records(records, file_->dialect);
      if (length > 0) return length;
    }
    if (pending_.size() > kMaxQuotedBytes) return pending_.size();
    needs_text = true;
  }
}

/// Returns the next chunk of whole records, or nullopt at the end or after an error.
std::optional<TableChunk> TableFileReader::read_chunk() {
  const std::size_t header_bytes = starts_at_header_ && line_count_ == 0 ? file_->header_bytes : 0;
  const std::size_t length = buffer_whole_records(header_bytes);
  if (!status_ || length == 0) return std::nullopt;

  // The chunk takes over the buffer, and gives back the partial record at its end.
  TableChunk chunk{.file = file_,
                   .text = std::exchange(pending_, {}),
                   .header_bytes = std::min(header_bytes, length),
                   .first_line = line_count_ + 1,
                   .has_true_lines = starts_at_header_};
  pending_.append(chunk.text.view().substr(length));
  chunk.text.resize(length);

  const std::uint64_t newlines = lines_.newline_count() - count_newlines(pending_.view());
  chunk.line_count = newlines - line_count_ + (chunk.text.view().ends_with('\n') ? 0 : 1);
  line_count_ += chunk.line_count;
  return chunk;
}

DataError empty_table_error(const std::string& name, InputFormat format, bool has_header) {
  if (format == InputFormat::kText) {
    return empty_input_error(name, "no rows; expected lines of LABEL<TAB>TEXT, or of TEXT");
  }
  if (has_header) return empty_input_error(name, "no rows; expected records after the header");
  return empty_input_error(name, "the file is empty; expected a header and rows");
}

Result<TableSample> sample_table(const TableInput& input, const TableHints& hints,
                                 const SampleLimits& limits) {
  std::uint64_t total = 0;
  for (const TableInput::File& file : input.files) total += regular_file_size(file.path);

  TableSample sample;
  Result<void> done;
  if (total <= get_input_sizes().max_complete_bytes) done = sample_everything(input, hints, sample);
  if (done && !sample.is_complete) {
    sample.chunks.clear();
    done = sample_places(input, hints, total, limits, sample);
  }
  if (!done) return std::unexpected(done.error());

  revise_decimal_separators(input, hints, sample);
  return sample;
}

}  // namespace hogwild::sgd
