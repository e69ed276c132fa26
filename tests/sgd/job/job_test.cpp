#include "sgd/job/options/job.hpp"

#include <boost/test/unit_test.hpp>

#include "sgd/input/table/recipe/recipe.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(jobs)

namespace {

const RowIdentity kRows{
    .loss = Loss::kLogistic, .files_id = 0, .train = 7, .recipe = "", .test = 0};

std::string conflicting_option(const Job& one, const Job& other) {
  const auto conflict = find_conflict(one, other);
  return conflict ? conflict->option : "none";
}

}  // namespace

BOOST_AUTO_TEST_CASE(a_default_is_the_same_job_whether_it_is_given_or_not) {
  const Job job = define_job({}, kRows);
  const Job given = define_job({.loss = Loss::kLogistic, .l1 = 0.0, .bias = true}, kRows);
  BOOST_TEST(hash_job(job) == hash_job(given));
  BOOST_TEST(conflicting_option(job, given) == "none");
  BOOST_TEST(conflicting_option(job, define_job({.bias = false}, kRows)) == "--bias");
  BOOST_TEST(hash_job(job) != hash_job(define_job({.bias = false}, kRows)));
}

BOOST_AUTO_TEST_CASE(a_node_without_a_seed_accepts_any) {
  const Job job = define_job({}, kRows);
  const Job seeded = define_job({.seed = 1}, kRows);
  BOOST_TEST(conflicting_option(seeded, job) == "--seed");
  BOOST_TEST(conflicting_option(job, seeded) == "none");
}

BOOST_AUTO_TEST_CASE(a_node_that_is_loading_agrees_with_any_rows_but_not_with_other_options) {
  const Job job = define_job({.epochs = 3}, kRows);
  BOOST_TEST(conflicting_option(job, define_job({.epochs = 3}, std::nullopt)) == "none");
  BOOST_TEST(find_conflict(define_job({}, std::nullopt), job).value().describe("on a") ==
             "--epochs is not set here and 3 on a");
}

BOOST_AUTO_TEST_CASE(a_joiner_requires_its_given_options_and_its_rows) {
  const Job job = define_job({.l1 = 0.5, .epochs = 3}, kRows);
  const auto conflict = [&](const JobOptions& given, const RowIdentity& rows) {
    return conflicting_option(require_job(given, rows), job);
  };
  BOOST_TEST(conflict({}, kRows) == "none");
  BOOST_TEST(conflict({.epochs = 3}, kRows) == "none");
  BOOST_TEST(conflict({.epochs = 4}, kRows) == "--epochs");
  BOOST_TEST(conflict({.threshold = 0.5}, kRows) == "--threshold");
  BOOST_TEST(conflict({}, {.train = 8}) == "--train");
  BOOST_TEST(conflict({}, {.train = 7, .test = 1}) == "--test");
  BOOST_TEST(conflict({.is_sharded = true}, {}) == "--shard");
}

BOOST_AUTO_TEST_CASE(options_are_decoded_by_name_and_an_unknown_name_is_rejected) {
  // Each of these options is a set optional: a flag, and then a bool.
  const auto decode_options = [](std::vector<std::string> names) {
    Bytes bytes;
    ByteWriter writer(bytes);
    Codec(writer).strings(names, Codec::kAnySize, Codec::kAnySize);
    for (const std::string& name : names) {
      writer.u8(1);
      writer.u8(name == "split" ? 1 : 0);
    }
    return decode<JobOptions>(bytes);
  };

  const JobOptions expected{.bias = false, .is_split = true, .table = {.has_header = false}};
  BOOST_CHECK(decode_options({"bias", "split", "header"}) == expected);
  BOOST_CHECK(decode_options({"header", "split", "bias"}) == expected);
  BOOST_TEST(!decode_options({"bias", "option-of-a-later-version"}));
  BOOST_TEST(!decode_options({"bias", "bias"}));
}

BOOST_AUTO_TEST_CASE(an_abridged_job_is_short_and_compares_like_the_whole_one) {
  JobOptions options{.labels = std::vector<float>(), .table = {.label = std::string(5'000, 'y')}};
  for (int label = 0; label < 2'000; ++label) options.labels->push_back(static_cast<float>(label));
  const Job job = define_job(options, kRows);
  const Job received = decode<Job>(encode(abridge(job))).value();
  BOOST_TEST(encode(received).size() < 300U);
  BOOST_TEST(hash_job(received) == hash_job(job));
  BOOST_TEST(conflicting_option(job, received) == "none");
  BOOST_TEST(conflicting_option(define_job({}, kRows), received) == "--labels");
  options.labels->back() += 1;
  BOOST_TEST(conflicting_option(define_job(options, kRows), received) == "--labels");
}

BOOST_AUTO_TEST_CASE(options_for_tables_must_fit_a_recipe_even_if_they_have_their_default_values) {
  const Recipe recipe{.hash_bits = 12, .has_splines = true};
  const Job model{.options = {.table = {.recipe = std::make_shared<const Recipe>(recipe)}}};
  const auto conflict = [&](const TableOptions& table) {
    return conflicting_option({.options = {.table = table}}, model);
  };
  BOOST_TEST(conflict({}) == "none");
  BOOST_TEST(conflict({.has_splines = true, .hash_bits = 12}) == "none");
  BOOST_TEST(conflict({.hash_bits = 18}) == "--hash");
  BOOST_TEST(conflict({.has_splines = false}) == "--splines");
}

BOOST_AUTO_TEST_CASE(only_options_for_reading_make_a_joiner_read_its_rows_again) {
  const std::uint64_t key = define_job({}, kRows).reading_key;
  BOOST_TEST(define_job({.epochs = 2, .expect = 3, .seed = 1}, std::nullopt).reading_key == key);
  BOOST_TEST(define_job({.table = {.delimiter = ';'}}, kRows).reading_key != key);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
