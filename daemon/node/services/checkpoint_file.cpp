#include "daemon/node/services/checkpoint_file.hpp"

#include <fmt/format.h>

#include <cstdint>
#include <system_error>

#include "daemon/os/output_file.hpp"
#include "sgd/base/block_hash.hpp"
#include "sgd/base/byte_io.hpp"
#include "sgd/base/decimal.hpp"
#include "sgd/base/mix64.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/cluster/start/stored_snapshot.hpp"
#include "sgd/rows/io/input_file.hpp"

namespace hogwild::daemon {
namespace {

/// The start of the first line, which ends with the version.
constexpr std::string_view kMagicPrefix = "hwckpt";

std::uint64_t compute_checksum(std::string_view cluster, std::span<const std::byte> content) {
  return sgd::mix64(sgd::hash_chunk(cluster)) + sgd::hash_chunk(content);
}

std::string_view view_as_chars(std::span<const std::byte> bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

}  // namespace

std::filesystem::path checkpoint_path(const std::filesystem::path& state_directory) {
  return state_directory / "checkpoint";
}

std::expected<std::size_t, std::string> write_checkpoint(const std::filesystem::path& path,
                                                         std::string_view cluster,
                                                         std::span<const std::byte> content) {
  if (content.empty()) return std::unexpected("the state of the run cannot be encoded");

  sgd::Bytes header;
  sgd::ByteWriter writer(header);
  const std::string first_line = fmt::format("{}{}\n", kMagicPrefix, sgd::kSnapshotVersion);
  writer.raw(std::span(first_line));
  writer.fixed(compute_checksum(cluster, content));
  writer.fixed(std::uint64_t{cluster.size()});
  writer.raw(std::span(cluster));

  // The content is as large as the model, so it is not copied behind the header.
  std::error_code ignored;
  std::filesystem::create_directories(path.parent_path(), ignored);
  const auto file = OutputFile::open(path);
  if (!file) return std::unexpected(file.error());
  (*file)->make_private();
  auto written = (*file)->write(view_as_chars(header));
  if (written) written = (*file)->commit(view_as_chars(content));
  if (!written) return std::unexpected(written.error());
  return header.size() + content.size();
}

namespace {

/// Verifies and splits `text`, the content of the checkpoint file at `path`.
sgd::Result<std::optional<CheckpointFile>> parse_checkpoint_file(
    const std::string& text, const std::filesystem::path& path) {
  const auto corrupt = [&](std::string_view what) {
    return sgd::file_error(
        path.string(),
        fmt::format("{}; remove it to start a new run or to join a run in progress", what));
  };

  // The rest of a newer file may have any layout, so the version is checked first.
  std::string_view rest = text;
  const std::string_view first_line = sgd::take_until(rest, '\n');
  const auto version = first_line.starts_with(kMagicPrefix)
                           ? sgd::parse_number<unsigned>(first_line.substr(kMagicPrefix.size()))
                           : std::nullopt;
  if (version > sgd::kSnapshotVersion) {
    return sgd::file_error(path.string(), std::string(kNewerCheckpointMessage));
  }
  if (!version || !sgd::can_read_snapshot_version(*version)) {
    return corrupt("not a checkpoint, or its header is damaged");
  }
  if (rest.size() < 2 * sizeof(std::uint64_t)) return corrupt("the checkpoint is truncated");

  sgd::ByteReader reader(std::as_bytes(std::span(rest)));
  const std::uint64_t checksum = reader.fixed<std::uint64_t>();
  const std::uint64_t name_bytes = reader.fixed<std::uint64_t>();
  const auto cluster = reader.raw<std::string>(name_bytes);
  auto content = reader.raw<sgd::Bytes>(reader.remaining());
  if (!reader.ok() || checksum != compute_checksum(cluster, content)) {
    return corrupt(fmt::format("the checkpoint is damaged: its {} bytes do not match its checksum",
                               text.size()));
  }
  return CheckpointFile{cluster, std::move(content), *version};
}

}  // namespace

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

  return parse_checkpoint_file(text, path);
}

}  // namespace hogwild::daemon
