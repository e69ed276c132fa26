#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <variant>
#include <vector>

#include "sgd/cluster/reduce/collector.hpp"
#include "sgd/cluster/start/first_snapshot.hpp"
#include "sgd/cluster/start/job_choice.hpp"

namespace hogwild::sgd {

/// Collects statistics over all rows for the member that creates a run.
///
/// A run's scales and defaults are derived from all rows, but when the rows are divided, no single
/// member reads them all. The creator therefore queries the *readers*, which are the members with
/// training rows:
///
/// * With --split, each reader parses some segments of the input, and answers with their summary.
///   For tables and text, the readers first confirm or correct their recipe; see row_evidence.hpp.
/// * With --shard, each reader answers with the summary of its shard. Tables and text data take
///   several rounds, because the readers must first agree on one recipe. For example, a column may
///   look numeric in one shard and categorical in another.
/// * Otherwise the creator has read all rows itself, and sends no request.
///
/// A large multiclass model takes one more request, for the features that occur with each class.
///
/// Thread safety: network thread only.
class StatisticsExchange {
 public:
  /// The reason why the statistics are not complete yet, or never will be.
  using Obstacle = std::variant<Wait, Refusal>;

  /// Both arguments must outlive this object.
  StatisticsExchange(LocalMember& local, ReduceCollector& collector)
      : local_(local), collector_(collector) {}

  /// Sends any pending requests to the `readers`, and processes their answers. Returns nullopt once
  /// the statistics are complete. Call it on every tick while this member is the creator.
  [[nodiscard]] std::optional<Obstacle> step(const std::vector<PeerId>& readers, Instant now,
                                             RunOutbox& out);
  /// Adds the statistics, the partitions and the reading time to `plan`.
  /// REQUIRES: the last call to step() returned nullopt.
  void complete_plan(Instant now, RunPlan& plan) const;

  /// Returns true if this member is waiting for answers and all readers are responsive.
  [[nodiscard]] bool is_collecting() const { return is_collecting_; }
  /// Makes is_collecting() return false until a later call to step() waits for answers again.
  /// Answers received so far are kept.
  void pause() { is_collecting_ = false; }
  /// Frees the statistics, which a member in a run no longer needs.
  void drop_total() { total_.reset(); }

 private:
  // These functions are documented at their definitions.
  [[nodiscard]] std::vector<Partition> list_partitions(const std::vector<PeerId>& readers) const;
  [[nodiscard]] std::optional<Wait> await_statistics(const std::vector<PeerId>& readers,
                                                     Instant now, RunOutbox& out);
  [[nodiscard]] bool ask_to_review_evidence();
  [[nodiscard]] std::optional<Wait> await_own_review(Instant now, RunOutbox& out);
  [[nodiscard]] Wait wait_for_readers();
  void start_reduction(ReduceRequest request);
  [[nodiscard]] std::optional<Obstacle> agree_on_recipe(Instant now);
  [[nodiscard]] std::optional<Refusal> validate_zone_rules() const;
  [[nodiscard]] bool ask_for_class_pairs();

  LocalMember& local_;
  ReduceCollector& collector_;
  std::vector<Partition> partitions_;  ///< The last result of list_partitions().
  /// When the members were asked to read the partitions in `partitions_`.
  Instant reading_since_{};
  std::optional<ReduceAnswer> total_;             ///< The statistics of all `partitions_`.
  std::shared_ptr<const ReduceRequest> request_;  ///< The current request, if any.
  bool is_collecting_ = false;
};

}  // namespace hogwild::sgd
