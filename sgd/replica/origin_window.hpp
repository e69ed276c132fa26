#pragma once

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace hogwild::sgd {

/// Sequence numbers first..last, both included.
struct SeqRange {
  std::uint64_t first = 0;
  std::uint64_t last = 0;

  friend bool operator==(const SeqRange&, const SeqRange&) = default;
};

/// Which of one origin's datagrams were applied: all up to contiguous(), and some after it.
///
/// Invariant: contiguous() + 1 is not applied; nothing past contiguous() + kWindow is.
class SeqWindow {
 public:
  /// How far past the first gap a datagram is still taken: 5.6 MB of datagrams.
  static constexpr std::uint64_t kSize = 4096;

  /// Nothing applied.
  SeqWindow() = default;
  /// Everything up to `contiguous` applied, and `beyond` it. Ranges outside the window are cut off.
  SeqWindow(std::uint64_t cumulative_ack, const std::vector<SeqRange>& selective_acks);

  [[nodiscard]] bool contains(std::uint64_t seq) const {
    return seq <= cumulative_ack_ || (seq - cumulative_ack_ <= kSize && bits_[seq % kSize]);
  }
  /// Whether `seq` is not applied, and within the window.
  [[nodiscard]] bool can_insert(std::uint64_t seq) const {
    return !contains(seq) && seq - cumulative_ack_ <= kSize;
  }
  /// Marks `seq` as applied. REQUIRES: accepts(seq). Cost: O(seqs that become contiguous).
  void insert(std::uint64_t seq);

  /// Whether nothing is in it.
  [[nodiscard]] bool is_empty() const { return cumulative_ack_ == 0 && out_of_order_count_ == 0; }
  [[nodiscard]] std::uint64_t cumulative_ack() const { return cumulative_ack_; }
  /// The largest applied number.
  [[nodiscard]] std::uint64_t highest() const { return highest_; }
  /// Applied ranges past contiguous(), ascending, at most `most`.
  [[nodiscard]] std::vector<SeqRange> selective_acks(std::size_t max_ranges) const;
  /// Ranges after `after` up to `last` that are not applied, ascending, at most `most`, within the
  /// window.
  [[nodiscard]] std::vector<SeqRange> missing_ranges(std::uint64_t last, std::size_t max_ranges,
                                              std::uint64_t after = 0) const;
  /// How many up to `last` are not applied, past the window included.
  [[nodiscard]] std::uint64_t missing_count(std::uint64_t last) const;

 private:
  /// Ranges of (after, last] past contiguous whose bit is `wanted`.
  [[nodiscard]] std::vector<SeqRange> find_ranges(std::uint64_t after, std::uint64_t last, bool is_received,
                                             std::size_t max_ranges) const;

  std::uint64_t cumulative_ack_ = 0;
  std::uint64_t highest_ = 0;
  std::uint64_t out_of_order_count_ = 0;  ///< bits that are set
  std::bitset<kSize> bits_;         ///< a ring, by seq mod kWindow
};

}  // namespace hogwild::sgd
