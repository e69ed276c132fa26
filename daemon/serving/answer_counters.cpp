#include "daemon/serving/answer_counters.hpp"

#include <algorithm>
#include <cassert>
#include <cmath>
#include <string>
#include <vector>

namespace hogwild::daemon {
namespace {

/// Returns the ascending bounds of buckets: the negated `positive` bounds, 0, and those bounds.
std::vector<double> mirror_bounds(const std::vector<double>& positive) {
  std::vector<double> bounds;
  for (std::size_t i = positive.size(); i > 0; --i) bounds.push_back(-positive[i - 1]);
  bounds.push_back(0.0);
  bounds.append_range(positive);
  return bounds;
}

/// Returns 1, 2 and 5 times the powers of ten from 0.001 to 100,000,000.
std::vector<double> list_round_amounts() {
  constexpr int kDecades = 12;
  std::vector<double> amounts;
  for (int decade = 0; decade < kDecades; ++decade) {
    // Dividing last gives the doubles that print as short decimals.
    for (const double digit : {1.0, 2.0, 5.0}) {
      amounts.push_back(digit * std::pow(10, decade) / 1e3);
    }
  }
  return amounts;
}

/// Returns the bounds for the scores of `model`. They do not depend on its weights, so that the
/// series of different models and servers can be compared.
const std::vector<double>& choose_score_bounds(const sgd::LinearModel& model) {
  static const std::vector<double> kLogOdds = mirror_bounds({0.5, 1, 1.5, 2, 3, 4, 6, 8, 12, 16});
  static const std::vector<double> kAmounts = mirror_bounds(list_round_amounts());
  return model.is_regression() ? kAmounts : kLogOdds;
}

}  // namespace

AnswerTally::AnswerTally(const sgd::LinearModel& model)
    : class_count_(model.labels.size()),
      is_multilabel_(model.is_multilabel),
      is_reversed_(model.is_binary() && model.positive_index() == 1),
      scores_{choose_score_bounds(model)} {}

void AnswerTally::add(const sgd::RowPrediction& row) {
  // One infinite score would spoil the sum for as long as the process runs.
  if (const double score = row.find_highest_score(); std::isfinite(score)) scores_.observe(score);

  for (const std::uint32_t label : row.labels) {
    const std::size_t position = is_reversed_ ? 1 - label : label;
    ++classes_[position % kMaxClassSeries];
  }
  if (row.labels.empty()) ++unlabelled_rows_;
}

void AnswerTally::merge(const AnswerTally& other) {
  assert(class_count_ == other.class_count_);
  for (std::size_t i = 0; i < scores_.counts.size(); ++i) {
    scores_.counts[i] += other.scores_.counts[i];
  }
  scores_.sum += other.scores_.sum;

  for (std::size_t i = 0; i < classes_.size(); ++i) classes_[i] += other.classes_[i];
  unlabelled_rows_ += other.unlabelled_rows_;
}

void AnswerTally::write_to(http::MetricsWriter& out) const {
  out.histogram("hogwild_prediction_score",
                "The score of each predicted row; with several scores, the highest.", scores_);

  out.counter("hogwild_predicted_classes_total",
              "Predicted classes, by their position in the classes of /v1/model, modulo 100.");
  for (std::size_t i = 0; i < std::min(class_count_, kMaxClassSeries); ++i) {
    out.sample(classes_[i], {{"position", std::to_string(i)}});
  }
  if (is_multilabel_) out.sample(unlabelled_rows_, {{"position", "none"}});
}

}  // namespace hogwild::daemon
