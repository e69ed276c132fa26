#include "sgd/cluster/train/speed_monitor.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

namespace hogwild::sgd {
namespace {

/// A speed is known only after this much work, which spans several periods of a CPU quota.
constexpr double kMinBusyS = 0.4;
/// A member that publishes nothing for longer than this is no longer just pausing.
constexpr double kMaxPauseS = 4;
/// RowCostMeter averages over about ten samples, which span several periods of a CPU quota.
constexpr double kCostDecay = 0.9;

/// Returns the speed that the `other` member could sustain on the rows of this member, whose costs
/// are `own`. The estimate is low rather than high.
double estimate_speed_on_own_rows(const SpeedReport& other, const SpeedReport& own,
                                  bool has_other_rows) {
  // Longer rows take more time, at most in proportion to their nonzeros.
  const double length_factor =
      std::min(1.0, static_cast<double>(other.row_length) / static_cast<double>(own.row_length));
  const double speed = static_cast<double>(other.rows_per_second) * length_factor;
  if (other.cpu_ns_per_row == 0 || own.cpu_ns_per_row == 0) return speed;

  // Other rows of the same length can be many times cheaper, if their features fit into the cache.
  // That cannot be told from a faster CPU, so only the CPU time that the members get is compared.
  const double quota_ns = 1e6 * static_cast<double>(other.millicpus);
  if (has_other_rows) {
    const double cpu_ns_per_second =
        static_cast<double>(other.rows_per_second) * static_cast<double>(other.cpu_ns_per_row);
    return std::min(
        speed, std::min(cpu_ns_per_second, quota_ns) / static_cast<double>(own.cpu_ns_per_row));
  }

  // A member that often waits does not exhaust its CPU quota, so it has measured the speed of its
  // bursts. It could sustain at most quota / (CPU time per row). With few rows, that CPU time is
  // mostly for the others' deltas, so the CPU time of this member counts if it is lower.
  const double ns_per_row = std::min(static_cast<double>(other.cpu_ns_per_row) / length_factor,
                                     static_cast<double>(own.cpu_ns_per_row));
  return std::min(speed, quota_ns / ns_per_row);
}

}  // namespace

void SpeedMeter::add(std::uint64_t rows, double busy_s, double averaging_s) {
  if (last_batch_rows_ == 0) {
    last_batch_rows_ = static_cast<double>(rows);
    return;
  }

  // Only repeated delays count fully, so a batch weighs at most twice the longest recent gap.
  gap_s_ += busy_s;
  const double weight_s = gap_s_ > kMaxPauseS ? gap_s_ : std::min(gap_s_, 2 * longest_gap_s_);
  const double decay = std::exp(-weight_s / averaging_s);
  if (rows > 0) last_batch_rows_ = static_cast<double>(rows);
  const double weighted_rows = gap_s_ > 0 ? last_batch_rows_ * weight_s / gap_s_ : 0;
  with_next_ = {.rows = work_.rows * decay + weighted_rows,
                .busy_s = work_.busy_s * decay + weight_s};
  if (rows == 0) return;

  work_ = with_next_;
  longest_gap_s_ = std::max(longest_gap_s_ * decay, std::exchange(gap_s_, 0));
}

// Between two batches, the speed falls only once the next batch is overdue.
double SpeedMeter::speed() const {
  if (with_next_.busy_s == 0) return 0;
  const double speed = with_next_.rows / with_next_.busy_s;
  return std::max(1.0, work_.busy_s > 0 ? std::min(speed, work_.rows / work_.busy_s) : speed);
}

void RowCostMeter::add(const ResourceUsage& usage) {
  const ResourceUsage last = std::exchange(last_, usage);

  // Like the speed, the costs fade with time, and not with the number of blocks. Otherwise, long
  // rows would lower the speed long before they raise the row length.
  pending_decay_ *= kCostDecay;
  if (usage.rows == last.rows) return;

  const double decay = std::exchange(pending_decay_, 1);
  recent_ = {.rows = decay * recent_.rows + usage.rows - last.rows,
             .nonzeros = decay * recent_.nonzeros + usage.nonzeros - last.nonzeros,
             .cpu_s = decay * recent_.cpu_s + usage.cpu_s - last.cpu_s};
}

SpeedReport RowCostMeter::report() const {
  const auto per_row = [this](double total) {
    return static_cast<std::uint64_t>(recent_.rows > 0 ? std::ceil(total / recent_.rows) : 0);
  };
  return {.row_length = std::max<std::uint64_t>(1, per_row(recent_.nonzeros)),
          .cpu_ns_per_row = per_row(1e9 * recent_.cpu_s),
          .millicpus = static_cast<std::uint64_t>(1e3 * last_.cpus)};
}

// An optimistic guess would make the others seem slow. But a member that has completed its part of
// a short epoch cannot measure for any longer.
SpeedReport SpeedMonitor::report() const {
  SpeedReport report = costs_.report();
  const bool is_certain = meter_.completed_s() > (has_waited_ ? 0 : kMinBusyS);
  if (is_certain) report.rows_per_second = static_cast<std::uint64_t>(meter_.speed());
  return report;
}

bool SpeedMonitor::is_measured() const { return meter_.busy_s() >= kMinBusyS; }

void SpeedMonitor::measure_costs() {
  if (const auto& read_usage = local_.options().read_usage) costs_.add(read_usage());
}

/// Records `elapsed_s` more seconds of a wait. If the wait has ended, returns the time before its
/// end in which this process did not run, as under a CPU quota, and so may have prolonged it.
double SpeedMonitor::measure_stall(double elapsed_s) {
  const double tick_s = std::chrono::duration<double>(local_.timeouts().tick_interval()).count();
  const double running_s = std::min(elapsed_s, tick_s);
  stalled_s_ = std::max(0.0, stalled_s_ + (elapsed_s - running_s) - running_s);
  return is_waiting_ ? 0 : std::exchange(stalled_s_, 0);
}

double SpeedMonitor::measure(bool awaits_others, double averaging_s, Instant now) {
  const std::chrono::duration<double> elapsed = now - std::exchange(measured_at_, now);
  const std::uint64_t rows = feeder_.published_rows() - published_rows_;
  published_rows_ += rows;

  // A waiting member keeps its speed, so that the others can compare theirs with it. But if
  // messages queue up at this member, it is waiting for its own link. The same holds for a member
  // that waits for lost deltas, whose sender may be at fault.
  is_idle_ = feeder_.is_idle();
  const bool awaits_network = awaits_others || feeder_.is_out_of_rows();
  const bool is_delayed = awaits_network && local_.peers().find_own_delay() < kMaxOwnDelay;
  const bool was_waiting = std::exchange(is_waiting_, is_idle_ || is_delayed);
  const double busy_s = was_waiting ? measure_stall(elapsed.count()) : elapsed.count();
  meter_.add(rows, busy_s, averaging_s);
  has_waited_ = (has_waited_ || is_waiting_) && meter_.completed_s() > 0;

  // A freeze or a standby says nothing about the speed, so the measurement starts anew.
  if (elapsed <= kHeartbeatFreshness) return busy_s;
  restart();
  stalled_s_ = 0;
  return 0;
}

std::vector<double> SpeedMonitor::list_speeds() const {
  const SpeedReport own = costs_.report();
  const bool has_other_rows = feeder_.partition_sampler().has_value();
  std::vector<double> speeds{meter_.speed()};
  for (const auto& [id, peer] : local_.peers().in_run()) {
    const auto& running = peer.heartbeat.running;
    if (running && running->speed.rows_per_second > 0) {
      speeds.push_back(estimate_speed_on_own_rows(running->speed, own, has_other_rows));
    }
  }
  std::ranges::sort(speeds);
  return speeds;
}

}  // namespace hogwild::sgd
