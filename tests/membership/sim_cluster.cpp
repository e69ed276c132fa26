#include "tests/membership/sim_cluster.hpp"

#include <algorithm>
#include <array>
#include <set>
#include <sstream>

#include "tests/membership/test_members.hpp"

namespace hogwild::membership::sim {

namespace {

std::uint64_t mix(std::uint64_t trace, std::uint64_t value) {
  return (trace ^ value) * 0x9e3779b97f4a7c15U + (trace >> 29U);
}

double seconds(Instant time) { return std::chrono::duration<double>(time - kTestStart).count(); }

// With the daemon's 48 bytes of encryption overhead, a packet fits into the minimum IPv6 MTU.
static_assert(kMaxPayloadBytes + 48 <= 1232);
/// Maximum time for which a reachable process may be marked dead. Nodes reconnect to four dead
/// members every 7.5 to 12.5 s, and some attempts fail under packet loss.
constexpr Duration kMaxFalseDeathDuration = std::chrono::seconds(60);
constexpr double kMaxReachableLoss = 0.25;
constexpr std::size_t kSocketBufferPackets = 1000;

Endpoint make_endpoint(std::uint16_t address) {
  return Endpoint::v4({10, 0, static_cast<std::uint8_t>(address >> 8U),
                       static_cast<std::uint8_t>((address & 0xffU) + 1)},
                      7420);
}

}  // namespace

SimCluster::SimCluster(SimOptions options)
    : options_(options), random_(options.seed), now_(kTestStart), next_false_death_check_(now_) {}

SimCluster::NodeIndex SimCluster::start(const std::string& name, std::uint16_t address) {
  Node node;
  node.name = name;
  node.endpoint = make_endpoint(address);

  Profile self;
  // Use separate statements, because the evaluation order of function arguments is unspecified.
  const std::uint64_t low = random_();
  self.id = NodeId::from_words(random_(), low);
  self.name = name;
  self.gossip = node.endpoint;
  self.start_time_unix_ms =
      static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(
                                     now_.time_since_epoch() + wall_clock_error_)
                                     .count());

  node.id = self.id.short_id();
  node.swim = std::make_unique<Swim>(options_.config, self, random_(), now_);
  nodes_.push_back(std::move(node));
  arm_timer(nodes_.size() - 1);
  return nodes_.size() - 1;
}

void SimCluster::start_many(std::size_t count) {
  for (std::size_t i = 0; i < count; ++i) {
    const auto address = static_cast<std::uint16_t>(nodes_.size());
    const NodeIndex node = start(std::string("n").append(std::to_string(address)), address);
    if (node > 0) join(node, 0);
  }
}

void SimCluster::kill(NodeIndex node) {
  nodes_[node].state = ProcessState::kGone;
  nodes_[node].waiting.clear();
}

void SimCluster::stall(NodeIndex node) {
  if (nodes_[node].state == ProcessState::kRunning) nodes_[node].state = ProcessState::kStalled;
}

void SimCluster::suspend(NodeIndex node) {
  if (nodes_[node].state != ProcessState::kRunning) return;
  nodes_[node].state = ProcessState::kSuspended;
  nodes_[node].asleep_since = now_;
}

void SimCluster::resume(NodeIndex node) {
  Node& woken = nodes_[node];
  if (woken.state != ProcessState::kStalled && woken.state != ProcessState::kSuspended) return;

  if (woken.state == ProcessState::kSuspended) woken.slept += now_ - woken.asleep_since;
  const bool detects = woken.state == ProcessState::kSuspended && detects_suspend_;
  woken.state = ProcessState::kRunning;
  woken.timer = kNever;

  // Overdue timers fire before the waiting inputs are read, which is the worst case for false
  // suspicions.
  if (detects) call(node, &Swim::on_host_resumed);
  if (woken.swim->next_deadline() <= local_time(node)) call(node, &Swim::on_tick);
  while (!woken.waiting.empty()) {
    const auto action = std::move(woken.waiting.front());
    woken.waiting.pop_front();
    action();
  }
  arm_timer(node);
}

void SimCluster::split(NodeIndex first_of_other_side) {
  for (NodeIndex a = 0; a < first_of_other_side; ++a) {
    for (NodeIndex b = first_of_other_side; b < nodes_.size(); ++b) {
      cut(a, b);
      cut(b, a);
    }
  }
}

void SimCluster::flap(NodeIndex a, NodeIndex b, Duration period) {
  const bool is_cut_now = is_cut(a, b);
  if (is_cut_now) {
    cuts_.erase({a, b});
    cuts_.erase({b, a});
  } else {
    cut(a, b);
    cut(b, a);
  }

  schedule(now_ + period, [this, a, b, period, heals = heals_] {
    if (heals == heals_) flap(a, b, period);
  });
}

void SimCluster::run_for(Duration time) {
  run_until([] { return false; }, time);
}

bool SimCluster::run_until(FunctionRef<bool()> condition, Duration timeout) {
  const Instant end = now_ + timeout;
  while (violation_.empty()) {
    if (condition()) return true;
    if (event_queue_.empty() || event_queue_.begin()->first > end) break;

    const auto next = event_queue_.extract(event_queue_.begin());
    now_ = next.key();
    next.mapped()();
    if (next_false_death_check_ <= now_) check_false_deaths();
  }
  if (violation_.empty()) now_ = end;
  return false;
}

void SimCluster::step(NodeIndex node, const std::function<void(Swim&)>& step) {
  Node& stepped = nodes_[node];
  if (stepped.state == ProcessState::kGone) return;
  if (stepped.state != ProcessState::kRunning) {
    stepped.waiting.push_back([this, node, step] { this->step(node, step); });
    return;
  }

  step(*stepped.swim);
  Outbox out = std::exchange(stepped.swim->outbox(), {});
  process_outbox(node, out);
  check(node);
  arm_timer(node);
}

void SimCluster::process_outbox(NodeIndex node, Outbox& out) {
  for (const MemberEvent& event : out.events) record_event(node, event);
  if (const auto message = find_broken_invariant(*nodes_[node].swim, out); !message.empty()) {
    fail(node, message);
  }
  for (const Datagram& datagram : out.datagrams) send(node, datagram);
  for (const TcpRequest& request : out.tcp_requests) send_tcp_request(node, request);
}

void SimCluster::send(NodeIndex from, const Datagram& datagram) {
  const int copies = draw(options_.network.duplicate) ? 2 : 1;
  for (int i = 0; i < copies; ++i) {
    if (draw(options_.network.loss)) continue;

    const Duration delay = draw_delay();
    schedule(now_ + delay, [this, from, datagram] {
      const auto to = process_at(datagram.to);
      if (to) {
        // In the daemon, the envelope makes any other process refuse the datagram.
        const bool is_addressed_to_it = datagram.to_id == nodes_[*to].id;
        if (is_addressed_to_it && !is_cut(from, *to)) deliver(from, *to, datagram.bytes);
      } else if (options_.has_icmp) {
        call(from, &Swim::on_port_unreachable, datagram.to);
      }
    });
  }
}

void SimCluster::deliver(NodeIndex from, NodeIndex to, const std::vector<std::byte>& bytes) {
  const bool is_lost =  // The host is suspended, or its socket buffer is full.
      nodes_[to].state == ProcessState::kSuspended ||
      nodes_[to].waiting.size() >= kSocketBufferPackets;
  if (is_lost) return;

  const Endpoint source = nodes_[from].endpoint;
  const std::uint64_t sender = nodes_[from].id;
  step(to, [this, to, source, sender, bytes](Swim& swim) {
    const auto packet = decode_packet(bytes);
    if (packet) record_updates(to, sender, packet->updates);
    if (!packet) fail(to, "received an undecodable packet");
    swim.on_packet(source, sender, bytes, local_time(to));
    trace_ = mix(trace_, bytes.size() + to * 4096);
  });
}

void SimCluster::send_tcp_request(NodeIndex from, const TcpRequest& request) {
  pending_tcp_.insert({from, request.token});
  schedule(now_ + request.timeout, [this, from, request] {
    finish_tcp_request(from, request.token, std::unexpected(TcpFailure::kTimeout));
  });

  schedule(now_ + draw_tcp_delay(), [this, from, request] {
    const auto to = process_at(request.to);
    if (!to && options_.hosts_survive) {
      schedule(now_ + draw_delay(), [this, from, request] {
        finish_tcp_request(from, request.token, std::unexpected(TcpFailure::kRefused));
      });
    }
    if (to && !is_cut(from, *to) && !is_cut(*to, from)) serve_tcp_request(from, *to, request);
  });
}

void SimCluster::serve_tcp_request(NodeIndex from, NodeIndex to, const TcpRequest& request) {
  const Endpoint source{.address = nodes_[from].endpoint.address, .port = 50000};
  const std::uint64_t sender = nodes_[from].id;
  step(to, [this, from, to, source, sender, request](Swim& swim) {
    const auto message = decode_tcp_message(request.bytes);
    std::vector<std::byte> response;
    if (request.to_id == 0 || request.to_id == nodes_[to].id) {
      if (message) record_updates(to, sender, message->updates);
      response = swim.on_tcp_request(source, sender, request.bytes, local_time(to));
    }

    if (is_cut(to, from) || is_cut(from, to)) return;
    schedule(now_ + draw_tcp_delay(), [this, from, request, response] {
      if (!response.empty()) {
        finish_tcp_request(from, request.token, response);
        return;
      }
      finish_tcp_request(from, request.token, std::unexpected(TcpFailure::kClosed));
    });
  });
}

void SimCluster::finish_tcp_request(NodeIndex client, TcpToken token,
                                    std::expected<std::vector<std::byte>, TcpFailure> response) {
  if (pending_tcp_.erase({client, token}) == 0) return;
  call(client, &Swim::on_tcp_response, token, response);
}

/// Schedules on_tick() for the node's next deadline. A new generation cancels the earlier timer.
void SimCluster::arm_timer(NodeIndex index) {
  Node& node = nodes_[index];
  const Instant deadline = node.swim->next_deadline();
  if (node.state != ProcessState::kRunning || deadline == node.timer) return;
  node.timer = deadline;
  const std::uint64_t generation = ++node.timer_generation;
  if (deadline == kNever) return;

  schedule(std::max(deadline + node.slept, now_), [this, index, generation] {
    if (nodes_[index].timer_generation != generation ||
        nodes_[index].state != ProcessState::kRunning) {
      return;
    }

    nodes_[index].timer = kNever;
    call(index, &Swim::on_tick);
    if (nodes_[index].swim->next_deadline() <= local_time(index)) {
      fail(index, "a deadline is still due after on_tick()");
    }
  });
}

void SimCluster::record_event(NodeIndex node, const MemberEvent& event) {
  trace_ = mix(trace_, static_cast<std::uint64_t>(event.type) + event.member.short_id());
  nodes_[node].events.emplace_back(now_, event);

  // An accusation is false if its subject has neither exited nor left.
  const auto subject = process_with_id(event.member.short_id());
  if (!subject || nodes_[*subject].state == ProcessState::kGone ||
      nodes_[*subject].swim->members().self().state == MemberState::kLeft) {
    return;
  }
  if (event.type == MemberEventType::kFailed) ++false_deaths_;
  if (event.type == MemberEventType::kSuspected) ++false_suspicions_;
}

/// Records the received updates that `node` has to apply, so that check() can verify that it did.
void SimCluster::record_updates(NodeIndex node, std::uint64_t sender,
                                const std::vector<MemberUpdate>& updates) {
  // A node that has left applies no updates.
  const bool has_left = nodes_[node].swim->members().self().state == MemberState::kLeft;
  if (has_left || sender == nodes_[node].id) return;

  // Accusations count only under the rule of View::can_accuse().
  const Member* source = nodes_[node].swim->members().find(sender);
  const Instant trusted = local_time(node) - View::kMinAccuserAge;
  const bool can_accuse =
      nodes_[node].swim->members().self().since > trusted ||
      (source != nullptr && source->state == MemberState::kAlive && source->since <= trusted);

  for (const MemberUpdate& update : updates) {
    if (nodes_[node].swim->members().find(update.subject) == nullptr) continue;
    const bool is_accusation =
        update.state == MemberState::kSuspect || update.state == MemberState::kDead;
    if (is_accusation && !can_accuse) continue;
    if (update.subject == nodes_[node].id) continue;

    std::uint64_t& seen = nodes_[node].seen[update.subject];
    seen = std::max(seen, precedence(update.state, update.incarnation));
  }
}

/// Checks the invariants of a node's view after each step.
void SimCluster::check(NodeIndex index) {
  Node& node = nodes_[index];
  const MemberTable& table = node.swim->members();
  for (const Member& member : table.all()) {
    const std::uint64_t id = member.short_id();
    const std::uint64_t current = precedence(member.state, member.incarnation);
    std::uint64_t& before = node.last_precedence[id];
    const std::string about = " about " + member.profile.name;

    // A member's state never moves backwards, and is as new as any update that was received.
    if (current < before) fail(index, "precedence decreased" + about);
    before = current;
    const auto seen = node.seen.find(id);
    if (seen != node.seen.end() && current < seen->second) {
      fail(index, "a newer update was not applied" + about + ": " + std::to_string(current) +
                      " < " + std::to_string(seen->second));
    }

    if (member.is_self != (id == node.id)) fail(index, "is_self is set on the wrong member");
    const auto owner = process_with_id(id);
    if (owner && member.incarnation > nodes_[*owner].swim->members().self().incarnation) {
      fail(index, "an incarnation that its owner never had" + about);
    }
  }

  const View& view = node.swim->view();
  const bool is_bounded = view.rumors().size() <= table.size() + view.tombstones().size() + 1 &&
                          node.swim->pending_request_count() <= 4 * table.size() + 64 &&
                          view.tombstones().size() <= TombstoneSet::kMaxTombstones;
  if (!is_bounded) fail(index, "a queue exceeds its bound");
}

bool SimCluster::can_reach(NodeIndex a, NodeIndex b) const {
  const auto is_available = [&](NodeIndex node) {
    return nodes_[node].state == ProcessState::kRunning &&
           nodes_[node].swim->members().self().state != MemberState::kLeft;
  };
  return options_.network.loss <= kMaxReachableLoss && is_available(a) && is_available(b) &&
         !is_cut(a, b) && !is_cut(b, a);
}

/// Fails if a node has considered a reachable process dead for over kMaxFalseDeathDuration.
void SimCluster::check_false_deaths() {
  next_false_death_check_ = now_ + std::chrono::seconds(1);
  for (NodeIndex observer = 0; observer < nodes_.size(); ++observer) {
    for (NodeIndex subject = 0; subject < nodes_.size(); ++subject) {
      std::map<NodeIndex, Instant>& marked_dead_since = nodes_[observer].marked_dead_since;
      if (!can_reach(observer, subject) ||
          observed_state(observer, subject) != MemberState::kDead) {
        marked_dead_since.erase(subject);
        continue;
      }

      const Instant since = marked_dead_since.try_emplace(subject, now_).first->second;
      if (now_ - since > kMaxFalseDeathDuration) {
        fail(observer, "sees a reachable process as dead for too long: " + nodes_[subject].name);
      }
    }
  }
}

void SimCluster::fail(NodeIndex node, const std::string& message) {
  if (violation_.empty()) violation_ = nodes_[node].name + ": " + message + "\n" + describe();
}

std::optional<MemberState> SimCluster::observed_state(NodeIndex observer, NodeIndex subject) const {
  const Member* member = nodes_[observer].swim->members().find(nodes_[subject].id);
  return member == nullptr ? std::nullopt : std::optional(member->state);
}

bool SimCluster::is_converged() const {
  std::optional<std::uint64_t> digest;
  const auto running =
      static_cast<std::size_t>(std::ranges::count(nodes_, ProcessState::kRunning, &Node::state));
  for (const Node& node : nodes_) {
    if (node.state != ProcessState::kRunning) continue;
    const MemberTable& table = node.swim->members();
    if (table.counts().alive != running || table.counts().suspect != 0) return false;
    if (digest.value_or(table.view_digest()) != table.view_digest()) return false;
    digest = table.view_digest();
  }
  return true;
}

bool SimCluster::all_observe(NodeIndex subject, MemberState state) const {
  for (NodeIndex i = 0; i < nodes_.size(); ++i) {
    if (i != subject && nodes_[i].state == ProcessState::kRunning &&
        observed_state(i, subject) != state) {
      return false;
    }
  }
  return true;
}

std::size_t SimCluster::count_events(NodeIndex observer, MemberEventType type,
                                     std::optional<NodeIndex> subject) const {
  return static_cast<std::size_t>(
      std::ranges::count_if(nodes_[observer].events, [&](const auto& entry) {
        const MemberEvent& event = entry.second;
        return event.type == type && (!subject || event.member.short_id() == nodes_[*subject].id);
      }));
}

std::optional<SimCluster::NodeIndex> SimCluster::process_at(const Endpoint& endpoint) const {
  for (NodeIndex i = nodes_.size(); i > 0; --i) {
    if (nodes_[i - 1].endpoint == endpoint && nodes_[i - 1].state != ProcessState::kGone) {
      return i - 1;
    }
  }
  return std::nullopt;
}

std::optional<SimCluster::NodeIndex> SimCluster::process_with_id(std::uint64_t id) const {
  const auto found = std::ranges::find(nodes_, id, &Node::id);
  if (found == nodes_.end()) return std::nullopt;
  return static_cast<NodeIndex>(found - nodes_.begin());
}

bool SimCluster::draw(double probability) {
  return probability > 0 && std::uniform_real_distribution<>(0, 1)(random_) < probability;
}

Duration SimCluster::draw_delay() {
  const Network& network = options_.network;
  std::uniform_int_distribution<Duration::rep> delay(network.min_delay.count(),
                                                     network.max_delay.count());
  return Duration(delay(random_));
}

/// Returns a random delay for a TCP message: three one-way trips for the handshake and the data,
/// plus 1 s for a lost SYN and 200 ms for a lost data segment.
Duration SimCluster::draw_tcp_delay() {
  Duration delay = 3 * draw_delay();
  if (draw(2 * options_.network.loss)) delay += std::chrono::seconds(1);
  if (draw(options_.network.loss)) delay += std::chrono::milliseconds(200);
  return delay;
}

std::string SimCluster::describe() const {
  std::ostringstream text;
  text << "seed " << options_.seed << " at " << seconds(now_) << " s\n";
  for (const Node& node : nodes_) {
    constexpr std::array kStateSuffixes{"", " (stalled)", " (suspended)", " (gone)"};
    text << "  " << node.name << " at "
         << "host " << int{node.endpoint.address.back()}
         << kStateSuffixes[static_cast<std::size_t>(node.state)] << " sees";
    for (const Member& member : node.swim->members().all()) {
      text << ' ' << member.profile.name << '=' << to_string(member.state) << '/'
           << member.incarnation;
    }
    text << "; health " << node.swim->view().health().score() << '\n';

    for (const auto& [at, event] : node.events) {
      text << "    " << seconds(at) << ' ' << to_string(event.type) << ' '
           << event.member.profile.name << ": " << event.evidence << '\n';
    }
  }
  return text.str();
}

}  // namespace hogwild::membership::sim
