#include "daemon/node/key_watch.hpp"

#include <string>
#include <system_error>
#include <utility>

#include "daemon/net/cluster_key.hpp"

namespace hogwild::daemon {
namespace {

constexpr std::chrono::seconds kPause{5};  // between two looks

}  // namespace

void KeyWatch::begin() {
  const std::filesystem::path& file = node_.options.key_file;
  if (file.empty()) return;
  std::error_code unreadable;
  const auto time = std::filesystem::last_write_time(file, unreadable);
  if (read_at_ == std::filesystem::file_time_type()) read_at_ = time;
  if (!unreadable && time != read_at_) reload();
  node_.after(kPause, [this] { begin(); });
}

void KeyWatch::reload() {
  const std::filesystem::path& file = node_.options.key_file;
  if (file.empty()) return;
  std::error_code unreadable;
  read_at_ = std::filesystem::last_write_time(file, unreadable);
  // The keys came through a pipe, or one has the file's place now: waiting for it would stop all.
  if (std::filesystem::is_fifo(file, unreadable)) {
    return node_.log.warning(
        "keys_kept", {{"reason", "--key-file is a pipe now, which is read at the start alone"}});
  }
  auto keys = read_key_file(file);
  if (!keys) return node_.log.warning("keys_kept", {{"reason", keys.error()}});
  std::string accepted;
  for (const ClusterKey& key : *keys) {
    if (!accepted.empty()) accepted += ',';
    accepted += key_id_text(key.id);
  }
  node_.log.event(LogLevel::kMinimal, "keys_loaded",
                  {{"seals_with", key_id_text(keys->front().id)}, {"accepts", accepted}});
  on_keys_(std::move(*keys));
}

}  // namespace hogwild::daemon
