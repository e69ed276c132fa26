#include "sgd/input/table/columns/group_column.hpp"

#include "sgd/base/block_hash.hpp"
#include "sgd/base/mix64.hpp"
#include "sgd/rows/dataset/labels.hpp"

namespace hogwild::sgd {
namespace {

class GroupEncoder final : public ColumnEncoder {
 public:
  explicit GroupEncoder(const EncoderSetup& setup) : setup_(setup) {}

  /// Mixes the hash of each value into the group id of its row.
  void encode(ColumnInput& input, FeatureBlock& block, NameProposals& /*names*/) const override {
    if (!is_training(input.use())) return;

    const std::span<const std::string_view> texts = input.texts();
    const std::span<std::uint32_t> groups = block.refine_groups();
    for (std::size_t row = 0; row < texts.size(); ++row) {
      if (texts[row].empty()) {
        input.fail(row, "found no value in the group column \"" + setup_.name +
                            "\"; every training row needs a group");
        return;
      }
      const std::uint64_t hash = hash_chunk(to_key(texts[row], setup_.decimal_separator));
      groups[row] = static_cast<std::uint32_t>(mix64(hash + groups[row]));
    }
  }

 private:
  const EncoderSetup setup_;
};

}  // namespace

std::unique_ptr<ColumnEncoder> GroupColumn::make_encoder(const EncoderSetup& setup) {
  return std::make_unique<GroupEncoder>(setup);
}

}  // namespace hogwild::sgd
