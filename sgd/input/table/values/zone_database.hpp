// Finds the rules of a named time zone.
#pragma once

#include <chrono>
#include <string_view>

namespace hogwild::sgd {

/// Returns the rules of the zone `name`, or null if it is unknown. They come from the system's
/// tzdata.zi, unless the copy in the C++ library is newer.
[[nodiscard]] const std::chrono::time_zone* find_zone_rules(std::string_view name);

}  // namespace hogwild::sgd
