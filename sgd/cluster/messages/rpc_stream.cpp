#include "sgd/cluster/messages/rpc_stream.hpp"

#include <algorithm>
#include <cassert>
#include <utility>

namespace hogwild::sgd {

Body make_body(Bytes first, std::shared_ptr<const Bytes> shared) {
  return [first = std::move(first), shared = std::move(shared)](std::uint64_t offset) {
    if (offset < first.size() || !shared) return std::span<const std::byte>(first).subspan(offset);
    return std::span(*shared).subspan(offset - first.size());
  };
}

void RpcStream::send(Body body, std::uint64_t offset) {
  assert(!has_body());
  body_ = std::move(body);
  offset_ = offset;
  wake_transport_();
}

void RpcStream::limit_sending(std::uint64_t bytes) {
  const bool has_grown = bytes > send_limit_;
  send_limit_ = bytes;
  if (has_grown) wake_transport_();
}

void RpcStream::set_capacity(std::uint64_t bytes, Instant now) {
  // A sender that this end holds back has not stalled.
  if (!has_room()) active_at_ = now;

  const bool has_grown = bytes > capacity_;
  capacity_ = bytes;
  if (has_grown) wake_transport_();
}

std::vector<Bytes> RpcStream::take_chunks() {
  buffered_bytes_ = 0;
  wake_transport_();
  return std::exchange(chunks_, {});
}

Bytes RpcStream::next_chunk(Instant now) {
  if (unsent_.empty()) unsent_ = body_(offset_);
  Bytes chunk(unsent_.data(), unsent_.data() + std::min(unsent_.size(), kMaxChunkBytes));
  unsent_ = unsent_.subspan(chunk.size());
  offset_ += chunk.size();

  active_at_ = now;
  if (chunk.empty()) body_ = make_body({});  // The response may take long, so free the request.
  return chunk;
}

void RpcStream::receive(Bytes chunk, Instant now) {
  has_arrived_ = chunk.empty();
  buffered_bytes_ += chunk.size();

  // Merge small chunks, because many tiny vectors would take far more memory than their bytes.
  if (!chunks_.empty() && chunks_.back().size() + chunk.size() <= kMaxChunkBytes) {
    chunks_.back().insert(chunks_.back().end(), chunk.begin(), chunk.end());
  } else {
    chunks_.push_back(std::move(chunk));
  }

  active_at_ = now;
  wake_protocol_(now);
}

void RpcStream::close(Instant now) {
  is_closed_ = true;
  attach([] {});
  wake_protocol_(now);
}

}  // namespace hogwild::sgd
