#pragma once

// Encodes a float vector that contains many zeros, such as a wide model's gradient over a subset of
// the rows. The sender and the receiver both know the vector's size. The vector is split into
// blocks of 4,096 elements, and each block consists of:
//
//     a bitmap    one bit per element, in 64-bit words, which is set unless the element is +0
//     the values  of the elements whose bit is set
//
// A vector without zeros grows by 3 %. A bitmap was chosen over a list of keys cached at both ends
// because it needs no state. Any member can therefore answer a request from any other member.
//
// The *tail* of a vector is all but its first kExactLeadingFloats elements. In a *rounded* tail,
// the lower 16 bits of each element are 0 (the format bfloat16), and need not be sent. Rounding is
// a separate step, so every encoding is lossless.

#include <cstddef>
#include <span>
#include <vector>

#include "sgd/base/codec.hpp"

namespace hogwild::sgd {

/// The elements that are never rounded. They belong to the intercepts and to the most frequent
/// features, whose errors would matter most.
inline constexpr std::size_t kExactLeadingFloats = 4096;

/// Copies `values` to `rounded`, and rounds the tail to 8 significant bits. Finite values stay
/// finite, and other values stay infinite or NaN. REQUIRES: both have the same size.
void round_tail(std::span<const float> values, std::span<float> rounded);
/// Returns true if `values` has a tail, and round_tail() would not change it.
[[nodiscard]] bool has_rounded_tail(std::span<const float> values);
/// Like code_sparse(), but with two bytes for each value of the tail.
/// REQUIRES: when encoding, has_rounded_tail(values).
void code_rounded(Codec& codec, std::span<float> values);

/// Encodes `values`, or decodes values.size() floats into it. The encoding is lossless.
void code_sparse(Codec& codec, std::span<float> values);
/// Writes or reads a vector of exactly `count` floats.
/// REQUIRES: `count` comes from a trusted source.
void code_sparse(Codec& codec, std::vector<float>& values, std::size_t count);

}  // namespace hogwild::sgd
