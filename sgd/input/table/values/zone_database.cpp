#include "sgd/input/table/values/zone_database.hpp"

#include <chrono>
#include <cstdlib>
#include <stdexcept>
#include <string>
#include <string_view>

namespace hogwild::sgd {
namespace {

/// Where libstdc++ reads tzdata.zi. If this is null or lacks the file, it reads its built-in copy.
const char* zone_directory = nullptr;

/// Returns the version of the rules in `zone_directory`, such as 2026b, or "" if they state none.
std::string read_zone_version() {
  try {
    const std::string version = std::chrono::remote_version();
    return version == "unknown" ? "" : version;
  } catch (const std::runtime_error&) {
    return {};
  }
}

const std::chrono::tzdb& load_newer_zone_database() {
  zone_directory = nullptr;
  const std::string built_in_version = read_zone_version();

  const char* const named_directory = std::getenv("TZDIR");
  zone_directory = named_directory != nullptr ? named_directory : "/usr/share/zoneinfo";
  if (read_zone_version() < built_in_version) zone_directory = nullptr;
  return std::chrono::get_tzdb();
}

}  // namespace

const std::chrono::time_zone* find_zone_rules(std::string_view name) {
  static const std::chrono::tzdb& database = load_newer_zone_database();
  try {
    return database.locate_zone(name);
  } catch (const std::runtime_error&) {
    return nullptr;
  }
}

}  // namespace hogwild::sgd

/// Without this hook of libstdc++, a static program would look in the compiler's directory.
namespace __gnu_cxx {  // NOLINT(bugprone-reserved-identifier)
const char* zoneinfo_dir_override() { return hogwild::sgd::zone_directory; }
}  // namespace __gnu_cxx
