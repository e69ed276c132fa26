#include "daemon/node/services/checkpoint_file.hpp"

#include <fmt/format.h>

#include <cstdint>
#include <cstring>
#include <system_error>

#include "daemon/os/output_file.hpp"
#include "sgd/base/block_hash.hpp"
#include "sgd/base/byte_io.hpp"
#include "sgd/data/io/input_file.hpp"

namespace hogwild::daemon {
namespace {

constexpr std::string_view kMagic = "hwckpt19\n";
/// The prefix of the magic number in all versions of the format.
constexpr std::string_view kMagicPrefix = "hwckpt";
constexpr std::size_t kChecksumStart = kMagic.size() + sizeof(std::uint64_t);
constexpr std::size_t kHeaderBytes = kChecksumStart + sizeof(std::uint64_t);

std::uint64_t compute_checksum(std::string_view text) {
  return sgd::hash_chunk(std::as_bytes(std::span(text)).subspan(kChecksumStart));
}

}  // namespace

std::filesystem::path checkpoint_path(const std::filesystem::path& state_directory) {
  return state_directory / "checkpoint";
}

std::expected<std::size_t, std::string> write_checkpoint(const std::filesystem::path& path,
                                                         std::string_view cluster,
                                                         std::span<const std::byte> content) {
  if (content.empty()) return std::unexpected("the state of the run cannot be encoded");
  std::string text(kMagic);
  text.resize(kHeaderBytes);
  text.append(cluster).append(reinterpret_cast<const char*>(content.data()), content.size());
  const auto put_word = [&text](std::size_t at, std::uint64_t word) {
    std::memcpy(text.data() + at, &word, sizeof word);  // Every supported machine is little-endian.
  };
  put_word(kChecksumStart, cluster.size());
  put_word(kMagic.size(), compute_checksum(text));
  if (auto written = write_file(path, text); !written) return std::unexpected(written.error());
  return text.size();
}

sgd::Result<std::optional<CheckpointFile>> read_checkpoint(const std::filesystem::path& path) {
  std::error_code error;
  if (!std::filesystem::exists(path, error) && !error) return std::nullopt;
  sgd::InputFile file(path.string());
  std::string text;
  for (auto bytes = file.peek(1); !bytes.empty(); bytes = file.peek(1)) {
    text += bytes;
    file.consume(bytes.size());
  }
  if (!file.status()) return std::unexpected(file.status().error());
  const auto corrupt = [&](std::string_view what) {
    return sgd::file_error(
        path.string(),
        fmt::format("{}; remove it to start a new run, or to join a running one", what));
  };
  if (text.starts_with(kMagicPrefix) && !text.starts_with(kMagic)) {
    return corrupt("the checkpoint was written by another version of this program");
  }
  if (!text.starts_with(kMagic)) return corrupt("not a checkpoint, or its header is damaged");
  if (text.size() < kHeaderBytes) return corrupt("the checkpoint is truncated");
  sgd::ByteReader reader(std::as_bytes(std::span(text)).subspan(kMagic.size()));
  const std::uint64_t checksum = reader.fixed<std::uint64_t>();
  const auto cluster = reader.raw<std::string>(reader.fixed<std::uint64_t>());
  if (!reader.ok() || checksum != compute_checksum(text)) {
    return corrupt(fmt::format("damaged: its {} bytes do not match its checksum", text.size()));
  }
  return CheckpointFile{cluster, reader.raw<sgd::Bytes>(reader.remaining())};
}

}  // namespace hogwild::daemon
