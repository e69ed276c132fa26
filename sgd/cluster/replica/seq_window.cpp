#include "sgd/cluster/replica/seq_window.hpp"

#include <algorithm>
#include <cassert>

namespace hogwild::sgd {

SeqWindow::SeqWindow(std::uint64_t cumulative_ack, const std::vector<SeqRange>& selective_acks)
    : cumulative_ack_(cumulative_ack), highest_(cumulative_ack) {
  for (const SeqRange& range : selective_acks) {
    const std::uint64_t last = std::min(range.last, cumulative_ack + kSize);
    for (std::uint64_t seq = std::max(range.first, cumulative_ack + 1); seq <= last; ++seq) {
      if (can_insert(seq)) insert(seq);
    }
  }
}

void SeqWindow::insert(std::uint64_t seq) {
  assert(can_insert(seq));
  bits_[seq % kSize] = true;
  ++out_of_order_count_;
  highest_ = std::max(highest_, seq);

  // If `seq` has closed the first gap, move the cumulative ack up to the next gap.
  while (out_of_order_count_ > 0 && bits_[(cumulative_ack_ + 1) % kSize]) {
    ++cumulative_ack_;
    bits_[cumulative_ack_ % kSize] = false;
    --out_of_order_count_;
  }
}

std::vector<SeqRange> SeqWindow::selective_acks(std::size_t max_ranges) const {
  return find_ranges(/*after=*/0, highest_, /*is_received=*/true, max_ranges);
}

std::vector<SeqRange> SeqWindow::missing_ranges(std::uint64_t last, std::size_t max_ranges,
                                                std::uint64_t after) const {
  return find_ranges(after, std::min(last, cumulative_ack_ + kSize), /*is_received=*/false,
                     max_ranges);
}

std::uint64_t SeqWindow::missing_count(std::uint64_t last) const {
  assert(last >= highest());
  return last <= cumulative_ack_ ? 0 : last - cumulative_ack_ - out_of_order_count_;
}

std::vector<SeqRange> SeqWindow::find_ranges(std::uint64_t after, std::uint64_t last,
                                             bool is_received, std::size_t max_ranges) const {
  std::vector<SeqRange> found;
  for (std::uint64_t seq = std::max(after, cumulative_ack_) + 1; seq <= last; ++seq) {
    if (bits_[seq % kSize] != is_received) continue;

    const bool extends_last_range = !found.empty() && found.back().last + 1 == seq;
    if (extends_last_range) {
      found.back().last = seq;
    } else if (found.size() < max_ranges) {
      found.push_back({seq, seq});
    } else {
      break;
    }
  }
  return found;
}

}  // namespace hogwild::sgd
