#pragma once

#include <boost/asio/io_context.hpp>
#include <boost/asio/signal_set.hpp>
#include <boost/asio/thread_pool.hpp>
#include <cstdint>
#include <expected>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>

#include "daemon/log/logging.hpp"
#include "daemon/options/options.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/interrupt_tracker.hpp"
#include "daemon/os/process.hpp"
#include "daemon/serving/served_model.hpp"
#include "daemon/serving/waiting_bytes.hpp"
#include "http/server/server.hpp"

namespace hogwild::daemon {

/// A model that was loaded from a file, and its description for `GET /v1/model`.
struct LoadedModel {
  std::shared_ptr<const ServedModel> served;
  http::ModelSummary summary;
  std::shared_ptr<AnswerCounters> answers;
};

/// Loads and prepares `options.model`, with its --positive and --threshold.
/// Fails if the file is unreadable or not a valid model, or if these options are not valid for the
/// model.
[[nodiscard]] sgd::Result<LoadedModel> load_served_model(const ModelOptions& options);

/// The process of `hogwild serve`: answers HTTP requests with the model in one file, and reloads
/// that file on SIGHUP. The server is not a member of any cluster.
///
/// The network thread answers small requests itself, because passing one to another thread takes
/// longer than predicting it. Larger requests go to a pool of --threads threads. One more thread
/// loads models, so requests never wait for a reload.
/// Thread safety: use it only on the thread that calls run().
class ModelServer final : public http::PredictionBackend {
 public:
  /// Creates a server for `model`, which came from `options.model`, and installs the signal
  /// handlers. `token` is the content of --http-token-file. `log` must outlive the server.
  ModelServer(ServeOptions options, LoadedModel model, std::optional<std::string> token,
              Logging& log);

  /// Binds the server to --http, and returns its URL. Returns a message for the user on failure.
  [[nodiscard]] std::expected<std::string, std::string> listen();
  /// Serves until SIGTERM or SIGINT, lets open requests finish, and returns the exit code.
  [[nodiscard]] int run();

  // Implementation of http::PredictionBackend.
  [[nodiscard]] bool uses_tls() const override { return !options_.http_cert.empty(); }
  [[nodiscard]] http::ModelSummary model_summary() const override { return model_.summary; }
  void metrics(http::MetricsWriter& out) const override;
  [[nodiscard]] http::Health health() const override;
  [[nodiscard]] std::string model_tag() const override { return *model_.summary.digest; }
  void export_model(http::ModelFormat format, http::ExportCallback completion) override;
  void predict(http::PredictionQuery query, http::PredictCallback completion) override;
  void warn_of_overload(std::string_view reason) override {
    log_.warning("http_overloaded", {{"reason", reason}});
  }

 private:
  void wait_for_signal();
  void shut_down(int signal);
  void reload_files();
  void start_model_reload();
  void finish_model_reload(sgd::Result<LoadedModel> loaded);
  void warn_of_model();

  ServeOptions options_;
  Logging& log_;
  LoadedModel model_;
  http::WallTime started_at_;
  WaitingBytes waiting_bytes_;
  InputCounters input_counters_;
  std::uint64_t reloads_total_ = 0;
  std::uint64_t failed_reloads_total_ = 0;
  bool is_reloading_ = false;
  bool is_reload_pending_ = false;  ///< True if a SIGHUP arrived during a reload.
  std::optional<int> exit_code_;    ///< Set once the shutdown has begun.
  InterruptTracker interrupts_;
  Terminal terminal_;  ///< Reads how SIGHUP is handled, so it precedes `signals_`.
  boost::asio::io_context io_{1};
  boost::asio::signal_set signals_;
  http::Server server_;
  // The threads post to `io_`, so they come last and are joined first.
  boost::asio::thread_pool workers_;
  boost::asio::thread_pool loader_{1};
};

}  // namespace hogwild::daemon
