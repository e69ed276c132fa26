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

#include <cstddef>
#include <span>
#include <vector>

#include "sgd/base/codec.hpp"

namespace hogwild::sgd {

/// Encodes `values`, or decodes values.size() floats into it. The encoding is lossless.
void code_sparse(Codec& codec, std::span<float> values);
/// Writes or reads a vector of exactly `count` floats.
/// REQUIRES: `count` comes from a trusted source.
void code_sparse(Codec& codec, std::vector<float>& values, std::size_t count);

}  // namespace hogwild::sgd
