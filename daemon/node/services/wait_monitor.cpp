#include "daemon/node/services/wait_monitor.hpp"

#include <fmt/format.h>

#include "daemon/net/addresses.hpp"
#include "daemon/os/clocks.hpp"
#include "daemon/os/version.hpp"

namespace hogwild::daemon {
namespace {

using std::chrono::seconds;

/// Waits that are shorter than this interval are not logged.
constexpr seconds kPollInterval{1};
constexpr seconds kWaitLogInterval{30};
/// Exact passes that show no progress for this long stand still. It spans several heartbeats.
constexpr double kMaxIdlePassS = 5;
/// Threads that use less CPU time between two polls are idle or blocked.
constexpr std::chrono::milliseconds kMinBusyTime{10};

/// Returns the CPU time that all threads except the calling thread have used.
std::chrono::nanoseconds cpu_time_of_other_threads() {
  return read_clock(CLOCK_PROCESS_CPUTIME_ID) - read_clock(CLOCK_THREAD_CPUTIME_ID);
}

}  // namespace

std::string describe_refusal(const RefusalEvent& refusal, const NodeOptions& options) {
  switch (refusal.reason) {
    case RefusalReason::kOtherVersion:
      return fmt::format("it uses protocol version {}, but this node uses version {}",
                         refusal.version, protocol_version());
    case RefusalReason::kOtherCluster:
      return "it belongs to another cluster; set --cluster to the name that hogwild status shows "
             "for that node";
    case RefusalReason::kNotEncrypted:
      return "its cluster has a key and this node has none; give all nodes the same --key-file, or "
             "start them all with --insecure";
    case RefusalReason::kEncrypted:
      return "its cluster has no key and this node has one; give all nodes the same --key-file, or "
             "start them all with --insecure";
    case RefusalReason::kUnknownKey:
      if (options.wants_user_key()) {
        return "it belongs to another user, or has a --key-file. Start this node as the same user, "
               "or give all nodes the same --key-file. If the run was started with sudo, use sudo "
               "for this node too";
      }
      return "it does not have the key that this node encrypts with; give all nodes the same "
             "--key-file";
    default:
      return fmt::format("it is rejecting messages from this node: {}", to_string(refusal.reason));
  }
}

void WaitMonitor::start() {
  context_.schedule(kPollInterval, [this] { poll(); });
}

// Returns the most specific known reason why this node has not joined its cluster.
std::string WaitMonitor::describe_join_failure() const {
  if (const auto& refused_by = context_.core->refused_by(); !refused_by.empty()) {
    return describe_refusal(refused_by.back(), context_.options);
  }
  if (!seeds_.error().empty()) return seeds_.error();

  const HostPort& seed = context_.options.join.front();
  if (seed.is_loopback()) {
    return "no response; it seems that no node is listening there, so the run may have ended";
  }
  if (!context_.members().self().profile.gossip.is_v4()) {
    return "no response; it may be down or behind a firewall. To listen on IPv6, that node needs "
           "--key-file and --gossip '[::]:7420'";
  }
  return "no response; it may be down, on another network or behind a firewall. Note that a node "
         "listens only on 127.0.0.1 if it has no --key-file or was started by hogwild local";
}

// Returns what this node is waiting for, if anything. The text follows "is waiting for". The run
// knows which members it waits for. This adds what only the node knows: the state of its files and
// of its attempts to join.
std::optional<WaitStatus> WaitMonitor::status() const {
  using Reason = http::WaitReason;
  const sgd::Run& run = context_.run();
  if (const auto& error = results_.full_disk_error()) {
    return WaitStatus{Reason::kDiskSpace, "disk space; " + *error};
  }
  if (const auto file = loader_.read_monitor().unreadable_file()) {
    return WaitStatus{Reason::kFile, "a training file; " + *file};
  }
  if (run.joined() == nullptr && loader_.is_loading()) {
    return WaitStatus{Reason::kLoading, "its data"};
  }

  if (!run.wait()) return std::nullopt;
  if (is_joining()) {
    const std::string error = context_.options.join.front().text() + ": " + describe_join_failure();
    return WaitStatus{Reason::kJoin, run.wait()->text + "; " + error, error};
  }

  // The members of a healthy run often wait for each other for a moment, which is not reported.
  const sgd::RunStatus run_status = context_.run_status();
  const bool is_brief = Clock::now() - run_status.waiting_since < kPollInterval;
  if (run.joined() != nullptr && is_brief && !run_status.lacks_coordinator) return std::nullopt;

  // Nor is it a wait to take part in exact passes that another member leads, while they advance.
  const bool follows_passes = run.wait()->reason == sgd::Wait::Reason::kPeers &&
                              run_status.rows_missing.value_or(0) == 0 &&
                              progress_.describe_refinement();
  if (follows_passes && progress_.finishing_idle_s() < kMaxIdlePassS) return std::nullopt;

  // Both enums have the same order.
  static_assert(static_cast<Reason>(sgd::Wait::Reason::kTrainingRows) == Reason::kTrainingData);
  return WaitStatus{static_cast<Reason>(run.wait()->reason), run.wait()->text};
}

bool WaitMonitor::is_joining() const {
  const auto& wait = context_.run().wait();
  return wait && wait->reason == sgd::Wait::Reason::kCluster;
}

// Tells the run if this node has read or computed anything since the last poll, so that slow work
// does not time out. A thread that hangs on a dead mount or an empty pipe does neither.
void WaitMonitor::report_progress(Instant now) {
  const auto cpu_time = cpu_time_of_other_threads();
  const std::uint64_t loaded = loader_.progress().read().done;
  const bool has_computed = cpu_time - cpu_time_ >= kMinBusyTime;
  const bool has_read = loaded != loaded_ || loader_.read_monitor().has_seen_progress();
  cpu_time_ = cpu_time;
  loaded_ = loaded;

  const bool has_work = loader_.is_loading() || context_.run_status().has_background_work;
  if (has_read || (has_computed && has_work)) context_.run().note_progress(now);
}

void WaitMonitor::warn_of_other_version() const {
  constexpr auto kIndex = static_cast<std::size_t>(RefusalReason::kOtherVersion);
  const NodeTraffic& traffic = context_.core->traffic();
  if (traffic.refused_total[kIndex] == 0 && traffic.hints_total[kIndex] == 0) return;
  context_.log.warning(
      "run_restarted",
      {{"reason",
        "other nodes use a different protocol version, so this node cannot continue their work and "
        "is starting a new run"},
       {"hint", "to keep your progress across upgrades, give each node a --state directory"}});
}

void WaitMonitor::poll() {
  const Instant now = Clock::now();
  if (context_.is_leaving) return;
  context_.schedule(kPollInterval, [this] { poll(); });
  report_progress(now);

  if (context_.options.is_observer && has_nothing_to_observe(now)) {
    context_.leave(kIncomplete, "no node is left to continue the run");
    return;
  }

  // If the seeds lead only to this node, there is no cluster to wait for.
  if (is_joining() && seeds_.is_first_node()) {
    context_.run().allow_start(now);
  } else {
    log_wait_if_due(now);
  }
}

// Returns true if all other members have gone before the end of the run, or none has responded.
bool WaitMonitor::has_nothing_to_observe(Instant now) const {
  if (!context_.is_alone() || context_.run().final_record()) return false;
  // A join takes two requests.
  return context_.has_joined_run() || now - context_.started_at > 2 * membership::kPushPullTimeout;
}

// Logs what the node waits for, if that has changed, or if kWaitLogInterval has passed.
void WaitMonitor::log_wait_if_due(Instant now) {
  const auto wait = status();
  if (!wait || wait->text.empty()) return;

  // The node named by --join is allowed some time to respond, but a refusal is logged immediately.
  const bool is_in_grace_period = is_joining() && context_.core->refused_by().empty() &&
                                  now - context_.started_at < context_.options.join_warning_delay;
  if (is_in_grace_period) return;

  // While the node loads, ProgressMonitor logs its progress instead.
  const bool has_changed = wait->text != logged_text_ && !loader_.is_loading();
  if (!has_changed && now - logged_at_ < kWaitLogInterval) return;

  logged_text_ = wait->text;
  logged_at_ = now;
  if (is_joining()) {
    log_join_failure();
  } else if (!loader_.is_loading()) {
    context_.log.event(LogLevel::kEvaluations, "waiting", {{"waiting_for", wait->text}});
  }
}

void WaitMonitor::log_join_failure() const {
  const auto& refused_by = context_.core->refused_by();
  const std::string reason = describe_join_failure();
  const std::string seed = refused_by.empty() ? context_.options.join.front().text()
                                              : to_host_port(refused_by.back().from).text();

  context_.log.event(kLogWarning.covered_by_viewer(), "join_failed",
                     {{"reason", reason}, {"seed", seed}});
}

}  // namespace hogwild::daemon
