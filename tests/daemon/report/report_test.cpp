#include <boost/json.hpp>
#include <boost/test/unit_test.hpp>
#include <vector>

#include "daemon/os/exit_code.hpp"
#include "daemon/report/html_report.hpp"
#include "daemon/report/run_files.hpp"
#include "tests/daemon/files.hpp"

namespace hogwild::daemon {
namespace {

BOOST_AUTO_TEST_SUITE(report)

namespace json = boost::json;

const auto kReport = http::from_json<NodeReport>(json::parse(R"json({
  "node":{"name":"node-1","state":"finished"},"version":"0.1.0",
  "run":{"id":"5f00","rows":1000,"features":47,"test_fingerprint":"7a"},
  "settings":{"loss":"hinge","lambda":0.0001,"bias":false,"updates":null},
  "result":{"state_digest":"d68b576db87ffb56","updates":2500,"epochs":2.5,"test_accuracy":0.9441,
            "test_loss":0.2096,"objective":0.26025,"elapsed_seconds":0.5,"stop_reason":"epochs",
            "partial":false},
  "nodes":[{"id":"a","name":"node-1","state":"alive","gossip":"127.0.0.1:7420"}],
  "members":[{"time":"t","name":"<b>","event":"member_failed","evidence":"no answer & no ack",
              "t_seconds":0.3}],
  "links":{"model.bin":"https://x.example/w","val_stats.csv":"javascript:alert(1)"}})json"));
const std::vector<sgd::HistoryPoint> kHistory{{0.1, 500, 0.9, 0.5, 0.5, 0.8},
                                              {0.2, 1000, sgd::kUnknown, 0.75, 0.3, 0.9},
                                              {0.5, 2500, 0.2, 0.875, 0.2096, 0.9441}};
const sgd::Metrics kMetrics{.rows = 100,
                            .weight = 100,
                            .correct = 97,
                            .is_multilabel = false,
                            .labels = {{97, 98, 96}, {3, 2, 1}},
                            .confusion = {96, 1, 2, 1},
                            .roc_auc = 0.875,
                            .average_precision = 0.5};
const std::vector<http::ReportFile> kFiles = {{"model.bin"}, {"val_stats.csv"}};

/// Returns the JSON from which the scripts in `page` build the report.
json::value extract_content(std::string_view page) {
  page.remove_prefix(page.find(R"(<script id="content")"));
  page.remove_prefix(page.find('>') + 1);
  return json::parse(page.substr(0, page.find("</script>")));
}

BOOST_AUTO_TEST_CASE(page_has_the_result_and_the_history_and_loads_nothing) {
  const std::string page = render_html_report(kReport, kHistory, kFiles, std::nullopt);
  BOOST_TEST((page.starts_with("<!doctype html>") && page.ends_with("</html>\n")));
  BOOST_TEST(page.contains("<h1>Finished: 94.41 % accuracy</h1>"));
  for (const char* reference : {"<script src", "stylesheet", "@import"})
    BOOST_TEST(!page.contains(reference), reference);
  const json::value content = extract_content(page);
  BOOST_TEST(content.at_pointer("/report/result/state_digest") == "d68b576db87ffb56");
  BOOST_TEST(content.at_pointer("/history/2/test_loss") == 0.2096);
  BOOST_TEST(content.at("files") == json::array({"model.bin", "val_stats.csv"}));
}

BOOST_AUTO_TEST_CASE(no_name_can_end_its_script_element_or_fill_a_placeholder) {
  const std::string hostile = "</script><!--<script>{{page.css}}\"\\";
  NodeReport report = kReport;
  report.node.name = hostile;
  const DataNames names{hostile, {hostile}, {{hostile, hostile, 0.5}}};
  const std::string page = render_html_report(report, kHistory, kFiles, names);
  BOOST_TEST(!page.contains("<!--<script>"));
  BOOST_TEST(extract_content(page).at_pointer("/report/node/name") == json::string(hostile));
  BOOST_TEST(http::format_json(extract_data_names(page)) == http::format_json(names));
}

BOOST_AUTO_TEST_CASE(a_page_without_names_gives_none_back) {
  BOOST_TEST(!extract_data_names(render_html_report(kReport, kHistory, kFiles, std::nullopt)));
  BOOST_TEST(!extract_data_names("<html>"));
}

BOOST_AUTO_TEST_CASE(a_long_history_is_thinned_but_keeps_the_last_evaluation) {
  std::vector<sgd::HistoryPoint> history(50'000);
  for (std::size_t i = 0; i < history.size(); ++i) history[i].updates = i;
  const json::value content = extract_content(render_html_report(kReport, history, {}, {}));
  const json::array& rows = content.at("history").as_array();
  BOOST_TEST(rows.size() <= 2002U);
  BOOST_TEST(rows.back().at("updates") == 49'999);
}

BOOST_AUTO_TEST_CASE(statistics_files_are_read_back_as_they_were_written) {
  std::vector<sgd::HistoryPoint> history = kHistory;
  history[0].test_rmse = 10;
  history[0].test_r2 = 0.5;
  const std::string val_stats = format_val_stats_csv(history);
  const std::string train_stats = format_train_stats_csv(history);
  BOOST_TEST(format_val_stats_csv(parse_stats_csv(val_stats, train_stats)) == val_stats);
  BOOST_TEST(format_train_stats_csv(parse_stats_csv(val_stats, train_stats)) == train_stats);
}

BOOST_AUTO_TEST_CASE(metrics_are_formatted_as_tables) {
  BOOST_TEST(format_metrics(kMetrics, std::vector{-1.0F, 1.0F}) ==
             "    class       rows  predicted precision    recall        F1\n"
             "       -1         97         98    0.9796    0.9897    0.9846\n"
             "        1          3          2    0.5000    0.3333    0.4000\n"
             "true/pred        -1         1\n"
             "       -1        96         1\n"
             "        1         2         1\n"
             "balanced accuracy 66.15%; always predicting -1 gives 97.00%; average precision "
             "of 1: 0.5000; ROC AUC 0.8750\n");
  BOOST_TEST(format_metrics({}, {}) == "");
}

BOOST_AUTO_TEST_CASE(nodes_are_sorted_by_name_in_natural_order) {
  NodeReport report;
  for (const char* name : {"node-10", "node-2", "a"}) report.add_node({"", name, "", ""});
  BOOST_TEST(report.nodes.at(0).name == "a");
  BOOST_TEST(report.nodes.at(1).name == "node-2");
}

BOOST_AUTO_TEST_CASE(missing_or_corrupt_values_are_shown_as_unknown) {
  for (const char* report : {"null", "{}", R"({"run":1,"settings":[],"nodes":{},"result":"x"})"}) {
    for (const char* stats : {"", "x", "a,b\n,,,\n1\n", "h\n\n\n,nan,inf,-inf,7,8\n"}) {
      const std::string page = render_html_report(http::from_json<NodeReport>(json::parse(report)),
                                                  parse_stats_csv(stats, stats), {}, {});
      BOOST_TEST(page.contains("<h1>Not finished"));
    }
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
                "init":null,"recipe":null,"train":null,"test":null,"early-stopping":0,"l1":0})");
  check_settings({.lambda = sgd::kAutomaticLambda}, R"({"lambda":null})");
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
  write("all_logs.txt", "left in good order");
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
  BOOST_TEST(archive("third", "partial") == "third");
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
  BOOST_TEST(choose_exit_code({.has_majority = false}, kDone) == kDone);
  BOOST_TEST(choose_exit_code({}, kTerminated) == kDone);
  BOOST_TEST(choose_exit_code({}, kFailed) == kFailed);
  BOOST_TEST(choose_exit_code({Shortfall::kDiverged}, kTerminated) == kFailed);
  BOOST_TEST(choose_exit_code({Shortfall::kRowsMissing}, kDone) == kIncomplete);
  BOOST_TEST(choose_exit_code({Shortfall::kStepSkipped}, kDone) == kIncomplete);
  BOOST_TEST(choose_exit_code({Shortfall::kInterrupted}, kBadData) == kBadData);
  BOOST_TEST(choose_exit_code({Shortfall::kInterrupted}, kDone) == kTerminated);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::daemon
