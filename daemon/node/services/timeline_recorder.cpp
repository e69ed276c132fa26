#include "daemon/node/services/timeline_recorder.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "daemon/report/report_types.hpp"
#include "http/util/json.hpp"

namespace hogwild::daemon {
namespace {

constexpr std::chrono::milliseconds kRateSampleInterval{500};
/// The longest time that one sample stands for. If this node stalls for longer, it does not know
/// what the others did meanwhile.
constexpr double kMaxSampleSeconds = 3;
/// A node that enters a run within this time has missed nothing that is worth fetching.
constexpr double kMaxMissedSeconds = 0.25;
constexpr std::size_t kMaxTimelineFetches = 3;

}  // namespace

void TimelineRecorder::start() {
  timeline_ = {};
  entered_at_s_ = sampled_at_s_ = context_.run().joined()->elapsed_s(NodeContext::Clock::now());
  context_.core->serve_timeline([this] { return encode_for_peer(); });
  lacks_earlier_part_ = entered_at_s_ > kMaxMissedSeconds;
  if (!lacks_earlier_part_) sampled_at_s_ = 0;
  fetch_attempts_ = 0;
  fetch_earlier_part();
  if (!std::exchange(is_sampling_, true)) schedule_sample();
}

void TimelineRecorder::record_event(std::string_view change, std::string name, std::string detail) {
  const sgd::RunContext* run = context_.run().joined();
  if (run == nullptr || run->phase() >= sgd::Phase::kConfirmed) return;
  timeline_.add_event({run->elapsed_s(NodeContext::Clock::now()), std::string(change),
                       std::move(name), std::move(detail)});
}

// ── Sampling ──

void TimelineRecorder::schedule_sample() {
  context_.schedule(kRateSampleInterval, [this] {
    if (context_.run().phase() == sgd::Phase::kTraining) sample();
    is_sampling_ = context_.run().phase() < sgd::Phase::kConfirmed;
    if (is_sampling_) schedule_sample();
  });
}

void TimelineRecorder::sample() {
  const Instant now = NodeContext::Clock::now();
  const double now_s = context_.run().joined()->elapsed_s(now);
  timeline_.add_rates(std::max(sampled_at_s_, now_s - kMaxSampleSeconds), now_s,
                      current_rates(now));
  sampled_at_s_ = now_s;
}

std::vector<NodeRate> TimelineRecorder::current_rates(Instant now) const {
  if (context_.lacks_coordinator()) return {};
  const sgd::Run& run = context_.run();
  std::vector<NodeRate> rates{{context_.options.name, run.local_rate()}};
  for (const auto& [id, peer] : run.peers().in_run()) {
    // A member that hangs keeps its last heartbeat until it is declared dead.
    if (peer.heartbeat.phase == sgd::Phase::kTraining && run.peers().is_fresh(peer, now))
      rates.push_back({peer.name, static_cast<double>(peer.heartbeat.rate)});
  }
  std::ranges::sort(rates, node_name_less, &NodeRate::name);
  return rates;
}

// ── The part of the run before this node entered it ──

void TimelineRecorder::fetch_earlier_part() {
  if (!lacks_earlier_part_ || fetch_attempts_ == kMaxTimelineFetches) return;
  const sgd::Peers& peers = context_.run().peers();
  std::vector<sgd::PeerId> members = peers.filter_in_run(
      [](const sgd::Peer& peer) { return peer.heartbeat.phase >= sgd::Phase::kTraining; });
  if (fetch_attempts_ >= members.size()) return;
  std::ranges::sort(members, {}, [&](sgd::PeerId id) { return peers.find(id)->start_time; });
  context_.core->request_timeline(members[fetch_attempts_++], context_.outbox);
}

Bytes TimelineRecorder::encode_for_peer() const {
  if (context_.run().spec() == nullptr) return {};
  const std::string text = http::format_json_value(
      {{"run", sgd::hex(context_.run().spec()->id)}, {"timeline", http::to_json(timeline())}});
  const auto bytes = std::as_bytes(std::span(text));
  return {bytes.begin(), bytes.end()};
}

void TimelineRecorder::on_fetched(std::span<const std::byte> response) {
  if (!lacks_earlier_part_ || context_.run().spec() == nullptr) return;
  const boost::json::value message =
      http::parse_json({reinterpret_cast<const char*>(response.data()), response.size()});
  const auto run = http::from_json<std::string>(http::get_member(message, "run"));
  if (run != sgd::hex(context_.run().spec()->id)) return fetch_earlier_part();
  lacks_earlier_part_ = false;
  const auto earlier = http::from_json<http::Timeline>(http::get_member(message, "timeline"));
  timeline_.prepend(earlier, entered_at_s_);
  // The member's last sample was taken a moment before this node entered the run. If this node has
  // no sample yet, its first one closes that gap.
  if (sampled_at_s_ == entered_at_s_) sampled_at_s_ = std::min(sampled_at_s_, earlier.end_seconds);
}

}  // namespace hogwild::daemon
