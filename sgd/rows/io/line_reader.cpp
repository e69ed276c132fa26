#include "sgd/rows/io/line_reader.hpp"

#include <bzlib.h>
#include <fmt/format.h>
#include <lzma.h>
#include <zlib.h>
#include <zstd.h>
#include <zstd_errors.h>

#include <algorithm>
#include <memory>
#include <new>
#include <utility>

#include "sgd/rows/io/file_type.hpp"

namespace hogwild::sgd {

struct LineReader::Compression {
  const char* name;
  /// The format's term for its members, for error messages.
  const char* members;
  Decompressor (*begin_member)();  ///< throws std::bad_alloc
  /// True if zeros may separate members, in multiples of four bytes.
  bool allows_inner_padding = false;
};

namespace {

using StepResult = std::expected<LineReader::DecompressStep, LineReader::DecompressError>;

/// The most memory that an xz stream may demand. The strongest preset, `xz -9`, needs 65 MiB.
constexpr std::uint64_t kMaxXzMemoryMib = 256;

StepResult corrupt(std::string detail) {
  return std::unexpected(LineReader::DecompressError{std::move(detail)});
}

/// Returns a zlib, bzip2 or xz stream that is finalized with `end` before it is freed.
template <class Stream, class Status>
std::shared_ptr<Stream> new_stream(Status (*end)(Stream*)) {
  return {new Stream{}, [end](Stream* stream) {
            end(stream);
            delete stream;
          }};
}

/// Calls `decompress` once on a zlib, bzip2 or xz stream. Returns its result and the progress made.
/// `end_result` is the result with which the library reports the end of a member.
template <class Stream, class Decompress>
std::pair<int, LineReader::DecompressStep> run_step(Stream& stream, std::string_view compressed,
                                                    std::span<char> buffer, Decompress decompress,
                                                    int end_result) {
  // zlib and bzip2 count bytes in 32 bits.
  const auto clamp_size = [](std::size_t size) {
    return static_cast<unsigned>(std::min<std::size_t>(size, 1U << 30U));
  };

  // The C APIs are not const-correct, but they do not write to the input.
  stream.next_in = reinterpret_cast<decltype(stream.next_in)>(const_cast<char*>(compressed.data()));
  stream.next_out = reinterpret_cast<decltype(stream.next_out)>(buffer.data());
  const unsigned input_bytes = clamp_size(compressed.size());
  const unsigned output_bytes = clamp_size(buffer.size());
  stream.avail_in = input_bytes;
  stream.avail_out = output_bytes;

  const int result = decompress(&stream);
  return {result,
          {.consumed = input_bytes - stream.avail_in,
           .produced = output_bytes - stream.avail_out,
           .has_ended_member = result == end_result}};
}

/// Returns a decompressor for one gzip member.
LineReader::Decompressor begin_gzip() {
  constexpr int kGzipOnly = 16;  // Added to the window bits, it makes zlib expect a gzip header.
  const auto stream = new_stream(inflateEnd);
  if (inflateInit2(stream.get(), MAX_WBITS + kGzipOnly) != Z_OK) throw std::bad_alloc();

  return [stream](std::string_view compressed, std::span<char> buffer) -> StepResult {
    const auto decompress = [](z_stream* state) { return inflate(state, Z_NO_FLUSH); };
    auto [result, step] = run_step(*stream, compressed, buffer, decompress, Z_STREAM_END);
    if (result == Z_MEM_ERROR) throw std::bad_alloc();
    if (result == Z_OK || result == Z_STREAM_END || result == Z_BUF_ERROR) return step;
    return corrupt(stream->msg == nullptr ? "" : stream->msg);
  };
}

/// Returns a decompressor for one bzip2 stream.
LineReader::Decompressor begin_bzip2() {
  const auto stream = new_stream(BZ2_bzDecompressEnd);
  if (BZ2_bzDecompressInit(stream.get(), /*verbosity=*/0, /*small=*/0) != BZ_OK) {
    throw std::bad_alloc();
  }

  return [stream](std::string_view compressed, std::span<char> buffer) -> StepResult {
    auto [result, step] = run_step(*stream, compressed, buffer, BZ2_bzDecompress, BZ_STREAM_END);
    if (result == BZ_MEM_ERROR) throw std::bad_alloc();
    if (result == BZ_OK || result == BZ_STREAM_END) return step;
    return corrupt(result == BZ_DATA_ERROR ? "checksum mismatch" : "");
  };
}

/// Returns a decompressor for one xz stream, which may use up to kMaxXzMemoryMib.
LineReader::Decompressor begin_xz() {
  const auto stream = new_stream(lzma_end);
  if (lzma_stream_decoder(stream.get(), kMaxXzMemoryMib << 20U, /*flags=*/0) != LZMA_OK) {
    throw std::bad_alloc();
  }

  return [stream](std::string_view compressed, std::span<char> buffer) -> StepResult {
    const auto decompress = [](lzma_stream* state) { return lzma_code(state, LZMA_RUN); };
    auto [result, step] = run_step(*stream, compressed, buffer, decompress, LZMA_STREAM_END);

    if (result == LZMA_MEM_ERROR) throw std::bad_alloc();
    if (result == LZMA_MEMLIMIT_ERROR) {
      return std::unexpected(LineReader::DecompressError{
          .detail = fmt::format("the xz data needs {} MiB of memory, but the limit is {} MiB; "
                                "decompress it first: xz -dk FILE",
                                (lzma_memusage(stream.get()) >> 20U) + 1, kMaxXzMemoryMib),
          .is_corrupt = false});
    }

    // LZMA_BUF_ERROR only says that no progress was possible, which the caller handles.
    if (result == LZMA_OK || result == LZMA_STREAM_END || result == LZMA_BUF_ERROR) return step;
    return corrupt(result == LZMA_OPTIONS_ERROR ? "unsupported options" : "");
  };
}

/// Returns a decompressor for one zstd frame.
LineReader::Decompressor begin_zstd() {
  const std::shared_ptr<ZSTD_DCtx> context(ZSTD_createDCtx(), ZSTD_freeDCtx);
  if (!context) throw std::bad_alloc();

  // Large text dumps are made with `zstd --long=31`, whose window of 2 GiB is refused by default.
  // The window takes up memory only as far as the text fills it.
  ZSTD_DCtx_setParameter(context.get(), ZSTD_d_windowLogMax,
                         ZSTD_dParam_getBounds(ZSTD_d_windowLogMax).upperBound);

  return [context](std::string_view compressed, std::span<char> buffer) -> StepResult {
    ZSTD_inBuffer in{compressed.data(), compressed.size(), 0};
    ZSTD_outBuffer out{buffer.data(), buffer.size(), 0};
    const std::size_t result = ZSTD_decompressStream(context.get(), &out, &in);
    if (ZSTD_getErrorCode(result) == ZSTD_error_memory_allocation) throw std::bad_alloc();
    if (ZSTD_isError(result) != 0U) return corrupt(ZSTD_getErrorName(result));
    return LineReader::DecompressStep{
        .consumed = in.pos, .produced = out.pos, .has_ended_member = result == 0};
  };
}

/// Returns iconv's name for the encoding of a text that starts with `prefix`, if that is UTF-16 or
/// UTF-32. Otherwise returns an empty view.
std::string_view detect_wide_encoding(std::string_view prefix) {
  using namespace std::string_view_literals;

  // Look for a byte order mark, in either byte order.
  if (prefix.starts_with("\xff\xfe\0\0"sv) || prefix.starts_with("\0\0\xfe\xff"sv)) return "UTF-32";
  if (prefix.starts_with("\xff\xfe") || prefix.starts_with("\xfe\xff")) return "UTF-16";

  // Without a mark, UTF-16 shows in ASCII text, where every second byte is 0.
  const auto is_zero = [&](std::size_t at) { return at < prefix.size() && prefix[at] == '\0'; };
  if (is_zero(0) && !is_zero(1) && is_zero(2) && !is_zero(3)) return "UTF-16BE";
  if (!is_zero(0) && is_zero(1) && !is_zero(2) && is_zero(3)) return "UTF-16LE";
  return {};
}

/// Returns the compression format whose magic number starts `bytes`, or null for plain text.
const LineReader::Compression* detect_compression(std::string_view bytes) {
  static constexpr LineReader::Compression kGzip{"gzip", "gzip members", begin_gzip};
  static constexpr LineReader::Compression kBzip2{"bzip2", "bzip2 streams", begin_bzip2};
  static constexpr LineReader::Compression kXz{"xz", "xz streams", begin_xz,
                                               /*allows_inner_padding=*/true};
  static constexpr LineReader::Compression kZstd{"zstd", "zstd frames", begin_zstd};

  if (bytes.starts_with("\x1f\x8b")) return &kGzip;
  if (bytes.size() < 4) return nullptr;
  if (bytes.starts_with("BZh") && bytes[3] >= '1' && bytes[3] <= '9') return &kBzip2;
  // No text starts with these four bytes. liblzma checks the other two of the magic number.
  if (bytes.starts_with("\xfd\x37zX")) return &kXz;

  // Frames with magic 0x184D2A50 to 0x184D2A5F are skippable. pzstd starts its files with one.
  const bool is_skippable = (bytes[0] & 0xf0) == 0x50 && bytes.substr(1, 3) == "\x2a\x4d\x18";
  return bytes.starts_with("\x28\xb5\x2f\xfd") || is_skippable ? &kZstd : nullptr;
}

}  // namespace

bool looks_compressed(std::string_view bytes) { return detect_compression(bytes) != nullptr; }

bool is_compressed_file(const std::string& path) {
  return looks_compressed(read_file_prefix(path, 4));
}

std::string describe_unsupported_format(std::string_view prefix) {
  using namespace std::string_view_literals;
  constexpr std::string_view kZipMagic = "PK\x03\x04";
  constexpr std::string_view kOldExcelMagic = "\xd0\xcf\x11\xe0";
  constexpr std::string_view kLz4Magic = "\x04\x22\x4d\x18";
  constexpr std::size_t kTarMagicOffset = 257;
  const auto has = [&](std::string_view bytes, std::size_t at = 0) {
    return prefix.substr(std::min(at, prefix.size())).starts_with(bytes);
  };

  if (has(kNpyMagic)) {
    return "the file is a NumPy array; pass it uncompressed and without --from, together with its "
           "labels, as in X.npy,y.npy";
  }
  if (has(kZipMagic) && prefix.contains(".npy")) {
    return "the file is an archive of NumPy arrays (.npz); unzip it, and pass the arrays as "
           "X.npy,y.npy";
  }
  if (has(kZipMagic) || has(kOldExcelMagic)) {
    return "the file is a workbook or a zip archive; save the sheet as \"CSV UTF-8\", or unzip it";
  }
  if (has(kLz4Magic)) return "the file is compressed with lz4; decompress it: lz4 -d FILE";
  if (has(kParquetMagic)) {
    return "a Parquet file cannot be piped, compressed externally, or mixed with other formats";
  }
  if (has("ustar\0"sv, kTarMagicOffset) || has("ustar  \0"sv, kTarMagicOffset)) {
    return "the file is a tar archive; extract it: tar -xf FILE";
  }

  const std::string_view encoding = detect_wide_encoding(prefix);
  if (encoding.empty()) return {};
  return fmt::format("the text is {0}; convert it: iconv -f {0} -t UTF-8 OLD >NEW", encoding);
}

std::expected<void, std::string> validate_text_prefix(std::string_view prefix) {
  if (looks_compressed(prefix)) {
    return std::unexpected("the text is still compressed; decompress it first");
  }
  if (looks_like_row_file(prefix)) {
    return std::unexpected(
        "this is a row file (.hwd), not text; a row file must be the only input, and must be a "
        "regular, uncompressed file");
  }

  std::string reason = describe_unsupported_format(prefix);
  if (!reason.empty()) return std::unexpected(std::move(reason));
  return {};
}

std::vector<TextSegment> list_text_segments(const std::vector<std::string>& files,
                                            bool is_divided) {
  const std::uint64_t step = choose_segment_bytes(files);
  std::vector<TextSegment> segments;
  for (const std::string& file : files) {
    const std::uint64_t size = regular_file_size(file);
    if (!is_divided || size <= step || is_compressed_file(file)) {
      segments.push_back({.file = file, .bytes = size, .is_whole = true});
      continue;
    }

    for (std::uint64_t first = 0; first < size; first += step) {
      segments.push_back({.file = file, .first = first, .bytes = std::min(step, size - first)});
    }
  }
  return segments;
}

LineReader::LineReader(const TextSegment& segment, std::size_t chunk_bytes, ProgressMeter* progress)
    : segment_(segment),
      input_(segment.file, progress),
      chunk_bytes_(chunk_bytes),
      starts_file_(segment.first == 0) {
  if (!segment.is_whole) input_.restrict_to_lines(segment.first, segment.first + segment.bytes);
}

std::optional<TextBuffer> LineReader::next() {
  if (at_end_) return std::nullopt;

  const bool is_first_chunk = starts_file_;
  starts_file_ = false;
  if (is_first_chunk) compression_ = detect_compression(input_.peek(4));

  TextBuffer text = read_whole_lines();
  if (is_first_chunk) {
    // Reject binary formats. The copy drops a byte order mark, and converts CR line endings.
    if (const auto valid = validate_text_prefix(text.view()); !valid) input_.fail(valid.error());
    if (status()) text = TextBuffer::copy_of(text.view());
  }

  if (!status() || text.size() == 0) return std::nullopt;
  newline_count_ += count_newlines(text.view());
  return text;
}

TextBuffer LineReader::read_all_if(std::string_view magic) {
  constexpr std::size_t kPrefixBytes = 512;  // As describe_unsupported_format() needs them.
  compression_ = detect_compression(input_.peek(4));
  TextBuffer bytes;
  fill(bytes, kPrefixBytes);
  while (!at_end_ && bytes.view().starts_with(magic)) fill(bytes, chunk_bytes_);
  return bytes;
}

TextBuffer LineReader::read_whole_lines() {
  TextBuffer text;
  text.append(partial_line_);
  partial_line_.clear();
  partial_line_.shrink_to_fit();

  while (true) {
    // The text has no LF so far, but it may consist of lines that end in CR. npos + 1 is 0.
    const std::size_t line_bytes = text.size() - (text.view().rfind('\r') + 1);
    if (line_bytes > kMaxLineBytes) {
      reject_long_line(text.view());
      return text;
    }

    // A line longer than a chunk doubles the buffer, so that it is copied only a few times.
    const bool is_chunk_full = text.size() >= chunk_bytes_;
    const std::size_t wanted = is_chunk_full ? text.size() : chunk_bytes_ - text.size();
    fill(text, std::min(wanted - 1, kMaxLineBytes - line_bytes) + 1);
    if (at_end_) return text;

    const std::size_t last_newline = text.view().rfind('\n');
    if (last_newline != std::string_view::npos) {
      partial_line_ = text.view().substr(last_newline + 1);
      text.resize(last_newline + 1);
      return text;
    }
  }
}

void LineReader::reject_long_line(std::string_view text) {
  constexpr std::size_t kInspectedBytes = 4096;
  const bool is_json_array = starts_like_json_array(text.substr(0, kInspectedBytes));
  const std::string advice = is_json_array ? describe_foreign_format(text).value_or("")
                                           : "put each row on its own line, and split long texts";

  const auto carriage_returns = static_cast<std::uint64_t>(std::ranges::count(text, '\r'));
  const DataError error{.file = segment_.file,
                        .line = newline_count_ + carriage_returns + 1,
                        .column = 1,
                        .reason = fmt::format("the line is longer than the limit of {} MiB; {}",
                                              kMaxLineBytes >> 20U, advice)};
  line_status_ = std::unexpected(locate_error(segment_, error));
  at_end_ = true;
}

Result<void> LineReader::finish(Result<void> parsed) {
  constexpr int kMaxChunksAfterError = 128;
  if (parsed) return status();
  if (!is_compressed() || parsed.error().line == 0) return parsed;

  // The invalid line may be the result of corruption, which only a later checksum reveals.
  for (int i = 0; i < kMaxChunksAfterError; ++i) {
    if (!next()) break;
  }
  return status() ? parsed : status();
}

void LineReader::fill(TextBuffer& text, std::size_t count) {
  const std::size_t first = text.size();
  text.resize(first + count);
  const std::span buffer(text.data() + first, count);
  const std::size_t got = is_compressed() ? decompress_into(buffer) : input_.read(buffer);
  at_end_ = got < count;
  text.resize(first + got);
}

/// Fills `buffer` with decompressed text, and returns the number of bytes. That number is below the
/// size of the buffer only at the end of the input or after an error.
std::size_t LineReader::decompress_into(std::span<char> buffer) {
  std::size_t filled = 0;
  while (filled < buffer.size() && status()) {
    // A file may consist of several compressed members, and each needs a new decompressor.
    if (!decompressor_ && !begin_member()) break;

    const std::string_view bytes = input_.peek(1);
    const auto step = decompressor_(bytes, buffer.subspan(filled));
    if (!step) {
      const auto& [detail, is_corrupt] = step.error();
      if (is_corrupt) {
        fail("is corrupt" + (detail.empty() ? "" : " (" + detail + ")"));
      } else {
        input_.fail(detail);
      }
      break;
    }

    input_.consume(step->consumed);
    if (step->has_ended_member) decompressor_ = nullptr;
    filled += step->produced;
    text_bytes_ += step->produced;

    const bool is_stuck = !step->has_ended_member && step->consumed + step->produced == 0;
    if (is_stuck) fail(bytes.empty() ? "is truncated" : "is corrupt");
  }
  return filled;
}

// Starts a decompressor for the next member, which is one of the compressed streams that a file may
// concatenate (as after `cat a.gz b.gz`). Returns false at the end of the file, or after an error.
bool LineReader::begin_member() {
  // xz allows zeros between its streams, in groups of four.
  constexpr std::string_view kPadding("\0\0\0\0", 4);
  while (compression_->allows_inner_padding && input_.peek(kPadding.size()).starts_with(kPadding)) {
    input_.consume(kPadding.size());
  }

  if (detect_compression(input_.peek(4)) == compression_) {
    decompressor_ = compression_->begin_member();
    return true;
  }

  // Accept zero padding, as tape archives have it, but only if it extends to the end of the file.
  while (input_.peek(1).starts_with('\0')) input_.consume(1);
  if (input_.peek(1).empty()) return false;

  input_.fail(
      fmt::format("byte {} is the start of unexpected data after the last of the {}; expected the "
                  "end of the file",
                  input_.offset() + 1, compression_->members));
  return false;
}

void LineReader::fail(const std::string& what) {
  input_.fail(fmt::format("the {} data {} after {} bytes of text; expected complete {}",
                          compression_->name, what, text_bytes_, compression_->members));
}

Result<TextBuffer> read_decompressed(const std::string& path) {
  TextBuffer text;
  LineReader reader({.file = path, .is_whole = true});
  while (const auto chunk = reader.next()) text.append(chunk->view());
  if (!reader.status()) return std::unexpected(reader.status().error());
  return text;
}

Result<TextBuffer> read_model_file(const std::string& path) {
  LineReader reader({.file = path, .is_whole = true});
  TextBuffer bytes = reader.read_all_if(kModelFileMagic);
  if (!reader.status()) return std::unexpected(reader.status().error());
  if (bytes.view().starts_with(kModelFileMagic)) return bytes;

  // The model may be inside an archive.
  if (const auto valid = validate_text_prefix(bytes.view()); !valid) {
    return file_error(path, valid.error());
  }
  return bytes;
}

DataError locate_error(const TextSegment& segment, DataError error) {
  if (segment.first == 0 || error.line == 0) return error;
  LineReader before({.file = segment.file, .bytes = segment.first});
  while (before.next()) continue;
  if (!before.status()) return before.status().error();
  error.line += before.newline_count();
  return error;
}

}  // namespace hogwild::sgd
