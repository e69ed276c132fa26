#pragma once

#include <boost/json/value.hpp>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "http/status.hpp"
#include "http/text.hpp"

/// What the commands that ask a node show of its JSON answers.
///
/// An answer may come from an older or newer node: a member that is missing, or of another type, is
/// shown as unknown. Control characters are shown as "?".
namespace hogwild::http {

/// Shown in place of an accuracy.
inline constexpr std::string_view kNoTestData = "unknown without test data, see --test";
/// What a model of this loss is judged by: "RMSE" or "accuracy".
[[nodiscard]] constexpr std::string_view measure_of(std::string_view loss) {
  return loss == "squared" || loss == "huber" ? "RMSE" : "accuracy";
}

/// Seconds since the instant that `text` (UTC, ISO 8601) names.
[[nodiscard]] std::optional<double> age_of(const boost::json::value& text, WallTime now);

/// `/v1/status` as a summary of 80 columns. `scheme` is that of the node's URL.
[[nodiscard]] std::string status_summary(const boost::json::value& status,
                                         std::string_view scheme = "http");

/// `/v1/status` as one line of `key=value`, to be appended to others: the time first.
[[nodiscard]] std::string status_line(const boost::json::value& status, WallTime now);

/// One line for each member whose state has changed since the last answer.
class MemberChanges {
 public:
  [[nodiscard]] std::vector<std::string> lines(const boost::json::value& members, WallTime now);

 private:
  std::map<std::string, std::string> seen_;  // State by id
};

}  // namespace hogwild::http
