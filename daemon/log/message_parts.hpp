#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace hogwild::daemon {

/// Returns the parts of a warning or an error as a JSON array, or nullopt if it is only prose.
///
/// A program that runs hogwild has its own names for options, files and features, and builds its
/// message from these parts. Each has a `text`, and together the texts are `message`. All messages
/// refer to things in these ways, and put the user's data in double quotes, which are not searched:
///
///   --name, --name 'VALUE', --loss VALUE    the part also has `option`, and `value` if it is given
///   /PATH, /PATH:LINE:COLUMN                `file`
///   line N, feature N                       `line` or `feature`
[[nodiscard]] std::optional<std::string> format_message_parts(std::string_view message);

}  // namespace hogwild::daemon
