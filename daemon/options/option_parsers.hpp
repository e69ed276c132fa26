#pragma once

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <cassert>
#include <concepts>
#include <expected>
#include <filesystem>
#include <numeric>
#include <set>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "daemon/options/option_lookup.hpp"
#include "daemon/options/option_table.hpp"
#include "http/api/types.hpp"
#include "http/url.hpp"
#include "http/util/json.hpp"
#include "sgd/base/decimal.hpp"
#include "sgd/base/text_buffer.hpp"

// Parsers that convert the text of an option to a value, and helpers that bind a parser to a
// struct member. The member's type selects the parser, unless the option table names one.
//
// kMembers is usually one member pointer, such as &NodeOptions::rate. If commands keep an option in
// different structs, it lists the member of each struct.
namespace hogwild::daemon {

/// The commands that begin with `data`.
inline constexpr CommandMask kData = kDataInfoCommand | kDataConvertCommand;
/// The value of an option or argument that names a data source.
inline constexpr ValueSpec kDataValue{"DATA", ValueKind::kData};

using http::parse_finite_double;

/// A parsed value, or an error message that says what was expected.
template <typename T>
using ParseResult = std::expected<T, std::string>;

/// The command-line names of an enum's values, indexed by value. Empty for other types.
template <typename Enum>
inline constexpr std::array<std::string_view, 0> kEnumNames{};
template <>
inline constexpr std::array kEnumNames<sgd::Loss> = sgd::kLossNames;
template <>
inline constexpr std::array kEnumNames<sgd::SolverKind> = sgd::kSolverNames;
template <>
inline constexpr std::array<std::string_view, 3> kEnumNames<Pinning>{"auto", "on", "off"};
template <>
inline constexpr std::array<std::string_view, 3> kEnumNames<NodeMode>{"async", "sync", "idle"};
template <>
inline constexpr std::array<std::string_view, 2> kEnumNames<OnFinish>{"exit", "serve"};
template <>
inline constexpr std::array<std::string_view, 2> kEnumNames<LogFormat>{"text", "json"};
/// The last name is an alias: CSV and JSON Lines are both tables, and their first line tells which.
template <>
inline constexpr std::array<std::string_view, 3> kEnumNames<sgd::InputFormat>{"text", "csv",
                                                                              "jsonl"};
template <>
inline constexpr std::array kEnumNames<sgd::Quoting> = sgd::kQuotingNames;
template <>
inline constexpr std::array kEnumNames<sgd::ColumnKind> = sgd::kColumnKindNames;
template <>
inline constexpr std::array kEnumNames<sgd::DateOrder> = sgd::kDateOrderNames;

/// Converts a value to the unit of ValueRange: the number itself, or seconds for a duration.
inline double to_range_units(auto number) { return static_cast<double>(number); }
/// Converts a duration to seconds, the unit in which an option's valid range is given.
inline double to_range_units(Duration time) { return std::chrono::duration<double>(time).count(); }

/// Returns `value` if it is within the range of `option`. If it is nullopt (parsing failed),
/// returns the error "expected `description`".
template <typename T>
ParseResult<T> check_range(const OptionSpec& option, std::optional<T> value,
                           const std::string& description) {
  if (!value) return std::unexpected("expected " + description);
  if (!option.range) return *value;

  const ValueRange& range = *option.range;
  const double amount = to_range_units(*value);
  const bool is_above_min = range.is_min_exclusive ? amount > range.min : amount >= range.min;
  if (is_above_min && amount <= range.max) return *value;
  return std::unexpected("out of range, expected " + format_range(option));
}

/// Parses an unsigned decimal integer. Returns nullopt if it is malformed or exceeds 64 bits.
inline std::optional<std::uint64_t> parse_count(std::string_view text) {
  return http::parse_integer<std::uint64_t>(text, 0, UINT64_MAX);
}

/// Completes an `address` that is only a port with the loopback host.
inline std::string add_default_host(std::string_view address) {
  return fmt::format("{}{}", parse_count(address) ? "127.0.0.1:" : "", address);
}

/// Returns `text` if `is_valid`, otherwise the error "expected `description`".
inline ParseResult<std::string> accept_if(bool is_valid, std::string_view text,
                                          const std::string& description) {
  return is_valid ? ParseResult<std::string>(text) : std::unexpected("expected " + description);
}

/// Parses a number of updates (`1000i`) or a duration (`1s`). Durations become at least 1 ms.
inline ParseResult<sgd::Interval> parse_interval(const OptionSpec& option, std::string_view text) {
  if (text.ends_with('i')) {
    const auto updates = parse_count(text.substr(0, text.size() - 1));
    if (updates > 0U) return sgd::Interval{.in_updates = true, .amount = *updates};
    return std::unexpected("expected a positive number of updates, such as 1000i");
  }

  const auto time = check_range(option, http::parse_duration(text),
                                "a number of updates such as 1000i, or a time such as 1s");
  if (!time) return std::unexpected(time.error());
  const auto milliseconds = static_cast<std::uint64_t>(*time / std::chrono::milliseconds(1));
  return sgd::Interval{.amount = std::max<std::uint64_t>(1, milliseconds)};
}

/// Parses `drop=.1,dup=.05,reorder=.1,seed=7`, or any subset of these fields in any order.
inline ParseResult<FaultSpec> parse_fault(const OptionSpec&, std::string_view text) {
  FaultSpec fault;
  bool has_more = true;  // Also true after a trailing comma, whose empty field is an error.
  while (has_more) {
    has_more = text.contains(',');
    std::string_view value = http::take_until(text, ',');
    const std::string_view key = http::take_until(value, '=');
    const double number = parse_finite_double(value).value_or(-1);
    const bool is_probability = number >= 0 && number < 1;

    if (key == "drop" && is_probability) {
      fault.drop = number;
    } else if (key == "dup" && is_probability) {
      fault.duplicate = number;
    } else if (key == "reorder" && is_probability) {
      fault.reorder = number;
    } else if (const auto seed = parse_count(value); seed && key == "seed") {
      fault.seed = *seed;
    } else {
      return std::unexpected(
          "expected fields such as drop=.1,dup=.05,reorder=.1,seed=7, with probabilities of at "
          "least 0 and less than 1");
    }
  }
  return fault;
}

/// Parses `text` with the default parser for type T, and checks the option's range.
template <typename T>
ParseResult<T> parse_value(const OptionSpec& option, std::string_view text) {
  if constexpr (std::same_as<T, sgd::Loss>) {
    const auto loss = sgd::parse_loss(text);
    return loss ? ParseResult<T>(*loss) : std::unexpected("expected " + format_choices(option));
  } else if constexpr (std::is_enum_v<T>) {
    if constexpr (std::same_as<T, sgd::InputFormat>) {
      if (text == "jsonl" || text == "json") return sgd::InputFormat::kTable;
    }
    const auto found = std::ranges::find(kEnumNames<T>, text);
    if (found != kEnumNames<T>.end()) return static_cast<T>(found - kEnumNames<T>.begin());
    return std::unexpected("expected " + format_choices(option));
  } else if constexpr (std::same_as<T, bool>) {
    if (text == "true" || text == "1" || text == "yes" || text == "on") return true;
    if (text == "false" || text == "0" || text == "no" || text == "off") return false;
    return std::unexpected("expected true or false");
  } else if constexpr (std::integral<T>) {
    const auto count =
        check_range(option, parse_count(text), "a non-negative integer, written with digits only");
    if (!count) return std::unexpected(count.error());
    return static_cast<T>(*count);  // The range guarantees that it fits.
  } else if constexpr (std::floating_point<T>) {
    return check_range(option, parse_finite_double(text), "a number such as 0.5 or 1e-4");
  } else if constexpr (std::same_as<T, Duration>) {
    return check_range(option, http::parse_duration(text),
                       "a duration with a unit, such as 5ms, 60s or 2m");
  } else if constexpr (std::same_as<T, sgd::Interval>) {
    return parse_interval(option, text);
  } else if constexpr (std::same_as<T, HostPort>) {
    auto address = parse_host_port(add_default_host(text));
    // A bare port gets its host later, from apply_dependent_defaults().
    if (address && parse_count(text)) address->host.clear();
    return address;
  } else {
    if (text.empty()) return std::unexpected("expected a value, not an empty string");
    return T(text);
  }
}

/// True if a Value can be appended to a List with push_back().
template <typename List, typename Value>
concept ListOf = requires(List list, Value value) { list.push_back(value); };

/// Parses `text` with kParse and stores the result in the one of kMembers that the command has.
/// Appends the result if that member is a list. REQUIRES: the command has one of kMembers.
template <auto kParse, auto... kMembers>
ParseResult<void> set_option(const OptionSpec& option, std::string_view text, Options& values) {
  auto value = kParse(option, text);
  if (!value) return std::unexpected(std::move(value.error()));

  auto* const found = find_member(values, kMembers...);
  assert(found != nullptr);
  auto& member = *found;
  if constexpr (ListOf<decltype(member), decltype(*value)>) {
    member.push_back(std::move(*value));
  } else {
    member = std::move(*value);
  }
  return {};
}

/// Converts an option's value to JSON for /v1/config. Durations and bandwidths keep their units.
template <typename T>
boost::json::value option_to_json(const OptionSpec& option, const T& value) {
  using boost::json::string;
  if constexpr (std::same_as<T, std::optional<http::Url>>) {
    return string(value ? value->text() : "none");
  } else if constexpr (http::OptionalLike<T>) {
    return value ? option_to_json(option, *value) : nullptr;
  } else if constexpr (std::same_as<T, sgd::InstructionSet>) {
    return string(sgd::to_string(value));
  } else if constexpr (std::is_enum_v<T>) {
    return string(kEnumNames<T>[static_cast<std::size_t>(value)]);
  } else if constexpr (std::same_as<T, Duration>) {
    return string(http::format_duration(value));
  } else if constexpr (requires { value.text(); }) {
    return string(value.text());
  } else if constexpr (std::convertible_to<T, std::string>) {
    const std::string text = value.empty() ? std::string(option.default_value) : std::string(value);
    return text.empty() ? boost::json::value() : string(text);
  } else if constexpr (http::ListLike<T>) {
    boost::json::array list;
    for (const auto& each : value) list.push_back(option_to_json(option, each));
    return list;
  } else {
    if (option.value.kind != ValueKind::kBandwidth) return value;
    return string(http::format_bandwidth(static_cast<std::uint64_t>(value)));
  }
}

/// The type that all kMembers have.
template <auto... kMembers>
using MemberType =
    std::remove_pointer_t<decltype(find_member(std::declval<Options&>(), kMembers...))>;

/// Yields T for both T and std::optional<T>. Only for use in decltype.
template <typename T>
T unwrap_optional(T);
template <typename T>
T unwrap_optional(std::optional<T>);

/// Returns the binding for an option that /v1/config omits, with the parser kParse.
template <auto kParse, auto... kMembers>
constexpr OptionTarget hidden_target() {
  using Value = std::remove_cvref_t<decltype(*kParse({}, {}))>;
  return {
      .set = set_option<kParse, kMembers...>,
      .repeatable = ListOf<MemberType<kMembers...>, Value>,
      .has_member = [](Options& values) { return find_member(values, kMembers...) != nullptr; }};
}

/// Makes /v1/config report kMember, if a node has that member. The last argument deduces its Group.
template <auto kMember, typename Value, typename Group>
constexpr void report_in_config(OptionTarget& target, Value Group::*) {
  if constexpr (requires(const NodeOptions& node) { *find_nested_group<const Group>(node); }) {
    target.to_json = [](const OptionSpec& option, const NodeOptions& node) {
      return option_to_json(option, find_nested_group<const Group>(node)->*kMember);
    };
  }
}

/// Returns the binding for an option with its own parser, the function kParse.
template <auto kParse, auto... kMembers>
constexpr OptionTarget parsed_target() {
  OptionTarget target = hidden_target<kParse, kMembers...>();
  (report_in_config<kMembers>(target, kMembers), ...);
  return target;
}

/// Returns the binding for an option whose parser follows from the type of kMembers.
template <auto... kMembers>
constexpr OptionTarget member_target() {
  using Value = decltype(unwrap_optional(std::declval<MemberType<kMembers...>>()));
  OptionTarget target = parsed_target<parse_value<Value>, kMembers...>();
  target.choices = kEnumNames<Value>;
  return target;
}

/// Returns the binding for a member of sgd::JobOptions or sgd::TableOptions, with the parser
/// kParse. /v1/config omits it: it has the resolved settings, and must not name the user's columns.
template <auto kParse, auto... kMembers>
constexpr OptionTarget parsed_job_target() {
  OptionTarget target = hidden_target<kParse, kMembers...>();
  target.choices = kEnumNames<std::remove_cvref_t<decltype(*kParse({}, {}))>>;
  target.is_of_job = true;
  return target;
}

/// Returns parsed_job_target() with the parser of the member's type.
template <auto... kMembers>
constexpr OptionTarget job_target() {
  using Member = MemberType<kMembers...>;
  return parsed_job_target<parse_value<typename Member::value_type>, kMembers...>();
}

// Parsers for options that need more than the default parser of their type.

/// Returns the share that `percent` stands for. It moves the decimal point, because a division
/// would round twice: 33.3 / 100 is not the double 0.333, and nodes compare their settings exactly.
inline double percent_to_share(double percent) {
  return parse_finite_double(http::format_shortest(percent) + "e-2").value_or(percent / 100);
}

/// Parses --test, a data source or a share of the training rows (10% or 0.1), into `values`.
inline ParseResult<void> set_test_data(const OptionSpec& option, std::string_view text,
                                       Options& values) {
  const auto percent =
      text.ends_with('%') ? parse_finite_double(text.substr(0, text.size() - 1)) : std::nullopt;
  if (percent && (percent_to_share(*percent) <= 0 || *percent >= 100)) {
    return std::unexpected("expected a percentage above 0% and below 100%");
  }
  sgd::JobOptions& job = *find_group<sgd::JobOptions>(values);
  job.holdout = percent.transform(percent_to_share);

  // A plain number is a share too, unless a file has that name.
  if (const auto share = parse_finite_double(text); share && !std::filesystem::exists(text)) {
    if (*share <= 0 || *share >= 1) {
      return std::unexpected(
          "expected DATA, or a fraction of the training rows such as 10% or 0.1");
    }
    job.holdout = share;
  }

  return set_option<parse_value<std::string>, &LearnOptions::test>(option, text, values);
}

/// Returns the target of --test.
constexpr OptionTarget test_target() {
  OptionTarget target = member_target<&LearnOptions::test>();
  target.set = set_test_data;
  return target;
}

/// Parses --lambda: `auto`, or a number.
inline ParseResult<sgd::LambdaOption> parse_lambda(const OptionSpec& option,
                                                   std::string_view text) {
  if (text == "auto") return sgd::LambdaOption();
  const auto strength = parse_value<double>(option, text);
  if (!strength) return std::unexpected(strength.error());
  return sgd::LambdaOption{*strength};
}

/// Parses a duration, and returns its seconds.
inline ParseResult<double> parse_seconds(const OptionSpec& option, std::string_view text) {
  const auto time = parse_value<Duration>(option, text);
  if (!time) return std::unexpected(time.error());
  return to_range_units(*time);
}

/// Parses one value of --class-weight and adds it to `values`.
inline ParseResult<void> add_class_weight(const OptionSpec&, std::string_view text,
                                          Options& values) {
  sgd::JobOptions& job = *find_group<sgd::JobOptions>(values);
  auto class_weights = job.class_weight.value_or(sgd::ClassWeightSetting());
  const auto added = class_weights.add(text);
  if (added) job.class_weight = std::move(class_weights);
  return added;
}

/// Parses --labels, a list of numbers or class names, into `values`. Names are sorted and numbered
/// from 1, as the CSV and text readers do.
inline ParseResult<void> set_labels(const OptionSpec&, std::string_view text, Options& values) {
  auto* const job = find_group<sgd::JobOptions>(values);  // Null for `data convert`.
  std::vector<std::string> names;
  while (!text.empty()) names.emplace_back(http::trim_ascii(http::take_until(text, ',')));

  auto numbers = sgd::parse_label_list(fmt::to_string(fmt::join(names, ",")));
  if (numbers && !numbers->empty()) {
    if (job != nullptr) job->labels = std::move(*numbers);
    return {};
  }

  std::ranges::sort(names);

  // A list of only numbers gets here if it was invalid above, so it must not pass as names.
  const std::set<std::string_view, sgd::KeyLess> distinct(names.begin(), names.end());
  const auto is_number = [](const std::string& name) {
    return sgd::parse_numeric_class(name).has_value();
  };
  const bool has_valid_count = names.size() >= 2 && names.size() <= sgd::kMaxOutputs;
  const bool has_duplicates = distinct.size() < names.size();
  if (!has_valid_count || has_duplicates || names.front().empty() ||
      std::ranges::all_of(names, is_number)) {
    return std::unexpected("expected two or more different classes such as -1,1 or no,yes");
  }

  if (job != nullptr) {
    job->labels = std::vector<float>(names.size());
    std::iota(job->labels->begin(), job->labels->end(), 1.0F);
  }
  find_group<sgd::TableOptions>(values)->classes = std::move(names);
  return {};
}

/// Parses --instructions. Fails if this CPU does not support the instruction set.
inline ParseResult<sgd::InstructionSet> parse_instructions(const OptionSpec&,
                                                           std::string_view text) {
  if (text == "auto") return sgd::best_instruction_set();
  const auto instructions = sgd::parse_instruction_set(text);
  if (!instructions) return std::unexpected("expected auto, portable or avx2");
  if (sgd::is_available(*instructions)) return *instructions;
  return std::unexpected(
      "this CPU does not support this instruction set; the best supported set is " +
      std::string(to_string(sgd::best_instruction_set())));
}

/// Validates the name of a node or a cluster.
inline ParseResult<std::string> parse_name(const OptionSpec&, std::string_view text) {
  return accept_if(
      !text.empty() && text.size() <= 63 && std::ranges::all_of(text, http::is_name_char), text,
      "1 to 63 of the characters a-z A-Z 0-9 . _ -");
}

/// Parses --advertise. The port is 0 if omitted. Rejects wildcard addresses such as 0.0.0.0.
inline ParseResult<HostPort> parse_advertised_address(const OptionSpec&, std::string_view text) {
  if (parse_count(text)) return std::unexpected("expected a host before the port");

  // Kubernetes gives a pod's IPv6 address without brackets.
  HostPort bare{std::string(text), 0};
  if (bare.is_address() && !bare.is_any_address()) return bare;

  auto address = parse_host_port(text, 0);
  if (!address || !address->is_any_address()) return address;
  return std::unexpected("expected an address that other nodes can reach, not a wildcard address");
}

/// Parses `HOST[:PORT]` or the URL of a node for --join.
inline ParseResult<HostPort> parse_peer_address(const OptionSpec&, std::string_view text) {
  const http::UrlParts url(text);
  if (!url.is_http()) return http::parse_destination(add_default_host(text), kDefaultGossipPort);
  if (!url.is_tls()) return http::parse_destination(url.authority, kDefaultHttpPort);
  return std::unexpected(
      "to join a node that uses HTTPS, pass its gossip address; hogwild members https://" +
      std::string(url.authority) + " shows that address");
}

/// Validates a host name without a port, for --http-host.
inline ParseResult<std::string> parse_host_name(const OptionSpec&, std::string_view text) {
  const bool is_name = !text.empty() && std::ranges::all_of(text, http::is_name_char);
  return accept_if(is_name, text, "a host name without a port");
}

/// Parses a bandwidth such as `200Mbit` into bits per second, and checks the option's range.
inline ParseResult<std::uint64_t> parse_bandwidth_option(const OptionSpec& option,
                                                         std::string_view text) {
  return check_range(option, http::parse_bandwidth(text), "a rate such as 200Mbit or 1Gbit");
}

/// Parses the URL of --upload. Returns std::nullopt for `none`.
inline ParseResult<std::optional<http::Url>> parse_upload_url(const OptionSpec&,
                                                              std::string_view text) {
  if (text == "none") return std::nullopt;
  const auto url = http::parse_url(text);
  if (url) return *url;
  return std::unexpected("expected none or a URL such as https://transfer.sh: " + url.error());
}

/// Lists the kinds of columns for a message, in the form "a, b or c".
inline std::string format_column_kind_choices() {
  std::string kinds;
  for (const std::string_view name : sgd::kColumnKindNames) {
    if (!kinds.empty()) kinds += name == sgd::kColumnKindNames.back() ? " or " : ", ";
    kinds += name;
  }
  return kinds;
}

/// Parses `NAME=KIND` or `NAME=date[:ORDER[:YEAR]][@ZONE]` for --columns. NAME may contain `=`. An
/// example is `born=date:dmy:1930`, where two-digit years count from 1930.
inline ParseResult<sgd::DeclaredColumn> parse_column_kind(const OptionSpec& option,
                                                          std::string_view text) {
  // Split off the name and the time zone, which leaves KIND[:ORDER[:YEAR]].
  const std::size_t equals = text.rfind('=');
  sgd::DeclaredColumn column{.name = std::string(text.substr(0, equals)), .kind = {}};
  std::string_view rest = text.substr(equals + 1);
  if (rest.starts_with("date") && rest.contains('@')) {
    const std::size_t at = rest.find('@');
    column.zone = rest.substr(at + 1);
    rest = rest.substr(0, at);
  }

  const auto kind = parse_value<sgd::ColumnKind>(option, sgd::take_until(rest, ':'));
  if (equals == std::string_view::npos || !kind) {
    return std::unexpected("expected NAME=KIND, where KIND is " + format_column_kind_choices());
  }
  column.kind = *kind;
  if (rest.empty()) return column;

  // Only a date may have an order and a year.
  const auto order = parse_value<sgd::DateOrder>(option, sgd::take_until(rest, ':'));
  column.first_year = sgd::parse_number<unsigned>(rest);
  const bool is_year = column.first_year >= 1000U && column.first_year <= sgd::kMaxFirstYear;
  if (*kind != sgd::ColumnKind::kDate || !order || (!rest.empty() && !is_year)) {
    return std::unexpected(
        "expected NAME=date:ORDER[:YEAR], where ORDER is mdy, dmy or ymd, and YEAR has four "
        "digits");
  }
  column.date_order = *order;
  return column;
}

/// Returns the target of --columns. A name may contain commas: only a comma after `=KIND` ends a
/// value.
constexpr OptionTarget columns_target() {
  OptionTarget target = parsed_job_target<parse_column_kind, &sgd::TableOptions::columns>();
  target.is_whole_value = [](std::string_view text) {
    const std::string_view kind = text.substr(text.rfind('=') + 1);
    return text.contains('=') &&
           std::ranges::count(sgd::kColumnKindNames, kind.substr(0, kind.find_first_of(":@"))) > 0;
  };
  return target;
}

/// Parses --delimiter: `tab`, or one printable ASCII character other than a double quote.
inline ParseResult<char> parse_delimiter(const OptionSpec&, std::string_view text) {
  if (text == "tab") return '\t';
  if (text.size() == 1 && text[0] >= ' ' && text[0] < 0x7f && text[0] != '"') return text[0];
  return std::unexpected("expected one character such as ; or |, or tab");
}

/// Parses --decimal: a point or a comma.
inline ParseResult<char> parse_decimal_separator(const OptionSpec&, std::string_view text) {
  if (text == "." || text == ",") return text[0];
  return std::unexpected("expected . or ,");
}

/// Validates one value of --cross. The names are looked up when the header has been read.
inline ParseResult<std::string> parse_cross(const OptionSpec&, std::string_view text) {
  return accept_if(text.contains(':') || text.contains('@'), text,
                   "two column names, such as carat:color");
}

/// Validates --reason: one line of at most 200 bytes of UTF-8.
inline ParseResult<std::string> parse_stop_reason(const OptionSpec&, std::string_view text) {
  return accept_if(http::is_valid_stop_reason(text), text,
                   "a single line of at most 200 bytes in UTF-8");
}

/// Parses the `--json` switch.
inline ParseResult<OutputFormat> parse_json_switch(const OptionSpec& option,
                                                   std::string_view text) {
  const auto is_json = parse_value<bool>(option, text);
  if (!is_json) return std::unexpected(is_json.error());
  return *is_json ? OutputFormat::kJson : OutputFormat::kText;
}

/// Parses a node's HTTP endpoint, `[http[s]://]HOST[:PORT]`, and appends it to `nodes`.
/// A scheme sets `is_tls` for all endpoints, so two endpoints must not name different ones.
inline ParseResult<void> add_node(const OptionSpec&, std::string_view text, Options& values) {
  auto& client = std::get<ClientOptions>(values);
  const http::UrlParts url(text);

  // A URL with another scheme or with a path is passed on whole, so that it fails to parse.
  const bool is_plain = (url.is_http() || url.scheme.empty()) && url.rest.size() <= 1;
  const auto node =
      http::parse_destination(add_default_host(is_plain ? url.authority : text), kDefaultHttpPort);
  if (!node) return std::unexpected(node.error());

  if (!url.scheme.empty()) {
    if (client.has_scheme && client.is_tls != url.is_tls()) {
      return std::unexpected("expected either http:// or https:// for all nodes");
    }
    client.has_scheme = true;
    client.is_tls = url.is_tls();
  }

  client.nodes.push_back(*node);
  return {};
}

}  // namespace hogwild::daemon
