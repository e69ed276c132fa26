#pragma once

#include <cstdint>
#include <set>

#include "membership/view/member_table.hpp"

namespace hogwild::daemon {

/// Returns the short ids of the departed processes in `members` that have a successor of the same
/// name. The table has an entry for each process, but a restarted node counts only once.
[[nodiscard]] std::set<std::uint64_t> find_replaced_members(const membership::MemberTable& members);

}  // namespace hogwild::daemon
