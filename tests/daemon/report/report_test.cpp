#include <boost/json.hpp>
#include <boost/test/unit_test.hpp>
#include <vector>

#include "daemon/report/html_report.hpp"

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
            "best_row":1,"partial":false},
  "nodes":[{"id":"a","name":"node-1","state":"alive","gossip":"127.0.0.1:7420"}],
  "members":[{"time":"t","name":"<b>","event":"member_failed","evidence":"no answer & no ack",
              "t_seconds":0.3}],
  "links":{"weights.csv":"https://x.example/w","val_stats.csv":"javascript:alert(1)"}})json"));
const std::string kVal =
    "t_seconds,updates,loss,accuracy\n0.1,500,0.5,0.8\n0.2,1000,0.3,0.9\n0.5,2500,0.2096,0.9441\n";
const std::string kTrain =
    "t_seconds,updates,loss,accuracy,batch\n0.1,500,0.9,,500\n0.2,1000,,,500\n0.5,2500,0.2,,1500\n";
const sgd::Metrics kMetrics{.rows = 100,
                            .is_multilabel = false,
                            .labels = {{97, 98, 96}, {3, 2, 1}},
                            .confusion = {96, 1, 2, 1},
                            .roc_auc = 0.875};
const std::vector<http::ReportFile> kFiles = {{"weights.csv"}, {"val_stats.csv"}};

/// Checks that the page of `report` contains every string in `present`, and none in `absent`.
void check_page(const NodeReport& report, const std::vector<std::string>& present,
                const std::vector<std::string>& absent = {}, const std::string& val_stats = kVal,
                const std::string& train_stats = kTrain) {
  const std::string page = render_html_report(report, val_stats, train_stats, kFiles);
  BOOST_TEST((page.starts_with("<!doctype html>") && page.ends_with("</html>\n")));
  for (const std::string& fragment : present) BOOST_TEST(page.contains(fragment), fragment);
  for (const std::string& fragment : absent) BOOST_TEST(!page.contains(fragment), fragment);
}

BOOST_AUTO_TEST_CASE(page_has_result_curves_settings_and_nodes_and_loads_nothing) {
  check_page(kReport,
             {"<title>Run 5f00</title>", "Finished: 94.41 % accuracy", "0.20960", "5.00 k rows/s",
              "the saved model, from epoch 1.0", "d68b576db87ffb56", "stop reason: epochs",
              "<th scope=\"row\">lambda</th><td>0.0001</td>",
              "<th scope=\"row\">bias</th><td>no</td>", "aria-label=\"Loss over time\"",
              "aria-label=\"Accuracy over time\"", "member_failed", "prefers-color-scheme: dark"},
             {"<script", "<link", "src=", "@import", "url(", "by label", "Partial"});
}

BOOST_AUTO_TEST_CASE(text_from_peers_is_escaped_and_only_web_urls_become_links) {
  check_page(kReport,
             {"&lt;b&gt; died</text>", "<td>&lt;b&gt;", "no answer &amp; no ack",
              "<a href=\"https://x.example/w\">"},
             {"javascript:"});
}

BOOST_AUTO_TEST_CASE(page_has_metrics_and_a_warning_if_the_report_has_them) {
  NodeReport report = kReport;
  report.result.measures = make_metrics_report(kMetrics, std::vector{-1.0F, 1.0F});
  report.result.partial = true;
  check_page(report, {"always predicting the largest class: 97.00 %",
                      "<th scope=\"row\">roc_auc</th><td>0.875</td>", "Test metrics by label",
                      "<th scope=\"row\">1</th><td>2</td><td>1</td>", "Partial"});
}

BOOST_AUTO_TEST_CASE(metrics_are_formatted_as_tables) {
  BOOST_TEST(format_metrics(kMetrics, std::vector{-1.0F, 1.0F}) ==
             "    class       rows  predicted precision    recall        F1\n"
             "       -1         97         98    0.9796    0.9897    0.9846\n"
             "        1          3          2    0.5000    0.3333    0.4000\n"
             "true/pred        -1         1\n"
             "       -1        96         1\n"
             "        1         2         1\n"
             "balanced accuracy 66.15%; always predicting -1 gives 97.00%; ROC AUC 0.8750\n");
  BOOST_TEST(format_metrics({}, {}) == "");
}

BOOST_AUTO_TEST_CASE(node_that_left_early_shows_its_last_evaluation) {
  NodeReport report = kReport;
  report.node.state = "left";
  report.result = {};
  check_page(report,
             {"Not finished", "87.50 %", "0.25000", "at the last evaluation", "rows in 2.0 s",
              "this node left before the end"},
             {}, "t_seconds,updates,loss,accuracy\n0.5,100,0.5,0.7\n2,500,0.25,0.875\n");
}

BOOST_AUTO_TEST_CASE(rmse_is_drawn_from_the_loss_and_not_from_the_batch) {
  NodeReport report = kReport;
  report.settings.at("loss") = "squared";
  report.result.measures.emplace().rmse = 10;
  check_page(report, {">80</text>"}, {"k</text>"},
             "t_seconds,updates,loss,accuracy,rmse,r2\n1,5,200,,20,0.5\n2,9,50,,10,0.9\n",
             "t_seconds,updates,loss,accuracy,batch\n1,5,3200,,500000\n2,9,50,,700000\n");
}

BOOST_AUTO_TEST_CASE(nodes_are_sorted_by_name_in_natural_order) {
  NodeReport report;
  for (const char* name : {"node-10", "node-2", "a"}) report.add_node({"", name, "", ""});
  const auto page = render_html_report(report, "", "", {});
  BOOST_TEST(page.find("<td>a<") < page.find("<td>node-2<"));
  BOOST_TEST(page.find("<td>node-2<") < page.find("<td>node-10<"));
}

BOOST_AUTO_TEST_CASE(missing_or_corrupt_values_are_shown_as_unknown) {
  for (const char* report : {"null", "{}", R"({"run":1,"settings":[],"nodes":{},"result":"x"})"}) {
    for (const char* stats : {"", "x", "a,b\n,,,\n1\n", "h\n\n\n,nan,inf,-inf,7,8\n"}) {
      check_page(http::from_json<NodeReport>(json::parse(report)),
                 {"too few evaluations", ">- rows in -<"}, {"0 of 0"}, stats, stats);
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

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::daemon
