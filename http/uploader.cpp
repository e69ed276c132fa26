#include "http/uploader.hpp"

#include <algorithm>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ssl/error.hpp>
#include <boost/asio/ssl/stream.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/write.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/core/tcp_stream.hpp>
#include <boost/beast/http/empty_body.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/read.hpp>
#include <boost/beast/http/string_body.hpp>
#include <cassert>
#include <random>
#include <utility>

#include "http/ascii.hpp"
#include "http/await.hpp"
#include "http/body_reader.hpp"
#include "http/lookup.hpp"
#include "http/text.hpp"
#include "http/tls.hpp"

// At -O1 GCC 12 inlines one half of how Asio allocates the frames of coroutines, and takes it for a
// mismatch.
#pragma GCC diagnostic ignored "-Wmismatched-new-delete"

namespace hogwild::http {
namespace {

namespace asio = boost::asio;
namespace beast = boost::beast;
using TimePoint = std::chrono::steady_clock::time_point;
using Milliseconds = std::chrono::milliseconds;

constexpr std::size_t kAnswerBytesMax = 64 * 1024;

enum class Outcome {
  kStored,
  kRefused,      ///< This file cannot be stored: the server refused it, or the file does not exist.
  kFailed,       ///< A later attempt may succeed.
  kUnreachable,  ///< The same, and no server answered.
  kHopeless,     ///< No attempt for any file can succeed.
};

/// What came of one attempt to store a file.
struct Attempt {
  Outcome outcome = Outcome::kFailed;
  std::string text;  ///< The link to the stored file, or the reason as a sentence.
};

bool is_retryable(unsigned status) {
  return status == 408 || status == 425 || status == 429 || status >= 500;
}

std::string content_type(std::string_view name) {
  if (name.ends_with(".json")) return "application/json";
  if (name.ends_with(".csv")) return "text/csv; charset=utf-8";
  if (name.ends_with(".html")) return "text/html; charset=utf-8";
  if (name.ends_with(".bin")) return "application/octet-stream";
  return "text/plain; charset=utf-8";
}

/// The field by which a proxy knows its user, where it wants to.
std::string authorization_of(const Proxy& proxy) {
  if (proxy.authorization.empty()) return {};
  return "Proxy-Authorization: " + proxy.authorization + "\r\n";
}

/// A proxy that forwards a request needs the whole URL. In a tunnel, the server gets the path.
std::string head_of(const UploadOptions& options, const std::string& name, std::uint64_t length) {
  const Url& url = options.url;
  const bool is_passed_on = options.proxy && !url.is_tls;
  return "PUT " + (is_passed_on ? url.link(name) : url.target(name)) +
         " HTTP/1.1\r\nHost: " + url.authority() +
         "\r\nUser-Agent: hogwild\r\nContent-Type: " + content_type(name) +
         "\r\nContent-Length: " + std::to_string(length) + "\r\n" +
         (is_passed_on ? authorization_of(*options.proxy) : "") + "Connection: close\r\n\r\n";
}

}  // namespace

/// One list of files on its way, from start() to the completion. A connection each, over TCP or
/// TLS, perhaps through a proxy: one that passes requests on for http, a tunnel for https.
class Uploader::Batch : public std::enable_shared_from_this<Uploader::Batch> {
 public:
  Batch(asio::io_context& context, const UploadOptions& options)
      : options_(options), random_(options.jitter_seed), stream_(context), pause_(context) {}

  void start(std::vector<Upload> files,
             std::move_only_function<void(std::vector<UploadResult>)> completion) {
    completion_ = std::move(completion);
    asio::co_spawn(pause_.get_executor(), send_all(shared_from_this(), std::move(files)),
                   asio::detached);
  }

  void cancel() {
    is_cancelled_ = true;
    completion_ = nullptr;
    pause_.cancel();
    stream_.close();
  }

  [[nodiscard]] bool is_done() const { return completion_ == nullptr; }

 private:
  /// Sends `files` one after the other. `self` keeps the members alive meanwhile.
  asio::awaitable<void> send_all([[maybe_unused]] std::shared_ptr<Batch> self,
                                 std::vector<Upload> files) {
    if (options_.url.is_tls) {
      auto tls = client_tls(options_.ca_file.value_or(""));
      if (!tls) given_up_ = tls.error();
      if (tls) tls_ = std::move(*tls);
    }
    unreachable_at_ = options_.clock() + options_.unreachable_limit;
    std::vector<UploadResult> results;
    for (const auto& file : files) {
      results.push_back(co_await send_with_retries(file));
      if (is_cancelled_) co_return;
    }
    std::exchange(completion_, nullptr)(std::move(results));
  }

  asio::awaitable<UploadResult> send_with_retries(const Upload& upload) {
    UploadResult result{upload.name, std::unexpected(std::string()), 0};
    furthest_ = 0;
    stalled_at_ = options_.clock() + options_.stall_limit;
    Milliseconds pause = options_.retry_min;
    std::string reason;  // The latest reason that is not a timeout.
    while (!given_up_) {
      ++result.attempts;
      auto [outcome, text] = co_await attempt(upload);
      stream_.close();
      if (is_cancelled_) co_return result;
      if (outcome == Outcome::kStored) {
        result.link = std::move(text);
        co_return result;
      }
      if (outcome == Outcome::kRefused) {
        result.link = std::unexpected(std::move(text));
        co_return result;
      }
      if (reason.empty() || options_.clock() < stalled_at_) reason = std::move(text);
      const bool is_nobody_there = outcome == Outcome::kUnreachable && !has_connected_;
      const auto end = is_nobody_there ? std::min(stalled_at_, unreachable_at_) : stalled_at_;
      if (outcome != Outcome::kHopeless) co_await wait(pause, end);
      if (is_cancelled_) co_return result;
      if (outcome == Outcome::kHopeless || options_.clock() >= end) given_up_ = reason;
      pause = std::min(pause * 2, options_.retry_max);
    }
    result.link = std::unexpected(*given_up_);
    co_return result;
  }

  /// Waits for half of `pause` to all of it, so that nodes that failed together do not come back
  /// together.
  asio::awaitable<void> wait(Milliseconds pause, TimePoint end) {
    std::uniform_int_distribution<Milliseconds::rep> jitter(0, pause.count() / 2);
    pause_.expires_at(std::min(end, options_.clock() + pause / 2 + Milliseconds(jitter(random_))));
    co_await pause_.async_wait(kAwait);
  }

  /// Sets the time limit of the next phase. The stream closes when it is over.
  void limit(Milliseconds phase) {
    stream_.expires_at(std::min(stalled_at_, options_.clock() + phase));
  }

  asio::awaitable<Attempt> attempt(const Upload& upload) {
    auto source = BodyReader::open(upload.content);
    if (!source) co_return Attempt{Outcome::kRefused, source.error()};
    if (auto failed = co_await connect()) co_return std::move(*failed);
    if (!options_.url.is_tls) co_return co_await exchange(stream_, upload.name, *source);
    if (options_.proxy) {
      if (auto failed = co_await open_tunnel()) co_return std::move(*failed);
    }
    asio::ssl::stream<beast::tcp_stream&> stream(stream_, *tls_);
    if (auto failed = co_await shake_hands(stream)) co_return std::move(*failed);
    co_return co_await exchange(stream, upload.name, *source);
  }

  /// Tries each address of the server or proxy in turn; the last failure, or nothing.
  asio::awaitable<std::optional<Attempt>> connect() {
    const auto& proxy = options_.proxy;
    const HostPort& at = proxy ? proxy->server : options_.url.server;
    const auto endpoints = co_await look_up(at, options_.resolve_limit);
    if (!endpoints) {
      co_return Attempt{Outcome::kUnreachable, (proxy ? "proxy: " : "") + endpoints.error()};
    }
    std::optional<Attempt> failed;
    for (const auto& endpoint : *endpoints) {
      if (is_cancelled_) co_return Attempt{};
      stream_.close();
      limit(options_.connect_limit);
      const auto [error] = co_await stream_.async_connect(endpoint, kAwait);
      has_connected_ = has_connected_ || !error;
      if (!error) co_return std::nullopt;
      failed = failure("cannot be reached", error);
      // No server was there. One that is slow or breaks off is another case.
      if (error == asio::error::connection_refused || error == asio::error::host_unreachable ||
          error == asio::error::network_unreachable) {
        failed->outcome = Outcome::kUnreachable;
      }
    }
    co_return failed;
  }

  /// Has the proxy pass on every byte between here and the server; the failure, or nothing.
  asio::awaitable<std::optional<Attempt>> open_tunnel() {
    const std::string target = options_.url.server.text();
    const std::string head = "CONNECT " + target + " HTTP/1.1\r\nHost: " + target +
                             "\r\nUser-Agent: hogwild\r\n" + authorization_of(*options_.proxy) +
                             "\r\n";
    limit(options_.tunnel_limit);
    auto [error, count] = co_await asio::async_write(stream_, asio::buffer(head), kAwait);
    beast::flat_buffer buffer;
    beast::http::response_parser<beast::http::empty_body> parser;
    parser.skip(true);
    if (!error) {
      std::tie(error, count) =
          co_await beast::http::async_read_header(stream_, buffer, parser, kAwait);
    }
    if (error) co_return failure("opened no tunnel", error);
    const unsigned status = parser.get().result_int();
    if (status / 100 == 2) co_return std::nullopt;
    co_return Attempt{is_retryable(status) ? Outcome::kFailed : Outcome::kHopeless,
                      server() + ": the proxy answered " + std::to_string(status) + ' ' +
                          printable(std::string_view(parser.get().reason()))};
  }

  /// Opens TLS and checks that the certificate is valid for the host; the failure, or nothing.
  asio::awaitable<std::optional<Attempt>> shake_hands(
      asio::ssl::stream<beast::tcp_stream&>& stream) {
    expect_host(stream.native_handle(), options_.url.server.host);
    limit(options_.handshake_limit);
    const auto [error] = co_await stream.async_handshake(asio::ssl::stream_base::client, kAwait);
    if (!error) co_return std::nullopt;
    Attempt failed = failure("broke off the TLS handshake", error);
    if (error.category() == asio::error::get_ssl_category()) {
      failed.outcome = Outcome::kHopeless;
      if (const long verdict = SSL_get_verify_result(stream.native_handle());
          verdict != X509_V_OK) {
        failed.text = options_.url.authority() + " has a certificate that is not trusted: " +
                      X509_verify_cert_error_string(verdict);
      }
    }
    co_return failed;
  }

  template <typename Stream>
  asio::awaitable<Attempt> exchange(Stream& stream, const std::string& name, BodyReader& source) {
    const std::string head = head_of(options_, name, source.size());
    limit(options_.write_limit);
    auto [error, count] = co_await asio::async_write(stream, asio::buffer(head), kAwait);
    for (std::uint64_t sent = 0; !error && sent < source.size();) {
      const auto piece = source.next();
      if (!piece) co_return Attempt{Outcome::kRefused, name + " became shorter while it was sent"};
      limit(options_.write_limit);
      std::tie(error, count) = co_await asio::async_write(stream, asio::buffer(*piece), kAwait);
      sent += count;
      if (sent <= furthest_) continue;
      furthest_ = sent;  // Something moves where an attempt gets further than all before.
      stalled_at_ = options_.clock() + options_.stall_limit;
    }
    // A server may refuse and close before everything is sent. Its answer is more useful than the
    // failure.
    limit(options_.answer_limit);
    Attempt answer = co_await receive(stream, name);
    if (error && answer.outcome == Outcome::kFailed) {
      co_return failure("broke off the upload", error);
    }
    co_return answer;
  }

  template <typename Stream>
  asio::awaitable<Attempt> receive(Stream& stream, const std::string& name) {
    beast::flat_buffer buffer;
    for (;;) {
      beast::http::response_parser<beast::http::string_body> parser;
      parser.body_limit(kAnswerBytesMax);
      const auto [error, count] = co_await beast::http::async_read(stream, buffer, parser, kAwait);
      if (!parser.is_header_done()) co_return failure("did not answer", error);
      const auto& answer = parser.get();
      const unsigned status = answer.result_int();
      if (status / 100 == 1) continue;  // Informational: the answer follows.
      // A gateway answers 200 with its sign-in page. WebDAV servers may send a page, but with 201.
      const bool is_page =
          trimmed(answer.body()).starts_with('<') ||
          (error && answer[beast::http::field::content_type].starts_with("text/html"));
      if (status == 200 && is_page) {
        co_return Attempt{
            Outcome::kRefused,
            server() + " answered with a page instead of a link, so the file may not be stored"};
      }
      if (status / 100 == 2) {
        const auto fallback = options_.url.link(name);
        co_return Attempt{Outcome::kStored, error ? fallback : link_from(answer.body(), fallback)};
      }
      std::string text = options_.url.authority() + " answered " + std::to_string(status) + ' ' +
                         printable(std::string_view(answer.reason()));
      if (status / 100 == 3) {
        text += ", a redirection to '" +
                printable(std::string_view(answer[beast::http::field::location])) + '\'';
      }
      co_return Attempt{is_retryable(status) ? Outcome::kFailed : Outcome::kRefused,
                        std::move(text)};
    }
  }

  /// A failure of the connection, as a sentence about the server.
  [[nodiscard]] Attempt failure(std::string_view what,
                                const boost::system::error_code& error) const {
    return {Outcome::kFailed,
            server() + ' ' + std::string(what) + ": " +
                (error == beast::error::timeout ? "no answer in time" : error.message())};
  }

  /// The server as messages name it.
  [[nodiscard]] std::string server() const {
    const auto& proxy = options_.proxy;
    return options_.url.authority() + (proxy ? " through the proxy " + proxy->authority() : "");
  }

  // Fixed after construction
  const UploadOptions options_;
  std::move_only_function<void(std::vector<UploadResult>)> completion_;

  // Network thread only
  TlsContext tls_;  // For https
  std::minstd_rand random_;
  beast::tcp_stream stream_;
  asio::steady_timer pause_;             // Between two attempts
  TimePoint stalled_at_;                 // When nothing will have moved for too long
  TimePoint unreachable_at_;             // The same where no attempt has connected
  std::uint64_t furthest_ = 0;           // Bytes of the file that an attempt has sent
  std::optional<std::string> given_up_;  // Why there will be no further attempt
  bool has_connected_ = false;
  bool is_cancelled_ = false;
};

Uploader::Uploader(asio::io_context& context, UploadOptions options)
    : context_(&context), options_(std::move(options)) {}

Uploader::~Uploader() {
  if (batch_) batch_->cancel();
}

void Uploader::start(std::vector<Upload> files,
                     std::move_only_function<void(std::vector<UploadResult>)> completion) {
  assert(!batch_ || batch_->is_done());
  batch_ = std::make_shared<Batch>(*context_, options_);
  batch_->start(std::move(files), std::move(completion));
}

std::string link_from(std::string_view body, std::string_view fallback) {
  constexpr std::size_t kLongestLink = 2048;
  const auto link = trimmed(body);
  const auto scheme = link.substr(0, link.find("://") + 3);
  const bool is_link = (scheme == "http://" || scheme == "https://") && link != scheme &&
                       link.size() <= kLongestLink && std::ranges::all_of(link, is_visible);
  return std::string(is_link ? link : fallback);
}

}  // namespace hogwild::http
