#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <initializer_list>
#include <limits>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sgd/data/dataset/row_matrix.hpp"

namespace hogwild::sgd {

/// One feature of a row, or one hash bucket, with its value. The value 0 stands for no entry.
struct FeatureEntry {
  std::uint32_t feature = 0;
  float value = 0.0F;
};

/// The value of one column in one row, for the crosses of that column. A column has one lane of
/// these, and a date has another for each of kCalendarParts.
struct CrossValue {
  /// The number in the unit of the column, or an index of Column::list_levels(). It is NaN if the
  /// value is missing or not listed.
  double position = std::numeric_limits<double>::quiet_NaN();
  float multiplier = 0.0F;      ///< The standardized number; 1 for a category; 0 for no feature.
  std::string_view unlisted{};  ///< A category that has no position.
};

/// Any number of entries for each row, in one array.
struct EntryLists {
  std::vector<FeatureEntry> entries{};
  std::vector<std::uint32_t> ends{};  ///< For each row, the end of its entries.

  [[nodiscard]] std::span<const FeatureEntry> row(std::size_t index) const {
    const std::uint32_t start = index == 0 ? 0 : ends[index - 1];
    return {entries.data() + start, ends[index] - start};
  }
};

/// Sorts the hashed entries of one row, and adds up those in the same bucket.
///
/// A comparison sort would mispredict a branch per comparison. So short rows are sorted by counting
/// smaller keys, and longer ones by their top bits, which for uniform hashes leaves little to do.
/// Whole documents get a radix sort of two passes.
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

/// The names that one chunk proposes for hashed features, in the order in which it met them.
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
/// A column writes into *lanes*, which have one entry for each row of the current batch, and start
/// out without values. So its loop knows only its own kind, and has few branches. The spans that
/// this class returns are valid until finish_batch().
/// Thread safety: not thread-safe.
class FeatureBlock {
 public:
  /// Creates a block whose hash bucket 0 is the feature `first_hashed`.
  FeatureBlock(std::uint32_t first_hashed, unsigned hash_bits)
      : first_hashed_(first_hashed), sorter_(hash_bits) {}

  /// Starts a batch of rows with the `labels`, which must stay valid until finish_batch().
  void start_batch(std::span<double> labels);
  /// Turns the lanes of the batch into sparse rows, and keeps these for take_rows().
  void finish_batch();
  /// Appends one list per row of the batch to `lists`, with the features that were added since the
  /// previous call or start_batch(), in any order.
  void copy_new_entries(EntryLists& lists);

  /// Adds a lane for unhashed features. In each row, the features must ascend with the `order` of
  /// their lanes, and with the time of this call if the orders are equal.
  [[nodiscard]] std::span<FeatureEntry> add_lane(std::uint32_t order);
  /// Adds a lane for hash buckets.
  [[nodiscard]] std::span<FeatureEntry> add_hashed_lane();
  /// Adds empty lists for hash buckets. Each row must get its list, with ascending buckets.
  [[nodiscard]] EntryLists& add_hashed_lists();
  /// Adds a lane with which the column `column` takes part in crosses.
  [[nodiscard]] std::span<CrossValue> add_cross_values(std::size_t column);
  /// Returns a copy of `category` for a CrossValue.
  [[nodiscard]] std::string_view keep(std::string_view category) {
    return category_pool_.add() = category;
  }
  /// Returns the lanes that add_cross_values() has added for `column`.
  [[nodiscard]] std::vector<std::span<const CrossValue>> list_cross_values(
      std::size_t column) const;

  [[nodiscard]] std::span<double> labels() { return labels_; }
  /// Returns the sample weight of each row, or nothing before scale_sample_weights().
  [[nodiscard]] std::span<const float> sample_weights() const { return sample_weights_; }
  /// Returns the sample weight of each row, for a column to multiply.
  [[nodiscard]] std::span<float> scale_sample_weights();
  /// Returns the exposure of each row, or nothing if no column has called scale_exposures().
  [[nodiscard]] std::span<const double> exposures() const { return exposures_; }
  /// Returns the exposure of each row, for a column to multiply.
  [[nodiscard]] std::span<double> scale_exposures();
  /// Returns the group of each row, or nothing if no column has called refine_groups().
  [[nodiscard]] std::span<const std::uint32_t> groups() const { return groups_; }
  /// Returns the group of each row, for a column to combine with its value. They start as 0.
  [[nodiscard]] std::span<std::uint32_t> refine_groups();

  /// Makes room for `entries` entries in all batches together.
  void reserve(std::size_t entries);
  /// Returns the rows of all batches.
  [[nodiscard]] RowMatrix take_rows() &&;
  /// Returns one more than the largest feature of all batches, or 0 if they have none.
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

  [[nodiscard]] std::span<FeatureEntry> allocate_lane();
  [[nodiscard]] std::span<const FeatureEntry> collect_hashed(std::size_t row);

  std::uint32_t first_hashed_;
  EntrySorter sorter_;
  // The current batch.
  std::span<double> labels_;
  std::vector<float> sample_weights_;
  std::vector<double> exposures_;
  std::vector<std::uint32_t> groups_;
  Pool<std::vector<FeatureEntry>> lane_pool_;
  Pool<EntryLists> list_pool_;
  Pool<std::string> category_pool_;
  Pool<std::pair<std::size_t, std::vector<CrossValue>>> cross_pool_;  ///< With their columns.
  std::vector<std::pair<std::uint32_t, const FeatureEntry*>> lanes_;  ///< With their orders.
  std::vector<const FeatureEntry*> hashed_lanes_;
  std::vector<const EntryLists*> hashed_lists_;
  LaneCounts copied_;                 ///< At the last call of copy_new_entries().
  std::vector<FeatureEntry> hashed_;  ///< The current row.
  // All batches so far. The two arrays have room beyond starts_.back().
  std::vector<std::uint64_t> starts_{0};
  Array<std::uint32_t> features_;
  Array<float> values_;
  std::uint32_t feature_count_ = 0;
};

}  // namespace hogwild::sgd
