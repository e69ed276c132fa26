#include "daemon/node/node.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <random>

#include "daemon/net/addresses.hpp"
#include "daemon/node/api/backend.hpp"
#include "daemon/node/context/join_command.hpp"
#include "daemon/node/context/run_options.hpp"
#include "daemon/os/clocks.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/process.hpp"
#include "daemon/os/version.hpp"

namespace hogwild::daemon {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

/// A host that was suspended for longer than this is assumed to have missed messages.
constexpr seconds kMinSuspendTime{1};
/// The minimum time for which the uploading node stays up, so that `hogwild watch` can move to it
/// from another node even if the upload is fast.
constexpr seconds kWatcherHandoverTime{2};

std::uint64_t random_uint64() {
  static std::random_device device;
  return std::uint64_t{device()} << 32U | device();
}

/// Returns how long the host has been suspended since it booted. CLOCK_BOOTTIME includes that time
/// and CLOCK_MONOTONIC does not.
std::chrono::nanoseconds total_suspended_time() {
  // Read the boot clock first, so that a delay between the two reads is not taken for a suspend.
  const auto boot = read_clock(CLOCK_BOOTTIME);
  return boot - read_clock(CLOCK_MONOTONIC);
}

/// Returns true if a default port of this joiner is in the pair of ports of a seed on this machine.
/// The joiner must not bind such a port: the seed may start a moment later, and would then move to
/// the next pair, where the joiner does not look for it.
bool would_displace_seed(const NodeOptions& options) {
  if (make_run_options(options).defines_job() || options.mode == NodeMode::kIdle) return false;

  for (const HostPort& seed : options.join) {
    if (!seed.is_loopback()) continue;
    // A pair consists of an even port and the port after it.
    const auto is_in_pair = [&](const char* option, const HostPort& own) {
      return own.port / 2 == seed.port / 2 && !options.sources.contains(option);
    };
    if (is_in_pair("gossip", options.gossip) || is_in_pair("http", options.http)) return true;
  }
  return false;
}

std::string_view name_exit_signal(int signal) {
  if (signal == SIGINT) return "SIGINT";
  return signal == SIGHUP ? "SIGHUP" : "SIGTERM";
}

}  // namespace

// ── Startup ──

Node::Node(NodeOptions options, NodeHooks hooks, KeyRing keys,
           std::optional<sgd::Snapshot> checkpoint, Logging& log, JobInputs inputs)
    : context_(std::move(options), std::move(hooks), log,
               membership::NodeId::from_words(random_uint64(), random_uint64())),
      services_{.context = context_, .loader{context_, std::move(inputs)}},
      backend_(std::make_unique<NodeBackend>(services_)),
      suspended_time_(total_suspended_time()) {
  add_daemon_signals(signals_);
  open_ports();
  init_name_and_directories();
  create_core(std::move(keys));
  if (checkpoint) context_.run().set_checkpoint(std::move(*checkpoint));
}

// The default gossip and HTTP ports are adjacent. If a default port is in use, the next pair is
// tried. A port that the user specified is never changed.
void Node::open_ports() {
  NodeOptions& options = context_.options;
  const auto requested_http_port = options.http.port;

  for (int attempt = 1; attempt <= kMaxPortAttempts; ++attempt) {
    try {
      // Treat the ports as taken if --join names them on this machine: the node to join may start a
      // moment later. The error names an option that the user has not set, so the loop goes on.
      if (would_displace_seed(options)) {
        throw PortInUse(options.sources.contains("gossip") ? "http" : "gossip", "no port is free");
      }
      services_.transport.open();
      backend_->listen();
      break;
    } catch (const PortInUse& failure) {
      const bool is_user_port = options.sources.contains(failure.option);
      if (attempt == kMaxPortAttempts || is_user_port) throw;
    }
    if (!options.sources.contains("gossip")) options.gossip.port += 2;
    if (!options.sources.contains("http")) options.http.port += 2;
  }

  if (requested_http_port != 0 && requested_http_port != options.http.port) {
    options.notices.push_back(fmt::format(
        "the default ports are in use; this node uses {} for other nodes and {} for HTTP",
        options.gossip.port, options.http.port));
  }
}

// Chooses the default name and directories, locks the directories, and checks the outputs.
// REQUIRES: the ports are open, because the defaults depend on them.
void Node::init_name_and_directories() {
  NodeOptions& options = context_.options;
  if (options.name.empty()) options.name = default_node_name(host_name(), options.gossip.port);
  if (options.out.empty()) {
    options.out = "hogwild-out/" + options.name;
    if (const std::error_code error = remove_link(options.out)) {
      throw std::system_error(error, options.out.string() + ": cannot remove this link");
    }
  }

  if (!options.state.empty()) {
    auto lock = DirectoryLock::acquire(options.state);
    if (!lock) throw std::runtime_error("--state " + lock.error().message);
    state_lock_.emplace(std::move(*lock));
  }
  if (options.writes_results()) {  // Any other node locks --out only if it has to write.
    if (const auto locked = services_.results.lock_directory(); !locked) {
      context_.log.error("output_dir_failed", {{"reason", locked.error()},
                                               {"hint", "choose a different --out for this node"}});
      throw std::runtime_error("--out " + locked.error());
    }
  }

  // Try to open the output files now, so that a wrong path does not fail a finished run.
  if (const auto valid = validate_output_names(options, options.learn, options.log); !valid) {
    throw std::invalid_argument(valid.error());
  }
  if (const auto opened = ResultWriter(options).open(); !opened) {
    throw std::runtime_error(opened.error());
  }

  backend_->configure_access();
}

Node::~Node() = default;

// Creates the protocol state machines, with this node's identity and options.
void Node::create_core(KeyRing keys) {
  NodeCoreOptions core;
  core.self.id = context_.id;
  core.self.name = context_.options.name;
  core.self.gossip = services_.transport.address();
  core.self.start_time_unix_ms = static_cast<std::uint64_t>(wall_now().time_since_epoch().count());
  core.self.meta = services_.transport.member_meta(keys);

  core.cluster = context_.options.cluster;
  core.adopts_cluster_name = context_.options.adopts_cluster_name;
  core.keys = std::move(keys);
  if (const auto bits = context_.options.bandwidth_bits_per_second) {
    core.max_bytes_per_second = static_cast<double>(*bits) / 8;
  }
  core.random_seed = random_uint64();

  // A node that has --train but only joins takes its settings (the job) from the cluster. They also
  // say how to parse the files, so that node reads its rows only once it knows the job.
  core.run = make_run_options(context_.options);
  core.run.is_known_dead = context_.hooks.is_known_dead;
  core.run.read_usage = [this] { return services_.trainer.read_usage(); };
  const bool joins_with_own_rows = core.run.brings_rows() && !core.run.defines_job();
  core.run.reads_by_job = joins_with_own_rows && !services_.loader.inputs().loaded;

  context_.core = std::make_unique<NodeCore>(std::move(core), context_.started_at);
}

int Node::run() {
  log_start();
  services_.transport.start();
  services_.seeds.start();
  services_.address_monitor.start();
  services_.wait_monitor.start();
  services_.loader.start();
  services_.progress_monitor.poll();
  wait_for_signal();  // Asynchronous: it only installs the handler.

  // Load the data now, unless this node must first learn from the cluster how to parse them.
  if (!context_.run().local().options().reads_by_job) services_.loader.load();

  notify_systemd("READY=1\nSTATUS=" + context_.options.http_url());
  feed_watchdog(context_.io);
  services_.checkpointer.start();

  // The event loop. Handlers only queue messages and events, which the next run_turn() delivers.
  do {
    run_turn();
  } while (context_.io.run_one() > 0);

  // Threads that read data cannot be cancelled, so do not wait for them.
  if (services_.loader.is_loading() || has_detached_reads()) {
    context_.log.drain();
    std::fflush(nullptr);
    ::_exit(context_.exit_code);
  }
  return context_.exit_code;
}

// Announces the node's addresses to `on_start` and in the log, with the notices from its startup.
void Node::log_start() {
  const auto& self = context_.members().self().profile;
  if (context_.hooks.on_start) {
    NodeOptions started = context_.options;
    started.advertise = to_host_port(self.gossip);
    context_.hooks.on_start(started, membership::to_string(context_.id));
  }

  context_.log.event(
      LogLevel::kMinimal, "started",
      {{"name", context_.options.name},
       {"id", membership::to_string(context_.id)},
       {"gossip", to_host_port(self.gossip).text()},
       {"http", context_.options.http_url()},
       {"cluster", context_.options.cluster},
       {"version", version()},
       {"pid", ::getpid()},
       {"key_id", context_.core->channel().is_encrypted()
                      ? format_key_id(context_.core->channel().keys().front().id)
                      : "nothing"},
       {"join_command",
        "hogwild " + format_join_arguments(context_.options, to_host_port(self.gossip).text())}});

  if (!backend_->generated_token_file().empty()) {
    context_.log.event(LogLevel::kEvaluations, "token_generated",
                       {{"file", backend_->generated_token_file().string()}});
  } else if (context_.options.http_token_file.empty()) {
    context_.log.warning(
        "http_read_only",
        {{"reason", "there is no private directory to store a token in"},
         {"hint", "use --http-token-file FILE to enable the stop and leave commands"}});
  }
  for (const std::string& notice : context_.options.notices) {
    context_.log.event(LogLevel::kEvaluations, "notice", {{"text", notice}});
  }
}

// ── Event loop ──

// Runs after every handler of the event loop: advances the timers and the training, delivers the
// queued messages and events, and schedules the next wake-up.
void Node::run_turn() {
  if (context_.is_closed) return;
  if (context_.hooks.on_turn) context_.hooks.on_turn(context_.run().phase());

  // `hogwild local` stops all its nodes at the same moment, through should_leave().
  if (!context_.is_leaving && context_.hooks.should_leave && context_.hooks.should_leave()) {
    // Drop any queued heartbeat. It would tell a leaving peer that this node carries on the run,
    // and that peer would then not save the model.
    context_.core->outbox().datagrams.clear();
    context_.leave(context_.leave_code(), "signal");
  }

  // Advance the protocols and the workers, and carry out what they ask for.
  const Instant now = Clock::now();
  detect_host_suspend(now);
  const bool is_tick_due = now >= context_.run().next_deadline();
  context_.core->on_tick(now);
  services_.trainer.step(now);
  drain_outbox();

  // React to the new state of the run.
  services_.checkpointer.save_if_run_changed();
  if (context_.run().has_left() || context_.run().phase() == sgd::Phase::kDone) {
    context_.cancels_refinement = true;  // Ends any final passes over the rows on other threads.
  }
  end_.resume();  // Continues run_to_end().
  if (is_tick_due) {
    // Finding the coordinator scans all members, so it is rate-limited.
    const sgd::PeerId coordinator = context_.run_status().coordinator;
    backend_->publish_coordinator(coordinator);
    services_.coordinator_monitor.observe(coordinator);
  }

  services_.transport.log_traffic(now);
  arm_timer();
}

void Node::detect_host_suspend(Instant now) {
  const auto total = total_suspended_time();
  const auto slept = total - suspended_time_;
  if (slept <= kMinSuspendTime) return;

  context_.log.event(LogLevel::kMembership, "host_slept",
                     {{"seconds", std::chrono::duration<double>(slept).count()}});
  context_.core->call_swim(now, &membership::Swim::on_host_resumed);
  suspended_time_ = total;
}

void Node::arm_timer() {
  if (context_.is_closed) return;
  Instant next = std::min(context_.core->next_deadline(), services_.trainer.next_deadline());

  // A leaving node polls, because the last waits of run_to_end() do not set their own timers.
  if (context_.is_leaving) next = std::min(next, Clock::now() + milliseconds(10));

  // A timer that expires earlier can stay, because the turn that it causes arms the timer again.
  if (timer_deadline_ && *timer_deadline_ <= next) return;
  timer_deadline_ = next;
  timer_.expires_at(next);
  timer_.async_wait([this](const boost::system::error_code& error) {
    if (!error) timer_deadline_.reset();
  });
}

// Handling an event may fill the core's outbox again, so each batch is swapped out first.
void Node::drain_outbox() {
  while (!context_.core->outbox().empty()) {
    std::swap(context_.core->outbox(), spare_outbox_);
    NodeOutbox& outbox = spare_outbox_;

    services_.transport.send(outbox);
    handle_events_(outbox);
    for (sgd::RunJob& job : outbox.jobs) {
      context_.run_on(context_.protocol_thread, std::move(job), [this](sgd::JobCompletion done) {
        context_.call_run([&](sgd::Run&, Instant now, sgd::RunOutbox& out) { done(now, out); });
      });
    }
    for (sgd::FetchedRows& chunk : outbox.chunks) services_.loader.store_chunk(std::move(chunk));
    outbox.clear();
  }
}

// ── Signals and shutdown ──

void Node::reload_files() {
  context_.log.warn_if_failed("log_reopen_failed", context_.log.reopen());
  context_.log.warn_if_failed("certificate_reload_failed", backend_->server().load_certificate());
  services_.transport.reload_keys();
}

// SIGHUP reloads files, unless the terminal has hung up. A second Ctrl-C exits immediately.
void Node::wait_for_signal() {
  signals_.async_wait([this](const boost::system::error_code& error, int signal) {
    if (error) return;
    if (signal == SIGINT && interrupts_.record() == InterruptKind::kSecond) ::_exit(kInterrupted);

    if (signal == SIGHUP && !terminal_.has_hung_up()) {
      reload_files();
    } else {
      handle_exit_signal(signal);
    }
    wait_for_signal();
  });
}

void Node::handle_exit_signal(int signal) {
  context_.log.event(LogLevel::kMinimal, "leaving", {{"signal", name_exit_signal(signal)}});
  if (signal == SIGINT) {
    context_.leave(kInterrupted, "signal");
  } else {
    services_.results.leave_after_upload("signal");
  }
}

// Takes the node through the end of its life: export, report, upload, linger and leave. run_turn()
// resumes this coroutine in every turn, so `while (...) co_await kNextTurn` waits for a condition.
Coroutine Node::run_to_end() {
  using Stage = RunResults::Stage;
  const sgd::Run& run = context_.run();
  const auto has_left = [&] {
    return context_.is_leaving && run.has_left() && context_.core->has_left(Clock::now());
  };
  const bool keeps_serving = run.local().options().keeps_serving;
  Instant earliest_exit{};
  const auto is_needed = [&](Instant now) {
    if (services_.results.must_outlast_uploader(now) || now < earliest_exit) return true;
    return !services_.results.is_asked_to_leave() && (keeps_serving || !run.can_exit(now));
  };

  while (run.phase() != sgd::Phase::kDone && !has_left()) co_await kNextTurn;
  if (run.phase() == sgd::Phase::kDone) {
    // Wait for the export of the model, which the run's ExportModel command has started.
    while (services_.results.stage() != Stage::kExported) co_await kNextTurn;

    services_.results.write_report();
    services_.results.log_outcome();

    // Upload. Ctrl-C cancels it, but SIGTERM does not.
    const bool is_uploader = services_.results.start_upload();
    if (is_uploader) {
      backend_->publish_result();
      // A `hogwild watch` that follows another node needs time to come here for the links.
      if (context_.members().all().size() > 1) earliest_exit = Clock::now() + kWatcherHandoverTime;
      while (services_.results.stage() == Stage::kUploading && context_.exit_code != kInterrupted) {
        co_await kNextTurn;
      }
    }
    services_.results.complete();
    backend_->publish_result();

    // An uploader that exits now releases the other nodes by its departure, so that it exits first.
    if (!is_uploader || keeps_serving) services_.transport.announce_upload_over();

    // Stay for as long as the result is served, or other members need this node.
    while (!context_.is_leaving && is_needed(Clock::now())) co_await kNextTurn;
    if (!context_.is_leaving) backend_->announce_exit();
    context_.leave(kDone, "finished");
  } else {
    // This node has left a run that is not over, so it has no model to report.
    services_.results.write_report();
  }

  // Wait until the node has left and saved its last checkpoint; flush_before_exit() returns true
  // while it writes. Then give HTTP clients a moment to fetch the result.
  while (!has_left() || services_.checkpointer.flush_before_exit()) co_await kNextTurn;
  while (Clock::now() < earliest_exit || backend_->is_page_awaiting_result(Clock::now())) {
    co_await kNextTurn;
  }
  shut_down();
}

void Node::shut_down() {
  context_.is_closed = true;
  services_.trainer.abort();

  context_.log.event(LogLevel::kMinimal, "left", {{"exit_code", context_.exit_code}});
  if (services_.results.writes_records()) {
    context_.log.warn_if_failed("log_files_unfinished", context_.log.finish_files());
  }
  if (context_.hooks.on_end) context_.hooks.on_end(backend_->status(http::Audience::kTrusted));

  signals_.cancel();
  services_.transport.close();
  backend_->close();
}

}  // namespace hogwild::daemon
