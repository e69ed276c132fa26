#include "daemon/node/context/seeds.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <boost/asio/co_spawn.hpp>
#include <utility>

#include "daemon/net/addresses.hpp"
#include "daemon/os/output_file.hpp"
#include "daemon/os/process.hpp"
#include "http/client/client.hpp"
#include "http/util/json.hpp"
#include "http/util/strings.hpp"

namespace hogwild::daemon {
namespace {

using std::chrono::milliseconds;

// A node that is alone retries with exponential backoff. Once it has peers, the membership protocol
// retries the known addresses itself, but a host name may still gain new addresses.
constexpr milliseconds kInitialRetryDelay{250};
constexpr milliseconds kMaxRetryDelay{2000};
constexpr milliseconds kRetryDelayWithPeers{10'000};
constexpr std::size_t kMaxSeeds = 64;
/// The number of lookups that must find only this node before it starts a cluster alone. They take
/// about 10 s, enough for pods that start together to appear in DNS.
constexpr int kMinSelfLookups = 8;
/// Exceeds the time after which the system resolver gives up on unresponsive name servers.
constexpr std::chrono::minutes kSeedLookupTimeout{5};

/// Reads the `HOST:PORT NAME` lines that save_members() wrote. A missing file has no members.
std::expected<std::vector<HostPort>, std::string> read_saved_members(
    const std::filesystem::path& state) {
  const auto path = state / "peers";
  std::error_code error;
  if (state.empty() || (!exists(path, error) && !error)) return {};

  const std::string prefix = fmt::format("--state {}: {}", state.string(), path.string());
  const auto content = read_file(path);
  if (!content) return std::unexpected(prefix + " cannot be read");

  std::vector<HostPort> members;
  std::string_view text = *content;
  for (std::size_t number = 1; !text.empty(); ++number) {
    std::string_view line = http::take_until(text, '\n');
    if (line.empty() || line.starts_with('#')) continue;
    const auto address = parse_host_port(http::take_until(line, ' '));
    if (!address) {
      return std::unexpected(fmt::format("{}, line {}: {}", prefix, number, address.error()));
    }
    members.push_back(*address);
  }
  return members;
}

/// Returns the gossip address of the node whose HTTP port is `server`, or nullopt if it is no such
/// port. Blocks for a few seconds. The response is not authenticated, but the join is.
std::optional<HostPort> fetch_gossip_address(const Endpoint& server) {
  const HostPort http_address = to_host_port(server);
  const auto fetch = [&](const char* target) {
    return http::fetch_json({.server = http_address, .target = target},
                            {.connect_timeout = milliseconds(1000),
                             .request_timeout = milliseconds(2000),
                             .max_response_bytes = 1U << 20U});
  };

  const auto status = fetch("/v1/status");
  auto gossip = http::parse_destination(
      http::to_display(http::get_member(http::get_member(status, "node"), "gossip")));
  if (!gossip || !gossip->is_address()) return std::nullopt;
  if (http_address.is_loopback()) return *gossip;

  // A loopback address in the response of another machine means that machine. A node that listens
  // on all interfaces may have guessed the wrong one, whereas the host of `server` is reachable.
  const auto config = fetch("/v1/config");
  const auto& settings = http::get_member(config, "settings");
  const auto bound = parse_host_port(http::to_display(http::get_member(settings, "gossip")));
  const bool may_be_guessed =
      bound && bound->is_any_address() && http::get_member(settings, "advertise").is_null();
  if (gossip->is_loopback() || may_be_guessed) gossip->host = http_address.host;
  return *gossip;
}

}  // namespace

void SeedJoiner::start() {
  transport_.set_broken_request_handler([this](const Endpoint& to) { ask_for_gossip_address(to); });
  for (const HostPort& address : context_.options.join) contact(address);

  // Also contact the members that an earlier process has saved in --state.
  const auto saved = read_saved_members(context_.options.state);
  if (!saved) {
    context_.log.warning("peers_load_failed", {{"reason", saved.error()}});
    return;
  }
  for (const HostPort& address : *saved) add(address);
  if (saved->empty()) return;
  context_.log.event(
      LogLevel::kEvaluations, "peers_loaded",
      {{"count", saved->size()},
       {"first", saved->front().text()},
       {"file", (context_.options.state / "peers").string()},
       {"hint",
        "this node will rejoin its saved peers; to start a new cluster, use a different --state"}});
}

bool SeedJoiner::add(const HostPort& address) {
  const bool can_add =
      seeds_.size() < kMaxSeeds || std::ranges::count(seeds_, address, &Seed::address) > 0;
  if (can_add) contact(address);
  return can_add;
}

void SeedJoiner::contact(const HostPort& address) {
  // The first seed starts the retries.
  if (seeds_.empty()) schedule_retry(kInitialRetryDelay);

  const auto known = std::ranges::find(seeds_, address, &Seed::address);
  const auto index = static_cast<std::size_t>(known - seeds_.begin());
  if (known == seeds_.end()) seeds_.push_back({address});

  if (seeds_[index].is_resolving) return;
  seeds_[index].is_resolving = true;
  boost::asio::co_spawn(context_.io, http::resolve(address, kSeedLookupTimeout),
                        [this, index](const std::exception_ptr&, const http::ResolveResult& found) {
                          on_resolved(seeds_[index], found);
                        });
}

// Contacts the seeds again and again. While the node is alone, `delay` doubles with each retry.
// Once the node has peers, only host names are retried, at a fixed interval.
void SeedJoiner::schedule_retry(milliseconds delay) {
  const bool had_peers = !context_.is_alone();
  context_.schedule(had_peers ? kRetryDelayWithPeers : delay, [this, had_peers, delay] {
    for (const Seed& seed : seeds_) {
      if (context_.is_alone() || !seed.address.is_address()) contact(seed.address);
    }
    schedule_retry(had_peers ? kInitialRetryDelay : std::min(delay * 2, kMaxRetryDelay));
  });
}

// Handles the result of a DNS lookup of `seed`, an address through which this node tries to join.
void SeedJoiner::on_resolved(Seed& seed, const http::ResolveResult& found) {
  seed.is_resolving = false;
  error_ = found ? "" : found.error();
  record_whether_seed_is_self(seed, found);
  if (!found) return;

  seed.endpoints.clear();
  for (const auto& endpoint : *found) seed.endpoints.push_back(to_endpoint(endpoint));

  // By default, nodes listen on 127.0.0.1 only. The name of their machine usually has another
  // address, such as Debian's 127.0.1.1.
  if (seed.address.host == host_name() && context_.options.gossip.host == "127.0.0.1") {
    seed.endpoints.push_back(
        to_endpoint(boost::asio::ip::address_v4::loopback(), seed.address.port));
  }

  if (!transport_.gossip_socket().is_v6() &&
      std::ranges::none_of(seed.endpoints, &Endpoint::is_v4)) {
    error_ =
        "it has only an IPv6 address, and this node listens on IPv4; give all nodes --gossip "
        "'[::]:7420'";
    return;
  }
  for (const Endpoint& endpoint : seed.endpoints) join_through(seed, endpoint);
}

// All nodes may be started with the same --join, so a seed may be this node itself. From the facts
// recorded here, is_first_node() decides whether this node may start the cluster alone.
void SeedJoiner::record_whether_seed_is_self(Seed& seed, const http::ResolveResult& found) const {
  const auto is_own_address = [this](const auto& endpoint) {
    return transport_.is_own_address(to_endpoint(endpoint));
  };
  const bool is_self =
      is_local_name(seed.address) || (found && std::ranges::all_of(*found, is_own_address));
  seed.self_resolutions = is_self ? seed.self_resolutions + 1 : 0;
  seed.may_resolve_to_others = found && !is_self;
}

// Sends a join request to `endpoint`, an address of `seed`, unless this node has already joined
// through it. If the join cannot work, stores the reason for error().
void SeedJoiner::join_through(const Seed& seed, const Endpoint& endpoint) {
  // Without any of these options, this node listens only on the loopback interface. Even if a seed
  // on another machine accepted this node, that seed could never connect back.
  const NodeOptions& options = context_.options;
  const bool listens_only_locally = options.wants_user_key() && !options.advertise;
  if (listens_only_locally && is_on_other_machine(to_address(endpoint))) {
    error_ =
        "it is on another machine, and this node has no shared key. Give all nodes the same "
        "--key-file (see hogwild keygen -h). On a trusted network, you can use --insecure instead";
    return;
  }

  if (context_.core->swim().is_joined_via(endpoint)) return;
  // Only a seed from --join may give this node its cluster name.
  transport_.join(endpoint, /*may_adopt_name=*/is_from_join(seed.address));
}

bool SeedJoiner::is_from_join(const HostPort& address) const {
  return address == referral_ || std::ranges::count(context_.options.join, address) > 0;
}

void SeedJoiner::ask_for_gossip_address(const Endpoint& server) {
  if (is_asking_ || !context_.is_alone() || context_.run().spec() != nullptr) return;
  const bool is_join_target = std::ranges::any_of(seeds_, [&](const Seed& seed) {
    return is_from_join(seed.address) && std::ranges::count(seed.endpoints, server) > 0;
  });
  if (!is_join_target) return;

  is_asking_ = true;
  context_.run_on(
      context_.background, [server] { return fetch_gossip_address(server); },
      [this](const std::optional<HostPort>& gossip) {
        is_asking_ = false;
        if (!gossip || gossip == referral_) return;
        referral_ = gossip;
        add(*gossip);
      });
}

bool SeedJoiner::is_local_name(const HostPort& address) const {
  return address == HostPort{host_name(), transport_.address().port};
}

bool SeedJoiner::is_first_node() const {
  if (seeds_.empty()) return false;
  if (seeds_.front().self_resolutions >= kMinSelfLookups) return true;

  // A seed that is this node's own address or host name counts after a single lookup.
  const auto is_this_node = [this](const Seed& seed) {
    return seed.self_resolutions > 0 && (seed.address.is_address() || is_local_name(seed.address));
  };
  return std::ranges::any_of(seeds_, is_this_node) &&
         std::ranges::none_of(seeds_, &Seed::may_resolve_to_others);
}

// Writes the members' addresses to --state, so that this node can rejoin after a restart. Dead
// members are saved too, because they may only be unreachable. Members that left are not.
void SeedJoiner::save_members() {
  if (context_.options.state.empty() || context_.is_closed) return;

  // Only one write runs at a time. A change during that write causes another write afterwards.
  should_save_again_ = is_saving_;
  if (is_saving_) return;

  std::string lines;
  for (const membership::Member& member : context_.members().all()) {
    if (member.is_self || member.state == membership::MemberState::kLeft) continue;
    lines += to_host_port(member.profile.gossip).text() + ' ' + member.profile.name + '\n';
  }
  if (lines.empty()) return;  // Keep the last known members rather than an empty list.

  is_saving_ = true;
  context_.run_on(
      context_.background,
      [lines = std::move(lines), path = context_.options.state / "peers"] {
        return write_file(path, "# members to contact when this node starts again\n" + lines);
      },
      [this](const std::expected<void, std::string>& written) {
        is_saving_ = false;
        context_.log.warn_if_failed("peers_save_failed", written);
        if (should_save_again_) save_members();
      });
}

}  // namespace hogwild::daemon
