#include "sgd/job/options/job.hpp"

#include <fmt/core.h>

#include <algorithm>

#include "sgd/base/block_hash.hpp"
#include "sgd/base/ids.hpp"
#include "sgd/base/mix64.hpp"
#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/input/table/values/name_index.hpp"
#include "sgd/job/options/setting_values.hpp"

namespace hogwild::sgd {
namespace {

using Subject = JobConflict::Subject;

constexpr std::size_t kMaxOmittedOptions = 16;
constexpr std::size_t kMaxUnabridgedBytes = 100;

/// The value of one option in a job, in a form that does not depend on the option's type.
struct OptionValue {
  std::uint64_t hash = 0;
  std::string text{};  ///< For messages.
};

/// Returns the option `member` of `job`. The loss has an overload, because it may be derived from
/// the rows.
template <typename Value>
std::optional<Value> get_option(const Job& job, std::optional<Value> JobOptions::* member) {
  return job.options.*member;
}
std::optional<Loss> get_option(const Job& job, std::optional<Loss> JobOptions::* /*member*/) {
  return job.loss();
}

/// Returns the hash and the text of the option `member` of `job`, or nullopt if it is unset.
/// `position` is the option's place in for_each_option().
std::optional<OptionValue> find_value(const Job& job, std::uint64_t position, auto member,
                                      OptionUnit unit) {
  const auto omitted = std::ranges::find(job.omitted, position, &OmittedOption::position);
  if (omitted != job.omitted.end()) return OptionValue{omitted->hash, "a long value"};

  const auto value = get_option(job, member);
  if (!value) return std::nullopt;
  std::string text = format_setting(*value);
  const std::uint64_t hash = hash_chunk(text);

  if constexpr (std::same_as<decltype(value), const std::optional<double>>) {
    if (unit == OptionUnit::kPercent) text = fmt::format("{:g}%", 100 * *value);
    if (unit == OptionUnit::kSeconds) text += 's';
  }
  return OptionValue{hash, text.size() > kMaxUnabridgedBytes ? "another long value" : text};
}

/// Returns true if leaving the option `member` unset in `job` means that the other job must not set
/// it either.
bool excludes(const Job& job, auto /*member*/) { return job.is_defined; }
bool excludes(const Job& job, std::optional<Loss> JobOptions::* /*member*/) {
  return job.is_defined && job.rows;
}

/// Returns the first option on which the two jobs disagree, if there is one.
std::optional<JobConflict> find_option_conflict(const Job& job, const Job& other) {
  // A job that was abridged to fit into a datagram has `omitted` its long values.
  const bool has_all_values = job.omitted.empty() && other.omitted.empty();
  std::optional<JobConflict> conflict;
  std::uint64_t next_position = 0;

  for_each_option([&](const char* name, auto member, OptionUnit unit) {
    const std::uint64_t position = next_position++;
    if (conflict) return;
    if (has_all_values && get_option(job, member) == get_option(other, member)) return;

    // An abridged job has only the hash of a long value, so compare hashes.
    const auto own = find_value(job, position, member, unit);
    const auto theirs = find_value(other, position, member, unit);
    if (!own && !theirs) return;
    if (own && theirs && own->hash == theirs->hash) return;

    // An option that only one job sets is not a conflict, unless the other job requires it to be
    // unset.
    if (!own && !excludes(job, member)) return;
    if (!theirs && !excludes(other, member)) return;

    conflict = {Subject::kOption, std::string("--") + name, own.value_or(OptionValue()).text,
                theirs.value_or(OptionValue()).text};
  });
  return conflict;
}

/// Returns the option in `table` that contradicts `recipe`, or null.
const char* find_contradicting_option(const TableOptions& table, const SharedRecipe& recipe) {
  if (table.recipe) {
    const bool is_same = table.recipe == recipe || hash_recipe(table.recipe) == hash_recipe(recipe);
    return is_same ? nullptr : "--recipe";
  }

  const auto differs = [](const auto& given, const auto& value) { return given && given != value; };
  const bool names_label_as_last =
      table.label == "last" && recipe->label_position == recipe->columns.size();
  std::vector<std::string> names;
  for (const Column& column : recipe->columns) names.push_back(column.name);
  NameIndex columns(names);
  columns.emplace(recipe->label_column, names.size());
  const bool is_other_label = table.label && columns.respell(*table.label) != recipe->label_column;
  if (is_other_label && !names_label_as_last) return "--label";

  for (const std::string& cross : table.crosses) {
    const auto parsed = Cross::parse(cross, names);
    const auto is_same_cross = [&](const Cross& each) {
      return parsed && each.format(recipe->columns) == parsed->format(recipe->columns);
    };
    if (std::ranges::none_of(recipe->crosses, is_same_cross)) return "--cross";
  }

  if (differs(table.has_auto_features, recipe->has_auto_features)) return "--auto-features";
  if (differs(table.has_char_ngrams, recipe->has_char_ngrams)) return "--char-ngrams";
  if (differs(table.has_splines, recipe->has_splines)) return "--splines";
  if (differs(table.hash_bits, recipe->hash_bits)) return "--hash";
  if (differs(table.ngrams, recipe->ngrams)) return "--ngrams";

  for (const DeclaredColumn& declared : table.columns) {
    const std::size_t index = columns.find(columns.respell(declared.name));
    if (!declared.matches(index < names.size() ? recipe->columns[index] : Column())) {
      return "--columns";
    }
  }
  return nullptr;
}

std::string format_identity(const std::string& hash) { return hash; }
std::string format_identity(std::uint64_t fingerprint) {
  return fingerprint == 0 ? "" : hex(fingerprint);
}

/// Returns the first fingerprint that both jobs know, and on which they disagree.
std::optional<JobConflict> find_row_conflict(const RowIdentity& rows, const RowIdentity& other) {
  std::optional<JobConflict> conflict;
  const auto compare = [&](Subject subject, const char* option, auto member) {
    if (conflict || !(rows.*member) || !(other.*member) || rows.*member == other.*member) return;
    conflict = {subject, option, format_identity(*(rows.*member)),
                format_identity(*(other.*member))};
  };

  // Causes come before their effects: other files, for example, also give another recipe.
  compare(Subject::kFiles, "--train", &RowIdentity::files_id);
  compare(Subject::kTrain, "--train", &RowIdentity::train);
  compare(Subject::kRecipe, "--recipe", &RowIdentity::recipe);
  compare(Subject::kTest, "--test", &RowIdentity::test);
  return conflict;
}

}  // namespace

static void code(Codec& codec, RowIdentity& rows) {
  code_setting(codec, rows.loss);
  for (auto* fingerprint : {&rows.files_id, &rows.train, &rows.test}) {
    code_setting(codec, *fingerprint);
  }
  code_setting(codec, rows.recipe);
}

Job define_job(const JobOptions& given, std::optional<RowIdentity> rows) {
  Job job{.options = given.with_defaults(), .is_defined = true, .rows = std::move(rows)};
  job.reading_key = hash_chunk(encode(job.options.reading_options())) | 1U;
  return job;
}

Job require_job(const JobOptions& given, std::optional<RowIdentity> rows) {
  Job job{.options = given, .rows = std::move(rows)};
  if (!job.rows) return job;

  // Leaving out --shard is a statement about the rows, and not a request for a default.
  job.options.is_sharded = given.is_sharded.value_or(false);
  // A joiner without test rows accepts the job's test rows.
  if (job.rows->test == 0U) job.rows->test.reset();
  // Rows that are not divided have a fingerprint that covers their recipe.
  if (job.rows->files_id == 0U && !given.table.recipe) job.rows->recipe.reset();
  return job;
}

Job abridge(Job job) {
  job.options.table = {};
  std::uint64_t position = 0;
  for_each_option([&](const char*, auto member, OptionUnit) {
    auto& value = job.options.*member;
    const std::string text = value ? format_setting(*value) : "";
    if (text.size() > kMaxUnabridgedBytes) {
      job.omitted.push_back({position, hash_chunk(text)});
      value.reset();
    }
    ++position;
  });
  return job;
}

std::uint64_t hash_job(const Job& job) {
  RowIdentity rows = job.rows.value_or(RowIdentity());
  rows.loss.reset();  // The loss is hashed below, as an option.
  std::uint64_t hash = hash_chunk(encode(rows));

  std::uint64_t position = 0;
  for_each_option([&](const char*, auto member, OptionUnit unit) {
    hash = mix64(hash) + find_value(job, position, member, unit).value_or(OptionValue()).hash;
    ++position;
  });
  return std::max<std::uint64_t>(1, hash);
}

std::string JobConflict::describe(std::string_view source) const {
  // `source` is a phrase that says where the other job is. An empty value means "not set".
  const std::string there(source);
  const auto display = [](const std::string& text) { return text.empty() ? "not set" : text; };
  const std::string values = display(value) + " here and " + display(other_value) + " " + there;
  const bool is_one_sided = value.empty() || other_value.empty();
  const std::string sides = value.empty() ? there + ", but not here" : "here, but not " + there;
  const std::string hint =
      "; if files were added or changed, give --train a pattern that matches only the original "
      "files";

  switch (subject) {
    case Subject::kOption:
      return option + " is " + values;
    case Subject::kTableOption:
      return fmt::format("{0} has a different value {1}; omit {0}", option, source);
    case Subject::kFiles:
      if (!is_one_sided) return "the --train files here differ from those " + there + hint;
      return "the files are divided by --split " + sides +
             "; expected the same --split and --train on all nodes";
    case Subject::kTrain:
      return "the training data has fingerprint " + values + "; expected the same rows" + hint;
    case Subject::kRecipe:
      return "--recipe is " + values +
             "; expected the same options for tables and text, such as --label";
    case Subject::kTest:
      return is_one_sided ? "there are shared --test rows " + sides
                          : "the test data has fingerprint " + values;
  }
  std::unreachable();
}

std::optional<JobConflict> find_conflict(const Job& job, const Job& other) {
  // A job without --seed accepts any seed.
  if (!job.options.seed && other.options.seed) {
    Job seeded = job;
    seeded.options.seed = other.options.seed;
    return find_conflict(seeded, other);
  }

  if (auto conflict = find_option_conflict(job, other)) return conflict;
  if (const SharedRecipe& recipe = other.options.table.recipe) {
    if (const char* const option = find_contradicting_option(job.options.table, recipe)) {
      return JobConflict{Subject::kTableOption, option};
    }
  }
  return job.rows && other.rows ? find_row_conflict(*job.rows, *other.rows) : std::nullopt;
}

void code(Codec& codec, Job& job) {
  codec.flags(job.is_defined);
  if (!job.is_defined) return;
  code(codec, job.options);
  codec.flags(job.rows);
  if (job.rows) code(codec, *job.rows);
  codec.array(job.omitted, kMaxOmittedOptions);
  codec.fixed(job.reading_key);
}

}  // namespace hogwild::sgd
