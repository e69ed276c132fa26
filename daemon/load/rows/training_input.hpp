#pragma once

#include <cstdint>
#include <memory>

#include "daemon/load/rows/load_options.hpp"
#include "daemon/load/rows/test_input.hpp"
#include "sgd/job/local_data.hpp"

namespace hogwild::daemon {

using SharedEncoding = std::shared_ptr<const sgd::Encoding>;

/// The training rows of one process until they are encoded. Each mode of reading implements this
/// interface, and adds its own steps for the time before a run exists.
class TrainingInput {
 public:
  virtual ~TrainingInput() = default;

  /// Describes the rows that have been read so far. Its `has_test` refers to held-out rows.
  [[nodiscard]] virtual const sgd::LocalData& description() const = 0;
  /// Returns the memory of the rows that await encoding.
  [[nodiscard]] virtual std::uint64_t count_resident_bytes() const = 0;
  /// Returns true if the encoded rows keep growing in memory during training.
  [[nodiscard]] virtual bool loads_on_demand() const { return false; }

  /// Reads the rows again if they were converted with another recipe than the run `spec` uses.
  [[nodiscard]] virtual DataResult<void> adopt_recipe(const sgd::RunSpec& /*spec*/) { return {}; }
  /// Returns the training rows and the held-out rows of the run `spec`, which `threads` workers
  /// will train on. May be called again for another run.
  [[nodiscard]] virtual DataResult<sgd::EncodedRows> encode(const sgd::RunSpec& spec,
                                                            const SharedEncoding& encoding,
                                                            unsigned threads) = 0;
};

/// The input of a node without training files. Such a node may download rows; see download.hpp.
class NoInput final : public TrainingInput {
 public:
  const sgd::LocalData& description() const override { return description_; }
  std::uint64_t count_resident_bytes() const override { return 0; }
  DataResult<sgd::EncodedRows> encode(const sgd::RunSpec&, const SharedEncoding&,
                                      unsigned) override {
    return {};
  }

 private:
  sgd::LocalData description_;
};

/// Checks the options and the `test` files against the recipe of `source`, which has been opened
/// but not read yet. A shard must wait with this call until it has the common recipe.
[[nodiscard]] DataResult<void> validate_before_reading(sgd::Source& source,
                                                       const LoadOptions& options, TestInput& test);

/// Records in `description` the recipe in `findings`, and whether the labels must decide between
/// classification and regression.
void record_recipe(const sgd::SourceFindings& findings, const LoadOptions& options,
                   sgd::LocalData& description);

/// Validates the labels of `summary`, adds the ranges of the recipe and the test fingerprint from
/// `description` to the summary, and stores it there.
[[nodiscard]] DataResult<void> record_summary(sgd::DataSummary summary, const LoadOptions& options,
                                              sgd::LocalData& description);

/// Checks that `rows`, which come from the input `name`, are as many as the run `spec` has.
[[nodiscard]] DataResult<void> validate_row_count(const sgd::TrainingRows& rows,
                                                  const sgd::RunSpec& spec,
                                                  const std::string& name);

}  // namespace hogwild::daemon
