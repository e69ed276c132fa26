#pragma once

#include <cstdint>
#include <cstdlib>
#include <initializer_list>
#include <vector>

namespace hogwild {

/// The number in the environment variable `name`, if that is set.
inline std::uint64_t read_env_integer(const char* name, std::uint64_t default_value) {
  const char* text = std::getenv(name);
  return text == nullptr ? default_value : std::strtoull(text, nullptr, 10);
}

/// The seeds of a test: 1 to HOGWILD_SIM_SEEDS (else `count`) and those that found a bug once;
/// HOGWILD_SIM_SEED=S alone, to replay a failure.
inline std::vector<std::uint64_t> seeds_to_run(
    std::uint64_t count, std::initializer_list<std::uint64_t> regression_seeds = {}) {
  if (const std::uint64_t seed = read_env_integer("HOGWILD_SIM_SEED", 0); seed != 0) return {seed};
  std::vector<std::uint64_t> seeds(regression_seeds);
  const std::uint64_t last = read_env_integer("HOGWILD_SIM_SEEDS", count);
  for (std::uint64_t seed = 1; seed <= last; ++seed) seeds.push_back(seed);
  return seeds;
}

/// False where few seeds are asked for, as in CI: then large simulations have fewer nodes.
inline bool is_thorough() { return seeds_to_run(200).size() >= 100; }

}  // namespace hogwild
