#pragma once

// tests/sim/script/ runs the scripted protocol tests in tests/sim/traces/. tests/README.md
// describes their language.
//
//   Script        a parsed test: steps of commands, each with its expected output
//   ScriptRunner  carries out the commands on a SimCluster, in one Variant of the script
//   guarantees    the checks that apply to every script, whatever output it expects
//   traces_test   registers a test for each file, and repeats each script in its variants
//
// Source: the data-driven tests of etcd-io/raft.

#include <cstddef>
#include <istream>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace hogwild::sim {

using Lines = std::vector<std::string>;

/// Some commands, and the output that is expected after them.
struct ScriptStep {
  std::size_t line = 0;  ///< The 1-based number of the line `----`.
  Lines input{};         ///< The commands, with the comments and blank lines around them.
  Lines expected{};
};

/// The steps that run on one cluster. In a file, a line that starts with `==` begins a script.
using Script = std::vector<ScriptStep>;

/// Parses a file of scripts. Throws std::runtime_error if it ends with a step without `----`.
[[nodiscard]] std::vector<Script> parse_scripts(std::istream& file);
/// Returns the text that parse_scripts() reads as `scripts`.
[[nodiscard]] std::string format_scripts(std::span<const Script> scripts);

/// Returns the pieces of `text` between the occurrences of `separator`, except for empty pieces.
[[nodiscard]] Lines split_text(std::string_view text, std::string_view separator);
/// Returns the length of the longest list such as `{kill,term}` in `line`, or 1 if it has no list.
[[nodiscard]] std::size_t count_choices(std::string_view line);
/// Replaces each list in `line` by its element number `choice`, modulo the length of the list.
[[nodiscard]] std::string apply_choice(std::string line, std::size_t choice);
/// Returns true if `line` is `expected`. There, `*` stands for any text, and ` | ` separates
/// alternatives for the text after a node's name.
[[nodiscard]] bool matches_line(std::string_view expected, std::string_view line);

}  // namespace hogwild::sim
