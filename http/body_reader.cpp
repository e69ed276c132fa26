#include "http/body_reader.hpp"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <system_error>
#include <utility>

namespace hogwild::http {

std::expected<BodyReader, std::string> BodyReader::open(Body body) {
  BodyReader reader;
  if (const auto* path = std::get_if<std::filesystem::path>(&body)) {
    // Without O_NONBLOCK a named pipe in the place of the file would hold the thread.
    reader.file_.native_handle(::open(path->c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
    struct stat status {};
    if (!reader.file_.is_open() || ::fstat(reader.file_.native_handle(), &status) != 0) {
      return std::unexpected(path->string() + ": " + std::generic_category().message(errno));
    }
    if (!S_ISREG(status.st_mode)) return std::unexpected(path->string() + ": not a regular file");
    reader.size_ = static_cast<std::uint64_t>(status.st_size);
    return reader;
  }
  auto* const text = std::get_if<std::string>(&body);
  reader.bytes_ = text != nullptr ? std::make_shared<const std::string>(std::move(*text))
                                  : std::get<SharedBytes>(body);
  if (reader.bytes_) reader.size_ = reader.bytes_->size();
  return reader;
}

std::optional<std::string_view> BodyReader::next() {
  const auto count = std::min<std::uint64_t>(kPieceBytes, size_ - offset_);
  const auto offset = std::exchange(offset_, offset_ + count);
  if (bytes_) return std::string_view(*bytes_).substr(offset, count);
  piece_.resize(count);
  boost::system::error_code error;
  if (file_.read(piece_.data(), count, error) != count) return std::nullopt;
  return piece_;
}

}  // namespace hogwild::http
