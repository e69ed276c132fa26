#include "membership/member.hpp"

namespace hogwild::membership {

std::string_view to_string(MemberState state) {
  constexpr std::array kNames = {"alive", "suspect", "dead", "left"};
  return kNames[static_cast<std::size_t>(state)];
}

}  // namespace hogwild::membership
