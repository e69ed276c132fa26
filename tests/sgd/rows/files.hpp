#pragma once

#include <bzlib.h>
#include <lzma.h>
#include <sys/mman.h>
#include <zlib.h>
#include <zstd.h>

#include <stdexcept>
#include <string>
#include <string_view>

#include "tests/support/temporary_directory.hpp"

namespace hogwild::sgd {

/// A fixture for tests that read files.
struct Files {
  /// Writes a file and returns its path.
  std::string write_file(std::string_view name, std::string_view bytes) const {
    return directory.write(name, bytes);
  }
  [[nodiscard]] std::string temp_path(std::string_view name) const {
    return directory.path() / name;
  }

  TemporaryDirectory directory;
};

/// Returns the descriptor of a new anonymous file; a TempFileFactory for tests.
inline int create_anonymous_file() { return ::memfd_create("rows", MFD_CLOEXEC); }

/// Compresses `text` into one gzip member.
inline std::string gzip(std::string_view text) {
  z_stream stream{};
  constexpr int kGzip = 16;
  if (deflateInit2(&stream, Z_BEST_SPEED, Z_DEFLATED, MAX_WBITS + kGzip, 8, Z_DEFAULT_STRATEGY) !=
      Z_OK) {
    throw std::runtime_error("deflateInit2");
  }
  std::string compressed(deflateBound(&stream, static_cast<uLong>(text.size())), '\0');
  stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(text.data()));
  stream.avail_in = static_cast<uInt>(text.size());
  stream.next_out = reinterpret_cast<Bytef*>(compressed.data());
  stream.avail_out = static_cast<uInt>(compressed.size());
  const int result = deflate(&stream, Z_FINISH);
  compressed.resize(stream.total_out);
  deflateEnd(&stream);
  if (result != Z_STREAM_END) throw std::runtime_error("deflate");
  return compressed;
}

/// Compresses `text` into one bzip2 stream.
inline std::string bzip2(std::string_view text) {
  auto size = static_cast<unsigned>(text.size() + text.size() / 50 + 1000);
  std::string compressed(size, '\0');
  std::string source(text);  // the interface is not const-correct
  const int result = BZ2_bzBuffToBuffCompress(compressed.data(), &size, source.data(),
                                              static_cast<unsigned>(source.size()), 1, 0, 0);
  if (result != BZ_OK) throw std::runtime_error("BZ2_bzBuffToBuffCompress");
  compressed.resize(size);
  return compressed;
}

/// Compresses `text` into one xz stream.
inline std::string xz(std::string_view text) {
  std::string compressed(lzma_stream_buffer_bound(text.size()), '\0');
  std::size_t size = 0;
  const lzma_ret result = lzma_easy_buffer_encode(
      0, LZMA_CHECK_CRC64, nullptr, reinterpret_cast<const std::uint8_t*>(text.data()), text.size(),
      reinterpret_cast<std::uint8_t*>(compressed.data()), &size, compressed.size());
  if (result != LZMA_OK) throw std::runtime_error("lzma_easy_buffer_encode");
  compressed.resize(size);
  return compressed;
}

/// Compresses `text` into one zstd frame with a checksum.
inline std::string zstd(std::string_view text) {
  ZSTD_CCtx* const context = ZSTD_createCCtx();
  ZSTD_CCtx_setParameter(context, ZSTD_c_checksumFlag, 1);
  std::string compressed(ZSTD_compressBound(text.size()), '\0');
  const std::size_t size =
      ZSTD_compress2(context, compressed.data(), compressed.size(), text.data(), text.size());
  ZSTD_freeCCtx(context);
  if (ZSTD_isError(size) != 0U) throw std::runtime_error("ZSTD_compress2");
  compressed.resize(size);
  return compressed;
}

}  // namespace hogwild::sgd
