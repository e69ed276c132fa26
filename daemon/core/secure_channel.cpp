#include "daemon/core/secure_channel.hpp"

#include <openssl/crypto.h>
#include <openssl/evp.h>

#include <algorithm>
#include <cassert>
#include <cstring>
#include <new>
#include <utility>

namespace hogwild::daemon {
namespace {

/// Maximum number of senders with a replay window. Only authenticated senders get one.
constexpr std::size_t kMaxSenders = 4096;

const unsigned char* as_uchars(const std::byte* bytes) {
  return reinterpret_cast<const unsigned char*>(bytes);
}
unsigned char* as_uchars(std::byte* bytes) { return reinterpret_cast<unsigned char*>(bytes); }

/// Encrypts or decrypts `in` into `out`, depending on how `context` was created. `header` is
/// the additional authenticated data. If `key` is null, the context keeps its key.
bool run_cipher(EVP_CIPHER_CTX* context, const std::byte* key, std::uint64_t number,
                SecureChannel::ByteView header, SecureChannel::ByteView in, std::byte* out) {
  // The 96-bit nonce is four zero bytes, followed by the message number.
  std::array<unsigned char, 12> nonce{};
  std::memcpy(nonce.data() + 4, &number, sizeof number);
  constexpr int kKeepDirection = -1;
  if (::EVP_CipherInit_ex(context, nullptr, nullptr, as_uchars(key), nonce.data(),
                          kKeepDirection) != 1) {
    return false;
  }

  // Without an output buffer, OpenSSL only authenticates the bytes.
  const auto add = [context](SecureChannel::ByteView bytes, std::byte* to) {
    int length = 0;
    return bytes.empty() ||
           ::EVP_CipherUpdate(context, as_uchars(to), &length, as_uchars(bytes.data()),
                              static_cast<int>(bytes.size())) == 1;
  };
  return add(header, nullptr) && add(in, out);
}

std::uint32_t key_generation(std::uint64_t number) {
  return static_cast<std::uint32_t>(number / SecureChannel::kMessagesPerKey);
}

}  // namespace

void SecureChannel::ContextDeleter::operator()(evp_cipher_ctx_st* context) const {
  ::EVP_CIPHER_CTX_free(context);
}

SecureChannel::CipherContext SecureChannel::new_context(bool encrypts, const DerivedKey* key) {
  CipherContext context(::EVP_CIPHER_CTX_new());
  const unsigned char* key_bytes = key ? as_uchars(key->bytes.data()) : nullptr;
  if (!context || ::EVP_CipherInit_ex(context.get(), ::EVP_aes_256_gcm(), nullptr, key_bytes,
                                      nullptr, encrypts) != 1) {
    throw std::bad_alloc();
  }
  return context;
}

SecureChannel::SecureChannel(std::string cluster, std::uint64_t self, KeyRing keys,
                             std::uint64_t first_number)
    : self_(self), cluster_(std::move(cluster)), cluster_hash_(hash_cluster_name(cluster_)) {
  assert(self != 0);
  for (SendLane& lane : sending_) lane.next_number = first_number;
  set_keys(std::move(keys));
}

void SecureChannel::set_keys(KeyRing keys) {
  keys_ = std::move(keys);
  forget_derived_keys();
}

void SecureChannel::set_cluster(std::string cluster) {
  cluster_ = std::move(cluster);
  cluster_hash_ = hash_cluster_name(cluster_);
  forget_derived_keys();
}

void SecureChannel::forget_derived_keys() {
  decrypt_context_ = new_context(/*encrypts=*/false, nullptr);
  decrypt_key_.reset();
  for (SendLane& lane : sending_) lane.context.reset();
  for (auto& [id, sender] : senders_) {
    for (ReceiveLane& lane : sender.lanes) lane.key.reset();
  }
}

SecureChannel::DerivedKey SecureChannel::derive_key(const ClusterKey& key, std::uint64_t sender,
                                                    Lane lane, std::uint32_t generation) const {
  // The info of HKDF-Expand has these fields, with their sizes in bytes:
  //
  //     version:1 lane:1 generation:4 sender:8 cluster_name
  //
  // The only variable-length field comes last, so different inputs give different bytes.
  std::vector<std::byte> info(14 + cluster_.size());
  info[0] = std::byte{protocol_version()};
  info[1] = static_cast<std::byte>(lane);
  std::memcpy(info.data() + 2, &generation, sizeof generation);
  std::memcpy(info.data() + 6, &sender, sizeof sender);
  std::memcpy(info.data() + 14, cluster_.data(), cluster_.size());
  return {key.id, generation, key.expand(info)};
}

bool SecureChannel::encrypt_datagram(Channel channel, std::uint64_t recipient, ByteView payload,
                                     Bytes& out) {
  const Lane lane = datagram_lane(channel);
  if (is_encrypted() && sending_[lane].next_number >= kMaxMessages) return false;

  out.resize(out.size() + overhead() + payload.size());
  const auto message = std::span(out).last(overhead() + payload.size());
  std::ranges::copy(encode(Envelope{channel, is_encrypted(), self_, recipient}, cluster_hash_),
                    message.begin());

  if (is_encrypted()) {
    encrypt_payload(lane, payload, message);
  } else {
    std::copy_n(payload.data(), payload.size(), message.data() + Envelope::kBytes);
  }
  return true;
}

/// Fills in the parts of `message` that follow its envelope: the key id, the next message number,
/// the encrypted `payload` and the authentication tag.
void SecureChannel::encrypt_payload(Lane lane, ByteView payload, std::span<std::byte> message) {
  auto& [next_number, context] = sending_[lane];
  const std::uint64_t number = next_number++;
  if (!context || number % kMessagesPerKey == 0) {
    const DerivedKey key = derive_key(keys_.front(), self_, lane, key_generation(number));
    context = new_context(/*encrypts=*/true, &key);
  }

  const std::uint64_t number_and_key_id = number << 16U | keys_.front().id;
  std::memcpy(&message[Envelope::kBytes], &number_and_key_id, sizeof number_and_key_id);

  std::byte* const tag = message.last(kTagBytes).data();
  int length = 0;
  const bool is_done =
      run_cipher(context.get(), /*key=*/nullptr, number, message.first(kEncryptedHeaderBytes),
                 payload, &message[kEncryptedHeaderBytes]) &&
      ::EVP_CipherFinal_ex(context.get(), as_uchars(tag), &length) == 1 &&
      ::EVP_CIPHER_CTX_ctrl(context.get(), EVP_CTRL_AEAD_GET_TAG, kTagBytes, tag) == 1;
  assert(is_done);  // Encryption does not depend on input from the network.
}

// Checks and decrypts a datagram from another node. The returned payload points into `plaintext_`,
// or into `message` if the cluster has no key.
std::expected<DecryptedMessage, RefusalReason> SecureChannel::decrypt_datagram(ByteView message) {
  const auto envelope = decode_envelope(message, cluster_hash_, self_);
  if (!envelope) return std::unexpected(envelope.error());
  if (envelope->is_encrypted != is_encrypted()) {
    return std::unexpected(is_encrypted() ? RefusalReason::kNotEncrypted
                                          : RefusalReason::kEncrypted);
  }
  if (!is_encrypted()) return DecryptedMessage{*envelope, message.subspan(Envelope::kBytes)};
  if (message.size() < overhead()) return std::unexpected(RefusalReason::kTruncated);

  // The word after the envelope holds the key id (low 16 bits) and the message number (the rest).
  std::uint64_t number_and_key_id = 0;
  std::memcpy(&number_and_key_id, &message[Envelope::kBytes], sizeof number_and_key_id);
  const std::uint64_t number = number_and_key_id >> 16U;
  const auto key =
      std::ranges::find(keys_, static_cast<std::uint16_t>(number_and_key_id), &ClusterKey::id);
  if (key == keys_.end()) return std::unexpected(RefusalReason::kUnknownKey);

  // Reject a replay before spending any time on cryptography. A sender numbers its messages
  // separately for each of its two sockets (lanes). `state` is null for a new sender.
  const Lane lane = datagram_lane(envelope->channel);
  const auto known = senders_.find(envelope->sender);
  const ReceiveLane* const state = known == senders_.end() ? nullptr : &known->second.lanes[lane];
  if (state && !state->window.is_new(number)) return std::unexpected(RefusalReason::kReplayed);

  // Derive the sender's AES key from the cluster key, unless the previous message used the same AES
  // key. A new generation of that key begins every 2^24 messages.
  const bool is_key_cached = state && state->key && state->key->cluster_key_id == key->id &&
                             state->key->generation == key_generation(number);
  const DerivedKey derived_key =
      is_key_cached ? *state->key
                    : derive_key(*key, envelope->sender, lane, key_generation(number));
  if (!decrypt_payload(derived_key, number, message)) {
    return std::unexpected(RefusalReason::kForged);
  }

  // Update the state only after authentication, so that forged messages cannot change it.
  Sender& sender = state ? known->second : add_sender(envelope->sender);
  sender.last_used = ++decrypted_count_;
  sender.lanes[lane].key = derived_key;
  sender.lanes[lane].window.mark_seen(number);
  return DecryptedMessage{*envelope, plaintext_};
}

/// Decrypts the payload of `message` into plaintext_. Returns false if the message is not
/// authentic.
bool SecureChannel::decrypt_payload(const DerivedKey& key, std::uint64_t number, ByteView message) {
  EVP_CIPHER_CTX* const context = decrypt_context_.get();
  const ByteView header = message.first(kEncryptedHeaderBytes);
  const ByteView body = message.subspan(kEncryptedHeaderBytes, message.size() - overhead());
  plaintext_.resize(body.size());
  std::array<std::byte, kTagBytes> tag;
  std::ranges::copy(message.last(kTagBytes), tag.begin());

  // Deltas arrive in bursts from one sender, so the context can usually keep its expanded key.
  const bool has_key = decrypt_key_ && ::CRYPTO_memcmp(decrypt_key_->bytes.data(), key.bytes.data(),
                                                       key.bytes.size()) == 0;
  decrypt_key_ = key;

  // The final step compares the computed tag with the received tag.
  int length = 0;
  return run_cipher(context, has_key ? nullptr : key.bytes.data(), number, header, body,
                    plaintext_.data()) &&
         ::EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_SET_TAG, kTagBytes, tag.data()) == 1 &&
         ::EVP_CipherFinal_ex(context, as_uchars(tag.data()), &length) == 1;
}

/// Adds the state of a new sender. At the limit, it replaces the least recently used sender.
SecureChannel::Sender& SecureChannel::add_sender(std::uint64_t id) {
  if (senders_.size() >= kMaxSenders) {
    const auto last_used = [](const auto& entry) { return entry.second.last_used; };
    senders_.erase(std::ranges::min_element(senders_, {}, last_used));
  }
  return senders_[id];
}

}  // namespace hogwild::daemon
