#include <boost/json.hpp>
#include <boost/test/unit_test.hpp>
#include <vector>

#include "daemon/os/exit_code.hpp"
#include "daemon/report/html_report.hpp"
#include "daemon/report/result_text.hpp"
#include "daemon/report/run_files.hpp"
#include "tests/daemon/files.hpp"

namespace hogwild::daemon {
namespace {

BOOST_AUTO_TEST_SUITE(report)

namespace json = boost::json;

const auto kReport = http::from_json<NodeReport>(json::parse(R"json({
  "node":{"name":"node-1","state":"finished"},"version":"0.1.0",
  "run":{"id":"5f00","rows":1000,"features":47,"test_fingerprint":"7a"},
  "task":"classification","link":"identity",
  "settings":{"loss":"hinge","lambda":0.0001,"bias":false,"updates":null},
  "result":{"state_digest":"d68b576db87ffb56","updates":2500,"epochs":2.5,"test_accuracy":0.9441,
            "test_loss":0.2096,"objective":0.26025,"elapsed_seconds":0.5,"stop_reason":"epochs",
            "reading_seconds":0.25,"sgd_seconds":0.2,"exact_seconds":0.3,"exact_passes":7,
            "outcome":"complete","digest":"0123456789abcdef","nodes":3,
            "metrics":{"rows":100,"weight":100,"majority":2,"majority_accuracy":0.97,"positive":1,
                        "precision":0.5,"recall":0.25,"average_precision":0.4,"roc_auc":0.875}},
  "data":{"classes":["fraud","ok"],
          "effects":[{"name":"amount","label":""},{"name":"hour","label":""},{"name":"x","label":"ok"}]},
  "history":[{"t_seconds":0.1,"updates":500},{"t_seconds":0.2,"updates":2500,"test_loss":0.3},
             {"t_seconds":0.5,"updates":2500,"test_loss":0.25,"exact_passes":7}],
  "nodes":[{"id":"a","name":"node-1","state":"alive","gossip":"127.0.0.1:7420"}],
  "members":[{"time":"t","name":"<b>","event":"member_failed","reason":"no answer & no ack",
              "t_seconds":0.3}],
  "links":{"model.bin":"https://x.example/w","val_stats.csv":"javascript:alert(1)"}})json"));

/// Returns the JSON from which the scripts in `page` build the report.
json::value extract_content(std::string_view page) {
  page.remove_prefix(page.find(R"(<script id="content")"));
  page.remove_prefix(page.find('>') + 1);
  return json::parse(page.substr(0, page.find("</script>")));
}

BOOST_AUTO_TEST_CASE(page_has_the_result_and_the_history_and_loads_nothing) {
  const std::string page = render_report("r.html", kReport);
  BOOST_TEST((page.starts_with("<!doctype html>") && page.ends_with("</html>\n")));
  BOOST_TEST(page.contains("<h1>Finished: 94.41 % accuracy</h1>"));
  for (const char* reference : {"<script src", "stylesheet", "@import"}) {
    BOOST_TEST(!page.contains(reference), reference);
  }
  const json::value content = extract_content(page);
  BOOST_TEST(content.at_pointer("/result/state_digest") == "d68b576db87ffb56");
  BOOST_TEST(content.at_pointer("/history/2/test_loss") == 0.25);
}

BOOST_AUTO_TEST_CASE(no_name_can_end_its_script_element_or_fill_a_placeholder) {
  const std::string hostile = "</script><!--<script>{{page.css}}\"\\";
  NodeReport report = kReport;
  report.node.name = hostile;
  report.data = DataNames{hostile, {hostile}, {{hostile, hostile, 0.5}}};
  const std::string page = render_report("r.html", report);
  BOOST_TEST(!page.contains("<!--<script>"));
  BOOST_TEST(extract_content(page).at_pointer("/node/name") == json::string(hostile));
  BOOST_TEST(extract_content(page).at_pointer("/data/classes/0") == json::string(hostile));
}

BOOST_AUTO_TEST_CASE(a_thinned_history_keeps_the_end_of_sgd_and_the_refined_model) {
  std::vector<http::HistoryRow> history(1002);
  for (std::size_t i = 0; i < history.size(); ++i) history[i].updates = i;
  history.back().exact_passes = 3;
  std::vector<std::uint64_t> kept;
  for (const http::HistoryRow& row : thin_history(history, 4)) kept.push_back(row.updates);
  BOOST_TEST(kept == (std::vector<std::uint64_t>{0, 500, 1000, 1001}));
}

BOOST_AUTO_TEST_CASE(the_statistics_tell_the_refined_model_from_the_end_of_sgd) {
  BOOST_TEST(format_val_stats_csv(kReport.history) ==
             "t_seconds,updates,loss,accuracy,exact_passes\n"
             "0.1,500,,,0\n0.2,2500,0.3,,0\n0.5,2500,0.25,,7\n");
}

BOOST_AUTO_TEST_CASE(the_summary_has_the_quality_the_times_and_the_files) {
  std::string text;
  for (const auto& row : summarize_result(kReport, {"m.bin", "r.html"})) {
    text += row.label + ": " + row.text + '\n';
  }
  BOOST_TEST(text ==
             "accuracy: 94.41 % on 100 test rows (always \"ok\": 97.00 %)\n"
             "\"fraud\": precision 0.500, recall 0.250, average precision 0.400; ROC AUC 0.875\n"
             "relies on: amount, hour\n"
             "time: 0.750 s: reading 0.250 s, Hogwild! 0.200 s, 7 exact passes 0.300 s\n"
             "model: m.bin, identical on all 3 nodes (01234567)\n"
             "report: r.html\n");
}

BOOST_AUTO_TEST_CASE(the_summary_names_a_few_lost_nodes_and_warns_if_their_model_may_differ) {
  NodeReport report = kReport;
  report.result.lost = {"a", "b"};
  BOOST_TEST(summarize_result(report, {}).back().text == "a and b");
  report.result.lost = {"a", "b", "c", "d", "e"};
  report.result.may_differ = true;
  BOOST_TEST(summarize_result(report, {}).back().text ==
             "a, b, c and 2 others; if a lost node kept running, its model may differ");
}

BOOST_AUTO_TEST_CASE(the_summary_says_which_class_each_word_favours) {
  NodeReport report = kReport;
  report.data->effects[0].label = "fraud";
  report.data->effects[1].label = "fraud";
  BOOST_TEST(summarize_result(report, {}).at(2).text == "amount, hour for \"fraud\"; x for \"ok\"");
}

BOOST_AUTO_TEST_CASE(nodes_are_sorted_by_name_in_natural_order) {
  NodeReport report;
  for (const char* name : {"node-10", "node-2", "a"}) report.add_node({"", name, "", ""});
  BOOST_TEST(report.nodes.at(0).name == "a");
  BOOST_TEST(report.nodes.at(1).name == "node-2");
}

BOOST_AUTO_TEST_CASE(missing_or_corrupt_values_are_shown_as_unknown) {
  for (const char* report : {"null", "{}", R"({"run":1,"settings":[],"nodes":{},"result":"x"})"}) {
    const auto parsed = http::from_json<NodeReport>(json::parse(report));
    BOOST_TEST(render_report("r.html", parsed).contains("<h1>Not finished"));
    BOOST_TEST(summarize_result(parsed, {}).at(0).text == http::kNoTestData);
  }
}

/// Checks the settings that the JSON object `expected` lists, and ignores the others.
void check_settings(const sgd::RunSettings& settings, std::string_view expected) {
  const json::object actual = settings_to_json(settings);
  const json::value subset = json::parse(expected);
  for (const auto& [name, value] : subset.as_object()) BOOST_TEST(actual.at(name) == value, name);
}

BOOST_AUTO_TEST_CASE(a_setting_that_is_not_set_is_null_and_not_0) {
  check_settings(
      {}, R"({"epochs":null,"max-time":null,"updates":null,"min-loss":null,"class-weight":null,
                "init":null,"recipe":null,"l1":0})");
}

BOOST_AUTO_TEST_CASE(settings_have_their_types_and_seeds_and_digests_are_text) {
  sgd::RunSettings run;
  run.lambda = 0.25;
  run.bias = true;
  run.epochs = 2.5;
  run.updates = 1000;
  run.max_time_s = 12;
  run.broadcast_interval = {true, 200};
  run.init = "1234567890123456";
  run.seed = ~std::uint64_t{0};
  run.recipe = "0000000000000012";
  check_settings(
      run, R"({"bias":true,"shard":false,"lambda":0.25,"epochs":2.5,"updates":1000,"loss":"hinge",
                 "max-time":"12s","loss-interval":"1s","broadcast-interval":"200i",
                 "seed":"18446744073709551615","init":"1234567890123456","recipe":"0000000000000012"})");
}

BOOST_FIXTURE_TEST_CASE(only_logs_without_a_report_are_kept_as_crash_logs, TemporaryDirectory) {
  write("all_logs.txt", "last words");
  BOOST_TEST(archive_earlier_files(path()).has_value());
  write("all_logs.txt", "left gracefully");
  write("report.json", "{}");
  BOOST_TEST(archive_earlier_files(path()).has_value());
  BOOST_TEST(read_file_to_string(path() / "all_logs.txt.crashed") == "last words");
  BOOST_TEST(count_directory_entries(path()) == 1U);
}

BOOST_FIXTURE_TEST_CASE(only_a_good_result_displaces_the_archive, TemporaryDirectory) {
  const auto archive = [&](const std::string& run, const std::string& outcome) {
    write("model.bin", run);
    write("report.json",
          R"({"run":{"id":")" + run + R"("},"result":{"outcome":")" + outcome + R"("}})");
    BOOST_TEST(archive_earlier_files(path()).has_value());
    return read_file_to_string(path() / "earlier/model.bin");
  };
  BOOST_TEST(archive("first", "complete") == "first");
  BOOST_TEST(archive("second", "incomplete") == "first");
  BOOST_TEST(read_file_to_string(path() / "earlier/incomplete/model.bin") == "second");
  BOOST_TEST(archive("third", "complete") == "third");
}

BOOST_FIXTURE_TEST_CASE(a_directory_is_locked_while_its_lock_exists, TemporaryDirectory) {
  {
    const auto lock = DirectoryLock::acquire(path());
    BOOST_TEST(!DirectoryLock::acquire(path()).has_value());
  }
  BOOST_TEST(DirectoryLock::acquire(path()).has_value());
}

BOOST_AUTO_TEST_CASE(the_exit_code_follows_from_the_outcome_and_its_cause) {
  using sgd::Shortfall;
  BOOST_TEST(choose_exit_code({}, kDone) == kDone);
  BOOST_TEST(choose_exit_code({}, kTerminated) == kDone);
  BOOST_TEST(choose_exit_code({}, kFailed) == kFailed);
  BOOST_TEST(choose_exit_code({Shortfall::kDiverged}, kTerminated) == kFailed);
  BOOST_TEST(choose_exit_code({Shortfall::kRowsMissing}, kDone) == kIncomplete);
  BOOST_TEST(choose_exit_code({Shortfall::kStepSkipped}, kDone) == kIncomplete);
  BOOST_TEST(choose_exit_code({Shortfall::kUpdatesMissing}, kDone) == kIncomplete);
  BOOST_TEST(choose_exit_code({Shortfall::kInterrupted}, kBadData) == kBadData);
  BOOST_TEST(choose_exit_code({Shortfall::kInterrupted}, kDone) == kTerminated);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::daemon
