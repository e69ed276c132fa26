#pragma once

// Samples of everything that nodes send to each other, or store in checkpoints. encodings_test.cpp
// compares their fingerprints with those in messages.txt and checkpoints.txt.
//
// Together, the samples should have every optional part of a message, and a record in each list.
// Neighbouring fields have different values, so that exchanging them changes the bytes. The values
// are literals, because computed numbers could depend on the compiler or the processor.

#include <functional>
#include <map>
#include <string>

#include "sgd/base/codec.hpp"

namespace hogwild::samples {

/// Collects hashes that change with the encoding of named samples.
class Fingerprints {
 public:
  using Decoder = std::function<bool(const sgd::Bytes&)>;

  /// Adds the hash of `bytes`. Fails the test if they are empty, as those of an invalid record are.
  void add_bytes(const std::string& name, std::span<const std::byte> bytes);

  /// Adds the hash of `bytes`, and as NAME.accepted a hash of which small changes to them the
  /// decoder `accepts`. Only the latter reveals a new flag that is false, or a new last enumerator.
  void add_message(const std::string& name, sgd::Bytes bytes, const Decoder& accepts);

  /// Calls add_message() for a record that has a code() function.
  template <class Record>
  void add(const std::string& name, const Record& record, const auto&... context) {
    add_message(name, sgd::encode(record, context...), [&](const sgd::Bytes& bytes) {
      return sgd::decode<Record>(bytes, context...).has_value();
    });
  }

  [[nodiscard]] const std::map<std::string, std::string>& by_name() const { return by_name_; }

 private:
  std::map<std::string, std::string> by_name_;
};

/// Adds the envelope, encrypted datagrams, and the messages of the membership protocol.
void add_node_messages(Fingerprints& fingerprints);
/// Adds the messages of a run, except for those of add_snapshots().
void add_run_messages(Fingerprints& fingerprints);
/// Adds snapshots and the settings in them, as messages.
void add_snapshots(Fingerprints& fingerprints);
/// Adds what a checkpoint stores. These samples stay the same if a reader only accepts more, such
/// as another option or another loss, because it can then still read all stored checkpoints.
void add_checkpoints(Fingerprints& fingerprints);

}  // namespace hogwild::samples
