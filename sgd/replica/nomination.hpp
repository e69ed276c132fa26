#pragma once

#include <chrono>
#include <cstdint>
#include <set>

#include "sgd/replica/joined_run.hpp"

namespace hogwild::sgd {

/// Chooses the nominee: the member that measures a run, ends it, makes its final record, and
/// uploads its files if the maker of the record is gone.
///
/// It is the first live member in an order that is the same on all members: has test data, has
/// training data, started first. A nominee that does not do its task is skipped.
/// Threads: network thread only.
class Nomination {
 public:
  /// `run` must outlive this object.
  explicit Nomination(const JoinedRun& run) : run_(run) {}

  [[nodiscard]] PeerId nominee() const { return standing().nominee; }
  /// How many members would lead before this one.
  [[nodiscard]] std::size_t rank() const { return standing().rank; }

  /// The history should have another row by now.
  void row_is_due() { ++rows_due_; }
  /// It has one.
  void row_came() { rows_due_ = 0; }
  /// What a nominee that died left undone is due, too; one that was passed over may still do it.
  [[nodiscard]] bool has_row_to_make_up() const;
  /// To be called often. `rows`: of the history. Returns a nominee that is passed over from now on,
  /// or 0.
  [[nodiscard]] PeerId watch(std::size_t rows, Instant now);
  /// It did what was due after all: measuring may take long. It is trusted again, some times.
  void pardon(PeerId nominee);

 private:
  struct Standing {
    PeerId nominee;
    std::size_t rank;
  };
  [[nodiscard]] Standing standing() const;

  /// A task, and the member that should do it.
  struct Expected {
    PeerId of = 0;
    Phase phase = Phase::kNoRun;
    std::size_t rows = 0;
  };

  const JoinedRun& run_;
  Expected expected_;
  Instant expected_since_{};
  Instant watched_at_{};
  std::uint32_t rows_due_ = 0;  ///< since the newest row
  std::set<PeerId> passed_over_;
  std::uint32_t pardons_ = 0;
};

}  // namespace hogwild::sgd
