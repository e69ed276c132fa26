#include "sgd/learn/workers/worker.hpp"

#include <algorithm>
#include <cassert>
#include <cmath>
#include <thread>

namespace hogwild::sgd {
namespace {

constexpr std::uint64_t kMinWindowRows = 64;
/// The limit of the gradient of the two squared losses while steps are long. The scaled squared
/// hinge loss reaches it at the margin −7.
constexpr float kMaxGradient = 8.0F;
constexpr std::uint64_t kMaxWindowRows = 8192;

/// The fewest rows in which a node without peers sweeps over its rare weights, unless its epochs
/// are short. Fewer rows would touch nearly as many tiles.
constexpr double kMinLoneSweepRows = 32768;
/// The fewest sweeps over the rare weights per epoch, for a node without and with peers. A feature
/// that is rare in all rows may be frequent in some, so the other nodes must learn of it in time.
/// The 16 was found by trial, on the sorted paths of `bench machines`.
constexpr double kMinLoneSweepsPerEpoch = 4;
constexpr double kMinSweepsPerEpoch = 16;

/// The maximum number of units that one merge adds to a scalar cell. Only a run that has diverged
/// exceeds it. It leaves room for thousands of merges between two deltas.
constexpr double kMaxScalarUnits = 0x1p50;
/// The loss of a window is capped at this value. It is only reported, and an outlier can make it
/// arbitrarily large without harming the model.
constexpr double kMaxWindowLoss = 0x1p32;

}  // namespace

double compute_design_effect(const RowLabels& labels) {
  constexpr double kMaxDesignEffect = 32.0;
  const double mean = labels.mean_weight();
  return std::min(kMaxDesignEffect, labels.mean_squared_weight() / (mean * mean));
}

Worker::Worker(const WorkerContext& context, std::uint32_t index)
    : context_(context),
      index_(index),
      first_stripe_(static_cast<std::uint32_t>(std::uint64_t{context.pending.stripe_count()} *
                                               index / context.workers)),
      design_effect_(compute_design_effect(context.rows.labels())),
      slice_{.start = static_cast<double>(index) / context.workers},
      model_(context.rule, context.pending.layout(), context.kernels),
      params_(context.pending.layout().outputs()),
      stats_(context.pending.layout().outputs()),
      remainders_(context.pending.layout().outputs()) {
  assert(index < context.workers);
  assert(context.pending.layout() == context.shared.layout());
  const UpdateRule& rule = context.rule;
  assert(context.pending.layout().outputs() == context.rows.output_count());
  const auto scale = static_cast<float>(rule.loss_scale);
  for (std::size_t c = 0; c < params_.class_weight.size(); ++c) {
    const ClassWeight weight = rule.class_weight.empty() ? ClassWeight{} : rule.class_weight[c];
    params_.class_weight[c] = {weight.positive / scale, weight.negative / scale};
  }
  params_.centre = static_cast<float>(rule.target.centre);
  params_.inverse_unit = static_cast<float>(1.0 / rule.target.unit);
  params_.inverse_loss_scale = 1.0 / rule.loss_scale;
  params_.lambda = rule.lambda;
  params_.l1 = rule.l1;
  params_.validation = rule.validation.get();
  // Only the ratios of the sample weights matter, so they are normalized to a mean of 1.
  params_.inverse_mean_weight = static_cast<float>(1.0 / context.rows.labels().mean_weight());
  factors_.rho.resize(context.pending.layout().outputs());
}

void Worker::run() {
  try {
    context_.barrier != nullptr ? run_rounds() : run_windows();
  } catch (const UnreadableRows&) {
    if (context_.barrier == nullptr) return;
    do {  // The other workers must not wait for this one.
      context_.barrier->finish();
    } while (context_.barrier->wait_for_round(index_));
  }
}

void Worker::run_windows() {
  exchange_next_slice(1.0);
  while (!context_.control.has_overflowed.load(std::memory_order_relaxed)) {
    const std::uint64_t size = window_size();
    while (stats_.updates < size && take_rows()) {
      train(
          static_cast<std::uint32_t>(std::min<std::uint64_t>(size - stats_.updates, rows_.count)));
    }
    if (stats_.updates > 0) {
      const bool is_out_of_rows = stats_.updates < size;  // the worker may block next
      end_window();
      if (is_out_of_rows) context_.control.request_rows();
    } else if (!context_.queue.wait()) {
      break;
    } else {
      end_window();  // picks up the deltas that arrived while this worker was blocked
    }
  }
  merge_remaining();
}

void Worker::end_window() { exchange_next_slice(choose_slice_size()); }

// Neither exchange of a round reads the work of other workers, so equal rounds give equal bits.
void Worker::run_rounds() {
  RoundBarrier& barrier = *context_.barrier;
  while (barrier.wait_for_round(index_)) {
    if (!context_.control.has_overflowed.load(std::memory_order_relaxed)) {
      begin_round();
      while (const auto rows = barrier.next(index_)) train_rows(*rows);
      end_round();
    }
    barrier.finish();
  }
  merge_remaining();
}

// Merged gradients leave the local model, and return to it only through the committed state. So
// this exchange repeats the slice of the previous one.
void Worker::begin_round() { exchange(); }

// A reproducible run ends with the commit of its last round, which must therefore merge everything.
void Worker::end_round() {
  exchange_next_slice(may_be_last_round() ? 1.0 : choose_slice_size());
  if (slice_.is_whole()) merge_remaining();
}

// A worker knows only its own share of this round, and the size of the previous round. The round is
// taken to be at most twice as large as either suggests.
bool Worker::may_be_last_round() const {
  if (context_.rule.total_updates == 0.0) return false;
  const double round_updates = std::max(params_.lookahead * static_cast<double>(stats_.updates),
                                        count_new_cluster_updates());
  const auto repeated =
      static_cast<double>(context_.control.repeated_updates.load(std::memory_order_relaxed));
  const double progress = static_cast<double>(context_.shared.updates()) - repeated;
  return progress + 2 * round_updates >= context_.rule.total_updates;
}

// Windows are short early in a run, when each update changes the model a lot. Later they are long,
// to amortize the exchange. The windows of all workers together cover at most a quarter of the
// rows, because a worker's gradients are invisible to the others until its window ends.
std::uint64_t Worker::window_size() const {
  const std::uint64_t updates =
      context_.shared.updates() + static_cast<std::uint64_t>(std::max<std::int64_t>(
                                      0, context_.pending.unsent_scalar(SumsLayout::kUpdatesCell)));
  // In regression every row changes the model, so many workers must exchange more often.
  const std::uint64_t windows = is_regression(context_.rule.loss) && context_.workers > 2 ? 16 : 4;
  return std::clamp(std::min(updates, context_.rows.row_count()) / (windows * context_.workers),
                    kMinWindowRows, kMaxWindowRows);
}

// Returns the updates that the shared sums have gained since the last slice was chosen.
double Worker::count_new_cluster_updates() const {
  const std::uint64_t updates = context_.shared.updates();  // A snapshot may have lowered it.
  return static_cast<double>(updates - std::min(updates, updates_at_slice_));
}

// Returns the fraction of the rare weights that the next exchange should cover. One sweep over them
// costs about as much as training on one nonzero per feature, so a worker can afford one sweep for
// every feature_count() nonzeros.
double Worker::choose_slice_size() const {
  const TrainingRows& rows = context_.rows;
  const bool has_rare_features =
      model_.is_wide() &&
      !is_dense_enough(rows.nonzero_count(), rows.row_count(), rows.feature_count());
  if (!has_rare_features) return 1.0;

  const double paid_sweeps = static_cast<double>(stats_.nonzeros) / rows.feature_count();
  const bool has_peers = context_.control.lookahead.load(std::memory_order_relaxed) > 1.0F;
  if (has_peers) {
    const double epochs = count_new_cluster_updates() / context_.rule.epoch_updates;
    return std::max(paid_sweeps, kMinSweepsPerEpoch * epochs);
  }

  const auto own_rows = static_cast<double>(stats_.updates);
  const double epochs = own_rows * context_.workers / context_.rule.epoch_updates;
  return std::max(std::min(paid_sweeps, own_rows / kMinLoneSweepRows),
                  kMinLoneSweepsPerEpoch * epochs);
}

bool Worker::take_rows() {
  if (rows_.count > 0) return true;
  rows_ = context_.queue.pop().value_or(RowRange{});
  if (rows_.count == 0) return false;
  context_.control.on_popped(context_.queue.popped());
  return true;
}

void Worker::train(std::uint32_t count) {
  while (count > 0) {
    auto lease = context_.rows.load(rows_.first, [this] { return context_.queue.is_stopped(); });
    if (!lease) {
      rows_ = {};
      return;
    }
    lease_ = std::move(*lease);
    const TrainingRows& rows = *lease_.rows;
    const std::uint64_t first = lease_.row;
    const auto segment_rows =
        static_cast<std::uint32_t>(std::min<std::uint64_t>(count, rows.row_count() - first));
    context_.kernels.train_window(rows, {first, segment_rows}, context_.rule.loss, params_,
                                  model_.view(), stats_);
    rows_.first += segment_rows;
    rows_.count -= segment_rows;
    count -= segment_rows;
  }
}

void Worker::exchange_next_slice(double size) {
  slice_ = {.start = slice_.end(), .size = std::min(size, 1.0)};
  updates_at_slice_ = context_.shared.updates();
  exchange();
}

void Worker::exchange() {
  const auto is_finite = [](double value) { return std::isfinite(value); };
  if (!std::all_of(stats_.loss.begin(), stats_.loss.end(), is_finite) ||
      !std::all_of(stats_.bias.begin(), stats_.bias.end(), is_finite)) {
    context_.control.has_overflowed.store(true, std::memory_order_relaxed);
    clear_stats();
    return;
  }

  merge_scalars();
  update_lookahead();
  open_window();

  // A locked stripe is skipped for at most one window. The lock holder may have been descheduled,
  // and meanwhile the local model drifts away, because it counts its own gradients s times.
  const bool has_more_rows = rows_.count > 0 || context_.queue.popped() != context_.queue.pushed();
  const bool may_skip = context_.barrier == nullptr && !has_skipped_stripe_ && has_more_rows;
  const std::uint32_t skipped =
      model_.exchange(context_.pending, context_.shared, factors_, slice_, first_stripe_,
                      may_skip ? WhenBusy::kSkip : WhenBusy::kWait);
  has_skipped_stripe_ = skipped > 0;
  if (model_.has_overflowed()) {
    context_.control.has_overflowed.store(true, std::memory_order_relaxed);
  }
}

void Worker::merge_scalars() {
  nonzeros_.fetch_add(stats_.nonzeros, std::memory_order_relaxed);
  context_.pending.add_scalar(SumsLayout::kUpdatesCell, static_cast<std::int64_t>(stats_.updates));
  discount_remainder_ += static_cast<double>(stats_.updates) - stats_.weight;
  merge_scalar(SumsLayout::kDiscountCell, kDiscountUnit, discount_remainder_);
  for (std::uint32_t c = 0; c < remainders_.size(); ++c) {
    Remainders& remainder = remainders_[c];
    remainder.loss += std::min(stats_.loss[c], kMaxWindowLoss);
    remainder.errors += stats_.errors[c];
    merge_scalar(SumsLayout::loss_cell(c), kLossUnit, remainder.loss);
    merge_scalar(SumsLayout::errors_cell(c), 1.0, remainder.errors);
    merge_norm_and_bias(c, stats_.squared_gradients[c] / design_effect_);
  }
  clear_stats();
}

// The state holds G = √(A + 1) and G·b, so this worker must convert its additions to A and to the
// intercept b. Like its gradients, they stand for `copies` concurrent additions that it cannot see.
// In asynchronous mode it does see those of the node's other workers, through the pending delta.
void Worker::merge_norm_and_bias(std::uint32_t output, double squared_gradients) {
  const auto copies = static_cast<double>(context_.barrier == nullptr ? factors_.cluster_lookahead
                                                                      : factors_.lookahead);
  const auto [norm, bias] = estimate_output(output);
  const double new_norm = std::sqrt(norm * norm + copies * squared_gradients);
  const double growth = squared_gradients / (new_norm + norm);  // = (new_norm − norm)/copies
  Remainders& remainder = remainders_[output];
  remainder.gradient_norm += growth;
  merge_scalar(SumsLayout::gradient_norm_cell(output), kGradientNormUnit, remainder.gradient_norm);
  if (!context_.rule.has_bias) return;
  // Uses the current, shorter step size, because a descheduled worker's gradient is stale.
  const float gain = bias_increment(stats_.bias[output], bias_step(new_norm),
                                    static_cast<float>(params_.lookahead));
  remainder.bias += static_cast<double>(gain / factors_.lookahead) * new_norm + bias * growth;
  merge_scalar(SumsLayout::bias_cell(output), kBiasUnit, remainder.bias);
}

// Moves the whole units of `amount` to the pending delta, and leaves the remainder in `amount`.
void Worker::merge_scalar(std::uint32_t cell, double unit, double& amount) {
  const double units = std::nearbyint(amount / unit);
  if (std::abs(units) <= kMaxScalarUnits) {  // false for NaN
    amount -= units * unit;
    context_.pending.add_scalar(cell, static_cast<std::int64_t>(units));
  } else {
    context_.control.has_overflowed.store(true, std::memory_order_relaxed);
  }
}

void Worker::clear_stats() {
  stats_.updates = 0;
  stats_.nonzeros = 0;
  stats_.weight = 0.0;
  std::fill(stats_.errors.begin(), stats_.errors.end(), 0.0);
  for (auto* sums : {&stats_.squared_gradients, &stats_.loss, &stats_.bias}) {
    std::fill(sums->begin(), sums->end(), 0.0);
  }
}

// Estimates the cluster-wide value of a scalar cell. The node's unpublished part is multiplied by
// s_cluster, to stand in for the work of other nodes. In synchronous rounds s_cluster is 0.
double Worker::estimate_scalar(std::uint32_t cell, float cluster_lookahead) const {
  return static_cast<double>(context_.shared.scalar(cell)) +
         static_cast<double>(cluster_lookahead) *
             static_cast<double>(context_.pending.unsent_scalar(cell));
}

Worker::OutputEstimate Worker::estimate_output(std::uint32_t output) const {
  const float lookahead = factors_.cluster_lookahead;
  const double norm =
      to_gradient_norm(estimate_scalar(SumsLayout::gradient_norm_cell(output), lookahead));
  return {.gradient_norm = norm,
          .bias = estimate_scalar(SumsLayout::bias_cell(output), lookahead) * kBiasUnit / norm};
}

float Worker::bias_step(double gradient_norm) const {
  if (!context_.rule.has_bias) return 0.0F;
  const double damping = gradient_norm * gradient_norm / 16.0;
  return static_cast<float>(1.0 / (1.0 + gradient_norm + damping));
}

// The measured look-ahead changes all the time, and each change rescales the whole local model. So
// a worker adopts it only once per sweep, unless it has doubled or halved.
void Worker::update_lookahead() {
  const float measured = context_.control.lookahead.load(std::memory_order_relaxed);
  const bool is_far_off = measured >= 2 * node_lookahead_ || node_lookahead_ >= 2 * measured;
  if (slice_.is_whole() || slice_.end() >= lookahead_due_at_ || is_far_off) {
    node_lookahead_ = measured;
    lookahead_due_at_ = slice_.end() + 1.0;
  }
}

void Worker::open_window() {
  const float lookahead = node_lookahead_;
  const float cluster_lookahead = context_.barrier == nullptr ? lookahead : 0.0F;
  factors_.cluster_lookahead = cluster_lookahead;
  factors_.lookahead = lookahead * static_cast<float>(context_.workers);
  params_.lookahead = static_cast<double>(factors_.lookahead);
  const double updates =
      std::max(0.0, estimate_scalar(SumsLayout::kUpdatesCell, cluster_lookahead));
  const double weighted_updates =
      to_weighted_updates(updates, estimate_scalar(SumsLayout::kDiscountCell, cluster_lookahead));
  params_.threshold = context_.rule.threshold(weighted_updates);
  params_.denominator = context_.rule.denominator(weighted_updates);
  if (traits(context_.rule.loss).has_linear_gradient) {
    params_.max_gradient =
        kMaxGradient * std::max(1.0F, static_cast<float>(params_.denominator / params_.lookahead));
  }
  if (const double decay = context_.rule.decay_updates(); decay > 0.0) {
    const std::uint64_t repeated =
        context_.control.repeated_updates.load(std::memory_order_relaxed);
    const float pace = std::min(
        lookahead, context_.control.max_progress_lookahead.load(std::memory_order_relaxed));
    const double progress =
        estimate_scalar(SumsLayout::kUpdatesCell, std::min(pace, cluster_lookahead)) -
        static_cast<double>(repeated);
    params_.weight = (context_.rule.total_updates - progress) / decay;
    params_.weight_decrement =
        static_cast<double>(pace * static_cast<float>(context_.workers)) / decay;
  }
  for (std::uint32_t c = 0; c < remainders_.size(); ++c) {
    const auto [norm, bias] = estimate_output(c);
    factors_.rho[c] = static_cast<float>(norm / params_.denominator);
    params_.bias[c] = static_cast<float>(bias);
    params_.bias_step[c] = bias_step(norm);
  }
}

// Repeats the exchange until all gradients are merged. It gives up after an overflow, because a
// huge value would need an unbounded number of exchanges.
void Worker::merge_remaining() {
  while (model_.has_unmerged() &&
         !context_.control.has_overflowed.load(std::memory_order_relaxed)) {
    exchange_next_slice(1.0);
    std::this_thread::yield();
  }
}

}  // namespace hogwild::sgd
