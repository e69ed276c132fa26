#include "daemon/node/services/download.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <cstdio>

#include "daemon/os/messages.hpp"
#include "daemon/os/output_file.hpp"

namespace hogwild::daemon {

std::expected<std::shared_ptr<DownloadFile>, std::string> DownloadFile::open(
    const std::filesystem::path& directory, const std::string& name) {
  auto download = std::make_shared<DownloadFile>();
  auto& file = download->file;
  if (name.empty()) {
    file.native_handle(open_anonymous_file(directory, 0600));
    if (file.is_open()) return download;
    return file_error(directory, "cannot create a file for the run's data");
  }

  download->final_path = directory / name;
  const std::string partial = download->final_path + ".partial";
  file.native_handle(::open(partial.c_str(), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600));
  if (!file.is_open()) return file_error(partial, "cannot open");

  boost::system::error_code error;
  download->stored_bytes = file.size(error);
  return download;
}

std::expected<void, std::string> DownloadFile::store(const sgd::FetchedRows& rows) {
  boost::system::error_code error;
  file.seek(stored_bytes, error);
  for (const sgd::Bytes& chunk : rows.chunks) {
    if (!error) stored_bytes += file.write(chunk.data(), chunk.size(), error);
  }
  if (error) return file_error(path(), "cannot write the run's data");

  if (!rows.is_last || final_path.empty()) return {};
  const bool is_renamed = ::fsync(file.native_handle()) == 0 &&
                          std::rename((final_path + ".partial").c_str(), final_path.c_str()) == 0;
  if (!is_renamed) return file_error(final_path, "cannot sync and rename the downloaded file");
  return {};
}

}  // namespace hogwild::daemon
