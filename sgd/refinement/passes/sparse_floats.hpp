#pragma once

// The encoding of a vector of floats of which many are 0, such as the gradient of some rows of a
// wide model. Both ends know its size. It is cut into blocks of 4,096 elements, and each block is
//
//     a bitmap    one bit per element, in 64-bit words, which is set unless the element is +0
//     the values  of the elements whose bit is set
//
// A vector without zeros grows by 3 %. Unlike a list of keys that both ends remember, a bitmap
// needs no state, so any member can answer any other.

#include <cstddef>
#include <span>
#include <vector>

#include "sgd/base/codec.hpp"

namespace hogwild::sgd {

/// Writes `values`, or reads as many into them. Every float arrives with the same bits.
void code_sparse(Codec& codec, std::span<float> values);
/// Writes or reads a vector of exactly `count` floats. REQUIRES: `count` is a trusted number.
void code_sparse(Codec& codec, std::vector<float>& values, std::size_t count);

}  // namespace hogwild::sgd
