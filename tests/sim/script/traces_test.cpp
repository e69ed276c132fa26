// Runs the scripts in tests/sim/traces/. Each file gives two test cases of the suite `traces`.
#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <random>
#include <set>

#include "tests/sim/script/script_runner.hpp"
#include "tests/support/seeds.hpp"

namespace hogwild::sim {
namespace {

std::string join_lines(const Lines& lines) {
  std::string text;
  for (const std::string& line : lines) text += '\n' + line;
  return text;
}

/// Runs one `variant` of `script`, and returns the numbers of variants that the script turned out
/// to have. Throws std::runtime_error if its output differs or it breaks a guarantee.
VariantCounts check_variant(const Script& script, const Variant& variant) {
  ScriptRunner runner(variant);
  for (const ScriptStep& step : script) {
    // Indented lines come from `show`. They depend on timing, so they hold for one variant only.
    Lines expected;
    for (const std::string& line : step.expected) {
      if (variant.is_as_written() || !line.starts_with(' ')) {
        expected.push_back(apply_choice(line, variant.choice));
      }
    }
    try {
      const Lines output = runner.run_step(step.input);
      if (!std::ranges::equal(expected, output, matches_line)) {
        throw std::runtime_error("expected:" + join_lines(expected) +
                                 "\nbut got:" + join_lines(output));
      }
    } catch (const std::runtime_error& error) {
      throw std::runtime_error(std::to_string(step.line) + ": " + variant.describe() + '\n' +
                               error.what() + "\nafter:" + join_lines(runner.journal()));
    }
  }
  return runner.variant_counts();
}

/// Returns one variant for each mode and each of the `choices`.
std::vector<Variant> list_base_variants(std::size_t choices) {
  std::vector<Variant> variants;
  for (std::size_t choice = 0; choice < choices; ++choice) {
    for (const bool is_sync : {false, true}) {
      variants.push_back({.is_sync = is_sync, .choice = choice});
    }
  }
  return variants;
}

/// Runs each base variant of `script` with its fault at each transition, and in each start order
/// with both clocks.
void check_all_timings(const Script& script) {
  const VariantCounts counts = check_variant(script, {});
  for (const Variant& base : list_base_variants(counts.choices)) {
    for (Variant variant = base; ++variant.moment < counts.moments;) check_variant(script, variant);
    for (Variant variant = base; ++variant.order < counts.orders;) check_variant(script, variant);
    Variant reversed = base;
    reversed.has_reversed_clocks = true;
    for (; reversed.order < counts.orders; ++reversed.order) check_variant(script, reversed);
  }
}

/// Runs each base variant of `script`, and one random variant for each seed.
void check_some_timings(const Script& script) {
  const VariantCounts counts = check_variant(script, {});
  for (const Variant& base : list_base_variants(counts.choices)) {
    if (!base.is_as_written()) check_variant(script, base);
  }
  for (const std::uint64_t seed : seeds_to_run(20)) {
    std::mt19937_64 random(seed);
    check_variant(script, {.seed = seed,
                           .is_sync = random() % 2 == 0,
                           .has_reversed_clocks = random() % 2 == 0,
                           .choice = random() % counts.choices,
                           .order = random() % counts.orders,
                           .moment = random() % counts.moments});
  }
}

/// Replaces the expected output of `script` by its output. Keeps the patterns that still match.
void update_script(Script& script) {
  ScriptRunner runner({});
  for (ScriptStep& step : script) {
    Lines output = runner.run_step(step.input);
    for (std::string& line : output) {
      const auto kept = std::ranges::find_if(step.expected, [&](const std::string& expected) {
        return matches_line(apply_choice(expected, 0), line);
      });
      if (kept != step.expected.end()) line = *kept;
    }
    step.expected = std::move(output);
  }
}

void check_script_file(const std::filesystem::path& path, void (*check_script)(const Script&)) {
  std::ifstream file(path);
  std::vector<Script> scripts = parse_scripts(file);
  if (std::getenv("HOGWILD_UPDATE_GOLDEN") != nullptr) {
    std::ranges::for_each(scripts, update_script);
    std::ofstream(path) << format_scripts(scripts);
  }
  for (const Script& script : scripts) {
    try {
      check_script(script);
    } catch (const std::runtime_error& error) {
      BOOST_ERROR(path.string() << ":" << error.what());
    }
  }
}

/// Adds the test cases for each file. The result only serves to initialize a static variable.
bool add_script_files() {
  namespace fs = std::filesystem;
  boost::unit_test::test_suite* suite = BOOST_TEST_SUITE("traces");
  for (const fs::path& path :
       std::set<fs::path>(fs::directory_iterator(HOGWILD_TRACE_DIRECTORY), {})) {
    if (path.extension() != ".txt") continue;
    const auto add_case = [&](const char* suffix, void (*check)(const Script&)) {
      auto* test =
          boost::unit_test::make_test_case([=] { check_script_file(path, check); },
                                           path.stem().string() + suffix, __FILE__, __LINE__);
      suite->add(test);
      return test;
    };
    add_case("", check_some_timings);
    add_case("_in_all_timings", check_all_timings)->add_label("expensive");
  }
  boost::unit_test::framework::master_test_suite().add(suite);
  return true;
}

[[maybe_unused]] const bool kAreScriptFilesAdded = add_script_files();

}  // namespace
}  // namespace hogwild::sim
