#include "sgd/cluster/messages/heartbeat.hpp"

#include <algorithm>
#include <utility>

namespace hogwild::sgd {
namespace {

/// The most ranges per origin, and the most history rows, that a datagram may claim to have.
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
  codec.enumerator(stop.reason);
  codec.array(stop.note, StopOrder::kMaxNoteBytes);
}

static void code(Codec& codec, WaitingSection& waiting) {
  codec.flags(waiting.has_checkpoint, waiting.has_seeds, waiting.has_lost_members);
}

static void code(Codec& codec, RunningSection& running) {
  codec.fixed(running.origin, running.applied_hash, running.digest);
  codec.flags(running.has_workers, running.lacks_memory, running.awaits_download,
              running.rate_limit, running.is_slow, running.is_stalled, running.is_idle,
              running.has_withdrawn_confirmation);
  if (running.rate_limit) codec.fixed(*running.rate_limit);
  codec.counter(running.updates, running.last_seq, running.rate, running.first_epoch, running.sweep,
                running.history_size);
  codec.counter(running.speed.rows_per_second, running.speed.row_length,
                running.speed.cpu_ns_per_row, running.speed.millicpus);
  codec.list(running.recent_rows, std::min<std::uint64_t>(kMaxRecentRows, running.history_size));
  codec.list(running.version_vector, ByteReader::kMaxCounter, kMaxRangesPerOrigin);
  codec.check([&] { return running.origin != 0 && running.rate_limit.value_or(1) > 0; });
}

static void code(Codec& codec, EndingSection& ending) {
  code(codec, ending.stop);
  codec.flags(ending.is_barrier_complete, ending.is_refinement_cancelled, ending.has_reached_goal,
              ending.may_differ);
  codec.counter(ending.refinement_pass, ending.saved_pass, ending.led_pass,
                ending.confirmed_members);
  codec.fixed(ending.final_record_id);
}

bool Heartbeat::fits_phase() const {
  if ((run == 0) != (phase == Phase::kNoRun)) return false;
  if (phase < Phase::kTraining) return waiting && !running && !ending;
  return !waiting && running && (ending || phase == Phase::kTraining);
}

void code(Codec& codec, Heartbeat& heartbeat) {
  codec.tag(MessageType::kHeartbeat);
  codec.counter(heartbeat.number, heartbeat.sent_us, heartbeat.echo_us, heartbeat.progress);
  codec.enumerator(heartbeat.phase);
  codec.enumerator(heartbeat.rows);
  codec.flags(heartbeat.is_summing, heartbeat.is_overloaded);
  codec.fixed(heartbeat.run, heartbeat.job_key, heartbeat.reading_key);
  code(codec, heartbeat.job);
  codec.flags(heartbeat.has_test, heartbeat.has_coordinator_task, heartbeat.is_leaving,
              heartbeat.knows_receiver_leaves);

  // One byte says which of the optional parts follow.
  codec.flags(heartbeat.shard, heartbeat.waiting, heartbeat.running, heartbeat.ending);
  if (heartbeat.shard) code(codec, *heartbeat.shard);
  if (heartbeat.waiting) code(codec, *heartbeat.waiting);
  if (heartbeat.running) code(codec, *heartbeat.running);
  if (heartbeat.ending) code(codec, *heartbeat.ending);
  codec.check([&] { return heartbeat.fits_phase(); });
}

std::vector<Bytes> encode_heartbeat(const Heartbeat& complete) {
  if (Bytes bytes = encode(complete); bytes.size() <= kMaxPayloadBytes || !complete.running) {
    return {std::move(bytes)};
  }

  // Each fragment repeats the whole heartbeat, with as many entries of the version vector as fit.
  Heartbeat heartbeat = complete;
  std::vector<VersionVectorEntry> version_vector =
      std::exchange(heartbeat.running->version_vector, {});
  // The number of entries is a varint, which may take one byte more than it does for none.
  const std::size_t header_bytes = encode(heartbeat).size() + 1;

  std::vector<Bytes> fragments;
  std::size_t size = header_bytes;
  for (VersionVectorEntry& entry : version_vector) {
    const std::size_t entry_bytes = encode(entry, kMaxRangesPerOrigin).size();
    if (size > header_bytes && size + entry_bytes > kMaxPayloadBytes) {
      fragments.push_back(encode(heartbeat));
      heartbeat.running->version_vector.clear();
      size = header_bytes;
    }
    heartbeat.running->version_vector.push_back(std::move(entry));
    size += entry_bytes;
  }
  fragments.push_back(encode(heartbeat));
  return fragments;
}

}  // namespace hogwild::sgd
