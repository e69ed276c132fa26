#pragma once

#include <memory>
#include <optional>

#include "sgd/job/stages/reduction.hpp"

namespace hogwild::sgd {

/// One member's view of the progress of the refinement.
///
/// The *saved request* is the latest ReduceRequest that the solver can resume from. It is part of
/// the run's state, and is stored in checkpoints and snapshots. A new coordinator continues from
/// this request. A line search also tries poor weights, so a request is saved only when the next
/// request shows that the solver accepted its weights. A saved pass includes the best model so far,
/// which is the result if the new coordinator has no time to improve on it.
class RefinementProgress {
 public:
  /// A member that falls this many passes behind another member fetches that member's saved
  /// request. The value was chosen by hand, to balance the cost of transfers against the number of
  /// passes repeated after a takeover.
  static constexpr std::uint64_t kMaxLag = 3;

  /// Records a request that this member has made or answered.
  void note_request(std::shared_ptr<const ReduceRequest> request) {
    if (!request->has_weights()) return;

    // The request for the final metrics holds the refined model, so it can be saved immediately.
    const bool is_pass = request->kind == ReduceKind::kPass;
    if (!is_pass && !request->model->is_cancelled) save(request);

    const bool accepts_last_pass = is_pass && last_ && last_->pass &&
                                   request->pass->state.minimizer.accepted_pass == last_->passes();
    if (accepts_last_pass) {
      // Take the L-BFGS pairs from the new request, because they include the accepted step.
      const SolverPass accepted{last_->pass->request, last_->pass->state, request->pass->pairs,
                                complete_best_model(request->pass->best)};
      save(std::make_shared<ReduceRequest>(
          ReduceRequest{.pass = std::make_shared<const SolverPass>(accepted)}));
    }
    last_ = std::move(request);
  }

  /// Saves `request`, unless it is null or is not newer than the saved request.
  void save(std::shared_ptr<const ReduceRequest> request) {
    if (request && request->passes() > saved_pass()) saved_ = std::move(request);
  }

  /// Returns the saved request, or null before the solver's first step.
  [[nodiscard]] const std::shared_ptr<const ReduceRequest>& saved() const { return saved_; }
  [[nodiscard]] std::uint64_t saved_pass() const { return saved_ ? saved_->passes() : 0; }
  /// Returns the number of the last pass that this member has worked on, or 0 if there is none.
  [[nodiscard]] std::uint64_t last_pass() const { return last_ ? last_->passes() : 0; }
  /// Returns the model that the final record will most likely contain, or null if there is none
  /// yet.
  [[nodiscard]] std::shared_ptr<const Solution> refined_model() const {
    if (last_pass() > 0 && last_->model) return last_->model;
    return saved_ ? saved_->model : nullptr;
  }

 private:
  /// Returns `best` with its parameters, which a request from another member lacks. If this member
  /// has missed their pass, returns the last best model that it has. REQUIRES: `last_` is a pass.
  [[nodiscard]] std::optional<BestModel> complete_best_model(std::optional<BestModel> best) const {
    if (best && best->pass == last_->passes()) best->parameters = last_->pass->request.parameters;
    if (!best || !best->lacks_parameters()) return best;
    return saved_ && saved_->pass ? saved_->pass->best : std::nullopt;
  }

  std::shared_ptr<const ReduceRequest> last_;
  std::shared_ptr<const ReduceRequest> saved_;
};

}  // namespace hogwild::sgd
