#include "http/router.hpp"

#include <fmt/format.h>
#include <openssl/crypto.h>

#include <algorithm>
#include <boost/json.hpp>
#include <cstdint>
#include <optional>
#include <utility>

#include "http/json.hpp"
#include "http/status_text.hpp"
#include "http/url.hpp"

namespace hogwild::http {

/// A request that is allowed, and has only parameters of its route.
struct Call {
  const Request& request;
  RequestTarget target;
  std::string_view argument;  ///< The text for the pattern's {placeholder}.
  Backend& backend;

  /// The parameter `name` as a whole number, or `missing` without it. Nothing if it is invalid.
  template <typename Number>
  [[nodiscard]] std::optional<Number> whole(std::string_view name, Number least, Number most,
                                            Number missing) const {
    const auto text = target.find(name);
    return text ? parse_whole(*text, least, most) : missing;
  }
  /// Whether the parameter `name`, which needs no value, is there. Nothing if it is invalid.
  [[nodiscard]] std::optional<bool> flag(std::string_view name) const {
    const auto value = target.find(name);
    if (!value || value->empty() || *value == "true" || *value == "1") return value.has_value();
    return std::nullopt;
  }
};

namespace {

namespace json = boost::json;

Response bad_value(std::string_view name, std::string_view right) {
  return problem(400, fmt::format("the parameter '{}' must be {}", name, right));
}

Response to_response(const Problem& refusal) { return problem(refusal.status, refusal.detail); }

// ── Reading ──

/// `value` as JSON or text: as ?format= asks for, else as Accept does.
template <typename Value>
Answer show(const Call& call, const Value& value) {
  constexpr bool kHasCsv = std::same_as<Value, History>;
  const auto format = call.target.find("format");
  const std::string_view accept = call.request["Accept"];
  const auto type = kHasCsv ? preferred_type(accept, {kJsonType, kTextType, kCsvType})
                            : preferred_type(accept, {kJsonType, kTextType});
  const auto wants = [&](std::string_view word, std::string_view form) {
    return format ? *format == word : type == form;
  };
  if (wants("json", kJsonType)) return Response(200, kJsonType, json_of(value) + '\n');
  if (wants("text", kTextType)) return Response(200, kTextType, text_of(value));
  if constexpr (kHasCsv) {
    if (wants("csv", kCsvType)) return Response(200, kCsvType, history_csv(value));
  }
  return bad_value("format", kHasCsv ? "json, text or csv" : "json or text");
}

/// Shows the result of the Backend's function `kRead`.
template <auto kRead>
Answer get(const Call& call) {
  return show(call, (call.backend.*kRead)());
}

/// Lists the member `kChecks` of Health, as the components of Kubernetes do.
template <auto kChecks>
Answer get_health(const Call& call) {
  const auto is_verbose = call.flag("verbose");
  if (!is_verbose) return bad_value("verbose", "given without a value");
  const Health health = call.backend.health();
  std::string text;
  bool passes = true;
  for (const auto& [name, failure] : health.*kChecks) {
    passes &= failure.empty();
    text += failure.empty() ? fmt::format("[+]{} ok\n", name)
                            : fmt::format("[-]{} failed: {}\n", name, failure);
  }
  text += call.target.path.substr(1) + (passes ? " check passed\n" : " check failed\n");
  if (passes && !*is_verbose) text = "ok\n";
  // The page of another node may see that there is an answer, but not read it.
  return Response(passes ? 200 : 503, kTextType, text)
      .with("Cross-Origin-Resource-Policy", "cross-origin");
}

Answer get_metrics(const Call& call) {
  Exposition out;
  call.backend.metrics(out);
  return Response(200, "text/plain; version=0.0.4; charset=utf-8", std::move(out).text());
}

Answer get_members(const Call& call) {
  MemberList list = call.backend.members();
  if (const auto word = call.target.find("state")) {
    if (std::ranges::count(kMemberStates, *word) == 0) {
      return bad_value("state", "alive, suspect, dead or left");
    }
    std::erase_if(list.members, [&](const auto& member) { return name_of(member.state) != *word; });
  }
  return show(call, list);
}

Answer get_history(const Call& call) {
  const auto since = call.whole<std::uint64_t>("since", 0, UINT64_MAX, 0);
  if (!since) return bad_value("since", "the updates of a row");
  History history = call.backend.history();
  if (call.target.find("since")) {
    std::erase_if(history.points, [&](const auto& point) { return point.updates <= *since; });
  }
  return show(call, history);
}

template <ModelFormat kFormat>
Answer get_model(const Call& call) {
  constexpr const char* kFiles[] = {"model.liblinear", "weights.csv", "model.bin"};
  const std::string file = kFiles[std::to_underlying(kFormat)];
  const std::string state = call.backend.model_tag();
  const std::string tag = fmt::format("\"{}-{}\"", state, file);
  Response head = tagged({200, type_of_file(file), {}}, tag,
                         state.empty() ? "" : call.request["If-None-Match"]);
  if (head.result_int() == 304) return head;
  head.set("Content-Disposition", "attachment; filename=\"" + file + '"');
  return [&backend = call.backend, head](Reply reply) {
    backend.export_model(
        kFormat, [response = head, reply = std::move(reply)](const ModelBytes& bytes) mutable {
          if (bytes) response.body = *bytes;
          reply(bytes ? std::move(response) : to_response(bytes.error()));
        });
  };
}

Answer get_logs(const Call& call) {
  const LogQuery usual;
  const auto level = call.whole("level", 0, 3, usual.level);
  if (!level) return bad_value("level", "0, 1, 2 or 3");
  const auto limit = call.whole<std::size_t>("limit", 1, 10'000, usual.limit);
  if (!limit) return bad_value("limit", "a number from 1 to 10000");
  const auto since = call.whole<std::uint64_t>("since", 0, UINT64_MAX, usual.since);
  if (!since) return bad_value("since", "the sequence number of a line");
  return show(call, call.backend.logs({*level, *limit, *since}));
}

Answer get_report_file(const Call& call) {
  // The name comes from the network. It becomes part of a path only if the report lists it.
  const ReportStatus report = call.backend.report();
  if (std::ranges::count(report.files, call.argument, &ReportFile::name) == 0) {
    return problem(404, "the run has no such file; /v1/report lists its files");
  }
  const std::string_view type = type_of_file(call.argument);
  Response response(200, type, std::filesystem::path(report.directory.value()) / call.argument);
  if (type != kHtmlType) return response;
  return std::move(response).with(
      "Content-Security-Policy",
      "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'");
}

Answer get_events(const Call&) { return EventStream{}; }

Answer post_predict(const Call& call) {
  const auto probabilities = call.flag("probabilities");
  if (!probabilities) return bad_value("probabilities", "given without a value");
  PredictionQuery query{.rows = call.request.body(), .with_probabilities = *probabilities};
  if (const auto from = call.target.find("from")) {
    if (*from != "csv" && *from != "text") return bad_value("from", "csv or text");
    query.from = *from == "csv" ? RowForm::kCsv : RowForm::kText;
  }
  return [&backend = call.backend, query = std::move(query)](Reply reply) mutable {
    backend.predict(std::move(query), [reply = std::move(reply)](Predictions lines) mutable {
      reply(lines ? Response(200, kTextType, std::move(*lines)) : to_response(lines.error()));
    });
  };
}

Response asset_response(const Request& request, std::string_view name) {
  const auto asset = std::ranges::find(embedded_files(), name, &EmbeddedFile::name);
  if (asset == embedded_files().end()) return problem(404, "the page has no such part");
  const bool is_packed = accepts_gzip(request["Accept-Encoding"]);
  Response response(200, asset->type, std::string(is_packed ? asset->packed : asset->plain));
  response.set("Vary", "Accept, Accept-Encoding");
  if (is_packed) response.set("Content-Encoding", "gzip");
  const auto tag = fmt::format("\"{}{}\"", asset->digest, is_packed ? "-gzip" : "");
  return tagged(std::move(response), tag, request["If-None-Match"]);
}

Answer get_asset(const Call& call) { return asset_response(call.request, call.argument); }

// ── Changes ──

Answer done(const Done& outcome, unsigned status, const json::value& body) {
  if (!outcome) return to_response(outcome.error());
  return Response(status, kJsonType, json_text(body) + '\n');
}

Answer post_stop(const Call& call) {
  const auto reason = call.target.find("reason").value_or("requested");
  if (!is_stop_reason(reason)) return bad_value("reason", "a line of 1 to 200 bytes in UTF-8");
  return done(call.backend.request_stop(reason), 202, {{"stopping", true}});
}

Answer post_leave(const Call& call) {
  return done(call.backend.request_leave(), 202, {{"leaving", true}});
}

Answer post_join(const Call& call) {
  const auto address = call.target.find("address").value_or("");
  const auto peer = parse_destination(address);
  if (!peer) return bad_value("address", "HOST:PORT, an IPv6 address in brackets");
  return done(call.backend.request_join(*peer), 202, {{"joining", address}});
}

Answer put_log_level(const Call& call) {
  const auto level = parse_whole(call.target.find("level").value_or(""), 0, 3);
  if (!level) return bad_value("level", "0, 1, 2 or 3");
  return done(call.backend.set_log_level(*level), 200, {{"level", *level}});
}

Answer delete_member(const Call& call) {
  return done(call.backend.remove_member(call.argument), 200, {{"removed", call.argument}});
}

// ── The routes ──

Answer get_index(const Call& call);
Answer get_openapi(const Call& call);

// clang-format off
constexpr Route kRoutes[] = {
    {"GET", "/", "this text; for a browser, a page", {}, get_index, "text/*"},
    {"GET", "/assets/{file}", "parts of the page", {}, get_asset, "*/*"},
    {"GET", "/livez", "200 while the process works; ?verbose",
     {"verbose"}, get_health<&Health::live>, "text/plain"},
    {"GET", "/readyz", "200 while the node takes part; ?verbose",
     {"verbose"}, get_health<&Health::ready>, "text/plain"},
    {"GET", "/startupz", "200 once it has started; ?verbose",
     {"verbose"}, get_health<&Health::startup>, "text/plain"},
    {"GET", "/metrics", "for Prometheus", {}, get_metrics, "text/plain"},
    {"GET", "/v1/status", "node, cluster, training, network; ?format=text",
     {"format"}, get<&Backend::status>, "Status"},
    {"GET", "/v1/members", "?state=alive|suspect|dead|left",
     {"format", "state"}, get_members, "Members"},
    {"GET", "/v1/training/history", "evaluations; ?format=csv&since=",
     {"format", "since"}, get_history, "History"},
    {"GET", "/v1/deltas", "delta traffic by peer", {"format"}, get<&Backend::deltas>, "Deltas"},
    {"GET", "/v1/model", "digest, size and norm of the current model",
     {"format"}, get<&Backend::model_summary>, "Model"},
    {"GET", "/v1/model.liblinear", "the model as LIBLINEAR writes it",
     {}, get_model<ModelFormat::kLiblinear>, "text/plain"},
    {"GET", "/v1/model.csv", "id,weight", {}, get_model<ModelFormat::kCsv>, "text/csv"},
    {"GET", "/v1/model.bin", "the model in binary",
     {}, get_model<ModelFormat::kBinary>, kBinaryType},
    {"GET", "/v1/logs", "latest log lines; ?level=&limit=&since=",
     {"format", "level", "limit", "since"}, get_logs, "Logs"},
    {"GET", "/v1/events", "what happens, as Server-Sent Events",
     {}, get_events, "text/event-stream"},
    {"GET", "/v1/report", "the files of the run and their links",
     {"format"}, get<&Backend::report>, "Report"},
    {"GET", "/v1/report/{file}", "one of these files", {}, get_report_file, "*/*"},
    {"GET", "/v1/config", "all settings", {"format"}, get<&Backend::config>, "Config"},
    {"GET", "/v1/openapi.json", "this API as an OpenAPI document", {}, get_openapi, kJsonType},
    {"POST", "/v1/predict", "svmlight lines in, \"label score\" out; ?from=csv|text, ?probabilities",
     {"from", "probabilities"}, post_predict, "text/plain"},
    {"POST", "/v1/stop", "end the run; ?reason=", {"reason"}, post_stop},
    {"POST", "/v1/leave", "leave the cluster and exit", {}, post_leave},
    {"POST", "/v1/join", "?address=HOST:PORT", {"address"}, post_join},
    {"PUT", "/v1/log-level", "?level=0|1|2|3", {"level"}, put_log_level},
    {"DELETE", "/v1/members/{id}", "declare that a suspect or dead member has left", {}, delete_member},
};
// clang-format on

Answer get_index(const Call& call) {
  // The page loads nothing from other sites. It connects to other nodes to see if they answer.
  constexpr std::string_view kPolicy =
      "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self' http: https:; "
      "img-src 'self' data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";
  if (preferred_type(call.request["Accept"], {kTextType, kHtmlType}) == kHtmlType) {
    return asset_response(call.request, "index.html").with("Content-Security-Policy", kPolicy);
  }
  std::string text = text_of(call.backend.status()) + '\n';
  for (const Route& each : kRoutes) {
    text += fmt::format("{:8}{:22}  {}\n", each.method, each.pattern, each.about);
  }
  return Response(200, kTextType, text).with("Vary", "Accept, Accept-Encoding");
}

Answer get_openapi(const Call& call) {
  static const std::string kDocument = openapi_document(kRoutes);
  static const std::string kTag = fmt::format("\"{}\"", std::hash<std::string>()(kDocument));
  return tagged({200, kJsonType, kDocument}, kTag, call.request["If-None-Match"]);
}

/// The text in `path` for the placeholder of `pattern`, "" without one. Nothing if they differ.
std::optional<std::string_view> fit(std::string_view pattern, std::string_view path) {
  const auto fixed = pattern.substr(0, pattern.find('{'));
  if (!path.starts_with(fixed)) return std::nullopt;
  const auto argument = path.substr(fixed.size());
  if (argument.empty() != (fixed == pattern) || argument.contains('/')) return std::nullopt;
  return argument;
}

// ── Checks. Each one returns the error answer, or nothing. ──

/// Refuses other names than this node's. A foreign site could point its name at this node, and its
/// pages could then read the answers (DNS rebinding).
std::optional<Response> check_host(const Request& request, std::optional<std::string_view> host,
                                   const Access& access) {
  for (const std::string single : {"Host", "Origin", "Authorization"}) {
    if (request.count(single) > 1) return problem(400, "the field " + single + " appears twice");
  }
  if (request.count("Host") == 0 && request.version() > 10) {
    return problem(400, "the field Host is missing");
  }
  if (!host) return std::nullopt;
  if (auto named = parse_host_port(*host, 0)) {
    if (named->host.ends_with('.')) named->host.pop_back();  // the root of DNS
    const auto is_named = [&](std::string_view own) { return ascii_iequal(own, named->host); };
    if (named->is_address() || is_named("localhost")) return std::nullopt;
    if (std::ranges::any_of(access.hosts, is_named)) return std::nullopt;
  }
  return problem(421, "this node is not called " + printable(*host) + "; --http-host adds a name");
}

/// A change needs the token, even from this machine: a proxy here forwards requests of strangers.
std::optional<Response> check_change(const Request& request, std::string_view host,
                                     const Access& access) {
  const UrlParts origin(request["Origin"]);
  const bool is_same_origin =
      !origin.scheme.empty() && ascii_iequal(origin.authority, host) && origin.rest.empty();
  if (request.count("Origin") > 0 && !is_same_origin) {
    return problem(403, "the Origin is another site's");
  }
  if (!access.token) {
    return problem(
        403,
        "this node has no token, so it accepts no changes; start it with --http-token-file FILE");
  }
  std::string_view given = request["Authorization"];
  const bool is_bearer = ascii_iequal(take_until(given, ' '), "bearer");
  given = trimmed(given);
  // In constant time, so that the time of an answer reveals no part of the token.
  if (is_bearer && given.size() == access.token->size() &&
      CRYPTO_memcmp(given.data(), access.token->data(), given.size()) == 0) {
    return std::nullopt;
  }
  return problem(401, is_bearer ? "the bearer token is wrong"
                                : "this request needs the header Authorization: Bearer TOKEN")
      .with("WWW-Authenticate", "Bearer realm=\"hogwild\"");
}

/// Also adds the parameters in the JSON body of a change to those of the query.
std::optional<Response> check_parameters(const Route& found, Call& call) {
  const std::string& text = call.request.body();
  const std::string_view coding = call.request["Content-Encoding"];
  if (!text.empty() && !coding.empty() && !ascii_iequal(coding, "identity")) {
    return problem(415, "send the body without a Content-Encoding")
        .with("Accept-Encoding", "identity");
  }
  const auto is_known = [&](std::string_view name) {
    return !name.empty() && std::ranges::count(found.parameters, name) > 0;
  };
  auto& query = call.target.query;
  for (const auto& [name, value] : query) {
    if (!is_known(name)) return problem(400, "unknown query parameter '" + printable(name) + "'");
    if (std::ranges::count(query, name, [](const auto& each) { return each.first; }) > 1) {
      return bad_value(name, "given once");
    }
  }
  if (!found.is_change() || trimmed(text).empty()) return std::nullopt;
  const json::value body = parse_json(text);
  if (!body.is_object()) return problem(400, "the body must be empty or a JSON object");
  for (const auto& [name, value] : body.get_object()) {
    if (!is_known(name)) return problem(400, "unknown member in the body: " + printable(name));
    if (!value.is_string() && !value.is_number()) return bad_value(name, "a string or a number");
    if (call.target.find(name)) return bad_value(name, "given once");
    query.emplace_back(name,
                       value.is_string() ? std::string(value.get_string()) : json_text(value));
  }
  return std::nullopt;
}

}  // namespace

Routed route(const Request& request, const Access& access, Backend& backend) {
  const auto target = parse_target(request.target());
  if (!target) return {"other", problem(400, "the target must be a correctly encoded path")};
  std::optional<std::string_view> host = target->authority;  // RFC 9112, 3.2.2
  if (!host && request.count("Host") > 0) host = request["Host"];
  if (auto wrong = check_host(request, host, access)) return {"other", std::move(*wrong)};

  // Each path has one method.
  const auto found = std::ranges::find_if(
      kRoutes, [&](const Route& each) { return fit(each.pattern, target->path).has_value(); });
  if (found == std::end(kRoutes)) {
    return {"other", problem(404, "there is no such path; / lists them")};
  }
  const std::string_view method = request.method_string();
  if (found->method != (method == "HEAD" ? "GET" : method)) {
    const std::string allowed(found->method == "GET" ? "GET, HEAD" : found->method);
    return {found->pattern, problem(405, "this path allows " + allowed).with("Allow", allowed)};
  }
  Call call{request, *target, *fit(found->pattern, target->path), backend};
  auto wrong = found->is_change() ? check_change(request, host.value_or(""), access) : std::nullopt;
  if (!wrong) wrong = check_parameters(*found, call);
  return {found->pattern, wrong ? std::move(*wrong) : found->handle(call)};
}

}  // namespace hogwild::http
