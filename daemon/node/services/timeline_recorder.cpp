#include "daemon/node/services/timeline_recorder.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "daemon/report/report_types.hpp"

namespace hogwild::daemon {
namespace {

constexpr std::chrono::milliseconds kRateSampleInterval{500};
/// The longest time that one sample stands for. If this node stalls for longer, it does not know
/// what the others did meanwhile.
constexpr double kMaxSampleSeconds = 3;

}  // namespace

void TimelineRecorder::start() {
  timeline_ = {};
  sampled_at_s_ = context_.run_status().elapsed_s;
  if (is_sampling_) return;
  is_sampling_ = true;
  schedule_sample();
}

void TimelineRecorder::record_event(std::string_view change, std::string name, std::string detail) {
  const sgd::RunState* run = context_.run().state();
  if (run == nullptr || context_.run().phase() >= sgd::Phase::kConfirmed) return;
  timeline_.add_event({run->clock().elapsed_s(Clock::now()), std::string(change), std::move(name),
                       std::move(detail)});
}

void TimelineRecorder::schedule_sample() {
  context_.schedule(kRateSampleInterval, [this] {
    if (context_.run().phase() == sgd::Phase::kTraining) sample();
    is_sampling_ = context_.run().phase() < sgd::Phase::kConfirmed;
    if (is_sampling_) schedule_sample();
  });
}

void TimelineRecorder::sample() {
  const Instant now = Clock::now();
  const double now_s = context_.run_status().elapsed_s;
  timeline_.add_rates(std::max(sampled_at_s_, now_s - kMaxSampleSeconds), now_s,
                      current_rates(now));
  sampled_at_s_ = now_s;
}

// Returns the rows per second of each training member, by name. Without a coordinator, synchronous
// rounds stand still, so the list is empty.
std::vector<NodeRate> TimelineRecorder::current_rates(Instant now) const {
  if (context_.run_status().lacks_coordinator) return {};

  std::vector<NodeRate> rates{{context_.options.name, context_.run_status().local_rate}};
  for (const sgd::PeerStatus& peer : context_.run().list_peers(now)) {
    if (peer.is_training) rates.push_back({peer.name, peer.rate.value_or(0)});
  }
  std::ranges::sort(rates, node_name_less, &NodeRate::name);
  return rates;
}

}  // namespace hogwild::daemon
