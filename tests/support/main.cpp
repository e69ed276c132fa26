#define BOOST_TEST_MODULE hogwild
#include <unistd.h>

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <cstdlib>
#include <string>
#include <string_view>
#include <vector>

namespace {

/// Removes the caller's settings, such as proxies, the locale and options of hogwild, from the
/// environment. Only the machine's paths and the variables that control the tests remain.
struct CleanEnvironment {
  CleanEnvironment() {
    constexpr std::string_view kKeptPrefixes[] = {"PATH=",
                                                  "LD_LIBRARY_PATH=",
                                                  "TMPDIR=",
                                                  "TZDIR=",
                                                  "HOGWILD_SIM_",
                                                  "HOGWILD_FUZZ_",
                                                  "HOGWILD_STATE_MIB=",
                                                  "HOGWILD_UPDATE_GOLDEN="};
    std::vector<std::string> names;
    for (char** next = environ; *next != nullptr; ++next) {
      const std::string_view entry = *next;
      const auto is_prefix = [entry](std::string_view prefix) { return entry.starts_with(prefix); };
      if (std::ranges::none_of(kKeptPrefixes, is_prefix)) {
        names.emplace_back(entry.substr(0, entry.find('=')));
      }
    }
    for (const std::string& name : names) ::unsetenv(name.c_str());
  }
};

}  // namespace

BOOST_TEST_GLOBAL_FIXTURE(CleanEnvironment);
