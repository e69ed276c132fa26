#include "daemon/options/options.hpp"

#include <iomanip>
#include <random>
#include <sstream>
#include <string>
#include <vector>

#include "daemon/options/help_text.hpp"
#include "daemon/options/option_lookup.hpp"
#include "daemon/options/option_sources.hpp"
#include "daemon/report/report_types.hpp"
#include "http/util/json.hpp"
#include "http/util/strings.hpp"
#include "tests/daemon/files.hpp"

namespace hogwild::daemon {
namespace {

using Strings = std::vector<std::string>;
using namespace std::chrono_literals;

constexpr unsigned kCpus = 3;

/// Parses a shell-like line: variables, then arguments. 'Single quotes' preserve spaces.
std::expected<Options, std::string> parse(const std::string& line) {
  Strings environment;
  Strings arguments;
  std::istringstream words(line);
  for (std::string word; words >> std::quoted(word, '\'');) {
    (arguments.empty() && word.contains('=') ? environment : arguments).push_back(word);
  }
  return parse_options(arguments, environment, kCpus);
}

/// Parses `line`, and returns the Group of its options.
template <typename Group = NodeOptions>
Group parse_or_fail(const std::string& line) {
  auto result = parse(line);
  BOOST_TEST_REQUIRE((result ? "" : result.error()) == "", line);
  const Group* const group = find_group<Group>(*result);
  BOOST_TEST_REQUIRE((group != nullptr), line);
  return *group;
}

Strings usage_errors(const std::string& line) {
  const auto result = parse(line);
  Strings found;
  for (std::string_view rest = result ? "" : result.error().c_str();
       rest.starts_with("hogwild: ");) {
    found.emplace_back(http::take_until(rest, '\n').substr(9));
  }
  return found;
}

/// Checks that `line` causes exactly one usage error, which begins with `text`.
void check_rejected(const std::string& line, std::string_view text) {
  const Strings found = usage_errors(line);
  BOOST_TEST((found.size() == 1 && found[0].starts_with(text)),
             line << " has " << found.size() << " violations: " << (found.empty() ? "" : found[0]));
}

BOOST_FIXTURE_TEST_SUITE(options, InTemporaryDirectory)

// ── The table ──

BOOST_AUTO_TEST_CASE(each_option_has_a_unique_name_a_help_sentence_and_a_default) {
  for (const OptionSpec& option : option_table()) {
    BOOST_TEST_INFO_SCOPE(option.name);
    BOOST_TEST(find_option(option.name) == &option);
    BOOST_TEST(option.name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") ==
               std::string_view::npos);
    BOOST_TEST((option.commands != 0 && (option.required_by & ~option.commands) == 0));
    BOOST_TEST(option.help.ends_with('.'));
    BOOST_TEST((!option.default_value.empty() || !option.default_description.empty() ||
                option.required_by == option.commands));
  }
  BOOST_TEST(environment_variable_name("max-time") == "HOGWILD_MAX_TIME");
  BOOST_TEST(format_range(*find_option("bandwidth")) == "100kbit to 1000Gbit");
}

BOOST_AUTO_TEST_CASE(the_struct_of_each_command_can_hold_its_options_and_their_defaults) {
  for (const CommandSpec& command : command_table()) {
    Options values = command.make_options();
    const auto check = [&](const OptionSpec& option) {
      BOOST_TEST_INFO_SCOPE(command.name << ": " << option.name << ' ' << option.value.placeholder);
      const OptionTarget& target = option.target;
      BOOST_TEST_REQUIRE((target.has_member == nullptr || target.has_member(values)));
      if (option.default_value.empty()) return;
      BOOST_TEST(target.set(option, option.default_value, values).has_value());
    };

    for (const OptionSpec& positional : command.positionals) check(positional);
    for (const OptionSpec& option : option_table()) {
      if (option.belongs_to(command.command)) check(option);
    }
  }
}

BOOST_AUTO_TEST_CASE(help_and_version_take_precedence_over_usage_errors) {
  for (const std::string line : {"", "-h", "--help", "help", "help nonsense", "data --help"}) {
    const auto length = line.contains("help") ? HelpLength::kFull : HelpLength::kShort;
    BOOST_TEST(parse_or_fail<PrintOptions>("HOGWILD_NONSENSE=1 " + line).text ==
                   format_general_help(length),
               line);
  }
  for (const std::string line : {"node --help", "node --lambda x -h", "help node"}) {
    BOOST_TEST(parse_or_fail<PrintOptions>(line).text.starts_with("usage: hogwild node"), line);
    BOOST_TEST(
        parse_or_fail<PrintOptions>(line).text.contains("--advertise") == line.contains("help"),
        line);
  }
  BOOST_TEST(parse_or_fail<PrintOptions>("data convert --help")
                 .text.starts_with("usage: hogwild data convert"));
  for (const std::string line : {"version", "--version", "-V"}) {
    BOOST_TEST(parse_or_fail<PrintOptions>(line).text.starts_with("hogwild "), line);
  }
}

BOOST_AUTO_TEST_CASE(the_arguments_of_a_local_cluster_are_recognized_by_their_form) {
  write("rows", "");
  write("sync", "");
  const auto describe = [](const std::string& line) {
    const auto local = parse_or_fail<LocalOptions>(line);
    const NodeOptions& got = local.node;
    return fmt::format("{} {} {} {}", got.mode == NodeMode::kSync ? "sync" : "async",
                       local.node_count, static_cast<int>(got.log.level), got.learn.train);
  };
  BOOST_TEST(describe("local 3") == "async 3 1 synth:rcv1");
  BOOST_TEST(describe("local 8 2") == "async 8 2 synth:rcv1");
  BOOST_TEST(describe("local sync 8 0") == "sync 8 0 synth:rcv1");
  BOOST_TEST(describe("local 8 sync rows") == "sync 8 1 rows");
  BOOST_TEST(describe("local 8 --mode sync") == "sync 8 1 synth:rcv1");
  BOOST_TEST(describe("HOGWILD_TRAIN=b local a.csv 2") == "async 2 1 a.csv");
  check_rejected("local asnyc 4", "MODE 'asnyc': expected async or sync");
  check_rejected("local 0", "NODES '0': out of range");
  check_rejected("local 2.5", "NODES '2.5'");
}

BOOST_AUTO_TEST_CASE(the_model_and_the_data_may_be_arguments_or_options) {
  for (const std::string line :
       {"predict m d", "predict d --model m", "predict m --data d", "predict --data d --model m",
        "HOGWILD_MODEL=m predict d", "HOGWILD_MODEL=x HOGWILD_DATA=y predict m d"}) {
    const auto got = parse_or_fail<PredictOptions>(line);
    BOOST_TEST((got.model == "m" && got.data == "d"), line);
  }
  check_rejected("predict d", "--model FILE is missing");
  check_rejected("predict m d --output m", "--model and --output name the same file");
  BOOST_TEST(parse_or_fail<LearnOptions>("node a.csv --label y").train == "a.csv");
}

BOOST_AUTO_TEST_CASE(the_default_seed_is_constant_and_no_part_of_the_job) {
  const NodeOptions options = parse_or_fail("node");
  BOOST_TEST(options.learn.settings().seed == 1U);
  BOOST_TEST(!options.learn.job.seed.has_value());
}

BOOST_AUTO_TEST_CASE(a_seed_may_be_the_url_of_a_node) {
  BOOST_TEST((parse_or_fail("node --join http://a:1/v1/status --join http://b").join ==
              std::vector<HostPort>{{"a", 1}, {"b", 7421}}));
  check_rejected(
      "node --join https://a:1/",
      "--join 'https://a:1/': to join a node that uses HTTPS, pass its gossip address; hogwild "
      "members https://a:1 shows that address");
}

BOOST_AUTO_TEST_CASE(a_list_of_seeds_may_have_blanks_after_its_commas) {
  BOOST_TEST(
      (parse_or_fail("node --join a:1, b:2").join == parse_or_fail("node --join a:1,b:2").join));
}

BOOST_AUTO_TEST_CASE(only_a_joiner_without_a_cluster_name_adopts_one) {
  BOOST_TEST(parse_or_fail("node --join a").adopts_cluster_name);
  for (const std::string line :
       {"node", "local", "node --join a --cluster hogwild", "HOGWILD_CLUSTER=c node --join a"}) {
    BOOST_TEST(!parse_or_fail(line).adopts_cluster_name, line);
  }
}

// ── Values ──

BOOST_AUTO_TEST_CASE(a_node_without_flags_has_the_documented_defaults) {
  const auto defaults = http::parse_json(R"({"train":null,"automatic_lambda":true,"bias":true,
      "threads":3,"epochs":null,"http":"127.0.0.1:7421","cluster":"hogwild","mode":"async",
      "loss_interval":"1s","broadcast_interval":"5ms","expect":1,"bandwidth":null,"pin":"auto",
      "on_finish":"exit","upload":"none","log_level":1,"log_format":"text"})");
  const NodeOptions options = parse_or_fail("node");
  const http::Config config =
      make_config_response(options, settings_to_json(options.learn.settings()), /*has_run=*/false);
  for (const auto& [name, value] : defaults.as_object()) {
    BOOST_TEST(http::format_json_value(config.settings.at(name)) == http::format_json_value(value),
               name);
  }
  BOOST_TEST((!options.upload && !options.fault.is_enabled() && options.sources.empty()));
}

BOOST_AUTO_TEST_CASE(every_node_flag_sets_its_field) {
  const auto got = parse_or_fail(
      "node --name=n1 --gossip 127.0.0.1:0 --advertise 10.0.0.9 --http [::1]:8000 --join a:1 "
      "--join b:2,[::1]:3 --cluster c --insecure --mode idle --train - --test t.svm --loss "
      "logistic --lambda 0 --threads 2 --epochs 0.5 --max-time 60s --updates 1000 "
      "--min-loss 0.22 --loss-interval 1000i --broadcast-interval 200i --expect 4 --rate "
      "50.5 --bandwidth 200Mbit --join-timeout 30s --seed 18446744073709551615 --on-finish "
      "serve --out o --upload https://transfer.sh/ --ca-file ca --http-token-file tok "
      "--http-host x.example --log-level 3 --log-format json --log-file l --fault drop=.1,seed=7");
  const auto& [learn, log] = std::tie(got.learn, got.log);
  const sgd::RunSettings settings = learn.settings();
  BOOST_TEST((got.name == "n1" && got.cluster == "c" && got.insecure && settings.expect == 4));
  BOOST_TEST((got.gossip.text() == "127.0.0.1:0" && got.advertise->text() == "10.0.0.9:0"));
  BOOST_TEST((got.join == std::vector<HostPort>{{"a", 1}, {"b", 2}, {"::1", 3}}));
  BOOST_TEST((got.mode == NodeMode::kIdle && got.on_finish == OnFinish::kServe));
  BOOST_TEST(
      (learn.train == "-" && learn.test == "t.svm" && learn.job.loss == sgd::Loss::kLogistic));
  BOOST_TEST((learn.settings().lambda == 0.0 && learn.threads == 2 && settings.seed == UINT64_MAX));
  BOOST_TEST((settings.epochs == 0.5 && settings.max_time_s == 60.0 && settings.updates == 1000U));
  BOOST_TEST((settings.min_loss == 0.22 && got.rate == 50.5 && got.join_timeout == 30s));
  BOOST_TEST(
      (settings.loss_interval.text() == "1000i" && settings.broadcast_interval.text() == "200i"));
  BOOST_TEST((got.bandwidth_bits_per_second == 200'000'000U && got.fault.drop == 0.1));
  BOOST_TEST(
      (got.out == "o" && got.upload->text() == "https://transfer.sh" && got.ca_file == "ca"));
  BOOST_TEST((got.http.text() == "[::1]:8000" && got.http_token_file == "tok"));
  BOOST_TEST(got.http_hosts.at(0) == "x.example");
  BOOST_TEST((log.level == 3 && log.format == LogFormat::kJson && log.file == "l"));
}

BOOST_AUTO_TEST_CASE(node_and_train_take_the_same_learning_options) {
  for (const std::string command : {"node --train", "train"}) {
    const LearnOptions learn = parse_or_fail<LearnOptions>(
        command +
        " x --loss squared-hinge --l1 1e-5 --init m --class-weight -1=2 "
        "--class-weight 1=0.5 --labels 2,-1,1 --pin on --test 0.5%");
    BOOST_TEST((learn.train == "x" && learn.init == "m" && learn.settings().l1 == 1e-5));
    BOOST_TEST((learn.job.loss == sgd::Loss::kSquaredHinge && learn.pin == Pinning::kOn));
    BOOST_TEST(learn.settings().class_weight.to_string() == "-1=2,1=0.5");
    BOOST_TEST((learn.settings().labels == std::vector<float>{-1, 1, 2}));
    BOOST_TEST(learn.job.holdout.value() == 0.005);
    BOOST_TEST(parse_or_fail<LearnOptions>(command + " x --test 0.2").job.holdout.value() == 0.2);
  }
  BOOST_TEST((parse_or_fail<LearnOptions>("train x --test y --lambda auto").job.lambda ==
              sgd::LambdaOption()));
  for (const std::string test : {"./10", "sales%"}) {
    BOOST_TEST(!parse_or_fail<LearnOptions>("train x --test " + test).job.holdout.has_value());
  }
  BOOST_TEST(parse_or_fail<LearnOptions>("local --test 10%").train == "synth:rcv1");
}

BOOST_AUTO_TEST_CASE(a_percentage_is_exactly_the_share_with_the_same_digits) {
  const auto parse_share = [](const std::string& text) {
    return parse_or_fail<LearnOptions>("train x --test " + text).job.holdout.value();
  };
  BOOST_TEST(parse_share("33.3%") == 0.333);
  BOOST_TEST(parse_share("3.33e1%") == 0.333);
  BOOST_TEST(parse_share("0.7%") == 0.007);
  BOOST_TEST(parse_share("99.9%") == 0.999);
  BOOST_TEST(parse_share("1e-9%") > 0);
}

BOOST_AUTO_TEST_CASE(file_commands_parse_their_options) {
  const auto train =
      parse_or_fail<TrainOptions>("train a.csv --label y --model m --report r --cv 5");
  BOOST_TEST((train.learn.job.table.label == "y" && train.model == "m" && train.report == "r" &&
              train.folds == 5));

  const auto predict = parse_or_fail<PredictOptions>("predict --model m - --output o --scores");
  BOOST_TEST(
      (predict.model == "m" && predict.data == "-" && predict.output == "o" && predict.scores));

  auto got = parse_or_fail<DataOptions>("data info --json -- --odd");
  BOOST_TEST((got.command == kDataInfoCommand && got.data == "--odd" &&
              got.format == OutputFormat::kJson));
  BOOST_CHECK(parse_or_fail<DataOptions>("data convert --hash 9 in.csv out.svm").table.hash_bits ==
              9U);
  got = parse_or_fail<DataOptions>(
      "data convert --from csv --columns a=b=text,c=ignored --columns d=numeric --delimiter tab - "
      "y.svm.gz");
  BOOST_TEST((got.data == "-" && got.output == "y.svm.gz"));
  BOOST_TEST((got.table.format == sgd::InputFormat::kTable && got.table.delimiter == '\t'));
  using enum sgd::ColumnKind;
  BOOST_TEST((got.table.columns ==
              decltype(got.table.columns){{"a=b", kText}, {"c", kIgnored}, {"d", kNumeric}}));
  const auto report = parse_or_fail<ReportOptions>("report out --upload https://x/ --ca-file ca");
  BOOST_TEST(
      (report.out == "out" && report.upload->text() == "https://x" && report.ca_file == "ca"));
}

BOOST_AUTO_TEST_CASE(client_commands_parse_their_options) {
  for (const auto& [line, node] : {std::pair{"status 10.0.0.1:9", "10.0.0.1:9"},
                                   {"status node-3", "node-3:7421"},
                                   {"stop http://[::1]:8000/", "[::1]:8000"},
                                   {"watch x:1 y", "y:7421"},
                                   {"leave", "127.0.0.1:7421"}}) {
    BOOST_TEST(parse_or_fail<ClientOptions>(line).nodes.back().text() == node);
  }
  auto got = parse_or_fail<ClientOptions>("status");
  BOOST_TEST((got.nodes.empty() && got.format == OutputFormat::kText));
  BOOST_TEST((parse_or_fail<ClientOptions>("members --json").format == OutputFormat::kJson));
  BOOST_TEST((parse_or_fail("node --json").log.format == LogFormat::kJson));
  got = parse_or_fail<ClientOptions>("stop --reason 'für heute' --http-token-file t");
  BOOST_TEST((got.reason == "für heute" && got.http_token_file == "t"));
}

BOOST_AUTO_TEST_CASE(the_scheme_of_any_watched_node_applies_to_all) {
  BOOST_TEST(parse_or_fail<ClientOptions>("watch https://a b").is_tls);
  BOOST_TEST(parse_or_fail<ClientOptions>("watch a https://b").is_tls);
  BOOST_TEST(!parse_or_fail<ClientOptions>("watch http://a b").is_tls);
  for (const char* line : {"watch https://a http://b", "watch http://a b https://c"}) {
    BOOST_TEST(usage_errors(line).at(0).contains("either http:// or https://"));
  }
}

BOOST_AUTO_TEST_CASE(without_a_key_only_this_machine_can_join) {
  BOOST_TEST(parse_or_fail("node").gossip.text() == "127.0.0.1:7420");
  BOOST_TEST(parse_or_fail("node").notices.at(0).contains("127.0.0.1"));
  for (const auto& [flags, address] :
       {std::pair("--gossip [::1]:7", "[::1]:7"),
        {"--insecure", "0.0.0.0:7420"},
        {"--key-file k", "0.0.0.0:7420"},
        {"--insecure --gossip 10.0.0.1:7420", "10.0.0.1:7420"},
        {"--http 127.0.0.1:0 --gossip 127.0.0.1:0", "127.0.0.1:0"}}) {
    const NodeOptions options = parse_or_fail(std::string("node ") + flags);
    BOOST_TEST((options.gossip.text() == address && options.notices.empty()), flags);
  }
}

BOOST_AUTO_TEST_CASE(a_port_alone_gets_the_default_host) {
  BOOST_TEST(parse_or_fail<ServeOptions>("serve m --http 9000").http.text() == "127.0.0.1:9000");
  BOOST_TEST(parse_or_fail("node --http 9000 --insecure").http.text() == "127.0.0.1:9000");
  BOOST_TEST(parse_or_fail("node --gossip 9000").gossip.text() == "127.0.0.1:9000");
  BOOST_TEST(parse_or_fail("node --gossip 9000 --key-file k").gossip.text() == "0.0.0.0:9000");
  BOOST_TEST(parse_or_fail("node --join 9000").join.at(0).text() == "127.0.0.1:9000");
  BOOST_TEST(parse_or_fail<ClientOptions>("status 9000").nodes.at(0).text() == "127.0.0.1:9000");
}

BOOST_AUTO_TEST_CASE(default_node_names_are_valid) {
  BOOST_TEST(default_node_name("box.example", 7420) == "box.example");
  BOOST_TEST(default_node_name("box", 7430) == "box-7430");
  BOOST_TEST(default_node_name("", 7420) == "node");
  BOOST_TEST(default_node_name("a b\xff", 7420) == "a-b-");
  BOOST_TEST(default_node_name(std::string(80, 'x'), 65535).size() == 63U);
}

// ── Sources ──

BOOST_AUTO_TEST_CASE(flags_override_the_environment_which_overrides_the_config_file) {
  for (const auto& command : command_table()) {
    for (const auto& option : option_table()) {
      if (!option.belongs_to(command.command) || option.name == "config") continue;
      const std::string name(option.name);
      write("c.toml", name + " = \"file\"\n");
      const auto resolve_option = [&](Strings flags, const Strings& environment) -> std::string {
        UsageErrors missing;
        flags.push_back("--config=c.toml");
        const auto all = collect_options(command, flags, environment, missing);
        for (const std::string& each : missing) BOOST_TEST(each.contains(" is missing: "), each);
        const auto found = std::ranges::find(all, &option, &RawOption::option);
        return found == all.end() ? "" : found->source + ' ' + found->values.at(0);
      };
      const std::string key = environment_variable_name(name);
      BOOST_TEST(resolve_option({"--" + name + "=true"}, {key + "=false"}) ==
                 "--" + name + " true");
      BOOST_TEST(resolve_option({}, {key + "=false"}) == key + " false");
      const std::string from_file = name + " in c.toml:1 file";
      BOOST_TEST(resolve_option({}, {}) == from_file);
      BOOST_TEST(resolve_option({}, {key + "="}) == from_file);  // An empty variable is not set.
    }
  }
}

BOOST_AUTO_TEST_CASE(options_record_their_sources) {
  const NodeOptions options = parse_or_fail("HOGWILD_EPOCHS=9 HOGWILD_BIAS=true node --bias=false");
  BOOST_TEST((options.sources ==
              decltype(options.sources){{"bias", "--bias"}, {"epochs", "HOGWILD_EPOCHS"}}));
  BOOST_TEST(!options.learn.settings().bias);
}

BOOST_AUTO_TEST_CASE(config_shows_values_and_sources_but_no_column_names) {
  write("c.toml", "pin = \"on\"\n");
  const NodeOptions options = parse_or_fail(
      "HOGWILD_RATE=2.5 node --config c.toml --join a,b:2 --join-timeout 90s --mode sync "
      "--seed 7 --train t.csv --label secret --columns secret=text");
  const http::Config config = make_config_response(options, {{"seed", "8"}}, /*has_run=*/true);
  const std::string text = http::format_json(config);
  for (const std::string fragment :
       {R"("join":["a:7420","b:2"])", R"("join_timeout":"90s")", R"("mode":"sync")",
        R"("rate":2.5)", R"("bandwidth":null)", R"("upload":"none")", R"("key_file":null)",
        R"("insecure":false)", R"("seed":"8"},"sources")", R"("pin":"file")",
        R"("rate":"environment")", R"("join":"flag")", R"("out":"default")",
        R"("seed":"cluster")"}) {
    BOOST_TEST(text.contains(fragment), fragment);
  }
  BOOST_TEST(!text.contains("secret"));
  BOOST_TEST(
      make_config_response(options, {{"seed", "7"}}, /*has_run=*/false).sources.back().second ==
      "flag");
}

BOOST_AUTO_TEST_CASE(variables_of_other_commands_and_of_kubernetes_are_ignored) {
  parse_or_fail<ClientOptions>(
      "HOGWILD_TRAIN=x HOGWILD_GOSSIP=nonsense HOGWILD_HTTP_PORT=tcp://10.0.0.1:7421 "
      "HOGWILD_HTTP_SERVICE_HOST=10.0.0.1 HOGWILD_HTTP_PORT_7421_TCP_ADDR=10.0.0.1 leave");
}

BOOST_AUTO_TEST_CASE(column_names_may_contain_commas) {
  write("text.toml", "columns = 'Price, EUR=numeric,b=text'\n");
  write("list.toml", "columns = ['Price, EUR=numeric', 'b=text']\n");
  const decltype(sgd::RecipeOptions::columns) expected{{"Price, EUR", sgd::ColumnKind::kNumeric},
                                                       {"b", sgd::ColumnKind::kText}};
  for (const std::string line :
       {"train t.csv --columns 'Price, EUR=numeric,b=text'",
        "'HOGWILD_COLUMNS=Price, EUR=numeric,b=text' train t.csv", "train t.csv --config text.toml",
        "train t.csv --config list.toml"}) {
    BOOST_TEST((parse_or_fail<LearnOptions>(line).job.table.columns == expected), line);
  }
}

// ── Usage errors ──

/// Test cases: a line that begins with $ is a command, and the next line is a prefix of its error.
constexpr std::string_view kWrongUsage =
#include <boost/test/unit_test.hpp>

#include "tests/daemon/options/wrong_usage.inc"
    ;

BOOST_AUTO_TEST_CASE(usage_errors_say_what_was_expected) {
  write("a", "1 1:1\n");
  std::filesystem::create_symlink("a", "link");
  std::filesystem::create_hard_link("a", "hard");
  std::filesystem::create_symlink("new", "dangling");
  for (std::string_view rest = kWrongUsage; !rest.empty();) {
    const std::string line(http::take_until(rest, '\n'));
    if (line.starts_with("$ ")) check_rejected(line.substr(2), http::take_until(rest, '\n'));
  }
  check_rejected("node --mode \x1b[2J", "--mode '?[2J': expected");
  check_rejected("data convert --from csv --delimiter \xE9 in out.svm",
                 "--delimiter '\uFFFD': expected one character");
  for (const std::string& reason : Strings{"f\xfcr", "a\nb", "cut \xc3", std::string(201, 'x')}) {
    BOOST_TEST(
        usage_errors("stop --reason '" + reason + "'").at(0).ends_with("200 bytes in UTF-8"));
  }
  for (const std::string line :
       {"train a --test a --model new", "train - --model -", "predict a --model m.json",
        "train a --model /dev/null --report /dev/null", "predict - --model a --output -"}) {
    parse_or_fail<CommonOptions>(line);
  }
}

BOOST_AUTO_TEST_CASE(partially_valid_values_are_rejected) {
  for (const auto& [flag, values] : std::map<std::string, Strings>{
           {"--loss-interval",
            {"i", "0i", "-1i", "1.5i", "1000", "1000I", "99999999999999999999i"}},
           {"--seed", {"-1", "+1", "1.0", "1e3", "18446744073709551616", "1 "}},
           {"--bias", {"TRUE", "2", "y"}},
           {"--fault",
            {",", "drop", "drop=", "drop=1", "drop=-.1", "drop=x", "drop=.1,", ",drop=.1",
             "drop=.1;dup=.1", "delay=.1", "seed=-1", "seed=1.5", "drop=nan", "DROP=.1"}}}) {
    for (const std::string& value : values) {
      check_rejected("node '" + flag + '=' + value + "'", flag + " '" + value + "': expected");
    }
  }
  for (const std::string word : {"true", "1", "yes", "on"}) {
    BOOST_TEST(parse_or_fail<LearnOptions>("node --bias=" + word).settings().bias);
  }
  for (const std::string word : {"false", "0", "no", "off"}) {
    BOOST_TEST(!parse_or_fail<LearnOptions>("node --bias=" + word).settings().bias);
  }
  BOOST_TEST((parse_or_fail("node --fault seed=7,reorder=.2,dup=.05,drop=.1").fault ==
              FaultSpec{0.1, 0.05, 0.2, 7}));
}

BOOST_AUTO_TEST_CASE(config_file_errors_include_the_line_number) {
  for (const auto& [text, message] :
       {std::pair("epoch = 1", "epoch in c.toml:1: unknown option; did you mean epochs?"),
        {"\npin = \"x\"", "pin in c.toml:2 'x': expected auto or on or off"},
        {"[node]\nname = \"x\"", "node in c.toml:1: "},
        {"config = \"x\"", "config in c.toml:1: a configuration file cannot include another one"},
        {"name = [\"x\"]", "name in c.toml:1: expected one value, as on the command line"},
        {"seed = 2026-11-23", "seed in c.toml:1: expected one value, as on the command line"},
        {"scores = true", "scores in c.toml:1: not an option of hogwild node"},
        {"name = \"a\"\nname = \"b\"", "--config c.toml:2:"},
        {"name = \n", "--config c.toml:1:"}}) {
    write("c.toml", text);
    check_rejected("node --config c.toml", message);
  }
}

BOOST_AUTO_TEST_CASE(all_usage_errors_are_reported_at_once) {
  write("c.toml", "lamda = 1\nexpect = 0\n");
  BOOST_TEST(usage_errors("HOGWILD_RATE=fast HOGWILD_LAMDA=1 PATH=/bin node --epoch 3 --threads 0 "
                          "--pin x --config c.toml")
                 .size() == 7U);
  BOOST_TEST(usage_errors("data convert").size() == 2U);
  BOOST_TEST(usage_errors("predict").size() == 2U);
  BOOST_TEST(parse("nod").error() ==
             "hogwild: nod: unknown command; did you mean node?\nsee hogwild --help\n");
}

// Error messages end up in logs and bug reports.
BOOST_AUTO_TEST_CASE(password_in_an_invalid_url_is_never_printed) {
  for (const std::string url :
       {"http://me:s3cret@host/x?y", "https://me:s3cret@host:0", "me:s3cret@host",
        "ftp://me:s3cret@host", "http://me:s3/cret@host", "http://me:1234/s3cret@host",
        "http://me:p@s3cret@host/%", "https:/me:s3cret@host", "https://host/?token=s3cret",
        "http://me:s3cret@", "http://me:s3://cret@host", "s3cret@h/?to=http://x"}) {
    for (const std::string& line :
         {"node --upload " + url, "HOGWILD_UPLOAD=" + url + " report out"}) {
      const std::string text = usage_errors(line).at(0);
      BOOST_TEST(text.contains("expected none or a URL"), text);
      BOOST_TEST((!text.contains("s3") && !text.contains("cret")), text);
    }
  }
}

BOOST_AUTO_TEST_CASE(password_is_not_printed_after_a_typo_in_another_place) {
  for (const std::string prefix :
       {"node --uplod ", "node --uplod=", "node -upload=", "report out ", "report ",
        "report out --ca-file ", "node --out ", "local 2 --epochs ", "train a b ",
        "predict m a --upload ", "", "node --upload none --upload "}) {
    for (const std::string& text : usage_errors(prefix + "https://me:s3cret@host")) {
      BOOST_TEST(!text.contains("s3cret"), text);
    }
  }
}

// Nothing that a user types may reach an assert.
BOOST_AUTO_TEST_CASE(random_command_lines_are_parsed_or_rejected) {
  std::mt19937_64 random(11);
  Strings values{"", "-", "--", "1", "0", "-1", "1e999", "5ms", "a:1", "[::1]:1", "x=y", "="};
  values.insert(values.end(), {"99999999999999999999", "\xff\n", "synth:rcv1"});
  const Strings commands{"node", "train", "predict", "status", "keygen", "x"};
  for (int i = 0; i < 3000; ++i) {
    Strings arguments{commands[random() % commands.size()]};
    for (auto left = random() % 6; left > 0; --left) {
      const auto& option = option_table()[random() % option_table().size()];
      arguments.push_back("--" + std::string(option.name) +
                          (random() % 3 == 0 ? "=" + values[random() % values.size()] : ""));
      if (random() % 2 == 0) arguments.push_back(values[random() % values.size()]);
    }
    const auto result = parse_options(arguments, {}, kCpus);
    BOOST_TEST_REQUIRE((result || !result.error().starts_with("hogwild: \n")));
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::daemon
