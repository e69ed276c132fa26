#include "sgd/learn/measures.hpp"

#include <algorithm>
#include <cassert>
#include <cmath>
#include <memory>

#include "sgd/data/parallel.hpp"

namespace hogwild::sgd {
namespace {

constexpr double kLossUnit = 1.0 / (1 << 26);

double ratio(std::uint64_t part, std::uint64_t whole) {
  return whole == 0 ? 0.0 : static_cast<double>(part) / static_cast<double>(whole);
}

/// Classes that are neither present nor predicted do not count, but labels of sets do, as in
/// scikit-learn.
template <typename Measure>
double mean_over_labels(const Measures& measures, Measure measure) {
  double sum = 0.0;
  std::size_t count = 0;
  for (const LabelCounts& counts : measures.labels) {
    if (!measures.is_multilabel && counts.actual + counts.predicted == 0) continue;
    sum += measure(counts);
    ++count;
  }
  return count == 0 ? 0.0 : sum / static_cast<double>(count);
}

void append(std::vector<double>& to, std::vector<double>&& from) {
  if (to.empty()) {
    to = std::move(from);
  } else {
    to.insert(to.end(), from.begin(), from.end());
  }
}

/// Adds a row with these scores, which it may change.
void measure_row(const TrainingRows& rows, std::uint64_t row, const Sigmoids& sigmoids,
                 std::span<double> score, MeasureTally& tally) {
  const auto positives = positives_of(rows, row);
  const auto unseen = [&](std::uint32_t column) {
    return rows.labels().unseen()[column - score.size()];
  };
  const auto add_probability = [&](std::size_t c, bool is_actual) {
    if (sigmoids.empty()) return;
    tally.add_probability((is_actual ? sigmoids[c] : sigmoids[c].opposite())(score[c]));
  };
  if (score.size() == 1) {
    tally.add_decision(positives.empty() ? 0 : 1, score[0] > 0.0 ? 1 : 0);
    tally.add_score(!positives.empty(), score[0]);
    return add_probability(0, !positives.empty());
  }
  if (rows.labels().is_multilabel()) {
    tally.add_row();
    auto next = positives.begin();
    for (std::size_t c = 0; c < score.size(); ++c) {
      const bool is_actual = next != positives.end() && *next == c;
      if (is_actual) ++next;
      tally.add_label(c, is_actual, score[c] > 0.0);
      add_probability(c, is_actual);
    }
    for (; next != positives.end(); ++next) tally.add_unseen_label(unseen(*next));
    return;
  }
  assert(positives.size() == 1);
  const auto best = static_cast<std::uint32_t>(std::ranges::max_element(score) - score.begin());
  if (positives[0] >= score.size()) return tally.add_unseen_class(unseen(positives[0]), best);
  tally.add_decision(positives[0], best);
  if (sigmoids.empty()) return;
  to_probabilities(sigmoids, false, score);
  tally.add_probability(score[positives[0]]);
}

}  // namespace

double precision_of(const LabelCounts& counts) { return ratio(counts.both, counts.predicted); }

double recall_of(const LabelCounts& counts) { return ratio(counts.both, counts.actual); }

double Measures::majority_accuracy() const {
  std::uint64_t most = 0;
  for (const LabelCounts& counts : labels) most = std::max(most, counts.actual);
  return ratio(most, rows);
}

double Measures::balanced_accuracy() const {
  double sum = 0.0;
  std::size_t present = 0;
  for (const LabelCounts& counts : labels) {
    if (counts.actual == 0) continue;
    sum += recall_of(counts);
    ++present;
  }
  return present == 0 ? 0.0 : sum / static_cast<double>(present);
}

double Measures::accuracy() const {
  std::uint64_t correct = 0;
  for (const LabelCounts& counts : labels) correct += counts.both;
  return ratio(correct, rows);
}

double Measures::errors_left() const {
  if (rows == 0 || is_multilabel) return 1.0;
  return is_numeric() ? 1.0 - regression.r2 : (1.0 - accuracy()) / (1.0 - majority_accuracy());
}

bool Measures::is_no_better_than_guessing() const {
  if (rows == 0 || is_multilabel || !(errors_left() >= 1.0)) return false;
  return is_numeric() || balanced_accuracy() < 1.2 / static_cast<double>(labels.size());
}

double Measures::macro_precision() const { return mean_over_labels(*this, precision_of); }

double Measures::macro_recall() const { return mean_over_labels(*this, recall_of); }

double Measures::macro_f1() const {
  return mean_over_labels(*this, [](const LabelCounts& counts) { return f1_of(counts); });
}

MeasureTally::MeasureTally(std::size_t labels, bool is_multilabel)
    : is_multilabel_(is_multilabel),
      labels_(labels),
      confusion_(is_multilabel || labels > kMostConfusedClasses ? 0 : labels * labels) {}

void MeasureTally::add_decision(std::uint32_t actual, std::uint32_t predicted) {
  ++rows_;
  labels_[predicted].predicted += 1;
  if (actual == kNoLabel) return;
  labels_[actual].actual += 1;
  labels_[actual].both += actual == predicted ? 1U : 0U;
  if (!confusion_.empty()) confusion_[actual * labels_.size() + predicted] += 1;
}

void MeasureTally::add_unseen_class(float actual, std::uint32_t predicted) {
  ++rows_;
  labels_[predicted].predicted += 1;
  ++unseen_[{actual, predicted}];
}

void MeasureTally::add_label(std::size_t label, bool is_actual, bool is_predicted) {
  LabelCounts& counts = labels_[label];
  counts.actual += is_actual ? 1U : 0U;
  counts.predicted += is_predicted ? 1U : 0U;
  counts.both += is_actual && is_predicted ? 1U : 0U;
}

void MeasureTally::add_probability(double probability) {
  const double loss = -std::log(std::max(probability, std::numeric_limits<double>::epsilon()));
  // A score that is not a number, and only that, makes a loss that is none.
  loss_ += std::isfinite(loss) ? static_cast<std::uint64_t>(std::llround(loss / kLossUnit)) : 0;
  ++loss_count_;
}

MeasureTally& MeasureTally::operator+=(MeasureTally&& other) {
  if (labels_.empty()) return *this = std::move(other);
  rows_ += other.rows_;
  for (std::size_t i = 0; i < other.labels_.size(); ++i) labels_[i] += other.labels_[i];
  for (std::size_t i = 0; i < other.confusion_.size(); ++i) confusion_[i] += other.confusion_[i];
  for (const auto& [key, count] : other.unseen_) unseen_[key] += count;
  append(positive_scores_, std::move(other.positive_scores_));
  append(negative_scores_, std::move(other.negative_scores_));
  loss_ += other.loss_;
  loss_count_ += other.loss_count_;
  return *this;
}

Measures MeasureTally::finish() && {
  Measures measures{.rows = rows_, .is_multilabel = is_multilabel_, .labels = std::move(labels_)};
  const std::size_t known = measures.labels.size();
  for (const auto& [key, count] : unseen_) {
    if (measures.unseen.empty() || measures.unseen.back() != key.first) {
      measures.unseen.push_back(key.first);
      measures.labels.emplace_back();
    }
    measures.labels.back().actual += count;
  }
  const std::size_t labels = measures.labels.size();
  if (!confusion_.empty() && labels <= kMostConfusedClasses) {
    measures.confusion.resize(labels * labels);
    for (std::size_t i = 0; i < known; ++i) {
      std::copy_n(&confusion_[i * known], known, &measures.confusion[i * labels]);
    }
    std::size_t row = known;
    for (const auto& [key, count] : unseen_) {
      if (measures.unseen[row - known] != key.first) ++row;
      measures.confusion[row * labels + key.second] = count;
    }
  }
  measures.roc_auc = roc_auc(positive_scores_, negative_scores_);
  if (loss_count_ > 0) {
    measures.log_loss = static_cast<double>(loss_) * kLossUnit / static_cast<double>(loss_count_);
  }
  return measures;
}

double roc_auc(std::vector<double>& positive, std::vector<double>& negative) {
  if (positive.empty() || negative.empty()) return std::numeric_limits<double>::quiet_NaN();
  std::sort(positive.begin(), positive.end());
  std::sort(negative.begin(), negative.end());
  // Twice the pairs in order, so that ties are whole numbers: at most 2·(n/2)², under 2⁶⁴ for the
  // 2³¹ rows that there can be.
  std::uint64_t twice = 0;
  auto below = negative.begin();
  auto not_above = negative.begin();
  for (const double score : positive) {
    while (below != negative.end() && *below < score) ++below;
    not_above = std::max(not_above, below);
    while (not_above != negative.end() && *not_above <= score) ++not_above;
    twice +=
        static_cast<std::uint64_t>((below - negative.begin()) + (not_above - negative.begin()));
  }
  return static_cast<double>(twice) /
         (2.0 * static_cast<double>(positive.size()) * static_cast<double>(negative.size()));
}

Measures measure(const Weights& weights, const TrainingRows& rows, const Sigmoids& sigmoids,
                 unsigned threads) {
  assert(weights.column_count() == rows.column_count());
  assert(sigmoids.empty() || sigmoids.size() == rows.column_count());
  const MeasureTally none(std::max(2U, rows.column_count()), rows.labels().is_multilabel());
  MeasureTally all = none;
  const auto add = [&](std::size_t first, std::size_t last, Turn& turn) {
    MeasureTally tally = none;
    std::vector<double> score(rows.column_count());
    for (std::uint64_t row = first; row < last; ++row) {
      scores_of(weights, rows, row, score);
      measure_row(rows, row, sigmoids, score, tally);
    }
    if (turn.await()) all += std::move(tally);
    return Checked();
  };
  for_each_range_in_turn(rows.row_count(), 1024, threads, add).value();
  return std::move(all).finish();
}

Sigmoids fit_sigmoids(const Weights& weights, const TrainingRows& rows, RowSpan held_back) {
  assert(held_back.first < held_back.last && held_back.last <= rows.row_count());
  const std::size_t columns = rows.column_count();
  const std::size_t count = held_back.count();
  std::vector<double> score(columns);
  std::vector<double> scores(count * columns);  // a column after the other
  const auto is_positive = std::make_unique<bool[]>(count * columns);
  for (std::size_t i = 0; i < count; ++i) {
    const std::uint64_t row = held_back.first + i;
    scores_of(weights, rows, row, score);
    for (std::size_t c = 0; c < columns; ++c) scores[c * count + i] = score[c];
    for (const std::uint32_t c : positives_of(rows, row)) is_positive[c * count + i] = true;
  }
  Sigmoids sigmoids;
  for (std::size_t c = 0; c < columns; ++c) {
    sigmoids.push_back(fit_sigmoid({&scores[c * count], count}, {&is_positive[c * count], count}));
  }
  return sigmoids;
}

}  // namespace hogwild::sgd
