// Compares a model with a partial pattern to the full model that has zeros for the missing pairs.
#include "sgd/learn/rule/weight_pattern.hpp"

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "sgd/base/codec.hpp"
#include "sgd/learn/workers/local_model.hpp"
#include "sgd/refinement/methods/laplace_prior.hpp"
#include "tests/sgd/refinement/dense_problem.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(weight_patterns)

namespace {

constexpr std::uint32_t kFeatures = 200;
constexpr std::uint32_t kOutputs = 37;
constexpr std::uint32_t kRows = 300;

/// Returns a pattern with full rows, an empty row, and short rows that cross the ends of tiles.
WeightPattern make_pattern() {
  WeightPattern::Lists lists;
  for (std::uint32_t j = 0; j < kFeatures; ++j) {
    for (std::uint16_t c = 0; c < kOutputs; ++c) {
      if (j % 40 == 0 || (j != 7 && (j + c) % (3 + (j % 5)) == 0)) lists.outputs.push_back(c);
    }
    lists.end_row();
  }
  return WeightPattern(std::move(lists));
}

TrainingRows make_class_rows() {
  std::vector<Entries> entries(kRows);
  std::vector<std::uint64_t> starts{0};
  std::vector<std::uint32_t> classes;
  std::vector<float> sample_weights;
  for (std::uint32_t i = 0; i < kRows; ++i) {
    for (std::uint32_t k = 0; k < 5; ++k) {
      entries[i].emplace_back((40 * k) + (i * (k + 1) % 40), 0.5F);
    }
    classes.push_back(i * i % kOutputs);
    starts.push_back(i + 1);
    sample_weights.push_back(i % 50 == 0 ? 30.0F : 1.0F);
  }
  RowLabels labels(kOutputs, false, starts, classes);
  labels.set_weights(sample_weights);
  return make_rows(entries, std::move(labels), kFeatures);
}

struct Fixture {
  Fixture() {
    for (std::size_t j = 0; j < kFeatures; ++j) {
      pattern.row(j, kOutputs).for_each([&](std::size_t /*position*/, std::size_t c) {
        in_full.push_back((j * kOutputs) + c);
      });
    }
  }

  /// Returns different numbers for each weight of the pattern, near `centre`.
  [[nodiscard]] std::vector<float> draw(float centre) const {
    std::vector<float> values(in_full.size());
    for (std::size_t i = 0; i < values.size(); ++i) {
      values[i] = centre + (std::sin(static_cast<float>(i)) / 4);
    }
    return values;
  }
  [[nodiscard]] std::vector<float> expand(const std::vector<float>& values) const {
    std::vector<float> full(std::size_t{kFeatures} * kOutputs);
    for (std::size_t i = 0; i < values.size(); ++i) full[in_full[i]] = values[i];
    return full;
  }
  /// Returns the largest difference between the weights of both layouts, which start at `first`.
  [[nodiscard]] double compare(const auto& partial, const auto& full, std::size_t first = 0) const {
    double largest = 0.0;
    for (std::size_t i = 0; i < first + in_full.size(); ++i) {
      const double other = full[i < first ? i : first + in_full[i - first]];
      const double difference = std::abs(partial[i] - other);
      if (!(difference <= largest)) largest = difference;
    }
    return largest;
  }
  [[nodiscard]] static Eigen::VectorXd to_parameters(const std::vector<float>& weights) {
    Eigen::VectorXd parameters = Eigen::VectorXd::Constant(kOutputs + std::ssize(weights), 0.1);
    std::ranges::copy(weights, parameters.data() + kOutputs);
    return parameters;
  }
  [[nodiscard]] static UpdateRule make_rule(const WeightPattern& pattern) {
    return {.loss = Loss::kLogistic,
            .has_bias = true,
            .lambda = 1e-3,
            .preconditioner = {},
            .pattern = pattern};
  }

  WeightPattern pattern = make_pattern();
  std::vector<std::size_t> in_full;  ///< The position of each weight in the full pattern.
};

}  // namespace

BOOST_FIXTURE_TEST_CASE(positions_features_and_outputs_match, Fixture) {
  BOOST_TEST(pattern.size(kFeatures, kOutputs) == in_full.size());
  for (std::size_t i = 0; i < in_full.size(); ++i) {
    const auto output = static_cast<std::uint32_t>(in_full[i] % kOutputs);
    BOOST_TEST(pattern.find_feature(i, kOutputs) == in_full[i] / kOutputs);
    BOOST_TEST(pattern.output(i, kOutputs) == output);
    BOOST_TEST((pattern.row(in_full[i] / kOutputs, kOutputs).find(output) == i));
  }
  BOOST_TEST(!pattern.row(7, kOutputs).find(0).has_value());
}

BOOST_FIXTURE_TEST_CASE(only_well_formed_patterns_are_decoded, Fixture) {
  const Bytes bytes = encode(pattern, kFeatures, kOutputs);
  BOOST_TEST((decode<WeightPattern>(bytes, kFeatures, kOutputs) == pattern));
  BOOST_TEST(!decode<WeightPattern>(bytes, kFeatures, kOutputs - 1).has_value());
  BOOST_TEST(!decode<WeightPattern>(bytes, kFeatures + 1, kOutputs).has_value());

  BOOST_TEST(WeightPattern({{0, 2, 3}, {1, 4, 0}}).fits(2, 5));
  BOOST_TEST(!WeightPattern({{0, 2, 3}, {4, 4, 0}}).fits(2, 5));
  BOOST_TEST(!WeightPattern({{0, 4, 3}, {1, 2, 3}}).fits(2, 5));
  BOOST_TEST(!WeightPattern({{1, 2, 3}, {1, 4, 0}}).fits(2, 5));
}

// A step size of 0 keeps a weight of the full model at 0.
BOOST_FIXTURE_TEST_CASE(sgd_takes_the_steps_of_a_full_model_whose_other_weights_stay_zero,
                        Fixture) {
  const TrainingRows rows = make_class_rows();
  for (const InstructionSet set : {InstructionSet::kPortable, best_instruction_set()}) {
    for (const auto& [loss, l1] : {std::pair(Loss::kLogistic, 0.0), std::pair(Loss::kHinge, 0.0),
                                   std::pair(Loss::kSquaredHinge, 1e-3)}) {
      WindowParams params(kOutputs);
      params.denominator = 3.0;
      params.l1 = l1;
      params.threshold = 100 * l1;
      const auto train = [&](std::vector<float> u, const std::vector<float>& inverse_scale,
                             const WeightPattern& layout) {
        const std::vector<float> before = u;
        std::vector<std::uint8_t> is_dirty((u.size() / kTileSize) + 1);
        WindowStats stats(kOutputs);
        get_kernels(set).train_window(rows, {0, 20}, loss, params,
                                      {u.data(), inverse_scale.data(), is_dirty.data(), &layout},
                                      stats);
        for (std::size_t i = 0; i < u.size(); ++i) {
          if (u[i] != before[i]) BOOST_TEST_REQUIRE(is_dirty[i / kTileSize] == 1);
        }
        return u;
      };

      const std::vector<float> partial = train(draw(0), draw(0.5F), pattern);
      const std::vector<float> full = train(expand(draw(0)), expand(draw(0.5F)), kFullPattern);
      BOOST_TEST(partial != draw(0));
      BOOST_TEST(compare(partial, full) < 1e-4);
    }
  }
}

BOOST_FIXTURE_TEST_CASE(an_exchange_gives_each_weight_the_step_size_of_its_pair, Fixture) {
  const Kernels& kernels = get_kernels(best_instruction_set());
  UpdateRule rule = make_rule(pattern);
  ExchangeFactors factors;
  for (std::uint32_t j = 0; j < kFeatures; ++j) {
    rule.preconditioner.push_back(static_cast<float>(j));
  }
  for (std::uint32_t c = 0; c < kOutputs; ++c) factors.rho.push_back(static_cast<float>(c + 1));

  const SumsLayout layout(kFeatures, kOutputs, pattern);
  PendingDelta pending(layout, /*workers=*/1, kernels.tile_access);
  const SharedSums shared(layout);
  LocalModel model(/*worker=*/0, rule, layout, kernels);
  model.exchange(pending, shared, factors, RareSlice());
  for (std::size_t i = 0; i < in_full.size(); ++i) {
    const float expected =
        1 / (1 + (factors.rho[in_full[i] % kOutputs] * rule.preconditioner[in_full[i] / kOutputs]));
    BOOST_TEST(model.view().inverse_scale[i] == expected, boost::test_tools::tolerance(1e-6F));
  }
}

BOOST_FIXTURE_TEST_CASE(passes_give_the_loss_gradient_and_curvature_of_the_full_model, Fixture) {
  LocalProblem partial(make_class_rows(), make_rule(pattern));
  LocalProblem full(make_class_rows(), make_rule({}));
  const LossPoint point = partial.evaluate(to_parameters(draw(0)));
  const LossPoint full_point = full.evaluate(to_parameters(expand(draw(0))));
  BOOST_TEST(point.loss == full_point.loss, boost::test_tools::tolerance(1e-6));
  BOOST_TEST(compare(point.gradient, full_point.gradient, kOutputs) < 1e-7);

  const LossHessian hessian = partial.loss.compute_hessian(point.parameters);
  const LossHessian full_hessian = full.loss.compute_hessian(full_point.parameters);
  BOOST_TEST(compare(hessian.diagonal, full_hessian.diagonal, kOutputs) < 1e-7);
  BOOST_TEST(compare(hessian.centres, full_hessian.centres, kOutputs) < 1e-6);
}

BOOST_FIXTURE_TEST_CASE(a_prior_pulls_as_in_the_full_model, Fixture) {
  const auto compute_gradient = [](const WeightPattern& layout, const std::vector<float>& values) {
    const Eigen::VectorXd parameters = to_parameters(values);
    const auto size = static_cast<std::size_t>(parameters.size());
    const LaplacePrior prior{.origin = -parameters,
                             .slopes = parameters,
                             .diagonal = parameters.cwiseAbs(),
                             .centres = parameters,
                             .head_index = std::vector(size, LaplacePrior::kNotInHead)};
    std::vector<double> gradient(size);
    LossPoint point;
    prior.compute_gradient<double>(
        {parameters.data(), size}, gradient,
        {.size = {kRows, kRows, kFeatures, kOutputs, layout}, .new_share = 0.5}, point);
    return gradient;
  };
  BOOST_TEST(compare(compute_gradient(pattern, draw(0)), compute_gradient({}, expand(draw(0))),
                     kOutputs) < 1e-12);
}

BOOST_FIXTURE_TEST_CASE(the_solver_finds_the_minimum_over_the_weights_of_the_pattern, Fixture) {
  LocalProblem partial(make_class_rows(), make_rule(pattern));
  const Solution solution = partial.solve_from_zero();
  BOOST_TEST(solution.has_converged);
  BOOST_TEST(solution.passes <
             2 * LocalProblem(make_class_rows(), make_rule({})).solve_from_zero().passes);
  BOOST_TEST((solution.weights.pattern == pattern));

  // At the minimum, the slope of the loss cancels the slope of the penalty.
  const std::vector<float> weights(solution.weights.w.begin(), solution.weights.w.end());
  Eigen::VectorXd parameters = to_parameters(expand(weights));
  std::ranges::copy(solution.weights.bias, parameters.data());
  const LossPoint point = LocalProblem(make_class_rows(), make_rule({})).evaluate(parameters);
  for (std::size_t i = 0; i < weights.size(); ++i) {
    BOOST_TEST(std::abs(point.gradient[kOutputs + in_full[i]] + (1e-3 * weights[i])) < 1e-4);
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
