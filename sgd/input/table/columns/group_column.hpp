#pragma once

#include <memory>

#include "sgd/input/table/columns/column_parts.hpp"

namespace hogwild::sgd {

/// A column that identifies groups of related rows, such as the rows of one patient. It produces no
/// features, and sets RowBatch::group for each training row. If there are several group columns,
/// each combination of their values forms a group.
/// See Column for the documentation of the methods.
struct GroupColumn {
  static constexpr ColumnTraits kTraits{
      .name = "group", .presence = ColumnTraits::Presence::kWhileFitting, .is_group = true};

  [[nodiscard]] static std::unique_ptr<ColumnEncoder> make_encoder(const EncoderSetup& setup);

  friend bool operator==(const GroupColumn&, const GroupColumn&) = default;
};

}  // namespace hogwild::sgd
