#include "http/uploader.hpp"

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
#include "http/lookup.hpp"
#include "http/text.hpp"

namespace hogwild::http {
namespace {

namespace asio = boost::asio;
namespace beast = boost::beast;
using AnswerParser = beast::http::response_parser<beast::http::string_body>;

/// The result of one attempt to store a file.
struct Attempt {
  enum Kind {
    kStored,
    kRefused,   ///< The server refused this file, or it cannot be read.
    kFailed,    ///< A later attempt may succeed.
    kHopeless,  ///< No attempt for any file can succeed.
  };
  Kind kind = kFailed;
  std::string text{};  ///< The link to the stored file, or the reason as a sentence.
};

bool is_retryable(unsigned status) {
  return status == 408 || status == 425 || status == 429 || status >= 500;
}

/// "404 Not Found".
std::string status_of(const AnswerParser& parser) {
  return fmt::format("{} {}", parser.get().result_int(), printable(parser.get().reason()));
}

bool is_link(std::string_view text) {
  const UrlParts parts(text);
  return parts.is_web() && !parts.authority.empty() && text.size() <= 2048 &&
         std::ranges::all_of(text, is_visible);
}

}  // namespace

/// Makes one connection per attempt. A proxy forwards http requests, and opens a tunnel for https.
class Uploader::Transfer {
 public:
  Transfer(asio::io_context& context, Clocks clocks, UploadOptions options, Completion completion)
      : clocks_(clocks),
        options_(std::move(options)),
        completion_(std::move(completion)),
        random_(options_.jitter_seed),
        connection_(asio::ip::tcp::socket(context)),
        pause_(context) {
    connection_.time_left = [this] { return deadline() - clocks_.now(); };
  }

  /// `self` keeps the members alive.
  asio::awaitable<void> send_all([[maybe_unused]] std::shared_ptr<Transfer> self,
                                 std::vector<Upload> files) {
    if (options_.url.is_tls) {
      const auto tls = client_tls(options_.ca_file);
      if (!tls) given_up_ = tls.error();
      tls_ = tls.value_or(nullptr);
    }
    unreachable_at_ = clocks_.now() + options_.unreachable_limit;
    for (Upload& file : files) {
      if (is_cancelled()) break;
      if (file.make && outcome_.links.empty() && !outcome_.errors.empty()) continue;
      if (file.make) {
        file.content = file.make(outcome_);
        // A server that failed on a large file may still take a report.
        given_up_.clear();
        unreachable_at_ = clocks_.now() + options_.unreachable_limit;
      }
      const Attempt last = co_await send_with_retries(file);
      if (last.kind == Attempt::kStored) {
        outcome_.links.emplace_back(file.name, last.text);
      } else {
        if (outcome_.errors.empty()) outcome_.first_failure = file.name + ": " + last.text;
        outcome_.errors[file.name] = last.text;
      }
    }
    if (!is_cancelled()) std::exchange(completion_, nullptr)(std::move(outcome_));
  }

  void cancel() {
    completion_ = nullptr;
    pause_.cancel();
    connection_.close();
  }

 private:
  [[nodiscard]] bool is_cancelled() const { return completion_ == nullptr; }
  /// Returns the time at which the server is given up.
  [[nodiscard]] Clocks::Instant deadline() const { return std::min(stalled_at_, unreachable_at_); }
  void note_progress() { stalled_at_ = clocks_.now() + options_.stall_limit; }

  asio::awaitable<Attempt> send_with_retries(const Upload& upload) {
    furthest_ = 0;
    note_progress();
    std::string reason;  // of the last attempt that the deadline did not cut short
    for (auto pause = options_.retry_min; given_up_.empty() && !is_cancelled();
         pause = std::min(pause * 2, options_.retry_max)) {
      ++outcome_.attempts;
      const Attempt last = co_await attempt(upload);
      connection_.close();
      if (last.kind <= Attempt::kRefused || is_cancelled()) co_return last;
      auto end = deadline();
      if (reason.empty() || clocks_.now() < end) reason = last.text;
      if (last.kind == Attempt::kHopeless) end = clocks_.now();
      // Half of the pause is random, so that nodes that failed together do not return together.
      const UploadOptions::Time jitter(
          std::uniform_int_distribution<std::int64_t>(0, pause.count() / 2)(random_));
      pause_.expires_at(std::min(end, clocks_.now() + pause / 2 + jitter));
      co_await pause_.async_wait(kAwait);
      if (clocks_.now() >= end) given_up_ = reason;
    }
    co_return Attempt{Attempt::kHopeless, given_up_};
  }

  asio::awaitable<Attempt> attempt(const Upload& upload) {
    auto body = BodyReader::open(upload.content);
    if (!body) co_return Attempt{Attempt::kRefused, body.error()};
    auto failed = co_await connect();
    if (!failed && tls_ && options_.proxy) failed = co_await open_tunnel();
    if (!failed && tls_) failed = co_await shake_hands();
    if (failed) co_return *failed;
    unreachable_at_ = Clocks::Instant::max();

    const Url& url = options_.url;
    const bool is_forwarded = options_.proxy && !url.is_tls;
    std::string head = fmt::format(
        "PUT {} HTTP/1.1\r\nHost: {}\r\nUser-Agent: hogwild\r\nContent-Type: {}\r\n"
        "Content-Length: {}\r\n{}Connection: close\r\n\r\n",
        is_forwarded ? url.link(upload.name) : url.target(upload.name), url.authority(),
        type_of_file(upload.name), body->size(), is_forwarded ? proxy_field() : "");
    Connection::Error error;
    for (; !error && (!head.empty() || body->offset() < body->size()); head.clear()) {
      const auto piece = body->next();
      if (!piece) {
        co_return Attempt{Attempt::kRefused, upload.name + " became shorter while it was sent"};
      }
      connection_.limit(options_.write_limit);
      error = co_await connection_.write(head, *piece);
      if (error || body->offset() <= furthest_) continue;
      furthest_ = body->offset();
      note_progress();
    }
    // A server may refuse and close before all is sent. Its answer is more useful than the error.
    const Attempt answer = co_await receive(upload.name);
    if (error && answer.kind == Attempt::kFailed) co_return failure("broke off the upload", error);
    co_return answer;
  }

  // Each of the next three steps returns its failure, or nothing.

  asio::awaitable<std::optional<Attempt>> connect() {
    const auto& proxy = options_.proxy;
    const HostPort& first = proxy ? proxy->server : options_.url.server;
    const auto addresses = co_await look_up(first, connect_limit(/*addresses=*/1));
    if (is_cancelled()) co_return Attempt{};
    if (!addresses) {
      co_return Attempt{Attempt::kFailed, (proxy ? "proxy: " : "") + addresses.error()};
    }
    const auto error = co_await connection_.connect(*addresses, connect_limit(addresses->size()));
    if (is_cancelled()) co_return Attempt{};
    if (error) co_return failure("cannot be reached", error);
    co_return std::nullopt;
  }

  /// Returns the time limit for each of several addresses. A silent first address, such as IPv6
  /// without a route, must leave time for the others.
  [[nodiscard]] UploadOptions::Time connect_limit(std::size_t addresses) const {
    const auto left = std::chrono::ceil<UploadOptions::Time>(deadline() - clocks_.now());
    return std::min(options_.connect_limit, left / static_cast<std::int64_t>(addresses));
  }

  asio::awaitable<std::optional<Attempt>> open_tunnel() {
    const std::string head =
        fmt::format("CONNECT {0} HTTP/1.1\r\nHost: {0}\r\nUser-Agent: hogwild\r\n{1}\r\n",
                    options_.url.server.text(), proxy_field());
    connection_.limit(options_.handshake_limit);
    AnswerParser parser;
    parser.skip(true);
    auto error = co_await connection_.write(head);
    if (!error) error = co_await connection_.read_some(parser);
    if (error) co_return failure("opened no tunnel", error);
    const unsigned status = parser.get().result_int();
    if (status / 100 == 2) co_return std::nullopt;
    co_return Attempt{is_retryable(status) ? Attempt::kFailed : Attempt::kHopeless,
                      server() + ": the proxy answered " + status_of(parser)};
  }

  asio::awaitable<std::optional<Attempt>> shake_hands() {
    connection_.limit(options_.handshake_limit);
    const auto error = co_await connection_.shake_hands(*tls_, options_.url.server.host);
    if (!error) co_return std::nullopt;
    Attempt failed = failure("broke off the TLS handshake", error);
    if (error.category() != asio::error::get_ssl_category()) co_return failed;
    if (const auto problem = connection_.certificate_problem(); !problem.empty()) {
      failed.text = fmt::format("{} has a certificate that is not trusted: {}",
                                options_.url.authority(), problem);
    }
    co_return Attempt{Attempt::kHopeless, failed.text};
  }

  asio::awaitable<Attempt> receive(const std::string& name) {
    connection_.limit(options_.answer_limit);
    for (;;) {
      AnswerParser parser;
      parser.body_limit(64 * 1024);
      parser.eager(true);
      Connection::Error error;
      while (!error && !parser.is_done()) error = co_await connection_.read_some(parser);
      if (!parser.is_header_done()) co_return failure("did not answer", error);
      if (parser.get().result_int() / 100 != 1) co_return verdict(parser, name);
    }
  }

  /// The body of the answer may be incomplete.
  [[nodiscard]] Attempt verdict(const AnswerParser& parser, const std::string& name) const {
    const auto& answer = parser.get();
    const unsigned status = answer.result_int();
    const std::string_view body = trimmed(answer.body());
    // A gateway answers 200 with its sign-in page. WebDAV servers may send a page, but with 201.
    // Some servers call any text HTML, also a link or "OK".
    const bool is_html = ascii_iequal(answer["Content-Type"].substr(0, 9), "text/html");
    const bool is_legible = parser.is_done() && answer.count("Content-Encoding") == 0;
    const bool is_page = body.starts_with('<') || body.starts_with("\xef\xbb\xbf<") ||
                         (is_html && (body.contains('<') || !is_legible));
    if (status / 100 == 2 && status != 201 && is_page) {
      return {Attempt::kRefused,
              server() + " answered with a page instead of a link, so the file may not be stored"};
    }
    if (status / 100 == 2) {
      const bool has_link = parser.is_done() && is_link(body);
      return {Attempt::kStored, has_link ? std::string(body) : options_.url.link(name)};
    }
    std::string text = options_.url.authority() + " answered " + status_of(parser);
    if (status / 100 == 3) text += ", a redirection to '" + printable(answer["Location"]) + '\'';
    return {is_retryable(status) ? Attempt::kFailed : Attempt::kRefused, text};
  }

  [[nodiscard]] Attempt failure(std::string_view what, const Connection::Error& error) const {
    return {Attempt::kFailed, fmt::format("{} {}: {}", server(), what, reason_of(error))};
  }

  /// The server as messages name it.
  [[nodiscard]] std::string server() const {
    const auto& proxy = options_.proxy;
    return options_.url.authority() + (proxy ? " through the proxy " + proxy->server.text() : "");
  }

  [[nodiscard]] std::string proxy_field() const {
    const std::string& value = options_.proxy->authorization;
    return value.empty() ? "" : "Proxy-Authorization: " + value + "\r\n";
  }

  const Clocks clocks_;
  const UploadOptions options_;
  Completion completion_;  // Null after cancel()
  UploadOutcome outcome_;
  TlsContext tls_;  // Null for http
  std::minstd_rand random_;
  Connection connection_;
  asio::steady_timer pause_;        // Between two attempts
  Clocks::Instant unreachable_at_;  // When to give up if no attempt has reached the server
  Clocks::Instant stalled_at_;      // When to give up without further progress
  std::uint64_t furthest_ = 0;      // The most bytes of the file that an attempt has sent
  std::string given_up_;            // Why there will be no further attempt
};

std::expected<UploadOptions, std::string> upload_options(const std::string& url,
                                                         const std::filesystem::path& ca_file,
                                                         std::uint64_t jitter_seed) {
  const auto parsed = parse_url(url);
  if (!parsed) return std::unexpected(url + ": " + parsed.error());
  const auto proxy = find_proxy(*parsed);
  if (!proxy) return std::unexpected(proxy.error());
  return UploadOptions{*parsed, ca_file, *proxy, jitter_seed};
}

Uploader::Uploader(asio::io_context& context, Clocks clocks, UploadOptions options,
                   std::vector<Upload> files, Completion completion)
    : transfer_(
          std::make_shared<Transfer>(context, clocks, std::move(options), std::move(completion))) {
  asio::co_spawn(context, transfer_->send_all(transfer_, std::move(files)), asio::detached);
}

Uploader::~Uploader() { transfer_->cancel(); }

}  // namespace hogwild::http
