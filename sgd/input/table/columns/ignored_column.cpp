#include "sgd/input/table/columns/ignored_column.hpp"

#include <algorithm>

#include "sgd/base/block_hash.hpp"
#include "sgd/input/table/values/parse_values.hpp"
#include "sgd/rows/io/archive.hpp"

namespace hogwild::sgd {
namespace {

/// Reports the values of a column that is expected to be empty.
class EmptyColumnWatch final : public ColumnEncoder {
 public:
  void encode(ColumnInput& input, FeatureBlock& /*block*/,
              NameProposals& /*names*/) const override {
    const std::span<const std::string_view> texts = input.texts();
    for (std::size_t row = 0; row < texts.size(); ++row) {
      if (!texts[row].empty() && !input.check_missing(texts[row])) {
        input.count_misfit(&UnexpectedValues::invalid, row);
      }
    }
  }
};

/// Reports the rows that have one of the remembered values of a column whose values seemed unique.
/// A profile of some rows misses the repeats of many ids, such as those of monthly snapshots.
class RepeatWatch final : public ColumnEncoder {
 public:
  explicit RepeatWatch(std::span<const std::uint32_t> value_hashes) : value_hashes_(value_hashes) {}

  void encode(ColumnInput& input, FeatureBlock& /*block*/,
              NameProposals& /*names*/) const override {
    const std::span<const std::string_view> texts = input.texts();
    for (std::size_t row = 0; row < texts.size(); ++row) {
      const std::uint32_t hash =
          IgnoredColumn::shorten(hash_chunk(to_key(texts[row], input.decimal_separator())));
      // The remembered hashes are the smallest, so the first comparison rules out nearly all rows.
      if (hash <= value_hashes_.back() && std::ranges::binary_search(value_hashes_, hash)) {
        input.count_misfit(&UnexpectedValues::invalid, row);
      }
    }
  }

 private:
  std::span<const std::uint32_t> value_hashes_;
};

}  // namespace

std::unique_ptr<ColumnEncoder> IgnoredColumn::make_encoder(const EncoderSetup& setup) const {
  if (is_empty) return std::make_unique<EmptyColumnWatch>();
  if (setup.is_fitting && !value_hashes.empty()) return std::make_unique<RepeatWatch>(value_hashes);
  return nullptr;
}

bool IgnoredColumn::is_contradicted_by(const ColumnStats& stats) const {
  const auto reported_rows = static_cast<double>(stats.unexpected.invalid.count);
  if (value_hashes.empty()) return reported_rows > 0;

  // A few duplicated rows do not make a key worth learning. In billions of rows, other values also
  // match a hash of 32 bits by chance, for which twice the expected number is allowed.
  constexpr double kMaxRowsPerUniqueValue = 1.25;
  const double chance_rows = 2 * static_cast<double>(stats.rows) * 0x1p-32;
  return reported_rows >
         (kMaxRowsPerUniqueValue + chance_rows) * static_cast<double>(value_hashes.size());
}

void IgnoredColumn::remember(std::uint64_t hash) {
  const auto position = std::ranges::lower_bound(value_hashes, shorten(hash));
  if (position == value_hashes.end() || *position != shorten(hash)) {
    value_hashes.insert(position, shorten(hash));
  }
  if (value_hashes.size() > kMaxHashes) value_hashes.pop_back();
}

void IgnoredColumn::archive(Archive& archive) {
  archive.field("is_empty", is_empty);
  archive.field("value_hashes", value_hashes);
  archive.check(value_hashes.size() <= kMaxHashes && is_sorted_and_unique(value_hashes));
}

std::vector<std::string> IgnoredColumn::describe_invalid(const std::string& name,
                                                         const ColumnStats& stats) const {
  if (!is_empty || !is_contradicted_by(stats)) return {};
  return {describe_values(name, stats.unexpected.invalid, stats.rows,
                          "are ignored, because the column was empty in the training data")};
}

}  // namespace hogwild::sgd
