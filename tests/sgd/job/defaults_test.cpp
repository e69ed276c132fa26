#include "sgd/job/defaults.hpp"

#include <boost/test/unit_test.hpp>
#include <cmath>
#include <cstdint>
#include <functional>
#include <vector>

#include "sgd/model/initial_model.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(defaults)

namespace {

constexpr std::uint64_t kNonzeros = 100'000;

/// Returns a logistic run without settings on 1,000 standardized rows with this squared norm.
RunSpec make_spec(std::uint32_t features, double squared_norm) {
  RunSpec spec;
  spec.settings.loss = Loss::kLogistic;
  spec.settings.is_lambda_automatic = true;
  spec.constants.rows = 1'000;
  spec.constants.preconditioner.assign(features,
                                       static_cast<float>(std::sqrt(squared_norm / features)));
  spec.constants.feature_scale.assign(features, 1.0F);
  return spec;
}
RunSpec make_table(std::uint32_t features = 10) { return make_spec(features, features); }
RunSpec make_text() { return make_spec(5'000, 1.0); }

/// Returns `spec` with `rows` rows.
RunSpec with_rows(RunSpec spec, std::uint64_t rows) {
  spec.constants.rows = rows;
  return spec;
}

RunSettings complete(RunSpec spec, std::uint64_t nonzeros = kNonzeros) {
  spec.nonzeros = nonzeros;
  apply_defaults(spec);
  return spec.settings;
}

std::string_view find_refinement(RunSpec spec,
                                 const std::function<void(RunSettings&)>& change = {}) {
  if (change) change(spec.settings);
  return kRefinementNames[static_cast<std::size_t>(complete(spec).refinement)];
}

}  // namespace

BOOST_AUTO_TEST_CASE(lambda_is_one_over_the_number_of_rows_whatever_their_weight) {
  RunSpec spec = make_table();
  BOOST_TEST(default_lambda(spec) == 1e-3);
  spec.constants.mean_weight = 3.0;
  BOOST_TEST(default_lambda(spec) == 1e-3);
  spec.settings.l1 = 1e-5;
  BOOST_TEST(default_lambda(spec) == 1e-3);
}

BOOST_AUTO_TEST_CASE(lambda_is_smaller_for_the_logistic_loss_on_text_and_for_short_rows) {
  RunSpec spec = make_text();
  BOOST_TEST(default_lambda(spec) == 1e-4);
  spec.settings.loss = Loss::kHinge;
  BOOST_TEST(default_lambda(spec) == 1e-3);
  spec.constants.scale_exponent = 3;  // The input rows have the norm 1/8.
  BOOST_TEST(default_lambda(spec) == 6.25e-5);
}

BOOST_AUTO_TEST_CASE(lambda_grows_with_the_length_of_the_rows_for_the_logistic_loss) {
  BOOST_TEST(default_lambda(make_spec(5'000, 40.0)) == 4e-3);
  BOOST_TEST(default_lambda(make_table(40)) == 4e-3);
}

BOOST_AUTO_TEST_CASE(a_continued_model_keeps_the_product_of_lambda_and_the_rows_that_count) {
  RunSpec spec = make_table();
  const LinearModel model{.rows = 3'000, .settings = ObjectiveSettings{.lambda = 8}};
  spec.initial = std::make_shared<InitialModel>(InitialModel{model});
  BOOST_TEST(default_lambda(spec) == 6.0);
  BOOST_TEST(find_refinement(spec) == "exact");
  spec.initial = std::make_shared<InitialModel>(InitialModel{model, 1'000});
  BOOST_TEST(default_lambda(spec) == 12.0);
}

BOOST_AUTO_TEST_CASE(a_small_model_gets_five_epochs_and_refinement) {
  const RunSettings settings = complete(make_table());
  BOOST_CHECK(settings.refinement == Refinement::kExactWithLambda);
  BOOST_TEST(settings.lambda == 1e-3);
  BOOST_TEST(settings.epochs == 5.0);
}

BOOST_AUTO_TEST_CASE(the_refinement_chooses_lambda_unless_it_is_given) {
  BOOST_TEST(find_refinement(make_table(511)) == "exact-with-lambda");
  BOOST_TEST(find_refinement(make_table(512)) == "exact-with-lambda");
  BOOST_CHECK(complete(with_rows(make_table(512), 100'000), 10'000'000).refinement ==
              Refinement::kExactWithLambda);
  BOOST_TEST(find_refinement(make_table(), [](auto& s) { s.is_lambda_automatic = false; }) ==
             "exact");
  BOOST_TEST(find_refinement(make_table(), [](auto& s) { s.l1 = 0.1; }) == "exact-with-lambda");
  BOOST_TEST(find_refinement(make_table(), [](auto& s) { s.loss = Loss::kHinge; }) ==
             "exact-with-lambda");
  BOOST_TEST(find_refinement(make_table(), [](auto& s) { s.loss = Loss::kSquaredHinge; }) ==
             "exact-with-lambda");
}

BOOST_AUTO_TEST_CASE(a_wide_model_gets_a_refinement_with_any_loss_or_says_why_not) {
  RunSpec spec = make_text();
  BOOST_TEST(find_refinement(spec) == "exact-with-lambda");
  BOOST_TEST(find_refinement(spec, [](auto& s) { s.loss = Loss::kHinge; }) == "exact-with-lambda");
  spec.settings.l1 = 0.1;
  BOOST_TEST(find_refinement(spec) == "exact-with-lambda");
}

BOOST_AUTO_TEST_CASE(large_dense_rows_get_one_epoch_and_a_refinement_or_else_more_epochs) {
  RunSpec spec = with_rows(make_table(1'000), 100'000);
  for (const Loss loss : {Loss::kLogistic, Loss::kHinge}) {
    spec.settings.loss = loss;
    BOOST_CHECK(complete(spec, 100'000'000).refinement == Refinement::kExactWithLambda);
    BOOST_TEST(complete(spec, 100'000'000).epochs == 1.0);
  }
  spec.settings.solver = SolverKind::kSgd;
  BOOST_CHECK(complete(spec, 100'000'000).refinement == Refinement::kNone);
  BOOST_TEST(complete(spec, 100'000'000).epochs == 20.0);
  BOOST_TEST(complete(with_rows(spec, 10'000'000), 10'000'000'000).epochs == 5.0);
}

BOOST_AUTO_TEST_CASE(a_cluster_shortens_sgd_on_sparse_rows_only_before_a_refinement) {
  const auto find_epochs = [](RunSpec spec, std::size_t members) {
    spec.initial_members.resize(members);
    return complete(with_rows(spec, 10'000'000), 200'000'000).epochs;
  };
  RunSpec clicks = make_spec(50'000, 20.0);
  BOOST_TEST(find_epochs(clicks, 1) == 1.0);
  BOOST_TEST(find_epochs(clicks, 2) == 1.0);  // A quarter of an epoch would save too little.
  BOOST_TEST(find_epochs(clicks, 8) == 0.064);
  BOOST_TEST(find_epochs(clicks, 32) == 0.016);
  BOOST_TEST(find_epochs(clicks, 1'000) == 0.2);  // Each member still gets 2,000 rows.
  BOOST_TEST(find_epochs(make_spec(2'000'000, 20.0), 32) == 1.0);
  BOOST_TEST(find_epochs(make_table(20), 32) == 1.0);

  clicks.settings.solver = SolverKind::kSgd;
  BOOST_TEST(find_epochs(clicks, 32) == find_epochs(clicks, 1));
  clicks.settings.solver = SolverKind::kAuto;
  clicks.settings.epochs = 2;
  BOOST_TEST(find_epochs(clicks, 32) == 2.0);
}

BOOST_AUTO_TEST_CASE(no_stopping_option_changes_the_refinement) {
  const auto set_all = [](RunSettings& s) {
    s.epochs = s.max_time_s = s.min_loss = 3;
    s.updates = 3;
  };
  BOOST_TEST(find_refinement(make_table(), set_all) == find_refinement(make_table()));
}

BOOST_AUTO_TEST_CASE(a_time_limit_replaces_the_default_epochs_only_for_sgd_alone) {
  RunSpec spec = make_table();
  spec.settings.max_time_s = 5;
  BOOST_TEST(complete(spec).epochs == complete(make_table()).epochs);
  spec.settings.solver = SolverKind::kSgd;
  BOOST_TEST(complete(spec).epochs == 0.0);
}

BOOST_AUTO_TEST_CASE(solver_sgd_turns_the_refinement_off_but_divided_rows_do_not) {
  BOOST_TEST(find_refinement(make_table(), [](auto& s) { s.solver = SolverKind::kSgd; }) == "none");
  BOOST_TEST(find_refinement(make_table(), [](auto& s) { s.is_split = true; }) ==
             "exact-with-lambda");
  BOOST_TEST(find_refinement(make_table(), [](auto& s) { s.is_sharded = true; }) ==
             "exact-with-lambda");
}

BOOST_AUTO_TEST_CASE(without_a_refinement_smaller_data_get_more_epochs) {
  RunSpec spec = make_text();
  spec.settings.solver = SolverKind::kSgd;
  BOOST_TEST(complete(spec).epochs == 500.0);
  BOOST_TEST(complete(spec, 1'000).epochs == 1'000.0);
  BOOST_TEST(complete(with_rows(spec, 10'000'000), 1'000'000'000).epochs == 5.0);
}

BOOST_AUTO_TEST_CASE(a_run_that_may_never_reach_its_min_loss_gets_the_default_epochs) {
  RunSpec spec = make_text();
  spec.settings.solver = SolverKind::kSgd;
  spec.settings.min_loss = 1e-9;
  BOOST_TEST(complete(spec).epochs == 500.0);
}

BOOST_AUTO_TEST_CASE(the_choices_of_the_user_are_kept) {
  RunSpec spec = make_table();
  spec.settings.solver = SolverKind::kSgd;
  spec.settings.is_lambda_automatic = false;
  spec.settings.lambda = 0.5;
  spec.settings.epochs = 2;
  BOOST_CHECK(complete(spec) == spec.settings);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
