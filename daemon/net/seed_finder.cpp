#include "daemon/net/seed_finder.hpp"

#include <algorithm>
#include <boost/asio/co_spawn.hpp>
#include <utility>

#include "daemon/net/socket_address.hpp"

namespace hogwild::daemon {
namespace {

using std::chrono::milliseconds;

// While alone a node asks again, less and less often. With peers, membership itself keeps asking
// the addresses that were found; but a name may have new ones.
constexpr milliseconds kFirstPause{250};
constexpr milliseconds kLongestPause{2000};
constexpr milliseconds kPauseWithPeers{10'000};
constexpr std::size_t kMostSeeds = 64;
/// Ten seconds or so: names of pods that start together come one by one.
constexpr int kLooksForOthers = 8;
/// Longer than the system asks name servers that do not answer.
constexpr std::chrono::minutes kSeedLookupLimit{5};

}  // namespace

SeedFinder::SeedFinder(boost::asio::io_context& context, std::vector<http::HostPort> seeds,
                       Node node)
    : timer_(context), node_(std::move(node)), pause_(kFirstPause) {
  for (http::HostPort& seed : seeds) seeds_.push_back({.at = std::move(seed)});
}

void SeedFinder::start() {
  for (std::size_t i = 0; i < seeds_.size(); ++i) resolve(i);
  if (!seeds_.empty()) wait();
}

bool SeedFinder::add(http::HostPort seed) {
  const auto known = std::ranges::find(seeds_, seed, &Seed::at);
  const auto index = static_cast<std::size_t>(known - seeds_.begin());
  if (known == seeds_.end()) {
    if (seeds_.size() >= kMostSeeds) return false;
    seeds_.push_back({.at = std::move(seed)});
    if (seeds_.size() == 1) wait();
  }
  resolve(index);
  return true;
}

bool SeedFinder::leads_to_self_only() const {
  if (seeds_.empty()) return false;
  const auto is_this_node = [this](const Seed& seed) {
    return seed.led_to_self > 0 && (seed.at.is_address() || node_.is_own_name(seed.at));
  };
  return seeds_.front().led_to_self >= kLooksForOthers ||
         (std::ranges::any_of(seeds_, is_this_node) &&
          std::ranges::none_of(seeds_, &Seed::may_lead_to_others));
}

void SeedFinder::close() { timer_.cancel(); }

void SeedFinder::resolve(std::size_t index) {
  if (std::exchange(seeds_[index].is_asked, true)) return;
  const http::HostPort& at = seeds_[index].at;
  boost::asio::co_spawn(timer_.get_executor(), http::look_up(at, kSeedLookupLimit),
                        [this, index](const std::exception_ptr&,
                                      const http::FoundEndpoints& found) { take(index, found); });
}

void SeedFinder::take(std::size_t index, const http::FoundEndpoints& found) {
  Seed& seed = seeds_[index];
  seed.is_asked = false;
  problem_ = found ? "" : found.error();
  const auto is_own = [this](const auto& endpoint) { return node_.is_self(to_endpoint(endpoint)); };
  const bool is_self = node_.is_own_name(seed.at) || (found && std::ranges::all_of(*found, is_own));
  seed.led_to_self = is_self ? seed.led_to_self + 1 : 0;
  seed.may_lead_to_others = found && !is_self;
  if (!found) return;
  for (const auto& endpoint : *found) {
    const auto there = to_endpoint(endpoint);
    if (!node_.is_met(there)) node_.join(there);
  }
}

void SeedFinder::wait() {
  const bool has_peers = !node_.is_alone();
  timer_.expires_after(has_peers ? kPauseWithPeers : pause_);
  pause_ = has_peers ? kFirstPause : std::min(pause_ * 2, kLongestPause);
  timer_.async_wait([this](const boost::system::error_code& error) {
    if (error) return;
    const bool is_alone = node_.is_alone();
    for (std::size_t i = 0; i < seeds_.size(); ++i) {
      if (is_alone || !seeds_[i].at.is_address()) resolve(i);
    }
    wait();
  });
}

}  // namespace hogwild::daemon
