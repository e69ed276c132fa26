#include "sgd/input/table/columns/ignored_column.hpp"

#include <algorithm>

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

}  // namespace

std::unique_ptr<ColumnEncoder> IgnoredColumn::make_encoder(const EncoderSetup& /*setup*/) const {
  return is_empty ? std::make_unique<EmptyColumnWatch>() : nullptr;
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
                                                         const ColumnStats& stats) {
  if (!is_contradicted_by(stats)) return {};
  return {describe_values(name, stats.unexpected.invalid, stats.rows,
                          "are ignored, because the column was empty in the training data")};
}

}  // namespace hogwild::sgd
