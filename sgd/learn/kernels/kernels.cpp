#include "sgd/learn/kernels/kernels.hpp"

#include <cassert>

namespace hogwild::sgd {
std::string_view to_string(InstructionSet instruction_set) {
  return instruction_set == InstructionSet::kAvx2 ? "avx2" : "portable";
}

std::optional<InstructionSet> parse_instruction_set(std::string_view name) {
  for (const InstructionSet known : {InstructionSet::kPortable, InstructionSet::kAvx2}) {
    if (to_string(known) == name) return known;
  }
  return std::nullopt;
}

bool is_available(InstructionSet instruction_set) {
  if (instruction_set == InstructionSet::kPortable) return true;
// The AVX2 kernels use plain vector loads and stores on shared sums, which the thread
// sanitizer would report as a race.
#if defined(__x86_64__) && !defined(__SANITIZE_THREAD__)
  return __builtin_cpu_supports("avx2") && __builtin_cpu_supports("fma");
#else
  return false;
#endif
}

InstructionSet best_instruction_set() {
  return is_available(InstructionSet::kAvx2) ? InstructionSet::kAvx2 : InstructionSet::kPortable;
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
