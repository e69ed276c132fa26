#pragma once

// Formatting and encoding functions for each type of option or setting. They are overloaded by
// type, so JobOptions and RunSettings only need to list their fields.

#include <charconv>
#include <concepts>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/job/options/settings.hpp"

namespace hogwild::sgd {

/// Formats a value as on the command line. Numbers round-trip without loss of precision.
template <typename Number>
  requires std::is_arithmetic_v<Number>
[[nodiscard]] std::string format_setting(Number value) {
  char buffer[32];
  return {buffer, std::to_chars(buffer, buffer + sizeof buffer, value).ptr};
}
[[nodiscard]] std::string format_setting(bool flag);
[[nodiscard]] std::string format_setting(const std::string& text);
[[nodiscard]] std::string format_setting(std::optional<double> number);
[[nodiscard]] std::string format_setting(Mode mode);
[[nodiscard]] std::string format_setting(Loss loss);
[[nodiscard]] std::string format_setting(SolverKind solver);
[[nodiscard]] std::string format_setting(Refinement refinement);
[[nodiscard]] std::string format_setting(const Interval& interval);
[[nodiscard]] std::string format_setting(const ClassWeightSetting& weights);
[[nodiscard]] std::string format_setting(const std::vector<float>& labels);

/// Encodes or decodes a value, depending on the direction of `codec`. Decoding validates it.
void code_setting(Codec& codec, std::unsigned_integral auto& count) { codec.fixed(count); }
void code_setting(Codec& codec, bool& flag);
void code_setting(Codec& codec, double& number);
void code_setting(Codec& codec, std::string& text);
void code_setting(Codec& codec, Mode& mode);
void code_setting(Codec& codec, Loss& loss);
void code_setting(Codec& codec, SolverKind& solver);
void code_setting(Codec& codec, Refinement& refinement);
void code_setting(Codec& codec, Interval& interval);
void code_setting(Codec& codec, ClassWeightSetting& weights);
void code_setting(Codec& codec, std::vector<float>& labels);

template <typename Value>
void code_setting(Codec& codec, std::optional<Value>& value) {
  codec.flags(value);
  if (value) code_setting(codec, *value);
}

/// Encodes or decodes the fields `names` of a record: first the list of names, and then each value
/// with `code_field`, which returns false for an unknown name. Decoding ignores the given `names`,
/// and leaves the fields that the input does not list unchanged.
///
/// Checkpoints store options and settings in this way, so adding one does not change their format.
/// In return, a name keeps its type and its default, and an enum grows only at its end.
void code_by_name(Codec& codec, std::vector<std::string> names,
                  const std::function<bool(std::string_view name)>& code_field);

}  // namespace hogwild::sgd
