#include "daemon/node/node_backend.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <boost/asio/post.hpp>
#include <functional>
#include <iterator>

#include "daemon/host/clocks.hpp"
#include "daemon/host/exit_code.hpp"
#include "daemon/host/http_token.hpp"
#include "daemon/node/predictions.hpp"
#include "daemon/options/option_table.hpp"
#include "daemon/report/run_files.hpp"
#include "daemon/report/run_report.hpp"
#include "daemon/training/run_model.hpp"
#include "http/json.hpp"
#include "sgd/model/binary_model.hpp"

namespace hogwild::daemon {
namespace {

using http::Problem;
using sgd::hex;

/// The longest age of a model that predicts during training.
constexpr std::chrono::seconds kFreshModel{1};
// Each holds a copy of the state, a model, or rows; beyond, clients are asked to come again.
constexpr long kMostExports = 8;
constexpr long kMostPredictions = 32;
const Problem kTooMany{Problem::kUnavailable, "too many requests are waiting; try again"};
const Problem kNoModel{Problem::kUnavailable, "there is no model yet: the run has not begun"};

std::unexpected<Problem> refused(Problem::Code status, std::string reason) {
  return std::unexpected(Problem{status, std::move(reason)});
}

/// Those of the model as it is now.
sgd::Sigmoids sigmoids_of(const sgd::Run& run) {
  return run.phase() >= sgd::Phase::kConfirmed ? run.final_record()->result.sigmoids
                                               : sgd::Sigmoids();
}

/// The fewest digits of a member's id in a request.
constexpr std::size_t kFewestIdDigits = 8;

}  // namespace

NodeBackend::NodeBackend(NodeBase& base, const NodePorts& ports, Seeds& seeds,
                         const RunData& loader, const Waiting& waiting,
                         const NodeTraining& trainer, const Checkpoints& checkpoints,
                         const RunResults& results)
    : base_(base),
      ports_(ports),
      seeds_(seeds),
      data_(loader),
      waiting_(waiting),
      training_(trainer),
      checkpoints_(checkpoints),
      results_(results),
      server_(base_.context, kClocks,
              {base_.options.http_cert, base_.options.http_key, membership::to_string(base_.id)},
              *this) {}

void NodeBackend::listen() {
  HostPort& address = base_.options.http;
  const auto bound = server_.listen(address);
  if (!bound) {
    const auto text = "--http " + address.text() + ": " + bound.error().text;
    if (bound.error().is_port_in_use) throw PortInUse("http", text);
    throw std::runtime_error(text);
  }
  address.port = bound->port;
}

void NodeBackend::close() {
  std::error_code ignored;
  if (!own_token_file_.empty()) std::filesystem::remove(own_token_file_, ignored);
  server_.drain(std::chrono::seconds(1), [this] { base_.context.stop(); });
}

void NodeBackend::set_access() {
  NodeOptions& options = base_.options;
  if (options.http_token_file.empty()) {
    if (auto made = make_token_file(options.state, options.http.port)) {
      options.http_token_file = *made;
      own_token_file_ = std::move(*made);
    }
  }

  http::Access access{.token = {}, .hosts = options.http_hosts};
  access.hosts.push_back(options.name);
  access.hosts.push_back(options.http.host);
  if (options.advertise) access.hosts.push_back(options.advertise->host);
  const auto& file = options.http_token_file;
  if (!file.empty()) access.token = read_token(file);
  if (!file.empty() && !access.token) {
    throw std::runtime_error("--http-token-file " + file.string() +
                             ": cannot read a token from its first line");
  }
  server_.set_access(std::move(access));
}

// ── What is shown (status, members, metrics: node_status.cpp) ──

http::Logs NodeBackend::logs(const http::LogQuery& query) const { return {base_.log.lines(query)}; }

http::Config NodeBackend::config() const {
  const sgd::Run& run = base_.run();
  const bool has_run = run.info() != nullptr;
  return config_of(base_.options,
                   run_settings(has_run ? run.info()->settings : run.options().settings), has_run);
}

http::ReportStatus NodeBackend::report() const {
  http::ReportStatus report;
  report.complete = results_.has_all_files();
  for (const sgd::MainEffect& effect : results_.effects()) {
    report.effects.push_back({effect.name, effect.label, effect.effect});
  }
  report.upload = results_.upload_status();
  if (!results_.directory()) return report;
  report.directory = results_.directory()->string();
  report.files = present_files(*report.directory);
  const auto& errors = results_.upload_errors();
  for (http::ReportFile& file : report.files) {
    file.link = link_of(base_.run().links(), file.name);
    if (errors.contains(file.name)) file.error = errors.at(file.name);
  }
  return report;
}

std::function<sgd::LinearModel()> NodeBackend::model_maker() const {
  const sgd::Run& run = base_.run();
  if (run.info() != nullptr && base_.rule) {
    return [image = run.model_image(), info = *run.info(), rule = base_.rule,
            sigmoids = sigmoids_of(run)] {
      return linear_model(sgd::weights_of(image, *rule), info, sigmoids);
    };
  }
  if (data_.initial() == nullptr) return nullptr;
  return [initial = data_.initial()] { return initial->model; };
}

void NodeBackend::export_model(http::ModelFormat format,
                               std::move_only_function<void(http::ModelBytes)> completion) {
  // First, because model_maker() copies the whole state on the network thread.
  if (exports_.use_count() > kMostExports) return completion(std::unexpected(kTooMany));
  auto make = model_maker();
  if (!make) return completion(std::unexpected(kNoModel));
  const sgd::RunInfo* run = base_.run().info();
  boost::asio::post(
      base_.background, [make = std::move(make), info = run != nullptr ? *run : sgd::RunInfo(),
                         format, place = exports_, completion = std::move(completion)]() mutable {
        const sgd::LinearModel model = make();
        using enum http::ModelFormat;
        const auto complaint = sgd::liblinear_complaint(model.feature_count, model.column_count());
        if (format == kLiblinear && !complaint.empty()) {
          return completion(refused(Problem::kConflict, complaint + ": /v1/model.bin"));
        }
        std::string bytes = format == kLiblinear ? sgd::to_liblinear(model)
                            : format == kBinary
                                ? sgd::to_binary(model)
                                : sgd::to_weights_csv(model, feature_notes(model, info));
        // The place is given back with the bytes: clients that are slow to take them cannot pile up
        // models.
        const auto held =
            std::make_shared<std::pair<std::string, Ticket>>(std::move(bytes), std::move(place));
        completion(http::SharedBytes(held, &held->first));
      });
}

std::string NodeBackend::model_tag() const {
  const sgd::Run& run = base_.run();
  if (run.info() == nullptr || !base_.rule) {
    return data_.initial() == nullptr ? "" : data_.initial()->start;
  }
  const bool is_kept = run.phase() >= sgd::Phase::kConfirmed && run.final_record()->kept_row;
  // Sigmoids are fitted to a state when it turns out to be the last one.
  return hex(is_kept ? run.final_record()->kept_digest : run.replica()->digest()) +
         (sigmoids_of(run).empty() ? "" : "-p");
}

void NodeBackend::predict(http::PredictionQuery query,
                          std::move_only_function<void(http::Predictions)> completion) {
  const std::string tag = model_tag();
  if (tag.empty()) return completion(std::unexpected(kNoModel));
  if (predictions_.use_count() > kMostPredictions) return completion(std::unexpected(kTooMany));
  const Instant now = NodeBase::Clock::now();
  const bool is_final = base_.run().phase() >= sgd::Phase::kConfirmed;
  if (!ready_model_ ||
      (ready_model_->tag != tag && (is_final || now - ready_model_->made_at >= kFreshModel))) {
    ready_model_ = std::make_shared<ReadyModel>(ReadyModel{tag, now, model_maker()});
  }
  boost::asio::post(
      base_.background,
      [ready = ready_model_, query = std::move(query), place = predictions_,
       completion = std::move(completion)]() mutable { completion(ready->predict(query)); });
}

// ── What happens ──

void NodeBackend::publish_member(const membership::MemberEvent& event, std::string_view name) {
  constexpr std::string_view kPrefix = "member_";
  if (name.starts_with(kPrefix)) name.remove_prefix(kPrefix.size());
  const std::uint64_t id = event.member.short_id();
  if (event.type == membership::MemberEventType::kReaped) {
    changes_.erase(id);
  } else if (event.type != membership::MemberEventType::kMetaChanged) {
    changes_[id] = {std::string(name), event.evidence};
  }
  http::MemberStatus row = row_of(event.member);
  row.change = name;
  server_.publish("member", json_of(row));
}

void NodeBackend::publish_evaluations() {
  const auto& history = base_.run().history();
  if (history.size() < published_points_) published_points_ = 0;  // that of another run
  for (; published_points_ < history.size(); ++published_points_) {
    server_.publish("evaluation", json_of(row_of(history[published_points_])));
  }
}

void NodeBackend::publish_result() {
  publish_evaluations();
  const http::Finished end{status(), report()};
  server_.publish(end.report.complete ? "finished" : "uploading", json_of(end));
}

void NodeBackend::publish_leaders() {
  const sgd::Run& run = base_.run();
  const std::pair leaders(run.nominee(), run.rounds() == nullptr ? 0 : run.rounds()->coordinator());
  if (leaders == std::exchange(published_leaders_, leaders)) return;
  const http::ClusterInfo now = cluster();
  server_.publish("coordinator", json_of(http::Leaders{now.coordinator, now.evaluator}));
}

// ── What is done ──

http::Done NodeBackend::request_stop(std::string_view reason) {
  const sgd::Run& run = base_.run();
  if (run.info() == nullptr) {
    return refused(Problem::kConflict, "no run is under way");
  }
  if (run.phase() > sgd::Phase::kTraining || run.stop_order()) {
    return refused(Problem::kConflict,
                   "the run is over; hogwild leave HOST:PORT ends a node that serves its result");
  }
  base_.call_run(&sgd::Run::request_stop, std::string(reason));
  return {};
}

http::Done NodeBackend::request_leave() {
  base_.leave(kDone, "asked to");
  return {};
}

http::Done NodeBackend::request_join(const HostPort& peer) {
  if (seeds_.add(peer)) return {};
  return refused(Problem::kConflict, "too many addresses to join are waiting already");
}

http::Done NodeBackend::set_log_level(int level) {
  base_.options.log.level = level;
  base_.log.set_level(static_cast<LogLevel>(level));
  return {};
}

http::Done NodeBackend::remove_member(std::string_view id) {
  if (id.size() < kFewestIdDigits) {
    return refused(Problem::kNotFound, "expected 8 or more digits of an id; see /v1/members");
  }
  const auto& members = base_.members().all();
  const auto is_meant = [&](const membership::Member& candidate) {
    return membership::to_string(candidate.profile.id).starts_with(id);
  };
  const auto member = std::ranges::find_if(members, is_meant);
  if (member == members.end()) {
    return refused(Problem::kNotFound,
                   fmt::format("no member has an id that begins with {}; see /v1/members", id));
  }
  if (std::ranges::count_if(members, is_meant) > 1) {
    return refused(Problem::kConflict, "several ids begin like this; give more digits");
  }
  if (!base_.core->remove(member->short_id(), NodeBase::Clock::now(), base_.outbox)) {
    const bool has_left = member->state == membership::MemberState::kLeft;
    return refused(Problem::kConflict,
                   fmt::format("{} {}", member->profile.name,
                               has_left ? "has left already, and is listed for 10 minutes"
                                        : "is alive; send POST /v1/leave to that member"));
  }
  return {};
}

}  // namespace hogwild::daemon
