#include "daemon/serving/model_server.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cmath>
#include <csignal>
#include <new>
#include <numeric>
#include <utility>

#include "daemon/os/clocks.hpp"
#include "daemon/os/task.hpp"
#include "daemon/os/version.hpp"
#include "sgd/model/incomplete_model.hpp"
#include "sgd/model/model_file.hpp"
#include "sgd/model/positive_class.hpp"

namespace hogwild::daemon {
namespace {

/// The network thread predicts bodies up to this size itself.
constexpr std::size_t kMaxInlineBytes = 4096;
/// The time that open requests get to finish at shutdown.
constexpr std::chrono::seconds kDrainTimeout{10};

double to_unix_seconds(http::WallTime time) {
  return std::chrono::duration<double>(time.time_since_epoch()).count();
}

/// Loads the model again. Unlike the first load, it must neither block forever nor end the process.
sgd::Result<LoadedModel> reload_served_model(const ModelOptions& options) {
  const std::filesystem::path& path = options.model;
  std::error_code error;
  if (path == "-" || is_other(path, error)) {
    return sgd::file_error(path.string(), "only a regular file can be reloaded");
  }
  try {
    return load_served_model(options);
  } catch (const std::bad_alloc&) {
    return sgd::file_error(path.string(),
                           "not enough memory to hold both the old and the new model");
  }
}

}  // namespace

sgd::Result<LoadedModel> load_served_model(const ModelOptions& options) {
  const std::filesystem::path& path = options.model;
  std::string digest;
  auto read = sgd::load_model(path.string(), sgd::ModelFields::kWithoutState, &digest);
  if (!read) return std::unexpected(std::move(read.error()));
  if (const auto set = sgd::set_decision(options.positive, options.threshold, *read); !set) {
    return sgd::file_error(path.string(), set.error());
  }

  auto served = std::make_shared<const ServedModel>(std::move(*read), digest);
  const sgd::LinearModel& model = served->model();
  http::ModelSummary summary = describe_model_file(model, path, std::move(digest));
  summary.loaded_at = wall_now();
  return LoadedModel{std::move(served), std::move(summary),
                     std::make_shared<AnswerCounters>(model)};
}

ModelServer::ModelServer(ServeOptions options, LoadedModel model, std::optional<std::string> token,
                         Logging& log)
    : options_(std::move(options)),
      log_(log),
      model_(std::move(model)),
      started_at_(wall_now()),
      signals_(io_),
      server_(io_,
              {.certificate = options_.http_cert,
               .key = options_.http_key,
               .max_connections = http::claim_connections(/*wanted=*/4096, /*other_files=*/128)},
              *this),
      workers_(options_.threads) {
  add_daemon_signals(signals_);

  http::AccessPolicy access{.token = std::move(token), .hosts = options_.http_hosts};
  access.hosts.push_back(host_name());
  access.hosts.push_back(options_.http.host);
  server_.set_access(std::move(access));
}

std::expected<std::string, std::string> ModelServer::listen() {
  const auto bound = server_.listen(options_.http);
  if (!bound) {
    return std::unexpected(
        fmt::format("--http {}: {}{}", options_.http.text(), bound.error().message,
                    bound.error().is_port_in_use ? "; choose another port with --http" : ""));
  }
  options_.http.port = bound->port;
  return options_.http_url();
}

int ModelServer::run() {
  log_.event(LogLevel::kMinimal, "started",
             {{"model", options_.model.string()},
              {"digest", *model_.summary.digest},
              {"http", options_.http_url()},
              {"version", version()},
              {"pid", ::getpid()}});
  warn_of_model();

  wait_for_signal();
  notify_systemd("READY=1\nSTATUS=" + options_.http_url());
  feed_watchdog(io_);
  io_.run();
  return exit_code_.value_or(kDone);
}

// ── Requests ──

void ModelServer::predict(http::PredictionQuery query, http::PredictCallback completion) {
  if (query.rows.size() <= kMaxInlineBytes) {
    completion(model_.served->predict(query, input_counters_, *model_.answers));
    return;
  }

  // A large request waits for a worker thread, and holds its reservation until it is answered.
  auto reservation = waiting_bytes_.reserve(query);
  if (!reservation) {
    completion(std::unexpected(std::move(reservation.error())));
    return;
  }
  post_task(workers_,
            [this, served = model_.served, answers = model_.answers, query = std::move(query),
             completion = std::move(completion), reservation = std::move(*reservation)]() mutable {
              completion(served->predict(query, input_counters_, *answers));
            });
}

void ModelServer::export_model(http::ModelFormat /*format*/, http::ExportCallback completion) {
  post_task(loader_, [served = model_.served, completion = std::move(completion)]() mutable {
    completion(served->weight_table());
  });
}

// The server listens only while it has a model, and a failed reload keeps that model.
http::Health ModelServer::health() const {
  return {
      .live = {{"ping", ""}},
      .ready = {{"model_loaded", ""}, {"not_stopping", exit_code_ ? "the server is stopping" : ""}},
      .startup = {{"model_loaded", ""}}};
}

void ModelServer::metrics(http::MetricsWriter& out) const {
  const http::ModelSummary& model = model_.summary;
  http::add_process_metrics(out, version(), to_unix_seconds(started_at_));
  out.gauge("hogwild_model_info", "Always 1; the labels identify the model being served.")
      .sample(1, {{"file", *model.file}, {"digest", *model.digest}});
  out.gauge("hogwild_model_load_time_seconds",
            "Time at which the served model was loaded, in seconds since the Unix epoch.")
      .sample(to_unix_seconds(*model.loaded_at));
  out.counter("hogwild_model_reloads_total", "Reloads of the model file, by result.")
      .samples("result", {{"ok", reloads_total_}, {"failed", failed_reloads_total_}});
  input_counters_.write_to(out, model_.served->model().recipe.get());
  model_.answers->write_to(out);
  server_.metrics().write_to(out);
}

// ── Signals ──

// SIGHUP reloads files, unless the terminal has hung up. A second Ctrl-C exits immediately.
void ModelServer::wait_for_signal() {
  signals_.async_wait([this](const boost::system::error_code& error, int signal) {
    if (error) return;
    if (signal == SIGINT && interrupts_.record() == InterruptKind::kSecond) ::_exit(kInterrupted);

    const bool is_shutting_down = exit_code_.has_value();
    if (!is_shutting_down) {
      if (signal == SIGHUP && !terminal_.has_hung_up()) {
        reload_files();
      } else {
        shut_down(signal);
      }
    }
    wait_for_signal();
  });
}

void ModelServer::shut_down(int signal) {
  exit_code_ = signal == SIGINT ? kInterrupted : kDone;
  log_.event(LogLevel::kMinimal, "stopping", {{"exit_code", *exit_code_}});
  notify_systemd("STOPPING=1");
  server_.drain(kDrainTimeout, [this] { io_.stop(); });
}

void ModelServer::reload_files() {
  log_.warn_if_failed("log_reopen_failed", log_.reopen());
  log_.warn_if_failed("certificate_reload_failed", server_.load_certificate());
  start_model_reload();
}

// Loads the model file on the loader thread. If a reload is running, it may have read the file
// before the latest change, so another reload follows it.
void ModelServer::start_model_reload() {
  is_reload_pending_ = is_reloading_;
  if (is_reloading_) return;

  is_reloading_ = true;
  post_task(loader_, [this, options = ModelOptions(options_)] {
    post_task(io_, [this, loaded = reload_served_model(options)]() mutable {
      finish_model_reload(std::move(loaded));
    });
  });
}

// Switches to the `loaded` model, or keeps the old model if loading has failed.
void ModelServer::finish_model_reload(sgd::Result<LoadedModel> loaded) {
  if (loaded) {
    ++reloads_total_;

    // The counts of the answers continue, unless their classes have another meaning now.
    const http::ModelSummary& old_summary = model_.summary;
    if (loaded->summary.task == old_summary.task &&
        loaded->summary.classes == old_summary.classes) {
      loaded->answers = model_.answers;
    }

    // Freeing a large model takes time, so an empty task takes the old one to the loader thread.
    post_task(loader_, [old = std::exchange(model_, std::move(*loaded))] {});
    log_.event(LogLevel::kMinimal, "model_reloaded", {{"digest", *model_.summary.digest}});
    warn_of_model();
  } else {
    ++failed_reloads_total_;
    // The reason may quote the file, which clients may not read.
    model_.summary.reload_error =
        "the file could not be loaded; see the server's log for the reason";
    log_.warning("model_reload_failed",
                 {{"digest", *model_.summary.digest}, {"reason", loaded.error().message()}});
  }

  is_reloading_ = false;
  if (is_reload_pending_) start_model_reload();
}

// Only JSON responses have room for warnings, so the log has this one too.
void ModelServer::warn_of_model() {
  const sgd::LinearModel& model = model_.served->model();
  if (!model.shortfall.empty()) {
    log_.warning("model_incomplete", {{"reason", sgd::describe_incomplete_model(model)}});
  }
  if (sgd::has_shifted_probabilities(model)) {
    log_.warning("probabilities_shifted", {{"reason", sgd::kShiftedProbabilitiesWarning}});
  }
}

}  // namespace hogwild::daemon
