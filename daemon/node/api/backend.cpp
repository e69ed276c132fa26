#include "daemon/node/api/backend.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <functional>

#include "daemon/options/option_table.hpp"
#include "daemon/os/clocks.hpp"
#include "daemon/report/run_files.hpp"
#include "daemon/secrets/http_token.hpp"
#include "http/util/json.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/job/stages/export_model.hpp"
#include "sgd/job/stages/stop_rule.hpp"
#include "sgd/model/explanation/weight_table.hpp"
#include "sgd/model/liblinear.hpp"

namespace hogwild::daemon {
namespace {

using http::ApiError;
using sgd::hex;

/// Each pending export holds a snapshot or a model. Further requests get status 503.
constexpr long kMaxPendingExports = 8;

/// The minimum length of the id prefix that identifies a member in a request.
constexpr std::size_t kMinIdDigits = 8;

/// The longest time between two polls of an open page. The page waits for a second
/// (http/page/page.js), and browsers delay the timers of a hidden tab by up to another second.
constexpr std::chrono::seconds kMaxPagePollInterval{3};

/// Returns `model` as a file in `format`, or an error if that format cannot hold the model.
http::ApiResult<std::string> format_model(sgd::LinearModel model, const sgd::RunSpec& spec,
                                          http::ModelFormat format) {
  if (format == http::ModelFormat::kBinary) model.drop_training_state();
  if (format == http::ModelFormat::kBinary || format == http::ModelFormat::kBinaryWithState) {
    auto bytes = sgd::serialize_model(model);
    if (!bytes) return api_error(ApiError::kConflict, bytes.error());
    return std::move(*bytes);
  }

  if (format != http::ModelFormat::kLiblinear) {
    return sgd::to_weights_csv(model, sgd::make_feature_info(model, spec));
  }

  std::string text;
  const auto written = sgd::write_liblinear(model, sgd::make_string_sink(text));
  if (!written) return api_error(ApiError::kConflict, written.error());
  return text;
}

}  // namespace

NodeBackend::NodeBackend(NodeServices& services)
    : context_(services.context),
      services_(services),
      server_(context_.io,
              {.certificate = context_.options.http_cert,
               .key = context_.options.http_key,
               .instance = membership::to_string(context_.id),
               // The other files are mostly the connections to other nodes.
               .max_connections = http::claim_connections(/*wanted=*/1024, /*other_files=*/768)},
              *this) {}

void NodeBackend::listen() {
  HostPort& address = context_.options.http;
  const auto bound = server_.listen(address);
  if (!bound) {
    const auto text = "--http " + address.text() + ": " + bound.error().message;
    if (bound.error().is_port_in_use) throw PortInUse("http", text);
    throw std::runtime_error(text);
  }
  address.port = bound->port;
}

void NodeBackend::close() {
  std::error_code ignored;
  if (!generated_token_file_.empty()) std::filesystem::remove(generated_token_file_, ignored);
  server_.drain(std::chrono::seconds(1), [this] { context_.io.stop(); });
}

// Gives the HTTP server the bearer token, and the names that it accepts in the Host header.
void NodeBackend::configure_access() {
  NodeOptions& options = context_.options;

  // Without --http-token-file, generate a token. If that fails, the node refuses all changes.
  if (options.http_token_file.empty()) {
    if (auto token_file = create_token_file(options.state, options.http.port)) {
      options.http_token_file = *token_file;
      generated_token_file_ = std::move(*token_file);
    }
  }

  const auto token = read_token_option(options.http_token_file);
  if (!token) throw std::runtime_error(token.error());

  http::AccessPolicy access{.token = *token, .hosts = options.http_hosts};
  access.hosts.push_back(options.name);
  access.hosts.push_back(options.http.host);
  if (options.advertise) access.hosts.push_back(options.advertise->host);
  server_.set_access(std::move(access));
}

// ── Queries (see also status.cpp and metrics.cpp) ──

// This request reveals an open web page: the page sends it in every poll, whereas probes and the
// client commands never do.
http::Timeline NodeBackend::timeline() const {
  page_polled_at_ = Clock::now();
  return services_.timeline.timeline();
}

bool NodeBackend::is_page_awaiting_result(Instant now) const {
  if (!page_polled_at_ || !final_news_at_) return false;
  const bool was_page_open = *final_news_at_ - *page_polled_at_ < kMaxPagePollInterval;
  const bool may_not_have_polled = now - *final_news_at_ < kMaxPagePollInterval;
  return was_page_open && may_not_have_polled;
}

http::Logs NodeBackend::logs(const http::LogQuery& query) const {
  return {context_.log.lines(query)};
}

http::Config NodeBackend::config() const {
  const sgd::Run& run = context_.run();
  const bool has_run = run.spec() != nullptr;
  const sgd::RunSettings settings =
      has_run ? run.spec()->settings : context_.options.learn.settings();
  auto values = settings_to_json(settings);

  // Automatic settings are unknown until a run has derived them from the data.
  if (!has_run && settings.is_loss_automatic) values["loss"] = nullptr;
  if (!has_run && settings.is_lambda_automatic) values["lambda"] = nullptr;
  return make_config_response(context_.options, values, has_run);
}

NodeReport NodeBackend::build_report_for(http::Audience audience) const {
  NodeReport report = services_.results.build_short_report();
  if (audience == http::Audience::kTrusted) return report;

  // Keep the names of the classes and the columns. An effect with a label is a category or a word.
  DataNames names{.classes = report.data->classes, .leak_warning = report.data->leak_warning};
  for (const http::FeatureEffect& effect : report.data->effects) {
    if (effect.label.empty()) names.effects.push_back(effect);
  }
  if (const std::size_t count = report.data->warnings.size(); count > 0) {
    names.warnings = {
        fmt::format("the rows have caused {}, which only the owner and clients with "
                    "the token may read",
                    sgd::format_count(count, "warning"))};
  }
  report.data = std::move(names);
  return report;
}

http::ReportStatus NodeBackend::report(http::Audience audience) const {
  const NodeReport result = build_report_for(audience);
  http::ReportStatus report;
  report.complete = services_.results.stage() == RunResults::Stage::kComplete;
  report.effects = result.data->effects;
  if (result.data->leak_warning) report.leak_warning = *result.data->leak_warning;
  if (!result.data->warnings.empty()) report.data_warnings = result.data->warnings;
  report.upload = services_.results.upload_status();
  if (const auto& id = services_.results.uploader_id()) {
    report.uploader = membership::to_string(*id);
  }

  const std::string details = format_details(result);
  for (std::string_view rest = details; !rest.empty();) {
    report.details.emplace_back(http::take_until(rest, '\n'));
  }

  // List the output files, each with the link or the error of its upload.
  if (!services_.results.directory()) return report;
  report.directory = services_.results.directory()->string();
  report.files = list_run_files(*report.directory);
  if (services_.results.withholds_model()) {
    std::erase_if(report.files, [](const auto& file) { return file.name == "model.bin"; });
  }
  const auto& errors = services_.results.upload().errors;
  for (http::ReportFile& file : report.files) {
    file.link = find_link(services_.results.upload().links, file.name);
    if (errors.contains(file.name)) file.error = errors.at(file.name);
  }
  return report;
}

void NodeBackend::with_model(std::move_only_function<void(ModelSource)> use) {
  context_.copy_model([this, use = std::move(use)](sgd::ModelState state) mutable {
    const sgd::RunState& run = *context_.run().state();
    use([state = std::move(state), spec = run.shared_spec(), rule = run.rule(),
         order = services_.loader.feature_order()]() mutable {
      return sgd::to_linear_model(std::move(state), *spec, *rule, order.get());
    });
  });
}

void NodeBackend::export_model(http::ModelFormat format, http::ExportCallback completion) {
  if (services_.results.withholds_model()) {
    completion(api_error(ApiError::kUnavailable, std::string(kIncompleteModelNotice)));
    return;
  }
  if (export_jobs_.use_count() > kMaxPendingExports) {
    completion(api_error(ApiError::kUnavailable, "too many requests are waiting; try again"));
    return;
  }
  waiting_exports_.push_back({format, export_jobs_, std::move(completion)});
  start_next_export();
}

// One export runs at a time, and serves all requests that wait for its format, so that many
// requests take little more memory than one.
void NodeBackend::start_next_export() {
  if (is_exporting_ || waiting_exports_.empty()) return;
  is_exporting_ = true;
  with_model([this](ModelSource source) { run_export_job(std::move(source)); });
}

// Answers waiting HTTP requests for a download of the model. The serving thread builds the model by
// calling `source`, and converts it to the format that the oldest request asks for.
void NodeBackend::run_export_job(ModelSource source) {
  // Take the requests for that format. The other requests keep waiting.
  const http::ModelFormat format = waiting_exports_.front().format;
  std::vector<ExportRequest> served;
  std::vector<ExportRequest> remaining;
  for (ExportRequest& request : waiting_exports_) {
    if (request.format == format) {
      served.push_back(std::move(request));
    } else {
      remaining.push_back(std::move(request));
    }
  }
  waiting_exports_ = std::move(remaining);

  const auto spec = context_.run().state()->shared_spec();
  auto make_bytes = [source = std::move(source), spec, format]() -> http::ApiResult<std::string> {
    try {
      return format_model(source(), *spec, format);
    } catch (const std::exception& error) {  // A request must not end the run.
      return api_error(ApiError::kUnavailable, describe_exception(error));
    }
  };
  context_.run_on(context_.serving_thread, std::move(make_bytes),
                  [this, served = std::move(served)](http::ApiResult<std::string> bytes) mutable {
                    finish_export(served, std::move(bytes));
                  });
}

// Answers all `requests` with one shared copy of `bytes`, or with the error.
void NodeBackend::finish_export(std::span<ExportRequest> requests,
                                http::ApiResult<std::string> bytes) {
  const auto body = std::make_shared<std::string>(bytes ? std::move(*bytes) : "");
  for (ExportRequest& request : requests) {
    // The response owns the request's token, so it counts against kMaxPendingExports until it has
    // been sent. Slow clients therefore cannot make models pile up in memory.
    const auto owner = std::make_shared<std::pair<std::shared_ptr<std::string>, JobToken>>(
        body, std::move(request.token));
    if (bytes) {
      request.completion(http::SharedBytes(owner, body.get()));
    } else {
      request.completion(std::unexpected(bytes.error()));
    }
  }

  is_exporting_ = false;
  start_next_export();
}

std::string NodeBackend::model_tag() const {
  const sgd::Run& run = context_.run();
  if (run.spec() == nullptr) return "";
  if (run.phase() < sgd::Phase::kConfirmed) return hex(run.state()->digest());

  // The refinement changes the model but not the digest of the sums, so the tag gets a suffix.
  const sgd::FinalRecord& record = *run.final_record();
  return hex(record.digest) + (record.result.solution ? "-" + hex(record.id()) : "");
}

// ── Server-sent events ──

void NodeBackend::publish_member(const membership::MemberEvent& event, std::string_view name) {
  // Count the event for /metrics.
  const auto type = static_cast<std::size_t>(event.type);
  if (type < member_changes_.size()) ++member_changes_[type].second;

  // Remember each member's last change of state for /v1/members, until the member is forgotten.
  const std::uint64_t id = event.member.short_id();
  if (event.type == membership::MemberEventType::kReaped) {
    last_transitions_.erase(id);
  } else if (event.type != membership::MemberEventType::kMetaChanged) {
    last_transitions_[id] = {std::string(name), event.evidence};
  }

  http::MemberStatus row = to_member_status(event.member);
  row.change = name;
  server_.publish("member", format_json(row));
}

void NodeBackend::publish_evaluations() {
  const auto& history = context_.run().history();
  if (history.size() < published_points_) published_points_ = 0;  // The run was replaced.
  for (; published_points_ < history.size(); ++published_points_) {
    server_.publish("evaluation", format_json(to_history_row(history[published_points_])));
  }
}

void NodeBackend::publish_result() {
  publish_evaluations();
  using enum http::Audience;
  const http::FinishedEvent end{status(kPublic), report(kPublic)};
  const http::FinishedEvent trusted_end{status(kTrusted), report(kTrusted)};
  if (end.report.complete) final_news_at_ = Clock::now();
  server_.publish(end.report.complete ? "finished" : "uploading", format_json(end),
                  format_json(trusted_end));
}

void NodeBackend::publish_coordinator(sgd::PeerId current) {
  if (current == published_coordinator_) return;
  published_coordinator_ = current;
  server_.publish("coordinator", format_json(http::CoordinatorEvent{cluster().coordinator}));
}

// ── Actions ──

http::ApiResult<void> NodeBackend::request_stop(std::string_view reason) {
  const sgd::Run& run = context_.run();
  if (run.spec() == nullptr) {
    return api_error(ApiError::kConflict, "no run is in progress");
  }
  if (run.final_record()) {
    return api_error(
        ApiError::kConflict,
        "the run is over; to stop a node that is serving the result, run hogwild leave HOST:PORT");
  }
  if (context_.is_leaving) {
    return api_error(ApiError::kConflict, "this node is leaving; send the request to another node");
  }

  // A run normally ends with more passes over the training rows. If a training file is unreadable,
  // those passes would hang, so let the run end without them.
  if (services_.loader.read_monitor().unreadable_file()) {
    context_.cancels_refinement = true;
    context_.run().give_up_on_rows();
  }

  static_assert(http::kMaxStopReasonBytes <= sgd::StopOrder::kMaxNoteBytes);
  context_.call_run(&sgd::Run::request_stop, std::string(reason));
  return {};
}

http::ApiResult<void> NodeBackend::request_leave() {
  services_.results.leave_after_upload("requested");
  return {};
}

http::ApiResult<void> NodeBackend::request_join(const HostPort& peer) {
  if (services_.seeds.add(peer)) return {};
  return api_error(ApiError::kConflict, "this node's list of join addresses is full");
}

http::ApiResult<void> NodeBackend::set_log_level(int level) {
  context_.options.log.level = level;
  context_.log.set_level(static_cast<LogLevel>(level));
  return {};
}

http::ApiResult<void> NodeBackend::remove_member(std::string_view id) {
  if (id.size() < kMinIdDigits) {
    return api_error(ApiError::kNotFound,
                     "expected at least the first 8 digits of a member id; see /v1/members");
  }

  const auto& members = context_.members().all();
  const auto matches_id = [&](const membership::Member& candidate) {
    return membership::to_string(candidate.profile.id).starts_with(id);
  };
  const auto member = std::ranges::find_if(members, matches_id);
  if (member == members.end()) {
    return api_error(ApiError::kNotFound,
                     fmt::format("no member has an id that begins with {}; see /v1/members", id));
  }
  if (std::ranges::count_if(members, matches_id) > 1) {
    return api_error(ApiError::kConflict,
                     "several member ids have this prefix; specify more digits");
  }

  // Only a suspect or dead member can be removed.
  if (!context_.core->remove(member->short_id(), Clock::now())) {
    const bool has_left = member->state == membership::MemberState::kLeft;
    return api_error(ApiError::kConflict,
                     fmt::format("{} {}", member->profile.name,
                                 has_left ? "has already left, and remains listed for 10 minutes"
                                          : "is alive; send POST /v1/leave to that member"));
  }
  return {};
}

}  // namespace hogwild::daemon
