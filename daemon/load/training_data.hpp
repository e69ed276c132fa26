#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>

#include "daemon/load/data_notes.hpp"
#include "sgd/job/local_data.hpp"
#include "sgd/job/stages/job_rows.hpp"
#include "sgd/rows/training/encoding.hpp"

namespace hogwild::daemon {

/// The rows of one process in the form that the learner reads. Copies share the rows.
struct TrainingData {
  sgd::LocalData description{};
  std::shared_ptr<const sgd::Encoding> encoding{};  ///< Null until the rows are encoded.
  std::optional<sgd::TrainingRows> train{};
  std::optional<sgd::TrainingRows> test{};
  /// The accuracy of always predicting the largest class of `test`, if that is known.
  std::optional<double> majority_accuracy{};
  double reading_s = 0;  ///< The time that `hogwild local` took to load them.
  /// The number of threads whose copies of the model fit into memory, if that is below --threads.
  std::optional<unsigned> max_threads{};
  LoadNotes notes{};  ///< Messages for the user from the last loading step.

  /// Returns how many of the `requested` threads may train on these rows.
  [[nodiscard]] unsigned limit_threads(unsigned requested) const {
    return std::min(requested, max_threads.value_or(requested));
  }
  /// Returns the number of test labels that no training row has.
  [[nodiscard]] std::uint64_t count_unknown_test_labels() const {
    return test ? test->labels().unseen_count() : 0;
  }
};

/// Returns a view of the rows in `data`, which must outlive it.
[[nodiscard]] inline sgd::JobRows to_job_rows(const TrainingData& data) {
  return {data.train ? &*data.train : nullptr, data.test ? &*data.test : nullptr};
}

}  // namespace hogwild::daemon
