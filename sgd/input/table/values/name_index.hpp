#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <unordered_map>

namespace hogwild::sgd {

/// The field index that means "no such column".
inline constexpr std::size_t kNoField = static_cast<std::size_t>(-1);

/// Maps the names of columns to their positions, and recognizes other spellings of these names.
///
/// Two names are spellings of each other if fold_text() makes them equal, as for `Price` and
/// `PRICE`. A table may still have both, so an exact match always comes first.
class NameIndex {
 public:
  NameIndex() = default;
  /// Creates an index of `names`, without the empty ones.
  explicit NameIndex(std::span<const std::string> names);

  /// Adds `name`. Returns false, and changes nothing, if the index has that exact name already.
  bool emplace(const std::string& name, std::size_t position);
  void clear() { *this = {}; }

  [[nodiscard]] bool contains(const std::string& name) const { return positions_.contains(name); }
  /// Returns the position of exactly `name`, or kNoField.
  [[nodiscard]] std::size_t find(const std::string& name) const {
    const auto found = positions_.find(name);
    return found == positions_.end() ? kNoField : found->second;
  }
  /// Returns the only spelling of `name` in the index, or "" if there is none or there are several.
  [[nodiscard]] std::string find_only_spelling(const std::string& name) const;
  /// Returns `name` if the index has it, and otherwise find_only_spelling().
  [[nodiscard]] std::string respell(const std::string& name) const {
    return contains(name) ? name : find_only_spelling(name);
  }
  /// Returns the position of `name`, or else of its only other spelling, or kNoField. `wanted` has
  /// all names that the caller looks for. If it has both `P95` and `p95`, neither replaces the
  /// other.
  [[nodiscard]] std::size_t match(const std::string& name, const NameIndex& wanted) const;

 private:
  std::unordered_map<std::string, std::size_t> positions_;
  /// The names that folding changes, by their folded form. The name is "" if several share a form.
  std::unordered_map<std::string, std::string> unfolded_;
};

}  // namespace hogwild::sgd
