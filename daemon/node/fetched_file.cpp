#include "daemon/node/fetched_file.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cstdio>

#include "daemon/host/messages.hpp"
#include "daemon/host/output_file.hpp"
#include "sgd/data/cache.hpp"

namespace hogwild::daemon {

std::expected<std::shared_ptr<FetchedFile>, std::string> FetchedFile::open(
    const std::filesystem::path& directory, const std::string& name) {
  auto fetched = std::make_shared<FetchedFile>();
  auto& file = fetched->file;
  if (name.empty()) {
    file.native_handle(open_nameless(directory, 0600));
    if (file.is_open()) return fetched;
    return file_failure(directory, "cannot make a file for the run's data");
  }
  fetched->final_path = directory / name;
  const std::string partial = fetched->final_path + ".partial";
  file.native_handle(::open(partial.c_str(), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600));
  if (!file.is_open()) return file_failure(partial, "cannot open");
  boost::system::error_code error;
  std::array<std::byte, 4096> beginning;
  const std::size_t count = file.read(beginning.data(), beginning.size(), error);
  if (const auto id = sgd::cache_id(std::span(beginning).first(count))) {
    fetched->cache_id = *id;
    fetched->have_bytes = file.size(error);
  }
  return fetched;
}

std::expected<void, std::string> FetchedFile::store(const sgd::Arrival& piece) {
  if (piece.begins_anew && ::ftruncate(file.native_handle(), 0) != 0) {
    return file_failure(path(), "cannot empty it");
  }
  boost::system::error_code error;
  file.seek(piece.offset, error);
  if (!error) file.write(piece.bytes.data(), piece.bytes.size(), error);
  if (error) return file_failure(path(), "cannot write the run's data");
  if (!piece.is_last || final_path.empty()) return {};
  const bool is_named = ::fsync(file.native_handle()) == 0 &&
                        std::rename((final_path + ".partial").c_str(), final_path.c_str()) == 0;
  if (!is_named) return file_failure(final_path, "cannot complete it");
  return {};
}

}  // namespace hogwild::daemon
