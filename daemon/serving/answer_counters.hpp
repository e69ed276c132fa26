#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <mutex>

#include "http/api/prometheus.hpp"
#include "sgd/model/predictor.hpp"

namespace hogwild::daemon {

/// Bounds the series of predicted classes. The classes beyond this number share the series of the
/// first ones in turn, so that a shift among any of them still changes the counts.
inline constexpr std::size_t kMaxClassSeries = 100;

/// The distribution of the scores and the classes of some predictions.
class AnswerTally {
 public:
  /// Creates an empty tally for predictions of the same kind and the same labels as `model` has.
  explicit AnswerTally(const sgd::LinearModel& model);

  void add(const sgd::RowPrediction& row);
  /// Adds the counts of `other`, which must be a tally for the same labels.
  void merge(const AnswerTally& other);
  /// Writes the counts. Anyone may read them, so a class is identified only by its position.
  void write_to(http::MetricsWriter& out) const;

 private:
  std::size_t class_count_;
  bool is_multilabel_;
  /// True if `classes` in GET /v1/model has the reverse order of the model's two labels.
  bool is_reversed_;
  http::Histogram scores_;
  std::array<std::uint64_t, kMaxClassSeries> classes_{};
  std::uint64_t unlabelled_rows_ = 0;
};

/// Counts the answers of all requests, so that an operator sees when they drift.
///
/// Thread safety: all methods may be called concurrently.
class AnswerCounters {
 public:
  /// Creates counters for `model`, and for any later model with the same labels.
  explicit AnswerCounters(const sgd::LinearModel& model) : total_(model) {}

  /// Counts the predictions of an answered request.
  void add(const AnswerTally& request) {
    const std::lock_guard lock(mutex_);
    total_.merge(request);
  }
  void write_to(http::MetricsWriter& out) const {
    const std::lock_guard lock(mutex_);
    total_.write_to(out);
  }

 private:
  mutable std::mutex mutex_;
  AnswerTally total_;
};

}  // namespace hogwild::daemon
