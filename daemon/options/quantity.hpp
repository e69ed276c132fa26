#pragma once

#include <chrono>
#include <cstdint>
#include <expected>
#include <string>
#include <string_view>

namespace hogwild::daemon {

using Duration = std::chrono::nanoseconds;

/// An interval as a number of updates, or a time. Exactly one of them is set.
struct UpdatesOrTime {
  std::uint64_t updates = 0;  ///< 0: the interval is one of time
  Duration time{};            ///< 0: the interval is one of updates
  [[nodiscard]] bool counts_updates() const { return updates != 0; }
  bool operator==(const UpdatesOrTime&) const = default;
};

/// How --fault harms incoming datagrams: shares from 0 to below 1, and the seed of the draws.
struct FaultSpec {
  double drop = 0;
  double duplicate = 0;
  double reorder = 0;
  std::uint64_t seed = 1;

  [[nodiscard]] bool harms() const { return drop > 0 || duplicate > 0 || reorder > 0; }
  bool operator==(const FaultSpec&) const = default;
};

/// Parsers of numbers with units. Each one reads the whole text or fails. An error says what was
/// expected, without the text itself.
[[nodiscard]] std::expected<std::uint64_t, std::string> parse_count(std::string_view text);
[[nodiscard]] std::expected<double, std::string> parse_number(std::string_view text);
/// `true`, `false`, `1`, `0`, `yes`, `no`, `on`, `off`.
[[nodiscard]] std::expected<bool, std::string> parse_switch(std::string_view text);
/// `250us`, `5ms`, `1.5s`, `2m`, `1h`; never a number alone.
[[nodiscard]] std::expected<Duration, std::string> parse_duration(std::string_view text);
/// `1000i` (updates) or a duration.
[[nodiscard]] std::expected<UpdatesOrTime, std::string> parse_interval(std::string_view text);
/// `500kbit`, `200Mbit`, `1Gbit`: bits per second, steps of 1000.
[[nodiscard]] std::expected<std::uint64_t, std::string> parse_bandwidth(std::string_view text);
/// `drop=.1,dup=.05,reorder=.1,seed=7`, or some of these parts in any order.
[[nodiscard]] std::expected<FaultSpec, std::string> parse_fault_spec(std::string_view text);

/// The shortest text that parse_duration reads back as the same value.
[[nodiscard]] std::string duration_text(Duration duration);
/// The shortest text that parse_bandwidth reads back as the same value.
[[nodiscard]] std::string bandwidth_text(std::uint64_t bits_per_second);
[[nodiscard]] std::string interval_text(const UpdatesOrTime& interval);

}  // namespace hogwild::daemon
