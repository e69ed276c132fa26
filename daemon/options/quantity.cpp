#include "daemon/options/quantity.hpp"

#include <fmt/format.h>

#include <charconv>
#include <cmath>
#include <optional>
#include <span>

#include "http/text.hpp"

namespace hogwild::daemon {
namespace {

struct Unit {
  std::string_view name;
  double factor;
};

constexpr Unit kTimes[] = {{"ns", 1},  {"us", 1e3}, {"ms", 1e6},
                           {"s", 1e9}, {"m", 60e9}, {"h", 3600e9}};
constexpr Unit kRates[] = {{"bit", 1}, {"kbit", 1e3}, {"Mbit", 1e6}, {"Gbit", 1e9}};

/// A number that is not negative with one of `units`, in the smallest unit.
std::optional<std::int64_t> parse_amount(std::string_view text, std::span<const Unit> units) {
  constexpr double kMostExact = 0x1p53;  // 104 days in nanoseconds; options have lower limits
  for (const auto& [name, factor] : units) {
    if (!text.ends_with(name)) continue;
    const auto number = parse_number(text.substr(0, text.size() - name.size()));
    if (number && *number >= 0) return std::llround(std::min(*number * factor, kMostExact));
  }
  return std::nullopt;
}

/// `amount` in the largest unit of which it is a whole number.
std::string amount_text(double amount, std::span<const Unit> units) {
  Unit best = units.front();
  for (const Unit& unit : units) {
    if (amount > 0 && std::fmod(amount, unit.factor) == 0) best = unit;
  }
  return fmt::format("{}{}", amount / best.factor, best.name);
}

}  // namespace

std::expected<std::uint64_t, std::string> parse_count(std::string_view text) {
  if (const auto count = http::parse_whole<std::uint64_t>(text, 0, UINT64_MAX)) return *count;
  return std::unexpected("expected a whole number, written with digits only");
}

std::expected<double, std::string> parse_number(std::string_view text) {
  double number = 0;
  const auto [end, error] = std::from_chars(text.begin(), text.end(), number);
  if (error == std::errc{} && end == text.end() && std::isfinite(number)) return number;
  return std::unexpected("expected a number such as 0.5 or 1e-4");
}

std::expected<bool, std::string> parse_switch(std::string_view text) {
  if (text == "true" || text == "1" || text == "yes" || text == "on") return true;
  if (text == "false" || text == "0" || text == "no" || text == "off") return false;
  return std::unexpected("expected true or false");
}

std::expected<Duration, std::string> parse_duration(std::string_view text) {
  if (const auto nanoseconds = parse_amount(text, kTimes)) return Duration(*nanoseconds);
  return std::unexpected("expected a time with its unit, such as 5ms, 60s or 2m");
}

std::expected<UpdatesOrTime, std::string> parse_interval(std::string_view text) {
  if (text.ends_with('i')) {
    const auto updates = parse_count(text.substr(0, text.size() - 1));
    if (updates && *updates > 0) return UpdatesOrTime{.updates = *updates};
    return std::unexpected("expected a number of updates from 1, such as 1000i");
  }
  if (const auto time = parse_duration(text)) return UpdatesOrTime{.time = *time};
  return std::unexpected("expected a number of updates such as 1000i, or a time such as 1s");
}

std::expected<std::uint64_t, std::string> parse_bandwidth(std::string_view text) {
  if (const auto bits = parse_amount(text, kRates)) return static_cast<std::uint64_t>(*bits);
  return std::unexpected("expected a rate such as 200Mbit or 1Gbit");
}

std::expected<FaultSpec, std::string> parse_fault_spec(std::string_view text) {
  FaultSpec fault;
  for (bool is_more = true; is_more;) {
    is_more = text.contains(',');
    std::string_view value = http::take_until(text, ',');
    const std::string_view key = http::take_until(value, '=');
    double* const share = key == "drop"      ? &fault.drop
                          : key == "dup"     ? &fault.duplicate
                          : key == "reorder" ? &fault.reorder
                                             : nullptr;
    const double number = parse_number(value).value_or(-1);
    if (share != nullptr && number >= 0 && number < 1) {
      *share = number;
    } else if (const auto seed = parse_count(value); seed && key == "seed") {
      fault.seed = *seed;
    } else {
      return std::unexpected(
          "expected parts such as drop=.1,dup=.05,reorder=.1,seed=7, the first three from 0 to "
          "below 1");
    }
  }
  return fault;
}

std::string duration_text(Duration duration) {
  return amount_text(static_cast<double>(duration.count()), kTimes);
}

std::string bandwidth_text(std::uint64_t bits_per_second) {
  return amount_text(static_cast<double>(bits_per_second), kRates);
}

std::string interval_text(const UpdatesOrTime& interval) {
  return interval.counts_updates() ? fmt::format("{}i", interval.updates)
                                   : duration_text(interval.time);
}

}  // namespace hogwild::daemon
