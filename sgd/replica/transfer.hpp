#pragma once

#include <chrono>
#include <cstdint>
#include <expected>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>

#include "sgd/data/data_part.hpp"
#include "sgd/replica/codec.hpp"
#include "sgd/replica/ids.hpp"

namespace hogwild::sgd {

/// What members get from each other over streams.
enum class Content : std::uint8_t {
  kState,      ///< the run's state, for members that join or fell behind
  kReport,     ///< history, final record and its model's state, links
  kBestState,  ///< the state behind the best row of the history
  kPart,       ///< a summary of the member's private rows, for who creates a run
  kTrain,      ///< the run's training rows, as a cache
  kTest,       ///< its test rows, as a cache
};

[[nodiscard]] constexpr bool is_data(Content content) { return content >= Content::kTrain; }
[[nodiscard]] constexpr Content content_of(DataPart part) {
  return part == DataPart::kTrain ? Content::kTrain : Content::kTest;
}

/// A piece of some content, as one member asks another for it.
///
///     request  u8 content, u64 run, u64 id, u64 offset
///     reply    u8 0 (kAbsent) or 1 (kBusy); or u8 2 (kGiven), u64 id, u64 bytes of the whole,
///              u64 offset, the piece
///
/// An id names bytes: equal ids, equal bytes. Of other bytes than those asked for the beginning is
/// given.
struct PieceRequest {
  Content content = Content::kState;
  RunId run = 0;
  std::uint64_t id = 0;
  std::uint64_t offset = 0;
};

void code(Codec& codec, PieceRequest& request);

/// What a donor gives: bytes that need not be in memory.
struct OfferedData {
  std::uint64_t id = 0;
  std::uint64_t bytes = 0;
  std::function<void(std::uint64_t offset, std::span<std::byte> out)> read;
};

/// Gives pieces of states and data to members that ask, up to a rate.
///
/// A state is made when a member asks for it, and kept while it is read. Members that ask within a
/// second get the same bytes. Others wait until these are finished. So many joining members cost
/// the memory of one state.
/// Source: docs/protocol.md. A core without I/O. Threads: network thread only.
class Donor {
 public:
  static constexpr std::size_t kPieceBytes = std::size_t{1} << 20U;

  /// `seed`: ids of what two donors make differ. `bytes_per_second`: most that it gives in the
  /// mean; 0: no limit.
  Donor(std::uint64_t seed, double bytes_per_second, std::size_t piece_bytes = kPieceBytes)
      : last_id_(seed), bytes_per_second_(bytes_per_second), piece_bytes_(piece_bytes) {}

  /// From now on gives this, which stays as it is.
  void offer(RunId run, Content content, OfferedData data);
  using Make = std::function<std::optional<Bytes>()>;
  /// Never empty. `make`: the content as it is now, or nothing; null for what was offered.
  [[nodiscard]] Bytes on_request(PeerId from, const PieceRequest& request, const Make& make,
                                 Instant now);
  /// Whether a member reads an older state. Later deltas are then kept for it.
  [[nodiscard]] bool is_read(Instant now) const;
  /// Frees contents that no member reads any more.
  void tidy(Instant now);
  [[nodiscard]] std::uint64_t given_bytes_total() const { return given_bytes_total_; }
  /// The reply of a member that has not what was asked for.
  [[nodiscard]] static Bytes refusal() { return {std::byte{0}}; }

 private:
  struct Offer {
    RunId run = 0;
    OfferedData data;
    std::optional<Instant> made_at;  ///< nothing: it was offered, and stays
    std::set<PeerId> readers;        ///< that have some of it
    Instant read_at{};
    [[nodiscard]] bool is_read(Instant now) const;
  };
  [[nodiscard]] bool has_allowance(Instant now);
  [[nodiscard]] Offer image_of(RunId run, Bytes content, Instant now);

  std::uint64_t last_id_;
  double bytes_per_second_;
  std::size_t piece_bytes_;
  std::map<Content, Offer> offers_;
  double allowance_ = 0;
  Instant allowance_at_{};
  std::uint64_t given_bytes_total_ = 0;
};

/// What came: the whole of a state or the like, or a piece of the run's data.
struct Arrival {
  Content content = Content::kState;
  PeerId from = 0;
  Bytes bytes;  ///< none: this member does not give it, and it is not fetched any more
  std::uint64_t offset = 0;
  bool begins_anew = false;  ///< pieces before this one are of other contents
  bool is_last = false;
};

/// Fetches one content, piece by piece, from any member that has it.
///
/// Pieces of several donors fit together if their ids are equal. If several replies have other ids,
/// it starts again. Pieces from before, also of an earlier process, are not fetched again. A core
/// without I/O: the caller sends requests and stores pieces.
class Fetch {
 public:
  /// `have`: bytes that are stored already, of contents `id`.
  Fetch(Content content, RunId run, std::uint64_t id = 0, std::uint64_t have = 0)
      : content_(content), run_(run), id_(id), have_(have) {}

  /// Why a reply brings nothing.
  enum class Failure : std::uint8_t {
    kAbsent,  ///< the donor has it not
    kBusy,    ///< not now
    kBad,     ///< no reply, a malformed one, or other bytes than before
  };
  /// Bytes to store.
  struct Piece {
    std::uint64_t offset = 0;
    std::span<const std::byte> bytes;
    bool begins_anew = false;  ///< what was stored before is of other contents
  };

  [[nodiscard]] Bytes next_request() const {
    return encode(PieceRequest{content_, run_, id_, have_});
  }
  [[nodiscard]] std::expected<Piece, Failure> on_reply(
      std::optional<std::span<const std::byte>> reply);

  [[nodiscard]] Content content() const { return content_; }
  [[nodiscard]] RunId run() const { return run_; }
  [[nodiscard]] bool is_complete() const { return total_ > 0 && have_ == total_; }
  [[nodiscard]] std::uint64_t id() const { return id_; }
  [[nodiscard]] std::uint64_t have_bytes() const { return have_; }
  [[nodiscard]] std::uint64_t total_bytes() const { return total_; }  ///< 0: not known yet

 private:
  Content content_;
  RunId run_;
  std::uint64_t id_;
  std::uint64_t have_;
  std::uint64_t total_ = 0;
  std::uint32_t disagreed_ = 0;
};

}  // namespace hogwild::sgd
