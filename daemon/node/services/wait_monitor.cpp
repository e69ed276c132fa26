#include "daemon/node/services/wait_monitor.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "daemon/log/load_display.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/messages.hpp"
#include "daemon/os/version.hpp"

namespace hogwild::daemon {
namespace {

using std::chrono::seconds;

/// Waits that are shorter than this interval are not logged.
constexpr seconds kPollInterval{1};
constexpr seconds kWaitLogInterval{30};
constexpr std::string_view kNodeWithData = "a node with training data, see --train";

}  // namespace

std::string describe_refusal(RefusalReason reason, std::uint8_t version) {
  switch (reason) {
    case RefusalReason::kOtherVersion:
      return fmt::format("it speaks version {} of the protocol, this node version {}", version,
                         protocol_version());
    case RefusalReason::kOtherCluster:
      return "it belongs to another cluster, so set --cluster to the name that hogwild status "
             "shows there";
    case RefusalReason::kNotEncrypted:
      return "its cluster has a key and this node has none, see --key-file";
    case RefusalReason::kEncrypted:
      return "its cluster has no key and this node has one, see --key-file";
    case RefusalReason::kUnknownKey:
      return "it does not have the key that this node encrypts with, see --key-file";
    default:
      return fmt::format("it refuses messages from this node: {}", to_string(reason));
  }
}

void WaitMonitor::start() {
  started_at_ = last_poll_at_ = NodeContext::Clock::now();
  context_.schedule(kPollInterval, [this] { poll(); });
}

std::string WaitMonitor::describe_join_failure() const {
  if (const auto& refused_by = context_.core->refused_by(); !refused_by.empty()) {
    return describe_refusal(refused_by.back().reason, refused_by.back().version);
  }
  if (!seeds_.error().empty()) return seeds_.error();
  const HostPort& seed = context_.options.join.front();
  if (seed.is_loopback())
    return "no response; hogwild members lists the gossip addresses of live nodes";
  return "no response; it may be down, behind a firewall, or listen on 127.0.0.1 only because it "
         "has no --key-file";
}

std::optional<WaitStatus> WaitMonitor::status() const {
  using Reason = http::WaitReason;
  const sgd::Run& run = context_.run();
  const NodeOptions& options = context_.options;
  if (context_.lacks_coordinator()) return WaitStatus{Reason::kPeers, "the members of the run"};
  if (const auto& file = loader_.read_monitor().unreadable_file()) {
    return WaitStatus{Reason::kFile, "a training file; " + *file};
  }
  const auto has_train = [](const auto& peer) { return peer.second.heartbeat.has_train; };
  const bool others_have_data = std::ranges::any_of(run.peers(), has_train);
  if (loader_.is_fetching() && !others_have_data) {
    return WaitStatus{Reason::kTrainingData, std::string(kNodeWithData)};
  }
  if (run.spec() != nullptr) return std::nullopt;
  if (loader_.is_loading()) {
    const std::string percent = format_percent_loaded(loader_.progress());
    return WaitStatus{Reason::kLoading,
                      percent.empty() ? "its data" : "its data (" + percent + " % read)"};
  }
  if (is_joining()) {
    const std::string error = options.join.front().text() + ": " + describe_join_failure();
    return WaitStatus{
        .reason = Reason::kJoin, .text = "a cluster to join; " + error, .join_error = error};
  }
  if (const auto [present, expected] = run.attendance(NodeContext::Clock::now());
      present < expected) {
    return WaitStatus{Reason::kMoreNodes, fmt::format("{} ({} of {}, see --expect)",
                                                      format_count(expected - present, "more node"),
                                                      present, expected)};
  }
  std::string loading_peer;
  bool has_run = false;
  for (const auto& [id, peer] : run.peers()) {
    const bool is_computing_statistics =
        peer.heartbeat.text_id != 0 && peer.heartbeat.summarized_share.count == 0;
    if (!peer.heartbeat.is_loaded || is_computing_statistics)
      loading_peer = context_.core->member_name(id);
    has_run = has_run || peer.heartbeat.run != 0;
  }
  if (has_run) return WaitStatus{Reason::kRunState, "the state of the run"};
  if (!loading_peer.empty()) return WaitStatus{Reason::kPeers, loading_peer + " to load its data"};
  if (others_have_data || (loader_.loaded() && !options.learn.train.empty()))
    return WaitStatus{Reason::kPeers, "the other nodes to start"};
  return WaitStatus{Reason::kTrainingData, std::string(kNodeWithData)};
}

void WaitMonitor::warn_of_other_version() const {
  constexpr auto kIndex = static_cast<std::size_t>(RefusalReason::kOtherVersion);
  const NodeTraffic& traffic = context_.core->traffic();
  if (traffic.refused_total[kIndex] == 0 && traffic.hints_total[kIndex] == 0) return;
  context_.log.warning(
      "run_starts_over",
      {{"reason",
        "this node has met nodes with another protocol version, and starts a new run "
        "that does not continue their work"},
       {"hint", "to keep the work in an upgrade, give each node a --state directory"}});
}

void WaitMonitor::poll() {
  const Instant now = NodeContext::Clock::now();
  if (is_joining() && seeds_.is_first_node()) {
    is_first_node_ = true;
    context_.run().allow_solo_start(now);
    return context_.schedule(kPollInterval, [this] { poll(); });
  }
  const auto wait = status();
  const std::string waiting_for = wait ? wait->text : "";
  // The loading percentage changes constantly, and DataLoader logs it separately.
  const bool has_changed = waiting_for != logged_text_ && !loader_.is_loading();
  const bool is_in_grace_period = is_joining() && context_.core->refused_by().empty() &&
                                  now - started_at_ < context_.options.join_warning_delay;
  if (!waiting_for.empty() && !is_in_grace_period &&
      (has_changed || now - logged_at_ >= kWaitLogInterval)) {
    logged_text_ = waiting_for;
    logged_at_ = now;
    if (is_joining()) {
      const auto& refused_by = context_.core->refused_by();
      context_.log.warning(
          "join_fails",
          {{"reason", describe_join_failure()},
           {"seed", refused_by.empty() ? context_.options.join.front().text()
                                       : membership::to_string(refused_by.back().at)}});
    } else if (!loader_.is_loading()) {
      context_.log.event(LogLevel::kEvaluations, "waiting", {{"for", waiting_for}});
    }
  }
  const auto& timeout = context_.options.join_timeout;
  if (context_.is_leaving) return;
  has_joined_ = has_joined_ || !is_alone() || context_.run().spec() != nullptr;
  if (!has_joined_ && timeout && now - started_at_ >= *timeout)
    return context_.leave(kRefused, "--join-timeout has passed");
  const auto [present, expected] = context_.run().attendance(now);
  if (present >= expected) short_since_.reset();
  if (present < expected && !short_since_) short_since_ = last_poll_at_;
  last_poll_at_ = now;
  if (short_since_ && timeout && now - *short_since_ >= *timeout) {
    const auto reason =
        fmt::format("only {} of {} expected nodes came within --join-timeout", present, expected);
    context_.log.warning("nodes_missing", {{"reason", reason}});
    return context_.leave(kRefused, reason);
  }
  const std::optional<Instant> since = has_joined_ ? short_since_ : started_at_;
  const Duration remaining = timeout && since ? *timeout - (now - *since) : Duration(kPollInterval);
  context_.schedule(std::clamp<Duration>(remaining, std::chrono::milliseconds(1), kPollInterval),
                    [this] { poll(); });
}

}  // namespace hogwild::daemon
