#include "http/url.hpp"

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <cstdlib>
#include <map>
#include <random>

namespace hogwild::http {
namespace {

BOOST_AUTO_TEST_SUITE(url)

BOOST_AUTO_TEST_CASE(host_and_port_round_trip) {
  for (const std::string text : {"127.0.0.1:7420", "0.0.0.0:0", "node-1.pods.svc:65535", "a_b:1",
                                 "[::1]:7420", "[2001:db8::7]:1", "[::ffff:10.0.0.1]:2"}) {
    BOOST_TEST(parse_host_port(text).value().text() == text);
  }
}

BOOST_AUTO_TEST_CASE(invalid_host_or_port_is_rejected) {
  for (const std::string text :
       {"",      ":",    "a",           ":1",       "a:",         "a:x",   "a:-1",      "a:65536",
        "a:1x",  "a: 1", "a b:1",       "::1:7420", "::1",        "[::1]", "[::1]7420", "[::1",
        "[a]:1", "[]:1", "[1.2.3.4]:1", "a/b:1",    "http://a:1", "a:1:2", "a:+1"}) {
    BOOST_TEST(!parse_host_port(text).has_value(), text);
  }
  BOOST_TEST(!parse_host_port(std::string(254, 'a') + ":1").has_value());
  BOOST_TEST(!parse_host_port(std::string("a\0b:1", 5)).has_value());
  BOOST_TEST(parse_host_port("http://a:1").error() == "expected HOST:PORT, not a URL");
  BOOST_TEST(parse_host_port("::1:7420").error() ==
             "an IPv6 address needs brackets, such as [::1]:7420");
}

BOOST_AUTO_TEST_CASE(default_port_applies_only_if_the_port_is_omitted) {
  BOOST_TEST(parse_host_port("10.0.0.1", 9)->port == 9U);
  BOOST_TEST(parse_host_port("[::1]", 9)->port == 9U);
  BOOST_TEST(parse_host_port("10.0.0.1:8", 9)->port == 8U);
  BOOST_TEST(!parse_host_port("10.0.0.1:", 9).has_value());
}

BOOST_AUTO_TEST_CASE(loopback_and_wildcard_addresses_are_recognized) {
  for (const std::string host : {"127.0.0.1", "127.8.9.10", "::1", "localhost"}) {
    BOOST_TEST((HostPort{host}.is_loopback()), host);
  }
  for (const std::string host :
       {"0.0.0.0", "::", "10.0.0.1", "128.0.0.1", "127.example", "localhost.example"}) {
    BOOST_TEST(!(HostPort{host}.is_loopback()), host);
  }
  BOOST_TEST((HostPort{"0.0.0.0"}.is_any_address()));
  BOOST_TEST((HostPort{"::"}.is_any_address()));
  BOOST_TEST(!(HostPort{"10.0.0.1"}.is_any_address()));
}

BOOST_AUTO_TEST_CASE(random_addresses_round_trip_and_random_targets_have_no_control_character) {
  std::mt19937_64 random(7);
  constexpr std::string_view kLetters = "[]:.019afx-%\n /?&=";
  const auto is_control = [](char letter) { return static_cast<unsigned char>(letter) < 0x20; };
  int addresses = 0;
  int targets = 0;
  for (int i = 0; i < 200'000; ++i) {
    std::string text(random() % 12, ' ');
    for (auto& letter : text) letter = kLetters[random() % kLetters.size()];
    const auto parsed = parse_host_port(text);
    if (parsed) {
      ++addresses;
      BOOST_TEST_REQUIRE((parse_host_port(parsed->text()) == parsed));
    }
    const auto target = parse_target('/' + text);
    if (target) {
      ++targets;
      BOOST_TEST_REQUIRE(target->path.starts_with('/'));
      BOOST_TEST_REQUIRE(std::ranges::none_of(target->path, is_control));
    }
  }
  BOOST_TEST(addresses > 10);
  BOOST_TEST(targets > 20'000);
}

BOOST_AUTO_TEST_CASE(url_is_parsed_and_formatted) {
  for (const auto& [text, server, link] :
       {std::tuple("http://Host.example:8080/a/b/", "Host.example:8080",
                   "http://Host.example:8080/a/b/x"),
        {"HTTPS://transfer.sh", "transfer.sh:443", "https://transfer.sh/x"},
        {"http://h:80/", "h:80", "http://h/x"},
        {"http://10.0.0.1.nip.io", "10.0.0.1.nip.io:80", "http://10.0.0.1.nip.io/x"},
        {"http://h:443", "h:443", "http://h:443/x"},
        {"http://[2001:db8::1]:81/p", "[2001:db8::1]:81", "http://[2001:db8::1]:81/p/x"},
        {"http://[::1]", "[::1]:80", "http://[::1]/x"}}) {
    BOOST_TEST(parse_url(text).value().server.text() == server);
    BOOST_TEST(parse_url(text).value().link("x") == link);
  }
  BOOST_TEST(Url().target("aZ09-._~/ ?#%\r\n\xff") == "/aZ09-._~%2F%20%3F%23%25%0D%0A%FF");
  for (const std::string text :
       {"", "host", "ftp://host/", "http:/host", "http://", "http:///a", "http://:80", "http://h:0",
        "http://h:", "http://u@/", "http://h/?a", "http://h/#a", "http://h/a b", "http://[::1]x",
        "http://h\r\n/", "http://h/\x80", "http://h:99999", "http://h/%zz"}) {
    BOOST_TEST(!parse_url(text).has_value(), text);
  }
}

// The expected values are what curl sends for these URLs.
BOOST_AUTO_TEST_CASE(credentials_become_a_header_and_leave_the_text_of_the_url) {
  for (const auto& [credentials, authorization] :
       {std::pair("Aladdin:open%20sesame@", "Basic QWxhZGRpbjpvcGVuIHNlc2FtZQ=="),
        {"token@", "Basic dG9rZW46"},
        {"a:b%2Fc%40@", "Basic YTpiL2NA"},
        {"", ""}}) {
    const Url url = parse_url("https://" + std::string(credentials) + "host:444/p/").value();
    BOOST_TEST(url.authorization == authorization);
    BOOST_TEST(url.text() == "https://host:444/p");
    BOOST_TEST(url.link("x") == "https://host:444/p/x");
  }
  BOOST_TEST(parse_url("http://a:?#@%@h").value().authorization == "Basic YTo/I0Al");
}

BOOST_AUTO_TEST_CASE(path_and_query_are_split_and_decoded) {
  const RequestTarget target = parse_target("/v1/re%70ort/a%20b?x=1&y=a+b%2Bc&z&&=e&x=2").value();
  BOOST_TEST((target.path == "/v1/report/a b" && !target.authority && target.query.size() == 5));
  BOOST_TEST((target.find("x") == "1" && target.find("y") == "a b+c"));
  BOOST_TEST((target.find("z") == "" && !target.find("q")));
  const RequestTarget absolute = parse_target("HTTP://host:80/livez?verbose").value();
  BOOST_TEST((absolute.authority == "host:80" && absolute.path == "/livez"));
  for (const char* text : {"http://h", "http://h?a=b"}) BOOST_TEST(parse_target(text)->path == "/");
}

BOOST_AUTO_TEST_CASE(characters_that_clients_leave_unencoded_are_accepted_in_a_target) {
  const RequestTarget target = parse_target("/a[1]?reason=caf\xc3\xa9|{x}").value();
  BOOST_TEST((target.path == "/a[1]" && target.find("reason") == "caf\xc3\xa9|{x}"));
}

BOOST_AUTO_TEST_CASE(target_without_a_path_or_with_invalid_encoding_is_rejected) {
  for (const auto* text : {"", "*", "livez", "?a", "host:80", "/%", "/%4", "/%zz", "/%00", "/a%0ab",
                           "/?a=%", "/?%1=b", "/?a=%0d", "/%7f", "ftp://host/"}) {
    BOOST_TEST(!parse_target(text).has_value(), text);
  }
}

using Variables = std::map<std::string, std::string>;

auto proxy_for(const std::string& url, const Variables& variables) {
  for (const char* name : {"http_proxy", "HTTP_PROXY", "https_proxy", "HTTPS_PROXY", "all_proxy",
                           "ALL_PROXY", "no_proxy", "NO_PROXY"}) {
    if (variables.contains(name)) {
      ::setenv(name, variables.at(name).c_str(), 1);
    } else {
      ::unsetenv(name);
    }
  }
  return find_proxy(parse_url(url).value());
}

/// Returns the "host:port" of the proxy for `url`, or an empty string if there is none.
std::string proxy_address_for(const std::string& url, const Variables& variables) {
  const auto proxy = proxy_for(url, variables).value();
  return proxy ? proxy->server.text() : "";
}

BOOST_AUTO_TEST_CASE(environment_names_a_proxy_for_each_scheme) {
  const Variables both = {{"http_proxy", "http://p:3128/"}, {"https_proxy", "q:8080"}};
  BOOST_TEST(proxy_address_for("http://x", both) == "p:3128");
  BOOST_TEST(proxy_address_for("https://x", both) == "q:8080");
  BOOST_TEST(proxy_address_for("https://x", {{"http_proxy", "p:1"}}) == "");
  BOOST_TEST(proxy_address_for("https://x", {{"HTTPS_PROXY", "p:1"}}) == "p:1");
  BOOST_TEST(proxy_address_for("https://x", {{"https_proxy", "p:1"}, {"HTTPS_PROXY", "q:1"}}) ==
             "p:1");
  BOOST_TEST(proxy_address_for("https://x", {{"https_proxy", ""}, {"all_proxy", "r:1"}}) == "r:1");
  BOOST_TEST(proxy_address_for("http://x", {{"ALL_PROXY", "r"}}) == "r:1080");
  BOOST_TEST(proxy_address_for("http://x", {{"http_proxy", "http://[::1]:3128"}}) == "[::1]:3128");
  BOOST_TEST(proxy_address_for("http://x", {}) == "");
  // A CGI server sets HTTP_PROXY from the request header "Proxy" (CVE-2016-5385).
  BOOST_TEST(proxy_address_for("http://x", {{"HTTP_PROXY", "p:1"}}) == "");
}

BOOST_AUTO_TEST_CASE(no_proxy_exempts_names_subdomains_addresses_and_cidr_blocks) {
  const auto is_direct = [](const std::string& host, const std::string& list) {
    return proxy_address_for("http://" + host, {{"http_proxy", "p:1"}, {"no_proxy", list}}).empty();
  };
  BOOST_TEST(is_direct("a.example", "*"));
  BOOST_TEST(is_direct("a.example", "x, a.EXAMPLE"));
  BOOST_TEST(is_direct("b.a.example", "a.example"));
  BOOST_TEST(is_direct("b.a.example", ".a.example"));
  BOOST_TEST(!is_direct("ba.example", "a.example"));
  BOOST_TEST(!is_direct("a.example", "b.a.example"));
  BOOST_TEST(!is_direct("a.example", ""));
  BOOST_TEST(is_direct("127.0.0.1", "localhost,127.0.0.1"));
  BOOST_TEST(is_direct("10.1.2.3", "10.0.0.0/8"));
  BOOST_TEST(!is_direct("11.1.2.3", "10.0.0.0/8"));
  BOOST_TEST(is_direct("172.31.255.1", "172.16.0.0/12"));
  BOOST_TEST(!is_direct("172.32.0.1", "172.16.0.0/12"));
  BOOST_TEST(!is_direct("10.1.2.3", "10.0.0.0/x"));
  BOOST_TEST(!is_direct("10.1.2.3", "10.0.0.0/33"));
  BOOST_TEST(!is_direct("1.10.0.0.1", "10.0.0.1"));
  BOOST_TEST(is_direct("[fd00::1]", "fd00::/8"));
  BOOST_TEST(is_direct("[::1]", "[::1]"));
  BOOST_TEST(proxy_address_for("http://a", {{"http_proxy", "p:1"}, {"NO_PROXY", "a"}}) == "");
}

BOOST_AUTO_TEST_CASE(proxy_credentials_appear_only_in_the_authorization_header) {
  const auto proxy =
      proxy_for("http://x", {{"http_proxy", "http://us%40er:pa%3As?@p:3128"}}).value();
  BOOST_TEST(proxy->authorization == "Basic dXNAZXI6cGE6cz8=");
  BOOST_TEST(proxy->server.text() == "p:3128");
}

BOOST_AUTO_TEST_CASE(invalid_proxy_error_names_the_variable_but_not_its_value) {
  for (const auto* value : {"socks5://user:secret@p:1", "http://user:secret@p:99999",
                            "http://user:secret@", "http://user:secret@p:x"}) {
    const auto proxy = proxy_for("https://x", {{"https_proxy", value}});
    BOOST_TEST_REQUIRE(!proxy.has_value(), value);
    BOOST_TEST(proxy.error().contains("https_proxy"), proxy.error());
    BOOST_TEST(!proxy.error().contains("secret"), proxy.error());
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::http
