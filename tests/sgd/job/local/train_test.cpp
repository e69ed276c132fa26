#include "sgd/job/local/train.hpp"

#include <boost/test/unit_test.hpp>

#include "sgd/input/data_source.hpp"
#include "sgd/job/data_summary.hpp"
#include "sgd/job/stages/plan.hpp"
#include "sgd/model/predictor.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(training)

BOOST_AUTO_TEST_CASE(a_model_is_trained_and_predicts_with_the_headers_of_sgd_alone) {
  RowStore store;
  const auto read = [&](const std::string& name) {
    const auto source = open_source(parse_data_source(name).value(), {});
    return read_all_rows(*source.value(), name, store, {}).value();
  };
  const JobOptions options{.loss = Loss::kLogistic};
  Batches rows = read("synth:rcv1?n=3000");
  const auto summary = std::make_shared<const DataSummary>(
      summarize_rows(RowSelection(rows), options.label_kind(), /*threads=*/1).value());
  const RunSpec spec =
      plan_job(derive_spec(resolve_settings(options), {}, std::array{summary}).value()).value();
  const auto encoded =
      encode_rows(std::move(rows), make_encoding(spec.constants, 1), store).value();

  TrainingObserver observer;
  const TrainedModel trained = train(spec, {&encoded.rows}, {}, observer).value();
  const LinearModel model = to_linear_model(trained.state, spec, trained.rule);

  MetricSums sums;
  for (const RowBatch& batch : read("synth:rcv1?n=1000&part=test")) {
    sums += Predictor(model).predict(batch, PredictionFormat::kLabels, [](auto&) {})->metrics;
  }
  BOOST_TEST(trained.evaluation.solution->has_converged);
  BOOST_TEST(compute_metrics(sums).accuracy() > 0.85);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
