#include "http/client/uploader.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ssl/error.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>
#include <random>

#include "http/connection.hpp"
#include "http/resolver.hpp"
#include "http/util/strings.hpp"

namespace hogwild::http {
namespace {

namespace asio = boost::asio;
namespace beast = boost::beast;
using ResponseParser = beast::http::response_parser<beast::http::string_body>;

/// The result of one attempt to store a file.
struct AttemptResult {
  enum Kind {
    kStored,
    kRejected,   ///< The server rejected this file, or the file cannot be read.
    kRetryable,  ///< A later attempt may succeed.
    kFatal,      ///< No attempt for any file can succeed.
  };
  Kind kind = kRetryable;
  std::string text{};  ///< The link to the stored file, or an error message.
};

bool is_retryable(unsigned status) {
  return status == 408 || status == 425 || status == 429 || status >= 500;
}

/// Returns the status code and the reason phrase, such as "404 Not Found".
std::string format_status(const ResponseParser& parser) {
  return fmt::format("{} {}", parser.get().result_int(), to_printable(parser.get().reason()));
}

bool is_link(std::string_view text) {
  const UrlParts parts(text);
  return parts.is_http() && !parts.authority.empty() && text.size() <= 2048 &&
         std::ranges::all_of(text, is_visible);
}

}  // namespace

/// The state and the coroutines of an Uploader. Each attempt opens a new connection. A proxy
/// forwards http:// requests, and opens a CONNECT tunnel for https://.
class Uploader::UploadTask {
 public:
  UploadTask(asio::io_context& context, UploadOptions options, Completion completion)
      : options_(std::move(options)),
        completion_(std::move(completion)),

        connection_(asio::ip::tcp::socket(context)),
        backoff_timer_(context) {
    connection_.time_left = [this] { return deadline() - Clock::now(); };
  }

  /// Uploads all files and calls the completion. `self` keeps this object alive until then.
  asio::awaitable<void> send_all([[maybe_unused]] std::shared_ptr<UploadTask> self,
                                 std::vector<Upload> files) {
    if (options_.url.is_tls) {
      const auto tls = make_client_tls(options_.ca_file);
      if (!tls) abort_reason_ = tls.error();
      tls_ = tls.value_or(nullptr);
    }
    unreachable_deadline_ = Clock::now() + options_.unreachable_timeout;
    for (Upload& file : files) {
      if (is_cancelled()) break;
      if (file.make_content && outcome_.links.empty() && !outcome_.errors.empty()) continue;
      if (file.make_content) {
        file.content = file.make_content(outcome_);
        // A server that failed on a large file may still accept a small report, so start afresh.
        abort_reason_.clear();
        unreachable_deadline_ = Clock::now() + options_.unreachable_timeout;
      }
      const AttemptResult last = co_await send_with_retries(file);
      if (last.kind == AttemptResult::kStored) {
        outcome_.links.emplace_back(file.name, last.text);
      } else {
        if (outcome_.errors.empty()) outcome_.first_error = file.name + ": " + last.text;
        outcome_.errors[file.name] = last.text;
      }
    }
    if (!is_cancelled()) std::exchange(completion_, nullptr)(std::move(outcome_));
  }

  void cancel() {
    completion_ = nullptr;
    backoff_timer_.cancel();
    connection_.close();
  }

 private:
  [[nodiscard]] bool is_cancelled() const { return completion_ == nullptr; }
  /// Returns the time at which the upload is aborted unless it makes progress.
  [[nodiscard]] Clock::time_point deadline() const {
    return std::min(stall_deadline_, unreachable_deadline_);
  }
  void record_progress() { stall_deadline_ = Clock::now() + options_.stall_timeout; }

  asio::awaitable<AttemptResult> send_with_retries(const Upload& upload) {
    max_bytes_sent_ = 0;
    record_progress();
    std::string reason;  // The error of the last attempt that the deadline did not interrupt.
    for (auto backoff = options_.min_backoff; abort_reason_.empty() && !is_cancelled();
         backoff = std::min(backoff * 2, options_.max_backoff)) {
      ++outcome_.attempts;
      const AttemptResult last = co_await try_upload(upload);
      connection_.close();
      if (last.kind <= AttemptResult::kRejected || is_cancelled()) co_return last;
      auto end = deadline();
      if (reason.empty() || Clock::now() < end) reason = last.text;
      if (last.kind == AttemptResult::kFatal) end = Clock::now();
      // Half of the backoff is random, so that nodes that failed together do not retry together.
      const UploadOptions::Time jitter(
          std::uniform_int_distribution<std::int64_t>(0, backoff.count() / 2)(random_));
      backoff_timer_.expires_at(std::min(end, Clock::now() + backoff / 2 + jitter));
      co_await backoff_timer_.async_wait(kAwait);
      if (Clock::now() >= end) abort_reason_ = reason;
    }
    co_return AttemptResult{AttemptResult::kFatal, abort_reason_};
  }

  asio::awaitable<AttemptResult> try_upload(const Upload& upload) {
    auto body = BodyReader::open(upload.content);
    if (!body) co_return AttemptResult{AttemptResult::kRejected, body.error()};
    auto failed = co_await connect();
    if (!failed && tls_ && options_.proxy) failed = co_await open_tunnel();
    if (!failed && tls_) failed = co_await handshake();
    if (failed) co_return *failed;
    unreachable_deadline_ = Clock::time_point::max();

    const Url& url = options_.url;
    const bool is_forwarded = options_.proxy && !url.is_tls;
    std::string head = fmt::format(
        "PUT {} HTTP/1.1\r\nHost: {}\r\nUser-Agent: hogwild\r\nContent-Type: {}\r\n"
        "Content-Length: {}\r\n{}Connection: close\r\n\r\n",
        is_forwarded ? url.link(upload.name) : url.target(upload.name), url.authority(),
        guess_content_type(upload.name), body->size(), is_forwarded ? proxy_header() : "");
    Connection::Error error;
    for (; !error && (!head.empty() || body->offset() < body->size()); head.clear()) {
      const auto chunk = body->next();
      if (!chunk) {
        co_return AttemptResult{AttemptResult::kRejected,
                                upload.name + " became shorter while it was sent"};
      }
      connection_.set_timeout(options_.write_timeout);
      error = co_await connection_.write(head, *chunk);
      if (error || body->offset() <= max_bytes_sent_) continue;
      max_bytes_sent_ = body->offset();
      record_progress();
    }
    // A server may reject the file and close early. Its response says more than the write error.
    const AttemptResult response = co_await read_response(upload.name);
    if (error && response.kind == AttemptResult::kRetryable) {
      co_return make_retryable_error("interrupted the upload", error);
    }
    co_return response;
  }

  // connect(), open_tunnel() and handshake() return the failure, or std::nullopt on success.

  asio::awaitable<std::optional<AttemptResult>> connect() {
    const auto& proxy = options_.proxy;
    const HostPort& first_hop = proxy ? proxy->server : options_.url.server;
    const auto addresses = co_await resolve(first_hop, connect_timeout_for(/*addresses=*/1));
    if (is_cancelled()) co_return AttemptResult{};
    if (!addresses) {
      co_return AttemptResult{AttemptResult::kRetryable,
                              (proxy ? "proxy: " : "") + addresses.error()};
    }
    const auto error =
        co_await connection_.connect(*addresses, connect_timeout_for(addresses->size()));
    if (is_cancelled()) co_return AttemptResult{};
    if (error) co_return make_retryable_error("cannot be reached", error);
    co_return std::nullopt;
  }

  /// Returns the connect timeout for each of several addresses. An unresponsive first address, such
  /// as IPv6 without a route, must leave time for the others.
  [[nodiscard]] UploadOptions::Time connect_timeout_for(std::size_t addresses) const {
    const auto left = std::chrono::ceil<UploadOptions::Time>(deadline() - Clock::now());
    return std::min(options_.connect_timeout, left / static_cast<std::int64_t>(addresses));
  }

  asio::awaitable<std::optional<AttemptResult>> open_tunnel() {
    const std::string head =
        fmt::format("CONNECT {0} HTTP/1.1\r\nHost: {0}\r\nUser-Agent: hogwild\r\n{1}\r\n",
                    options_.url.server.text(), proxy_header());
    connection_.set_timeout(options_.handshake_timeout);
    ResponseParser parser;
    parser.skip(true);
    auto error = co_await connection_.write(head);
    if (!error) error = co_await connection_.read_some(parser);
    if (error) co_return make_retryable_error("did not open a tunnel", error);
    const unsigned status = parser.get().result_int();
    if (status / 100 == 2) co_return std::nullopt;
    co_return AttemptResult{
        is_retryable(status) ? AttemptResult::kRetryable : AttemptResult::kFatal,
        describe_server() + ": the proxy responded with " + format_status(parser)};
  }

  asio::awaitable<std::optional<AttemptResult>> handshake() {
    connection_.set_timeout(options_.handshake_timeout);
    const auto error = co_await connection_.handshake(*tls_, options_.url.server.host);
    if (!error) co_return std::nullopt;
    AttemptResult failed = make_retryable_error("failed the TLS handshake", error);
    if (error.category() != asio::error::get_ssl_category()) co_return failed;
    if (const auto reason = connection_.certificate_error(); !reason.empty()) {
      failed.text = fmt::format("{} has a certificate that is not trusted: {}",
                                options_.url.authority(), reason);
    }
    co_return AttemptResult{AttemptResult::kFatal, failed.text};
  }

  asio::awaitable<AttemptResult> read_response(const std::string& name) {
    connection_.set_timeout(options_.response_timeout);
    for (;;) {
      ResponseParser parser;
      parser.body_limit(64 * 1024);
      Connection::Error error;
      while (!error && !parser.is_done()) error = co_await connection_.read_some(parser);
      if (!parser.is_header_done()) co_return make_retryable_error("did not respond", error);
      if (parser.get().result_int() / 100 != 1) co_return classify_response(parser, name);
    }
  }

  /// Decides from the response whether the file was stored. The response body may be incomplete.
  [[nodiscard]] AttemptResult classify_response(const ResponseParser& parser,
                                                const std::string& name) const {
    const auto& response = parser.get();
    const unsigned status = response.result_int();
    const std::string_view body = trim_ascii(response.body());
    // An HTML page with status 200 is probably a gateway's sign-in page. WebDAV servers may also
    // send a page, but with 201. Content-Type is not enough: some servers label a link or "OK" as
    // HTML.
    const bool is_html = ascii_iequal(response["Content-Type"].substr(0, 9), "text/html");
    const bool is_readable = parser.is_done() && response.count("Content-Encoding") == 0;
    const bool is_page = body.starts_with('<') || body.starts_with("\xef\xbb\xbf<") ||
                         (is_html && (body.contains('<') || !is_readable));
    if (status / 100 == 2 && status != 201 && is_page) {
      return {AttemptResult::kRejected,
              describe_server() +
                  " responded with a web page instead of a link, so the file may not be stored"};
    }
    if (status / 100 == 2) {
      const bool has_link = parser.is_done() && is_link(body);
      return {AttemptResult::kStored, has_link ? std::string(body) : options_.url.link(name)};
    }
    std::string text = options_.url.authority() + " responded with " + format_status(parser);
    if (status / 100 == 3) text += ", a redirect to '" + to_printable(response["Location"]) + '\'';
    return {is_retryable(status) ? AttemptResult::kRetryable : AttemptResult::kRejected, text};
  }

  [[nodiscard]] AttemptResult make_retryable_error(std::string_view what,
                                                   const Connection::Error& error) const {
    return {AttemptResult::kRetryable,
            fmt::format("{} {}: {}", describe_server(), what, describe_error(error))};
  }

  /// Returns the name of the server and of any proxy, for error messages.
  [[nodiscard]] std::string describe_server() const {
    const auto& proxy = options_.proxy;
    return options_.url.authority() + (proxy ? " through the proxy " + proxy->server.text() : "");
  }

  [[nodiscard]] std::string proxy_header() const {
    const std::string& value = options_.proxy->authorization;
    return value.empty() ? "" : "Proxy-Authorization: " + value + "\r\n";
  }

  const UploadOptions options_;
  Completion completion_;  // Null after cancel().
  UploadOutcome outcome_;
  TlsContext tls_;  // Null for http://.
  std::minstd_rand random_{static_cast<std::uint32_t>(Clock::now().time_since_epoch().count())};
  Connection connection_;
  asio::steady_timer backoff_timer_;
  Clock::time_point unreachable_deadline_;  // Applies until an attempt has reached the server.
  Clock::time_point stall_deadline_;        // Moves forward whenever an attempt makes progress.
  std::uint64_t max_bytes_sent_ = 0;  // The most bytes of the current file sent in one attempt.
  std::string abort_reason_;          // Empty unless the upload has been aborted.
};

std::expected<UploadOptions, std::string> make_upload_options(
    const std::string& url, const std::filesystem::path& ca_file) {
  const auto parsed = parse_url(url);
  if (!parsed) return std::unexpected(url + ": " + parsed.error());
  const auto proxy = find_proxy(*parsed);
  if (!proxy) return std::unexpected(proxy.error());
  return UploadOptions{*parsed, ca_file, *proxy};
}

Uploader::Uploader(asio::io_context& context, UploadOptions options, std::vector<Upload> files,
                   Completion completion)
    : task_(std::make_shared<UploadTask>(context, std::move(options), std::move(completion))) {
  asio::co_spawn(context, task_->send_all(task_, std::move(files)), asio::detached);
}

Uploader::~Uploader() { task_->cancel(); }

}  // namespace hogwild::http
