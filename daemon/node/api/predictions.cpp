// POST /v1/predict on a node, whose model changes while it trains.

#include <cassert>
#include <chrono>
#include <utility>

#include "daemon/node/api/backend.hpp"
#include "daemon/os/task.hpp"
#include "daemon/serving/served_model.hpp"

namespace hogwild::daemon {
namespace {

/// During training, predictions may use a model that is up to this old.
constexpr std::chrono::seconds kMaxCachedModelAge{1};

}  // namespace

/// A copy of the run's model that answers requests. The first request builds it.
///
/// Thread safety: `tag` and `created_at` never change, so any thread may read them. Everything else
/// belongs to the serving thread.
struct CachedModel {
  /// A string that changes whenever the model changes, to detect that this copy is stale.
  std::string tag;
  Instant created_at;
  std::function<sgd::LinearModel()> build;  ///< Builds the model. Cleared after the first call.
  sgd::Result<std::shared_ptr<const ServedModel>> served{};

  http::PredictResult predict(const http::PredictionQuery& query, InputCounters& counters) {
    try {
      if (build) served = std::make_shared<const ServedModel>(std::exchange(build, nullptr)());
    } catch (const std::exception& error) {  // A request must not end the run.
      served = sgd::file_error("the model", describe_exception(error));
    }
    if (served) return (*served)->predict(query, counters);
    return api_error(http::ApiError::kUnavailable, served.error().message());
  }
};

http::ModelSummary NodeBackend::describe_model_interface() const {
  assert(context_.run().joined());
  const sgd::Run& run = context_.run();
  const sgd::RunSpec& spec = *run.spec();
  sgd::LinearModel model = sgd::make_empty_model(spec.constants.labels, spec.constants.positive);
  model.loss = spec.settings.loss;
  model.threshold = spec.settings.threshold;
  model.recipe = spec.recipe;
  return describe_interface(model);
}

void NodeBackend::predict(http::PredictionQuery query, http::PredictCallback completion) {
  const std::string tag = model_tag();
  const sgd::RunSettings& settings = context_.run().spec()->settings;
  if (query.with_probabilities && sgd::traits(settings.loss).has_probabilities() &&
      sgd::shifts_probabilities(settings.class_weight) &&
      !std::exchange(has_warned_of_probabilities_, true)) {
    context_.log.warning("probabilities_shifted", {{"reason", sgd::kShiftedProbabilitiesWarning}});
  }
  auto reservation = waiting_bytes_.reserve(query);
  if (!reservation) return completion(std::unexpected(std::move(reservation.error())));
  waiting_predictions_.push_back(
      {std::move(query), std::move(*reservation), std::move(completion)});
  if (waiting_predictions_.size() > 1) return;  // The first request waits for a copy of the model.
  const Instant now = Clock::now();
  const bool is_final = context_.run().phase() >= sgd::Phase::kConfirmed;
  if (cached_model_ && (cached_model_->tag == tag ||
                        (!is_final && now - cached_model_->created_at < kMaxCachedModelAge))) {
    return start_predictions();
  }
  drop_cached_model();
  with_model([this](ModelSource source) {
    cached_model_ =
        std::make_shared<CachedModel>(CachedModel{model_tag(), Clock::now(), std::move(source)});
    start_predictions();
    context_.schedule(kMaxCachedModelAge, [this, cached = std::weak_ptr(cached_model_)] {
      if (cached_model_ && cached_model_ == cached.lock() && cached_model_->tag != model_tag()) {
        drop_cached_model();
      }
    });
  });
}

// Freeing a large model takes time, too.
void NodeBackend::drop_cached_model() {
  post_task(context_.serving_thread, [stale = std::move(cached_model_)] {});
}

void NodeBackend::start_predictions() {
  for (PredictionRequest& waiting : waiting_predictions_) {
    post_task(context_.serving_thread, [cached = cached_model_, counters = input_counters_,
                                        request = std::move(waiting)]() mutable {
      request.completion(cached->predict(request.query, *counters));
    });
  }
  waiting_predictions_.clear();
}

}  // namespace hogwild::daemon
