#include "sgd/table/readers/table_stream.hpp"

#include <fmt/format.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <system_error>
#include <utility>

namespace hogwild::sgd {
namespace {

constexpr std::uint64_t kMiB = std::uint64_t{1} << 20U;
/// A longer record almost certainly comes from a quote that is never closed.
constexpr std::size_t kMaxQuotedBytes = 64 * kMiB;
/// A quote within this distance helps to decide if a line starts a record.
constexpr std::uint64_t kLookaheadBytes = kMiB / 4;
/// An input of at most this size is its own sample.
constexpr std::uint64_t kMaxCompleteBytes = 16 * kMiB;
constexpr std::size_t kSamplePlaces = 64;
constexpr std::size_t kBytesPerPlace = kMiB / 8;

int open_memory_file() {
  const int file = memfd_create("hogwild-input", MFD_CLOEXEC);
  if (file < 0) throw std::system_error(errno, std::generic_category(), "cannot buffer the input");
  return file;
}

void append_to_file(int file, std::span<const std::byte> bytes) {
  while (!bytes.empty()) {
    const ssize_t written = TEMP_FAILURE_RETRY(write(file, bytes.data(), bytes.size()));
    if (written < 0) {
      throw std::system_error(errno, std::generic_category(), "cannot copy the input to TMPDIR");
    }
    bytes = bytes.subspan(static_cast<std::size_t>(written));
  }
}

/// Returns whether the lines `text` start with well-formed records, or nullopt if that depends on
/// later lines. `is_last` says that there are none.
std::optional<bool> starts_records(std::string_view text, bool is_last, const TableFile& file) {
  constexpr std::size_t kVerifiedRecords = 16;
  CsvReader reader(text, file.dialect);
  for (std::size_t i = 0; i < kVerifiedRecords; ++i) {
    const std::string_view rest = text.substr(reader.offset());
    if (!reader.next()) {
      if (!is_last && rest.size() <= kMaxQuotedBytes &&
          find_whole_records(rest, file.dialect) == 0) {
        return std::nullopt;
      }
      return reader.status().has_value();
    }
    if (reader.record().empty()) continue;
    // The last line of a quoted field can have the right width, but then it has a bare quote.
    if (reader.fields().size() != file.width()) return false;
    if (!file.has_bare_quotes && reader.has_bare_quote()) return false;
  }
  return true;
}

/// Removes lines from `text` until it reads as records. Returns false if it needs later lines.
bool skip_to_records(std::string_view& text, bool is_last, const TableFile& file) {
  if (file.dialect.quoting == Quoting::kNone) return true;
  for (; is_last || text.size() >= kLookaheadBytes; std::ignore = take_until(text, '\n')) {
    const std::optional<bool> fits = starts_records(text, is_last, file);
    if (!fits) return false;
    if (!*fits) continue;
    // A field may have many lines that look like records. Only the next quote can tell.
    const std::size_t quote = text.substr(0, kLookaheadBytes).find('"');
    if (quote == std::string_view::npos) return true;
    const std::size_t line = text.rfind('\n', quote) + 1;  // npos + 1 is 0
    const std::optional<bool> fits_quote = starts_records(text.substr(line), is_last, file);
    if (!fits_quote) return false;
    if (*fits_quote) return true;
    text.remove_prefix(quote);
  }
  return false;
}

/// Returns the offset of the first line at or after `offset` from which `path` reads as records.
Result<std::uint64_t> find_record_start(const std::string& path, std::uint64_t offset,
                                        const TableFile& file) {
  if (offset == 0) return 0;
  InputFile input(path);
  const std::uint64_t size = regular_file_size(path);
  if (input.status() && size < offset) return file_error(path, "became shorter while it was read");
  const auto find_line = [&](std::uint64_t at) {
    return std::min(size, input.find_line_start(at));
  };
  offset = find_line(std::max<std::uint64_t>(offset, file.header_bytes + kByteOrderMark.size()));
  for (std::uint64_t end = offset;;) {
    end = find_line(end + std::max(kLookaheadBytes, end - offset));
    std::string window(end - offset, '\0');
    if (const auto done = input.read_at(offset, std::as_writable_bytes(std::span(window))); !done) {
      return std::unexpected(done.error());
    }
    std::string_view rest = window;
    const bool is_found = skip_to_records(rest, end == size, file);
    offset = end - rest.size();
    if (is_found) return offset;
  }
}

/// Appends to `sample` the parts of the file at `path` that start near `offsets`. A compressed file
/// gives as much text from its start.
Result<void> sample_file(const std::string& path, const std::shared_ptr<const TableFile>& file,
                         const std::vector<std::uint64_t>& offsets, TableSample& sample) {
  const std::uint64_t size = regular_file_size(path);
  const bool is_compressed = is_compressed_file(path);
  sample.is_spread &= !is_compressed;
  for (const std::uint64_t offset : offsets) {
    const bool is_prefix = is_compressed || offset == 0;
    Result<TextSegment> segment = TextSegment{path, 0, size};
    if (!is_compressed) segment = align_to_records({path, offset, size - offset}, *file);
    if (!segment) return std::unexpected(segment.error());
    TableFileReader reader(file, *segment, kBytesPerPlace);
    for (std::size_t i = 0; i < (is_compressed ? offsets.size() : 1); ++i) {
      if (auto chunk = reader.next()) sample.chunks.push_back(std::move(*chunk));
    }
    // The pass over all rows reports errors in the middle of a file, with their true lines.
    if (!reader.status() &&
        (is_prefix || reader.status().error().cause != DataError::Cause::kOther)) {
      return reader.status();
    }
    if (is_compressed) break;
  }
  return {};
}

/// Reads all of `input` into `sample`. Stops if it is too large for that.
Result<void> sample_everything(const TableInput& input, const TableHints& hints,
                               TableSample& sample) {
  std::shared_ptr<const TableFile> first;
  std::uint64_t bytes = 0;
  for (const TableInput::File& file : input.files) {
    TableFileReader reader(file, hints, first.get(), input.files.size() > 1);
    if (!reader.status()) return reader.status();
    if (reader.file()->names.empty()) continue;  // The file has only blank lines.
    if (!first) first = reader.file();
    while (auto chunk = reader.next()) {
      bytes += sample.chunks.emplace_back(std::move(*chunk)).text.size();
      if (bytes > kMaxCompleteBytes) return {};
    }
    if (!reader.status()) return reader.status();
  }
  if (sample.chunks.empty()) {
    return std::unexpected(empty_table_error(input.name, hints.format, first != nullptr));
  }
  sample.is_complete = sample.is_spread = true;
  return {};
}

/// Fills `sample` from evenly spaced places of the concatenated files, which have `total` bytes.
Result<void> sample_places(const TableInput& input, const TableHints& hints, std::uint64_t total,
                           TableSample& sample) {
  const std::uint64_t span = total - std::min<std::uint64_t>(total - 1, kBytesPerPlace);
  std::shared_ptr<const TableFile> first;
  std::uint64_t before = 0;
  std::size_t place = 0;
  for (const TableInput::File& file : input.files) {
    const std::uint64_t size = regular_file_size(file.path);
    std::vector<std::uint64_t> offsets;
    for (; place < kSamplePlaces; ++place) {
      const std::uint64_t offset = (span - 1) / (kSamplePlaces - 1) * place;
      if (offset >= before + size) break;
      offsets.push_back(offsets.empty() ? 0 : offset - before);
    }
    before += size;
    if (offsets.empty() && !first) offsets.push_back(0);
    if (offsets.empty()) continue;
    const TableFileReader head(file, hints, first.get(), input.files.size() > 1);
    if (!head.status()) return head.status();
    if (head.file()->names.empty()) continue;
    if (!first) first = head.file();
    if (auto sampled = sample_file(file.path, head.file(), offsets, sample); !sampled) {
      return sampled;
    }
  }
  if (sample.chunks.empty()) return file_error(input.name, "no rows");
  return {};
}

/// Detects each file's decimal separator again, now from all of its sampled chunks.
void revise_decimal_separators(const TableHints& hints, TableSample& sample) {
  for (auto first = sample.chunks.begin(); first != sample.chunks.end();) {
    const auto last = std::find_if(first, sample.chunks.end(), [&](const TableChunk& chunk) {
      return chunk.file->name != first->file->name;
    });
    const std::span chunks(std::exchange(first, last), last);
    if (chunks.size() == 1) continue;
    TableFile file = *chunks.front().file;
    detect_decimal_separator(chunks, hints, file);
    for (TableChunk& chunk : chunks) {
      file.dialect = chunk.file->dialect;  // It changes at the first quote of the file.
      chunk.file = std::make_shared<const TableFile>(file);
    }
  }
}

}  // namespace

TableInput::TableInput(std::string path) : name(std::move(path)) {
  for (const std::string& file : list_files(name)) files.push_back({file, file});
}

Result<void> TableInput::make_seekable(const TempFileFactory& create_file) {
  for (File& file : files) {
    const auto stamp = stamp_file(file.path);
    if (!stamp) return std::unexpected(stamp.error());
    if (file.path != "-" && stamp->is_regular) continue;
    InputFile pipe(file.path);
    Array<char> buffer(kMaxCompleteBytes / 4);
    const auto fill = [&] { return std::as_bytes(buffer.span().first(pipe.read(buffer.span()))); };
    std::span<const std::byte> bytes = fill();
    const int copy =
        bytes.size() == buffer.size() && create_file ? create_file() : open_memory_file();
    copies_.emplace_back(nullptr, [copy](const void*) { close(copy); });
    for (; !bytes.empty(); bytes = fill()) append_to_file(copy, bytes);
    if (!pipe.status()) return pipe.status();
    file.path = fmt::format("/proc/self/fd/{}", copy);
  }
  return {};
}

TableFileReader::TableFileReader(const TableInput::File& file, const TableHints& hints,
                                 const TableFile* first, bool is_one_of_several,
                                 LoadProgress* progress)
    : name_(file.name),
      lines_({.file = file.path, .is_whole = true}, LineReader::kChunkBytes, progress) {
  if (!read_more() && !status_) return;
  auto inspected = inspect_table(name_, pending_.view(), lines_.is_at_end(), hints, first);
  if (!inspected) {
    status_ = std::unexpected(inspected.error());
    return;
  }
  const auto table = std::make_shared<TableFile>(std::move(*inspected));
  table->is_one_of_several = is_one_of_several;
  const auto extra = std::ranges::find_if(table->names, [first](const std::string& name) {
    return first != nullptr && !name.empty() && first->find_field(name) == kNoField;
  });
  if (extra != table->names.end()) {
    table->notes.push_back(
        fmt::format("column \"{}\" is ignored, because {} does not have it", *extra, first->name));
  }
  file_ = table;
  head_ = read_chunk();
  if (head_) detect_decimal_separator({&*head_, 1}, hints, *table);
}

TableFileReader::TableFileReader(std::shared_ptr<const TableFile> file, const TextSegment& segment,
                                 std::size_t chunk_bytes, LoadProgress* progress)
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

std::optional<TableChunk> TableFileReader::read_chunk() {
  const std::size_t header_bytes = starts_at_header_ && line_count_ == 0 ? file_->header_bytes : 0;
  std::size_t length = 0;
  // Only the first chunk has been read already. Otherwise, pending_ holds an unfinished record.
  for (bool has_text = line_count_ == 0 && pending_.size() > 0; length == 0; has_text = false) {
    // If the text ends inside quotes, the reader of the chunk reports where they were opened.
    if ((!has_text && !read_more()) || pending_.size() > kMaxQuotedBytes) {
      length = pending_.size();
      break;
    }
    if (file_->is_quoting_pending && pending_.view().contains('"')) {
      const auto settled = std::make_shared<TableFile>(*file_);
      settle_quoting(pending_.view(), lines_.is_at_end(), *settled);
      file_ = settled;
    }
    if (pending_.size() >= header_bytes) {
      length = find_whole_records(pending_.view(), file_->dialect);
    }
  }
  if (!status_ || length == 0) return std::nullopt;
  TableChunk chunk{.file = file_,
                   .text = std::exchange(pending_, {}),
                   .header_bytes = std::min(header_bytes, length),
                   .first_line = line_count_ + 1,
                   .has_true_lines = starts_at_header_};
  pending_.append(chunk.text.view().substr(length));
  chunk.text.resize(length);
  const std::string_view text = chunk.text.view();
  chunk.line_count = count_newlines(text) + (text.ends_with('\n') ? 0 : 1);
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

Result<TextSegment> align_to_records(const TextSegment& segment, const TableFile& file) {
  const auto first = find_record_start(segment.file, segment.first, file);
  if (!first) return std::unexpected(first.error());
  const auto last = find_record_start(segment.file, segment.first + segment.bytes, file);
  if (!last) return std::unexpected(last.error());
  return TextSegment{segment.file, *first, *last - *first};
}

Result<TableSample> sample_table(const TableInput& input, const TableHints& hints) {
  std::uint64_t total = 0;
  for (const TableInput::File& file : input.files) total += regular_file_size(file.path);
  const bool is_large = total > kMaxCompleteBytes;
  TableSample sample{.is_spread = is_large};
  const Result<void> done = is_large ? sample_places(input, hints, total, sample)
                                     : sample_everything(input, hints, sample);
  if (!done) return std::unexpected(done.error());
  revise_decimal_separators(hints, sample);
  return sample;
}

}  // namespace hogwild::sgd
