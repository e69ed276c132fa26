#pragma once

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <initializer_list>
#include <random>
#include <string>
#include <string_view>

// If a sanitizer is linked in, this registers a callback that runs before it aborts the process.
extern "C" [[gnu::weak]] void __sanitizer_set_death_callback(void (*callback)());

namespace hogwild {

/// The seeded random number generator of one fuzz case.
class FuzzRandom {
 public:
  explicit FuzzRandom(std::uint64_t seed) : engine_(seed) {}

  /// Returns a number from 0 to limit − 1. REQUIRES: limit > 0.
  std::size_t below(std::size_t limit) { return engine_() % limit; }
  /// Returns true with probability 1 / count.
  bool one_in(std::size_t count) { return below(count) == 0; }
  /// Returns a random element of `choices`.
  template <class T>
  T one_of(std::initializer_list<T> choices) {
    return choices.begin()[below(choices.size())];
  }
  /// Returns 64 random bits.
  std::uint64_t bits() { return engine_(); }

 private:
  std::mt19937_64 engine_;
};

/// Applies one to four random edits to `bytes`. An edit overwrites a byte, flips a bit, erases or
/// duplicates a range, truncates the string, or inserts one of `tokens`.
inline void mutate(FuzzRandom& random, std::initializer_list<std::string_view> tokens,
                   std::string& bytes) {
  for (auto changes = random.below(4) + 1; changes > 0; --changes) {
    const std::size_t at = random.below(bytes.size() + 1);
    const std::size_t length = std::min(random.below(12), bytes.size() - at);
    switch (random.below(6)) {
      case 0:
        if (at < bytes.size()) bytes[at] = static_cast<char>(random.bits());
        break;
      case 1:
        bytes.erase(at, length);
        break;
      case 2:
        bytes.insert(random.below(bytes.size() + 1), bytes.substr(at, length));
        break;
      case 3:
        if (at < bytes.size()) bytes[at] ^= static_cast<char>(1U << random.below(8));
        break;
      case 4:
        if (random.one_in(8)) bytes.resize(at);
        break;
      default:
        bytes.insert(at, random.one_of(tokens));
    }
  }
}

/// Calls `check(random)` for a series of seeds. `check` returns "" on success, or else a
/// description of the failure. A failure or a crash prints the seed that reproduces it.
///
/// HOGWILD_FUZZ_CASES sets the number of seeds (default: `default_cases`), and HOGWILD_FUZZ_SECONDS
/// sets a time limit instead. HOGWILD_FUZZ_SEED sets the first seed. Its default is 1, or is
/// derived from the current time if there is a time limit.
template <class Check>
void fuzz(std::uint64_t default_cases, const Check& check) {
  using Clock = std::chrono::steady_clock;
  const auto from_environment = [](const char* name, std::uint64_t default_value) -> std::uint64_t {
    const char* const text = std::getenv(name);
    return text == nullptr ? default_value : std::strtoull(text, nullptr, 10);
  };
  const std::uint64_t seconds = from_environment("HOGWILD_FUZZ_SECONDS", 0);
  const auto end = Clock::now() + std::chrono::seconds(seconds);
  const std::uint64_t cases =
      from_environment("HOGWILD_FUZZ_CASES", seconds == 0 ? default_cases : ~std::uint64_t{0});
  static std::uint64_t seed;
  static const auto print_seed = [] {
    std::fprintf(stderr, "replay with HOGWILD_FUZZ_CASES=1 HOGWILD_FUZZ_SEED=%llu\n",
                 static_cast<unsigned long long>(seed));
  };
  if (__sanitizer_set_death_callback != nullptr) __sanitizer_set_death_callback(print_seed);
  seed = from_environment("HOGWILD_FUZZ_SEED",
                          seconds == 0 ? 1 : static_cast<std::uint64_t>(std::time(nullptr)) << 20U);
  std::uint64_t done = 0;
  for (; done < cases && (seconds == 0 || Clock::now() < end); ++done, ++seed) {
    BOOST_TEST_CHECKPOINT("HOGWILD_FUZZ_CASES=1 HOGWILD_FUZZ_SEED=" << seed);
    FuzzRandom random(seed);
    const std::string failure = check(random);
    if (failure.empty()) continue;
    BOOST_ERROR(failure);
    print_seed();
    return;
  }
  BOOST_TEST_MESSAGE(done << " cases");
}

}  // namespace hogwild
