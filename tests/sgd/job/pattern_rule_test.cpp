#include "sgd/job/stages/pattern_rule.hpp"

#include <algorithm>
#include <array>
#include <boost/test/unit_test.hpp>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "sgd/job/data_summary.hpp"
#include "sgd/job/stages/plan.hpp"
#include "tests/sgd/rows/datasets.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(pattern_rule)

namespace {

using Outputs = std::vector<std::uint32_t>;

/// Returns 2,000 svmlight rows. Every second row has the class 0, and the others take turns among
/// the remaining `classes`. Row i has `own_features` features that no other row has, from the id
/// 10 + i·own_features on. The ids 1 and 2 occur in the first 4 and the first 120 rows.
RowBatch make_class_batch(unsigned classes, unsigned own_features) {
  std::string text;
  for (unsigned i = 0; i < 2000; ++i) {
    text += std::to_string(i % 2 == 0 ? 0 : 1 + (i / 2 % (classes - 1)));
    text += std::string(i < 4 ? " 1:1" : "") + (i < 120 ? " 2:1" : "");
    for (unsigned k = 0; k < own_features; ++k) {
      text += " " + std::to_string(10 + (i * own_features) + k) + ":1";
    }
    text += "\n";
  }
  return parse_valid(text);
}

bool needs_pairs(const RowBatch& rows, const RunSettings& settings = {}) {
  const DataSummary summary = summarize(rows, to_label_kind(settings.loss));
  return needs_class_pairs(settings, {}, std::array{&summary});
}

RunSpec derive_with_pairs(const RowBatch& rows, const RunSettings& settings = {}) {
  DataSummary summary = summarize(rows);
  summary.class_pairs = count_class_pairs(std::array{RowSelection({&rows, 1})}, 2);
  const std::array summaries{std::make_shared<const DataSummary>(summary)};
  return derive_spec(settings, {}, summaries).value();
}

/// Returns the outputs that have a weight for the 1-based feature `id`.
Outputs list_outputs(const RunSpec& spec, std::uint32_t id) {
  const std::vector<std::uint32_t>& ids = spec.constants.feature_ids;
  const auto index = static_cast<std::size_t>(std::ranges::find(ids, id - 1) - ids.begin());
  Outputs outputs;
  spec.constants.pattern.row(index, spec.layout().outputs())
      .for_each([&](std::size_t /*position*/, std::uint32_t c) { outputs.push_back(c); });
  return outputs;
}

}  // namespace

BOOST_AUTO_TEST_CASE(a_pair_has_a_weight_if_it_occurs_or_if_its_absence_is_evidence) {
  const RunSpec spec = derive_with_pairs(make_class_batch(200, 3));
  BOOST_TEST(list_outputs(spec, 10) == Outputs({0}));
  // This feature occurs only with the class 2, but half of all rows have the class 0.
  BOOST_TEST(list_outputs(spec, 10 + (3 * 3)) == Outputs({0, 2}));
  BOOST_TEST(list_outputs(spec, 1) == Outputs({0, 1, 2}));
  BOOST_TEST(list_outputs(spec, 2).size() == 200U);
}

BOOST_AUTO_TEST_CASE(a_high_class_weight_makes_a_class_frequent) {
  RunSettings settings;
  settings.class_weight = ClassWeightSetting::parse("5=400").value();
  const RunSpec spec = derive_with_pairs(make_class_batch(200, 3), settings);
  BOOST_TEST(list_outputs(spec, 10) == Outputs({0, 5}));
}

BOOST_AUTO_TEST_CASE(only_large_models_of_many_classes_need_pairs) {
  BOOST_TEST(needs_pairs(make_class_batch(200, 3)));
  BOOST_TEST(!needs_pairs(make_class_batch(200, 2)));
  BOOST_TEST(needs_pairs(make_class_batch(21, 25)));
  BOOST_TEST(!needs_pairs(make_class_batch(20, 26)));
  BOOST_TEST(!needs_pairs(make_class_batch(200, 3), {.loss = Loss::kSquared}));
  BOOST_TEST(derive_with_pairs(make_class_batch(200, 2)).constants.pattern.is_full());
}

BOOST_AUTO_TEST_CASE(the_pairs_of_parts_add_up_to_the_pairs_of_all_rows) {
  const RowBatch rows = make_class_batch(200, 3);
  const RowSelection training({&rows, 1}, Holdout(0.3));
  const ClassPairs first = count_class_pairs({&training, 1}, 1);
  const ClassPairs second = count_class_pairs(std::array{training.complement()}, 1);
  const ClassPairs all = count_class_pairs(std::array{RowSelection({&rows, 1})}, 1);

  BOOST_TEST(first.pairs.size() < all.pairs.size());
  BOOST_TEST((combine_class_pairs(std::array{&first, &second}) == all));
  BOOST_TEST((decode<ClassPairs>(encode(all)) == all));
}

BOOST_AUTO_TEST_CASE(a_spec_carries_its_pattern_only_if_the_solver_supports_it) {
  RunSpec spec = plan_job(derive_with_pairs(make_class_batch(200, 3))).value();
  spec.id = 1;
  BOOST_TEST((decode<RunSpec>(encode(spec)).value().constants == spec.constants));
  BOOST_TEST(make_encoding(spec.constants).must_be_sparse);

  spec.nonzeros = spec.constants.rows * spec.constants.feature_ids.size();
  BOOST_TEST(encode(spec).empty());
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
