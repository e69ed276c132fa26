// Whom the uploader trusts. The server is a node with a certificate: it answers 404 to a PUT, and
// an answer over TLS says that the certificate was accepted.

#include <boost/test/unit_test.hpp>
#include <chrono>
#include <cstdlib>

#include "tests/http/raw_server.hpp"
#include "tests/http/running_server.hpp"
#include "tests/http/uploading.hpp"
#include "tests/temporary_directory.hpp"

namespace hogwild::http {
namespace {

/// A certificate for 127.0.0.1 that is its own authority, and a server that has it.
class SecureServer {
 public:
  [[nodiscard]] std::string url(const std::string& host = "127.0.0.1") const {
    return "https://" + host + ':' + std::to_string(node_.port);
  }
  [[nodiscard]] UploadOptions options(const std::string& host = "127.0.0.1") const {
    UploadOptions options = quick_options(url(host));
    options.ca_file = certificate_;
    return options;
  }
  /// Why the first of two files is not stored; the second is tried only where that may help.
  static std::string failure_of(const UploadOptions& options, bool is_final_for_all = true) {
    const auto results = upload_all(options, {in_memory("a", "x"), in_memory("b", "y")});
    BOOST_TEST((results.at(1).attempts == 0) == is_final_for_all);
    return results.at(0).link.error();
  }

 protected:
  std::uint16_t port() const { return node_.port; }

 private:
  static ServerOptions with_certificate(const std::filesystem::path& directory) {
    const std::string command =
        "cd " + directory.string() +
        " && openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj "
        "/CN=t -addext subjectAltName=IP:127.0.0.1 -keyout key -out certificate 2>/dev/null";
    BOOST_TEST_REQUIRE(std::system(command.c_str()) == 0);
    ServerOptions options;
    options.certificate = directory / "certificate";
    options.key = directory / "key";
    return options;
  }

  TemporaryDirectory directory_;
  std::filesystem::path certificate_ = directory_.path() / "certificate";
  RunningServer node_{with_certificate(directory_.path())};
};

bool contains(std::string_view text, std::string_view part) {
  return text.find(part) != std::string_view::npos;
}

boost::test_tools::assertion_result openssl_is_there(boost::unit_test::test_unit_id) {
  return std::system("openssl version >/dev/null 2>&1") == 0;
}

BOOST_AUTO_TEST_SUITE(tls, *boost::unit_test::precondition(openssl_is_there))

BOOST_FIXTURE_TEST_CASE(certificate_must_be_of_an_authority_that_is_trusted, SecureServer) {
  BOOST_TEST(contains(failure_of(options(), false), "answered 404"));
  BOOST_TEST(contains(failure_of(quick_options(url())), "certificate that is not trusted"));
}

BOOST_FIXTURE_TEST_CASE(certificate_must_be_of_that_host, SecureServer) {
  BOOST_TEST(contains(failure_of(options("localhost")), "hostname mismatch"));
}

BOOST_FIXTURE_TEST_CASE(certificate_is_checked_through_the_tunnel_of_a_proxy, SecureServer) {
  std::string asked;
  RawServer proxy({[&](RawSocket& client) {
    asked = client.read_head();
    RawSocket server = RawSocket::connect(port());
    client.send("HTTP/1.1 200 Connection established\r\n\r\n");
    client.join(server);
  }});
  auto through = options();
  through.proxy = Proxy{{"127.0.0.1", proxy.port()}, "Basic dTpw"};
  BOOST_TEST(contains(failure_of(through, false), "answered 404"));
  const std::string target = "127.0.0.1:" + std::to_string(port());
  BOOST_TEST(asked == "CONNECT " + target + " HTTP/1.1\r\nHost: " + target +
                          "\r\nUser-Agent: hogwild\r\nProxy-Authorization: Basic dTpw\r\n\r\n");
  through.ca_file.reset();
  BOOST_TEST(contains(failure_of(through), "certificate that is not trusted"));
}

BOOST_FIXTURE_TEST_CASE(authority_file_that_is_missing_or_no_certificate_is_named, SecureServer) {
  const TemporaryDirectory directory;
  for (const auto& path :
       {directory.path() / "missing", directory.write("text", "no certificate\n")}) {
    auto wrong = options();
    wrong.ca_file = path;
    BOOST_TEST(contains(failure_of(wrong), path.string()));
  }
}

BOOST_AUTO_TEST_CASE(server_that_speaks_no_tls_is_hopeless) {
  const RunningServer plain;
  const auto options = quick_options("https://127.0.0.1:" + std::to_string(plain.port));
  BOOST_TEST(contains(SecureServer::failure_of(options), "broke off the TLS handshake"));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::http
