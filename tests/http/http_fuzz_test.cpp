// Sends mutated requests over real connections. For any input, every response must be complete and
// have an expected status (never 500), and the server must go on serving other clients.
#include <boost/test/unit_test.hpp>
#include <expected>
#include <set>
#include <string>

#include "tests/http/running_server.hpp"
#include "tests/support/fuzz.hpp"

namespace hogwild::http {
namespace {

std::string make_request(FuzzRandom& random) {
  const auto* const method =
      random.one_of<const char*>({"GET", "GET", "HEAD", "POST", "PUT", "DELETE", "OPTIONS", "get"});
  std::string target = random.one_of<const char*>(
      {"/", "/livez", "/metrics", "/v1/status", "/v1/members", "/v1/members/1f", "/v1/stop",
       "/v1/predict", "/v1/model.csv", "/v1/logs", "/v1/log-level", "/v1/report/a", "/v1/join",
       "/assets/page.js", "/v1/openapi.json", "/v1/events", "http://localhost/livez", "*"});
  if (random.one_in(3)) {
    target +=
        random.one_of<const char*>({"?format=text", "?level=2", "?verbose", "?limit=1&since=0",
                                    "?reason=x", "?address=h:1", "?%00", "?a=%zz", "?="});
  }
  std::string fields = "Host: localhost\r\n";
  if (random.one_in(3)) {
    fields += random.one_of<const char*>(
        {"Accept: text/plain, */*;q=0.1\r\n", "Accept-Encoding: gzip;q=1, *;q=0\r\n",
         "If-None-Match: \"x\", W/\"y\"\r\n", "Expect: 100-continue\r\n", "Connection: close\r\n",
         "Last-Event-ID: 0-18446744073709551615\r\n", "Origin: http://localhost\r\n",
         "Authorization: Bearer \r\n", "Authorization: Bearer t\r\n", "Authorization: Bearer t\r\n",
         "Upgrade: h2c\r\n"});
  }
  const std::string body = random.one_of<const char*>(
      {"", "", "1 5:1\n", "{\"level\":2}", "{\"reason\":\"x\"}", "[[[[", "\xff\xfe"});
  if (random.one_in(3)) {
    char size[16];
    std::snprintf(size, sizeof size, "%zx\r\n", body.size());
    fields += "Transfer-Encoding: chunked\r\n";
    return std::string(method) + ' ' + target + " HTTP/1.1\r\n" + fields + "\r\n" +
           (body.empty() ? "" : size + body + "\r\n") + "0\r\n\r\n";
  }
  if (!body.empty()) fields += "Content-Length: " + std::to_string(body.size()) + "\r\n";
  return std::string(method) + ' ' + target +
         random.one_of<const char*>({" HTTP/1.1\r\n", " HTTP/1.1\r\n", " HTTP/1.0\r\n"}) + fields +
         "\r\n" + body;
}

/// Checks that the bytes received on one connection are a sequence of complete responses with
/// expected statuses. A body may be missing entirely only if `sent` may contain a HEAD request.
std::expected<void, std::string> validate_responses(std::string_view sent,
                                                    std::string_view received) {
  static const std::set<int> kExpected = {200, 202, 304, 400, 401, 403, 404, 405,
                                          409, 413, 414, 417, 421, 431, 501, 503};
  while (!received.empty()) {
    if (received.starts_with("HTTP/1.1 100 Continue\r\n\r\n")) {
      received.remove_prefix(25);
      continue;
    }
    if (!received.starts_with("HTTP/1.1 ")) {
      return std::unexpected("expected a response, got  " + std::string(received.substr(0, 80)));
    }
    const int status = std::atoi(std::string(received.substr(9, 3)).c_str());
    if (!kExpected.contains(status)) return std::unexpected("status " + std::to_string(status));
    const auto end = received.find("\r\n\r\n");
    if (end == std::string_view::npos) return std::unexpected("a header that does not end");
    const std::string head(received.substr(0, end + 4));
    received.remove_prefix(end + 4);
    const auto field = head.find("\r\nContent-Length: ");
    if (field == std::string::npos) {
      if (status == 304) continue;
      return std::unexpected("a response has no Content-Length");
    }
    const auto length = std::stoul(head.substr(field + 18));
    const bool lacks_body = received.starts_with("HTTP/1.1 ") || received.empty();
    if (lacks_body && length > 0) {
      if (sent.contains("HEAD")) continue;
      return std::unexpected("a body is missing");
    }
    if (received.size() < length) return std::unexpected("a body is cut");
    received.remove_prefix(length);
  }
  return {};
}

BOOST_AUTO_TEST_SUITE(http_fuzz)

BOOST_AUTO_TEST_CASE(fuzzed_requests_get_complete_responses_and_the_next_client_is_served) {
  // Disable event streams, because they would never end.
  RunningServer node({.max_streams = 0, .linger_timeout = std::chrono::milliseconds(20)});
  fuzz(1500, [&](FuzzRandom& random) -> std::string {
    std::string bytes;
    for (auto count = random.below(3) + 1; count > 0; --count) bytes += make_request(random);
    if (!random.one_in(8)) {
      mutate(random,
             {"\r\n", "\r\n\r\n", "\n", "\r", " ", ":", "%", std::string_view("\0", 1), "\xff",
              "/..", "//", "Content-Length: 5\r\n", "Content-Length: 99999999999999999999\r\n",
              "Transfer-Encoding: chunked\r\n", "Host: evil.example\r\n", " HTTP/1.1\r\n",
              "ffffffffffffffff\r\n", "0\r\n\r\n", "GET /livez HTTP/1.1\r\nHost: a\r\n\r\n"},
             bytes);
    }
    auto client = node.send(bytes);
    if (random.one_in(10)) {
      client.reset();
    } else {
      client.shutdown_write();
      const auto valid = validate_responses(bytes, client.read_rest());
      if (!valid) return valid.error() + " in response to " + bytes;
    }
    if (!random.one_in(20)) return "";
    auto other = node.send("GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n");
    return extract_body(other.read_message()) == "ok\n" ? "" : "the next client was not served";
  });
  BOOST_TEST(node.wait_for_connections(0));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::http
