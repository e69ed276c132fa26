#pragma once

#include <expected>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "http/api/prometheus.hpp"
#include "http/api/timeline.hpp"
#include "http/api/types.hpp"
#include "http/body.hpp"
#include "http/url.hpp"

namespace hogwild::http {

/// The rules that decide which HTTP requests a node accepts.
struct AccessPolicy {
  /// The bearer token. It is required for changes, and lets anyone read values from the rows. If
  /// it is unset, all changes are rejected.
  std::optional<std::string> token;
  /// Host names accepted in the Host header, in addition to `localhost` and any IP address.
  std::vector<std::string> hosts;
};

/// Who receives a response. This decides whether it may have values from the rows, such as
/// categories, words, ranges and test labels. The names of columns and classes are not such values.
enum class Audience {
  kPublic,   ///< Any client. It receives no values from the rows.
  kTrusted,  ///< The owner of this process on the same machine, or a client with the token.
};

/// An error with which a Backend rejects a request. The request has had no effect.
struct ApiError {
  /// The HTTP status code of the error response.
  enum Code : unsigned { kInvalid = 400, kNotFound = 404, kConflict = 409, kUnavailable = 503 };
  Code status = kUnavailable;
  std::string detail;  ///< A human-readable sentence.
};

/// Returns an ApiError that converts to any ApiResult.
[[nodiscard]] inline std::unexpected<ApiError> api_error(ApiError::Code code, std::string detail) {
  return std::unexpected(ApiError{code, std::move(detail)});
}

/// The file format of a model download. Only kBinaryWithState can reveal training rows.
enum class ModelFormat { kLiblinear, kCsv, kBinary, kBinaryWithState };
/// The format of the rows sent to /v1/predict. CSV and text need a model trained on that format.
enum class RowFormat { kSvmlight, kCsv, kText, kJson };
/// The arguments of `POST /v1/predict`.
struct PredictionQuery {
  std::string rows;                 ///< The request body: the rows to predict, not yet parsed.
  std::optional<RowFormat> from{};  ///< Empty if the request names no format.
  bool with_probabilities = false;  ///< True to return class probabilities instead of scores.
  bool with_contributions = false;  ///< True to add each term's part of the scores.
  /// If set, only the given number of most likely classes is returned. Implies
  /// `with_probabilities`.
  std::optional<std::size_t> top{};
  /// How many words of each text to return for and against the prediction; 0 for none.
  std::size_t words = 0;
  Audience audience = Audience::kPublic;  ///< Decides whether warnings quote the training data.
};

/// The result of a Backend call: a value, or the error to send to the client.
template <typename T>
using ApiResult = std::expected<T, ApiError>;
/// The bytes of an exported model file, or an error.
using ExportResult = ApiResult<SharedBytes>;
using ExportCallback = std::move_only_function<void(ExportResult)>;
/// The response to `POST /v1/predict`.
struct PredictedRows {
  RowFormat from;        ///< The format in which the request was read.
  std::string body;      ///< JSON for JSON, CSV for CSV, or else one line per row.
  std::string digest{};  ///< Identifies the model that has made the predictions.
};
/// The predictions, or an error.
using PredictResult = ApiResult<PredictedRows>;
using PredictCallback = std::move_only_function<void(PredictResult)>;

class Backend;

/// The interface behind the routes that both a node and `hogwild serve` have.
///
/// Thread safety: all methods are called on the network thread and must not block. predict() is
/// asynchronous: it calls `completion` exactly once, from any thread.
class PredictionBackend {
 public:
  virtual ~PredictionBackend() = default;

  /// Returns the interface behind the other routes, or null if this process is not a node.
  [[nodiscard]] virtual Backend* as_node() { return nullptr; }

  /// Returns true if clients connect with HTTPS.
  [[nodiscard]] virtual bool uses_tls() const = 0;
  /// Describes the current model, for `GET /v1/model`.
  [[nodiscard]] virtual ModelSummary model_summary() const = 0;
  /// Writes all Prometheus metrics to `out`, for `GET /metrics`.
  virtual void metrics(MetricsWriter& out) const = 0;
  /// Returns the results of the liveness, readiness and startup checks.
  [[nodiscard]] virtual Health health() const = 0;
  /// Returns a string that changes whenever the model changes, for use in an ETag. Returns an
  /// empty string if there is no model yet; export_model() and predict() must then not be called.
  [[nodiscard]] virtual std::string model_tag() const = 0;
  /// Serializes the current model in `format` and passes the bytes to `completion`. It is
  /// asynchronous like predict(). REQUIRES: `format` is kCsv, unless this process is a node.
  virtual void export_model(ModelFormat format, ExportCallback completion) = 0;
  /// Applies the current model to the rows of `query` and passes the output to `completion`.
  virtual void predict(PredictionQuery query, PredictCallback completion) = 0;
  /// Logs that the server delays or refuses requests. It is called at most once per minute.
  virtual void warn_of_overload(std::string_view reason) = 0;
};

/// The interface through which the HTTP API reads the state of a node and controls the node.
///
/// Thread safety: as for PredictionBackend.
class Backend : public PredictionBackend {
 public:
  [[nodiscard]] Backend* as_node() final { return this; }

  /// Returns the state of the node, the cluster and the run, for `GET /v1/status`.
  [[nodiscard]] virtual NodeStatus status(Audience audience) const = 0;
  /// Returns all known members, including dead ones, for `GET /v1/members`.
  [[nodiscard]] virtual MemberList members() const = 0;
  /// Returns all evaluations of the run, oldest first, for `GET /v1/training/history`.
  [[nodiscard]] virtual History history() const = 0;
  /// Returns the throughput of each node and the events of the run, as served by
  /// `GET /v1/training/timeline`.
  [[nodiscard]] virtual Timeline timeline() const = 0;
  /// Returns the log lines that match `query`, oldest first, for `GET /v1/logs`.
  [[nodiscard]] virtual Logs logs(const LogQuery& query) const = 0;
  /// Returns the effective settings and their sources, for `GET /v1/config`.
  [[nodiscard]] virtual Config config() const = 0;
  /// Returns the output files of the run, for `GET /v1/report`. Only these can be downloaded.
  [[nodiscard]] virtual ReportStatus report(Audience audience) const = 0;

  /// Asks the whole cluster to stop the run. `reason` is reported as the run's `stop_reason`.
  virtual ApiResult<void> request_stop(std::string_view reason) = 0;
  /// Asks this node to leave the cluster and exit.
  virtual ApiResult<void> request_leave() = 0;
  /// Asks this node to join a cluster through the node at `peer`. Does not wait for the join.
  virtual ApiResult<void> request_join(const HostPort& peer) = 0;
  /// Changes the log level of this node, from 0 (warnings and results) to 3 (every message).
  /// REQUIRES: 0 <= level <= 3.
  virtual ApiResult<void> set_log_level(int level) = 0;
  /// Marks a suspect or dead member as having left. `id` is its id, or a unique prefix of it.
  virtual ApiResult<void> remove_member(std::string_view id) = 0;
};

}  // namespace hogwild::http
