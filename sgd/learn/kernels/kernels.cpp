#include "sgd/learn/kernels/kernels.hpp"

#include <algorithm>
#include <array>
#include <cassert>
#include <utility>

namespace hogwild::sgd {
namespace {

/// The instruction sets and their names, fastest first.
constexpr std::array<std::pair<InstructionSet, std::string_view>, 2> kInstructionSets{{
    {InstructionSet::kAvx2, "avx2"},
    {InstructionSet::kPortable, "portable"},
}};

}  // namespace

std::string_view to_string(InstructionSet instruction_set) {
  return std::find_if(kInstructionSets.begin(), kInstructionSets.end(),
                      [&](auto& known) { return known.first == instruction_set; })
      ->second;
}

std::optional<InstructionSet> parse_instruction_set(std::string_view name) {
  for (const auto& [instruction_set, known_name] : kInstructionSets) {
    if (known_name == name) return instruction_set;
  }
  return std::nullopt;
}

bool is_available(InstructionSet instruction_set) {
  if (instruction_set == InstructionSet::kPortable) return true;
// The AVX2 kernels use plain vector loads on sums that the network thread writes, which the thread
// sanitizer would report as a race.
#if defined(__x86_64__) && !defined(__SANITIZE_THREAD__)
  return __builtin_cpu_supports("avx2") && __builtin_cpu_supports("fma");
#else
  return false;
#endif
}

InstructionSet best_instruction_set() {
  return std::find_if(kInstructionSets.begin(), kInstructionSets.end(),
                      [](auto& known) { return is_available(known.first); })
      ->first;
}

float* WindowStats::get_dense_buffer(std::size_t size) {
  if (dense_buffer.size() < size) dense_buffer.resize(size);
  return dense_buffer.data();
}

const Kernels& get_kernels(InstructionSet instruction_set) {
  assert(is_available(instruction_set));
#if defined(__x86_64__)
  if (instruction_set == InstructionSet::kAvx2) return kAvx2Kernels;
#endif
  return kPortableKernels;
}

}  // namespace hogwild::sgd
