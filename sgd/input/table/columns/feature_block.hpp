#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <initializer_list>
#include <limits>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sgd/rows/dataset/row_matrix.hpp"

namespace hogwild::sgd {

/// A feature or hash bucket in a row, with its value. A value of 0 means that there is no entry.
struct FeatureEntry {
  std::uint32_t feature = 0;
  float value = 0.0F;
};

/// A column's value in one row, as used by crosses. Each column has one lane of CrossValues, and a
/// date column has an additional lane for each of kCalendarParts.
struct CrossValue {
  /// Either the value itself, in the column's unit, or an index into Column::list_levels(). NaN if
  /// the value is missing or is not listed in the recipe.
  double position = std::numeric_limits<double>::quiet_NaN();
  /// The feature value: the standardized number, or 1 for a category. It is 0 if there is no
  /// feature.
  float multiplier = 0.0F;
  /// The number of the value's own indicator, counted from 1, if it is a placeholder. Otherwise 0.
  std::uint8_t placeholder = 0;
  std::string_view unlisted{};  ///< The category, if it is not listed in the recipe.
};

/// A variable-length list of entries for each row, stored in one flat array.
struct EntryLists {
  std::vector<FeatureEntry> entries{};
  std::vector<std::uint32_t> ends{};  ///< The end offset of each row in `entries`.

  [[nodiscard]] std::span<const FeatureEntry> row(std::size_t index) const {
    const std::uint32_t start = index == 0 ? 0 : ends[index - 1];
    return {entries.data() + start, ends[index] - start};
  }
};

/// Sorts the hashed entries of one row, and sums entries that fall into the same bucket.
///
/// A comparison sort would mispredict one branch per comparison. Instead, short rows are sorted by
/// counting, for each key, how many keys are smaller. Longer rows are bucketed by the top bits of
/// their keys, which leaves them almost sorted because hashes are uniform. Whole documents use a
/// two-pass radix sort.
class EntrySorter {
 public:
  explicit EntrySorter(unsigned hash_bits) : hash_bits_(hash_bits) {}

  void sort_and_sum(std::vector<FeatureEntry>& entries);

 private:
  void sort_by_rank(std::vector<FeatureEntry>& entries);
  void sort_by_digit(std::vector<FeatureEntry>& entries, unsigned shift, unsigned bits);

  unsigned hash_bits_;
  std::vector<std::uint32_t> starts_;
  std::vector<FeatureEntry> sorted_;
};

/// The names that one chunk proposes for hashed features, in order of occurrence.
struct NameVotes {
  struct Vote {
    std::uint32_t bucket;
    std::uint32_t term;  ///< See FeatureDescription::term.
    std::size_t end;     ///< The end of the name in `text`.
  };

  std::string text{};  ///< All names, concatenated.
  std::vector<Vote> votes{};

  /// Proposes the concatenation of `parts` as the name of the hash bucket `bucket`.
  void add(std::uint32_t bucket, std::size_t term, std::initializer_list<std::string_view> parts) {
    for (const std::string_view part : parts) text += part;
    votes.push_back({bucket, static_cast<std::uint32_t>(term), text.size()});
  }
};

/// Collects features column by column, and turns them into sparse rows.
///
/// Each column writes into *lanes*, which have one entry per row of the current batch and are
/// initially empty. A column's inner loop therefore handles only one kind of value, and has few
/// branches. The spans that this class returns are valid until finish_batch().
/// Thread safety: not thread-safe.
class FeatureBlock {
 public:
  /// Creates a block. `first_hashed` is the feature index of hash bucket 0.
  FeatureBlock(std::uint32_t first_hashed, unsigned hash_bits)
      : first_hashed_(first_hashed), sorter_(hash_bits) {}

  /// Starts a new batch of rows. `labels` must stay valid until finish_batch().
  void start_batch(std::span<double> labels);
  /// Converts the batch's lanes to sparse rows, and stores the rows for take_rows().
  void finish_batch();
  /// Appends one list per row of the batch to `lists`. Each list holds the features added since the
  /// previous call or since start_batch(), in no particular order.
  void copy_new_entries(EntryLists& lists);

  /// Calls `encode`, during which new lanes and lists have one entry for each of the given `rows`
  /// of the batch. The time does not depend on the other rows. `encode` may only add features, and
  /// copy_new_entries() does not list them.
  void encode_some_rows(std::span<const std::uint32_t> rows, const std::function<void()>& encode);

  /// Adds a lane for unhashed features. Lanes are sorted by `order`, and ties keep their insertion
  /// order. Each row's features must be ascending when its lanes are read in this order.
  [[nodiscard]] std::span<FeatureEntry> add_lane(std::uint32_t order);
  /// Adds a lane for hash buckets.
  [[nodiscard]] std::span<FeatureEntry> add_hashed_lane();
  /// Adds an empty EntryLists for hashed features, and returns it. The caller must append one list
  /// per row, sorted by bucket.
  [[nodiscard]] EntryLists& add_hashed_lists();
  /// Adds a lane for the values that `column` contributes to crosses.
  [[nodiscard]] std::span<CrossValue> add_cross_values(std::size_t column);
  /// Copies `category` into storage owned by this block, and returns a view of the copy for use in
  /// a CrossValue.
  [[nodiscard]] std::string_view keep(std::string_view category) {
    return category_pool_.add() = category;
  }
  /// Returns the lanes that add_cross_values() has added for `column`.
  [[nodiscard]] std::vector<std::span<const CrossValue>> list_cross_values(
      std::size_t column) const;

  [[nodiscard]] std::span<double> labels() { return labels_; }
  /// Returns each row's sample weight. Empty until scale_sample_weights() is called.
  [[nodiscard]] std::span<const float> sample_weights() const { return sample_weights_; }
  /// Returns each row's sample weight, so that a column can scale it in place.
  [[nodiscard]] std::span<float> scale_sample_weights();
  /// Returns each row's exposure. Empty until scale_exposures() is called.
  [[nodiscard]] std::span<const double> exposures() const { return exposures_; }
  /// Returns each row's exposure, so that a column can scale it in place.
  [[nodiscard]] std::span<double> scale_exposures();
  /// Returns each row's group id. Empty until refine_groups() is called.
  [[nodiscard]] std::span<const std::uint32_t> groups() const { return groups_; }
  /// Returns each row's group id (initially 0), so that a column can mix its own value into it.
  [[nodiscard]] std::span<std::uint32_t> refine_groups();

  /// Reserves memory for a total of `entries` entries across all batches.
  void reserve(std::size_t entries);
  /// Returns the number of entries in all finished batches.
  [[nodiscard]] std::size_t entry_count() const { return starts_.back(); }
  /// Returns the rows of all batches.
  [[nodiscard]] RowMatrix take_rows() &&;
  /// Returns one more than the largest feature index in any batch, or 0 if there are no features.
  [[nodiscard]] std::uint32_t feature_count() const { return feature_count_; }

 private:
  /// A list whose elements keep their memory when it is cleared.
  template <typename Element>
  struct Pool {
    std::deque<Element> elements{};
    std::size_t used = 0;

    Element& add() {
      if (used == elements.size()) elements.emplace_back();
      return elements[used++];
    }
  };

  /// The sizes of `lanes_`, `hashed_lanes_` and `hashed_lists_`.
  struct LaneCounts {
    std::size_t lanes = 0;
    std::size_t hashed_lanes = 0;
    std::size_t hashed_lists = 0;
  };

  /// A feature that encode_some_rows() has added to a row of the batch.
  struct ScatteredEntry {
    std::uint32_t row;
    FeatureEntry entry;
  };

  [[nodiscard]] std::span<FeatureEntry> allocate_lane();
  void visit_entries_since(LaneCounts earlier, std::size_t row, const auto& visit) const;
  void merge_scattered_entries();
  [[nodiscard]] std::span<const FeatureEntry> collect_hashed(std::size_t row);

  std::uint32_t first_hashed_;
  EntrySorter sorter_;
  // The current batch.
  std::span<double> labels_;
  std::size_t lane_size_ = 0;
  std::vector<ScatteredEntry> scattered_;
  std::vector<float> sample_weights_;
  std::vector<double> exposures_;
  std::vector<std::uint32_t> groups_;
  Pool<std::vector<FeatureEntry>> lane_pool_;
  Pool<EntryLists> list_pool_;
  Pool<std::string> category_pool_;
  /// The CrossValue lanes, each paired with the index of its column.
  Pool<std::pair<std::size_t, std::vector<CrossValue>>> cross_pool_;
  /// The lanes for unhashed features, each paired with its sort order.
  std::vector<std::pair<std::uint32_t, const FeatureEntry*>> lanes_;
  std::vector<const FeatureEntry*> hashed_lanes_;
  std::vector<const EntryLists*> hashed_lists_;
  LaneCounts copied_;                 ///< The lane counts at the last copy_new_entries().
  std::vector<FeatureEntry> hashed_;  ///< The hashed entries of the current row.
  // The rows of all finished batches. The two arrays have spare capacity beyond starts_.back().
  std::vector<std::uint64_t> starts_{0};
  Array<std::uint32_t> features_;
  Array<float> values_;
  std::uint32_t feature_count_ = 0;
};

}  // namespace hogwild::sgd
