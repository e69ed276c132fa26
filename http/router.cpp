#include "http/router.hpp"

#include <algorithm>
#include <array>
#include <boost/json.hpp>
#include <cstdint>
#include <expected>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "http/ascii.hpp"
#include "http/assets.hpp"
#include "http/described.hpp"
#include "http/json_text.hpp"
#include "http/message.hpp"
#include "http/openapi.hpp"
#include "http/status_text.hpp"

namespace hogwild::http {

namespace {

namespace json = boost::json;

// ── What is shown, in the form that the client likes ──

/// The media type that `call` asks for among `offered` (the default first): by ?format=, else by
/// Accept.
std::expected<std::string_view, Response> form_of(
    const Call& call, std::initializer_list<std::string_view> offered = {kJsonType, kTextType}) {
  if (const auto format = call.target.find("format")) {
    for (const auto type : offered) {
      const std::string_view word = type == kJsonType ? "json" : type == kTextType ? "text" : "csv";
      if (*format == word) return type;
    }
    return std::unexpected(
        bad_value("format", offered.size() == 2 ? "json or text" : "json, text or csv"));
  }
  const auto accept = find_field(call.request.headers, "Accept").value_or("*/*");
  return preferred_type(accept, {offered.begin(), offered.size()});
}

template <typename Value>
Answer show(const Call& call, const Value& value) {
  const auto form = form_of(call);
  if (!form) return form.error();
  return typed_response(200, *form, *form == kJsonType ? json_of(value) + '\n' : text_of(value));
}

/// What the Backend's function `kRead` gives.
template <auto kRead>
Answer get(const Call& call) {
  return show(call, (call.backend.*kRead)());
}

/// Whether the parameter `name`, which has no value, is there.
std::expected<bool, Response> flag(const Call& call, std::string_view name) {
  const auto value = call.target.find(name);
  if (!value || value->empty() || *value == "true" || *value == "1") return value.has_value();
  return std::unexpected(bad_value(name, "given without a value"));
}

/// The member `kChecks` of Health.
template <auto kChecks>
Answer get_health(const Call& call) {
  const auto verbose = flag(call, "verbose");
  if (!verbose) return verbose.error();
  const Health health = call.backend.health();
  const std::vector<HealthCheck>& checks = health.*kChecks;
  const bool is_healthy = std::ranges::all_of(checks, &HealthCheck::passes);
  auto response = typed_response(
      is_healthy ? 200 : 503, kTextType,
      is_healthy && !*verbose ? std::string("ok\n")
                              : health_text(std::string_view(call.target.path).substr(1), checks));
  // The page of another node may see that there is an answer, but not read it.
  set_field(response, "Cross-Origin-Resource-Policy", "cross-origin");
  return response;
}

Answer get_metrics(const Call& call) {
  Exposition out;
  call.backend.metrics(out);
  return typed_response(200, "text/plain; version=0.0.4; charset=utf-8", std::move(out).text());
}

Answer get_members(const Call& call) {
  MemberList list = call.backend.members();
  if (const auto word = call.target.find("state")) {
    if (std::ranges::find(kMemberStates, *word) == std::end(kMemberStates)) {
      return bad_value("state", "alive, suspect, dead or left");
    }
    std::erase_if(list.members, [&](const auto& member) { return name_of(member.state) != *word; });
  }
  return show(call, list);
}

Answer get_history(const Call& call) {
  const auto form = form_of(call, {kJsonType, kTextType, kCsvType});
  if (!form) return form.error();
  History history = call.backend.history();
  if (const auto text = call.target.find("since")) {
    const auto since = parse_whole<std::uint64_t>(*text, 0, UINT64_MAX);
    if (!since) return bad_value("since", "the updates of a row");
    std::erase_if(history.points, [&](const auto& point) { return point.updates <= *since; });
  }
  if (*form != kCsvType) return show(call, history);
  return typed_response(200, kCsvType, history_csv(history));
}

/// Type and name of the file of each ModelFormat.
constexpr std::pair<std::string_view, std::string_view> kModelFiles[] = {
    {kTextType, "model.liblinear"},
    {kCsvType, "weights.csv"},
    {"application/octet-stream", "model.bin"}};

template <ModelFormat kFormat>
Answer get_model(const Call& call) {
  static constexpr auto type = kModelFiles[static_cast<std::size_t>(kFormat)].first;
  static constexpr auto file = kModelFiles[static_cast<std::size_t>(kFormat)].second;
  const std::string state = call.backend.model_tag();
  const std::string tag = '"' + state + '-' + std::string(file) + '"';
  const auto known = find_field(call.request.headers, "If-None-Match");
  if (!state.empty() && known && names_tag(*known, tag)) {
    return tagged(typed_response(200, type, std::string()), tag, known);  // without an export
  }
  return [&backend = call.backend, tag](Reply reply) {
    backend.export_model(kFormat, [tag, reply = std::move(reply)](const ModelBytes& bytes) mutable {
      if (!bytes) return reply(refused(bytes.error()));
      Response response = tagged(typed_response(200, type, *bytes), tag, {});
      response.headers.emplace_back("Content-Disposition",
                                    "attachment; filename=\"" + std::string(file) + '"');
      reply(std::move(response));
    });
  };
}

Answer get_logs(const Call& call) {
  constexpr std::size_t kMostLines = 10'000;
  LogQuery query;
  if (const auto text = call.target.find("level")) {
    const auto level = parse_whole(*text, 0, 3);
    if (!level) return bad_value("level", "0, 1, 2 or 3");
    query.level = *level;
  }
  if (const auto text = call.target.find("limit")) {
    const auto limit = parse_whole<std::size_t>(*text, 1, kMostLines);
    if (!limit) return bad_value("limit", "a number from 1 to 10000");
    query.limit = *limit;
  }
  if (const auto text = call.target.find("since")) {
    query.since = parse_whole<std::uint64_t>(*text, 0, UINT64_MAX);
    if (!query.since) return bad_value("since", "the sequence number of a line");
  }
  return show(call, call.backend.logs(query));
}

Answer get_report_file(const Call& call) {
  const auto path = call.backend.report_file(call.argument);
  if (!path) return problem(404, "the run has no such file; /v1/report lists its files");
  const auto type = call.argument.ends_with(".json")   ? kJsonType
                    : call.argument.ends_with(".csv")  ? kCsvType
                    : call.argument.ends_with(".html") ? "text/html"
                                                       : kTextType;
  Response response = typed_response(200, type, *path);
  if (type == "text/html") {  // it brings its own style, and nothing else
    set_field(response, "Content-Security-Policy",
              "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'");
  }
  return response;
}

Answer get_events(const Call& call) {
  return EventStream{std::string(find_field(call.request.headers, "Last-Event-ID").value_or(""))};
}

Answer post_predict(const Call& call) {
  const auto probabilities = flag(call, "probabilities");
  if (!probabilities) return probabilities.error();
  PredictionQuery query{.with_probabilities = *probabilities};
  if (const auto from = call.target.find("from")) {
    if (*from != "csv" && *from != "text") return bad_value("from", "csv or text");
    query.from = *from == "csv" ? RowForm::kCsv : RowForm::kText;
  }
  return [&backend = call.backend, rows = call.request.body, query](Reply reply) mutable {
    backend.predict(std::move(rows), query, [reply = std::move(reply)](Predictions lines) mutable {
      if (!lines) return reply(refused(lines.error()));
      reply(typed_response(200, kTextType, std::move(*lines)));
    });
  };
}

// ── What changes something ──

Answer done(const Done& outcome, unsigned status, const json::value& body) {
  if (!outcome) return refused(outcome.error());
  return typed_response(status, kJsonType, json_text(body) + '\n');
}

Answer post_stop(const Call& call) {
  constexpr std::size_t kLongestReason = 200;
  const auto reason = call.target.find("reason").value_or("requested");
  if (reason.empty() || reason.size() > kLongestReason || std::ranges::any_of(reason, is_control) ||
      valid_utf8(reason) != reason) {
    return bad_value("reason", "a line of 1 to 200 bytes in UTF-8");
  }
  return done(call.backend.request_stop(reason), 202, {{"stopping", true}});
}

Answer post_leave(const Call& call) {
  return done(call.backend.request_leave(), 202, {{"leaving", true}});
}

Answer post_join(const Call& call) {
  const auto address = call.target.find("address").value_or("");
  const auto peer = parse_destination(address);
  if (!peer) return bad_value("address", "HOST:PORT, an IPv6 address in brackets");
  return done(call.backend.request_join(peer->host, peer->port), 202, {{"joining", address}});
}

Answer put_log_level(const Call& call) {
  const auto level = parse_whole(call.target.find("level").value_or(""), 0, 3);
  if (!level) return bad_value("level", "0, 1, 2 or 3");
  return done(call.backend.set_log_level(*level), 200, {{"level", *level}});
}

Answer delete_member(const Call& call) {
  return done(call.backend.remove_member(call.argument), 200, {{"removed", call.argument}});
}

// ── The paths ──

/// An embedded file, packed where the request takes that, or 304 where the request names it.
Response asset_response(const EmbeddedFile& asset, const Fields& headers) {
  const bool is_packed =
      accepts_coding(find_field(headers, "Accept-Encoding").value_or(""), "gzip");
  Response response =
      typed_response(200, asset.type, std::string(is_packed ? asset.packed : asset.plain));
  set_field(response, "Vary", "Accept, Accept-Encoding");
  if (is_packed) set_field(response, "Content-Encoding", "gzip");
  const std::string tag = '"' + std::string(asset.digest) + (is_packed ? "-gzip\"" : "\"");
  return tagged(std::move(response), tag, find_field(headers, "If-None-Match"));
}

Answer get_asset(const Call& call) {
  const auto* asset = find_asset(call.argument);
  if (asset == nullptr) return problem(404, "the page has no such part");
  return asset_response(*asset, call.request.headers);
}

Answer get_index(const Call& call);
Answer get_openapi(const Call& call);

constexpr std::size_t kPredictBytesMax = 1024 * 1024;

// clang-format off
constexpr Endpoint kEndpoints[] = {
    {"GET", "/", "this text; for a browser, a page", {}, get_index},
    {"GET", "/assets/{file}", "parts of the page", {}, get_asset},
    {"GET", "/livez", "200 while the process works; ?verbose",
     {"verbose"}, get_health<&Health::live>},
    {"GET", "/readyz", "200 while the node takes part; ?verbose",
     {"verbose"}, get_health<&Health::ready>},
    {"GET", "/startupz", "200 once it has started; ?verbose",
     {"verbose"}, get_health<&Health::startup>},
    {"GET", "/metrics", "for Prometheus", {}, get_metrics},
    {"GET", "/v1/status", "node, cluster, training, network; ?format=text",
     {"format"}, get<&Backend::status>},
    {"GET", "/v1/members", "?state=alive|suspect|dead|left", {"format", "state"}, get_members},
    {"GET", "/v1/training/history", "evaluations; ?format=csv&since=", {"format", "since"}, get_history},
    {"GET", "/v1/deltas", "delta traffic by peer", {"format"}, get<&Backend::deltas>},
    {"GET", "/v1/model", "digest, size and norm of the current model", {"format"}, get<&Backend::model_summary>},
    {"GET", "/v1/model.liblinear", "the model as LIBLINEAR writes it",
     {}, get_model<ModelFormat::kLiblinear>},
    {"GET", "/v1/model.csv", "id,weight", {}, get_model<ModelFormat::kCsv>},
    {"GET", "/v1/model.bin", "the model in binary", {}, get_model<ModelFormat::kBinary>},
    {"GET", "/v1/logs", "latest log lines; ?level=&limit=&since=",
     {"format", "level", "limit", "since"}, get_logs},
    {"GET", "/v1/events", "what happens, as Server-Sent Events", {}, get_events},
    {"GET", "/v1/report", "the files of the run and their links",
     {"format"}, get<&Backend::report>},
    {"GET", "/v1/report/{file}", "one of these files", {}, get_report_file},
    {"GET", "/v1/config", "all settings", {"format"}, get<&Backend::config>},
    {"GET", "/v1/openapi.json", "this API as an OpenAPI document", {}, get_openapi},
    {"POST", "/v1/predict", "svmlight lines in, \"label score\" out; ?from=csv|text, ?probabilities",
     {"from", "probabilities"}, post_predict,
     true, kPredictBytesMax},
    {"POST", "/v1/stop", "end the run; ?reason=", {"reason"}, post_stop, false},
    {"POST", "/v1/leave", "leave the cluster and exit", {}, post_leave, false},
    {"POST", "/v1/join", "?address=HOST:PORT", {"address"}, post_join, false},
    {"PUT", "/v1/log-level", "?level=0|1|2|3", {"level"}, put_log_level, false},
    {"DELETE", "/v1/members/{id}", "forget a member that is dead or has left",
     {}, delete_member, false},
};
// clang-format on

constexpr std::string_view kHtmlType = "text/html";
/// What the page may load: itself, and nothing of any other site.
/// The page looks whether other nodes answer, before it goes on with one of them.
constexpr std::string_view kPagePolicy =
    "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self' http: https:; "
    "img-src 'self' data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

Answer get_index(const Call& call) {
  constexpr std::array kForms = {kTextType, kHtmlType};
  const auto accept = find_field(call.request.headers, "Accept").value_or("*/*");
  if (const auto* page = find_asset("index.html");
      page != nullptr && preferred_type(accept, kForms) == kHtmlType) {
    Response response = asset_response(*page, call.request.headers);
    set_field(response, "Content-Security-Policy", std::string(kPagePolicy));
    return response;
  }
  std::string text = text_of(call.backend.status()) + '\n';
  for (const auto& endpoint : kEndpoints) {
    std::string method(endpoint.method);
    method.resize(8, ' ');
    std::string pattern(endpoint.pattern);
    pattern.resize(std::max<std::size_t>(24, pattern.size() + 2), ' ');
    text += method + pattern + std::string(endpoint.about) + '\n';
  }
  Response response = typed_response(200, kTextType, std::move(text));
  set_field(response, "Vary", "Accept, Accept-Encoding");
  return response;
}

Answer get_openapi(const Call& call) {
  static const std::string kDocument = openapi_document(kEndpoints);
  static const std::string kTag = '"' + std::to_string(std::hash<std::string>()(kDocument)) + '"';
  return tagged(typed_response(200, kJsonType, kDocument), kTag,
                find_field(call.request.headers, "If-None-Match"));
}

/// The text in `path` for the placeholder of `pattern` ("" without one), or nothing if the path
/// does not match.
std::optional<std::string_view> fit(std::string_view pattern, std::string_view path) {
  const auto brace = pattern.find('{');
  if (brace == std::string_view::npos) {
    return path == pattern ? std::optional<std::string_view>("") : std::nullopt;
  }
  if (!path.starts_with(pattern.substr(0, brace))) return std::nullopt;
  const auto argument = path.substr(brace);
  if (argument.empty() || argument.find('/') != std::string_view::npos) return std::nullopt;
  return argument;
}

/// The host that the request names (empty in HTTP/1.0), or 400 or 421 if it is not this node.
std::expected<std::string, Response> effective_host(const Request& request, const Target& target,
                                                    const Access& access) {
  for (const std::string_view single : {"Host", "Origin", "Authorization"}) {
    if (count_fields(request.headers, single) > 1) {
      return std::unexpected(problem(400, "the field " + std::string(single) + " appears twice"));
    }
  }
  const auto field = find_field(request.headers, "Host");
  if (!field && request.minor_version > 0) {
    return std::unexpected(problem(400, "the field Host is missing"));
  }
  if (!field && !target.authority) return std::string();
  std::string host(target.authority ? std::string_view(*target.authority) : *field);
  if (!is_own_host(host, access)) {
    return std::unexpected(
        problem(421, "this node is not called " + printable(host) + "; --http-host adds a name"));
  }
  return host;
}

/// 400 where a query parameter is not one of `endpoint`'s, or appears twice.
std::optional<Response> check_query(const Target& target, const Endpoint& endpoint) {
  for (const auto& [name, value] : target.query) {
    if (!endpoint.takes(name)) {
      return problem(400, "unknown query parameter '" + printable(name) + "'");
    }
    const auto times =
        std::ranges::count(target.query, name, [](const auto& each) { return each.first; });
    if (times > 1) return bad_value(name, "given once");
  }
  return std::nullopt;
}

/// A change may have its parameters as a JSON object in the body. Adds them to those of the query,
/// or returns 400.
std::optional<Response> add_body(std::string_view text, const Endpoint& endpoint, Target& target) {
  if (endpoint.is_open || trimmed(text).empty()) return std::nullopt;
  const json::value body = parse_json(text);
  if (!body.is_object()) return problem(400, "the body must be empty or a JSON object");
  for (const auto& [name, value] : body.get_object()) {
    if (!endpoint.takes(name))
      return problem(400, "unknown member in the body: " + printable(name));
    if (!value.is_string() && !value.is_number()) return bad_value(name, "a string or a number");
    if (target.find(name)) return bad_value(name, "given once");
    target.query.emplace_back(
        name, value.is_string() ? std::string(value.get_string()) : json_text(value));
  }
  return std::nullopt;
}

Answer answer_with(const Endpoint& endpoint, Call call, std::string_view host,
                   const Access& access) {
  if (!endpoint.is_open) {
    if (auto allowed = check_mutation(call.request, host, access); !allowed) return allowed.error();
  }
  const auto coding = find_field(call.request.headers, "Content-Encoding").value_or("identity");
  if (!call.request.body.empty() && !ascii_iequal(coding, "identity")) {
    return problem(415, "send the body without a Content-Encoding",
                   {{"Accept-Encoding", "identity"}});
  }
  if (auto wrong = check_query(call.target, endpoint)) return std::move(*wrong);
  if (auto wrong = add_body(call.request.body, endpoint, call.target)) return std::move(*wrong);
  return endpoint.handle(call);
}

}  // namespace

Routed route(const Request& request, const Access& access, Backend& backend) {
  const auto target = parse_target(request.target);
  if (!target) return {"other", problem(400, "the target must be a correctly encoded path")};
  const auto host = effective_host(request, *target, access);
  if (!host) return {"other", host.error()};

  const std::string_view asked = request.method;
  const std::string_view method = asked == "HEAD" ? "GET" : asked;
  std::string allowed;
  std::string_view pattern = "other";
  for (const auto& endpoint : kEndpoints) {
    const auto argument = fit(endpoint.pattern, target->path);
    if (!argument) continue;
    pattern = endpoint.pattern;
    if (endpoint.method == method) {
      const Call call{request, *target, *argument, backend};
      return {std::string(pattern), answer_with(endpoint, call, *host, access)};
    }
    allowed += allowed.empty() ? "" : ", ";
    allowed += endpoint.method == "GET" ? "GET, HEAD" : endpoint.method;
  }
  if (allowed.empty()) return {"other", problem(404, "there is no such path; / lists them")};
  return {std::string(pattern), problem(405, "this path allows " + allowed, {{"Allow", allowed}})};
}

std::size_t body_bytes_max(std::string_view method, std::string_view target) {
  const auto parsed = parse_target(target);
  for (const auto& endpoint : kEndpoints) {
    if (parsed && endpoint.method == method && fit(endpoint.pattern, parsed->path)) {
      return endpoint.body_bytes_max;
    }
  }
  return Endpoint{}.body_bytes_max;
}

}  // namespace hogwild::http
