// POST /v1/predict on a node, whose model changes while it trains.

#include <cassert>
#include <chrono>
#include <utility>

#include "daemon/node/api/backend.hpp"
#include "daemon/os/task.hpp"
#include "daemon/report/run_files.hpp"
#include "daemon/serving/served_model.hpp"
#include "sgd/base/ids.hpp"

namespace hogwild::daemon {
namespace {

/// During training, predictions may use a model that is up to this old.
constexpr std::chrono::seconds kMaxCachedModelAge{1};

}  // namespace

/// A copy of the run's model that answers requests. The first request builds it.
///
/// Thread safety: `tag`, `digest` and `created_at` never change, so any thread may read them.
/// Everything else belongs to the serving thread.
struct CachedModel {
  /// A string that changes whenever the model changes, to detect that this copy is stale.
  std::string tag;
  std::string digest;  ///< Identifies the model in its answers.
  Instant created_at;
  std::function<sgd::LinearModel()> build;  ///< Builds the model. Cleared after the first call.
  sgd::Result<std::shared_ptr<const ServedModel>> served{};

  http::PredictResult predict(const http::PredictionQuery& query, InputCounters& counters,
                              AnswerCounters& answers) {
    try {
      if (build) {
        // The function holds a copy of the run's state, which is freed with it.
        const auto build_once = std::exchange(build, nullptr);
        served = std::make_shared<const ServedModel>(build_once(), digest);
      }
    } catch (const std::exception& error) {  // A request must not end the run.
      served = sgd::file_error("the model", describe_exception(error));
    }

    if (served) return (*served)->predict(query, counters, answers);
    return api_error(http::ApiError::kUnavailable, served.error().message());
  }
};

sgd::LinearModel NodeBackend::make_weightless_model() const {
  assert(context_.run().joined());
  const sgd::Run& run = context_.run();
  const sgd::RunSpec& spec = *run.spec();
  sgd::LinearModel model = sgd::make_empty_model(spec.constants.labels, spec.constants.positive);
  model.loss = spec.settings.loss;
  model.threshold = spec.settings.threshold;
  model.recipe = spec.recipe;
  return model;
}

http::ModelSummary NodeBackend::describe_model_interface() const {
  return describe_interface(make_weightless_model());
}

// Prometheus would miss the first increase of a new series, so a run has zeros from its start.
void NodeBackend::add_answer_metrics(http::MetricsWriter& out) const {
  if (answer_counters_) {
    answer_counters_->write_to(out);
  } else if (context_.run().joined()) {
    AnswerTally(make_weightless_model()).write_to(out);
  }
}

void NodeBackend::predict(http::PredictionQuery query, http::PredictCallback completion) {
  if (services_.results.withholds_model()) {
    completion(api_error(http::ApiError::kUnavailable, std::string(kIncompleteModelNotice)));
    return;
  }
  if (query.with_probabilities) warn_of_shifted_probabilities();

  auto reservation = waiting_bytes_.reserve(query);
  if (!reservation) {
    completion(std::unexpected(std::move(reservation.error())));
    return;
  }
  waiting_predictions_.push_back(
      {std::move(query), std::move(*reservation), std::move(completion)});

  // If an earlier request is waiting, the model is already being copied, for this request too.
  if (waiting_predictions_.size() > 1) return;
  if (is_cached_model_usable()) {
    start_predictions();
  } else {
    drop_cached_model();
    with_model([this](ModelSource source) { cache_model_and_predict(std::move(source)); });
  }
}

// Warns once if the run's class weights distort its probabilities.
void NodeBackend::warn_of_shifted_probabilities() {
  const sgd::RunSettings& settings = context_.run().spec()->settings;
  const bool is_shifted = sgd::traits(settings.loss).has_probabilities() &&
                          sgd::shifts_probabilities(settings.class_weight);
  if (!is_shifted || has_warned_of_probabilities_) return;

  has_warned_of_probabilities_ = true;
  context_.log.warning("probabilities_shifted", {{"reason", sgd::kShiftedProbabilitiesWarning}});
}

// Returns the digest of the model's file, or of the run's state as long as there is no file.
std::string NodeBackend::name_answering_model() const {
  return services_.results.model_digest().value_or(sgd::hex(context_.run().state()->digest()));
}

// During training, a slightly stale copy will do. After the run, only the final model may answer.
bool NodeBackend::is_cached_model_usable() const {
  if (!cached_model_) return false;
  if (cached_model_->tag == model_tag() && cached_model_->digest == name_answering_model()) {
    return true;
  }
  const bool is_final = context_.run().phase() >= sgd::Phase::kConfirmed;
  return !is_final && Clock::now() - cached_model_->created_at < kMaxCachedModelAge;
}

// Caches a new copy of the model, and answers the waiting requests with it.
void NodeBackend::cache_model_and_predict(ModelSource source) {
  if (!answer_counters_) {
    answer_counters_ = std::make_shared<AnswerCounters>(make_weightless_model());
  }
  cached_model_ = std::make_shared<CachedModel>(CachedModel{.tag = model_tag(),
                                                            .digest = name_answering_model(),
                                                            .created_at = Clock::now(),
                                                            .build = std::move(source)});
  start_predictions();

  // Free the copy once it is too old to be used, even if no further request arrives.
  context_.schedule(kMaxCachedModelAge, [this, cached = std::weak_ptr(cached_model_)] {
    const bool is_still_cached = cached_model_ && cached_model_ == cached.lock();
    if (is_still_cached && cached_model_->tag != model_tag()) drop_cached_model();
  });
}

// Freeing a large model takes time, so an empty task takes the model to the serving thread.
void NodeBackend::drop_cached_model() {
  post_task(context_.serving_thread, [stale = std::move(cached_model_)] {});
}

// Passes all waiting requests to the serving thread. REQUIRES: there is a cached model.
void NodeBackend::start_predictions() {
  for (PredictionRequest& waiting : waiting_predictions_) {
    post_task(context_.serving_thread,
              [cached = cached_model_, counters = input_counters_, answers = answer_counters_,
               request = std::move(waiting)]() mutable {
                request.completion(cached->predict(request.query, *counters, *answers));
              });
  }
  waiting_predictions_.clear();
}

}  // namespace hogwild::daemon
