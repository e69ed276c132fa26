#include "http/api/routes.hpp"

#include <zlib.h>

#include <boost/json.hpp>
#include <boost/test/unit_test.hpp>

#include "tests/http/fake_backend.hpp"

namespace hogwild::http {
namespace {

using Texts = std::vector<std::string>;

struct Node : FakeBackend {
  Node() {
    status_value.node.name = "node-7";
    report_value.directory = "/out";
    for (const char* name : {"val_stats.csv", "report.json", "report.html", "a.txt", "model.bin"}) {
      report_value.files.push_back({name, 0, {}, {}});
    }
  }

  /// Routes a request written as "METHOD TARGET", optionally followed by header lines, an empty
  /// line and a body. Host and Authorization get defaults; a line "-NAME" omits that header.
  /// Returns the status, the route, the headers, the body and the backend calls as one string.
  std::string send_request(std::string_view text, unsigned version = 11) {
    Request request;
    request.version(version);
    request.method_string(take_until(text, ' '));
    request.target(take_until(text, '\n'));
    for (const auto& [name, value] :
         {std::pair("Host", "localhost:7421"), {"Authorization", "Bearer t"}}) {
      if (!text.contains(name)) request.insert(name, value);
    }
    for (auto line = take_until(text, '\n'); !line.empty(); line = take_until(text, '\n')) {
      const auto name = take_until(line, ':');
      if (!name.starts_with('-')) request.insert(name, line);
    }
    request.body() = text;
    calls.clear();
    auto [pattern, result] = route_request(request, access, *this, client);
    Response response(200, "text/event-stream", {});
    if (auto* immediate = std::get_if<Response>(&result)) response = *immediate;
    if (auto* deferred = std::get_if<DeferredResponse>(&result)) {
      (*deferred)([&](Response delivered) { response = delivered; });
    }
    std::string out = fmt::format("{} {}\n", response.result_int(), pattern);
    for (const auto& field : response) {
      out.append(field.name_string()).append(": ").append(field.value()) += '\n';
    }
    const Body& body = response.body;
    out += '\n' + (body.index() == 0   ? std::get<0>(body)
                   : body.index() == 1 ? *std::get<1>(body)
                                       : "file " + std::get<2>(body).string());
    for (const std::string& call : calls) out += '<' + call + '>';
    return out;
  }

  /// Checks that the response to `request` has this status and contains all `fragments`.
  void check(const std::string& request, int status, const Texts& fragments = {}) {
    const std::string response = send_request(request);
    BOOST_TEST_CONTEXT(request << "\ngot " << response.substr(0, 800)) {
      BOOST_TEST(std::stoi(response) == status);
      for (const std::string& fragment : fragments) {
        BOOST_TEST(response.contains(fragment), fragment);
      }
      // parse() throws if the JSON is invalid.
      if (response.contains("problem+json") && calls.empty()) {
        boost::json::parse(response.substr(response.find("\n\n")));
      }
      if (status >= 400 && status != 503 && outcome && predictions) BOOST_TEST(calls.empty());
    }
  }
  void check_all(int status, const std::string& prefix, const Texts& suffixes,
                 const Texts& fragments = {}) {
    for (const std::string& suffix : suffixes) check(prefix + suffix, status, fragments);
  }

  AccessPolicy access{"t", {}};
  ClientIdentity client = ClientIdentity::kOwner;
};

const Texts kTables{"/v1/status", "/v1/members", "/v1/training/history", "/v1/model", "/v1/logs",
                    "/v1/report", "/v1/config"};
const Texts kOtherPaths{"/",
                        "/livez",
                        "/readyz",
                        "/startupz",
                        "/metrics",
                        "/v1/openapi.json",
                        "/v1/model.liblinear",
                        "/v1/model.csv",
                        "/v1/model.bin"};
const Texts kFilePaths{"/assets/page.css", "/v1/report/val_stats.csv"};
const std::string kText = "Content-Type: text/plain; charset=utf-8\n";
const std::string kJson = "Content-Type: application/json\n";
const std::string kCsv = "Content-Type: text/csv; charset=utf-8\n";
const std::string kProblem = "Content-Type: application/problem+json\n";

BOOST_FIXTURE_TEST_SUITE(routes, Node)

BOOST_AUTO_TEST_CASE(each_path_has_one_method_and_get_also_allows_head) {
  for (const Texts& paths : {kTables, kOtherPaths, kFilePaths}) {
    check_all(200, "GET ", paths,
              {"nosniff", "no-referrer", "frame-ancestors 'none'", "Ranges: none"});
    for (const std::string& path : paths) {
      BOOST_TEST((send_request("HEAD " + path) == send_request("GET " + path)), path);
    }
    for (const std::string method :
         {"POST", "PUT", "DELETE", "OPTIONS", "PATCH", "TRACE", "get", "X"}) {
      check_all(405, method + ' ', paths, {"Allow: GET, HEAD\n"});
    }
  }
  for (const std::string method : {"GET ", "HEAD ", "PATCH "}) {
    check_all(405, method + "/v1/", {"stop", "leave", "join", "predict"}, {"Allow: POST\n"});
    check(method + "/v1/log-level", 405, {"Allow: PUT\n"});
    check(method + "/v1/members/1f", 405, {"Allow: DELETE\n", " /v1/members/{id}\n"});
  }
  check_all(200, "GET ", {"/", "/v1/status", "/metrics", "/assets/page.js"},
            {"Policy: same-origin"});
}

BOOST_AUTO_TEST_CASE(openapi_document_describes_each_event_and_each_member_change) {
  const std::string response = send_request("GET /v1/openapi.json");
  const boost::json::value document = boost::json::parse(response.substr(response.find("\n\n")));
  const boost::json::object& schemas = document.at("components").at("schemas").as_object();
  for (const char* event : {"member", "coordinator", "evaluation", "uploading", "finished"}) {
    BOOST_TEST(schemas.contains(event), event);
  }
  const std::string description(
      schemas.at("member").at("properties").at("change").at("description").as_string());
  for (const char* change :
       {"joined", "suspect", "refuted", "failed", "returned", "left", "changed", "reaped"}) {
    BOOST_TEST(description.contains(change), change);
  }
}

BOOST_AUTO_TEST_CASE(unknown_path_is_404_whatever_the_method) {
  for (const std::string method : {"GET ", "HEAD ", "POST ", "DELETE "}) {
    check_all(404, method,
              {"/v1", "/v1/", "/livez/", "/LIVEZ", "/v1/statusx", "/v1/report/", "/v1/report/a/b",
               "/v1/members/", "/v1/members/a/b", "//", "/../etc/passwd",
               "/v1/report/..%2f..%2fetc%2fpasswd"},
              {"404 other\n", kProblem, "same-origin",
               R"({"type":"about:blank","title":"Not Found","status":404,"detail":"there is no)"});
  }
  check_all(404, "GET /v1/report/", {"..", ".", "%2e%2e", "passwd", "VAL_STATS.CSV"},
            {" /v1/report/{file}\n"});
  check_all(404, "GET /assets/", {"page", "..", "%2e%2e", "embed.py"});
}

BOOST_AUTO_TEST_CASE(get_routes_work_without_the_version_and_keep_their_access_rules) {
  for (const Texts& paths :
       {kTables, Texts{"/v1/model.bin", "/v1/report/model.bin", "/v1/events"}}) {
    for (const std::string& path : paths) {
      for (const char* header :
           {"", "\n-Authorization", "\nAuthorization: Bearer x", "\nHost: evil"}) {
        BOOST_TEST(send_request("GET " + path.substr(3) + header) ==
                   send_request("GET " + path + header));
      }
    }
  }
  BOOST_TEST(send_request("GET /healthz") == send_request("GET /livez"));
  check("DELETE /members/1f", 404);
}

BOOST_AUTO_TEST_CASE(member_table_shows_only_the_newest_process_of_each_name) {
  const auto add = [&](const char* name, MemberState state, int since_s) {
    MemberStatus& member = members_value.members.emplace_back();
    member.name = name;
    member.state = state;
    member.since = WallTime(std::chrono::seconds(since_s));
  };
  add("a", MemberState::kDead, 2);
  add("a", MemberState::kAlive, 1);
  add("a", MemberState::kDead, 3);
  add("b", MemberState::kDead, 1);
  add("b", MemberState::kLeft, 3);
  add("b", MemberState::kDead, 2);
  check("GET /v1/members?format=text", 200, {"2 members: 1 alive, 0 suspect, 0 dead, 1 left"});
}

BOOST_AUTO_TEST_CASE(a_path_with_a_missing_or_needless_version_names_the_route) {
  check_all(404, "POST ", {"/stop", "/predict"}, {"use /v1/"});
  check_all(404, "GET ", {"/v1/metrics"}, {"use /metrics"});
}

BOOST_AUTO_TEST_CASE(invalid_arguments_are_400_and_have_no_effect) {
  const Texts problem{kProblem};
  check_all(400, "GET ",
            {"*", "/?x=1", "/livez?x", "/livez?verbose=maybe", "/metrics?format=text",
             "/v1/members?state=live", "/v1/members?state=", "/v1/training/history?format=html",
             "/v1/training/history?since=now", "/v1/model.liblinear?format=text",
             "/v1/report/val_stats.csv?x", "/assets/page.js%00"},
            problem);
  check_all(400, "GET /v1/status?",
            {"formats=text", "format=xml", "format=csv", "format=", "format=text&format=text", "=1",
             "Format=text", "format=%zz", "format=%00"},
            problem);
  check_all(400, "GET /v1/logs?",
            {"level=4", "level=-1", "level=", "level=1x", "limit=0", "limit=10001",
             "limit=99999999999999999999", "since=-1", "since=now"},
            problem);
  check_all(400, "POST /v1/stop?",
            {"why=x", "reason=", "reason=%0a", "reason=f%FCr", "reason=cut%C3", "reason=%ED%A0%80",
             "reason=x\n\n{\"reason\":\"x\"}"});
  check_all(400, "POST /v1/stop\n\n",
            {"{\"reason\":\"f\xfcr\"}", R"({"why":"x"})", "reason=x", "[]", "{",
             R"({"reason":"a\nb"})", R"({"reason":[]})",
             R"({"reason":")" + std::string(201, 'x') + "\"}", std::string(1000, '[')});
  check_all(
      400, "POST /v1/",
      {"leave?now", "leave\n\n{\"now\":true}", "join", "join?address=host", "join?address=host:0",
       "predict?from=xml", "predict?probabilities=maybe", "predict?contributions=maybe"});
  check_all(400, "PUT /v1/log-level",
            {"", "?level=4", "\n\n{\"level\":1.5}", "\n\n{\"level\":null}"});
  check_all(400, "DELETE /v1/members/1f", {"?force", "\n\n{\"force\":1}"});
  check_all(415, "POST /v1/",
            {"predict\nContent-Encoding: gzip\n\nx", "stop\nContent-Encoding: gzip\n\nx"},
            {"Accept-Encoding: identity\n"});
}

BOOST_AUTO_TEST_CASE(arguments_reach_the_backend_from_query_or_body) {
  check("POST /v1/stop", 202, {"<stop requested>"});
  check_all(202, "POST /v1/stop", {"?reason=a+b", "\n\n{\"reason\":\"a b\"}"}, {"<stop a b>"});
  check("POST /v1/leave", 202, {"<leave>"});
  check("POST /v1/join?address=host:7420", 202, {"<join host:7420>"});
  check("POST /v1/join\n\n{\"address\":\"[::1]:7420\"}", 202, {"<join [::1]:7420>"});
  check_all(200, "PUT /v1/log-level", {"?level=2", "\n\n {\"level\":2} "}, {"<level 2>"});
  check("DELETE /v1/members/1f%20x", 200, {"<remove 1f x>"});
  check("GET /v1/logs", 200, {"<logs -1 100 0>"});
  check("GET /v1/logs?level=1&limit=10000&since=18446744073709551615", 200,
        {"<logs 1 10000 18446744073709551615>"});
  check("POST /v1/predict\n-Authorization\n\n1 5:1", 200, {"\n\n1 0.5\n<predict 0 false 1 5:1>"});
  check("POST /v1/predict?probabilities&from=csv\n\nx", 200, {"<predict 1 true x>"});
  check("GET /v1/model.liblinear", 200,
        {kText, "attachment; filename=\"model.liblinear\"", "_DUAL\n<export 0>"});
  check("GET /v1/model.csv", 200, {kCsv, "<export 1>"});
  check("GET /v1/model.bin", 200, {"application/octet-stream", "<export 3>"});
  check("GET /v1/model.bin\n-Authorization", 200, {"application/octet-stream", "<export 2>"});
}

BOOST_AUTO_TEST_CASE(content_type_selects_the_row_format_unless_from_is_given) {
  const auto expect = [&](const std::string& query, const std::string& type, RowFormat format) {
    check("POST /v1/predict" + query + "\nContent-Type: " + type + "\n\nx", 200,
          {fmt::format("<predict {} false x>", std::to_underlying(format)),
           format == RowFormat::kJson  ? kJson
           : format == RowFormat::kCsv ? kCsv
                                       : kText});
  };
  expect("", "application/json", RowFormat::kJson);
  expect("", "Application/JSON ; charset=utf-8", RowFormat::kJson);
  expect("", "application/x-ndjson", RowFormat::kJson);
  expect("", "application/jsonl", RowFormat::kJson);
  expect("", "application/vnd.api+json", RowFormat::kJson);
  expect("", "text/csv; header=present", RowFormat::kCsv);
  expect("?from=csv", "application/json", RowFormat::kCsv);
  expect("?from=json", "text/csv", RowFormat::kJson);
  expect("?from=svmlight", "text/plain", RowFormat::kSvmlight);

  // Other types leave the choice to the model.
  own_format = RowFormat::kCsv;
  expect("", "text/plain", RowFormat::kCsv);
  expect("", "application/x-www-form-urlencoded", RowFormat::kCsv);
}

BOOST_AUTO_TEST_CASE(a_form_is_refused_but_a_text_that_curl_labels_as_one_is_not) {
  const std::string as_form = "\nContent-Type: application/x-www-form-urlencoded\n\n";
  check_all(400, "POST /v1/predict" + as_form,
            {"text=bird", "text=a+bird", "text=a bird", "text=%D0%BE\n", "id=7&text=bird",
             "message=a%20bird", "city=Ulm&age=3"},
            {"is a form", "?from=text"});
  check_all(200, "POST /v1/predict" + as_form,
            {"a bird", "E=mc2", "1+1=2", "x=1 & y=2", "see /?a=1&text=b", "text=a\ntext=b", "=+"});
  check("POST /v1/predict?from=text" + as_form + "text=a+bird", 200);
  check("POST /v1/predict\nContent-Type: text/plain\n\ntext=a+bird", 200);
}

BOOST_AUTO_TEST_CASE(responses_that_depend_on_accept_say_so) {
  check_all(200, "GET ", kTables, {"Vary: Accept\n"});
}

BOOST_AUTO_TEST_CASE(backend_errors_keep_their_http_status) {
  outcome = std::unexpected(ApiError{ApiError::kConflict, "because"});
  check("DELETE /v1/members/1f", 409, {R"("detail":"because")"});
  model_bytes = std::unexpected(ApiError{ApiError::kUnavailable, "no model yet"});
  check("GET /v1/model.csv", 503, {"no model yet", "Retry-After: 1\n"});
  predictions = std::unexpected(ApiError{ApiError::kInvalid, "body:1:3"});
  check("POST /v1/predict", 400, {"body:1:3"});
}

BOOST_AUTO_TEST_CASE(format_parameter_takes_priority_over_accept_header) {
  for (const std::string& path : kTables) {
    check_all(200, "GET " + path, {"", "?format=json\naccept: text/plain"}, {kJson});
    check_all(200, "GET " + path, {"?format=text", "\nAccept: text/plain"}, {kText});
  }
  check("GET /v1/training/history?format=csv", 200, {kCsv, "\n\nt_seconds,updates,"});
  // RFC 9110, 12.5.1: the most specific media range wins.
  const std::string with_accept = "GET /v1/training/history\nAccept: ";
  check_all(200, with_accept,
            {"", "*/*", "image/png", "application/*", ",,;;", "text/plain;q=0", "text/plain;q=x",
             "text/html,application/xhtml+xml,*/*;q=0.8",
             "text/plain;q=0.5, application/json;q=0.6", "text/plain, application/json"},
            {kJson});
  check_all(200, with_accept,
            {"TEXT/Plain; charset=utf-8", "text/*", "application/json;q=0.5, text/plain"}, {kText});
  check_all(200, with_accept,
            {"text/csv", "*/*;q=0.1, text/csv ; q=0.2",
             "text/plain;q=0.1, text/*;q=0.9, application/json;q=0.5"},
            {kCsv});
  check("GET /metrics\nAccept: application/openmetrics-text", 200,
        {"text/plain; version=0.0.4; charset=utf-8", "# HELP a A."});
}

BOOST_AUTO_TEST_CASE(report_files_have_the_right_content_type) {
  check_all(200, "GET /v1/report/val", {"_stats.csv", "%5Fstats.csv"},
            {kCsv, "file /out/val_stats.csv"});
  check("GET /v1/report/report.json", 200, {kJson});
  check("GET /v1/report/report.html", 200, {"text/html", "style-src 'unsafe-inline'"});
  check("GET /v1/report/a.txt", 200, {kText});
  check("GET /v1/report/model.bin", 200, {"application/octet-stream"});
}

BOOST_AUTO_TEST_CASE(health_is_200_or_503_and_lists_checks_if_verbose_or_failing) {
  health_value = {{{"thread", ""}}, {{"joined", "no peer"}}, {{"data", ""}}};
  check("GET /livez", 200, {"\n\nok\n"});
  check("GET /livez?verbose", 200, {"\n\n[+]thread ok\nlivez check passed\n"});
  check("GET /readyz", 503, {"\n\n[-]joined failed: no peer\nreadyz check failed\n"});
  check("GET /startupz?verbose=true", 200, {"\n\n[+]data ok\nstartupz check passed\n"});
}

BOOST_AUTO_TEST_CASE(a_member_in_an_unknown_state_counts_only_towards_the_total) {
  members_value.members.resize(2);
  members_value.members[1].state = from_json<MemberState>(boost::json::value("asleep"));
  check("GET /v1/members?format=text", 200, {"2 members: 1 alive, 0 suspect, 0 dead, 0 left"});
}

BOOST_AUTO_TEST_CASE(members_and_history_are_filtered) {
  members_value.members.resize(3);
  members_value.members[1].name = "lost";
  members_value.members[1].state = MemberState::kDead;
  check("GET /v1/members?format=text", 200, {"3 members: 2 alive"});
  check("GET /v1/members?format=text&state=dead", 200, {"1 member: 0 alive, 0 suspect, 1 dead"});
  for (const std::uint64_t updates : {10U, 20U, 30U}) {
    history_value.emplace_back().updates = updates;
  }
  BOOST_TEST(send_request("GET /v1/training/history?since=20&format=csv")
                 .ends_with("exact_passes\n0,30,,,,,,0\n"));
}

BOOST_AUTO_TEST_CASE(host_header_must_appear_once_and_name_this_node) {
  access.hosts = {"node-1", "Host.Example"};
  check_all(200, "GET /status\nHost: ",
            {"localhost", "LOCALHOST:80", "localhost.", "localhost.:80", "127.0.0.1", "10.1.2.3:80",
             "[::1]", "[2001:db8::1]:80", "NODE-1:7421", "host.example."});
  check_all(
      421, "GET /status\nHost: ",
      {"", ":80", "node-2", "evil.example:7421", "localhost.evil.example", "127.0.0.1.evil", "[::1",
       "::1]", "[]", "[127.0.0.1]", "localhost:80:80", "localhost:x", "localhost,evil", "1.2.3",
       "127.0.0.1@evil", "[::1]evil", "[::1]evil:80", "localhost evil", "999.1.1.1"});
  check_all(400, "GET /status\n", {"-Host", "Host: localhost\nhost: localhost"});
  BOOST_TEST(std::stoi(send_request("GET /status\n-Host", 10)) == 200);
  BOOST_TEST(std::stoi(send_request("GET /status\nHost: evil.example", 10)) == 421);
  // RFC 9112, 3.2.2: the host in the target overrides the Host header.
  check("GET http://evil.example/status", 421);
  check("GET http://localhost/status\nHost: evil.example", 200);
}

BOOST_AUTO_TEST_CASE(only_health_checks_and_metrics_answer_under_any_host_name) {
  const std::string other_host = "\nHost: scorer:8080";
  for (const char* path : {"/livez", "/readyz", "/startupz", "/healthz", "/metrics"}) {
    check("GET " + (path + other_host), 200);
  }
  for (const char* path : {"/", "/v1/model", "/v1/model.csv", "/v1/report/report.json", "/none"}) {
    check("GET " + (path + other_host), 421);
  }
}

BOOST_AUTO_TEST_CASE(values_from_the_rows_need_the_owner_without_a_proxy_or_the_token) {
  model_value.columns = {{"city", "categorical", {}, "Ulm", {"Ulm"}}};
  const auto expect = [&](const std::string& headers, bool is_trusted) {
    for (const char* path : {"model.bin", "model.csv", "model.liblinear", "report/model.bin",
                             "report/report.json", "report/report.html", "report/a.txt"}) {
      check("GET /v1/" + (path + headers), is_trusted ? 200 : 401);
    }
    check("GET /v1/report/val_stats.csv" + headers, 200);
    check("GET /v1/model" + headers, 200, {"city", is_trusted ? "Ulm" : R"("redacted":true)"});
    BOOST_TEST(send_request("GET /v1/model" + headers).contains("Ulm") == is_trusted);
  };

  expect("\n-Authorization", true);
  expect("\nAuthorization: Basic YTpi", true);
  for (const std::string header : {"Forwarded", "x-forwarded-for", "X-Real-IP", "Via"}) {
    expect("\n-Authorization\n" + header + ": 127.0.0.1", false);
    expect("\n" + header + ": 127.0.0.1", true);
  }

  client = ClientIdentity::kStranger;
  expect("\n-Authorization", false);
  expect("\nAuthorization: Bearer x", false);
  expect("\nAuthorization: Bearer t", true);
  access.token.reset();
  expect("\n-Authorization", false);
  check("GET /v1/model.csv\nAuthorization: Bearer", 401, {"--http-token-file"});

  client = ClientIdentity::kHiddenByContainer;
  expect("\n-Authorization", false);
  check("GET /v1/model.csv\n-Authorization", 401, {"rootless container"});
  client = ClientIdentity::kHiddenByKernel;
  expect("\n-Authorization", false);
  check("GET /v1/report/report.json\n-Authorization", 401, {"this kernel does not report"});
}

BOOST_AUTO_TEST_CASE(mutating_requests_need_the_token_and_the_same_origin) {
  check("GET /v1/status\n-Authorization", 200);
  check_all(401, "",
            {"POST /v1/stop\n-Authorization", "POST /v1/leave\n-Authorization",
             "POST /v1/join\n-Authorization", "PUT /v1/log-level\n-Authorization",
             "DELETE /v1/members/1f\n-Authorization"},
            {"WWW-Authenticate: Bearer realm=\"hogwild\""});
  check_all(403, "POST /v1/stop\nOrigin: ",
            {"http://evil.example", "null", "", "http://localhost", "http://localhost:7422",
             "localhost:7421"});
  check_all(202, "POST /v1/stop\nOrigin: ", {"http://localhost:7421", "https://LOCALHOST:7421"});
  access.token = "s3cret";
  const std::string with_authorization = "POST /v1/stop\nAuthorization: ";
  check_all(202, with_authorization, {"Bearer s3cret", "bearer  s3cret "});
  check_all(
      401, with_authorization,
      {"", "Bearer", "Bearer s3cre", "Bearer s3cret2", "Bearer S3cret", "Basic s3cret", "s3cret"});
  access.token.reset();
  check_all(403, with_authorization, {"", "Bearer", "Bearer x"});
}

BOOST_AUTO_TEST_CASE(browser_gets_the_page_and_other_clients_get_the_short_status) {
  const std::string vary = "Vary: Accept, Accept-Encoding\n";
  check("GET /\nAccept: text/html,application/xhtml+xml,*/*;q=0.8", 200,
        {"text/html; charset=utf-8", "script-src 'self'", "\n\n<!doctype html>", vary});
  check_all(200, "GET /\nAccept: ", {"*/*", "text/plain", "application/json", ""},
            {kText, vary, "\n\nnode      node-7, ", "\ncluster   ", "/v1/openapi.json"});
}

std::string gunzip(std::string compressed, std::size_t max_bytes) {
  std::string uncompressed(max_bytes, '\0');
  z_stream stream{};
  stream.next_in = reinterpret_cast<Bytef*>(compressed.data());
  stream.avail_in = static_cast<uInt>(compressed.size());
  stream.next_out = reinterpret_cast<Bytef*>(uncompressed.data());
  stream.avail_out = static_cast<uInt>(max_bytes);
  const bool is_complete =
      inflateInit2(&stream, 15 + 16) == Z_OK && inflate(&stream, Z_FINISH) == Z_STREAM_END;
  inflateEnd(&stream);
  return is_complete ? uncompressed.substr(0, stream.total_out) : "";
}

BOOST_AUTO_TEST_CASE(assets_are_compressed_if_the_client_accepts_gzip) {
  BOOST_TEST(!embedded_files().empty());
  for (const EmbeddedFile& file : embedded_files()) {
    const std::string compressed(file.compressed);
    BOOST_TEST((!file.uncompressed.empty() &&
                gunzip(compressed, 2 * file.uncompressed.size()) == file.uncompressed),
               file.name);
    const std::string get = fmt::format("GET /assets/{}\n", file.name);
    const std::string tag = '"' + std::string(file.digest);
    check_all(200, get + "Accept-Encoding: ",
              {"gzip", "GZIP", "deflate, gzip;q=0.1", "*", "gzip, *;q=0", "br , gzip "},
              {"Content-Encoding: gzip\n", tag + "-gzip\"", compressed});
    check_all(
        200, get + "Accept-Encoding: ",
        {"", "identity", "gzip;q=0", "gzip; q=0.0, *", "*;q=0", "gzipp", "x-gzip", ",", ";q=1"},
        {tag + '"', std::string(file.uncompressed)});
    check(get + "If-None-Match: " + tag + '"', 304, {"ETag: " + tag + '"'});
    // External and inline resources would violate the page's CSP, or need internet access.
    if (file.name != "index.html" && file.name != "page.css") continue;
    for (const char* foreign : {"//", "style=", "onclick"}) {
      BOOST_TEST(!file.uncompressed.contains(foreign), foreign);
    }
  }
  check("GET /assets/page.js", 200, {"text/javascript; charset=utf-8"});
}

BOOST_AUTO_TEST_CASE(model_is_not_exported_if_the_etag_matches) {
  const std::string tag = "\"0123456789abcdef-weights.csv\"";
  const std::string with_etag = "GET /v1/model.csv\nIf-None-Match: ";
  check_all(200, with_etag, {"", "\"b\"", ",", "W/", tag.substr(1)},
            {"ETag: " + tag, "Cache-Control: no-cache"});
  for (const std::string& known : Texts{tag, "W/" + tag, "*", "\"b\",W/" + tag + "  "}) {
    const std::string response = send_request(with_etag + known);
    BOOST_TEST((response.starts_with("304") && response.ends_with("\n\n")), response);
  }
  check("GET /v1/model.liblinear\nIf-None-Match: " + tag, 200);
  tag_value = "fedcba9876543210";
  check(with_etag + tag, 200);
  tag_value = "";
  check(with_etag + "*", 503);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::http
