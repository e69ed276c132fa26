#include "daemon/node/context/address_monitor.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "daemon/net/addresses.hpp"

namespace hogwild::daemon {
namespace {

// The limits in this file are heuristics. Each symptom is reported within about ten seconds.

constexpr std::chrono::milliseconds kAddressPollInterval{500};
constexpr int kPollsPerLossPeriod = 4;
/// The time in which a path must deliver a heartbeat. A member that has crashed is suspect by then.
constexpr std::chrono::seconds kPathTimeout{4};
constexpr int kMinFailedConnections = 3;

constexpr const char* kAddressHint =
    "use --advertise to give each node an address that all others can reach, and open its port "
    "for UDP and TCP";

}  // namespace

void AddressMonitor::start() {
  transport_.set_failed_request_handler([this](const Endpoint& to) {
    for (auto& [id, path] : paths_) path.needs_connection |= path.address == to;
  });
  context_.schedule(kAddressPollInterval, [this] { poll(); });
}

std::vector<http::PathFault> AddressMonitor::list_faults() const {
  std::vector<http::PathFault> faults;
  for (const auto& [id, path] : paths_) {
    if (path.fault) faults.push_back(*path.fault);
  }
  std::ranges::sort(faults, {}, &http::PathFault::member);
  return faults;
}

void AddressMonitor::poll() {
  if (context_.is_leaving) return;
  context_.schedule(kAddressPollInterval, [this] { poll(); });
  const Instant now = Clock::now();
  const membership::MemberTable& members = context_.members();
  std::erase_if(paths_, [&](const auto& entry) { return members.find(entry.first) == nullptr; });

  // Tell the other members if the datagrams that this node has lost may be its own fault.
  const std::uint64_t drops = transport_.data_socket().counters().receive_drops_total;
  if (std::exchange(receive_drops_, drops) != drops) busy_until_ = now + kPathTimeout;
  context_.run().set_overloaded(now < busy_until_);
  if (++polls_ % kPollsPerLossPeriod == 0) measure_losses();
  if (context_.run().is_training()) doubt_oldest_port(now);

  for (const membership::Member& member : members.all()) {
    if (member.is_self) continue;
    Path& path = update_path(member, now);
    if (member.is_live()) try_connection(member.short_id(), path);

    const auto before = std::exchange(path.fault, find_fault(member, path, now));
    if (path.fault && (!before || before->symptom != path.fault->symptom)) {
      context_.log.warning("address_unreachable",
                           {{"reason", path.fault->reason}, {"hint", path.fault->hint}});
    }
  }

  if (const auto& rival = context_.core->address_rival(); rival && !has_reported_rival_) {
    has_reported_rival_ = true;
    const std::string reason =
        fmt::format("this node and a node on {} both advertise the address {}",
                    to_host_port(*rival).host, format_own_address());
    context_.log.warning("address_unreachable", {{"reason", reason}, {"hint", kAddressHint}});
  }
}

// ── Evidence ──

// Returns the path to the current address of `member`.
AddressMonitor::Path& AddressMonitor::update_path(const membership::Member& member, Instant now) {
  Path& path = paths_[member.short_id()];
  const Endpoint& address = member.profile.gossip;
  if (path.address != address) {
    const bool is_remote = address.address != transport_.address().address;
    path = {.address = address, .started_at = now, .needs_connection = is_remote};
  }
  return path;
}

// Returns the state of the direct UDP route to the member `id`.
RouteHealth AddressMonitor::find_udp_route(std::uint64_t id) const {
  const Reachability::Path* path = context_.core->reachability().find_path(id);
  return path == nullptr ? RouteHealth() : path->direct;
}

// Tests the TCP port of the member `id`, if that is in doubt. Each attempt needs new proof that UDP
// passes, so a crash or an outage fails at most one.
void AddressMonitor::try_connection(std::uint64_t id, Path& path) {
  if (!path.needs_connection || path.is_connecting) return;
  if (find_udp_route(id).confirmed_at() <= path.tested_at) return;
  const bool is_reported = path.failed_connections >= kMinFailedConnections;
  if (is_reported && Clock::now() - path.tested_at < kPathTimeout) return;

  path.is_connecting = true;
  transport_.test_port(path.address, [this, id, address = path.address](bool is_open) {
    const auto found = paths_.find(id);
    if (found == paths_.end() || found->second.address != address) return;

    Path& tested = found->second;
    tested.is_connecting = false;
    tested.needs_connection = !is_open;
    tested.tested_at = Clock::now();

    // On a link that loses most packets, connections fail even if the port is open.
    const bool may_be_lost = tested.outbound.last_loss() + tested.inbound.last_loss() > 0.5;
    tested.failed_connections = is_open ? 0 : tested.failed_connections + (may_be_lost ? 0 : 1);
  });
}

// SGD may go for hours without a TCP request, so the ports of other machines are tested in turn.
void AddressMonitor::doubt_oldest_port(Instant now) {
  Path* oldest = nullptr;
  for (auto& [id, path] : paths_) {
    if (path.needs_connection || path.address.address == transport_.address().address) continue;
    if (oldest == nullptr || path.tested_at < oldest->tested_at) oldest = &path;
  }
  if (oldest != nullptr && now - oldest->tested_at > kPathTimeout) oldest->needs_connection = true;
}

// Ends a period in which the losses of all links are compared.
void AddressMonitor::measure_losses() {
  std::vector<LinkLoss*> outbound;
  std::vector<LinkLoss*> inbound;
  for (const auto& [id, traffic] : context_.core->peer_traffic()) {
    const auto found = paths_.find(id);
    const auto peer = context_.run().peer_status(sgd::PeerId(id), Clock::now());
    if (found == paths_.end()) continue;

    // No link leads to a member on this machine, and a dead member is not listened to.
    Path& path = found->second;
    if (!peer || path.address.address == transport_.address().address) {
      path.outbound = path.inbound = {};
      continue;
    }

    path.outbound.end_period(traffic.delivery.total(), peer->is_overloaded);
    path.inbound.end_period(traffic.receipt, /*was_busy=*/Clock::now() < busy_until_);
    outbound.push_back(&path.outbound);
    inbound.push_back(&path.inbound);
  }

  LinkLoss::compare(outbound);
  LinkLoss::compare(inbound);
}

// ── Verdicts ──

// Returns the gravest fault of the `path` to `member`, if it has any.
std::optional<http::PathFault> AddressMonitor::find_fault(const membership::Member& member,
                                                          const Path& path, Instant now) const {
  // An unreachable member may be declared dead, but it keeps joining again.
  const bool may_return =
      member.is_lost && now - member.last_contact < membership::kMaxReconnectInterval;
  if (!member.is_live() && !may_return) return std::nullopt;

  if (auto fault = find_udp_fault(member, path, now)) return fault;
  if (!member.is_live()) return std::nullopt;

  const std::string& name = member.profile.name;
  if (path.failed_connections >= kMinFailedConnections) {
    return http::PathFault{
        name, "tcp_closed",
        fmt::format(
            "{} is not accepting TCP connections at {}, so other nodes must read and process its "
            "part of the data",
            name, to_host_port(path.address).text()),
        fmt::format("open TCP port {} in the firewall of {}", path.address.port, name)};
  }

  const std::optional<double> loss =
      std::max(path.outbound.excessive_loss(), path.inbound.excessive_loss());
  if (!loss) return std::nullopt;
  return http::PathFault{
      name, "lossy_link",
      fmt::format("the link to {} loses {:.0f}% of its datagrams, far more than the other links. "
                  "This can slow down all nodes",
                  name, 100 * *loss),
      fmt::format("improve the network connection to {}, or stop that node", name)};
}

// Returns the fault of the direct UDP route to `member`, or nullopt if there is no evidence of one.
std::optional<http::PathFault> AddressMonitor::find_udp_fault(const membership::Member& member,
                                                              const Path& path, Instant now) const {
  const std::string& name = member.profile.name;
  const std::string address = to_host_port(path.address).text();
  const auto make_fault = [&](std::string reason, std::string hint) {
    return http::PathFault{name, "udp_blocked", std::move(reason), std::move(hint)};
  };

  const RouteHealth route = find_udp_route(member.short_id());
  const auto& peers = context_.core->peer_traffic();
  const auto peer = peers.find(member.short_id());
  const bool was_heard = peer != peers.end() && peer->second.datagrams_received_total > 0;
  const bool was_reached = route.confirmed_at() != Instant() || member.last_ack != Instant();

  // If the route has worked before, both addresses are correct.
  if (was_heard && was_reached) {
    if (!route.is_blocked()) return std::nullopt;
    return make_fault(
        fmt::format("this node can no longer exchange UDP datagrams with {} at {}", name, address),
        "check the firewalls and the network interfaces of both machines");
  }

  // New members exchange heartbeats immediately, unless they have crashed.
  const auto timeout = std::max(kPathTimeout, context_.options.join_warning_delay);
  const bool is_running = member.state == membership::MemberState::kAlive ||
                          member.last_contact > path.started_at + timeout / 2;
  if (now - path.started_at < timeout || !is_running) return std::nullopt;

  if (was_heard) {
    return make_fault(
        fmt::format("this node cannot reach {} over UDP at its address {}", name, address),
        kAddressHint);
  }
  if (was_reached) {
    return make_fault(fmt::format("{} cannot reach this node over UDP at its address {}", name,
                                  format_own_address()),
                      kAddressHint);
  }
  return make_fault(fmt::format("this node at {} and {} at {} cannot reach each other over UDP",
                                format_own_address(), name, address),
                    kAddressHint);
}

std::string AddressMonitor::format_own_address() const {
  return to_host_port(transport_.address()).text();
}

}  // namespace hogwild::daemon
