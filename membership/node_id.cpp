#include "membership/node_id.hpp"

namespace hogwild::membership {

std::string to_string(const NodeId& id) {
  return short_id_to_string(id.high) + short_id_to_string(id.low);
}

std::string short_id_to_string(std::uint64_t short_id) {
  std::string text(16, '0');
  for (std::size_t i = 16; i-- > 0; short_id >>= 4U) text[i] = "0123456789abcdef"[short_id & 15U];
  return text;
}

}  // namespace hogwild::membership
