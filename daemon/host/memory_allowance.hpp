#pragma once

#include <cstdint>
#include <expected>
#include <filesystem>
#include <string>
#include <thread>

#include "sgd/data/data_source.hpp"
#include "sgd/data/row_room.hpp"

namespace hogwild::daemon {

/// How many bytes of memory this process may still take: MemAvailable of the machine, and what the
/// tightest `memory.max` of its cgroup (v2) and of those above it leaves; 2⁶⁴ − 1 if unknown.
/// Linux grants more than that and kills the process later, so compare known needs with it
/// first. `root` is where /proc and /sys are looked for.
[[nodiscard]] std::uint64_t available_memory_bytes(const std::filesystem::path& root = "/");

/// Room for rows: most of the memory that is available, and files in `directory` for all others.
/// Without a directory that is TMPDIR, else /var/tmp, since /tmp may be memory.
[[nodiscard]] sgd::SpillPolicy make_spill_policy(std::filesystem::path directory = {});

/// The same for the rows of `source`, which are about to be read.
/// Error: neither memory nor disk is likely to suffice, with the figures.
[[nodiscard]] std::expected<sgd::SpillPolicy, std::string> make_spill_policy(
    const sgd::DataSource& source, std::filesystem::path directory = {});

/// Why the temporary directory cannot take `needed` bytes of `what`; empty if it can.
[[nodiscard]] std::expected<void, std::string> validate_disk_space(const std::string& description, std::uint64_t needed_bytes);

/// Why `needed` bytes for `purpose` are too many; empty if they are not.
[[nodiscard]] std::expected<void, std::string> validate_memory(const std::string& purpose, std::uint64_t needed_bytes,
                                           std::uint64_t available);

/// Starts a thread that ends the process with a message and exit code 1 shortly before the memory
/// runs out: the kernel would kill it without a word. This covers what cannot be known in advance,
/// such as the number of features in a text. The thread ends with the result.
[[nodiscard]] std::jthread start_memory_watchdog();

}  // namespace hogwild::daemon
