#pragma once

#include <ostream>

#include "sgd/base/ids.hpp"

namespace hogwild::sgd {

/// Prints an id as a number, for the failure messages of Boost.Test.
template <typename Kind>
std::ostream& operator<<(std::ostream& out, Id<Kind> id) {
  return out << id.bits;
}

}  // namespace hogwild::sgd
