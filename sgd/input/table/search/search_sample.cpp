#include "sgd/input/table/search/search_sample.hpp"

#include <algorithm>
#include <atomic>
#include <bit>
#include <boost/unordered/unordered_flat_map.hpp>
#include <cmath>
#include <numeric>
#include <utility>

#include "sgd/input/table/features/row_converter.hpp"

namespace hogwild::sgd {
namespace {

using KeyCounts = boost::unordered_flat_map<std::uint64_t, double>;

/// Counts how often each bit pattern occurs among the 64-bit `keys`.
KeyCounts count_keys(const auto& keys) {
  KeyCounts counts;
  for (const auto key : keys) ++counts[std::bit_cast<std::uint64_t>(key)];
  return counts;
}

/// Adds each of `values` to the hash of its row.
void mix_into_hashes(std::span<const double> values, std::span<std::uint64_t> hashes) {
  for (std::size_t row = 0; row < values.size(); ++row) {
    const double value = std::isnan(values[row]) ? kMissingNumber : values[row];
    hashes[row] = mix64(hashes[row] + std::bit_cast<std::uint64_t>(value));
  }
}

/// Keeps a uniform sample of a stream of rows: those whose numbers have the smallest hashes.
/// Thread safety: any thread may call is_done(). Calls of the other members must not overlap.
class RowReservoir {
 public:
  RowReservoir(std::size_t columns, const std::optional<Holdout>& holdout)
      : capacity_(std::clamp(kMaxKeptValues / columns, kMinKeptRows, kMaxKeptRows)),
        max_seen_(std::clamp(kMaxSeenValues / columns, capacity_, kMaxSeenRows)),
        held_out_(holdout.value_or(0.0)) {}

  /// Returns true if any additional rows would be ignored.
  [[nodiscard]] bool is_done() const { return is_done_; }

  /// Takes the next rows of the stream, for a uniform sample of the training rows. The key of a row
  /// is a hash of its number, and the `capacity_` smallest keys win. shrink() drops the other rows
  /// from time to time, and lowers max_key_ accordingly.
  void add(const ConvertedChunk& chunk) {
    const RowBatch& rows = chunk.rows;
    std::vector<std::size_t> chosen;
    for (std::size_t row = 0; row < rows.label.size(); ++row) {
      if (seen_ == max_seen_) {
        is_done_ = true;
        break;
      }

      ++seen_;
      const std::uint64_t key = mix64(seen_);
      const bool is_held_out = held_out_.select_next(rows.row_group(row));
      if (is_held_out || key > max_key_) continue;
      const bool is_trained = !std::isnan(rows.label[row]) && std::isnormal(rows.row_weight(row));
      if (!is_trained) continue;

      chosen.push_back(row);
      keys_.push_back(key);
      sample_.labels.push_back(rows.label[row]);
      sample_.sample_weights.push_back(rows.row_weight(row));
      if (!rows.group.empty()) unit_ids_.push_back(rows.group[row]);
    }
    if (chosen.empty()) return;

    // Copy the values that the chosen rows have in each column.
    append_positions(chunk, chosen);
    if (keys_.size() > 2 * capacity_) shrink();
  }

  /// Returns the sample. `may_have_frequencies` says that the sample weights may count
  /// observations.
  SearchSample finish(bool may_have_frequencies) && {
    shrink();
    if (is_done_) sample_.prefix_rows = seen_;
    if (unit_ids_.empty()) examine_equal_rows(may_have_frequencies);
    order_by_unit();

    if (!sample_.has_frequencies) {
      // Scale the sample weights to the mean 1.
      std::vector<double>& sample_weights = sample_.sample_weights;
      const double total = std::accumulate(sample_weights.begin(), sample_weights.end(), 0.0);
      for (double& sample_weight : sample_weights) {
        sample_weight *= static_cast<double>(sample_weights.size()) / total;
      }
    }
    return std::move(sample_);
  }

 private:
  /// The limits were chosen by hand. A larger sample reveals weaker effects, but slows the search.
  static constexpr std::size_t kMinKeptRows = 1'000;
  static constexpr std::size_t kMaxKeptRows = 50'000;
  static constexpr std::size_t kMaxKeptValues = 3'000'000;
  // Reading this much takes a few seconds.
  static constexpr std::size_t kMaxSeenRows = 5'000'000;
  static constexpr std::size_t kMaxSeenValues = 50'000'000;

  template <typename T>
  static void append_rows(const std::vector<T>& from, std::span<const std::size_t> rows,
                          std::vector<T>& to) {
    const std::size_t first = to.size();
    to.resize(first + rows.size());
    for (std::size_t i = 0; i < rows.size(); ++i) to[first + i] = from[rows[i]];
  }

  /// Appends the values that all columns have in the given `rows` of `chunk` to the sample.
  void append_positions(const ConvertedChunk& chunk, std::span<const std::size_t> rows) {
    sample_.positions.resize(chunk.positions.size());
    for (std::size_t column = 0; column < chunk.positions.size(); ++column) {
      const auto& lanes = chunk.positions[column];
      sample_.positions[column].resize(lanes.size());
      for (std::size_t lane = 0; lane < lanes.size(); ++lane) {
        append_rows(lanes[lane], rows, sample_.positions[column][lane]);
      }
    }
  }

  /// Keeps only the `rows`, in that order.
  void select(std::span<const std::size_t> rows) {
    const auto keep = [&](auto& values) {
      const auto all = std::exchange(values, {});
      append_rows(all, rows, values);
    };
    keep(keys_);
    keep(sample_.labels);
    keep(sample_.sample_weights);
    if (!unit_ids_.empty()) keep(unit_ids_);
    for (auto& lanes : sample_.positions) std::ranges::for_each(lanes, keep);
  }

  /// Keeps the `capacity_` rows with the smallest keys, and lowers `max_key_` accordingly.
  void shrink() {
    if (keys_.size() <= capacity_) return;

    std::vector<std::uint64_t> keys = keys_;
    const auto last = keys.begin() + static_cast<std::ptrdiff_t>(capacity_ - 1);
    std::ranges::nth_element(keys, last);
    max_key_ = *last;

    std::vector<std::size_t> rows;
    for (std::size_t row = 0; row < keys_.size(); ++row) {
      if (keys_[row] <= max_key_) rows.push_back(row);
    }
    select(rows);
  }

  /// Returns true if the values of the columns can be combined in more than 2·`distinct` ways.
  [[nodiscard]] bool has_room_for_more_than(std::size_t distinct) const {
    std::size_t combinations = 1;
    for (const auto& lanes : sample_.positions) {
      if (!lanes.empty()) combinations *= count_keys(lanes.front()).size();
      if (combinations > 2 * distinct) return true;
    }
    return false;
  }

  /// Decides what rows with equal inputs mean. They may be copies of one observation, which then
  /// get the same id in unit_ids_ and count only once. Or they form a table of frequencies, which
  /// sets `has_frequencies`. The solver's Census makes the same distinction.
  ///
  /// Tests: test_noise_gets_no_term, test_a_table_of_frequencies_gets_its_pair.
  void examine_equal_rows(bool may_have_frequencies) {
    // Hash each row's values in all columns, first without the label and then with it.
    std::vector<std::uint64_t> hashes(sample_.row_count());
    for (const auto& lanes : sample_.positions) {
      if (!lanes.empty()) mix_into_hashes(lanes.front(), hashes);
    }
    const std::size_t distinct_inputs = count_keys(hashes).size();
    if (distinct_inputs == hashes.size()) return;
    mix_into_hashes(sample_.labels, hashes);
    const std::size_t distinct_rows = count_keys(hashes).size();

    // If equal inputs nearly always have equal labels, the rows may be copies. Copies would confirm
    // any cross, so they become one unit. But labels that follow an exact rule agree too. That case
    // shows in inputs that repeat very often, or that fill most possible combinations.
    const bool do_labels_agree = 10 * distinct_rows <= 11 * distinct_inputs;
    if (do_labels_agree) {
      constexpr std::size_t kMaxCopies = 12;
      const bool are_copies =
          hashes.size() <= kMaxCopies * distinct_inputs && has_room_for_more_than(distinct_inputs);
      if (are_copies) unit_ids_ = std::move(hashes);
      return;
    }

    // A table of frequencies has one row per input and label, with a count as its sample weight.
    const auto is_count = [](double number) { return number == std::floor(number); };
    sample_.has_frequencies = may_have_frequencies && distinct_rows == hashes.size() &&
                              std::ranges::all_of(sample_.sample_weights, is_count);
  }

  /// Reorders the sample so that related rows are adjacent. Rows with the same id in unit_ids_,
  /// such as copies or the rows of one patient, form a unit. Rows that are alone in their unit come
  /// first. `unit_starts` gets the start of each larger unit, and then the number of all rows.
  void order_by_unit() {
    const KeyCounts sizes = count_keys(unit_ids_);
    std::vector<std::size_t> rows;
    std::vector<std::pair<std::uint64_t, std::size_t>> members;  // (unit, row)
    for (std::size_t row = 0; row < unit_ids_.size(); ++row) {
      if (sizes.at(unit_ids_[row]) == 1) {
        rows.push_back(row);
      } else {
        members.push_back({unit_ids_[row], row});
      }
    }

    std::ranges::sort(members);
    for (std::size_t i = 0; i < members.size(); ++i) {
      if (i == 0 || members[i].first != members[i - 1].first) {
        sample_.unit_starts.push_back(rows.size());
      }
      rows.push_back(members[i].second);
    }
    sample_.unit_starts.push_back(sample_.row_count());

    if (!members.empty()) select(rows);
  }

  const std::size_t capacity_;
  const std::size_t max_seen_;
  // The stream.
  HoldoutSelector held_out_;
  std::uint64_t seen_ = 0;
  std::atomic<bool> is_done_ = false;
  // The rows whose keys are at most `max_key_`.
  std::uint64_t max_key_ = UINT64_MAX;
  SearchSample sample_;
  std::vector<std::uint64_t> keys_;
  std::vector<std::uint64_t> unit_ids_;  ///< Empty if each row is a unit.
};

/// Converts the chunks of `sample` in parallel, and adds them to `reservoir` in input order.
Result<void> add_sampled_chunks(const TableSample& sample, const RowConverter& converter,
                                unsigned threads, RowReservoir& reservoir) {
  const auto add = [&](std::size_t index, std::size_t, OrderedTicket& ticket) {
    // The pass over all rows reports any error, with its true line.
    const auto converted = converter.convert(sample.chunks[index]);
    if (converted && ticket.wait()) reservoir.add(*converted);
    return Result<void>();
  };
  return parallel_for_ranges_ordered(sample.chunks.size(), 1, threads, add);
}

/// Reads `input` from its start until `reservoir` has seen enough rows. The chunks are converted in
/// parallel, and added in input order.
Result<void> add_leading_chunks(const SearchInput& input, const RowConverter& converter,
                                unsigned threads, RowReservoir& reservoir) {
  const auto consume = [&](const TableReader::ChunkStream& next, const TextSegment& origin) {
    const auto add = [&](const TableChunk& chunk, OrderedTicket& ticket) -> Result<void> {
      if (chunk.file->names.empty()) return {};  // The file has only blank lines.
      const auto converted = converter.convert(chunk);
      if (!converted) return std::unexpected(locate_error(origin, converted.error()));
      if (ticket.wait()) reservoir.add(*converted);
      return {};
    };
    const auto next_if_needed = [&] { return reservoir.is_done() ? std::nullopt : next(); };
    return parallel_for_ordered(threads, next_if_needed, add);
  };

  const std::set<std::string> columns = converter.list_needed_columns();
  for (std::size_t segment = 0; segment < input.segments; ++segment) {
    if (reservoir.is_done()) break;
    const Result<void> done = input.reader.read(
        segment, {.recipe = converter.recipe(), .columns = &columns, .options = {threads}},
        consume);
    if (!done) return done;
  }
  return {};
}

}  // namespace

// Draws the random training rows on which --auto-features tries out crosses. If possible, they come
// from `input.sample`, the chunks already read to fit the recipe, and else from the input's start.
Result<SearchSample> draw_search_sample(const SearchInput& input, Recipe recipe,
                                        ConversionOptions options,
                                        const std::optional<Holdout>& holdout, unsigned threads) {
  // The search needs no features of texts, embeddings or curves. Fitting to an empty sample removes
  // the knots.
  for (Column& column : recipe.columns) {
    if (column.traits().has_features() && !column.traits().can_cross) {
      column.reading = IgnoredColumn();
    }
    if (column.traits().is_quantity) column.fit({}, recipe.document_count);
  }
  options.lists_positions = true;  // Gives raw numbers and category indices, not sparse rows.
  const RowConverter converter(recipe, options);

  // Without groups, the holdout selects rows by row number, which is unknown in a sample with gaps.
  RowReservoir reservoir(recipe.columns.size(), holdout);
  const TableSample& sample = input.sample;
  const bool needs_row_numbers = holdout && !recipe.has_column(&ColumnTraits::is_group);
  const bool can_use_sample = sample.is_complete || (sample.is_spread && !needs_row_numbers);
  const Result<void> done = can_use_sample
                                ? add_sampled_chunks(sample, converter, threads, reservoir)
                                : add_leading_chunks(input, converter, threads, reservoir);
  if (!done) return std::unexpected(done.error());
  return std::move(reservoir).finish(/*may_have_frequencies=*/!options.is_regression);
}

}  // namespace hogwild::sgd
