#pragma once

#include "daemon/load/rows/raw_rows.hpp"
#include "daemon/load/rows/test_input.hpp"
#include "daemon/load/rows/training_input.hpp"

namespace hogwild::daemon {

/// The input of a process that reads all training rows, and can therefore plan a run alone. This is
/// the mode of `train` and `local`, and the default for a node.
class WholeInput final : public TrainingInput {
 public:
  /// All references must outlive this object.
  WholeInput(const LoadOptions& options, const MemoryBudget& budget, TestInput& test,
             LoadNotes& notes);
  /// Creates the input for rows that another process has `loaded`. Do not call open() on it.
  WholeInput(const LoadOptions& options, const MemoryBudget& budget, TestInput& test,
             LoadNotes& notes, const sgd::LocalData& loaded);

  /// Reads, validates and summarizes all rows, and returns the result of sgd::derive_spec().
  [[nodiscard]] DataResult<sgd::RunSpec> open();
  /// Returns the files that open() has read.
  [[nodiscard]] const LocatedInput& located() { return rows_.reader().located(); }

  const sgd::LocalData& description() const override { return description_; }
  std::uint64_t count_resident_bytes() const override { return rows_.count_resident_bytes(); }
  DataResult<sgd::EncodedRows> encode(const sgd::RunSpec& spec, const SharedEncoding& encoding,
                                      unsigned threads) override;

 private:
  [[nodiscard]] DataResult<void> read();
  [[nodiscard]] DataResult<void> summarize();
  [[nodiscard]] DataResult<sgd::RunSpec> derive_spec();

  const LoadOptions& options_;
  TestInput& test_;
  LoadNotes& notes_;
  RawRows rows_;
  sgd::LocalData description_;
};

}  // namespace hogwild::daemon
