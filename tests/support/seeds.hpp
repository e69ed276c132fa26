#pragma once

#include <cstdint>
#include <cstdlib>
#include <initializer_list>
#include <vector>

namespace hogwild {

/// Returns the integer in the environment variable `name`, or `default_value` if it is not set.
inline std::uint64_t read_env_integer(const char* name, std::uint64_t default_value) {
  const char* text = std::getenv(name);
  return text == nullptr ? default_value : std::strtoull(text, nullptr, 10);
}

/// Returns the seeds for a randomized test: `regression_seeds`, and then HOGWILD_SIM_SEEDS
/// (default: `count`) seeds from HOGWILD_SIM_FIRST_SEED (default: 1) on. If HOGWILD_SIM_SEED is
/// set, returns only that seed, to replay a failure.
inline std::vector<std::uint64_t> seeds_to_run(
    std::uint64_t count, std::initializer_list<std::uint64_t> regression_seeds = {}) {
  if (const std::uint64_t seed = read_env_integer("HOGWILD_SIM_SEED", 0); seed != 0) return {seed};
  std::vector<std::uint64_t> seeds(regression_seeds);
  const std::uint64_t first = read_env_integer("HOGWILD_SIM_FIRST_SEED", 1);
  const std::uint64_t end = first + read_env_integer("HOGWILD_SIM_SEEDS", count);
  for (std::uint64_t seed = first; seed < end; ++seed) seeds.push_back(seed);
  return seeds;
}

/// Returns false if the environment selects fewer than 100 seeds, as in CI. Large simulations then
/// use fewer nodes.
inline bool is_thorough() { return seeds_to_run(200).size() >= 100; }

}  // namespace hogwild
