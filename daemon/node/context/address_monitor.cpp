#include "daemon/node/context/address_monitor.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "daemon/net/addresses.hpp"

namespace hogwild::daemon {
namespace {

constexpr std::chrono::milliseconds kAddressPollInterval{500};
/// The time in which a path to a new member must work. It covers several heartbeats, and a member
/// that has crashed is suspect by then.
constexpr std::chrono::seconds kFirstHeartbeatTimeout{4};

}  // namespace

void AddressMonitor::start() {
  context_.schedule(kAddressPollInterval, [this] { poll(); });
}

void AddressMonitor::poll() {
  if (context_.is_leaving) return;
  context_.schedule(kAddressPollInterval, [this] { poll(); });

  const membership::MemberTable& members = context_.members();
  std::erase_if(checks_, [&](const auto& entry) { return members.find(entry.first) == nullptr; });
  for (const membership::Member& member : members.all()) {
    if (!member.is_self) check_member(member, Clock::now());
  }

  if (const auto& rival = context_.core->address_rival(); rival && !has_reported_rival_) {
    has_reported_rival_ = true;
    warn(fmt::format("this node and a node on {} both advertise the address {}",
                     to_host_port(*rival).host, format_own_address()));
  }
}

void AddressMonitor::check_member(const membership::Member& member, Instant now) {
  Check& check = checks_.try_emplace(member.short_id(), Check{now}).first->second;
  if (check.is_done || member.state == membership::MemberState::kLeft) return;

  const auto fault = describe_fault(member);
  if (!fault) {
    check.is_done = true;
    return;
  }

  // A member that has crashed is silent too. An unreachable member differs in that it keeps
  // joining again, and refutes its accusations.
  const auto timeout = std::max(kFirstHeartbeatTimeout, context_.options.join_warning_delay);
  const bool is_running = member.state == membership::MemberState::kAlive ||
                          member.last_contact > check.started_at + timeout / 2;
  if (now - check.started_at < timeout || !is_running) return;

  check.is_done = true;
  warn(*fault);
}

// Says which direction of the path to `member` has not worked so far, or returns nullopt if both
// have.
std::optional<std::string> AddressMonitor::describe_fault(const membership::Member& member) const {
  const auto& peers = context_.core->peer_traffic();
  const auto found = peers.find(member.short_id());
  const PeerTraffic traffic = found == peers.end() ? PeerTraffic() : found->second;
  const bool is_heard = traffic.datagrams_received_total > 0;
  const bool is_reached = traffic.is_reached || member.rtt.smoothed().has_value();
  if (is_heard && is_reached) return std::nullopt;

  const std::string& name = member.profile.name;
  const std::string address = to_host_port(member.profile.gossip).text();
  if (is_heard) return fmt::format("this node cannot reach {} at its address {}", name, address);
  if (is_reached) {
    return fmt::format("{} cannot reach this node at its address {}", name, format_own_address());
  }
  return fmt::format("this node at {} and {} at {} cannot reach each other", format_own_address(),
                     name, address);
}

void AddressMonitor::warn(const std::string& reason) const {
  context_.log.warning(
      "address_unreachable",
      {{"reason", reason},
       {"hint",
        "use --advertise to give each node an address that all others can reach, and open its "
        "port for UDP and TCP"}});
}

std::string AddressMonitor::format_own_address() const {
  return to_host_port(context_.members().self().profile.gossip).text();
}

}  // namespace hogwild::daemon
