#include "sgd/job/sampling/block_counts.hpp"

#include <algorithm>
#include <cassert>

namespace hogwild::sgd {
namespace {

// The limits on stored epochs were chosen by hand, as a trade-off between memory use and how far a
// member may lag before its work is no longer counted.

/// The number of closed epochs that stay stored, so that late deltas can correct them.
constexpr std::uint64_t kMaxClosedEpochs = 8;
/// An incomplete epoch is closed after this many later epochs, even if it has leftover blocks.
constexpr std::uint64_t kMaxLeftoverEpochs = 32;
/// The maximum number of stored epochs, which span from the slowest to the fastest member.
constexpr std::size_t kMaxStoredEpochs = 1024;
/// The memory for the counters of all stored epochs. Four epochs are stored even if they need more.
constexpr std::size_t kMaxCounterBytes = std::size_t{16} << 20U;
/// Block indices share the 32-bit address space of a delta with the cells of the state.
constexpr std::uint64_t kMaxBlockIndices = (std::uint64_t{1} << 31U) - (std::uint64_t{1} << 20U);

/// Returns the number of epochs after which block indices repeat.
std::uint64_t epochs_per_index_cycle(std::uint64_t blocks) { return kMaxBlockIndices / blocks; }

/// The value at which each of the two 4-bit counters of a block saturates.
constexpr std::uint64_t kMaxBlockVisits = 15;

/// Returns the visits by the assigned member, from a block's counter or an increment of it.
std::uint64_t assigned_visits(std::uint64_t counter) { return counter % BlockCounts::kLeftover; }
/// Returns the visits by other members, from a block's counter or an increment of it.
std::uint64_t leftover_visits(std::uint64_t counter) { return counter / BlockCounts::kLeftover; }
/// Returns the visits of both kinds.
std::uint64_t total_count(std::uint64_t counter) {
  return counter % BlockCounts::kLeftover + counter / BlockCounts::kLeftover;
}

/// Returns `counter` plus `increment`, where each kind of visits saturates separately.
std::uint8_t add_block_visits(std::uint8_t counter, std::uint64_t increment) {
  const std::uint64_t assigned =
      std::min(assigned_visits(counter) + assigned_visits(increment), kMaxBlockVisits);
  const std::uint64_t leftover =
      std::min(leftover_visits(counter) + leftover_visits(increment), kMaxBlockVisits);
  return static_cast<std::uint8_t>(assigned + BlockCounts::kLeftover * leftover);
}

}  // namespace

BlockCounts::BlockCounts(std::uint64_t blocks_per_epoch)
    : blocks_(blocks_per_epoch <= kMaxBlocksPerEpoch ? blocks_per_epoch : 0) {}

std::size_t BlockCounts::max_stored_epochs() const {
  return std::clamp<std::size_t>(kMaxCounterBytes / blocks_, 4, kMaxStoredEpochs);
}

/// Drops the counters of the oldest epoch, and keeps only their totals.
void BlockCounts::evict_oldest_epoch() {
  const Epoch& epoch = epochs_.front();
  evicted_missed_ += blocks_ - epoch.trained;
  evicted_repeated_ += epoch.repeated;
  evicted_visits_ += epoch.visits;

  epochs_.pop_front();
  ++first_;
  never_trained_ = 0;
  closed_ = std::max(closed_, first_);
}

/// Returns the counts of `epoch`, and adds all epochs up to it if needed. If a member is very far
/// ahead, this evicts the oldest epochs.
BlockCounts::Epoch& BlockCounts::find_or_add_epoch(std::uint64_t epoch) {
  assert(epoch >= first_);
  while (epoch - first_ >= epochs_.size()) {
    if (epochs_.size() == max_stored_epochs()) evict_oldest_epoch();
    epochs_.push_back({std::vector<std::uint8_t>(blocks_)});
  }
  return epochs_[epoch - first_];
}

std::uint64_t BlockCounts::block_index(std::uint64_t epoch, std::uint64_t position,
                                       std::uint64_t blocks_per_epoch) {
  return epoch % epochs_per_index_cycle(blocks_per_epoch) * blocks_per_epoch + position;
}

// Records that a block of rows was trained on (visited), and returns the epoch of that visit if it
// is stored. index = wrapped epoch × blocks_ + block. Like a block's counter, `increment` packs two
// counts, the visits by the block's owner and by other members, which total_count() adds up.
std::optional<std::uint64_t> BlockCounts::add(std::uint64_t index, std::uint64_t increment) {
  if (blocks_ == 0) return std::nullopt;
  const std::uint64_t visits = total_count(increment);

  // The index holds the epoch only modulo `cycle`. Compute how far that epoch is ahead of the
  // oldest stored epoch. As with wrapping sequence numbers, over half a cycle ahead means behind.
  const std::uint64_t cycle = epochs_per_index_cycle(blocks_);
  const std::uint64_t wrapped_epoch = index / blocks_ % cycle;
  const std::uint64_t ahead = (wrapped_epoch + cycle - first_ % cycle) % cycle;
  if (ahead > cycle / 2) {
    const std::uint64_t behind = cycle - ahead;
    const bool is_evicted = behind <= first_;  // Otherwise it would lie before epoch 0.
    if (is_evicted) evicted_visits_ += visits;
    return std::nullopt;
  }
  if (ahead > 2 * max_stored_epochs()) return std::nullopt;  // No member can be that far ahead.

  const std::uint64_t epoch = first_ + ahead;
  Epoch& counts = find_or_add_epoch(epoch);
  if (visits > 0 && is_never_trained(index % blocks_)) --never_trained_;
  std::uint8_t& counter = counts.counters[index % blocks_];
  const std::uint64_t visits_before = total_count(counter);
  counter = add_block_visits(counter, increment);
  const std::uint64_t visits_after = total_count(counter);

  if (visits_before == 0 && visits_after > 0) ++counts.trained;
  if (visits_before < 2 && visits_after >= 2) ++counts.repeated;
  counts.visits += visits;
  return epoch;
}

bool BlockCounts::is_leftover(std::uint64_t epoch, std::uint64_t position) const {
  assert(has_epoch(epoch));
  return assigned_visits(epochs_[epoch - first_].counters[position]) == 0;
}

bool BlockCounts::is_trained(std::uint64_t epoch, std::uint64_t position) const {
  if (blocks_ == 0 || epoch >= end_epoch()) return false;
  return epoch < first_ || epochs_[epoch - first_].counters[position] > 0;
}

bool BlockCounts::is_never_trained(std::uint64_t position) const {
  const auto has_visit = [position](const Epoch& epoch) { return epoch.counters[position] > 0; };
  return never_trained_ > 0 && std::ranges::none_of(epochs_, has_visit);
}

std::uint64_t BlockCounts::count_never_trained() const {
  if (first_ > 0) return 0;

  std::uint64_t count = 0;
  for (std::uint64_t position = 0; position < blocks_; ++position) {
    const auto has_visit = [position](const Epoch& epoch) {
      return position < epoch.counters.size() && epoch.counters[position] > 0;
    };
    if (std::ranges::none_of(epochs_, has_visit)) ++count;
  }
  return count;
}

BlockCounts::Progress BlockCounts::progress() const {
  if (epochs_.empty() || epochs_.back().trained == blocks_) return {end_epoch(), 0};
  return {end_epoch() - 1, epochs_.back().trained};
}

void BlockCounts::advance_to(std::uint64_t epoch) {
  if (epoch > kMaxLeftoverEpochs) close_before(epoch - kMaxLeftoverEpochs);
  while (closed_ < std::min(epoch, end_epoch()) && epochs_[closed_ - first_].trained == blocks_) {
    close_before(closed_ + 1);
  }
}

void BlockCounts::set_closed_epochs(std::uint64_t closed_epochs) {
  closed_ = std::clamp(closed_epochs, first_, end_epoch());
}

void BlockCounts::close_before(std::uint64_t epoch) {
  if (blocks_ == 0 || epoch <= closed_ || epoch - first_ > 2 * max_stored_epochs()) return;
  static_cast<void>(find_or_add_epoch(epoch - 1));
  closed_ = std::max(closed_, epoch);
  while (closed_ - first_ > kMaxClosedEpochs) evict_oldest_epoch();
}

std::uint64_t BlockCounts::missed_blocks() const {
  std::uint64_t missed = evicted_missed_;
  for (std::uint64_t i = 0; i < closed_ - first_; ++i) missed += blocks_ - epochs_[i].trained;
  return missed;
}

std::uint64_t BlockCounts::repeated_blocks() const {
  std::uint64_t repeated = evicted_repeated_;
  for (std::uint64_t i = 0; i < closed_ - first_; ++i) repeated += epochs_[i].repeated;
  return repeated;
}

BlockCounts::Visits BlockCounts::visits() const {
  std::uint64_t all = evicted_visits_;
  std::uint64_t first = std::min(evicted_visits_, first_ * blocks_);
  for (const Epoch& epoch : epochs_) {
    all += epoch.visits;
    first += std::min(epoch.visits, epoch.trained);
  }
  return {.first = first, .extra = all - first};
}

// Encodes or decodes how often each block of rows was trained on in each epoch from `first_` on. Of
// earlier (evicted) epochs, only totals remain. The epochs before `closed_` are over.
void code(Codec& codec, BlockCounts& counts) {
  codec.bounded(counts.blocks_, BlockCounts::kMaxBlocksPerEpoch);
  codec.counter(counts.closed_, counts.first_, counts.evicted_missed_, counts.evicted_repeated_,
                counts.evicted_visits_);

  // The number of stored epochs, which must reach at least to the last closed epoch.
  std::uint64_t count = counts.epochs_.size();
  codec.bounded(count, counts.blocks_ == 0 ? 0 : counts.max_stored_epochs());
  codec.check(
      [&] { return counts.first_ <= counts.closed_ && counts.closed_ - counts.first_ <= count; });
  if (codec.is_reading()) counts.epochs_.resize(count);

  for (BlockCounts::Epoch& epoch : counts.epochs_) {
    codec.counter(epoch.visits);
    codec.raw(epoch.counters, counts.blocks_);
    if (!codec.is_reading()) continue;

    // These two totals are not encoded, because they can be derived from the counters.
    for (const std::uint8_t counter : epoch.counters) {
      epoch.trained += total_count(counter) > 0 ? 1 : 0;
      epoch.repeated += total_count(counter) > 1 ? 1 : 0;
    }
  }
  if (codec.is_reading()) counts.never_trained_ = counts.count_never_trained();
}

}  // namespace hogwild::sgd
