// The Prometheus metrics of a node.

#include "daemon/node/api/backend.hpp"
#include "daemon/os/version.hpp"

namespace hogwild::daemon {

// Writes the metrics of the members, of the failure detector, and of refused messages.
void NodeBackend::add_membership_metrics(http::MetricsWriter& out) const {
  const membership::SwimCounters& swim = context_.core->swim().counters();
  const http::MemberCounts members = cluster().members;
  out.gauge("hogwild_members",
            "Number of members in this node's member list (including this node), by state.")
      .samples("state", {{"alive", members.alive},
                         {"suspect", members.suspect},
                         {"dead", members.dead},
                         {"left", members.left}});
  out.counter("hogwild_membership_changes_total", "Membership changes, by event.")
      .samples("event", member_changes_);

  out.counter("hogwild_probes_total", "Probes sent, by result.")
      .samples("result", {{"acked", swim.probes_acked_total},
                          {"relayed", swim.probes_relayed_total},
                          {"stream", swim.probes_tcp_total},
                          {"refused", swim.probes_refused_total},
                          {"failed", swim.probes_failed_total},
                          {"late", swim.probes_late_total}});
  const auto& bounds = membership::RttHistogram::kBoundsSeconds;
  out.histogram("hogwild_probe_rtt_seconds", "Round-trip times of direct probes.",
                {{bounds.begin(), bounds.end()},
                 {swim.rtt.buckets.begin(), swim.rtt.buckets.end()},
                 swim.rtt.sum_seconds});
  out.gauge("hogwild_local_health_score",
            "Lifeguard health score. 0 is healthy, and higher values lengthen timeouts.")
      .sample(context_.core->swim().view().health().score());

  out.counter("hogwild_gossip_sent_bytes_total", "Bytes of membership datagrams sent.")
      .sample(swim.bytes_sent_total);
  out.counter("hogwild_gossip_received_bytes_total", "Bytes of membership datagrams received.")
      .sample(swim.bytes_received_total);

  const NodeTraffic& traffic = context_.core->traffic();
  out.counter("hogwild_messages_refused_total",
              "Messages from other nodes that were not accepted, by reason.")
      .samples("reason", label_by_reason<RefusalReason>(traffic.refused_total));
  out.counter("hogwild_messages_refused_by_peers_total",
              "Requests from this node that other nodes refused, by reason.")
      .samples("reason", label_by_reason<RefusalReason>(traffic.hints_total));
  out.counter("hogwild_messages_encryption_failed_total",
              "Messages not sent because the encryption nonces are exhausted.")
      .sample(traffic.encrypt_failures_total);
}

// An asynchronous run reports these metrics as 0, so that queries work in both modes.
void NodeBackend::add_round_metrics(http::MetricsWriter& out) const {
  const sgd::RoundStatus rounds = context_.run().round_status().value_or(sgd::RoundStatus());

  out.gauge("hogwild_coordinator", "1 if this node is the coordinator.")
      .sample(rounds.is_coordinator && !context_.run_status().lacks_coordinator);
  out.gauge("hogwild_coordinator_term", "Term number of the latest coordinator.")
      .sample(rounds.term);
  out.counter("hogwild_elections_total", "Coordinator elections that this node has seen.")
      .sample(rounds.counters.elections_total);

  out.counter("hogwild_sync_rounds_total", "Synchronous rounds, by outcome.")
      .samples("outcome", {{"complete", rounds.complete_total}, {"partial", rounds.partial_total}});
  out.histogram("hogwild_sync_round_duration_seconds", "Durations of synchronous rounds.",
                round_duration_);
  out.counter("hogwild_sync_stragglers_total", "Contributions that arrived after their round.")
      .sample(rounds.counters.stragglers_total);
}

// Writes the state of the node, the progress of the run, and the quality of its model.
void NodeBackend::add_training_metrics(http::MetricsWriter& out) const {
  const sgd::Run& run = context_.run();
  const sgd::ReplicaStatus replica = run.replica_status();
  const http::TrainingInfo info = training();

  out.gauge("hogwild_training_state",
            "Training state of this node: 1 for the current state, 0 for all other states.");
  for (const std::string_view name : http::kNodeStates) {
    out.sample(name == enum_name(state()), {{"state", name}});
  }
  out.gauge(
      "hogwild_run_outcome",
      "Outcome of the run after it has ended: 1 for the actual outcome, 0 for all other outcomes.");
  const auto outcome = run.outcome();
  for (const std::string_view name : {"complete", "incomplete"}) {
    out.sample(outcome && outcome->name() == name, {{"outcome", name}});
  }

  out.counter("hogwild_updates_total",
              "Rows processed by this node (local) and by others (remote).")
      .sample(info.node_updates_total, {{"source", "local"}});
  if (context_.has_joined_run()) {
    out.sample(replica.counters.remote_updates_total, {{"source", "remote"}});
  }
  out.counter("hogwild_nonzeros_total", "Feature values processed by this node.")
      .sample(services_.trainer.nonzeros());
  out.counter("hogwild_epochs_total",
              "Number of passes that the cluster has made over the training rows.")
      .sample(info.epoch);

  out.counter("hogwild_exact_passes_total", "Exact passes that the cluster has begun.")
      .sample(services_.progress_monitor.count_exact_passes());
  out.gauge("hogwild_finishing_idle_seconds",
            "Time in which no node has made progress, between the end of SGD and the result.")
      .sample(services_.progress_monitor.finishing_idle_s());

  out.gauge("hogwild_rows_missing", "Training rows in shards whose nodes are gone.")
      .sample(context_.run_status().rows_missing);
  out.gauge("hogwild_sampling_blocks",
            "Blocks of rows that were skipped or repeated in completed epochs.");
  if (info.sampling) {
    out.samples("outcome", {{"missed", info.sampling->missed_blocks},
                            {"repeated", info.sampling->repeated_blocks}});
  }

  add_quality_metrics(info, out);

  if (!context_.has_joined_run()) return;
  out.gauge("hogwild_pending_updates", "Rows that this node has processed and not yet published.")
      .sample(services_.trainer.pending_updates());
  out.gauge("hogwild_lookahead_ratio", "Ratio of the cluster's updates to this node's updates.")
      .sample(services_.trainer.lookahead());
  out.gauge("hogwild_replica_lag_deltas",
            "Replication lag of this node behind a live member, in deltas.")
      .sample(replica.lag);
}

// Writes the results of the latest evaluation.
void NodeBackend::add_quality_metrics(const http::TrainingInfo& info,
                                      http::MetricsWriter& out) const {
  out.gauge("hogwild_loss", "Latest mean loss, without regularization.")
      .sample(info.train_loss, {{"set", "train"}})
      .sample(info.test_loss, {{"set", "test"}});
  out.gauge("hogwild_accuracy_ratio", "Latest fraction of correct predictions.")
      .sample(info.test_accuracy, {{"set", "test"}});
  out.gauge("hogwild_rmse", "Latest root mean squared error of the regression model.")
      .sample(info.test_rmse, {{"set", "test"}});
  out.gauge("hogwild_r2", "Latest coefficient of determination of a regression.")
      .sample(info.test_r2, {{"set", "test"}});

  const auto result = status(http::Audience::kPublic).result;
  out.gauge("hogwild_mae", "Mean absolute error of the final regression model.");
  if (result && result->metrics) out.sample(result->metrics->mae, {{"set", "test"}});

  out.histogram("hogwild_evaluation_duration_seconds", "Durations of evaluations.",
                evaluation_duration_);
}

// Writes the metrics of the broadcast of deltas: their volume, their losses and their repair.
void NodeBackend::add_delta_metrics(http::MetricsWriter& out) const {
  const sgd::Run& run = context_.run();
  const NodeTraffic& traffic = context_.core->traffic();
  out.counter("hogwild_delta_datagrams_total", "Delta datagrams, by direction.")
      .samples("direction", {{"sent", traffic.delta_datagrams_sent_total},
                             {"received", traffic.delta_datagrams_received_total}});
  out.counter("hogwild_delta_bytes_total", "Bytes of delta datagrams, by direction.")
      .samples("direction", {{"sent", traffic.delta_bytes_sent_total},
                             {"received", traffic.delta_bytes_received_total}});

  const sgd::ReplicaStatus replica = run.replica_status();
  const sgd::ReplicaCounters& counters = replica.counters;
  out.counter("hogwild_delta_lost_total", "Delta datagrams detected as lost.")
      .sample(counters.lost_total);
  out.counter("hogwild_delta_repaired_total", "Missing delta datagrams that were received later.")
      .sample(counters.repaired_total);
  out.counter("hogwild_delta_duplicate_total", "Delta datagrams dropped as already applied.")
      .sample(counters.duplicate_total);
  out.gauge("hogwild_retained_bytes",
            "Bytes of deltas kept for retransmission, summed over all origins.")
      .sample(replica.log_bytes);

  out.counter("hogwild_delta_rejected_total", "Delta datagrams rejected as invalid, by reason.")
      .samples("reason", label_by_reason<sgd::Rejection>(context_.run_status().rejections));
  if (run.phase() == sgd::Phase::kTraining) {
    out.gauge("hogwild_delta_staleness_seconds",
              "Longest time since the last datagram from a live member.")
        .sample(max_staleness_s());
  }
}

void NodeBackend::add_socket_metrics(http::MetricsWriter& out) const {
  out.counter("hogwild_udp_receive_drops_total",
              "Datagrams that the kernel dropped because a receive buffer was full.")
      .sample(services_.transport.gossip_socket().counters().receive_drops_total +
              services_.transport.data_socket().counters().receive_drops_total);
  out.counter("hogwild_udp_send_failures_total", "Datagrams that the kernel did not send.")
      .sample(services_.transport.gossip_socket().counters().send_failures_total +
              services_.transport.data_socket().counters().send_failures_total);
  out.gauge("hogwild_send_rate_limit_bytes",
            "Send rate limit set by congestion control, in bytes per second.")
      .sample(context_.core->congestion_control().bytes_per_second());
}

// Writes the metrics of the snapshots that go to other members, or to disk as checkpoints.
void NodeBackend::add_snapshot_metrics(http::MetricsWriter& out) const {
  const sgd::SnapshotCounters snapshots = context_.run_status().snapshots;
  out.counter("hogwild_snapshot_transfers_total", "Snapshots transferred, by direction and result.")
      .sample(snapshots.received_total, {{"direction", "in"}, {"result", "success"}})
      .sample(snapshots.failed_total, {{"direction", "in"}, {"result", "failure"}})
      .sample(snapshots.sent_total, {{"direction", "out"}, {"result", "success"}});
  out.counter("hogwild_snapshot_bytes_total", "Bytes of snapshots transferred.")
      .sample(snapshots.bytes_total);

  if (const auto saved = services_.checkpointer.info()) {
    out.counter("hogwild_checkpoints_total", "Checkpoints written to --state, by result.")
        .samples("result", {{"success", saved->written_total}, {"failure", saved->failed_total}});
    out.gauge("hogwild_checkpoint_age_seconds", "Time since the last checkpoint.")
        .sample(saved->age_seconds);
  }
}

void NodeBackend::metrics(http::MetricsWriter& out) const {
  const std::uint64_t start_ms = context_.members().self().profile.start_time_unix_ms;
  http::add_process_metrics(out, version(), static_cast<double>(start_ms) / 1000);

  add_membership_metrics(out);
  add_round_metrics(out);
  add_training_metrics(out);
  add_delta_metrics(out);
  add_socket_metrics(out);
  add_snapshot_metrics(out);

  const sgd::Run& run = context_.run();
  input_counters_->write_to(out, run.joined() ? run.spec()->recipe.get() : nullptr);
  add_answer_metrics(out);
  server_.metrics().write_to(out);
  out.counter("hogwild_uploads_total", "Files uploaded, by result.")
      .samples("result", std::map<std::string, std::uint64_t>{
                             {"success", services_.results.upload().links.size()},
                             {"failure", services_.results.upload().errors.size()}});
}

}  // namespace hogwild::daemon
