#include "daemon/node/seeds.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <boost/asio/co_spawn.hpp>
#include <utility>

#include "daemon/host/output_file.hpp"
#include "daemon/host/process.hpp"
#include "daemon/net/addresses.hpp"
#include "http/text.hpp"

namespace hogwild::daemon {
namespace {

using std::chrono::milliseconds;

// A node that is alone asks less and less often. With peers, membership itself keeps asking the
// addresses that were found, but a name may get new ones.
constexpr milliseconds kFirstPause{250};
constexpr milliseconds kLongestPause{2000};
constexpr milliseconds kPauseWithPeers{10'000};
constexpr std::size_t kMostSeeds = 64;
/// About ten seconds: the names of pods that start together appear one by one.
constexpr int kLooksForOthers = 8;
/// Longer than the system asks name servers that do not answer.
constexpr std::chrono::minutes kSeedLookupLimit{5};

/// Reads the lines `HOST:PORT NAME` that save_members() wrote. There are none without a file.
std::expected<std::vector<HostPort>, std::string> saved_members(
    const std::filesystem::path& state) {
  const auto path = state / "peers";
  std::error_code error;
  if (state.empty() || (!exists(path, error) && !error)) return {};
  const std::string place = fmt::format("--state {}: {}", state.string(), path.string());
  const auto content = read_file(path);
  if (!content) return std::unexpected(place + " cannot be read");
  std::vector<HostPort> members;
  std::string_view text = *content;
  for (std::size_t number = 1; !text.empty(); ++number) {
    std::string_view line = http::take_until(text, '\n');
    if (line.empty() || line.starts_with('#')) continue;
    const auto at = parse_host_port(http::take_until(line, ' '));
    if (!at) return std::unexpected(fmt::format("{}, line {}: {}", place, number, at.error()));
    members.push_back(*at);
  }
  return members;
}

}  // namespace

void Seeds::begin() {
  for (const HostPort& at : node_.options.join) ask(at);
  const auto saved = saved_members(node_.options.state);
  if (!saved) return node_.log.warning("peers_forgotten", {{"reason", saved.error()}});
  for (const HostPort& at : *saved) add(at);
  if (saved->empty()) return;
  node_.log.event(LogLevel::kEvaluations, "peers_remembered",
                  {{"count", saved->size()},
                   {"first", saved->front().text()},
                   {"file", (node_.options.state / "peers").string()},
                   {"hint", "this node joins them; to start alone, use another --state"}});
}

bool Seeds::add(const HostPort& at) {
  const bool has_room = seeds_.size() < kMostSeeds || std::ranges::count(seeds_, at, &Seed::at) > 0;
  if (has_room) ask(at);
  return has_room;
}

void Seeds::ask(const HostPort& at) {
  if (seeds_.empty()) ask_again_later(kFirstPause);
  const auto known = std::ranges::find(seeds_, at, &Seed::at);
  const auto index = static_cast<std::size_t>(known - seeds_.begin());
  if (known == seeds_.end()) seeds_.push_back({at});
  if (std::exchange(seeds_[index].is_asked, true)) return;
  boost::asio::co_spawn(
      node_.context, http::look_up(at, kSeedLookupLimit),
      [this, index](const std::exception_ptr&, const http::FoundEndpoints& found) {
        take(seeds_[index], found);
      });
}

void Seeds::ask_again_later(milliseconds pause) {
  const bool had_peers = !node_.is_alone();
  node_.after(had_peers ? kPauseWithPeers : pause, [this, had_peers, pause] {
    for (const Seed& seed : seeds_) {
      if (node_.is_alone() || !seed.at.is_address()) ask(seed.at);
    }
    ask_again_later(had_peers ? kFirstPause : std::min(pause * 2, kLongestPause));
  });
}

void Seeds::take(Seed& seed, const http::FoundEndpoints& found) {
  seed.is_asked = false;
  problem_ = found ? "" : found.error();
  const auto is_own = [this](const auto& endpoint) {
    return to_endpoint(endpoint) == node_.members().self().profile.gossip;
  };
  const bool is_self = is_own_name(seed.at) || (found && std::ranges::all_of(*found, is_own));
  seed.led_to_self = is_self ? seed.led_to_self + 1 : 0;
  seed.may_lead_to_others = found && !is_self;
  if (!found) return;
  for (const auto& endpoint : *found) {
    if (!node_.core->swim().has_met(to_endpoint(endpoint))) ports_.join(to_endpoint(endpoint));
  }
}

bool Seeds::is_own_name(const HostPort& at) const {
  return at == HostPort{host_name(), ports_.address().port};
}

bool Seeds::lead_to_self_only() const {
  if (seeds_.empty()) return false;
  const auto is_this_node = [this](const Seed& seed) {
    return seed.led_to_self > 0 && (seed.at.is_address() || is_own_name(seed.at));
  };
  return seeds_.front().led_to_self >= kLooksForOthers ||
         (std::ranges::any_of(seeds_, is_this_node) &&
          std::ranges::none_of(seeds_, &Seed::may_lead_to_others));
}

// Dead members are saved, too: they may only be unreachable. Members that left are not.
void Seeds::save_members() {
  if (node_.options.state.empty() || node_.is_over) return;
  must_save_again_ = is_saving_;
  if (is_saving_) return;
  std::string lines;
  for (const membership::Member& member : node_.members().all()) {
    if (member.is_self || member.state == membership::MemberState::kLeft) continue;
    lines += membership::to_string(member.profile.gossip) + ' ' + member.profile.name + '\n';
  }
  if (lines.empty()) return;  // The last known members are better than none.
  is_saving_ = true;
  node_.in_background(
      [lines = std::move(lines), path = node_.options.state / "peers"] {
        return write_file(path, "# members to ask when this node starts again\n" + lines);
      },
      [this](const std::expected<void, std::string>& written) {
        is_saving_ = false;
        if (!written) node_.log.warning("peers_unsaved", {{"reason", written.error()}});
        if (must_save_again_) save_members();
      });
}

}  // namespace hogwild::daemon
