#pragma once

#include <expected>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "http/body.hpp"
#include "http/metrics.hpp"
#include "http/status.hpp"
#include "http/url.hpp"

namespace hogwild::http {

/// Which requests a node accepts.
struct AccessPolicy {
  /// The bearer token that changes need. Without one, all changes are refused.
  std::optional<std::string> token;
  /// Names that a Host header may have besides `localhost` and any address.
  std::vector<std::string> hosts;
};

/// Why a node refuses a request. Its state is unchanged.
struct ApiError {
  enum Code : unsigned { kInvalid = 400, kNotFound = 404, kConflict = 409, kUnavailable = 503 };
  Code status = kUnavailable;
  std::string detail;  ///< One sentence for people.
};

enum class ModelFormat { kLiblinear, kCsv, kBinary };
/// The form of the rows to predict. CSV and text need a model that was trained on that form.
enum class RowFormat { kSvmlight, kCsv, kText };
struct PredictionQuery {
  std::string rows;
  RowFormat from = RowFormat::kSvmlight;
  bool with_probabilities = false;
};

template <typename T> using ApiResult = std::expected<T, ApiError>;
using ExportResult = ApiResult<SharedBytes>;
/// One line per row.
using PredictResult = ApiResult<std::string>;

/// What the router needs from a node: values to show, and a few actions.
///
/// Threads: everything is called on the network thread and must not block. Slow work belongs to
/// export_model() and predict(), which call their completion once, from any thread.
class Backend {
 public:
  virtual ~Backend() = default;

  [[nodiscard]] virtual NodeStatus status() const = 0;
  [[nodiscard]] virtual MemberList members() const = 0;
  [[nodiscard]] virtual History history() const = 0;
  [[nodiscard]] virtual Deltas deltas() const = 0;
  [[nodiscard]] virtual ModelSummary model_summary() const = 0;
  virtual void metrics(MetricsWriter& out) const = 0;
  [[nodiscard]] virtual Health health() const = 0;
  /// Oldest first.
  [[nodiscard]] virtual Logs logs(const LogQuery& query) const = 0;
  [[nodiscard]] virtual Config config() const = 0;
  /// Clients may download the files that it lists.
  [[nodiscard]] virtual ReportStatus report() const = 0;

  /// Identifies the current model, and changes with it. Empty without a model.
  [[nodiscard]] virtual std::string model_tag() const = 0;
  virtual void export_model(ModelFormat format,
                            std::move_only_function<void(ExportResult)> completion) = 0;
  virtual void predict(PredictionQuery query,
                       std::move_only_function<void(PredictResult)> completion) = 0;

  /// Ends the run of the whole cluster. `reason` becomes its stop_reason.
  virtual ApiResult<void> request_stop(std::string_view reason) = 0;
  /// This node leaves the cluster and ends.
  virtual ApiResult<void> request_leave() = 0;
  virtual ApiResult<void> request_join(const HostPort& peer) = 0;
  /// REQUIRES: 0 <= level <= 3.
  virtual ApiResult<void> set_log_level(int level) = 0;
  /// Declares that a suspect or dead member has left.
  virtual ApiResult<void> remove_member(std::string_view id) = 0;
};

}  // namespace hogwild::http
