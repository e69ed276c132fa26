#pragma once

#include <chrono>
#include <cstdint>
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
#include "http/numbers.hpp"
#include "http/url.hpp"

namespace boost::asio {
class io_context;
}

namespace hogwild::http {

/// The link of each file that was stored, and the error of each other one.
struct UploadOutcome {
  std::vector<std::pair<std::string, std::string>> links{};
  std::map<std::string, std::string> errors{};
  std::string first_error{};  ///< "NAME: ERROR", or empty
  unsigned attempts = 0;        ///< for all files together
};

/// One file to send.
struct Upload {
  std::string name;  ///< The last part of its URL.
  Body content{};
  /// For a file that shows the links of earlier ones: makes its content when its turn comes. Such a
  /// file is skipped if all earlier ones have failed.
  std::function<std::string(const UploadOutcome&)> make_content{};
};

struct UploadOptions {
  using Time = std::chrono::milliseconds;

  Url url;
  std::filesystem::path ca_file{};  ///< see client_tls()
  std::optional<Proxy> proxy{};
  std::uint64_t jitter_seed = 0;  ///< spreads the retries of many nodes

  Time connect_timeout{5'000};     ///< for looking up the name, and for each address
  Time handshake_timeout{10'000};  ///< for a proxy's tunnel, and for TLS
  Time write_timeout{20'000};      ///< for each 64 KiB
  Time response_timeout{30'000};     ///< from the last byte sent to the end of the answer
  Time min_backoff{200};           ///< the first pause, which doubles up to retry_max
  Time max_backoff{10'000};
  Time stall_timeout{60'000};  ///< without progress, over all attempts
  /// For reaching the server at all: over all attempts, until one has a connection to it. That
  /// includes the name lookup, a proxy's tunnel and the TLS handshake.
  Time unreachable_timeout{2'000};
};

/// The options for this URL, with the proxy of the environment. The error is a sentence.
[[nodiscard]] std::expected<UploadOptions, std::string> make_upload_options(
    const std::string& url, const std::filesystem::path& ca_file, std::uint64_t jitter_seed);

/// Sends files one after the other with `PUT URL/NAME`, the protocol of transfer.sh: the answer's
/// body is the link.
///
/// Retries on 408, 425, 429, 5xx and network errors, with growing, random pauses. Any other answer
/// is final for that file. An attempt makes progress if it sends more of the file than all earlier
/// ones. Once the server is given up, the remaining files fail with the same reason.
/// Threads: the one that runs the context, which also reads the files.
class Uploader {
 public:
  using Completion = std::move_only_function<void(UploadOutcome)>;

  /// Starts to send. `completion` may destroy the uploader. `context` must outlive it.
  Uploader(boost::asio::io_context& context, Clocks clocks, UploadOptions options,
           std::vector<Upload> files, Completion completion);
  Uploader(const Uploader&) = delete;
  Uploader& operator=(const Uploader&) = delete;
  /// Gives up. No function of the caller is called afterwards.
  ~Uploader();

 private:
  class UploadTask;
  std::shared_ptr<UploadTask> task_;  // Shared with its coroutine, which ends one turn later.
};

}  // namespace hogwild::http
