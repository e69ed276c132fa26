#pragma once

#include <string_view>
#include <vector>

#include "sgd/cluster/messages/events.hpp"

namespace hogwild::sgd {

/// Returns the warnings among `events` that are called `name`.
inline std::vector<notice::Warning> find_warnings(const std::vector<RunEvent>& events,
                                                  std::string_view name) {
  std::vector<notice::Warning> found;
  for (const RunEvent& event : events) {
    const auto* warning = std::get_if<notice::Warning>(&event);
    if (warning != nullptr && warning->name == name) found.push_back(*warning);
  }
  return found;
}

}  // namespace hogwild::sgd
