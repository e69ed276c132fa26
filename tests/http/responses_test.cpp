#include <boost/json.hpp>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <cstdlib>
#include <fstream>

#include "http/api/routes.hpp"
#include "http/api/text_views.hpp"
#include "http/util/json.hpp"
#include "tests/http/fake_backend.hpp"

namespace hogwild::http {
namespace {

BOOST_AUTO_TEST_SUITE(responses)

/// The exact responses of nodes in three fixed states. Users' scripts depend on these formats.
constexpr std::string_view kGoldenResponses =
#include "tests/http/responses.inc"
    ;

/// Fills `node` with the state of a finished synchronous run in which every value is known.
void fill(FakeBackend& node) {
  node.status_value.node = {
      "1f", "a",   "0.1.0", NodeState::kTraining, "rain", WaitReason::kJoin, "h:3: down",
      12.5, "h:1", "h:2"};
  node.status_value.cluster = {
      "hogwild", "sync", {4, 1, 2, 3}, CoordinatorInfo{"2f", "b", 7, WallTime{}, "won term 7"}};
  node.status_value.run = {"r1",   "classification",       "hinge", "identity", 1e-4, 47236,
                           200000, "18446744073709551615", 3000,    "r0",       7,    WallTime{},
                           true};
  node.status_value.training = {
      1.5,  300000,      75000, 1e6,  7.5e7, 0.31, 0.22,     0.94,
      0.52, 12.5,        0.75,  0.21, 3,     8.5,  "epochs", SamplingInfo{2, 782, 3, 4},
      0.25, std::nullopt};
  node.status_value.replica = {"d16e57", 100, 2, 55};
  node.status_value.network = {1, 2, 3, 4, 5};
  node.status_value.rounds = RoundsInfo{4, true, 3, 0.02, 5, 6, "coordinator"};
  node.status_value.checkpoint = CheckpointInfo{300000, 1.5, 446136, 0.002, 3, 1};
  node.status_value.result = from_json<ResultInfo>(parse_json(R"({
      "outcome":"incomplete","outcome_reason":"rows_missing","digest":"d1",
      "lost":["d","e"],"may_differ":true,
      "objective":0.25,"metrics":{"rows":4,"weight":4,"rmse":12.5}})"));
  node.status_value.summary = {{"RMSE", "12.5 on 4 test rows"}, {"outcome", "incomplete"}};
  node.status_value.result->shards = {{"00000000000000a1", "a", 600, 5, false},
                                      {"00000000000000b2", {}, 400, 0.5, true}};
  MemberStatus member{"0123456789abcdef",
                      "a",
                      MemberState::kSuspect,
                      "h:1",
                      "h:2",
                      3,
                      0.25,
                      WallTime{std::chrono::milliseconds(1'795'407'187'005)},
                      true};
  member.version = "0.1.0";
  member.keys = {"09ab", "ffff"};
  member.suspected_by = {"b", "c"};
  member.reason = "no ack";
  member.roles = {"coordinator"};
  member.change = "suspect";
  member.updates_per_second = 2.5;
  const MemberStatus other{"2f", "b", MemberState::kAlive, "g:1", {}, 0, {}, {}, false};
  const MemberStatus failed{.id = "3f",
                            .name = "c",
                            .state = MemberState::kLeft,
                            .gossip = "g:3",
                            .http = {},
                            .rtt_seconds = {},
                            .since = {},
                            .exit_code = 3,
                            .failure = "a.svm:7: invalid data"};
  node.members_value = {{member, other, failed},
                        "d1",
                        {{"h:9", "other_key", "it has another key", WallTime{}}},
                        WallTime{std::chrono::milliseconds(1'795'410'800'000)}};
  node.history_value = {{0.5, 1000, 0.5, 0.25, 0.875, 0.5}, {1, 2000, {}, {}, 1, {}}};
  node.model_value = {"d1", 10, 20, 15, 1.25};
  node.model_value.task = "classification";
  node.model_value.link = "logit";
  node.model_value.classes = {"no", "yes"};
  node.model_value.input_format = "csv";
  node.model_value.columns = {{"age", "numeric", 41.5}, {"city", "categorical", {}}};
  node.logs_value = {{7, WallTime{}, "debug", 2, "event=member_joined name=b"},
                     {8, WallTime{}, "info", 0, "end"}};
  node.config_value.add("lambda", 1e-4, "flag");
  node.config_value.add("threads", 2, "default");
  node.config_value.add("join", boost::json::array{"a:1", "b:2"}, "environment");
  node.config_value.add("bias", false, "default");
  node.config_value.add("test", nullptr, "default");
  node.config_value.add("loss", "hinge", "cluster");
  node.report_value = {true,
                       "out",
                       {{"report.json", 5, "http://x/y", {}}, {"all_logs.txt", 6, {}, "refused"}},
                       {{"town=Ulm", "yes", 0.5}}};
}

/// Fills `node` with invalid UTF-8, terminal escape sequences and extreme numbers.
void fill_with_edge_cases(FakeBackend& node) {
  const std::string odd = "\x1b[2J\"\\\n\t\xff\xc2\x9b\xc3\xa9";
  node.status_value.node = {odd, odd, odd, NodeState::kFailed, odd, {}, {}, 1e300, odd, odd};
  node.status_value.cluster.name = odd;
  node.status_value.run.id = odd;
  node.status_value.run.lambda = 1e-9;
  node.status_value.run.rows = UINT64_MAX;
  node.status_value.training.epoch = 1e15;
  node.status_value.training.updates_per_second = 123456.789;
  node.status_value.training.train_loss = std::nan("");
  node.status_value.training.test_loss = INFINITY;
  node.status_value.training.eta_seconds = 1e6;
  MemberStatus member{odd, odd, MemberState::kDead, odd, odd, UINT64_MAX, 1e-7, {}, false};
  member.since = WallTime{std::chrono::milliseconds(-1)};
  node.members_value = {{member}, odd, {}, {}};
  node.history_value = {{1234567.5, UINT64_MAX, 1e-300, INFINITY, -0.0, 1}};
  node.model_value.norm = 100000.5;
  node.logs_value = {{UINT64_MAX, WallTime{}, "debug", 3, odd}};
  node.config_value.add("reason", odd.c_str(), odd);
  node.config_value.add("rate", 2.0, "file");
  node.report_value = {false, odd, {{odd, UINT64_MAX, odd, odd}}};
}

std::string fetch_body(FakeBackend& node, const std::string& target) {
  const Request request(boost::beast::http::verb::get, target, 10);
  const auto response =
      std::get<Response>(route_request(request, {}, node, ClientIdentity::kOwner).result);
  BOOST_TEST(response.result_int() == 200U, target);
  return std::get<std::string>(response.body);
}

std::string render_all_responses(const std::string& name, FakeBackend& node) {
  std::string text;
  const auto begin = [&](const std::string& what) { text += "\n=== " + name + ": " + what + "\n"; };
  for (const std::string path :
       {"status", "members", "training/history", "model", "logs", "report", "config"}) {
    for (const std::string format : {"json", "text"}) {
      const std::string target = "/v1/" + path + "?format=" + format;
      if (name == "new" && target == "/v1/status?format=text") continue;  // "odd" covers it.
      begin(target);
      text += fetch_body(node, target);
    }
  }
  begin("csv");
  text += fetch_body(node, "/v1/training/history?format=csv");
  auto status = from_json<NodeStatus>(parse_json(fetch_body(node, "/v1/status")));
  begin("on a terminal");
  text += format_status_summary(status);
  if (std::exchange(status.result, {})) text += format_status_summary(status);
  return text;
}

// To update the golden file, run this test with HOGWILD_UPDATE_GOLDEN=tests/http/responses.inc.
BOOST_AUTO_TEST_CASE(responses_match_the_golden_file) {
  FakeBackend fresh;
  FakeBackend sync;
  fill(sync);
  FakeBackend odd;
  fill_with_edge_cases(odd);
  const std::string text = render_all_responses("new", fresh) + render_all_responses("sync", sync) +
                           render_all_responses("odd", odd);
  if (const char* const file = std::getenv("HOGWILD_UPDATE_GOLDEN")) {
    std::ofstream(file) << "R\"~(" << text << ")~\"\n";
    return;
  }
  std::string_view actual = text;
  std::string_view expected = kGoldenResponses;
  for (std::string_view section; !actual.empty() || !expected.empty();) {
    const auto line = take_until(actual, '\n');
    if (line.starts_with("===")) section = line;
    BOOST_TEST(line == take_until(expected, '\n'), section);
  }
}

BOOST_AUTO_TEST_CASE(events_reuse_the_json_of_the_endpoints) {
  BOOST_TEST(format_json(CoordinatorEvent()) == R"({"coordinator":null})");
  BOOST_TEST(format_json(FinishedEvent()) == fmt::format(R"({{"status":{},"report":{}}})",
                                                         format_json(NodeStatus()),
                                                         format_json(ReportStatus())));
}

BOOST_AUTO_TEST_CASE(json_round_trips_through_from_json) {
  FakeBackend node;
  fill(node);
  const auto check = []<typename Value>(const Value& value) {
    BOOST_TEST(format_json(from_json<Value>(parse_json(format_json(value)))) == format_json(value));
    BOOST_TEST(format_json_value(to_json(value)) == format_json(value));
  };
  check(FinishedEvent{node.status_value, node.report_value});
  check(node.members());
  check(node.history());
  check(node.config());
}

// A node of another version may send different fields.
BOOST_AUTO_TEST_CASE(missing_json_fields_are_read_as_unknown) {
  for (const char* const text : {"{}", "null", R"({"node":3,"cluster":[],"run":{"id":true}})",
                                 R"({"node":{"state":"new","new":1},"training":{"epoch":"1"}})"}) {
    const auto status = from_json<NodeStatus>(parse_json(text));
    BOOST_TEST(format_status_summary(status).contains("node      -, -, up -"));
    BOOST_TEST(from_json<MemberList>(parse_json(text)).members.empty());
  }
  BOOST_TEST(!from_json<std::optional<std::uint64_t>>(parse_json("-1")));
}

BOOST_AUTO_TEST_CASE(the_summary_suggests_test_data_only_if_the_job_has_none) {
  NodeStatus status;
  status.run.id = "1";
  status.training.train_loss = 0.5;
  for (const bool has_test_data : {false, true}) {
    status.run.has_test_data = has_test_data;
    BOOST_TEST(format_status_summary(status).contains("use --test") == !has_test_data);
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::http
