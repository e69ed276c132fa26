#pragma once

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace hogwild::sgd {

/// An inclusive range of sequence numbers.
struct SeqRange {
  std::uint64_t first = 0;
  std::uint64_t last = 0;

  friend bool operator==(const SeqRange&, const SeqRange&) = default;
};

/// The set of sequence numbers received from one origin (a process that publishes deltas). As in
/// TCP, it consists of a cumulative ack (all numbers up to it were received) and of selective acks
/// for numbers past the first gap.
///
/// Invariant: the set contains neither cumulative_ack() + 1 nor any number above
/// cumulative_ack() + kSize.
class SeqWindow {
 public:
  /// The maximum distance of a sequence number from the cumulative ack. This corresponds to 4.8 MB
  /// of full datagrams.
  static constexpr std::uint64_t kSize = 4096;

  /// Creates an empty set.
  SeqWindow() = default;
  /// Creates a set containing all numbers up to `cumulative_ack`, plus the ranges in
  /// `selective_acks`. Numbers outside the window are ignored.
  SeqWindow(std::uint64_t cumulative_ack, const std::vector<SeqRange>& selective_acks);

  [[nodiscard]] bool contains(std::uint64_t seq) const {
    return seq <= cumulative_ack_ || (seq - cumulative_ack_ <= kSize && bits_[seq % kSize]);
  }
  /// Returns true if `seq` is not yet in the set, and is at most kSize past the cumulative ack.
  [[nodiscard]] bool can_insert(std::uint64_t seq) const {
    return !contains(seq) && seq - cumulative_ack_ <= kSize;
  }
  /// Adds `seq` and advances the cumulative ack, in time proportional to the distance advanced.
  /// REQUIRES: can_insert(seq).
  void insert(std::uint64_t seq);

  [[nodiscard]] bool is_empty() const { return cumulative_ack_ == 0 && out_of_order_count_ == 0; }
  /// Returns the largest n such that the set contains all of 1 to n.
  [[nodiscard]] std::uint64_t cumulative_ack() const { return cumulative_ack_; }
  /// Returns the largest number in the set, or 0 if the set is empty.
  [[nodiscard]] std::uint64_t highest() const { return highest_; }
  /// Returns the first `max_ranges` received ranges past the cumulative ack, in ascending order.
  [[nodiscard]] std::vector<SeqRange> selective_acks(std::size_t max_ranges) const;
  /// Returns the first `max_ranges` ranges in (after, last] that were not received, in ascending
  /// order. Numbers past the window are omitted.
  [[nodiscard]] std::vector<SeqRange> missing_ranges(std::uint64_t last, std::size_t max_ranges,
                                                     std::uint64_t after = 0) const;
  /// Returns the number of missing sequence numbers up to `last`, including those beyond the
  /// window.
  /// REQUIRES: last >= highest().
  [[nodiscard]] std::uint64_t missing_count(std::uint64_t last) const;

 private:
  /// Returns the received ranges if `is_received` is true, and the missing ranges otherwise. Only
  /// numbers in (after, last] that are above the cumulative ack are considered.
  [[nodiscard]] std::vector<SeqRange> find_ranges(std::uint64_t after, std::uint64_t last,
                                                  bool is_received, std::size_t max_ranges) const;

  std::uint64_t cumulative_ack_ = 0;
  std::uint64_t highest_ = 0;
  std::uint64_t out_of_order_count_ = 0;  ///< the number of set bits in bits_
  std::bitset<kSize> bits_;               ///< a ring buffer, indexed by seq % kSize
};

}  // namespace hogwild::sgd
