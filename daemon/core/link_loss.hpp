#pragma once

#include <bitset>
#include <optional>
#include <span>

#include "daemon/core/congestion.hpp"

namespace hogwild::daemon {

/// Tells whether one direction of the link to a member keeps losing far more datagrams than the
/// links to the other members. An outage does not count, however long it is, because all of its
/// losses are reported in the one period in which it ends.
class LinkLoss {
 public:
  /// Ends a period, after which the link has the cumulative counts `total`. If the receiver
  /// `was_busy`, its own queue may have lost the datagrams, so the period says nothing.
  void end_period(DeliveryReceipt total, bool was_busy);
  /// Compares each link's loss in the last period with the loss on the other `links`.
  static void compare(std::span<LinkLoss* const> links);

  /// Returns the fraction that the link has recently lost, or nullopt if it is like the others.
  [[nodiscard]] std::optional<double> excessive_loss() const { return excessive_loss_; }
  /// Returns the fraction that the link has lost in the last period that could be measured.
  [[nodiscard]] double last_loss() const { return last_loss_; }

 private:
  std::optional<DeliveryReceipt> total_;
  // The last period. Both counts are 0 if it says nothing.
  double sent_ = 0;
  double lost_ = 0;

  double last_loss_ = 0;
  std::bitset<5> bad_periods_;  ///< Bit 0 is the last period.
  std::optional<double> excessive_loss_;
};

}  // namespace hogwild::daemon
