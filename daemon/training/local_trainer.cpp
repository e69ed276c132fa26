#include "daemon/training/local_trainer.hpp"

#include <algorithm>
#include <bit>
#include <cassert>
#include <cmath>
#include <cstddef>
#include <future>
#include <limits>
#include <utility>

#include "sgd/replica/history.hpp"
#include "sgd/replica/run_info.hpp"

namespace hogwild::daemon {
namespace {

using Clock = std::chrono::steady_clock;
/// The interval at which interruptions are noticed.
constexpr std::chrono::duration<double> kLook(0.05);

/// Of an epoch: one may be cut in two.
std::size_t most_ranges(std::uint64_t rows) {
  return static_cast<std::size_t>(rows / sgd::BlockPlan::block_rows(rows) + 3);
}

std::size_t queue_capacity(std::uint64_t rows) {
  return std::bit_ceil(std::max<std::size_t>(most_ranges(rows), 4096));
}

std::uint64_t most_updates(const LocalLimits& limits, std::uint64_t rows) {
  auto most = std::numeric_limits<std::uint64_t>::max();
  if (limits.updates > 0) most = limits.updates;
  if (limits.epochs > 0) {
    const double updates = std::ceil(limits.epochs * static_cast<double>(rows));
    if (updates < static_cast<double>(most)) most = static_cast<std::uint64_t>(updates);
  }
  return most;
}

}  // namespace

LocalTrainer::LocalTrainer(const sgd::TrainingRows& rows, sgd::RowSpan left_out, sgd::Rule rule,
                           LocalLimits limits, std::uint64_t seed, const sgd::Kernels& kernels,
                           unsigned threads, Pinning pinning, const sgd::SumsImage* initial)
    : left_out_(left_out),
      row_count_(rows.row_count() - left_out.count()),
      is_small_(sgd::enough_epochs(rows.nonzero_count(), rows.column_count()) >
                sgd::kStandardEpochs),
      rule_(std::move(rule)),
      limits_(limits),
      most_updates_(most_updates(limits, row_count_)),
      plan_(row_count_, seed, /*self=*/0),
      published_({rule_.feature_count(), rows.column_count()}),
      own_(published_.layout()),
      queue_(queue_capacity(row_count_)),
      pool_(std::in_place,
            sgd::Workplace{rows, rule_, published_, own_, queue_, pace_, kernels, threads}, nullptr,
            cpus_to_keep(pinning, threads)) {
  if (rule_.last_example > 0) rule_.last_example = static_cast<double>(most_updates_);  // of a fold
  if (initial != nullptr) published_.install(*initial);
  plan_.start(0, {});
}

void LocalTrainer::fill_queue(std::uint64_t epoch) {
  const std::uint64_t room = queue_capacity(row_count_) / most_ranges(row_count_);
  const std::uint64_t last = std::min(epoch, pushed_updates_ / row_count_ + room);
  const std::uint64_t end = last < most_updates_ / row_count_ ? last * row_count_ : most_updates_;
  while (pushed_updates_ < end) {
    auto range = *plan_.next();
    range.count =
        static_cast<std::uint32_t>(std::min<std::uint64_t>(range.count, end - pushed_updates_));
    push(range);
    pushed_updates_ += range.count;
  }
  static_cast<void>(plan_.take_finished(0));  // it need not remember them
}

/// A range of the rows that are trained on, counted as if there were no others.
void LocalTrainer::push(sgd::RowRange range) {
  const auto push_rows = [this](std::uint64_t first, std::uint64_t count) {
    if (count == 0) return;
    const bool is_pushed = queue_.push({first, static_cast<std::uint32_t>(count)});
    assert(is_pushed);
  };
  const std::uint64_t before =
      range.first < left_out_.first
          ? std::min<std::uint64_t>(range.count, left_out_.first - range.first)
          : 0;
  push_rows(range.first, before);
  push_rows(range.first + before + left_out_.count(), range.count - before);
}

void LocalTrainer::run_workers() {
  const Clock::time_point start = Clock::now();
  const double before_s = train_s_;
  const auto take_time = [&] {
    train_s_ = before_s + std::chrono::duration<double>(Clock::now() - start).count();
  };
  pool_->start();
  const auto ended = std::async(std::launch::async, [this] { pool_->join(); });
  do {
    take_time();
    if (must_end()) {
      pool_->stop();
      ended.wait();
    }
  } while (ended.wait_for(std::min(kLook, seconds_left())) != std::future_status::ready);
  own_.publish_to(published_);
  take_time();
}

std::chrono::duration<double> LocalTrainer::seconds_left() const {
  const double limit =
      limits_.max_time_s > 0 ? limits_.max_time_s : std::numeric_limits<double>::infinity();
  return std::chrono::duration<double>(std::max(0.0, limit - train_s_));
}

bool LocalTrainer::must_end() const {
  return seconds_left().count() == 0 ||
         (limits_.is_interrupted != nullptr && limits_.is_interrupted->load());
}

bool LocalTrainer::is_over() const {
  return published_.examples() >= most_updates_ || pace_.has_overflowed.load() || must_end();
}

std::uint64_t LocalTrainer::next_look() const {
  const std::uint64_t done = published_.examples() / row_count_;
  if (!is_small_ || done == 0) return done + 1;
  return static_cast<std::uint64_t>(sgd::next_mark(static_cast<double>(done)));
}

LocalProgress LocalTrainer::train_on() {
  const std::uint64_t epoch = next_look();
  const auto before = published_.image_scalars();
  do {
    queue_.reopen();
    fill_queue(epoch);
    queue_.close();
    run_workers();
  } while (!is_over() && published_.examples() / row_count_ < epoch);

  LocalProgress progress{
      .train_s = train_s_, .updates = published_.examples(), .nonzeros = pool_->nonzeros()};
  const auto grown = [&](std::uint32_t cell) {
    return static_cast<double>(published_.scalar(cell) - before[cell]);
  };
  const double examples = grown(sgd::SumsLayout::kExamples);
  if (examples > 0) {
    double loss = 0;
    for (std::uint32_t c = 0; c < published_.layout().columns(); ++c) {
      loss += grown(sgd::SumsLayout::loss(c)) * sgd::kCurvatureUnit;
    }
    progress.train_loss = rule_.loss_scale * loss / examples;
  }
  progress.has_overflowed = pace_.has_overflowed.load();
  progress.is_over = is_over();
  if (progress.is_over) pool_.reset();  // the model gets the memory of the replicas
  return progress;
}

}  // namespace hogwild::daemon
