#include "sgd/learn/workers/worker.hpp"

#include <algorithm>
#include <cassert>
#include <cmath>

namespace hogwild::sgd {
namespace {

/// The limits on the window size, chosen by hand. A shorter window would spend most of its time in
/// the exchange, and a longer one would hide its gradients from the other workers for too long.
constexpr std::uint64_t kMinWindowRows = 64;
constexpr std::uint64_t kMaxWindowRows = 8192;

/// The gradient clipping threshold for the two squared losses while steps are large. The scaled
/// squared hinge loss reaches it at the margin −7.
constexpr float kMaxGradient = 8.0F;

/// The minimum number of rows per sweep over the rare weights, for a node without peers, unless its
/// epochs are short. Fewer rows would touch nearly as many tiles. Found by trial: with 2.1 million
/// features, a nonzero took 25, 24 and 15 ns at 8,192, 16,384 and 32,768 rows, for the same
/// objective.
constexpr double kMinLoneSweepRows = 32768;
/// The minimum number of sweeps over the rare weights per epoch, for a node without and with peers.
/// A feature that is rare overall may be frequent in part of the data, so its gradients must reach
/// the other nodes promptly. The value 16 was found by trial, on the sorted paths of `bench
/// machines`.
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
  // A larger design effect lengthens the steps. The limit was chosen by hand, and keeps a few
  // extreme sample weights from making the steps unstable.
  constexpr double kMaxDesignEffect = 32.0;
  const double mean = labels.mean_weight();
  return std::min(kMaxDesignEffect, labels.mean_squared_weight() / (mean * mean));
}

Worker::Worker(const WorkerContext& context, std::uint32_t index)
    : context_(context),
      index_(index),
      design_effect_(compute_design_effect(context.rows.labels())),
      slice_{.start = static_cast<double>(index) / context.workers},
      model_(index, context.rule, context.pending.layout(), context.kernels, context.overlap),
      params_(context.pending.layout().outputs()),
      stats_(context.pending.layout().outputs()),
      remainders_(context.pending.layout().outputs()) {
  assert(index < context.workers);
  assert(context.pending.layout() == context.shared.layout());
  assert(context.pending.layout().outputs() == context.rows.output_count());

  // Training divides the objective by loss_scale. A classifier does so through its class weights.
  const UpdateRule& rule = context.rule;
  const auto scale = static_cast<float>(rule.loss_scale);
  for (std::size_t c = 0; c < params_.class_weight.size(); ++c) {
    const ClassWeight given = rule.class_weight.empty() ? ClassWeight{} : rule.class_weight[c];
    params_.class_weight[c] = {given.positive / scale, given.negative / scale};
  }

  // These parameters never change. open_window() sets the others after each merge.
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
    if (is_synchronous()) {
      run_rounds();
    } else {
      run_windows();
    }
  } catch (const UnreadableRows&) {
    // The row reader has already reported the error.
    if (is_synchronous()) sit_out_rounds();
  }
}

// ── Asynchronous mode ──

// Alternates between training on a window of rows and sharing its gradients, until the queue ends.
void Worker::run_windows() {
  exchange_next_slice(1.0);  // The first exchange builds the local model.

  while (!has_overflowed()) {
    const std::uint64_t size = window_size();
    fill_window(size);

    if (stats_.updates > 0) {
      const bool is_out_of_rows = stats_.updates < size;
      end_window();
      if (is_out_of_rows) context_.control.request_rows();
    } else {
      // Sleep until there are rows again, and then pick up the deltas that arrived meanwhile.
      if (!context_.queue.wait()) break;
      end_window();
    }
  }

  merge_remaining();
}

// Trains on rows from the queue until the window has `size` rows, or the queue is empty.
void Worker::fill_window(std::uint64_t size) {
  while (stats_.updates < size && take_rows()) {
    const std::uint64_t missing = size - stats_.updates;
    train(static_cast<std::uint32_t>(std::min<std::uint64_t>(missing, rows_.count)));
  }
}

void Worker::end_window() { exchange_next_slice(choose_slice_size()); }

// ── Synchronous mode ──

// Trains on this worker's share of each round. It sees only the committed state, and never the
// unfinished work of other workers, so a repeated round gives the same bits.
void Worker::run_rounds() {
  RoundBarrier& barrier = *context_.barrier;
  while (barrier.wait_for_round(index_)) {
    if (!has_overflowed()) {
      begin_round();
      while (const auto rows = barrier.next(index_)) train_rows(*rows);
      end_round();
    }
    barrier.finish();
  }
  merge_remaining();
}

// Ends this round and all later ones without training, so that the other workers need not wait.
void Worker::sit_out_rounds() {
  do {
    context_.barrier->finish();
  } while (context_.barrier->wait_for_round(index_));
}

// The gradients merged by end_round() have been removed from the local model, and come back as part
// of the committed state. This exchange must therefore cover the same slice of the weights again.
void Worker::begin_round() { exchange(); }

// A reproducible run ends with the commit of its last round, which must therefore merge everything.
void Worker::end_round() {
  exchange_next_slice(may_be_last_round() ? 1.0 : choose_slice_size());
  if (slice_.is_whole()) merge_remaining();
}

// A worker knows only its own share of this round, and the size of the previous round. The current
// round is assumed to be at most twice the larger of these two estimates.
bool Worker::may_be_last_round() const {
  if (context_.rule.total_updates == 0.0) return false;
  const double round_updates = std::max(params_.lookahead * static_cast<double>(stats_.updates),
                                        count_new_cluster_updates());
  const auto repeated =
      static_cast<double>(context_.control.repeated_updates.load(std::memory_order_relaxed));
  const double progress = static_cast<double>(context_.shared.updates()) - repeated;
  return progress + 2 * round_updates >= context_.rule.total_updates;
}

// ── The sizes of windows and slices ──

// Windows are short early in a run, when each update changes the model a lot. Later they are long,
// to amortize the exchange. The windows of all workers together cover at most a quarter of the
// rows, because a worker's gradients are invisible to the others until its window ends.
std::uint64_t Worker::window_size() const {
  const auto [shared, unsent] =
      context_.pending.scalars().read(SumsLayout::kUpdatesCell, context_.shared);
  const auto updates = static_cast<std::uint64_t>(shared + unsent);
  const std::uint64_t rows_seen = std::min(updates, context_.rows.row_count());

  // In regression every row changes the model, so many workers must exchange more often.
  const std::uint64_t windows = is_regression(context_.rule.loss) && context_.workers > 2 ? 16 : 4;
  return std::clamp(rows_seen / (windows * context_.workers), kMinWindowRows, kMaxWindowRows);
}

// Returns the number of updates added to the shared sums since the last slice was chosen.
double Worker::count_new_cluster_updates() const {
  const std::uint64_t updates = context_.shared.updates();  // A snapshot may have lowered it.
  return static_cast<double>(updates - std::min(updates, updates_at_slice_));
}

// Returns the fraction of the rare features' weights that this worker should merge and rebuild
// next. A sweep, which covers all of them once, costs about as much as training on one nonzero per
// feature. `stats_` counts the nonzeros and the rows ("updates") since the last merge.
double Worker::choose_slice_size() const {
  const TrainingRows& rows = context_.rows;
  const bool has_rare_features =
      model_.is_wide() &&
      !is_dense_enough(rows.nonzero_count(), rows.row_count(), rows.feature_count());
  if (!has_rare_features) return 1.0;

  const double affordable_sweeps = static_cast<double>(stats_.nonzeros) / rows.feature_count();

  // With peers, sweep as often as is affordable, but at least kMinSweepsPerEpoch times per epoch.
  // The node's look-ahead is the cluster's training rate divided by the node's rate, which is 1 if
  // the node has no peers.
  const bool has_peers = context_.control.lookahead.load(std::memory_order_relaxed) > 1.0F;
  if (has_peers) {
    const double epochs = count_new_cluster_updates() / context_.rule.epoch_updates;
    return std::max(affordable_sweeps, kMinSweepsPerEpoch * epochs);
  }

  // No other node waits for the gradients, so one sweep per kMinLoneSweepRows rows is enough, as
  // long as each epoch still gets kMinLoneSweepsPerEpoch sweeps.
  const auto own_rows = static_cast<double>(stats_.updates);
  const double epochs = own_rows * context_.workers / context_.rule.epoch_updates;
  const double useful_sweeps = std::min(affordable_sweeps, own_rows / kMinLoneSweepRows);
  return std::max(useful_sweeps, kMinLoneSweepsPerEpoch * epochs);
}

// ── Training ──

// Refills `rows_` from the queue if it is used up. Returns false if there are no rows.
bool Worker::take_rows() {
  if (rows_.count > 0) return true;
  rows_ = context_.queue.pop().value_or(RowRange{});
  if (rows_.count == 0) return false;
  context_.control.on_popped(context_.queue.popped());
  return true;
}

// Runs the SGD loop on the first `count` rows of `rows_`, one segment of the data at a time.
void Worker::train(std::uint32_t count) {
  while (count > 0) {
    // With --split, this may read the segment first. Stopping the run cancels the read.
    auto lease = context_.rows.load(rows_.first, [this] { return context_.queue.is_stopped(); });
    if (!lease) {
      rows_ = {};
      return;
    }

    // Holding the lease keeps the segment in memory for the next call.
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

// ── The exchange ──

// Exchanges the frequent weights, and the next fraction `size` of the rare weights.
void Worker::exchange_next_slice(double size) {
  slice_ = {.start = slice_.end(), .size = std::min(size, 1.0)};
  updates_at_slice_ = context_.shared.updates();
  exchange();
}

// Moves the gradients of this worker's window (the rows since the last exchange) into the node's
// PendingDelta, and prepares the next window: first the counters and intercepts, then the weights.
void Worker::exchange() {
  const auto is_finite = [](double value) { return std::isfinite(value); };
  if (!std::all_of(stats_.loss.begin(), stats_.loss.end(), is_finite) ||
      !std::all_of(stats_.negative_gradient_sums.begin(), stats_.negative_gradient_sums.end(),
                   is_finite)) {
    report_overflow();
    clear_stats();
    return;
  }

  merge_scalars();
  update_lookahead();
  open_window();
  model_.exchange(context_.pending, context_.shared, factors_, slice_);
  if (model_.has_overflowed()) report_overflow();
}

// Moves the sums of the window into the scalar cells of the pending delta. The cells are integers,
// so each sum leaves a rounding remainder for the next window.
void Worker::merge_scalars() {
  nonzeros_.fetch_add(stats_.nonzeros, std::memory_order_relaxed);
  context_.pending.scalars().add(SumsLayout::kUpdatesCell,
                                 static_cast<std::int64_t>(stats_.updates));

  // The discount Σ (1 − decay) is the part of the updates that does not count towards t.
  discount_remainder_ += static_cast<double>(stats_.updates) - stats_.decayed_updates;
  merge_scalar(SumsLayout::kDiscountCell, kDiscountUnit, discount_remainder_);

  for (std::uint32_t c = 0; c < remainders_.size(); ++c) {
    Remainders& remainder = remainders_[c];
    remainder.loss += std::min(stats_.loss[c], kMaxWindowLoss);
    remainder.errors += stats_.errors[c];
    merge_scalar(SumsLayout::loss_cell(c), kLossUnit, remainder.loss);
    merge_scalar(SumsLayout::errors_cell(c), 1.0, remainder.errors);

    // The warm-up must not slow down the growth of G, which would lengthen the steps again.
    merge_norm_and_bias(c, stats_.squared_gradients[c] / (design_effect_ * warm_up_ * warm_up_));
  }
  clear_stats();
}

// Adds this worker's changes to the gradient norm G = √(Σ g² + 1) and the intercept b to the node's
// pending delta. The changes come from one window (the rows since the last merge).
//
// The nodes add up changes of G and G·b, but these are not sums over rows. So this worker computes
// the change that n concurrent windows like its own would cause, and adds 1/n of it. The shared
// values are fixed-point: merge_scalar() hands over the whole units of a remainder, and leaves the
// fraction for the next window.
void Worker::merge_norm_and_bias(std::uint32_t output, double squared_gradients) {
  // `lookahead` is about the number of workers in the cluster, and `cluster_lookahead` is about the
  // number of nodes. In asynchronous mode, the estimate below includes this node's other workers,
  // so only nodes count.
  const auto concurrent_windows =
      static_cast<double>(is_synchronous() ? factors_.lookahead : factors_.cluster_lookahead);
  const auto [norm, bias] = estimate_output(output);
  Remainders& remainder = remainders_[output];

  // ΔG = (new G − G)/n, in a form that does not subtract two nearly equal numbers.
  const double new_norm = std::sqrt(norm * norm + concurrent_windows * squared_gradients);
  const double norm_change = squared_gradients / (new_norm + norm);
  remainder.gradient_norm += norm_change;
  merge_scalar(SumsLayout::gradient_norm_cell(output), kGradientNormUnit, remainder.gradient_norm);
  if (!context_.rule.has_bias) return;

  // Δ(G·b) = Δb·(new G) + b·ΔG. Δb uses the current step size, which is smaller than the step size
  // during the window, because the gradient is stale if this thread was descheduled for a long
  // time.
  const float total_bias_change =
      bias_increment(stats_.negative_gradient_sums[output], bias_step(new_norm),
                     static_cast<float>(params_.lookahead));
  const auto bias_change = static_cast<double>(total_bias_change / factors_.lookahead);
  remainder.bias += bias_change * new_norm + bias * norm_change;
  merge_scalar(SumsLayout::bias_cell(output), kBiasUnit, remainder.bias);
}

// Moves the whole units of `amount` to the pending delta, and leaves the remainder in `amount`.
void Worker::merge_scalar(std::uint32_t cell, double unit, double& amount) {
  const double units = std::nearbyint(amount / unit);
  if (std::abs(units) <= kMaxScalarUnits) {  // This is false for NaN.
    amount -= units * unit;
    context_.pending.scalars().add(cell, static_cast<std::int64_t>(units));
  } else {
    report_overflow();
  }
}

void Worker::clear_stats() {
  stats_.updates = 0;
  stats_.nonzeros = 0;
  stats_.decayed_updates = 0.0;
  std::fill(stats_.errors.begin(), stats_.errors.end(), 0.0);
  for (auto* sums : {&stats_.squared_gradients, &stats_.loss, &stats_.negative_gradient_sums}) {
    std::fill(sums->begin(), sums->end(), 0.0);
  }
}

// WorkerControl explains why relaxed order suffices.
bool Worker::has_overflowed() const {
  return context_.control.has_overflowed.load(std::memory_order_relaxed);
}

void Worker::report_overflow() {
  context_.control.has_overflowed.store(true, std::memory_order_relaxed);
}

// ── The parameters of the next window ──

// Estimates the cluster-wide value of a scalar cell. The node's unpublished part is multiplied by
// s_cluster, to stand in for the work of other nodes. In synchronous rounds s_cluster is 0.
double Worker::estimate_scalar(std::uint32_t cell, float cluster_lookahead) const {
  const auto [shared, unsent] = context_.pending.scalars().read(cell, context_.shared);
  return static_cast<double>(shared) +
         static_cast<double>(cluster_lookahead) * static_cast<double>(unsent);
}

Worker::OutputEstimate Worker::estimate_output(std::uint32_t output) const {
  const float lookahead = factors_.cluster_lookahead;
  const double norm =
      to_gradient_norm(estimate_scalar(SumsLayout::gradient_norm_cell(output), lookahead));
  return {.gradient_norm = norm,
          .bias = estimate_scalar(SumsLayout::bias_cell(output), lookahead) * kBiasUnit / norm};
}

// Returns the step size of the intercept, 1/(1 + G + G²/16), for the gradient norm G.
//
// At first this is AdaGrad's 1/G. No penalty shortens the steps of the intercept later, so the last
// term does: G² = Σ g² + 1 estimates the curvature of all rows so far. With a rare class it grows
// slowly, and the steps stay long. The divisor was chosen by hand: a larger divisor lets the
// intercept adapt for longer, but leaves more noise in it.
float Worker::bias_step(double gradient_norm) const {
  if (!context_.rule.has_bias) return 0.0F;
  constexpr double kCurvatureDivisor = 16.0;
  const double damping = gradient_norm * gradient_norm / kCurvatureDivisor;

  // The intercept is exempt from the warm-up, because its later steps are too short to catch up.
  return static_cast<float>(1.0 / (1.0 + gradient_norm + damping) / warm_up_);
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

// Computes the parameters of the next window (the rows until the next merge) from this worker's
// estimate of the cluster's state.
void Worker::open_window() {
  // Local gradients are scaled up to stand in for unseen concurrent work. With 3 equal nodes of 4
  // workers, the node's unpublished gradients count 3 times (cluster_lookahead), and this worker's
  // own count s = 12 times (lookahead). A synchronous round must not depend on unpublished work.
  const float cluster_lookahead = is_synchronous() ? 0.0F : node_lookahead_;
  factors_.cluster_lookahead = cluster_lookahead;
  factors_.node_lookahead = node_lookahead_;
  factors_.lookahead = node_lookahead_ * static_cast<float>(context_.workers);
  params_.lookahead = static_cast<double>(factors_.lookahead);

  // The number t of trained rows ("updates"), less a discount for the decay near the end of the
  // run, gives the L1 threshold λ₁·t and the common denominator d = δ + λ·t of all weights.
  const double updates =
      std::max(0.0, estimate_scalar(SumsLayout::kUpdatesCell, cluster_lookahead));
  const double weighted_updates =
      to_weighted_updates(updates, estimate_scalar(SumsLayout::kDiscountCell, cluster_lookahead));
  params_.threshold = context_.rule.threshold(weighted_updates);
  params_.denominator = context_.rule.denominator(weighted_updates);

  // A step has the length s·g/d, so the limit of an unbounded gradient g can grow with d/s.
  if (traits(context_.rule.loss).has_linear_gradient) {
    params_.max_gradient =
        kMaxGradient * std::max(1.0F, static_cast<float>(params_.denominator / params_.lookahead));
  }

  // The warm-up ends long before the final decay begins, and scales the gradients in the same way.
  warm_up_ = choose_warm_up(updates);
  params_.decay = warm_up_;
  params_.decay_decrement = 0.0;
  if (warm_up_ == 1.0) schedule_decay();

  // Each output's step sizes depend on its gradient norm G. The weights use it through ρ = G/d.
  for (std::uint32_t c = 0; c < remainders_.size(); ++c) {
    const auto [norm, bias] = estimate_output(c);
    factors_.rho[c] = static_cast<float>(norm / params_.denominator);
    params_.bias[c] = static_cast<float>(bias);
    params_.bias_step[c] = bias_step(norm);
  }
}

// Returns the number of rows by which the run advances for each row of this node.
float Worker::estimate_pace() const {
  return std::min(node_lookahead_,
                  context_.control.max_progress_lookahead.load(std::memory_order_relaxed));
}

// Returns the factor, at most 1, that shortens the steps of a large cluster after its first
// `updates` rows.
//
// A step is proportional to s/G for s workers, and G grows only with √updates. The first steps of
// 100 workers would thus be 100 times as long as those of one. Each worker's model would jump far
// beyond the optimum of every row, and its gradients would be mostly noise. The factor
// √(updates/T), with T = 16·(s − 8)², holds s/G at a safe level until G has grown.
// Source: the gradual warm-up for large batches (Goyal et al. 2017).
double Worker::choose_warm_up(double updates) const {
  // Both values were found by trial, with 16 to 300 workers on clicks, texts and a table.
  constexpr double kSafeWorkers = 8;
  constexpr double kRootUpdatesPerWorker = 4;

  // The workers of one node see each other's gradients soon. A regression has a larger δ instead.
  const double pace = estimate_pace();
  const double excess_workers = pace * context_.workers - kSafeWorkers;
  if (pace <= 1 || excess_workers <= 0 || is_regression(context_.rule.loss)) return 1.0;

  // A short run keeps half of its updates for full steps.
  double length = std::pow(kRootUpdatesPerWorker * excess_workers, 2);
  if (context_.rule.total_updates > 0) length = std::min(length, context_.rule.total_updates / 2);
  return std::clamp(std::sqrt(updates / length), WindowParams::kMinDecay, 1.0);
}

// Decays the gradients linearly over the last updates of a run of known length: decay = remaining
// updates / decay_updates(). WindowParams::decay_after() caps that ratio at 1.
void Worker::schedule_decay() {
  const double decay_updates = context_.rule.decay_updates();
  if (decay_updates <= 0.0) return;

  // For each row of this node, the run advances by `pace` rows. Repeated work does not count as
  // progress.
  const std::uint64_t repeated = context_.control.repeated_updates.load(std::memory_order_relaxed);
  const float pace = estimate_pace();
  const double progress =
      estimate_scalar(SumsLayout::kUpdatesCell, std::min(pace, factors_.cluster_lookahead)) -
      static_cast<double>(repeated);

  params_.decay = (context_.rule.total_updates - progress) / decay_updates;
  params_.decay_decrement =
      static_cast<double>(pace * static_cast<float>(context_.workers)) / decay_updates;
}

// Repeats the exchange until all gradients are merged. It gives up after an overflow, because a
// huge value would need an unbounded number of exchanges.
void Worker::merge_remaining() {
  while (model_.has_unmerged() && !has_overflowed()) exchange_next_slice(1.0);
}

}  // namespace hogwild::sgd
