#pragma once

// Finds an option in the struct of any command, for the code that handles all commands alike.

#include <type_traits>
#include <variant>

#include "daemon/options/options.hpp"

namespace hogwild::daemon {

/// Returns a pointer to the Group within `owner`: the struct itself, a base, or one of the nested
/// structs named below. If there is no such group, the return type is std::nullptr_t.
template <typename Group>
auto find_nested_group(auto& owner) {
  if constexpr (std::is_convertible_v<decltype(&owner), Group*>) {
    return static_cast<Group*>(&owner);
  } else if constexpr (requires { owner.node; }) {
    return find_nested_group<Group>(owner.node);
  } else if constexpr (std::is_same_v<const Group, const LogOptions>) {
    return &owner.log;
  } else if constexpr (requires { owner.learn; }) {
    return find_nested_group<Group>(owner.learn);
  } else if constexpr (requires { owner.job; }) {
    return find_nested_group<Group>(owner.job);
  } else if constexpr (requires { owner.table; }) {
    return find_nested_group<Group>(owner.table);
  } else {
    return nullptr;
  }
}

/// Returns the Group within `options`, or null if the command has no such options.
template <typename Group>
Group* find_group(Options& options) {
  return std::visit([](auto& owner) -> Group* { return find_nested_group<Group>(owner); }, options);
}

/// Returns the first of the given members that the command has, or null.
template <typename Value, typename Group>
Value* find_member(Options& options, Value Group::* member, auto... others) {
  if (Group* const group = find_group<Group>(options)) return &(group->*member);
  if constexpr (sizeof...(others) > 0) return find_member(options, others...);
  return nullptr;
}

/// Returns the group that every command has.
inline CommonOptions& common_options(Options& options) {
  return *find_group<CommonOptions>(options);
}

/// Returns the value of --threads, or null if the command has no such option.
inline unsigned* find_thread_option(Options& options) {
  return find_member(options, &LearnOptions::threads, &ModelOptions::threads,
                     &DataOptions::threads);
}

}  // namespace hogwild::daemon
