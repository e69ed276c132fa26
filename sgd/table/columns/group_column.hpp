#pragma once

#include <memory>

#include "sgd/table/columns/column_parts.hpp"

namespace hogwild::sgd {

/// A column that says which rows belong together, such as those of one patient. It has no features,
/// and gives each training row its RowBatch::group. With several such columns, each combination of
/// their values is a group. Column describes the members.
struct GroupColumn {
  static constexpr ColumnTraits kTraits{
      .name = "group", .presence = ColumnTraits::Presence::kWhileFitting, .is_group = true};

  [[nodiscard]] static std::unique_ptr<ColumnEncoder> make_encoder(const EncoderSetup& setup);

  friend bool operator==(const GroupColumn&, const GroupColumn&) = default;
};

}  // namespace hogwild::sgd
