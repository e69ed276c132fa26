#pragma once

#include <chrono>
#include <expected>
#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "http/body.hpp"
#include "http/url.hpp"

namespace boost::asio {
class io_context;
}

namespace hogwild::http {

/// The result of uploading a list of files: a link for each stored file, or else an error.
struct UploadOutcome {
  /// The (file name, URL) of each stored file, in upload order.
  std::vector<std::pair<std::string, std::string>> links{};
  std::map<std::string, std::string> errors{};  ///< The error of each failed file, by file name.
  std::string first_error{};  ///< "NAME: ERROR" for the first failed file, or empty.
  unsigned attempts = 0;      ///< The number of attempts for all files together.
};

/// A file for Uploader to send.
struct Upload {
  std::string name;  ///< The file name, with which its URL ends.
  Body content{};
  /// If set, generates the content just before the upload, from the outcome so far. A report uses
  /// it to link to the earlier files. Such a file is skipped if all earlier files have failed.
  std::function<std::string(const UploadOutcome&)> make_content{};
};

/// Lets a file that is already on the server prevent an upload.
struct UploadVeto {
  std::string name;  ///< The file to fetch from URL/NAME. If that fails, the upload proceeds.
  std::function<bool(std::string_view content)> applies_to;
  std::string reason;  ///< The error of the upload if the veto applies.
};

/// The destination, timeouts and retry policy of an Uploader.
struct UploadOptions {
  using Time = std::chrono::milliseconds;

  Url url;                          ///< The base URL. Each file is sent to URL/NAME.
  std::string name_prefix{};        ///< Begins each NAME on the server, also that of the veto.
  std::filesystem::path ca_file{};  ///< The CAs to trust (PEM). If empty, the system's CAs.
  std::optional<Proxy> proxy{};
  std::optional<UploadVeto> veto{};

  Time connect_timeout{5'000};     ///< The time allowed for the DNS lookup, and for each address.
  Time handshake_timeout{10'000};  ///< The time allowed for each of proxy tunnel and TLS handshake.
  Time write_timeout{20'000};      ///< The time allowed for sending each 64 KiB.
  /// The time allowed for the response after the last byte is sent.
  Time response_timeout{30'000};
  Time min_backoff{200};  ///< The first delay before a retry. It doubles up to max_backoff.
  Time max_backoff{10'000};
  /// The time after which the upload is aborted if no attempt has made progress.
  Time stall_timeout{60'000};
  /// The time after which the upload is aborted if no attempt has connected to the server.
  /// Connecting includes the DNS lookup, the proxy tunnel and the TLS handshake.
  Time unreachable_timeout{2'000};
};

/// Returns the default upload options for `url`, with the proxy that the environment specifies.
/// `ca_file` holds the CA certificates to trust, or is empty for the system's. Returns an error
/// message if the proxy setting is invalid.
[[nodiscard]] std::expected<UploadOptions, std::string> make_upload_options(
    const Url& url, const std::filesystem::path& ca_file);

/// Uploads files asynchronously, one at a time, with `PUT URL/NAME`. As in the protocol of
/// transfer.sh, the response body is the link to the file.
///
/// If the first file fails as it would without its folder, that is created with WebDAV's MKCOL.
///
/// Network errors and the statuses 408, 425, 429 and 5xx, except for 501 and 505, are retried with
/// exponential backoff and jitter. Any other response is final for that file. An attempt makes
/// progress if it sends more of the file than all earlier attempts. If the server is unreachable or
/// no attempt makes progress for too long, the upload is aborted, and the remaining files fail with
/// the same error.
///
/// Thread safety: use it only on the thread that runs its io_context, which also reads the files.
class Uploader {
 public:
  /// A callback that is called once, when every file has been stored, has failed or was skipped.
  using Completion = std::move_only_function<void(UploadOutcome)>;

  /// Starts uploading `files`, and calls `completion` once with the links and errors when it has
  /// ended. `context` must outlive the uploader. `completion` may destroy the uploader.
  Uploader(boost::asio::io_context& context, UploadOptions options, std::vector<Upload> files,
           Completion completion);
  Uploader(const Uploader&) = delete;
  Uploader& operator=(const Uploader&) = delete;
  /// Cancels the upload. No callback is called afterwards.
  ~Uploader();

 private:
  class UploadTask;
  // Shared with the upload coroutine, which finishes shortly after the uploader is destroyed.
  std::shared_ptr<UploadTask> task_;
};

}  // namespace hogwild::http
