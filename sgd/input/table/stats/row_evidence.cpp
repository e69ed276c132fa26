#include "sgd/input/table/stats/row_evidence.hpp"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "sgd/base/block_hash.hpp"

namespace hogwild::sgd {
namespace {

/// No input needs nearly as many rounds, because a node gives up after a few corrections.
constexpr std::size_t kMaxRounds = 16;

void code_occurrences(Codec& codec, Occurrences& occurrences) {
  codec.counter(occurrences.count);
  if (occurrences.count == 0) return;

  codec.array(occurrences.value, Codec::kAnySize);
  codec.array(occurrences.file, Codec::kAnySize);
  codec.counter(occurrences.position.line, occurrences.position.column);
  codec.flags(occurrences.has_true_line, occurrences.is_file_named);
  codec.fixed(occurrences.rank);
}

void code_unexpected_values(Codec& codec, UnexpectedValues& values) {
  for (Occurrences* const each : {&values.invalid, &values.other_type, &values.novel,
                                  &values.clamped, &values.clamped_outliers, &values.novel_missing,
                                  &values.empty, &values.small, &values.other_offset}) {
    code_occurrences(codec, *each);
  }
  codec.counter(values.misfits);
  codec.strings(values.examples, UnexpectedValues::kMaxExamples, Codec::kAnySize);
  codec.flags(values.has_day_first, values.has_month_first);

  std::vector<std::string> spellings(values.missing.texts.begin(), values.missing.texts.end());
  codec.strings(spellings, MissingSpellings::kMaxCount, MissingSpellings::kMaxBytes);
  if (codec.is_reading()) values.missing.texts.insert(spellings.begin(), spellings.end());
}

/// Encodes or decodes the entries of `map`. Calls `code_entry(key, value)` for each.
template <typename Map>
void code_map(Codec& codec, Map& map, const auto& code_entry) {
  std::uint64_t size = map.size();
  codec.counter(size);
  if (!codec.is_reading()) {
    for (auto& [key, value] : map) {
      typename Map::key_type copy = key;
      code_entry(copy, value);
    }
    return;
  }

  for (std::uint64_t i = 0; i < size && codec.ok(); ++i) {
    typename Map::key_type key{};
    typename Map::mapped_type value{};
    code_entry(key, value);
    map.emplace(std::move(key), std::move(value));
  }
}

void code_stats(Codec& codec, TableStats& stats) {
  codec.counter(stats.rows);
  codec.list(stats.numbers, kMaxFeatures);
  codec.list(stats.unlisted, stats.numbers.size());
  codec.list(stats.extremes, stats.numbers.size());
  codec.check([&] { return stats.unlisted.size() == stats.numbers.size(); });
  code_map(codec, stats.unexpected, [&](std::size_t& column, UnexpectedValues& values) {
    codec.bounded(column, kMaxFeatures);
    codec.check([&] { return column < stats.numbers.size(); });
    code_unexpected_values(codec, values);
  });

  code_occurrences(codec, stats.joined);
  code_occurrences(codec, stats.unlabeled);
  code_map(codec, stats.labels, [&](std::string& label, Occurrences& occurrences) {
    codec.array(label, Codec::kAnySize);
    code_occurrences(codec, occurrences);
  });
  code(codec, stats.targets);
  code_occurrences(codec, stats.extreme_target);
}

/// Adds `later` to `all`. Their segments may be interleaved, so a label keeps its lowest rank.
void merge_stats(TableStats later, TableStats& all) {
  std::vector<std::pair<std::string, std::uint64_t>> ranks;
  for (const auto& [label, occurrences] : later.labels) {
    const auto known = all.labels.find(label);
    const std::uint64_t known_rank = known == all.labels.end() ? UINT64_MAX : known->second.rank;
    if (occurrences.rank < known_rank) ranks.emplace_back(label, occurrences.rank);
  }

  all.merge(std::move(later));
  for (const auto& [label, rank] : ranks) {
    const auto merged = all.labels.find(label);
    if (merged != all.labels.end()) merged->second.rank = rank;
  }
}

}  // namespace

// This function is static, because Codec would not find it in an unnamed namespace.
static void code(Codec& codec, RowEvidence& evidence) {
  code_stats(codec, evidence.stats);
  codec.strings(evidence.late_keys, Codec::kAnySize, Codec::kAnySize);
  codec.fixed(evidence.memory_bytes, evidence.id);
  codec.counter(evidence.first_segment);
}

void code(Codec& codec, SharedEvidence& evidence) {
  bool is_present = evidence != nullptr;
  codec.flags(is_present);
  if (!is_present) return;

  RowEvidence copy = codec.is_reading() ? RowEvidence() : *evidence;
  code(codec, copy);
  if (codec.is_reading()) evidence = std::make_shared<const RowEvidence>(std::move(copy));
}

void code_rounds(Codec& codec, EvidenceRounds& rounds) {
  codec.list(rounds, kMaxRounds);
  const auto has_id = [](const SharedEvidence& evidence) { return evidence && evidence->id != 0; };
  codec.check([&] { return std::ranges::all_of(rounds, has_id); });
}

SharedEvidence merge_evidence(std::vector<SharedEvidence> parts) {
  std::erase(parts, nullptr);
  if (parts.empty()) return nullptr;
  std::ranges::sort(parts, {}, &RowEvidence::first_segment);

  RowEvidence all{.first_segment = parts.front()->first_segment};
  std::set<std::string> late_keys;
  for (const SharedEvidence& part : parts) {
    merge_stats(part->stats, all.stats);
    late_keys.insert(part->late_keys.begin(), part->late_keys.end());
    all.memory_bytes = std::min(all.memory_bytes, part->memory_bytes);
  }
  all.late_keys.assign(late_keys.begin(), late_keys.end());
  return std::make_shared<const RowEvidence>(std::move(all));
}

EvidenceRounds add_round(EvidenceRounds rounds, RowEvidence evidence) {
  evidence.id = identify_rounds(rounds);
  evidence.id = hash_chunk(encode(evidence)) | 1U;
  rounds.push_back(std::make_shared<const RowEvidence>(std::move(evidence)));
  return rounds;
}

std::uint64_t identify_rounds(std::span<const SharedEvidence> rounds) {
  return rounds.empty() ? 0 : rounds.back()->id;
}

void SegmentEvidence::add(std::size_t segment, TableStats stats) {
  // Let the ranks order the labels of the whole input.
  constexpr unsigned kRankBits = 32;
  for (auto& [label, occurrences] : stats.labels) occurrences.rank += segment << kRankBits;
  encoded_[segment] = encode(RowEvidence{.stats = std::move(stats)});
}

RowEvidence SegmentEvidence::collect(std::span<const std::uint32_t> segments) const {
  RowEvidence all{.first_segment = segments.front()};
  for (const std::uint32_t segment : segments) {
    merge_stats(decode<RowEvidence>(encoded_.at(segment)).value().stats, all.stats);
  }
  return all;
}

}  // namespace hogwild::sgd
