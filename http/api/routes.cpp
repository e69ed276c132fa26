#include "http/api/routes.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <boost/json.hpp>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "http/api/access.hpp"
#include "http/api/row_format.hpp"
#include "http/api/server_index.hpp"
#include "http/api/text_views.hpp"
#include "http/url.hpp"
#include "http/util/json.hpp"

namespace hogwild::http {

/// The input of a route handler: a request that has passed the authorization and parameter checks.
struct ApiCall {
  const Request& request;
  RequestTarget target;
  std::string_view argument;  ///< The path segment that matched the pattern's {placeholder}.
  PredictionBackend& backend;
  const AccessPolicy& access;
  Credential credential = Credential::kNone;
  ClientIdentity client = ClientIdentity::kStranger;
  Audience audience = Audience::kPublic;

  /// Returns the node. REQUIRES: the route is not shared with `hogwild serve`.
  [[nodiscard]] Backend& node() const { return *backend.as_node(); }
  /// Returns the integer parameter `name`, or `default_value` if it is absent. Returns std::nullopt
  /// if it is malformed or outside [min, max].
  template <typename Number>
  [[nodiscard]] std::optional<Number> get_integer(std::string_view name, Number min, Number max,
                                                  Number default_value) const {
    const auto text = target.find(name);
    return text ? parse_integer(*text, min, max) : default_value;
  }
  /// Returns true if the flag `name` is present, either without a value or with "true" or "1".
  /// Returns false if it is absent, and std::nullopt if it has any other value.
  [[nodiscard]] std::optional<bool> get_flag(std::string_view name) const {
    const auto value = target.find(name);
    if (!value) return false;
    if (value->empty() || *value == "true" || *value == "1") return true;
    return std::nullopt;
  }
};

namespace {

namespace json = boost::json;

Response make_parameter_error(std::string_view name, std::string_view requirement) {
  return make_error_response(400, fmt::format("the parameter '{}' must be {}", name, requirement));
}

Response to_response(const ApiError& error) {
  return make_error_response(error.status, error.detail);
}

constexpr std::string_view kNoModelMessage =
    "there is no model yet: the run has not begun; to serve a saved model, use hogwild serve";

// ── Read-only handlers ──

/// Renders `value` as JSON, text or CSV. The `format` parameter takes priority over Accept.
template <typename Value>
HandlerResult render(const ApiCall& call, const Value& value) {
  constexpr bool kHasCsv = std::same_as<Value, History>;
  const auto format = call.target.find("format");
  const std::string_view accept = call.request["Accept"];
  const auto accepted_type = kHasCsv
                                 ? negotiate_content_type(accept, {kJsonType, kTextType, kCsvType})
                                 : negotiate_content_type(accept, {kJsonType, kTextType});

  const auto wants = [&](std::string_view name, std::string_view media_type) {
    return format ? *format == name : accepted_type == media_type;
  };
  const auto respond = [](std::string_view media_type, std::string body) -> Response {
    return Response(200, media_type, std::move(body)).with_header("Vary", "Accept");
  };

  if (wants("json", kJsonType)) return respond(kJsonType, format_json(value) + '\n');
  if (wants("text", kTextType)) return respond(kTextType, format_text(value));
  if constexpr (kHasCsv) {
    if (wants("csv", kCsvType)) return respond(kCsvType, format_history_csv(value));
  }
  return make_parameter_error("format", kHasCsv ? "json, text or csv" : "json or text");
}

/// Responds with the value that the Backend method `kRead` returns.
template <auto kRead>
HandlerResult get(const ApiCall& call) {
  return render(call, (call.node().*kRead)());
}

HandlerResult get_status(const ApiCall& call) {
  return render(call, call.node().status(call.audience));
}

HandlerResult get_report(const ApiCall& call) {
  return render(call, call.node().report(call.audience));
}

/// Returns why the token has not made the client of `call` trusted.
std::string name_token_problem(const ApiCall& call) {
  if (!call.access.token) return "not_configured";
  return call.credential == Credential::kWrongToken ? "wrong" : "missing";
}

/// Describes the current model, as far as the client may see it.
ModelSummary describe_model_for_client(const ApiCall& call) {
  ModelSummary model = call.backend.model_summary();
  if (call.audience == Audience::kTrusted) return model;

  model.redacted = true;
  model.token_problem = name_token_problem(call);
  for (InputColumn& column : model.columns) {
    column = {.name = column.name, .kind = column.kind, .mean = std::nullopt};
  }
  return model;
}

HandlerResult get_model_summary(const ApiCall& call) {
  return render(call, describe_model_for_client(call));
}

/// Responds with the checks in the Health member `kChecks`, in the format that Kubernetes uses.
template <auto kChecks>
HandlerResult get_health(const ApiCall& call) {
  const std::optional<bool> is_verbose = call.get_flag("verbose");  // Empty for an invalid value.
  if (!is_verbose.has_value()) return make_parameter_error("verbose", "given without a value");

  const Health health = call.backend.health();
  std::string text;
  bool is_healthy = true;
  for (const auto& [name, failure] : health.*kChecks) {
    is_healthy &= failure.empty();
    text += failure.empty() ? fmt::format("[+]{} ok\n", name)
                            : fmt::format("[-]{} failed: {}\n", name, failure);
  }

  text += call.target.path.substr(1) + (is_healthy ? " check passed\n" : " check failed\n");
  if (is_healthy && !*is_verbose) text = "ok\n";

  // The web page of another node probes this path to find a node to fail over to. The header
  // lets that request succeed, but does not let the page read the body.
  return Response(is_healthy ? 200 : 503, kTextType, text)
      .with_header("Cross-Origin-Resource-Policy", "cross-origin");
}

HandlerResult get_metrics(const ApiCall& call) {
  MetricsWriter out;
  call.backend.metrics(out);
  return Response(200, "text/plain; version=0.0.4; charset=utf-8", std::move(out).text());
}

/// Responds with all members, or only with the members in the state that ?state= names.
HandlerResult get_members(const ApiCall& call) {
  MemberList list = call.node().members();
  if (const auto state = call.target.find("state")) {
    if (std::ranges::count(kMemberStates, *state) == 0) {
      return make_parameter_error("state", "alive, suspect, dead or left");
    }
    std::erase_if(list.members,
                  [&](const auto& member) { return enum_name(member.state) != *state; });
  }
  return render(call, list);
}

/// Responds with the evaluations of the run. ?since=N selects those after more than N updates.
HandlerResult get_history(const ApiCall& call) {
  const auto since = call.get_integer<std::uint64_t>("since", 0, UINT64_MAX, 0);
  if (!since) {
    return make_parameter_error("since", "a number of updates, as in a row of the history");
  }

  History history = call.node().history();
  if (call.target.find("since")) {
    std::erase_if(history.points, [&](const auto& point) { return point.updates <= *since; });
  }
  return render(call, history);
}

HandlerResult get_timeline(const ApiCall& call) {
  return Response(200, kJsonType, format_json(call.node().timeline()) + '\n');
}

/// Returns a deferred response that exports the model, and sends it with the headers of `head`.
DeferredResponse defer_model_export(PredictionBackend& backend, ModelFormat format, Response head) {
  return [&backend, format, head = std::move(head)](ResponseCallback respond) {
    auto on_exported = [response = head,
                        respond = std::move(respond)](const ExportResult& bytes) mutable {
      if (bytes) {
        response.body = *bytes;
        respond(std::move(response));
      } else {
        respond(to_response(bytes.error()));
      }
    };
    backend.export_model(format, std::move(on_exported));
  };
}

/// Responds with the current model as a file in `kFormat`.
template <ModelFormat kFormat>
HandlerResult get_model(const ApiCall& call) {
  const std::string model_tag = call.backend.model_tag();
  if (model_tag.empty()) return make_error_response(503, kNoModelMessage);

  constexpr const char* kFileByFormat[] = {"model.liblinear", "weights.csv", "model.bin"};
  const std::string file = kFileByFormat[std::to_underlying(kFormat)];
  // The training state can reveal training rows, so only a client with the token receives it.
  const bool with_state = kFormat == ModelFormat::kBinary && call.credential == Credential::kToken;

  // Skip the export if the client already has this version (304 Not Modified).
  const std::string etag = fmt::format("\"{}-{}{}\"", model_tag, file, with_state ? "-state" : "");
  Response head = apply_etag(Response(200, guess_content_type(file), /*content=*/{}), etag,
                             call.request["If-None-Match"]);
  if (head.result_int() == 304) return head;

  head.set("Content-Disposition", "attachment; filename=\"" + file + '"');
  const ModelFormat format = with_state ? ModelFormat::kBinaryWithState : kFormat;
  return defer_model_export(call.backend, format, std::move(head));
}

HandlerResult get_logs(const ApiCall& call) {
  const LogQuery defaults;
  const auto level = parse_integer(call.target.find("level").value_or(""), 0, 3);
  if (!level && call.target.find("level")) return make_parameter_error("level", "0, 1, 2 or 3");
  const auto limit = call.get_integer<std::size_t>("limit", 1, 10'000, defaults.limit);
  if (!limit) return make_parameter_error("limit", "a number from 1 to 10000");
  const auto since = call.get_integer<std::uint64_t>("since", 0, UINT64_MAX, defaults.since);
  if (!since) return make_parameter_error("since", "the sequence number of a line");

  return render(call, call.node().logs({.level = level, .limit = *limit, .since = *since}));
}

/// Responds with one of the run's output files.
HandlerResult get_report_file(const ApiCall& call) {
  // The file name is untrusted. To prevent path traversal, serve only files that the report lists.
  const ReportStatus report = call.node().report(call.audience);
  if (std::ranges::count(report.files, call.argument, &ReportFile::name) == 0) {
    return make_error_response(404, "the run has no such file; /v1/report lists its files");
  }

  const bool is_public_file =
      call.argument.ends_with("_stats.csv") || call.argument.ends_with("_logs.txt");
  if (!is_public_file && call.audience != Audience::kTrusted) {
    return refuse_row_values(call.credential, call.client, call.access);
  }

  // The model on disk may hold the training state. Without the token, export a model that has none.
  if (call.argument == "model.bin" && call.credential != Credential::kToken) {
    return get_model<ModelFormat::kBinary>(call);
  }

  const std::string_view type = guess_content_type(call.argument);
  Response response(200, type, std::filesystem::path(report.directory.value()) / call.argument);
  if (type != kHtmlType) return response;

  // The HTML report is a single file, so it needs inline scripts, styles and images.
  return std::move(response).with_header(
      "Content-Security-Policy",
      "default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'; img-src data:; "
      "frame-ancestors 'none'");
}

HandlerResult get_events(const ApiCall& call) { return EventStream{call.audience}; }

/// Returns the media type of the predictions for rows that were sent in `format`.
std::string_view select_prediction_media_type(RowFormat format) {
  if (format == RowFormat::kJson) return kJsonType;
  if (format == RowFormat::kCsv) return kCsvType;
  return kTextType;
}

/// Returns a deferred response that passes `query` to the backend, and sends the predictions.
DeferredResponse defer_prediction(PredictionBackend& backend, PredictionQuery query) {
  return [&backend, query = std::move(query)](ResponseCallback respond) mutable {
    auto on_predicted = [respond = std::move(respond)](PredictResult rows) mutable {
      if (!rows) {
        respond(to_response(rows.error()));
        return;
      }
      Response response(200, select_prediction_media_type(rows->from), std::move(rows->body));
      response.set("Hogwild-Model-Digest", rows->digest);
      respond(std::move(response));
    };
    backend.predict(std::move(query), std::move(on_predicted));
  };
}

/// Responds with the predictions of the current model for the rows in the request body.
HandlerResult post_predict(const ApiCall& call) {
  const auto probabilities = call.get_flag("probabilities");
  if (!probabilities) return make_parameter_error("probabilities", "given without a value");
  const auto contributions = call.get_flag("contributions");
  if (!contributions) return make_parameter_error("contributions", "given without a value");
  const auto top = parse_integer<std::size_t>(call.target.find("top").value_or(""), 1, 1'000'000);
  if (!top && call.target.find("top")) return make_parameter_error("top", "from 1 to 1000000");
  const auto words = call.get_integer<std::size_t>("words", 1, 1000, /*default_value=*/0);
  if (!words) return make_parameter_error("words", "from 1 to 1000");

  const std::string_view content_type = call.request["Content-Type"];
  const auto format_name = call.target.find("from");
  const auto from = format_name ? parse_row_format(*format_name) : find_row_format(content_type);
  if (!from && format_name) return make_parameter_error("from", "json, csv, text or svmlight");
  if (!from && is_encoded_form(content_type, call.request.body())) {
    return make_error_response(
        400, R"(the body is a form; send JSON such as {"text": "a bird"}, as curl --json does, or )"
             "only the rows. If the body is a text, add ?from=text");
  }

  if (call.backend.model_tag().empty()) return make_error_response(503, kNoModelMessage);
  return defer_prediction(call.backend, {.rows = call.request.body(),
                                         .from = from,
                                         .with_probabilities = *probabilities || top.has_value(),
                                         .with_contributions = *contributions,
                                         .top = top,
                                         .words = *words,
                                         .audience = call.audience});
}

/// Responds with the embedded file `name` of the web page, compressed if the client accepts gzip.
Response serve_asset(const Request& request, std::string_view name) {
  const auto asset = std::ranges::find(embedded_files(), name, &EmbeddedFile::name);
  if (asset == embedded_files().end()) return make_error_response(404, "there is no such asset");

  const bool use_gzip = accepts_gzip(request["Accept-Encoding"]);
  Response response(200, asset->type,
                    std::string(use_gzip ? asset->compressed : asset->uncompressed));
  response.set("Vary", "Accept, Accept-Encoding");
  if (use_gzip) response.set("Content-Encoding", "gzip");

  const auto tag = fmt::format("\"{}{}\"", asset->digest, use_gzip ? "-gzip" : "");
  return apply_etag(std::move(response), tag, request["If-None-Match"]);
}

HandlerResult get_asset(const ApiCall& call) { return serve_asset(call.request, call.argument); }

// ── Mutating handlers ──

/// Responds with `status` and `body` if the action succeeded, and otherwise with the action's
/// error.
HandlerResult make_action_response(const ApiResult<void>& outcome, unsigned status,
                                   const json::value& body) {
  if (!outcome) return to_response(outcome.error());
  return Response(status, kJsonType, format_json_value(body) + '\n');
}

HandlerResult post_stop(const ApiCall& call) {
  const auto reason = call.target.find("reason").value_or("requested");
  if (!is_valid_stop_reason(reason)) {
    return make_parameter_error("reason", "a line of 1 to 200 bytes in UTF-8");
  }
  return make_action_response(call.node().request_stop(reason), 202, {{"stopping", true}});
}

HandlerResult post_leave(const ApiCall& call) {
  return make_action_response(call.node().request_leave(), 202, {{"leaving", true}});
}

HandlerResult post_join(const ApiCall& call) {
  const auto address = call.target.find("address").value_or("");
  const auto peer = parse_destination(address);
  if (!peer) return make_parameter_error("address", "HOST:PORT, an IPv6 address in brackets");
  return make_action_response(call.node().request_join(*peer), 202, {{"joining", address}});
}

HandlerResult put_log_level(const ApiCall& call) {
  const auto level = parse_integer(call.target.find("level").value_or(""), 0, 3);
  if (!level) return make_parameter_error("level", "0, 1, 2 or 3");
  return make_action_response(call.node().set_log_level(*level), 200, {{"level", *level}});
}

HandlerResult delete_member(const ApiCall& call) {
  return make_action_response(call.node().remove_member(call.argument), 200,
                              {{"removed", call.argument}});
}

// ── The route table ──

HandlerResult get_index(const ApiCall& call);
HandlerResult get_openapi(const ApiCall& call);

constexpr bool kShared = true;
constexpr bool kNodeOnly = false;

// clang-format off
constexpr Route kRoutes[] = {
    {"GET", "/", "a short status, or a web page for browsers", {}, get_index, "text/*", kShared},
    {"GET", "/assets/{file}", "assets of the web page", {}, get_asset, "*/*", kShared},
    {"GET", "/livez", "200 while the process is healthy; ?verbose",
     {"verbose"}, get_health<&Health::live>, "text/plain", kShared, Exposure::kAnyHost},
    {"GET", "/readyz", "200 while it is ready for work; ?verbose",
     {"verbose"}, get_health<&Health::ready>, "text/plain", kShared, Exposure::kAnyHost},
    {"GET", "/startupz", "200 once it has started; ?verbose",
     {"verbose"}, get_health<&Health::startup>, "text/plain", kShared, Exposure::kAnyHost},
    {"GET", "/metrics", "metrics for Prometheus",
     {}, get_metrics, "text/plain", kShared, Exposure::kAnyHost},
    {"GET", "/v1/status", "node, cluster, training, network; ?format=text",
     {"format"}, get_status, "Status"},
    {"GET", "/v1/members", "cluster members; ?state=alive|suspect|dead|left",
     {"format", "state"}, get_members, "Members"},
    {"GET", "/v1/training/history", "evaluations; ?format=csv&since=",
     {"format", "since"}, get_history, "History"},
    {"GET", "/v1/training/timeline", "rows per second by node, and events",
     {}, get_timeline, "Timeline"},
    {"GET", "/v1/model", "the current model: digest, classes and input columns",
     {"format"}, get_model_summary, "Model", kShared},
    {"GET", "/v1/model.liblinear", "the model in LIBLINEAR's format",
     {}, get_model<ModelFormat::kLiblinear>, "text/plain", kNodeOnly, Exposure::kTrusted},
    {"GET", "/v1/model.csv", "the table of weights",
     {}, get_model<ModelFormat::kCsv>, "text/csv", kShared, Exposure::kTrusted},
    {"GET", "/v1/model.bin", "the model; with the token, also its training state",
     {}, get_model<ModelFormat::kBinary>, kBinaryType, kNodeOnly, Exposure::kTrusted},
    {"GET", "/v1/logs", "latest log lines; ?level=&limit=&since=",
     {"format", "level", "limit", "since"}, get_logs, "Logs"},
    {"GET", "/v1/events", "live events, as Server-Sent Events",
     {}, get_events, "text/event-stream"},
    {"GET", "/v1/report", "the output files of the run and their links",
     {"format"}, get_report, "Report"},
    {"GET", "/v1/report/{file}", "download an output file", {}, get_report_file, "*/*"},
    {"GET", "/v1/config", "all settings", {"format"}, get<&Backend::config>, "Config"},
    {"GET", "/v1/openapi.json", "this API as an OpenAPI document", {}, get_openapi, kJsonType, kShared},
    {"POST", "/v1/predict", "predict rows of JSON, CSV, text or svmlight",
     {"from", "probabilities", "contributions", "top", "words"}, post_predict, "Predictions", kShared},
    {"POST", "/v1/stop", "end the run; ?reason=", {"reason"}, post_stop},
    {"POST", "/v1/leave", "leave the cluster and exit", {}, post_leave},
    {"POST", "/v1/join", "join a cluster; ?address=HOST:PORT", {"address"}, post_join},
    {"PUT", "/v1/log-level", "set the log level; ?level=0|1|2|3", {"level"}, put_log_level},
    {"DELETE", "/v1/members/{id}", "mark a suspect or dead member as left", {}, delete_member},
};
// clang-format on

/// Returns the routes that `backend` supports.
std::vector<Route> list_routes(PredictionBackend& backend) {
  std::vector<Route> routes(std::begin(kRoutes), std::end(kRoutes));
  if (backend.as_node() == nullptr) {
    std::erase_if(routes, [](const Route& each) { return !each.is_shared; });
  }
  return routes;
}

/// Returns the text of `GET /`.
std::string format_index(const ApiCall& call) {
  if (const Backend* node = call.backend.as_node()) {
    return format_status_summary(node->status(call.audience), /*scheme=*/"") +
           "\nSee also /v1/status, /v1/members and /metrics. /v1/openapi.json lists all paths.\n";
  }

  const std::string url =
      (call.backend.uses_tls() ? "https://" : "http://") + std::string(call.request["Host"]);
  std::string text = format_server_greeting(describe_model_for_client(call), url) + '\n';
  for (const Route& each : list_routes(call.backend)) {
    text += fmt::format("{:6}{:18}{}\n", each.method, each.pattern, each.summary);
  }
  return text;
}

/// Responds with the web page if the client prefers HTML, and otherwise with a short text.
HandlerResult get_index(const ApiCall& call) {
  // The page loads nothing from other sites, but it probes other nodes for failover.
  constexpr std::string_view kPolicy =
      "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self' http: https:; "
      "img-src 'self' data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

  if (negotiate_content_type(call.request["Accept"], {kTextType, kHtmlType}) == kHtmlType) {
    return serve_asset(call.request, "index.html").with_header("Content-Security-Policy", kPolicy);
  }
  return Response(200, kTextType, format_index(call))
      .with_header("Vary", "Accept, Accept-Encoding");
}

/// Responds with the OpenAPI document, which is generated on the first request and then cached.
HandlerResult get_openapi(const ApiCall& call) {
  struct Document {
    std::string text;
    std::string tag = fmt::format("\"{}\"", std::hash<std::string>()(text));
  };
  const auto respond = [&](const Document& document) {
    return apply_etag({200, kJsonType, document.text}, document.tag, call.request["If-None-Match"]);
  };

  if (call.backend.as_node() == nullptr) {
    static const Document kServeDocument{make_openapi_document(list_routes(call.backend))};
    return respond(kServeDocument);
  }
  static const Document kNodeDocument{make_openapi_document(kRoutes)};
  return respond(kNodeDocument);
}

/// Matches `path` against a route pattern. Returns the segment that matched the placeholder ("" if
/// the pattern has none), or std::nullopt if the path does not match.
std::optional<std::string_view> match_pattern(std::string_view pattern, std::string_view path) {
  const auto placeholder = pattern.find('{');
  const auto prefix = pattern.substr(0, placeholder);
  if (!path.starts_with(prefix)) return std::nullopt;

  const auto argument = path.substr(prefix.size());
  const bool has_placeholder = placeholder != std::string_view::npos;
  const bool is_one_segment = !argument.empty() && !argument.contains('/');
  const bool matches = has_placeholder ? is_one_segment : argument.empty();
  if (!matches) return std::nullopt;
  return argument;
}

/// Returns the route for `path`, or null. Each path has exactly one method, so the path suffices.
const Route* find_route(std::string_view path) {
  for (const Route& route : kRoutes) {
    if (match_pattern(route.pattern, path)) return &route;
  }
  return nullptr;
}

bool is_route_parameter(const Route& route, std::string_view name) {
  return !name.empty() && std::ranges::count(route.parameters, name) > 0;
}

/// Adds the fields of the request's JSON body to `call.target.query`, where handlers look for
/// parameters. Returns an error response if the body or one of its fields is invalid.
std::optional<Response> merge_body_parameters(const Route& route, ApiCall& call) {
  const json::value body = parse_json(call.request.body());
  if (!body.is_object()) return make_error_response(400, "the body must be empty or a JSON object");

  for (const auto& [name, value] : body.get_object()) {
    if (!is_route_parameter(route, name)) {
      return make_error_response(400, "unknown field in the JSON body: " + to_printable(name));
    }
    if (!value.is_string() && !value.is_number()) {
      return make_parameter_error(name, "a string or a number");
    }
    if (call.target.find(name)) return make_parameter_error(name, "given once");

    call.target.query.emplace_back(
        name, value.is_string() ? std::string(value.get_string()) : format_json_value(value));
  }
  return std::nullopt;
}

/// Rejects compressed bodies, and unknown or repeated parameters. For a mutating route, it also
/// copies the parameters from the JSON body into `call.target.query`. Returns an error response, or
/// std::nullopt if the request passes.
std::optional<Response> check_and_merge_parameters(const Route& route, ApiCall& call) {
  const std::string& body = call.request.body();
  const std::string_view encoding = call.request["Content-Encoding"];
  const bool is_compressed = !encoding.empty() && !ascii_iequal(encoding, "identity");
  if (!body.empty() && is_compressed) {
    return make_error_response(415, "send the body without a Content-Encoding")
        .with_header("Accept-Encoding", "identity");
  }

  const auto& query = call.target.query;
  for (const auto& [name, value] : query) {
    if (!is_route_parameter(route, name)) {
      return make_error_response(400, "unknown query parameter '" + to_printable(name) + "'");
    }
    if (std::ranges::count(query, name, [](const auto& each) { return each.first; }) > 1) {
      return make_parameter_error(name, "given once");
    }
  }

  if (!route.is_mutating() || trim_ascii(body).empty()) return std::nullopt;
  return merge_body_parameters(route, call);
}

/// Returns `path` without its prefix /v1, or with that prefix if it has none.
std::string toggle_version(std::string_view path) {
  return path.starts_with("/v1/") ? std::string(path.substr(3)) : std::string("/v1").append(path);
}

/// Returns the path that `path` is an alias of, or else `path` itself. GET routes may omit /v1, and
/// /healthz is the older name of /livez in Kubernetes.
std::string resolve_path_alias(const std::string& path) {
  if (path == "/healthz") return "/livez";
  const Route* const versioned = find_route("/v1" + path);
  return versioned != nullptr && versioned->method == "GET" ? "/v1" + path : path;
}

/// Returns true if `backend` has `route`. A node has all routes, and `hogwild serve` only some.
bool supports_route(PredictionBackend& backend, const Route& route) {
  return route.is_shared || backend.as_node() != nullptr;
}

/// Returns the 404 response for a path that `backend` does not have, with a hint for the client.
Response make_unknown_path_response(std::string_view path, PredictionBackend& backend) {
  const Route* intended = find_route(path);
  if (intended == nullptr) intended = find_route(toggle_version(path));

  if (intended == nullptr) {
    const char* const own_paths =
        backend.as_node() != nullptr ? "/v1/status, /v1/members" : "/v1/model";
    return make_error_response(
        404,
        fmt::format("there is no such path; the main paths are /livez and /readyz for health "
                    "checks, {}, /v1/predict and /metrics, and /v1/openapi.json lists all paths",
                    own_paths));
  }
  if (!supports_route(backend, *intended)) {
    return make_error_response(
        404, "this path exists only on a node, not on hogwild serve; GET / lists all paths");
  }
  return make_error_response(404, fmt::format("there is no such path; use {}", intended->pattern));
}

/// Returns a 405 response unless `request` uses the method of `route`. HEAD counts as GET.
std::optional<Response> check_route_method(const Route& route, const Request& request) {
  std::string_view method = request.method_string();
  if (method == "HEAD") method = "GET";
  if (method == route.method) return std::nullopt;

  const std::string allowed(route.method == "GET" ? "GET, HEAD" : route.method);
  return make_error_response(405, "this path allows only " + allowed).with_header("Allow", allowed);
}

/// Returns true if `call` downloads model.bin with a bearer token, to get the training state too.
///
/// The token is optional there, but a wrong token must be an error rather than silently yield a
/// model without the state. Other reads ignore a wrong token, because a proxy may set the header.
bool offers_token_for_model(const ApiCall& call) {
  return call.target.path.ends_with("/model.bin") && call.credential != Credential::kNone;
}

}  // namespace

// Checks `request` and calls its handler. The result includes the route's pattern, for the metrics.
RouteResult route_request(const Request& request, const AccessPolicy& access,
                          PredictionBackend& backend, ClientIdentity client) {
  auto target = parse_target(request.target());
  if (!target) {
    return {
        kUnmatchedRoute,
        make_error_response(400, "the request target must be a path with valid percent-encoding")};
  }

  if (auto error = check_access_headers(request)) return {kUnmatchedRoute, std::move(*error)};

  target->path = resolve_path_alias(target->path);
  const Route* const route = find_route(target->path);

  // A host in the request target takes priority over the Host header (RFC 9112, 3.2.2).
  std::optional<std::string_view> host = target->authority;
  if (!host && request.count("Host") > 0) host = request["Host"];
  if (route == nullptr || route->exposure != Exposure::kAnyHost) {
    if (auto error = check_host(host, access)) return {kUnmatchedRoute, std::move(*error)};
  }

  if (route == nullptr || !supports_route(backend, *route)) {
    return {kUnmatchedRoute, make_unknown_path_response(target->path, backend)};
  }
  if (auto error = check_route_method(*route, request)) return {route->pattern, std::move(*error)};

  const Credential credential = verify_credential(request, access);
  ApiCall call{.request = request,
               .target = *target,
               .argument = *match_pattern(route->pattern, target->path),
               .backend = backend,
               .access = access,
               .credential = credential,
               .client = client,
               .audience = select_audience(request, credential, client)};
  if (route->exposure == Exposure::kTrusted && call.audience != Audience::kTrusted) {
    return {route->pattern, refuse_row_values(credential, client, access)};
  }

  // A change needs the token. For a download of the model, the token is optional, and adds the
  // training state to the file.
  if (route->is_mutating() || offers_token_for_model(call)) {
    if (auto error = check_authorization(request, host.value_or(""), access)) {
      return {route->pattern, std::move(*error)};
    }
  }
  if (auto error = check_and_merge_parameters(*route, call)) {
    return {route->pattern, std::move(*error)};
  }

  return {route->pattern, route->handle(call)};
}

}  // namespace hogwild::http
