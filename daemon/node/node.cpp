#include "daemon/node/node.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <random>

#include "daemon/host/clocks.hpp"
#include "daemon/host/exit_code.hpp"
#include "daemon/host/process.hpp"
#include "daemon/host/version.hpp"
#include "daemon/node/node_backend.hpp"
#include "daemon/node/run_options.hpp"

namespace hogwild::daemon {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

/// A host that was suspended for longer has missed messages.
constexpr seconds kSleep{1};

std::uint64_t random_word() {
  static std::random_device device;
  return std::uint64_t{device()} << 32U | device();
}

/// How long this host was suspended since it started: what the boot clock counts and the monotonic
/// clock does not.
std::chrono::nanoseconds time_asleep() {
  const auto read = [](clockid_t clock) {
    timespec time{};
    ::clock_gettime(clock, &time);
    return seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
  };
  const auto boot = read(CLOCK_BOOTTIME);  // first: a pause in between must not look like sleep
  return boot - read(CLOCK_MONOTONIC);
}

/// The terminal that this node was started from. -1 if the node should survive it (nohup).
int find_terminal() {
  struct sigaction hang_up {};
  ::sigaction(SIGHUP, nullptr, &hang_up);
  if (hang_up.sa_handler == SIG_IGN) return -1;
  const int terminal = ::open("/dev/tty", O_RDONLY | O_NOCTTY | O_CLOEXEC);
  return terminal >= 0 ? terminal : STDERR_FILENO;
}

}  // namespace

// ── Start ──

Node::Node(NodeOptions options, KeyRing keys, std::optional<sgd::Snapshot> checkpoint, Logging& log,
           std::shared_ptr<const InitialModel> initial)
    : base_(std::move(options), log, membership::NodeId::from_words(random_word(), random_word())),
      data_(base_, initial),
      results_(base_, checkpoints_, [this] { backend_->publish_result(); }),
      backend_(std::make_unique<NodeBackend>(base_, ports_, seeds_, data_, waiting_, training_,
                                             checkpoints_, results_)),
      terminal_(find_terminal()),
      asleep_(time_asleep()) {
  open_ports();
  claim_places();
  create_core(std::move(keys), initial ? initial->start : "");
  if (checkpoint) base_.run().offer_checkpoint(std::move(*checkpoint));
}

// The two ports follow each other. If another process has a port that the user did not name, the
// next two are tried.
void Node::open_ports() {
  NodeOptions& options = base_.options;
  const auto first = options.http.port;
  // A node without data leaves the port that it joins to the node that may start a moment later.
  const auto is_own_seed = [&](const HostPort& seed) {
    return seed.is_loopback() && seed.port == options.gossip.port &&
           !options.given.contains("gossip") && options.learn.train.empty() &&
           options.mode != NodeMode::kIdle;
  };
  for (int left = kMostPortsTried;; --left) {
    try {
      if (std::ranges::any_of(options.join, is_own_seed))
        throw PortInUse("gossip", "no port is free");
      ports_.open();
      backend_->listen();
      break;
    } catch (const PortInUse& failure) {
      if (left == 1 || options.given.contains(failure.option)) throw;
    }
    for (const auto& [option, address] :
         {std::pair("gossip", &options.gossip), std::pair("http", &options.http)}) {
      if (!options.given.contains(option)) address->port += 2;
    }
  }
  if (first != 0 && first != options.http.port) {
    options.notices.push_back(
        fmt::format("the usual ports are in use; this node uses {} for other nodes and {} for HTTP",
                    options.gossip.port, options.http.port));
  }
}

// Sets the node's name and directories, whose defaults follow from its ports.
void Node::claim_places() {
  NodeOptions& options = base_.options;
  if (options.name.empty()) options.name = default_node_name(host_name(), options.gossip.port);
  if (options.out.empty()) options.out = "hogwild-out/" + options.name;
  if (!options.state.empty()) {
    const auto claimed = claim_directory(options.state);
    if (!claimed) throw std::runtime_error("--state " + claimed.error().message);
  }
  backend_->set_access();
}

Node::~Node() = default;

void Node::create_core(KeyRing keys, const std::string& initial) {
  NodeCoreOptions core;
  core.self.id = base_.id;
  core.self.name = base_.options.name;
  core.self.gossip = ports_.address();
  core.self.start_time_unix_ms = static_cast<std::uint64_t>(wall_now().time_since_epoch().count());
  core.self.meta = ports_.meta(keys);
  core.cluster = base_.options.cluster;
  core.keys = std::move(keys);
  core.most_bytes_per_second = static_cast<double>(base_.options.bandwidth_bits_per_second) / 8;
  core.random_seed = random_word();
  core.run = run_options(base_.options, initial, random_word());
  // Giving data and states leaves the other half of the link to training.
  core.run.donor_bytes_per_second = core.most_bytes_per_second / 2;
  base_.core = std::make_unique<NodeCore>(std::move(core), base_.started_at);
}

int Node::run() {
  log_start();
  ports_.start();
  seeds_.begin();
  waiting_.begin();
  wait_for_signal();
  data_.load(base_.run().options().settings);
  notify_systemd("READY=1\nSTATUS=" + base_.options.http_url());
  feed_watchdog();
  checkpoints_.begin();
  // A turn follows each handler, so that no change of the core can be forgotten.
  do {
    take_turn();
  } while (base_.context.run_one() > 0);
  if (data_.is_loading()) {  // loading cannot be interrupted
    base_.log.drain();
    std::fflush(nullptr);
    ::_exit(base_.exit_code);
  }
  return base_.exit_code == kFailed && results_.has_diverged() ? kDiverged : base_.exit_code;
}

void Node::log_start() {
  if (base_.options.on_start) base_.options.on_start(base_.options);
  const auto& self = base_.members().self().profile;
  base_.log.event(LogLevel::kMinimal, "started",
                  {{"name", base_.options.name},
                   {"id", membership::to_string(base_.id)},
                   {"gossip", membership::to_string(self.gossip)},
                   {"http", base_.options.http_url()},
                   {"cluster", base_.options.cluster},
                   {"version", version()},
                   {"process", ::getpid()},
                   {"sealed_with", base_.core->channel().is_sealed()
                                       ? key_id_text(base_.core->channel().keys().front().id)
                                       : "nothing"}});
  if (!backend_->own_token_file().empty()) {
    base_.log.event(LogLevel::kEvaluations, "token_made",
                    {{"file", backend_->own_token_file().string()}});
  } else if (base_.options.http_token_file.empty()) {
    base_.log.warning("changes_refused",
                      {{"reason", "no private directory for a token"},
                       {"hint", "--http-token-file FILE allows stop and leave"}});
  }
  for (const std::string& notice : base_.options.notices)
    base_.log.event(LogLevel::kEvaluations, "notice", {{"text", notice}});
}

// ── Turns ──

void Node::take_turn() {
  if (base_.is_over) return;
  const Instant now = Clock::now();
  const auto asleep = time_asleep();
  if (asleep - asleep_ > kSleep) {
    base_.log.event(LogLevel::kMembership, "host_slept",
                    {{"seconds", std::chrono::duration<double>(asleep - asleep_).count()}});
    base_.core->woke(now, base_.outbox);
    asleep_ = asleep;
  }
  const bool is_tick_due = now >= base_.run().next_deadline();
  base_.core->on_tick(now, base_.outbox);
  training_.step(now);
  carry_out();
  check_end(now);
  if (is_tick_due) backend_->publish_leaders();  // it looks at all members
  ports_.log_traffic(now);
  arm_timer();
}

void Node::arm_timer() {
  if (base_.is_over) return;
  Instant next = std::min(base_.core->next_deadline(), training_.next_deadline());
  if (base_.is_leaving) next = std::min(next, Clock::now() + milliseconds(10));
  if (armed_for_ && *armed_for_ <= next) return;  // it is set anew when it rings
  armed_for_ = next;
  timer_.expires_at(next);
  timer_.async_wait([this](const boost::system::error_code& error) {
    if (!error) armed_for_.reset();
  });
}

// Handling an event may fill the outbox again.
void Node::carry_out() {
  while (!base_.outbox.empty()) {
    std::swap(base_.outbox, spare_box_);
    NodeOutbox& wanted = spare_box_;
    ports_.send(wanted);
    for (const membership::MemberEvent& event : wanted.member_events) on_member_event(event);
    for (sgd::RunEvent& event : wanted.run_events) on_run_event(event);
    for (const RefusalEvent& refusal : wanted.refusals) on_refusal(refusal);
    for (sgd::Arrival& piece : wanted.pieces) data_.store(std::move(piece));
    wanted.clear();
  }
}

// ── End ──

void Node::reload() {
  if (const auto opened = base_.log.reopen(); !opened) {
    base_.log.warning("log_file_kept", {{"reason", opened.error()}});
  }
  if (const auto loaded = backend_->server().load_certificate(); !loaded) {
    base_.log.warning("certificate_kept", {{"reason", loaded.error()}});
  }
  ports_.reload_keys();
}

// SIGHUP reloads, unless the terminal is gone. A second SIGINT ends the process at once.
void Node::wait_for_signal(bool is_interrupted) {
  signals_.async_wait([this, is_interrupted](const boost::system::error_code& error, int signal) {
    if (error) return;
    if (signal == SIGINT && is_interrupted) ::_exit(kInterrupted);
    const bool has_hung_up = ::isatty(terminal_) == 0 && errno == EIO;
    signal == SIGHUP && !has_hung_up ? reload() : end_on(signal);
    wait_for_signal(is_interrupted || signal == SIGINT);
  });
}

void Node::end_on(int signal) {
  // The others continue without this node, or it continues later with --state. Otherwise the model
  // so far is the result.
  const sgd::Replica* const replica = base_.run().replica();
  if (signal == SIGINT && base_.options.state.empty() && base_.is_alone() && replica != nullptr &&
      replica->sums().examples() > 0 && backend_->request_stop("interrupted")) {
    base_.exit_code = kInterrupted;
    base_.options.on_finish = OnFinish::kExit;
    return;
  }
  const std::string_view name = signal == SIGINT   ? "SIGINT"
                                : signal == SIGHUP ? "SIGHUP"
                                                   : "SIGTERM";
  base_.log.event(LogLevel::kMinimal, "leaving", {{"signal", name}});
  // Exit code 143 marks the work of a Kubernetes Job as not done.
  const bool is_done = base_.is_leaving || base_.options.mode == NodeMode::kIdle ||
                       base_.run().phase() == sgd::Phase::kDone;
  base_.leave(signal == SIGINT ? kInterrupted : is_done ? kDone : kTerminated, "signal");
}

void Node::check_end(Instant now) {
  const sgd::Run& run = base_.run();
  if (run.phase() == sgd::Phase::kDone && !base_.is_leaving) {
    results_.step(now);
    const bool is_served = base_.options.on_finish == OnFinish::kServe;
    if (results_.is_reported() && run.may_exit(now) && !is_served) base_.leave(kDone, "finished");
  }
  if (base_.is_leaving && base_.core->has_left(now) && !results_.is_exporting() &&
      !checkpoints_.saves_last()) {
    close_all();
  }
}

void Node::close_all() {
  if (base_.is_over) return;
  base_.is_over = true;
  training_.drop();
  results_.close();
  base_.log.event(LogLevel::kMinimal, "left", {{"exit_code", base_.exit_code}});
  if (results_.directory()) {
    if (const auto finished = base_.log.finish_files(); !finished) {
      base_.log.warning("log_files_unfinished", {{"reason", finished.error()}});
    }
  }
  signals_.cancel();
  ports_.close();
  backend_->close();
}

// Only while this thread takes its turns: a node that hangs is started again by its manager.
void Node::feed_watchdog() {
  const auto interval = watchdog_interval();
  if (!interval) return;
  notify_systemd("WATCHDOG=1");
  base_.after(*interval, [this] { feed_watchdog(); });
}

}  // namespace hogwild::daemon
