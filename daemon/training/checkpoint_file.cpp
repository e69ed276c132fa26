#include "daemon/training/checkpoint_file.hpp"

#include <fmt/format.h>

#include <cstdint>
#include <cstring>
#include <system_error>

#include "daemon/host/messages.hpp"
#include "daemon/host/output_file.hpp"
#include "sgd/data/block_hash.hpp"

namespace hogwild::daemon {
namespace {

constexpr std::string_view kMagic = "hwckpt5\n";
/// All versions of the format begin with it.
constexpr std::string_view kAnyMagic = "hwckpt";
constexpr std::size_t kHashed = 2 * sizeof(std::uint64_t);  ///< from this byte on
constexpr std::size_t kHead = 3 * sizeof(std::uint64_t);

std::uint64_t word_at(std::string_view text, std::size_t at) {
  std::uint64_t word = 0;
  std::memcpy(&word, text.data() + at, sizeof word);
  return word;
}

std::uint64_t hash_of(std::string_view text) {
  return sgd::hash_bytes(std::as_bytes(std::span(text)).subspan(kHashed), 1);
}

}  // namespace

std::filesystem::path checkpoint_path(const std::filesystem::path& state_directory) {
  return state_directory / "checkpoint";
}

std::expected<std::size_t, std::string> write_checkpoint(const std::filesystem::path& path,
                                                         std::string_view cluster,
                                                         std::span<const std::byte> content) {
  std::string text(kMagic);
  text.resize(kHead);
  text.append(cluster).append(reinterpret_cast<const char*>(content.data()), content.size());
  const auto put_word = [&text](std::size_t at, std::uint64_t word) {
    std::memcpy(text.data() + at, &word, sizeof word);  // every supported machine is little-endian
  };
  put_word(kHashed, cluster.size());
  put_word(kMagic.size(), hash_of(text));
  if (auto written = write_file(path, text); !written) return std::unexpected(written.error());
  return text.size();
}

std::expected<std::optional<CheckpointFile>, std::string> read_checkpoint(
    const std::filesystem::path& path) {
  std::error_code error;
  if (!std::filesystem::exists(path, error) && !error) return std::nullopt;
  const auto read = read_file(path);
  if (!read) return file_failure(path, "cannot be read");
  const std::string& text = *read;
  const auto damaged = [&](std::string_view what) {
    return std::unexpected(fmt::format(
        "{}: {}; remove it to begin anew, or to join members that go on", path.string(), what));
  };
  if (text.starts_with(kAnyMagic) && !text.starts_with(kMagic)) {
    return damaged("a checkpoint in the form of another version of this program");
  }
  if (!text.starts_with(kMagic)) return damaged("not a checkpoint, or its beginning is damaged");
  if (text.size() < kHead) return damaged("cut short");
  const std::uint64_t name_bytes = word_at(text, kHashed);
  if (word_at(text, kMagic.size()) != hash_of(text) || name_bytes > text.size() - kHead) {
    return damaged(fmt::format("damaged: its {} bytes do not match its checksum", text.size()));
  }
  const auto content = std::as_bytes(std::span(text)).subspan(kHead + name_bytes);
  return CheckpointFile{text.substr(kHead, name_bytes), {content.begin(), content.end()}};
}

}  // namespace hogwild::daemon
