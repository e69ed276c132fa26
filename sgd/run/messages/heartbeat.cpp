#include "sgd/run/messages/heartbeat.hpp"

#include <utility>

#include "sgd/learn/rule/update_rule.hpp"

namespace hogwild::sgd {
namespace {

constexpr std::size_t kMaxRangesPerOrigin = 64;
constexpr std::size_t kMaxRecentRows = 16;

}  // namespace

/// Encodes or decodes one of a list of ascending ranges, as its distance from `end` and its length.
/// `end` is the last number of the previous range, and is advanced to the end of this range.
static void code(Codec& codec, SeqRange& range, std::uint64_t& end) {
  std::uint64_t distance = range.first - end;
  std::uint64_t length = range.last - range.first;
  codec.counter(distance, length);
  codec.check([&] { return distance > 0 && end <= ByteReader::kMaxCounter; });
  if (codec.is_reading()) range = {end + distance, end + distance + length};
  end = range.last;
}

void code(Codec& codec, VersionVectorEntry& entry, std::size_t max_ranges) {
  codec.fixed(entry.origin);
  codec.counter(entry.cumulative_ack);
  std::uint64_t end = entry.cumulative_ack;
  codec.list(entry.selective_acks, max_ranges, end);
}

void code(Codec& codec, Nack& nack) {
  codec.tag(MessageType::kNack);
  codec.fixed(nack.run, nack.origin);
  std::uint64_t end = 0;
  codec.list(nack.missing, kMaxRangesPerOrigin, end);
}

void code(Codec& codec, Ack& ack) {
  codec.tag(MessageType::kAck);
  codec.fixed(ack.run, ack.origin);
  codec.counter(ack.seq);
  codec.flags(ack.is_request);
  codec.check([&] { return ack.origin != 0; });
}

void code(Codec& codec, StopOrder& stop) {
  codec.counter(stop.updates);
  codec.fixed(stop.peer);
  codec.array(stop.reason, StopOrder::kMaxReasonBytes);
}

void code(Codec& codec, Heartbeat& heartbeat) {
  codec.tag(MessageType::kHeartbeat);
  codec.fixed(heartbeat.run, heartbeat.origin);
  codec.counter(heartbeat.number, heartbeat.sent_us, heartbeat.echo_us);
  codec.bounded(heartbeat.phase, Phase::kDone);
  codec.check([&] { return (heartbeat.run == 0) == (heartbeat.phase == Phase::kNoRun); });
  codec.check([&] { return heartbeat.origin != 0 || heartbeat.phase < Phase::kTraining; });
  codec.flags(heartbeat.has_train, heartbeat.has_test, heartbeat.is_loaded, heartbeat.stop,
              heartbeat.names_training_data, heartbeat.is_barrier_complete,
              heartbeat.has_checkpoint);
  codec.flags(heartbeat.has_leader_task, heartbeat.has_workers, heartbeat.is_leaving,
              heartbeat.knows_receiver_leaves, heartbeat.has_seeds, heartbeat.shard,
              heartbeat.memory_bytes, heartbeat.rate_limit);
  codec.flags(heartbeat.has_vote, heartbeat.counts_receiver, heartbeat.has_majority,
              heartbeat.replaces_receivers_run);
  if (heartbeat.shard) code(codec, *heartbeat.shard);
  if (heartbeat.memory_bytes) codec.fixed(*heartbeat.memory_bytes);
  if (heartbeat.rate_limit) codec.fixed(*heartbeat.rate_limit);
  codec.check([&] { return !heartbeat.rate_limit || *heartbeat.rate_limit > 0; });
  codec.counter(heartbeat.updates, heartbeat.last_seq, heartbeat.rate, heartbeat.first_epoch,
                heartbeat.text_id, heartbeat.progress, heartbeat.finish_pass);
  codec.bounded(heartbeat.summarized_share.index, kMaxTextSegments);
  codec.bounded(heartbeat.summarized_share.count, kMaxTextSegments);
  codec.fixed(heartbeat.job_key);
  code_job(codec, heartbeat.job);
  codec.fixed(heartbeat.applied_hash, heartbeat.digest, heartbeat.final_record_id);
  if (heartbeat.stop) code(codec, *heartbeat.stop);
  codec.counter(heartbeat.history_size, heartbeat.first_recent_row);
  codec.list(heartbeat.recent_rows, kMaxRecentRows);
  codec.list(heartbeat.version_vector, ByteReader::kMaxCounter, kMaxRangesPerOrigin);
}

std::vector<Bytes> encode_heartbeat(const Heartbeat& complete) {
  if (Bytes bytes = encode(complete); bytes.size() <= kMaxPayloadBytes) return {std::move(bytes)};
  Heartbeat heartbeat = complete;
  std::vector<VersionVectorEntry> version_vector = std::exchange(heartbeat.version_vector, {});
  const std::size_t header_bytes =
      encode(heartbeat).size() + 1;  // the count may take a second byte
  std::vector<Bytes> fragments;
  std::size_t size = header_bytes;
  for (VersionVectorEntry& entry : version_vector) {
    const std::size_t entry_bytes = encode(entry, kMaxRangesPerOrigin).size();
    if (size > header_bytes && size + entry_bytes > kMaxPayloadBytes) {
      fragments.push_back(encode(heartbeat));
      heartbeat.version_vector.clear();
      size = header_bytes;
    }
    heartbeat.version_vector.push_back(std::move(entry));
    size += entry_bytes;
  }
  fragments.push_back(encode(heartbeat));
  return fragments;
}

}  // namespace hogwild::sgd
