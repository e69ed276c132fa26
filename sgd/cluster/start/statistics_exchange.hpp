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

/// Gets the statistics of all rows for the member that creates a run.
///
/// The scales and the defaults of a run follow from all rows, but with divided rows no member reads
/// them all. The creator therefore asks the *readers*, the members with training rows:
///
/// * With --split, each reader parses some segments of the input, and answers with their summary.
/// * With --shard, each reader answers with the summary of its shard. Tables and texts take several
///   rounds, because the readers must first agree on one recipe: a column may look like numbers in
///   one shard, and like categories in another.
/// * Otherwise the creator has read all rows itself, and sends no request.
///
/// Thread safety: network thread only.
class StatisticsExchange {
 public:
  /// The reason why the statistics are not complete yet, or never will be.
  using Obstacle = std::variant<Wait, Refusal>;

  /// Both arguments must outlive this object.
  StatisticsExchange(LocalMember& local, ReduceCollector& collector)
      : local_(local), collector_(collector) {}

  /// Sends the requests that are due to the `readers`, and takes in their answers. Returns nothing
  /// once the statistics are complete. Call it on every tick in which this member is the creator.
  [[nodiscard]] std::optional<Obstacle> step(const std::vector<PeerId>& readers, Instant now,
                                             RunOutbox& out);
  /// Adds the statistics, the partitions and the time of reading to `plan`.
  /// REQUIRES: the last step() has returned nothing.
  void complete_plan(Instant now, RunPlan& plan) const;

  /// Returns true if this member waits for answers, and no reader fails to respond.
  [[nodiscard]] bool is_collecting() const { return is_collecting_; }
  /// Makes is_collecting() false until a later step() waits for answers. Keeps the answers so far.
  void pause() { is_collecting_ = false; }
  /// Frees the statistics, which a member in a run no longer needs.
  void drop_total() { total_.reset(); }

 private:
  // These functions are documented at their definitions.
  [[nodiscard]] std::vector<Partition> list_partitions(const std::vector<PeerId>& readers) const;
  [[nodiscard]] std::optional<Wait> await_statistics(const std::vector<PeerId>& readers,
                                                     Instant now, RunOutbox& out);
  [[nodiscard]] Wait wait_for_readers();
  void start_reduction(ReduceKind kind,
                       std::shared_ptr<const ShardStatistics> shard_statistics = nullptr,
                       std::vector<std::uint64_t> segment_starts = {});
  [[nodiscard]] std::optional<Obstacle> agree_on_recipe(Instant now);

  LocalMember& local_;
  ReduceCollector& collector_;
  std::vector<Partition> partitions_;  ///< The last result of list_partitions().
  Instant reading_since_{};            ///< When the members were asked to read `partitions_`.
  std::optional<ReduceAnswer> total_;  ///< The statistics of all `partitions_`.
  /// The merged statistics that the current request has sent to the shards, if any.
  std::shared_ptr<const ShardStatistics> shard_statistics_;
  bool has_sent_starts_ = false;  ///< True if that request has the segment starts.
  bool is_collecting_ = false;
};

}  // namespace hogwild::sgd
