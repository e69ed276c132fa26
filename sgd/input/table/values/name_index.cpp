#include "sgd/input/table/values/name_index.hpp"

#include <utility>

#include "sgd/base/unicode.hpp"

namespace hogwild::sgd {

NameIndex::NameIndex(std::span<const std::string> names) {
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (!names[i].empty()) emplace(names[i], i);
  }
}

bool NameIndex::emplace(const std::string& name, std::size_t position) {
  if (!positions_.emplace(name, position).second) return false;

  if (std::string folded = fold_text(name); folded != name) {
    const auto [entry, is_new] = unfolded_.emplace(std::move(folded), name);
    if (!is_new) entry->second.clear();
  }
  return true;
}

std::string NameIndex::find_only_spelling(const std::string& name) const {
  const std::string folded = fold_text(name);
  const auto other = unfolded_.find(folded);
  if (contains(folded)) return other == unfolded_.end() ? folded : "";
  return other == unfolded_.end() ? "" : other->second;
}

std::size_t NameIndex::match(const std::string& name, const NameIndex& wanted) const {
  const std::size_t exact = find(name);
  if (exact != kNoField || wanted.find_only_spelling(name).empty()) return exact;
  return find(find_only_spelling(name));
}

}  // namespace hogwild::sgd
