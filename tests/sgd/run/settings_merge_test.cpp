#include "sgd/run/state/settings_merge.hpp"

#include <boost/test/unit_test.hpp>

#include "sgd/run/messages/heartbeat.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(settings_merge)

namespace {

using MemberRole = SettingsMerger::MemberRole;

constexpr SettingsMerger::Seniority kFirst{10, 71};
constexpr SettingsMerger::Seniority kSelf{20, 5};
constexpr SettingsMerger::Seniority kLast{30, 1};

/// Merges the settings, given the role of the oldest member. The local data supports at most 100
/// features.
std::optional<SettingsMerger::Merged> merge(const SettingsMerger& settings, MemberRole first) {
  return settings.merge(
      [first](PeerId id) { return id == kFirst.second ? first : MemberRole::kFollower; },
      [](const RunSettings& candidate) { return candidate.schema.features <= 100; });
}

}  // namespace

BOOST_AUTO_TEST_CASE(settings_of_all_members_are_merged_and_the_oldest_member_wins) {
  SettingsMerger settings(kSelf, {}, {{"l1", "0.5"}});
  BOOST_TEST(settings.add_member_settings(kLast, {{"epochs", "7"}, {"mode", "sync"}, {"l1", "3"}})
                 .has_value());
  BOOST_TEST(settings.add_member_settings(kFirst, {{"epochs", "20"}}).has_value());
  for (const MemberRole first : {MemberRole::kCanCreate, MemberRole::kFollower}) {
    const auto merged = merge(settings, first);
    BOOST_TEST_REQUIRE(merged.has_value());
    BOOST_TEST(merged->settings.epochs == 20.0);
    BOOST_TEST(merged->settings.mode == "sync");
    BOOST_TEST(merged->settings.l1 == 0.5);
    BOOST_TEST(merged->explicit_settings.at("epochs") == "20");
  }
  // A process that was restarted with different flags is not bound by its old flags.
  BOOST_TEST(merge(settings, MemberRole::kDead)->settings.epochs == 7.0);
}

BOOST_AUTO_TEST_CASE(a_younger_member_gets_an_error_for_a_conflicting_setting) {
  SettingsMerger settings(kSelf, {}, {{"epochs", "5"}, {"train", "a.svm"}});
  BOOST_TEST(settings.add_member_settings(kLast, {{"epochs", "20"}}).has_value());
  const std::string reason =
      settings.add_member_settings(kFirst, {{"epochs", "20"}, {"train", "b.svm"}}).error();
  BOOST_TEST(reason == "--epochs is 5 here and 20 on a node that started earlier");
  BOOST_TEST(format_difference("max-time", "1.5", "0") == "--max-time is 1.5s here and not set");
  BOOST_TEST(format_difference("l1", "0.1", "0") == "--l1 is 0.1 here and 0");
}

BOOST_AUTO_TEST_CASE(settings_that_the_local_data_cannot_support_are_left_to_an_older_member) {
  SettingsMerger settings(kSelf, {}, {});
  BOOST_TEST(
      settings.add_member_settings(kFirst, {{"features", "500"}, {"epochs", "20"}}).has_value());
  BOOST_TEST(!merge(settings, MemberRole::kCanCreate).has_value());
  BOOST_TEST(merge(settings, MemberRole::kFollower)->settings.epochs == 0.0);
  BOOST_TEST(merge(settings, MemberRole::kDead)->settings.epochs == 0.0);
}

BOOST_AUTO_TEST_CASE(a_long_setting_is_abbreviated_and_still_comparable) {
  std::string labels = "1";
  for (int label = 2; label <= 500; ++label) labels += "," + std::to_string(label);
  const SettingValues explicit_settings{{"labels", labels}};
  Heartbeat heartbeat;
  heartbeat.explicit_settings = to_heartbeat_settings(explicit_settings);
  const auto fragments = encode_heartbeat(heartbeat);
  BOOST_TEST_REQUIRE(fragments.size() == 1U);
  BOOST_TEST(fragments[0].size() < 300U);
  const auto got = decode<Heartbeat>(fragments[0]);
  BOOST_TEST_REQUIRE(got.has_value());
  SettingsMerger same(kSelf, {}, explicit_settings);
  BOOST_TEST(same.add_member_settings(kFirst, got->explicit_settings).has_value());
  BOOST_TEST(merge(same, MemberRole::kCanCreate)->settings.schema.labels.size() == 500U);
  SettingsMerger other(kSelf, {}, {{"labels", labels + ",501"}});
  BOOST_TEST(!other.add_member_settings(kFirst, got->explicit_settings).has_value());
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
