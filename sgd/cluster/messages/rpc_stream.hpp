#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <vector>

#include "sgd/base/byte_io.hpp"

namespace hogwild::sgd {

/// The maximum chunk size used to transfer a Body.
inline constexpr std::size_t kMaxChunkBytes = 256U << 10U;

/// A function that supplies the content of a request or response piece by piece, so that the whole
/// content does not have to be in memory. It returns some bytes starting at `offset`, or an empty
/// span at the end of the content. The bytes remain valid until the next call.
using Body = std::function<std::span<const std::byte>(std::uint64_t offset)>;

/// Returns a Body that consists of `first`, followed by `shared` if it is not null.
[[nodiscard]] Body make_body(Bytes first, std::shared_ptr<const Bytes> shared = nullptr);

/// One endpoint of a TCP request/response exchange. Each endpoint sends one Body and receives one
/// Body. A Body can have any size, and can be sent at any time.
///
/// The protocol owns the RpcStream, and destroys it to cancel or refuse the request. The transport
/// accesses it through a weak_ptr. The transport reads only while there is buffer space, so TCP
/// flow control applies backpressure to the sender.
///
/// Thread safety: network thread only.
class RpcStream {
 public:
  using Instant = std::chrono::steady_clock::time_point;
  /// The capacity to use when a body is buffered entirely in memory. A body larger than this would
  /// stall the transfer.
  static constexpr std::uint64_t kMaxCapacity = std::uint64_t{1} << 36U;

  /// `wake_protocol` is called when a chunk has arrived, and on close().
  RpcStream(std::function<void(Instant)> wake_protocol, Instant now)
      : wake_protocol_(std::move(wake_protocol)), active_at_(now) {}
  RpcStream(const RpcStream&) = delete;
  RpcStream& operator=(const RpcStream&) = delete;
  ~RpcStream() { wake_transport_(); }

  // ── For the protocol ──
  /// Sends `body`, starting at `offset`. REQUIRES: !has_body().
  void send(Body body, std::uint64_t offset = 0);
  /// Lets the transport send only the first `bytes` of the body, because the rest is not known yet.
  /// The body then cannot end. kMaxCapacity lifts the limit.
  void limit_sending(std::uint64_t bytes);
  /// Sets the buffer capacity, which is initially 0. The transport reads until more than `bytes`
  /// bytes are waiting for take_chunks().
  void set_capacity(std::uint64_t bytes, Instant now);
  /// Returns the chunks that have arrived since the last call.
  [[nodiscard]] std::vector<Bytes> take_chunks();
  [[nodiscard]] std::uint64_t buffered_bytes() const { return buffered_bytes_; }
  /// Returns true if the other end's body has been received completely.
  [[nodiscard]] bool has_arrived() const { return has_arrived_; }
  /// Returns true once the response has been transferred, or the connection has failed.
  [[nodiscard]] bool is_closed() const { return is_closed_; }
  /// Returns the time of the last activity on the stream. Activity means either transferring a
  /// chunk or calling set_capacity() while the buffer is full.
  [[nodiscard]] Instant active_at() const { return active_at_; }

  // ── For the transport ──
  /// Calls `wake` when has_next_chunk() or has_room() may have become true, and on destruction.
  void attach(std::function<void()> wake) { wake_transport_ = std::move(wake); }
  [[nodiscard]] bool has_body() const { return body_ != nullptr; }
  [[nodiscard]] bool has_next_chunk() const { return has_body() && offset_ < send_limit_; }
  [[nodiscard]] bool has_room() const { return buffered_bytes_ <= capacity_; }
  /// Returns the next chunk to send. The last chunk is empty. REQUIRES: has_next_chunk().
  [[nodiscard]] Bytes next_chunk(Instant now);
  /// Stores a received chunk, which the other endpoint obtained from next_chunk(). An empty chunk
  /// marks the end of the body.
  void receive(Bytes chunk, Instant now);
  /// Detaches the transport, after success or failure.
  void close(Instant now);

 private:
  std::function<void(Instant)> wake_protocol_;
  std::function<void()> wake_transport_ = [] {};
  Body body_;
  std::uint64_t offset_ = 0;           ///< The position of the next chunk in `body_`.
  std::span<const std::byte> unsent_;  ///< The unsent part of the last span returned by `body_`.
  std::uint64_t send_limit_ = kMaxCapacity;
  std::vector<Bytes> chunks_;
  std::uint64_t buffered_bytes_ = 0;  ///< The total size of `chunks_`.
  std::uint64_t capacity_ = 0;
  bool has_arrived_ = false;
  bool is_closed_ = false;
  Instant active_at_;
};

/// A TCP request or response, as passed to the transport.
struct RpcMessage {
  Bytes head{};  ///< A short header, which is sent immediately. Never empty in a response.
  /// The stream for the request and response bodies. Membership messages do not use one.
  std::weak_ptr<RpcStream> rpc_stream{};
};

}  // namespace hogwild::sgd
