#include "sgd/replica/user_settings.hpp"

#include <boost/test/unit_test.hpp>

#include "sgd/replica/status.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(user_settings)

namespace {

using Standing = UserSettings::Standing;

constexpr UserSettings::Seniority kFirst{10, 71};
constexpr UserSettings::Seniority kSelf{20, 5};
constexpr UserSettings::Seniority kLast{30, 1};

/// What is agreed where the first member has this standing, and data serve for 100 features at
/// most.
std::optional<UserSettings::Agreed> agree(const UserSettings& settings, Standing first) {
  return settings.agree(
      [first](PeerId id) { return id == kFirst.second ? first : Standing::kFollows; },
      [](const RunSettings& wanted) { return wanted.shape.features <= 100; });
}

}  // namespace

BOOST_AUTO_TEST_CASE(what_any_user_gave_counts_and_the_first_member_before_others) {
  UserSettings settings(kSelf, {}, {{"l1", "0.5"}});
  BOOST_TEST(settings.hear(kLast, {{"epochs", "7"}, {"mode", "sync"}, {"l1", "3"}}).empty());
  BOOST_TEST(settings.hear(kFirst, {{"epochs", "20"}}).empty());
  for (const Standing first : {Standing::kCreates, Standing::kFollows}) {
    const auto agreed = agree(settings, first);
    BOOST_TEST_REQUIRE(agreed.has_value());
    BOOST_TEST(agreed->settings.epochs == 20.0);
    BOOST_TEST(agreed->settings.mode == "sync");
    BOOST_TEST(agreed->settings.l1 == 0.5);
    BOOST_TEST(agreed->given.at("epochs") == "20");
  }
  // A process that was started again with other flags is not held to its former ones.
  BOOST_TEST(agree(settings, Standing::kDead)->settings.epochs == 7.0);
}

BOOST_AUTO_TEST_CASE(a_member_that_started_later_is_told_how_it_contradicts) {
  UserSettings settings(kSelf, {}, {{"epochs", "5"}, {"train", "a.svm"}});
  BOOST_TEST(settings.hear(kLast, {{"epochs", "20"}}).empty());
  const std::string why = settings.hear(kFirst, {{"epochs", "20"}, {"train", "b.svm"}});
  BOOST_TEST(why == "--epochs is 5 here and 20 on a node that started before");
  BOOST_TEST(difference_text("max-time", "1.5", "0") == "--max-time is 1.5s here and not set");
  BOOST_TEST(difference_text("l1", "0.1", "0") == "--l1 is 0.1 here and 0");
}

BOOST_AUTO_TEST_CASE(what_this_members_data_were_not_loaded_for_is_left_to_a_member_that_has_them) {
  UserSettings settings(kSelf, {}, {});
  BOOST_TEST(settings.hear(kFirst, {{"features", "500"}, {"epochs", "20"}}).empty());
  BOOST_TEST(!agree(settings, Standing::kCreates).has_value());
  BOOST_TEST(agree(settings, Standing::kFollows)->settings.epochs == 0.0);
  BOOST_TEST(agree(settings, Standing::kDead)->settings.epochs == 0.0);
}

BOOST_AUTO_TEST_CASE(a_long_text_is_told_short_and_still_compared) {
  std::string labels = "1";
  for (int label = 2; label <= 500; ++label) labels += "," + std::to_string(label);
  const SettingTexts given{{"labels", labels}};
  Status status;
  status.given = told_settings(given);
  const auto parts = encode_status(status);
  BOOST_TEST_REQUIRE(parts.size() == 1U);
  BOOST_TEST(parts[0].size() < 300U);
  const auto got = decode<Status>(parts[0]);
  BOOST_TEST_REQUIRE(got.has_value());
  UserSettings same(kSelf, {}, given);
  BOOST_TEST(same.hear(kFirst, got->given).empty());
  BOOST_TEST(agree(same, Standing::kCreates)->settings.shape.labels.size() == 500U);
  UserSettings other(kSelf, {}, {{"labels", labels + ",501"}});
  BOOST_TEST(!other.hear(kFirst, got->given).empty());
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
