#include "sgd/job/statement.hpp"

#include <boost/test/unit_test.hpp>

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(statement)

namespace {

const JobData kRows{.train_fingerprint = 7};

std::string conflicting_option(const JobStatement& one, const JobStatement& other) {
  const auto conflict = find_conflict(one, other);
  return conflict ? conflict->option() : "none";
}

}  // namespace

BOOST_AUTO_TEST_CASE(only_a_seed_that_the_user_gave_belongs_to_the_job) {
  const JobStatement job = state_job({.seed = 1}, {}, kRows);
  BOOST_TEST(hash_job(job) == hash_job(state_job({.seed = 2}, {}, kRows)));
  const JobStatement seeded = state_job({.seed = 1}, {{"seed", "1"}}, kRows);
  BOOST_TEST(conflicting_option(seeded, job) == "--seed");
  BOOST_TEST(conflicting_option(job, seeded) == "none");
}

BOOST_AUTO_TEST_CASE(a_node_that_is_loading_agrees_with_any_rows_but_not_with_other_options) {
  const JobStatement job = state_job({.epochs = 3}, {}, JobData{.loss = Loss::kSquared});
  BOOST_TEST(conflicting_option(job, state_job({.epochs = 3}, {}, std::nullopt)) == "none");
  BOOST_TEST(find_conflict(state_job({}, {}, std::nullopt), job).value().describe("on a") ==
             "--epochs is not set here and 3 on a");
}

BOOST_AUTO_TEST_CASE(a_joiner_requires_its_given_options_and_its_rows) {
  const JobStatement job = state_job({.l1 = 0.5, .epochs = 3}, {}, kRows);
  const auto conflict = [&](const RunSettings& settings, const SettingValues& given,
                            const JobData& rows) {
    return conflicting_option(to_requirements(state_job(settings, given, rows), given), job);
  };
  BOOST_TEST(conflict({}, {{"train", "copy.svm"}}, kRows) == "none");
  BOOST_TEST(conflict({.epochs = 3}, {{"epochs", "3"}}, kRows) == "none");
  BOOST_TEST(conflict({.epochs = 4}, {{"epochs", "4"}}, kRows) == "--epochs");
  BOOST_TEST(conflict({}, {}, {.train_fingerprint = 8}) == "--train");
  BOOST_TEST(conflict({}, {}, {.train_fingerprint = 7, .test_fingerprint = 1}) == "--test");
  BOOST_TEST(conflict({.is_sharded = true}, {}, {}) == "--shard");
}

BOOST_AUTO_TEST_CASE(long_values_differ_even_if_only_their_ends_do) {
  RunSettings settings;
  for (int label = 0; label < 2'000; ++label) settings.labels.push_back(static_cast<float>(label));
  const JobStatement job = state_job(settings, {}, kRows);
  settings.labels.back() += 1;
  BOOST_TEST(conflicting_option(job, state_job(settings, {}, kRows)) == "--labels");
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
