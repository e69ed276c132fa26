#pragma once

#include <string>
#include <string_view>

#include "sgd/base/error.hpp"
#include "sgd/model/model_file.hpp"

namespace hogwild::sgd {

// The binary model format is exact, compact and protected by a checksum. It is little-endian:
//
//   u8[8]   magic 89 'H' 'W' 'M' 0d 0a 1a 0a    (a transfer in text mode would damage it)
//   u32     version, 2
//   u32     0x01020304, the byte order mark
//   u32     flags: 1 multilabel, 2 intercepts, 8 recipe, 16 row count,
//           32 TrainingState, 64 ObjectiveSettings, 128 their λ is automatic, 256 class names,
//           512 array width, 1024 threshold
//   u32     loss: 0 hinge, 1 logistic, 2 squared hinge, 3 squared, 4 Huber, 255 unknown
//   u32[4]  label count L (0 for regression), output count K (1 or L), maximum feature id D, and
//           the number F of features with weights
//   f32[L]  labels
//   f64[K]  intercepts, if flagged
//   f64     threshold, if flagged
//   u64, u8[] length and text of the recipe, if flagged
//   u64     number of rows that the model was trained on, if flagged
//   f64, f64, u64, u8[]  λ, λ₁, and the length and text of the class weights, if flagged
//   (u64, u8[])[L]  length and text of each class name, if flagged
//   u32     width of the array that the model was trained on, if flagged
//   u8[]    for each feature in ascending order, the number of skipped ids as a LEB128 varint
//   u64[⌈F·K/64⌉]  bitmap, lowest bit first: bit i·K + c is set if feature i has a nonzero weight
//           for output c
//   f64[]   the nonzero weights, in the order of the bitmap
//   u64 N, u64 G, u32[N], f32[N], f32[G]  TrainingState: features, scales, subgradients, if flagged
//   u64     checksum: XXH3 of all preceding bytes
//
// A file takes about one byte per feature, one bit per feature and output, and eight bytes per
// nonzero weight. A forged header cannot make the reader allocate more than 64 times the file size.

/// Serializes `model` in hogwild's binary model format. Equal models give equal bytes.
/// The result is empty if parse_binary() would reject the model; see kUnwritableModel.
[[nodiscard]] std::string to_binary(const LinearModel& model);
/// The error message for a model that to_binary() refuses.
inline constexpr char kUnwritableModel[] = "the model has values that a model file cannot hold";
/// Returns the digest that identifies `model`: a checksum of to_binary(), as 16 hexadecimal digits.
[[nodiscard]] std::string compute_model_digest(const LinearModel& model);

/// Returns true if `bytes` starts like a binary model file. Checks only the first byte.
[[nodiscard]] bool is_binary_model(std::string_view bytes);

/// Parses a binary model file. Returns an error if it is truncated, corrupt, invalid or of another
/// version. `name` is the file name for error messages.
[[nodiscard]] Result<LinearModel> parse_binary(std::string_view bytes, const std::string& name);

}  // namespace hogwild::sgd
