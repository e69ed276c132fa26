#include "sgd/data/text_blocks.hpp"

#include <bzlib.h>
#include <fmt/format.h>
#include <zlib.h>
#include <zstd.h>

#include <algorithm>
#include <memory>
#include <new>
#include <utility>

#include "sgd/data/cache.hpp"
#include "sgd/data/csr_file.hpp"

namespace hogwild::sgd {

struct TextBlocks::Packing {
  const char* name;
  const char* members;
  Unpack (*begin_member)();  ///< throws std::bad_alloc
};

namespace {

using Stepped = std::expected<TextBlocks::UnpackStep, std::string>;

/// A stream of zlib or bzip2 that is given to `end` before it is freed.
template <class Stream>
std::shared_ptr<Stream> new_stream(int (*end)(Stream*)) {
  return {new Stream{}, [end](Stream* stream) {
            end(stream);
            delete stream;
          }};
}

/// Runs `code` on such a stream. Returns what it returns, and the bytes that it moved.
template <class Stream, class Code>
std::pair<int, TextBlocks::UnpackStep> run(Stream& stream, std::string_view packed,
                                           std::span<char> room, Code code) {
  const auto at_once = [](std::size_t size) {
    return static_cast<unsigned>(std::min<std::size_t>(size, 1U << 30U));
  };
  // The interfaces are not const-correct; they do not write there.
  stream.next_in = reinterpret_cast<decltype(stream.next_in)>(const_cast<char*>(packed.data()));
  stream.next_out = reinterpret_cast<decltype(stream.next_out)>(room.data());
  const unsigned offered = stream.avail_in = at_once(packed.size());
  const unsigned free = stream.avail_out = at_once(room.size());
  const int result = code(&stream);
  return {result, {offered - stream.avail_in, free - stream.avail_out, false}};
}

TextBlocks::Unpack begin_gzip() {
  constexpr int kGzipOnly = 16;
  const auto stream = new_stream(inflateEnd);
  if (inflateInit2(stream.get(), MAX_WBITS + kGzipOnly) != Z_OK) throw std::bad_alloc();
  return [stream](std::string_view packed, std::span<char> room) -> Stepped {
    auto [result, step] =
        run(*stream, packed, room, [](z_stream* own) { return inflate(own, Z_NO_FLUSH); });
    if (result == Z_MEM_ERROR) throw std::bad_alloc();
    step.has_ended_member = result == Z_STREAM_END;
    if (result == Z_OK || result == Z_STREAM_END || result == Z_BUF_ERROR) return step;
    return std::unexpected(stream->msg == nullptr ? "" : stream->msg);
  };
}

TextBlocks::Unpack begin_bzip2() {
  const auto stream = new_stream(BZ2_bzDecompressEnd);
  if (BZ2_bzDecompressInit(stream.get(), 0, 0) != BZ_OK) throw std::bad_alloc();
  return [stream](std::string_view packed, std::span<char> room) -> Stepped {
    auto [result, step] = run(*stream, packed, room, BZ2_bzDecompress);
    if (result == BZ_MEM_ERROR) throw std::bad_alloc();
    step.has_ended_member = result == BZ_STREAM_END;
    if (result == BZ_OK || result == BZ_STREAM_END) return step;
    return std::unexpected(result == BZ_DATA_ERROR ? "a checksum differs" : "");
  };
}

TextBlocks::Unpack begin_zstd() {
  const std::shared_ptr<ZSTD_DCtx> context(ZSTD_createDCtx(), ZSTD_freeDCtx);
  if (!context) throw std::bad_alloc();
  return [context](std::string_view packed, std::span<char> room) -> Stepped {
    ZSTD_inBuffer in{packed.data(), packed.size(), 0};
    ZSTD_outBuffer out{room.data(), room.size(), 0};
    const std::size_t result = ZSTD_decompressStream(context.get(), &out, &in);
    if (ZSTD_isError(result) != 0U) return std::unexpected(ZSTD_getErrorName(result));
    return TextBlocks::UnpackStep{in.pos, out.pos, result == 0};
  };
}

/// The packing whose members begin as `bytes` do; null for plain text.
const TextBlocks::Packing* packing_of(std::string_view bytes) {
  static constexpr TextBlocks::Packing kGzip{"gzip", "gzip members", begin_gzip};
  static constexpr TextBlocks::Packing kBzip2{"bzip2", "bzip2 streams", begin_bzip2};
  static constexpr TextBlocks::Packing kZstd{"zstd", "zstd frames", begin_zstd};
  if (bytes.starts_with("\x1f\x8b")) return &kGzip;
  if (bytes.size() < 4) return nullptr;
  if (bytes.starts_with("BZh") && bytes[3] >= '1' && bytes[3] <= '9') return &kBzip2;
  // Frames 0x184D2A50 to …5F hold no data. pzstd begins files so.
  const bool is_skippable = (bytes[0] & 0xf0) == 0x50 && bytes.substr(1, 3) == "\x2a\x4d\x18";
  return bytes.starts_with("\x28\xb5\x2f\xfd") || is_skippable ? &kZstd : nullptr;
}

}  // namespace

bool looks_packed(std::string_view bytes) { return packing_of(bytes) != nullptr; }

std::string foreign_form(std::string_view beginning) {
  using namespace std::string_view_literals;
  const auto has = [&](std::string_view bytes, std::size_t at = 0) {
    return beginning.substr(std::min(at, beginning.size())).starts_with(bytes);
  };
  const auto wide = [](std::string_view name) {
    return fmt::format("the text is {0}; convert it: iconv -f {0} -t UTF-8 OLD >NEW", name);
  };
  if (has("PK\x03\x04") || has("\xd0\xcf\x11\xe0")) {
    return "the file is a workbook or a zip archive; save the sheet as \"CSV UTF-8\", or unzip it";
  }
  if (has("\xfd\x37zX")) return "the file is packed with xz; unpack it: xz -dk FILE";
  if (has("\x04\x22\x4d\x18")) return "the file is packed with lz4; unpack it: lz4 -d FILE";
  if (has("PAR1\x15")) return "the file is Parquet; write the table as CSV";
  if (has("ustar\0"sv, 257) || has("ustar  \0"sv, 257)) {
    return "the file is a tar archive; unpack it: tar -xf FILE";
  }
  if (has("\xff\xfe\0\0"sv) || has("\0\0\xfe\xff"sv)) return wide("UTF-32");
  if (has("\xff\xfe") || has("\xfe\xff")) return wide("UTF-16");
  // Without a byte order mark, every second byte of ASCII is 0.
  const auto is_zero = [&](std::size_t at) { return has("\0"sv, at); };
  if (is_zero(0) == is_zero(1) || is_zero(0) != is_zero(2) || is_zero(1) != is_zero(3)) return {};
  return wide(is_zero(0) ? "UTF-16BE" : "UTF-16LE");
}

std::string text_complaint(std::string_view beginning) {
  if (looks_packed(beginning)) return "the text is still packed; unpack it first";
  if (!looks_like_cache(beginning) && !looks_like_csr(beginning)) return foreign_form(beginning);
  return fmt::format("{}, not text; such rows must be the only DATA, in a regular, unpacked file",
                     looks_like_csr(beginning) ? "rows as CSR (.csr)" : "a cache (.hwd)");
}

TextBlocks::TextBlocks(std::string path, LoadProgress* progress)
    : input_(std::move(path), progress) {}

TextBlocks::TextBlocks(const TextSegment& segment, std::size_t block_bytes)
    : input_(segment.file), block_bytes_(block_bytes) {
  input_.keep_lines(segment.first, segment.first + segment.bytes);
}

std::optional<Text> TextBlocks::next() {
  if (is_over_) return std::nullopt;
  const bool is_first = text_bytes_ == 0;
  if (is_first) packing_ = packing_of(input_.peek(4));
  Text text;
  text.append(std::exchange(begun_line_, {}));
  while (!is_over_) {
    // A line longer than a block doubles the room, so that it is copied a few times at most.
    fill(text, text.size() < block_bytes_ ? block_bytes_ - text.size() : text.size());
    const std::size_t newline = text.view().rfind('\n');
    if (is_over_ || newline == std::string_view::npos) continue;
    begun_line_ = text.view().substr(newline + 1);
    text.resize(newline + 1);
    break;
  }
  if (is_first) {
    if (auto complaint = text_complaint(text.view()); !complaint.empty()) input_.fail(complaint);
    text = Text::copy_of(text.view());
  }
  if (!status() || text.size() == 0) return std::nullopt;
  return text;
}

void TextBlocks::fill(Text& text, std::size_t count) {
  std::size_t filled = text.size();
  text.resize(filled + count);
  while (filled < text.size() && !is_over_) {
    const std::span room(text.data() + filled, text.size() - filled);
    const std::size_t got = is_packed() ? read_packed(room) : input_.read(room);
    is_over_ = got == 0;
    filled += got;
    text_bytes_ += got;
  }
  text.resize(filled);
}

/// Returns 0 at the end and after an error.
std::size_t TextBlocks::read_packed(std::span<char> room) {
  while (status() && (unpack_ || begin_member())) {
    const std::string_view bytes = input_.peek(1);
    const auto step = unpack_(bytes, room);
    if (!step) {
      fail("are corrupt" + (step.error().empty() ? "" : " (" + step.error() + ")"));
      break;
    }
    input_.take(step->taken);
    if (step->has_ended_member) unpack_ = nullptr;
    if (step->made > 0) return step->made;
    if (unpack_ && step->taken == 0) fail(bytes.empty() ? "end early" : "are corrupt");
  }
  return 0;
}

bool TextBlocks::begin_member() {
  if (packing_of(input_.peek(4)) == packing_) {
    unpack_ = packing_->begin_member();
    return true;
  }
  // Padding, as tapes leave it, reaches to the end of the file.
  while (input_.peek(1).starts_with('\0')) input_.take(1);
  if (input_.peek(1).empty()) return false;
  input_.fail(
      fmt::format("byte {} follows the last of the {} and is no beginning of another one; expected "
                  "the end of the file",
                  input_.offset() + 1, packing_->members));
  return false;
}

void TextBlocks::fail(const std::string& what) {
  input_.fail(
      fmt::format("the {} data {}, {} bytes of text after the beginning; expected complete {}",
                  packing_->name, what, text_bytes_, packing_->members));
}

Loaded<Text> read_unpacked(const std::string& path) {
  Text text;
  TextBlocks blocks(path);
  while (const auto block = blocks.next()) text.append(block->view());
  if (!blocks.status()) return std::unexpected(blocks.status().error());
  return text;
}

}  // namespace hogwild::sgd
