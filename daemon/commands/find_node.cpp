#include <boost/json.hpp>
#include <chrono>
#include <string>
#include <utility>

#include "daemon/commands/commands.hpp"
#include "http/client.hpp"
#include "http/json_text.hpp"

namespace hogwild::daemon {
namespace {

namespace json = boost::json;

/// The most nodes of `hogwild local` to look for. They use every second port.
constexpr int kMostNodes = 100;
/// A node answers within milliseconds; another program may never do.
constexpr std::chrono::milliseconds kAnswerLimit{1000};

/// How likely a node is meant: by what it does, then by the start of its run.
std::pair<int, std::string> rank_of(const json::value& status) {
  const std::string state = http::word(status, {"node", "state"});
  if (state == "training" || state == "following" || state == "finishing") return {3, ""};
  const bool is_idle = http::word(status, {"cluster", "mode"}) == "idle";
  const bool is_over = state == "finished" || state == "failed";
  return {is_idle ? 0 : is_over ? 1 : 2, http::word(status, {"run", "started_at"})};
}

}  // namespace

HostPort find_node() {
  http::ClientRequest request{.server = {"127.0.0.1", kDefaultHttpPort}};
  request.target = "/v1/status";
  HostPort best = request.server;
  std::pair<int, std::string> best_rank(-1, "");
  std::string best_run;
  for (int i = 0; i < kMostNodes; ++i, request.server.port += 2) {
    const json::value status =
        http::fetch_json(request, {.connect = kAnswerLimit, .exchange = kAnswerLimit});
    if (!http::part(status, {"node", "state"}).is_string()) continue;
    auto rank = rank_of(status);
    const std::string run = http::word(status, {"run", "id"});
    // Nodes of one run differ by milliseconds in when it began.
    if (rank <= best_rank || (rank.first == best_rank.first && run == best_run)) continue;
    best = request.server;
    best_rank = std::move(rank);
    best_run = run;
    if (best_rank.first == 3) break;
  }
  return best;
}

}  // namespace hogwild::daemon
