#include "daemon/net/secure_channel.hpp"

#include <openssl/evp.h>

#include <algorithm>
#include <cassert>
#include <cstring>
#include <new>
#include <utility>

namespace hogwild::daemon {
namespace {

/// Senders whose numbers are remembered; only holders of the key get a place.
constexpr std::size_t kMostSenders = 4096;
/// The buffer of one large stream message is given back with the next message.
constexpr std::size_t kBufferKept = 64U << 10U;

const unsigned char* raw(const std::byte* bytes) {
  return reinterpret_cast<const unsigned char*>(bytes);
}
unsigned char* raw(std::byte* bytes) { return reinterpret_cast<unsigned char*>(bytes); }

/// Encrypts or decrypts `in`, as `context` is set up. The tag will also cover `head` and `request`.
/// If `key` is null, the context keeps its key.
bool run_cipher(EVP_CIPHER_CTX* context, const std::byte* key, std::uint64_t number,
                SecureChannel::View head, SecureChannel::View request, SecureChannel::View in,
                std::byte* out) {
  std::array<unsigned char, 12> nonce{};
  std::memcpy(nonce.data() + 4, &number, sizeof number);
  const auto add = [context](SecureChannel::View bytes, std::byte* to) {
    int length = 0;
    return bytes.empty() || ::EVP_CipherUpdate(context, raw(to), &length, raw(bytes.data()),
                                               static_cast<int>(bytes.size())) == 1;
  };
  return ::EVP_CipherInit_ex(context, nullptr, nullptr, raw(key), nonce.data(), /*enc=*/-1) == 1 &&
         add(head, nullptr) && add(request, nullptr) && add(in, out);
}

std::uint32_t generation_of(std::uint64_t number) {
  return static_cast<std::uint32_t>(number / SecureChannel::kMessagesAKey);
}

}  // namespace

void SecureChannel::Free::operator()(evp_cipher_ctx_st* context) const {
  ::EVP_CIPHER_CTX_free(context);
}

SecureChannel::Context SecureChannel::new_context(bool seals, const SealingKey* key) {
  Context context(::EVP_CIPHER_CTX_new());
  if (!context ||
      ::EVP_CipherInit_ex(context.get(), ::EVP_aes_256_gcm(), nullptr,
                          key ? raw(key->bytes.data()) : nullptr, nullptr, seals) != 1) {
    throw std::bad_alloc();
  }
  return context;
}

SecureChannel::SecureChannel(std::string cluster, std::uint64_t self, KeyRing keys,
                             std::uint64_t first_number)
    : cluster_(std::move(cluster)), tag_(cluster_tag(cluster_)), self_(self) {
  assert(self != 0);
  for (SendLane& lane : sending_) lane.next_number = first_number;
  set_keys(std::move(keys));
}

void SecureChannel::set_keys(KeyRing keys) {
  keys_ = std::move(keys);
  // Nothing of the old keys may stay in memory.
  opening_ = new_context(/*seals=*/false, nullptr);
  for (SendLane& lane : sending_) lane.context.reset();
  for (auto& [id, sender] : senders_) {
    for (ReceiveLane& lane : sender.lanes) lane.key.reset();
  }
}

SecureChannel::RequestMark SecureChannel::mark_of(View request) {
  RequestMark mark{};
  const bool is_sealed =
      request.size() >= mark.size() && (request[3] & std::byte{0x80}) != std::byte{0};
  if (is_sealed) std::copy_n(request.begin(), mark.size(), mark.begin());
  return mark;
}

SecureChannel::SealingKey SecureChannel::derive(const ClusterKey& key, std::uint64_t sender,
                                                Lane lane, std::uint32_t generation) const {
  // Fields of fixed length, then the name: no two sets of values give the same bytes.
  std::vector<std::byte> info(14 + cluster_.size() + 1);
  info[0] = std::byte{protocol_version()};
  info[1] = static_cast<std::byte>(lane);
  std::memcpy(info.data() + 2, &generation, sizeof generation);
  std::memcpy(info.data() + 6, &sender, sizeof sender);
  std::memcpy(info.data() + 14, cluster_.data(), cluster_.size());
  info.back() = std::byte{1};  // HKDF-Expand: its first and only block
  return {key.id, generation, hmac_sha256(key.root, info)};
}

bool SecureChannel::seal(Lane lane, Channel channel, std::uint64_t addressee, View payload,
                         View request, Bytes& out) {
  auto& [next_number, context] = sending_[lane];
  if (is_sealed() && next_number >= kMostMessages) return false;
  out.resize(out.size() + overhead() + payload.size());
  const auto message = std::span(out).last(overhead() + payload.size());
  std::ranges::copy(encode(Envelope{channel, is_sealed(), self_, addressee}, tag_),
                    message.begin());
  if (!is_sealed()) {
    std::ranges::copy(payload, message.begin() + Envelope::kBytes);
    return true;
  }
  const std::uint64_t number = next_number++;
  if (!context || number % kMessagesAKey == 0) {
    const SealingKey key = derive(keys_.front(), self_, lane, generation_of(number));
    context = new_context(/*seals=*/true, &key);
  }
  const std::uint64_t tail = number << 16U | keys_.front().id;
  std::memcpy(&message[Envelope::kBytes], &tail, sizeof tail);
  std::byte* const tag = message.last(kTagBytes).data();
  int length = 0;
  const bool is_done =
      run_cipher(context.get(), nullptr, number, message.first(kSealedHeadBytes), request, payload,
                 &message[kSealedHeadBytes]) &&
      ::EVP_CipherFinal_ex(context.get(), raw(tag), &length) == 1 &&
      ::EVP_CIPHER_CTX_ctrl(context.get(), EVP_CTRL_AEAD_GET_TAG, kTagBytes, tag) == 1;
  assert(is_done);  // Nothing in it depends on what others send.
  return true;
}

std::expected<Opened, Refusal> SecureChannel::open(bool is_stream, View message, View request) {
  const auto envelope = decode_envelope(message, tag_, self_);
  if (!envelope) return std::unexpected(envelope.error());
  if (envelope->is_sealed != is_sealed()) {
    return std::unexpected(is_sealed() ? Refusal::kNotSealed : Refusal::kSealed);
  }
  if (!is_sealed()) return Opened{*envelope, message.subspan(Envelope::kBytes)};
  if (message.size() < overhead()) return std::unexpected(Refusal::kTruncated);
  std::uint64_t tail = 0;
  std::memcpy(&tail, &message[Envelope::kBytes], sizeof tail);
  const std::uint64_t number = tail >> 16U;
  const auto key = std::ranges::find(keys_, static_cast<std::uint16_t>(tail), &ClusterKey::id);
  if (key == keys_.end()) return std::unexpected(Refusal::kUnknownKey);

  const Lane lane = is_stream ? kStreamLane : datagram_lane(envelope->channel);
  const auto known = senders_.find(envelope->sender);
  const ReceiveLane* const past = known == senders_.end() ? nullptr : &known->second.lanes[lane];
  // A reply is fresh because its request was. Its number is one of many that went elsewhere.
  if (request.empty() && past && !past->window.is_new(number)) {
    return std::unexpected(Refusal::kReplayed);
  }
  const bool has_key = past && past->key && past->key->cluster_key_id == key->id &&
                       past->key->generation == generation_of(number);
  const SealingKey sealing_key =
      has_key ? *past->key : derive(*key, envelope->sender, lane, generation_of(number));

  const View body = message.subspan(kSealedHeadBytes, message.size() - overhead());
  if (plain_.capacity() > kBufferKept && body.size() <= kBufferKept) plain_ = Bytes();
  plain_.resize(body.size());
  std::array<std::byte, kTagBytes> tag;
  std::ranges::copy(message.last(kTagBytes), tag.begin());
  int length = 0;
  const bool is_genuine =
      run_cipher(opening_.get(), sealing_key.bytes.data(), number, message.first(kSealedHeadBytes),
                 request, body, plain_.data()) &&
      ::EVP_CIPHER_CTX_ctrl(opening_.get(), EVP_CTRL_AEAD_SET_TAG, kTagBytes, tag.data()) == 1 &&
      ::EVP_CipherFinal_ex(opening_.get(), raw(tag.data()), &length) == 1;
  if (!is_genuine) return std::unexpected(Refusal::kForged);

  // Only now is anything remembered.
  if (!past && senders_.size() >= kMostSenders) {
    senders_.erase(std::ranges::min_element(
        senders_, {}, [](const auto& entry) { return entry.second.last_used; }));
  }
  Sender& sender = past ? known->second : senders_[envelope->sender];
  sender.last_used = ++opened_;
  sender.lanes[lane].key = sealing_key;
  if (request.empty()) sender.lanes[lane].window.mark(number);
  return Opened{*envelope, plain_};
}

}  // namespace hogwild::daemon
