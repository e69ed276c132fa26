// Applies the rule for nested values, which nested_values.hpp states.
//
// The readers flatten objects, so the record {"age": 30, "meta": {"source": "web", "score": 4}} has
// the fields age, meta.source and meta.score. The last two are in TableFile::nested_names. Such
// metadata often give the label away, so a nested field is kept only if an option names it. If
// --columns names meta.source, drop_unnamed_fields() keeps age and meta.source, and notes that it
// has left out meta.score. With --columns meta=ignored, it drops both nested fields without a note.

#include "sgd/input/table/fitting/nested_values.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <set>

namespace hogwild::sgd {
namespace {

/// A column with more distinct list lengths than this is not an embedding, so counting stops here.
constexpr std::size_t kMaxCountedLengths = 64;

void count_length(std::uint32_t length, std::uint64_t lists, NestingProfile& profile) {
  if (profile.lengths.size() < kMaxCountedLengths || profile.lengths.contains(length)) {
    profile.lengths[length] += lists;
  }
}

/// Returns the object around the nested `field` if that is a sparse vector, which has the lists
/// `indices` and `values`. Its values alone can look like an embedding.
std::optional<std::string> find_sparse_vector(const TableFile& file, const std::string& field) {
  const std::string object = field.substr(0, field.rfind('.'));
  const bool is_vector = file.nested_names.contains(object + ".indices") &&
                         file.nested_names.contains(object + ".values");
  return is_vector ? std::optional(object) : std::nullopt;
}

std::string describe_sparse_vector(const std::string& object) {
  return fmt::format(
      R"(column "{}" is not read, because it has vectors with indices and values; convert them to )"
      "plain lists, as Spark's vector_to_array() does",
      object);
}

}  // namespace

void NestingProfile::add(const ValueArray& array) {
  nested += array.list_rows.size() + array.object_rows.size();
  values += array.object_rows.size();  // Objects have no text, so the loop skips them.

  const bool has_strings = array.type == ValueArray::Type::kStrings;
  if (!has_strings && !array.has_lists()) {
    values += static_cast<std::uint64_t>(
        std::ranges::count_if(array.numbers, [](double x) { return !std::isnan(x); }));
    return;
  }

  std::vector<double> list;
  for (std::size_t row = 0; row < array.size(); ++row) {
    if (has_strings ? array.strings[row].empty() : std::isnan(array.numbers[row])) continue;
    ++values;
    if (has_strings && !may_be_number_list(array.strings[row])) continue;

    if (!array.read_numbers(row, list)) {
      shortened += has_strings && is_shortened_array(array.strings[row]) ? 1U : 0U;
      continue;
    }
    if (list.empty() || list.size() > kMaxEmbeddingLength) continue;
    count_length(static_cast<std::uint32_t>(list.size()), 1, *this);
    has_fractions |= std::ranges::any_of(list, [](double x) { return x > std::floor(x); });
  }
}

void NestingProfile::merge(const NestingProfile& other) {
  values += other.values;
  nested += other.nested;
  shortened += other.shortened;
  for (const auto& [length, lists] : other.lengths) count_length(length, lists, *this);
  has_fractions |= other.has_fractions;
}

bool NestingProfile::has_shortened_arrays() const {
  std::uint64_t arrays = shortened;
  for (const auto& [length, lists] : lengths) arrays += lists;
  return shortened > 0 && 2 * arrays >= values;
}

std::optional<std::uint32_t> NestingProfile::find_usual_length() const {
  if (lengths.empty()) return std::nullopt;
  return std::ranges::max_element(lengths, {}, [](const auto& each) { return each.second; })->first;
}

bool NestingProfile::is_embedding() const {
  const std::optional<std::uint32_t> length = find_usual_length();
  if (!length) return false;
  const double share = static_cast<double>(lengths.at(*length)) / static_cast<double>(values);

  // A string such as "[0, 10]" is an interval, and a few whole numbers may be a colour or a
  // version. These are categories.
  constexpr std::uint32_t kMaxCodeLength = 7;
  if (nested == 0 && has_fractions) return *length > 2 && share >= 0.9;
  if (nested == 0 && *length <= kMaxCodeLength) return false;
  // Short lists, and the ids of tags or tokens, often have one length by chance.
  if (!has_fractions || *length <= 2) return share >= 0.99;
  // Exactly two lengths more likely come from two models, which is a mistake.
  return share >= (lengths.size() == 2 ? 0.5 : 0.9);
}

void code(Codec& codec, NestingProfile& profile) {
  codec.counter(profile.values, profile.nested, profile.shortened);
  codec.flags(profile.has_fractions);

  // The map travels as two parallel arrays.
  std::vector<std::uint32_t> lengths;
  std::vector<std::uint64_t> counts;
  for (const auto& [length, lists] : profile.lengths) {
    lengths.push_back(length);
    counts.push_back(lists);
  }
  codec.array(lengths, kMaxCountedLengths);
  codec.raw(counts, lengths.size());
  codec.check([&] {
    return std::ranges::all_of(lengths, [](auto n) { return n >= 1 && n <= kMaxEmbeddingLength; });
  });

  if (!codec.is_reading() || !codec.ok()) return;
  for (std::size_t i = 0; i < lengths.size(); ++i) profile.lengths[lengths[i]] = counts[i];
}

Result<TableFile> drop_unnamed_fields(TableFile file, const RecipeOptions& options,
                                      std::vector<std::string>& notes) {
  if (file.nested_names.empty()) return file;

  std::vector<std::string> kept;
  std::vector<std::string> dropped;
  std::set<std::string> vectors;
  for (const std::string& name : file.names) {
    if (!file.nested_names.contains(name)) {
      kept.push_back(name);
      continue;
    }

    const auto vector = find_sparse_vector(file, name);
    const auto is_ignored = [&](const DeclaredColumn& each) {
      return ignores_object_of(each, name);
    };
    if (options.names_column(name)) {
      const bool is_its_list = vector && (name.ends_with(".values") || name.ends_with(".indices"));
      if (is_its_list) return file_error(file.name, describe_sparse_vector(*vector));
      kept.push_back(name);
    } else if (std::ranges::any_of(options.columns, is_ignored)) {
      continue;
    } else if (vector) {
      vectors.insert(*vector);
    } else {
      dropped.push_back(name);
    }
  }

  for (const std::string& vector : vectors) notes.push_back(describe_sparse_vector(vector));
  if (!dropped.empty()) {
    notes.push_back(
        fmt::format("nested fields are left out, because metadata often leaks the label: {}; use "
                    "--columns '{}=KIND' to include a field",
                    format_name_list(dropped), dropped.front()));
  }

  file.names = file.header = std::move(kept);
  file.fields.clear();
  for (std::size_t i = 0; i < file.names.size(); ++i) file.fields.emplace(file.names[i], i);
  return file;
}

}  // namespace hogwild::sgd
