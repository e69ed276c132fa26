#include "sgd/job/options/setting_values.hpp"

#include <cmath>
#include <set>

namespace hogwild::sgd {
namespace {

/// Codes `value` as the text of its option, so that the option's parser `parse` validates it.
void code_as_text(Codec& codec, auto& value, const auto& parse) {
  std::string text = format_setting(value);
  code_setting(codec, text);
  const auto parsed = parse(text);
  codec.check([&] { return parsed.has_value(); });
  if (parsed && codec.is_reading()) value = *parsed;
}

}  // namespace

std::string format_setting(bool flag) { return flag ? "true" : "false"; }
std::string format_setting(const std::string& text) { return text; }
std::string format_setting(std::optional<double> number) {
  return number ? format_setting(*number) : "";
}
std::string format_setting(Mode mode) {
  return std::string(kModeNames[static_cast<std::size_t>(mode)]);
}
std::string format_setting(Loss loss) { return std::string(to_string(loss)); }
std::string format_setting(SolverKind solver) {
  return std::string(kSolverNames[static_cast<std::size_t>(solver)]);
}
std::string format_setting(Refinement refinement) {
  return std::string(kRefinementNames[static_cast<std::size_t>(refinement)]);
}
std::string format_setting(const Interval& interval) { return interval.text(); }
std::string format_setting(const ClassWeightSetting& weights) { return weights.to_string(); }
std::string format_setting(const std::vector<float>& labels) { return format_label_list(labels); }

void code_setting(Codec& codec, bool& flag) { codec.flags(flag); }
void code_setting(Codec& codec, std::string& text) { codec.array(text, Codec::kAnySize); }
void code_setting(Codec& codec, Mode& mode) { codec.enumerator(mode); }
static_assert(kLossNames.size() == kEnumSize<Loss>);
void code_setting(Codec& codec, Loss& loss) { codec.enumerator(loss); }
void code_setting(Codec& codec, SolverKind& solver) { codec.enumerator(solver); }
void code_setting(Codec& codec, Refinement& refinement) { codec.enumerator(refinement); }

void code_setting(Codec& codec, double& number) {
  codec.fixed(number);
  codec.check([&] { return std::isfinite(number) && number >= 0; });
}

void code_setting(Codec& codec, Interval& interval) {
  constexpr std::uint64_t kMaxIntervalMs = 1'000'000'000'000;  // 31 years
  codec.flags(interval.in_updates);
  codec.bounded(interval.amount, interval.in_updates ? UINT64_MAX : kMaxIntervalMs);
  codec.check([&] { return interval.amount > 0; });
}

void code_setting(Codec& codec, ClassWeightSetting& weights) {
  code_as_text(codec, weights, ClassWeightSetting::parse);
}
void code_setting(Codec& codec, std::vector<float>& labels) {
  code_as_text(codec, labels, parse_label_list);
}

void code_by_name(Codec& codec, std::vector<std::string> names,
                  const std::function<bool(std::string_view name)>& code_field) {
  constexpr std::size_t kMaxFields = 256;
  constexpr std::size_t kMaxNameBytes = 64;
  if (codec.is_reading()) names.clear();
  codec.strings(names, kMaxFields, kMaxNameBytes);
  codec.check([&] { return std::set(names.begin(), names.end()).size() == names.size(); });

  for (const std::string& name : names) {
    const bool is_known = code_field(name);
    codec.check([&] { return is_known; });
  }
}

}  // namespace hogwild::sgd
