#include <boost/test/unit_test.hpp>
#include <cmath>
#include <tuple>
#include <vector>

#include "sgd/learn/losses/clipped.hpp"
#include "sgd/learn/losses/loss.hpp"
#include "sgd/learn/losses/multiclass.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(losses)

namespace {

using ClassLosses = std::tuple<HingeLoss, LogisticLoss, SquaredHingeLoss>;

/// The step of the central differences.
constexpr double kStep = 1e-6;

bool is_near(double value, double expected, double tolerance) {
  return std::abs(value - expected) <= tolerance * (1 + std::abs(expected));
}

/// Returns the loss, with its corners rounded over `width` if it has any.
template <class LossType>
LossType round_corners(double width) {
  LossType loss;
  if constexpr (LossType::kTraits.width == WidthKind::kCorner) loss.width = width;
  return loss;
}

std::vector<double> list_targets(const LossTraits& loss) {
  if (!loss.is_regression()) return {-1, 1};
  if (loss.targets == LabelKind::kRegression) return {-2.5, 0, 7};
  if (loss.targets == LabelKind::kCounts) return {0, 0.25, 1, 7};
  return {0.25, 1, 7};
}

/// The results of evaluate_classes() for the rows in `scores`.
template <class T>
struct ClassResults {
  std::vector<T> values, gradients, curvatures, added, subtracted;

  ClassResults(const auto& loss, const std::vector<T>& scores,
               const std::vector<std::uint32_t>& labels)
      : values(labels.size()),
        gradients(scores.size()),
        curvatures(scores.size()),
        added(scores.size()),
        subtracted(scores.size()) {
    evaluate_classes(
        loss, ClassBlock<T>{labels.size(), scores.size() / labels.size(), labels.data(),
                            scores.data(), 0.25, values.data(), gradients.data(), curvatures.data(),
                            added.data(), subtracted.data()});
  }
};

}  // namespace

BOOST_AUTO_TEST_CASE(each_loss_has_its_known_values) {
  for (const auto& [name, target, score, value] :
       std::vector<std::tuple<const char*, double, double, double>>{
           {"hinge", 1, 1, 0},
           {"hinge", -1, 1, 2},
           {"logistic", 1, 0, std::log(2.0)},
           {"logistic", 1, -1000, 1000},
           {"logistic", -1, -200, std::exp(-200.0)},
           {"squared-hinge", 1, 1, 0},
           {"squared-hinge", 1, -1, 4},
           {"squared", 1, 4, 4.5},
           {"squared_error", 1, -2, 4.5},
           {"huber", 1, 1.25, 0.03125},
           {"huber", 1, -2, 1.375},
           {"poisson", 0, 2, std::exp(2.0)},
           {"poisson", 2, 0, 2 * std::log(2.0) - 1},
           {"poisson", 1, 1e-9, 0.5e-18 * (1 + 1e-9 / 3)},
           {"poisson", 0, 1e6, std::exp(kMaxLogRate)}}) {
    const double found = evaluate_loss(parse_loss(name).value(), target, score).value;
    BOOST_TEST(std::abs(found - value) <= 1e-15 * value, name << " at " << score << ": " << found);
  }
}

BOOST_AUTO_TEST_CASE_TEMPLATE(derivatives_match_differences_in_both_precisions, LossType,
                              LossTypes) {
  for (const LossType loss : {LossType(), round_corners<LossType>(0.5)}) {
    for (const double target : list_targets(LossType::kTraits)) {
      for (double score = -6.03125; score < 9; score += 0.125) {  // This misses all corners.
        BOOST_TEST_INFO_SCOPE("target " << target << ", score " << score);
        const auto at = loss.evaluate(target, score);
        const auto below = loss.evaluate(target, score - kStep);
        const auto above = loss.evaluate(target, score + kStep);
        const auto single = loss.evaluate(static_cast<float>(target), static_cast<float>(score));
        BOOST_TEST(at.value >= 0);
        BOOST_TEST(is_near((above.value - below.value) / (2 * kStep), at.gradient, 1e-7));
        BOOST_TEST(is_near((above.gradient - below.gradient) / (2 * kStep), at.curvature, 1e-7));
        BOOST_TEST(is_near(single.value, at.value, 1e-6));
        BOOST_TEST(is_near(single.gradient, at.gradient, 1e-6));
        BOOST_TEST(is_near(single.curvature, at.curvature, 1e-6));
      }
    }
  }
}

BOOST_AUTO_TEST_CASE_TEMPLATE(a_nan_score_gives_a_nan_loss, LossType, LossTypes) {
  for (const double target : list_targets(LossType::kTraits)) {
    BOOST_TEST(std::isnan(LossType().evaluate(target, std::nan("")).value));
    BOOST_TEST(std::isnan(LossType().evaluate(static_cast<float>(target), std::nanf("")).value));
  }
  if constexpr (!LossType::kTraits.is_regression()) {
    for (const std::uint32_t label : {0U, 1U, 2U}) {
      BOOST_TEST(std::isnan(ClassResults<double>(LossType(), {1, NAN, 0}, {label}).values[0]));
    }
  }
}

BOOST_AUTO_TEST_CASE(multiclass_losses_have_their_known_values) {
  const auto evaluate = [](const auto& loss, const std::vector<double>& scores) {
    return ClassResults(loss, scores, {0}).values[0];
  };
  BOOST_TEST(is_near(evaluate(LogisticLoss(), {5, 5, 5}), std::log(3.0), 1e-15));
  BOOST_TEST(is_near(evaluate(LogisticLoss(), {100, 0, 0}) / std::exp(-100.0), 2, 1e-15));
  BOOST_TEST(evaluate(LogisticLoss(), {0, 1000, 0}) == 1000);
  BOOST_TEST(evaluate(HingeLoss(), {0, 2, -3}) == 3 + 0.25 * (1 + 3));
  BOOST_TEST(evaluate(SquaredHingeLoss(), {0, 2, -3}) == 9 + 0.25 * (1 + 9));
}

BOOST_AUTO_TEST_CASE_TEMPLATE(multiclass_derivatives_match_differences, LossType, ClassLosses) {
  const std::vector<std::uint32_t> labels{2, 0, 1};
  for (const LossType loss : {LossType(), round_corners<LossType>(1.0)}) {
    for (const std::size_t classes : {3U, 19U}) {
      std::vector<double> scores;
      while (scores.size() < labels.size() * classes) {
        scores.push_back(1.5 * std::sin(1.0 + 1.7 * static_cast<double>(scores.size())));
      }
      const ClassResults at(loss, scores, labels);
      const ClassResults single(loss, std::vector<float>(scores.begin(), scores.end()), labels);
      for (std::size_t i = 0; i < scores.size(); ++i) {
        const auto move_by = [&](double step) {
          std::vector<double> moved = scores;
          moved[i] += step;
          return ClassResults(loss, moved, labels);
        };
        const auto below = move_by(-kStep);
        const auto above = move_by(kStep);
        const std::size_t row = i / classes;
        BOOST_TEST(
            is_near((above.values[row] - below.values[row]) / (2 * kStep), at.gradients[i], 1e-7));
        for (std::size_t k = row * classes; k < (row + 1) * classes; ++k) {
          const double entry =
              k == i ? at.curvatures[i]
                     : at.added[i] * at.added[k] - at.subtracted[i] * at.subtracted[k];
          BOOST_TEST(is_near((above.gradients[k] - below.gradients[k]) / (2 * kStep), entry, 1e-7));
        }
        BOOST_TEST(is_near(single.values[row], at.values[row], 1e-5));
        BOOST_TEST(is_near(single.gradients[i], at.gradients[i], 1e-5));
      }
    }
  }
}

BOOST_AUTO_TEST_CASE(clipping_limits_each_term_of_a_multiclass_gradient) {
  const ClassResults<float> results(Clipped<SquaredHingeLoss>{{}, 4}, {0, 9, -3}, {0});
  BOOST_TEST(results.gradients == (std::vector{-4 - 0.25F * 2, 4 + 0.25F * 4, 0.0F}));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
