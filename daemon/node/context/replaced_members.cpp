#include "daemon/node/context/replaced_members.hpp"

#include <map>
#include <string_view>
#include <tuple>

namespace hogwild::daemon {

std::set<std::uint64_t> find_replaced_members(const membership::MemberTable& members) {
  // A live process represents its name. Otherwise, the last process to depart does.
  const auto rank = [](const membership::Member& member) {
    return std::tuple(member.is_self, member.is_live(), member.since);
  };
  std::map<std::string_view, const membership::Member*> representatives;
  for (const membership::Member& member : members.all()) {
    const membership::Member*& representative = representatives[member.profile.name];
    if (representative == nullptr || rank(member) > rank(*representative)) representative = &member;
  }

  std::set<std::uint64_t> replaced;
  for (const membership::Member& member : members.all()) {
    const bool is_representative = representatives.at(member.profile.name) == &member;
    if (!is_representative && !member.is_live()) replaced.insert(member.short_id());
  }
  return replaced;
}

}  // namespace hogwild::daemon
