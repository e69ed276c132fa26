#pragma once

// daemon/serving/ answers POST /v1/predict, for `hogwild serve` and for nodes.
//
//   ServedModel     a model with the tables that predictions need; turns a request into a response
//   json_input      passes these rows to the reader of the model's own input format
//   json_output     writes the JSON response
//   InputCounters   counts the predicted rows and their unknown values, for /metrics
//   AnswerCounters  counts the predicted classes and scores, for /metrics
//   WaitingBytes    limits the memory of the requests that wait for a thread
//   ModelServer     the process of `hogwild serve`: a model file, an HTTP server, and signals
//
// A ServedModel never changes. To replace the model, its owner builds another one, and requests
// that have begun keep the old one alive through a shared_ptr.

#include <filesystem>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>

#include "daemon/serving/answer_counters.hpp"
#include "daemon/serving/input_counters.hpp"
#include "http/api/backend.hpp"
#include "sgd/input/table/features/row_converter.hpp"
#include "sgd/model/model_file.hpp"
#include "sgd/model/predictor.hpp"

namespace hogwild::daemon {

/// Returns the fields of `GET /v1/model` that describe the input and the output of `model`, whose
/// weights are not used.
[[nodiscard]] http::ModelSummary describe_interface(const sgd::LinearModel& model);
/// Returns describe_interface() for the `model` in the file `path`, with its `digest` and its size.
[[nodiscard]] http::ModelSummary describe_model_file(const sgd::LinearModel& model,
                                                     const std::filesystem::path& path,
                                                     std::string digest);

/// A model that is ready to answer prediction requests.
///
/// Thread safety: all methods may be called concurrently.
class ServedModel {
 public:
  /// Prepares `model`, in time proportional to its size. Its answers name the `digest`.
  ServedModel(sgd::LinearModel model, std::string digest);

  /// Predicts the rows in `query`. Returns JSON for JSON, CSV for CSV, or else a line per row.
  /// Returns a 400 error if the rows are malformed or too many, or if the model does not support
  /// the query. Adds the rows of a successful request to `counters`, and its predictions to
  /// `answers`.
  [[nodiscard]] http::PredictResult predict(const http::PredictionQuery& query,
                                            InputCounters& counters, AnswerCounters& answers) const;

  /// Returns the table of weights as CSV. Concurrent downloads share one copy.
  [[nodiscard]] http::ExportResult weight_table() const;

  [[nodiscard]] const sgd::LinearModel& model() const { return model_; }

 private:
  using Answer = std::expected<std::string, std::string>;

  [[nodiscard]] Answer predict_json(const http::PredictionQuery& query, InputCounters& counters,
                                    const sgd::Predictor::Visitor& observe) const;
  [[nodiscard]] Answer predict_lines(const http::PredictionQuery& query, http::RowFormat from,
                                     InputCounters& counters,
                                     const sgd::Predictor::Visitor& observe) const;
  [[nodiscard]] std::expected<void, std::string> validate_row_count(
      std::size_t rows, const http::PredictionQuery& query) const;
  [[nodiscard]] std::span<const std::string> class_names() const;

  const sgd::LinearModel model_;
  const std::string digest_;
  std::optional<sgd::RowConverter> converter_;  ///< Applies the model's recipe.
  const sgd::Predictor predictor_{model_, class_names()};
  mutable std::mutex weight_table_mutex_;
  mutable std::weak_ptr<const std::string> weight_table_;
};

}  // namespace hogwild::daemon
