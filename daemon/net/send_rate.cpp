#include "daemon/net/send_rate.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

namespace hogwild::daemon {
namespace {

/// Bytes per second. A status to each of some peers must always pass.
constexpr double kLeast = 20e3;
constexpr double kFirst = 1e6;
constexpr std::chrono::milliseconds kShortest{100};
/// In the first second, members report every 10 ms what arrived. Until too much was sent, the rate
/// doubles each time, and the data on the way are limited.
constexpr std::chrono::seconds kBeginning{1};
constexpr std::chrono::milliseconds kShortestAtFirst{8};
constexpr double kOnTheWayAtFirst = 0.03;  // seconds
constexpr double kLargestDatagram = 1200;
/// The fewest datagrams that allow a conclusion about a path.
constexpr std::uint32_t kFewest = 30;
/// May always be sent at once: a few datagrams.
constexpr double kFewBytes = 5e3;
/// Bytes that may always be on the way: what is new in a small model, for some peers.
constexpr double kFewNews = 150e3;
/// In vain, before the loss counts as none of this node's making.
constexpr int kMostCuts = 2;
/// A loss that was none of this node's making is looked at again after some seconds.
constexpr double kDoubt = 0.995;

double seconds(SendRate::Instant::duration time) {
  return std::chrono::duration<double>(time).count();
}

}  // namespace

void Arrivals::restart_after(std::uint32_t sent) {
  first_.reset();
  newest_ = {.sent = sent};
}

void Arrivals::heard(Receipt receipt) {
  // Sent before restart_after(), or overtaken by a newer one.
  if (static_cast<std::int32_t>(receipt.sent - newest_.sent) < 0) return;
  if (receipt.arrived == 0) return;  // it does not know this node yet
  if (!first_) first_ = receipt;
  newest_ = receipt;
}

Receipt Arrivals::counted() const {
  if (!first_) return {};
  const std::uint32_t sent = newest_.sent - first_->sent;
  return {sent, std::min(sent, newest_.arrived - first_->arrived)};  // some may come twice
}

SendRate::SendRate(double most_bytes_per_second, Instant now)
    : most_(most_bytes_per_second),
      rate_(std::min(most_, kFirst)),
      news_{.kept_seconds = 0.02, .at = now},
      // Requests come every 50 ms.
      repairs_{.kept_seconds = 0.1, .at = now},
      control_{.kept_seconds = 0.1, .at = now},
      adapted_at_(now),
      capacity_(most_) {}

void SendRate::Allowance::refill(double rate, Instant now) {
  bytes = std::min(bytes + seconds(now - at) * rate, std::max(kept_seconds * rate, kFewBytes));
  at = now;
}

void SendRate::sent(std::size_t bytes) {
  news_.bytes -= static_cast<double>(bytes);
  used_bytes_ += static_cast<double>(bytes);
}

void SendRate::sent_control(std::size_t bytes, Instant now) {
  control_.refill(rate_ / 2, now);
  const double charged = std::min(static_cast<double>(bytes), control_.bytes);
  control_.bytes -= charged;
  news_.bytes -= charged;
  used_bytes_ += static_cast<double>(bytes);
}

bool SendRate::is_beginning(Instant now) const {
  return capacity_ == most_ && first_news_ && now - *first_news_ < kBeginning;
}

bool SendRate::may_send(Instant now, double bytes, double seconds) {
  if (!first_news_) first_news_ = now;
  if (is_beginning(now)) seconds = kOnTheWayAtFirst;
  news_.refill(rate_, now);
  const bool may = news_.bytes >= 0 && bytes <= kFewNews + rate_ * seconds;
  has_held_back_ |= !may;
  return may;
}

std::size_t SendRate::room_for_repairs(Instant now) {
  repairs_.refill(rate_, now);
  return static_cast<std::size_t>(std::max(repairs_.bytes, 0.0));
}

SendRate::Change SendRate::adapt(Instant now, Receipt counted) {
  const bool is_first = is_beginning(now);
  if (counted.sent < kFewest) return Change::kNone;
  if (now - adapted_at_ < (is_first ? kShortestAtFirst : kShortest)) return Change::kNone;
  const double lost = 1 - static_cast<double>(counted.arrived) / counted.sent;
  // What was sent stands in a queue: nothing is lost yet, and faster would be too fast.
  const bool is_queued = counted.arrived * kLargestDatagram < used_bytes_ / 3;
  if (is_first && is_queued && lost < 0.1) return Change::kNone;
  // The more datagrams, the less of it is chance.
  const double excess = lost - unavoidable_ - 0.1 - 1 / std::sqrt(counted.sent);
  const double used = used_bytes_ / seconds(now - adapted_at_);
  used_bytes_ = 0;
  adapted_at_ = now;
  const bool is_needed = std::exchange(has_held_back_, false) || used > rate_ / 2;
  if (!is_needed && used < rate_ / 4) {  // the rate follows what is used
    rate_ = std::max(4 * used, std::min(rate_, kFirst));
    return Change::kFaster;
  }
  // A cut follows an unusually bad sample, so by chance alone the next sample looks better.
  const double standard_error = std::sqrt(lost * (1 - lost) / counted.sent);
  const bool has_helped = !before_ || lost + 2 * standard_error < 0.75 * before_->lost;
  if (!has_helped && before_->cuts == kMostCuts) {
    rate_ = before_->rate;
    capacity_ = before_->capacity;
    unavoidable_ = lost;
    before_.reset();
  } else if (excess > 0 || !has_helped) {
    if (has_helped) before_ = {rate_, capacity_, lost, 0};
    before_->lost = std::max(before_->lost, lost);
    ++before_->cuts;
    // Less than what arrived, so that queues become empty.
    capacity_ = std::min(rate_, used) * std::max(1 - lost, 0.02);
    rate_ = std::clamp(0.7 * capacity_, std::min(kLeast, most_), most_);
    return Change::kSlower;
  } else {
    before_.reset();
    unavoidable_ *= kDoubt;
    const double growth = is_first ? 2 : rate_ < 0.7 * capacity_ ? 1.5 : 1.1;
    // A large model sends large bursts. If they arrived, the path can take more.
    if (is_needed) rate_ = std::min(std::max(rate_ * growth, used / 2), most_);
  }
  return Change::kFaster;
}

}  // namespace hogwild::daemon
