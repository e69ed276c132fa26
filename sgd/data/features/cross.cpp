#include "sgd/data/features/cross.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "sgd/data/values/tokenizer.hpp"

namespace hogwild::sgd {
namespace {

/// Hashes and names the products of one cross. Their factors are categories or calendar values, or
/// empty for a number.
class Cross {
 public:
  Cross(const Recipe& recipe, std::size_t index)
      : first(recipe.columns[recipe.crosses[index].first]),
        second(recipe.columns[recipe.crosses[index].second]),
        term(static_cast<std::uint32_t>(recipe.columns.size() + index)),
        name_(recipe.term_name(term)),
        hash_bits_(recipe.hash_bits) {}

  [[nodiscard]] std::uint32_t hash_product(std::string_view a, std::string_view b) const {
    return hash_to_bucket(b, hash_bits_, murmur3(a, seed_));
  }

  [[nodiscard]] std::string name_product(std::string_view a, std::string_view b) const {
    const int values = int{!first.scale() || !a.empty()} + int{!second.scale() || !b.empty()};
    if (values == 0) return name_;
    // Between two dates, the star shows to which of them a single value belongs.
    const bool has_star = values == 2 || first.kind() == second.kind();
    return fmt::format("{}={}{}{}", name_, a, has_star ? "*" : "", b);
  }

  const Column& first;
  const Column& second;
  const std::uint32_t term;

 private:
  const std::string name_;
  const unsigned hash_bits_;
  const std::uint32_t seed_ = murmur3(name_);
};

/// Returns the values that `column` can contribute to a cross, as far as the recipe lists them.
std::vector<std::string> list_factors(const Column& column) {
  std::vector<std::string> factors = column.list_levels();
  if (column.scale() != nullptr) factors.emplace(factors.begin());
  return factors;
}

}  // namespace

void encode_cross(const Recipe& recipe, std::size_t index, FeatureBlock& block,
                  NameProposals& names) {
  const Cross cross(recipe, index);
  const auto multiply = [&](std::span<const CrossFactor> a, std::span<const CrossFactor> b) {
    const std::span<FeatureEntry> lane = block.add_hashed_lane();
    for (std::size_t row = 0; row < lane.size(); ++row) {
      if (a[row].number == 0.0F || b[row].number == 0.0F) continue;
      const std::uint32_t bucket = cross.hash_product(a[row].category, b[row].category);
      lane[row] = {bucket, a[row].number * b[row].number};
      if (names.needs_name(bucket))
        names.add(bucket, cross.term, {cross.name_product(a[row].category, b[row].category)});
    }
  };
  for (const auto a : block.list_factors(recipe.crosses[index].first)) {
    for (const auto b : block.list_factors(recipe.crosses[index].second)) multiply(a, b);
  }
}

std::multimap<std::uint32_t, FeatureDescription> list_products(
    const Recipe& recipe, std::span<const std::uint32_t> features) {
  constexpr std::size_t kMaxProducts = std::size_t{1} << 18U;
  const std::uint32_t first_hashed = FeatureLayout(recipe).first_hashed;
  std::multimap<std::uint32_t, FeatureDescription> products;
  for (std::size_t index = 0; index < recipe.crosses.size(); ++index) {
    const Cross cross(recipe, index);
    const std::vector<std::string> firsts = list_factors(cross.first);
    const std::vector<std::string> seconds = list_factors(cross.second);
    if (firsts.size() * seconds.size() > kMaxProducts) continue;
    for (const std::string& a : firsts) {
      for (const std::string& b : seconds) {
        const std::uint32_t feature = first_hashed + cross.hash_product(a, b);
        if (std::ranges::binary_search(features, feature))
          products.insert({feature, {cross.name_product(a, b), FeatureRole::kProduct, cross.term}});
      }
    }
  }
  return products;
}

}  // namespace hogwild::sgd
