#include "sgd/rows/training/encoding.hpp"

#include <algorithm>
#include <atomic>
#include <numeric>
#include <optional>
#include <span>
#include <utility>

#include "sgd/base/parallel.hpp"
#include "sgd/rows/training/row_sorter.hpp"

namespace hogwild::sgd {
namespace {

/// The features that have a mean. They are frequent, so their indices are small.
struct CentredFeatures {
  std::vector<std::uint32_t> indices;
  /// 1 for each centred index, and otherwise 0. The last element is 0, and stands for all larger
  /// indices, so that the table stays in the CPU cache.
  std::vector<std::uint8_t> flags;

  explicit CentredFeatures(std::span<const Encoding::Scale> scales) {
    for (std::uint32_t index = 0; index < scales.size(); ++index) {
      if (scales[index].mean != 0.0F) indices.push_back(index);
    }
    flags.resize(indices.empty() ? 1 : std::size_t{indices.back()} + 2);
    for (const std::uint32_t index : indices) flags[index] = 1;
  }
};

/// Converts the rows of one batch: it replaces feature ids by indices, centres and scales the
/// values, and drops the unknown features, which have no index. Not thread-safe.
class RowEncoder {
 public:
  RowEncoder(const RowMatrix& rows, const Encoding& encoding, const CentredFeatures& centred)
      : rows_(rows),
        scales_(encoding.scales),
        centred_(centred),
        indices_(encoding.index.to_indices(rows.all_features())),
        has_same_columns_(rows.is_dense() &&
                          std::ranges::equal(rows.all_features(), encoding.index.features())) {}

  /// Returns true if write_sparse() writes one entry for each stored value of a known feature.
  [[nodiscard]] bool keeps_known_entries() const {
    return centred_.indices.empty() && !rows_.is_dense();
  }

  /// Returns the number of entries that write_sparse() writes for `row`.
  [[nodiscard]] std::size_t count_entries(std::size_t row) const {
    if (keeps_known_entries()) {
      const std::span indices(find_indices(row), rows_.values(row).size());
      return indices.size() -
             static_cast<std::size_t>(std::ranges::count(indices, FeatureIndex::kNoIndex));
    }

    // Each centred feature gets an entry, whether or not the row has that feature.
    const std::span<const std::uint8_t> flags = centred_.flags;
    std::size_t count = centred_.indices.size();
    for_each_known(row, [&count, flags](std::size_t index, float /*value*/) {
      count += 1U - flags[std::min(index, flags.size() - 1)];
    });
    return count;
  }

  /// Writes the entries of `row` as feature indices and scaled values. Returns the number of values
  /// whose features are unknown (have no index). REQUIRES: values.size() == count_entries(row).
  std::size_t write_sparse(std::size_t row, std::uint32_t* indices, std::span<float> values) {
    // Text usually has one factor for all features and no centring, which allows faster loops.
    const bool has_common_scale = scales_.size() == 1;
    if (has_common_scale) {
      const bool keeps_all_entries = rows_.values(row).size() == values.size();
      if (keeps_all_entries) return write_all(row, indices, values);
      if (!rows_.is_dense()) return write_known(row, indices, values);
    }

    std::size_t count = 0;
    const auto write = [&, scales = scales_](std::uint32_t index, float value) {
      const auto [mean, factor] = scales[std::min<std::size_t>(index, scales.size() - 1)];
      indices[count] = index;
      values[count] = (value - mean) * factor;
      ++count;
    };
    const std::size_t unknown = for_each_known(row, write);
    if (count == values.size()) return unknown;

    // The remaining entries are for centred features that are absent from the row, because centring
    // makes their implicit 0 nonzero. Mark the features that are present, and then write the
    // others. The mark is the row number, so it never needs clearing. All features beyond the last
    // centred feature share one extra mark.
    if (centred_.indices.empty()) return unknown;
    const std::size_t shared_mark = centred_.flags.size() - 1;
    last_row_with_feature_.resize(shared_mark + 1, SIZE_MAX);
    std::size_t* const marks = last_row_with_feature_.data();
    for (const std::size_t index : std::span(indices, count)) {
      marks[std::min(index, shared_mark)] = row;
    }

    // The entry of a present feature is overwritten by the next entry. A branch would be
    // unpredictable.
    for (const std::uint32_t* next = centred_.indices.data(); count < values.size(); ++next) {
      write(*next, 0.0F);
      count -= marks[*next] == row ? 1U : 0U;
    }
    return unknown;
  }

  /// Writes `row` with one value for each feature index. Returns the number of its nonzeros whose
  /// features are unknown.
  std::size_t write_dense(std::size_t row, std::span<float> values) const {
    // Unless the input already has the layout of the output, move each value to its index first.
    const float* unscaled = rows_.values(row).data();
    std::size_t unknown = 0;
    if (!has_same_columns_) {
      std::ranges::fill(values, 0.0F);
      const std::uint32_t* index = find_indices(row);
      for (const float value : rows_.values(row)) {
        if (*index != FeatureIndex::kNoIndex) {
          values[*index] = value;
        } else if (value != 0.0F) {
          ++unknown;
        }
        ++index;
      }
      unscaled = values.data();
    }

    // The leading features have individual scales. All other features share the last factor.
    const std::size_t individual = scales_.size() - 1;
    for (std::size_t j = 0; j < individual; ++j) {
      values[j] = (unscaled[j] - scales_[j].mean) * scales_[j].factor;
    }
    const float factor = scales_.back().factor;
    for (std::size_t j = individual; j < values.size(); ++j) values[j] = unscaled[j] * factor;
    return unknown;
  }

 private:
  /// Returns the feature indices of `row`, parallel to its values.
  [[nodiscard]] const std::uint32_t* find_indices(std::size_t row) const {
    return indices_.data() + (rows_.is_dense() ? 0 : rows_.offset(row));
  }

  /// Implements write_sparse() for a row that keeps all its entries, if all features have the same
  /// scale. The compiler vectorizes these loops.
  std::size_t write_all(std::size_t row, std::uint32_t* indices, std::span<float> values) const {
    std::copy_n(find_indices(row), values.size(), indices);
    std::ranges::transform(rows_.values(row), values.begin(),
                           [factor = scales_[0].factor](float value) { return value * factor; });
    return static_cast<std::size_t>(
        std::count(indices, indices + values.size(), FeatureIndex::kNoIndex));
  }

  /// Implements write_sparse() for a sparse row with unknown features, if all features have the
  /// same scale. The entry of an unknown feature is overwritten by the next entry.
  std::size_t write_known(std::size_t row, std::uint32_t* indices, std::span<float> values) const {
    const std::uint32_t* const found = find_indices(row);
    const std::span<const float> unscaled = rows_.values(row);
    const float factor = scales_[0].factor;
    for (std::size_t from = 0, to = 0; to < values.size(); ++from) {
      indices[to] = found[from];
      values[to] = unscaled[from] * factor;
      to += found[from] != FeatureIndex::kNoIndex ? 1U : 0U;  // A branch would be unpredictable.
    }
    return unscaled.size() - values.size();
  }

  /// Calls visit(index, value) for the entries of `row` that have an index, and counts the others.
  template <class Visit>
  std::size_t for_each_known(std::size_t row, const Visit& visit) const {
    std::size_t unknown = 0;
    const auto visit_known = [&](std::uint32_t index, float value) {
      if (index != FeatureIndex::kNoIndex) {
        visit(index, value);
      } else {
        ++unknown;
      }
    };

    const std::uint32_t* const indices = find_indices(row);
    const std::span<const float> values = rows_.values(row);
    if (rows_.is_dense()) {
      for (std::size_t i = 0; i < values.size(); ++i) {
        if (values[i] != 0.0F) visit_known(indices[i], values[i]);
      }
    } else {
      for (std::size_t i = 0; i < values.size(); ++i) visit_known(indices[i], values[i]);
    }
    return unknown;
  }

  const RowMatrix& rows_;
  std::span<const Encoding::Scale> scales_;
  const CentredFeatures& centred_;
  Array<std::uint32_t> indices_;  ///< Parallel to rows_.all_features().
  bool has_same_columns_;         ///< True if `rows_` is dense, and column j has the index j.
  /// For each index, the last row that had the feature.
  std::vector<std::size_t> last_row_with_feature_;
};

/// Returns the number of nonzeros by which the dense or the sparse layout is chosen for `rows`.
/// Excluding the features that --min-count drops takes a pass over all rows. That pass is skipped
/// if the rows are sparse even with these features.
std::uint64_t estimate_encoded_nonzeros(const RowSelection& rows, const Encoding& encoding,
                                        unsigned threads) {
  const FeatureIndex& index = encoding.index;
  const std::uint64_t all = rows.nonzero_count();
  if (!encoding.drops_features || !is_dense_enough(all, rows.row_count(), index.size())) return all;

  const auto count = [&](std::uint64_t& kept, const RowBatch& batch, std::size_t row,
                         std::uint64_t /*number*/) {
    batch.rows.for_each_nonzero(row, [&](std::uint32_t id, float /*value*/) {
      kept += index.to_index(id) != FeatureIndex::kNoIndex ? 1U : 0U;
    });
  };
  const auto counts = rows.fold_ranges<std::uint64_t>(threads, count);
  return std::reduce(counts.begin(), counts.end());
}

/// A batch between the two rounds in which its run is written.
struct OpenBatch {
  std::size_t index;
  RowLabels labels;
  RowEncoder encoder;
  Array<std::uint32_t> lengths;  ///< The number of entries of each row after encoding.
};

/// Builds the TrainingRows of one RowSelection. Different runs may be written concurrently.
class SelectionEncoder {
 public:
  /// Chooses the layout of the rows. All arguments must outlive this object.
  SelectionEncoder(const RowSelection& rows, const Encoding& encoding, const EncodeOptions& options)
      : rows_(rows), encoding_(encoding), options_(options) {}

  /// Returns about the size of the records of all rows.
  [[nodiscard]] std::uint64_t estimate_bytes() const {
    const std::uint64_t rows = rows_.row_count();
    return sizeof(std::uint32_t) *
           format_.count_words({.rows = rows,
                                .entries = is_dense() ? rows * format_.dense_columns : nonzeros_,
                                .positives = format_.has_positives ? rows : 0});
  }

  /// Prepares for `run_count` calls of write_run().
  void begin(std::size_t run_count, const SortPlan& plan, RowStore& scratch) {
    const std::uint64_t bytes = estimate_bytes();
    sorter_.emplace(format_, run_count, plan.count_pieces(bytes), bytes, scratch);
  }

  /// Encodes the selected rows of `batches` as the run with the number `run`.
  void write_run(std::size_t run, std::span<OpenBatch> batches) {
    RowSorter::RunWriter writer(*sorter_, run);
    for (OpenBatch& batch : batches) measure(batch, writer);
    writer.allocate();
    for (OpenBatch& batch : batches) write(batch, writer);
  }

  /// Returns the number of values whose features have no index.
  [[nodiscard]] std::uint64_t unknown_entries() const { return unknown_entries_; }

  /// Sorts the rows into `store`. `unseen` has the labels that they were encoded with.
  [[nodiscard]] TrainingRows finish(RowStore& store, const SortPlan& plan,
                                    const std::vector<float>& unseen) && {
    SortedRows sorted = std::move(*sorter_).finish(store, plan.threads, options_.progress);
    if (is_dense()) sorted.matrix.set_nonzero_count(dense_nonzeros_);

    RowLabels labels(std::move(sorted.labels), encoding_.labels, unseen, options_.threads);
    if (is_train_) labels.set_mean_weight(encoding_.mean_weight, encoding_.mean_squared_weight);
    return {std::move(sorted.matrix), std::move(labels), encoding_.index.size(),
            std::move(sorted.hash_cache)};
  }

 private:
  [[nodiscard]] bool is_dense() const { return format_.dense_columns > 0; }

  [[nodiscard]] RecordFormat choose_format() const {
    const std::size_t columns = encoding_.index.size();
    // Unweighted rows need the weight 1 if they are a part of weighted training rows.
    const bool needs_weights = is_train_ && encoding_.mean_weight != 1.0;
    const bool is_dense =
        !encoding_.must_be_sparse && is_dense_enough(nonzeros_, rows_.row_count(), columns);
    return {.dense_columns = is_dense ? columns : 0,
            .has_positives = encoding_.labels.output_count() > 1,
            .has_weights = needs_weights || rows_.has_weights(),
            .has_groups = rows_.has_groups()};
  }

  /// Returns the key by which the row `number` is sorted.
  [[nodiscard]] std::uint64_t make_key(std::uint64_t number) const {
    return shuffles_ ? row_key(number) : number * key_step_;
  }

  /// Finds the lengths of the selected rows of `open`, and announces the rows to `writer`.
  void measure(OpenBatch& open, RowSorter::RunWriter& writer) const {
    const bool keeps_entries =
        is_train_ && !encoding_.drops_features && open.encoder.keeps_known_entries();
    rows_.for_each_row(open.index, [&](const RowBatch& batch, std::size_t row,
                                       std::uint64_t number) {
      std::size_t length = format_.dense_columns;
      if (!is_dense()) {
        length = keeps_entries ? batch.rows.values(row).size() : open.encoder.count_entries(row);
      }
      open.lengths[row] = static_cast<std::uint32_t>(length);
      writer.count(make_key(number), length, open.labels, row);
    });
  }

  /// Encodes the selected rows of `open` into `writer`.
  void write(OpenBatch& open, RowSorter::RunWriter& writer) {
    const bool has_zeros = nonzeros_ < rows_.row_count() * format_.dense_columns;
    std::uint64_t unknown = 0;
    std::uint64_t nonzeros = 0;
    rows_.for_each_row(open.index, [&](const RowBatch&, std::size_t row, std::uint64_t number) {
      const auto [indices, values] =
          writer.add(make_key(number), open.lengths[row], open.labels, row);
      if (is_dense()) {
        unknown += open.encoder.write_dense(row, values);
        nonzeros += has_zeros ? count_nonzeros(values) : values.size();
      } else {
        unknown += open.encoder.write_sparse(row, indices, values);
      }
    });

    unknown_entries_ += unknown;
    dense_nonzeros_ += nonzeros;
  }

  // Fixed after construction.
  const RowSelection& rows_;
  const Encoding& encoding_;
  const EncodeOptions& options_;
  const bool is_train_ = options_.split == DataSplit::kTrain;
  const bool shuffles_ = is_train_ && !options_.is_shuffled;
  /// The distance between the keys of rows that keep their order.
  const std::uint64_t key_step_ = UINT64_MAX / (rows_.row_count() + 1);
  const std::uint64_t nonzeros_ = estimate_encoded_nonzeros(rows_, encoding_, options_.threads);
  const RecordFormat format_ = choose_format();

  std::optional<RowSorter> sorter_;
  std::atomic<std::uint64_t> unknown_entries_{0};
  std::atomic<std::uint64_t> dense_nonzeros_{0};
};

/// Divides `batches` into about `count` runs of equal size. Returns the first batch of each run,
/// and the end of the last.
std::vector<std::size_t> divide_into_runs(const Batches& batches, std::size_t count) {
  const auto measure = [](const RowBatch& batch) {
    return batch.row_count() + batch.rows.entry_count();
  };
  std::uint64_t total = 0;
  for (const RowBatch& batch : batches) total += measure(batch);

  std::vector<std::size_t> starts{0};
  std::uint64_t size = 0;
  for (std::size_t i = 0; i < batches.size(); ++i) {
    size += measure(batches[i]);
    if (size < total / count && i + 1 < batches.size()) continue;
    starts.push_back(i + 1);
    size = 0;
  }
  return starts;
}

/// Returns true if runs of `bytes` bytes exceed the memory by so little that keeping some of them
/// there saves a good part of the writing to disk.
bool should_keep_first_runs(std::uint64_t bytes, const StorageLimits& limits) {
  return limits.has_disk && bytes > limits.memory_bytes && bytes / 2 <= limits.memory_bytes;
}

/// One call of encode_rows().
class InputEncoder {
 public:
  InputEncoder(Batches& batches, const Encoding& encoding, RowStore& store,
               const EncodeOptions& options)
      : batches_(batches), encoding_(encoding), store_(store), options_(options) {}

  Result<EncodedRows> run() && {
    if (const auto listed = list_unseen(); !listed) return std::unexpected(listed.error());

    const SortPlan plan = plan_sort(bytes_, store_.limits().memory_bytes, options_.threads);
    if (!keeps_first_runs_) scratch_.expect(bytes_);
    if (const auto written = write_runs(plan.count_pieces(bytes_), plan); !written) {
      return std::unexpected(written.error());
    }

    // The encoding was derived from the training rows, so it must cover their features.
    if (is_train_ && kept_.unknown_entries() > 0 && !encoding_.drops_features) {
      return file_error(name_, kUncoveredRowsMessage);
    }
    const std::uint64_t unknown =
        held_out_.unknown_entries() + (is_train_ ? 0 : kept_.unknown_entries());

    begin_stage(options_.progress, JobStage::kShuffling,
                kept_rows_.row_count() + held_out_rows_.row_count());
    return EncodedRows{
        .rows = std::move(kept_).finish(store_, plan, is_train_ ? std::vector<float>() : unseen_),
        .held_out = std::move(held_out_).finish(store_, plan, unseen_),
        .unknown_entries = unknown};
  }

 private:
  /// Finds the labels that only test rows may have.
  Result<void> list_unseen() {
    auto unseen = list_unseen_labels(is_train_ ? held_out_rows_ : RowSelection(batches_),
                                     encoding_.labels, options_.threads);
    if (!unseen) return std::unexpected(unseen.error());
    unseen_ = std::move(*unseen);
    if (!is_train_ || unseen_.empty()) return {};

    // encode_labels() will accept these labels in all rows, so check the training rows here.
    const auto in_training = list_unseen_labels(kept_rows_, encoding_.labels, options_.threads);
    if (in_training && in_training->empty()) return {};
    return file_error(name_, kUncoveredRowsMessage);
  }

  /// Encodes all batches in about `count` runs, and frees them. Returns the earliest error.
  Result<void> write_runs(std::size_t count, const SortPlan& plan) {
    const std::vector<std::size_t> starts = divide_into_runs(batches_, count);
    std::vector<Result<void>> results(starts.size() - 1);
    kept_.begin(results.size(), plan, scratch_);
    held_out_.begin(results.size(), plan, scratch_);
    parallel_for(results.size(), plan.threads, [&](std::size_t run) {
      results[run] = write_run(run, starts[run], starts[run + 1]);
    });

    for (const Result<void>& result : results) {
      if (!result) return result;
    }
    return {};
  }

  /// Encodes the batches [first, last) as the run with the number `run`, and frees them.
  Result<void> write_run(std::size_t run, std::size_t first, std::size_t last) {
    std::vector<OpenBatch> open;
    open.reserve(last - first);
    for (std::size_t index = first; index < last; ++index) {
      const RowBatch& batch = batches_[index];
      auto labels = encode_labels(batch, encoding_.labels, unseen_);
      if (!labels) return std::unexpected(labels.error());
      open.push_back({.index = index,
                      .labels = std::move(*labels),
                      .encoder = RowEncoder(batch.rows, encoding_, centred_),
                      .lengths = Array<std::uint32_t>(batch.row_count())});
    }

    kept_.write_run(run, open);
    held_out_.write_run(run, open);
    for (std::size_t index = first; index < last; ++index) batches_[index] = {};
    advance_stage(options_.progress, last - first);
    return {};
  }

  Batches& batches_;
  const Encoding& encoding_;
  RowStore& store_;
  const EncodeOptions& options_;
  const std::string name_ = batches_.empty() ? "" : batches_.front().name;
  const bool is_train_ = options_.split == DataSplit::kTrain;
  const EncodeOptions held_out_options_{
      .split = DataSplit::kTest, .threads = options_.threads, .progress = options_.progress};
  const RowSelection kept_rows_{batches_,           options_.holdout, DataSplit::kTrain,
                                options_.first_row, options_.threads, store_};
  const RowSelection held_out_rows_ = kept_rows_.complement();
  const CentredFeatures centred_{encoding_.scales};
  std::vector<float> unseen_;

  SelectionEncoder kept_{kept_rows_, encoding_, options_};
  SelectionEncoder held_out_{held_out_rows_, encoding_, held_out_options_};

  const std::uint64_t bytes_ = kept_.estimate_bytes() + held_out_.estimate_bytes();
  const bool keeps_first_runs_ = should_keep_first_runs(bytes_, store_.limits());
  /// The runs are freed as the result grows, so they may take as much memory as the result. If only
  /// the first runs stay in memory, they leave a third for the input and for the page cache.
  RowStore scratch_ =
      store_.limit_to(keeps_first_runs_ ? store_.limits().memory_bytes / 3 * 2 : UINT64_MAX);
};

}  // namespace

Result<EncodedRows> encode_rows(Batches batches, const Encoding& encoding, RowStore& store,
                                const EncodeOptions& options) {
  begin_stage(options.progress, JobStage::kEncoding, batches.size());
  return InputEncoder(batches, encoding, store, options).run();
}

}  // namespace hogwild::sgd
