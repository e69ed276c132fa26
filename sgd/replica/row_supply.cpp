#include "sgd/replica/row_supply.hpp"

#include <algorithm>
#include <cassert>
#include <cmath>
#include <limits>
#include <utility>

namespace hogwild::sgd {
namespace {

/// Rows that wait for the workers: enough for a network thread that comes late, few enough that a
/// change of members is soon felt.
constexpr std::uint64_t kMostRowsAhead = 32'768;
constexpr std::uint64_t kLeastRowsAhead = 2'048;
/// No more than are trained on in this time, where that is known.
constexpr double kSecondsAhead = 0.2;
/// When others have finished their pieces, a member still finishes its own if that takes less than
/// this time.
constexpr double kMostSecondsLeft = 0.02;
/// How long the start of training waits for a private part that does not get ready.
constexpr std::chrono::minutes kLongestWaitForPart{1};
/// The most updates that are under way, unknown to other members. With more, the steps of all
/// members together are too long.
constexpr double kLeastUnderWay = 1'000;
constexpr double kMostUnderWay = 0.125;  ///< of all updates so far; two epochs at most
/// The share of a run's updates that all members together may have in flight. All of it can arrive
/// after the others have reached the run's limit.
constexpr double kMaxOvershoot = 0.04;
/// Acknowledgements are requested this often per full window, so that they come before it closes.
constexpr std::uint64_t kRequestsPerWindow = 4;

/// Returns the size of the blocks that this member trains on. A private part has blocks of its own
/// size, and one that joins late may be larger than all rows of the run.
std::uint32_t own_block_rows(const JoinedRun& run) {
  const bool has_part = run.is_sharded() && run.own.data && run.own.data->part;
  return BlockPlan::block_rows(has_part ? run.own.data->part->rows : run.info.trained_rows());
}

}  // namespace

RowSupply::RowSupply(JoinedRun& run)
    : run_(run), plan_(run.info.trained_rows(), run.info.settings.seed, key_of(run.own.id)) {}

void RowSupply::start(Instant now) {
  started_at_ = allowance_at_ = now;
  allowance_ = 0;
  returned_.clear();
  waiting_blocks_ = 0;
  fed_rows_ = published_rows_ = 0;
  updates_before_ = run_.examples();
  if (run_.info.settings.is_split) {
    split_.emplace(run_.info.segment_rows(), !run_.info.is_of_parts(), run_.info.settings.seed,
                   run_.own.options.name_key);
  }
  if (!run_.is_sharded()) return;
  // Its rows are private, so it passes over all of them.
  plan_ = BlockPlan(run_.own.data->part->rows, run_.info.settings.seed, key_of(run_.own.id));
  plan_.start(updates_before_ / run_.info.constants.rows, {});
}

// ── Sharing the rows ──

// Names make equal runs equal: they are known before a run, and the same in the next one.
std::uint64_t RowSupply::key_of(PeerId peer) const {
  if (!run_.info.settings.is_by_rounds()) return peer.bits;
  if (peer == run_.own.id) return run_.own.options.name_key;
  const Peer* found = run_.own.peers.find(peer);
  return found == nullptr ? 0 : found->name_key;
}

// A founder, or a member with a checkpoint, begins in the current epoch. Others begin with the next
// one. Returns true if rows that wait for the workers may be another member's now.
bool RowSupply::update_plan(Instant now) {
  if (run_.is_sharded()) return false;
  const BlockTally& tally = run_.replica.tally();
  if (split_) return split_->update(holders(now), tally, now);
  if (!plan_.has_started()) {
    const std::uint64_t end = tally.end_epoch();
    plan_.start(!came_later_ && end > 0 ? end - 1 : end, sharers(now));
    run_.own.has_news = true;  // its first epoch
    if (is_numeric(run_.info.settings.loss) && !run_.is_reproducible()) {
      plan_.help_after(run_.info.settings.epochs);
    }
  } else {
    plan_.set_sharers(sharers(now));
    // By rounds, a part that came late is not in the tally yet. All members must share out the same
    // blocks.
    const Replica& replica = run_.replica;
    plan_.take_left_over(
        tally, [this](std::uint64_t epoch) { return share_of(epoch); },
        run_.has_uncommitted_work() ? std::optional(replica.epoch_of(replica.self()))
                                    : std::nullopt);
  }
  return false;
}

std::optional<RowRange> RowSupply::next_block() {
  return split_ ? split_->next(run_.replica.tally()) : plan_.next(run_.replica.tally());
}

// The other members that have a share of split rows. They go by their names, so that a node that
// restarts has the same share. A member that still prepares its text counts: else the others would
// read its share meanwhile.
std::set<std::uint64_t> RowSupply::holders(Instant now) const {
  std::set<std::uint64_t> keys;
  for (const auto& [id, peer] : run_.own.peers) {
    const bool has_text =
        run_.own.peers.is_in_run(peer) && peer.status.text_id != 0 &&
        (peer.status.phase == Phase::kTraining || run_.own.peers.is_missing_founder(id, peer));
    if (has_text || run_.is_trainer(id, peer, now)) keys.insert(peer.name_key);
  }
  return keys;
}

// In synchronous runs, the roster lists the members that can train.
std::vector<PeerId> RowSupply::trainers(Instant now) const {
  std::vector<PeerId> ids;
  if (run_.may_train()) ids.push_back(run_.own.id);
  if (run_.rounds) {
    for (const RosterEntry& entry : run_.rounds->border().roster) {
      if (entry.trains && entry.peer != run_.own.id) ids.push_back(entry.peer);
    }
  } else {
    for (const auto& [id, peer] : run_.own.peers) {
      if (run_.is_trainer(id, peer, now)) ids.push_back(id);
    }
  }
  if (const std::size_t most = run_.info.most_trainers(); ids.size() > most) {
    std::ranges::sort(ids, {}, [this](PeerId id) { return key_of(id); });
    ids.resize(most);
  }
  return ids;
}

std::vector<PeerId> RowSupply::other_trainers(Instant now) const {
  std::vector<PeerId> ids = trainers(now);
  std::erase(ids, run_.own.id);
  return ids;
}

bool RowSupply::is_trainer(Instant now) const {
  return std::ranges::count(trainers(now), run_.own.id) > 0;
}

BlockPlan::Sharers RowSupply::sharers(Instant now) const {
  BlockPlan::Sharers sharers;
  for (const PeerId id : other_trainers(now)) {
    BlockPlan::Sharer sharer;
    if (const Status* status = run_.own.peers.status_of(id)) {
      sharer.first_epoch = status->first_epoch;
      sharer.epoch = std::max(status->first_epoch, run_.replica.epoch_of(status->origin));
    }
    sharers.emplace(key_of(id), sharer);
  }
  return sharers;
}

// A member that did more of an epoch does more of its rest.
BlockPlan::Share RowSupply::share_of(std::uint64_t epoch) const {
  BlockPlan::Share share{.count = run_.replica.blocks_of(run_.replica.self(), epoch)};
  share.all = share.count;
  for (const auto& [id, peer] : run_.own.peers.in_run()) {
    const std::uint64_t blocks = run_.replica.blocks_of(peer.status.origin, epoch);
    share.first += id < run_.own.id ? blocks : 0;
    share.all += blocks;
  }
  return share;
}

std::optional<std::uint64_t> RowSupply::epoch_to_skip_to() const {
  if (run_.is_sharded() || split_ || run_.is_reproducible()) return std::nullopt;
  const std::uint32_t block_rows = own_block_rows(run_);
  return plan_.epoch_to_skip_to(kMostSecondsLeft * rate() / block_rows);
}

void RowSupply::close_passed_epochs(Instant now) {
  BlockTally& tally = run_.replica.tally();
  if (run_.is_sharded()) return;
  if (run_.info.settings.is_split) return tally.pass(tally.progress().epoch);
  std::uint64_t past = is_trainer(now) ? plan_.epoch() : tally.end_epoch();
  for (const auto& [key, sharer] : sharers(now)) past = std::min(past, sharer.epoch);
  tally.pass(past);
}

void RowSupply::publish(OwnWork& own, Instant now, RunOutbox& out) {
  rate_.add(now, own.examples_made());
  std::vector<CellDelta> fresh;
  if (run_.rounds) {
    own.take(fresh);
  } else {
    own.collect(run_.replica.sums(), fresh);
  }
  if (fresh.empty()) return;
  const std::uint64_t rows = examples_in(fresh);
  published_rows_ += rows;
  const std::uint32_t cells = run_.replica.sums().layout().cell_count();
  const auto finished = split_ ? split_->take_finished(rows) : plan_.take_finished(waiting_blocks_);
  for (const BlockPlan::FinishedBlock& block : finished) {
    if (run_.is_sharded()) continue;
    fresh.push_back({static_cast<std::uint32_t>(cells + block.index), block.times});
  }
  run_.replica.publish(fresh, out.broadcasts);
  out.broadcast_to = run_.own.peers.where_in_run(
      [](const Peer& peer) { return peer.status.phase < Phase::kConfirmed; });
  if (run_.rounds) return;
  window_.add_published(rows);
  request_acks(now, out);
  run_.check_overflow(now, out);
}

// ── How many rows ──

// The queue is short if there are other members, so that they can soon take a slow member's rows.
std::uint64_t RowSupply::rows_ahead(const RowQueue& queue, Instant now) const {
  if (run_.own.peers.empty()) return kMostRowsAhead;
  double rate = rate_.per_second();
  if (rate <= 0) {  // not known yet
    const std::uint64_t waiting = (queue.pushed() - queue.popped()) * own_block_rows(run_);
    const double seconds = std::max(seconds_between(started_at_, now), kSecondsAhead / 20);
    rate = static_cast<double>(fed_rows_ - std::min(fed_rows_, waiting)) / seconds;
  }
  const double most = std::min(rate * kSecondsAhead, static_cast<double>(kMostRowsAhead));
  return std::max(kLeastRowsAhead, static_cast<std::uint64_t>(most));
}

double RowSupply::max_overshoot(std::size_t trainers) const {
  const double limit = run_.info.most_updates();
  if (limit <= 0) return std::numeric_limits<double>::infinity();
  return std::max<double>(own_block_rows(run_),
                          kMaxOvershoot * limit / static_cast<double>(trainers));
}

// All members get equal shares, because only then the shares add up whatever each one knows of the
// others' speeds. A fast member gets through its window more often.
std::uint64_t RowSupply::max_rows_in_flight() const {
  if (trainer_count_ <= 1) return std::numeric_limits<std::uint64_t>::max();
  const auto known = static_cast<double>(run_.examples());
  const double of_all = std::min(2 * static_cast<double>(run_.info.trained_rows()),
                                 is_numeric(run_.info.settings.loss)
                                     ? most_unknown_numbers(known)
                                     : std::max(kLeastUnderWay, kMostUnderWay * known));
  const double share =
      std::min(of_all / static_cast<double>(trainer_count_), max_overshoot(trainer_count_));
  return std::max<std::uint64_t>(own_block_rows(run_), static_cast<std::uint64_t>(share));
}

// Until all founders are there, everything counts as in flight, so that each of them takes part.
std::uint64_t RowSupply::count_rows_in_flight(Instant now) {
  const std::uint64_t unacknowledged = window_.update(now);
  return awaits_founders(now) ? fed_rows_ : fed_rows_ - published_rows_ + unacknowledged;
}

void RowSupply::request_acks(Instant now, RunOutbox& out) {
  window_.request_acks(max_rows_in_flight() / kRequestsPerWindow, is_held_back_, now, out);
}

Supply RowSupply::feed(RowQueue& queue, Instant now) {
  const std::uint32_t block_rows = own_block_rows(run_);
  const auto has_room = [&] {
    return count_rows_in_flight(now) + block_rows <= max_rows_in_flight();
  };
  // A member that waits calls this after every message, so this case must not look at all members.
  if (is_held_back_ && queue.pushed() == queue.popped() && !has_room()) {
    waiting_blocks_ = 0;
    return Supply::kHeldBack;
  }
  is_held_back_ = false;
  const std::vector<PeerId> ids = trainers(now);
  trainer_count_ = ids.size();
  if (std::ranges::count(ids, run_.own.id) == 0 || awaits_parts(now)) return Supply::kShort;
  const bool is_limited = std::isfinite(allowance(block_rows, now));
  if (update_plan(now)) withdraw(queue);
  const std::uint64_t most_ranges =
      std::min<std::uint64_t>(rows_ahead(queue, now) / block_rows, queue.capacity());
  const std::uint64_t max_in_flight = max_rows_in_flight();
  const std::uint64_t acknowledged = fed_rows_ - count_rows_in_flight(now);
  const auto in_flight = [&] { return fed_rows_ - acknowledged; };
  // Near the end, a member gets no more than its share of what is left. The look-ahead estimates
  // the others' rows in flight from its own.
  const double lookahead_now = lookahead(now);
  const auto updates_left = [&] {
    const auto known = static_cast<double>(run_.examples() + fed_rows_ - published_rows_);
    return run_.most_updates() - known - (lookahead_now - 1) * static_cast<double>(in_flight());
  };
  // Surplus rows are taken back, and so are those of a member that turns out to be slow.
  const bool is_too_full = queue.pushed() - queue.popped() > 2 * most_ranges;
  const auto later_epoch = epoch_to_skip_to();
  if (is_too_full || later_epoch || in_flight() > max_in_flight ||
      updates_left() <= -lookahead_now * block_rows) {
    withdraw(queue);
  }
  if (later_epoch) plan_.skip_to(*later_epoch);
  const auto must_wait = [&] {
    return in_flight() + block_rows > max_in_flight || updates_left() <= 0;
  };
  while (!must_wait() && queue.pushed() - queue.popped() < most_ranges) {
    if (is_limited && allowance_ < block_rows) break;
    const auto range = next_block();
    if (!range) break;
    const bool is_pushed = queue.push(*range);
    assert(is_pushed);
    allowance_ -= range->count;
    fed_rows_ += range->count;
    assert(in_flight() <= max_in_flight);
  }
  waiting_blocks_ = queue.pushed() - queue.popped();
  is_held_back_ = must_wait();
  if (is_held_back_) return Supply::kHeldBack;
  return waiting_blocks_ >= most_ranges ? Supply::kFull : Supply::kShort;
}

void RowSupply::withdraw(RowQueue& queue) {
  std::vector<RowRange> taken;
  while (const auto range = queue.pop()) {
    taken.push_back(*range);
    allowance_ += range->count;
    fed_rows_ -= range->count;
  }
  if (split_) return split_->put_back(taken);
  plan_.put_back(taken);
}

// A pause of the process is not caught up with: at most a fifth of a second is released at once.
double RowSupply::allowance(std::uint64_t most, Instant now) {
  const double rate_limit = run_.own.options.rate_limit;
  const double seconds = seconds_between(std::exchange(allowance_at_, now), now);
  if (rate_limit <= 0) return std::numeric_limits<double>::infinity();
  const double most_kept = rate_limit / 5 + static_cast<double>(most);
  allowance_ = std::min(allowance_ + rate_limit * seconds, most_kept);
  return allowance_;
}

std::vector<RowRange> RowSupply::take(std::uint64_t most, Instant now) {
  assert(!run_.has_uncommitted_work());
  if (!is_trainer(now) || awaits_parts(now)) return {};
  update_plan(now);
  if (const auto later_epoch = epoch_to_skip_to()) plan_.skip_to(*later_epoch);
  std::vector<RowRange> rows;
  while (most > 0) {
    if (returned_.empty()) {
      const auto range = next_block();
      if (!range) break;
      returned_.push_back(*range);
    }
    RowRange& range = returned_.front();
    const auto count = static_cast<std::uint32_t>(std::min<std::uint64_t>(range.count, most));
    rows.push_back({range.first, count});
    allowance_ -= count;
    most -= count;
    range.first += count;
    range.count -= count;
    if (range.count == 0) returned_.pop_front();
  }
  return rows;
}

void RowSupply::put_back(const std::vector<RowRange>& rows) {
  for (auto range = rows.rbegin(); range != rows.rend(); ++range) {
    returned_.push_front(*range);
    allowance_ += range->count;
  }
  waiting_blocks_ = returned_.size();
}

// ── What the others do ──

bool RowSupply::awaits_founders(Instant now) {
  if (has_all_founders_) return false;
  const Peers& peers = run_.own.peers;
  const auto is_missing = [&](const auto& entry) {
    return peers.is_missing_founder(entry.first, entry.second);
  };
  has_all_founders_ = now - started_at_ > peers.timeouts().leader_timeout() ||
                      std::ranges::none_of(peers, is_missing);
  return !has_all_founders_;
}

// Private parts begin together. No member can stand in for another one, and the owner of a small
// part could otherwise train the whole run while the others still lay out their rows. Reproducible
// rounds wait by themselves.
bool RowSupply::awaits_parts(Instant now) {
  if (has_begun_ || !run_.is_sharded() || run_.is_reproducible()) return false;
  std::vector<PeerId> ids = trainers(now);
  std::ranges::sort(ids);
  const auto is_on_its_way = [&](const auto& entry) {
    const Status& status = entry.second.status;
    return status.is_part && status.phase <= Phase::kTraining &&
           (status.part_rows == 0 || !std::ranges::binary_search(ids, entry.first));
  };
  has_begun_ = now - started_at_ >= kLongestWaitForPart ||
               std::ranges::none_of(run_.own.peers, is_on_its_way);
  return !has_begun_;
}

// A member without a rate yet counts as the median of the rest. All count alike before any rate is
// known, and in reproducible runs, which must not depend on a clock.
double RowSupply::lookahead(Instant now) const {
  std::vector<double> known;
  double trainers = 1;
  for (const PeerId id : other_trainers(now)) {
    ++trainers;
    const Status* status = run_.own.peers.status_of(id);
    if (status != nullptr && status->rate > 0) known.push_back(static_cast<double>(status->rate));
  }
  const double own = rate();
  if (own <= 0 || known.empty() || run_.is_reproducible()) return trainers;
  double sum = own;
  for (const double rate : known) sum += rate;
  const auto middle = known.begin() + static_cast<std::ptrdiff_t>(known.size() / 2);
  std::nth_element(known.begin(), middle, known.end());
  sum += *middle * (trainers - 1 - static_cast<double>(known.size()));
  return std::clamp(sum / own, 1.0, 4 * trainers);
}

// A small part, or that of a fast member, is gone through more often than the others. Each is to
// have the weight of its rows in the sum of all gradients: (rows here / all rows) / (updates here /
// all updates). At first the rates stand for the updates.
double RowSupply::row_weight(double lookahead) const {
  if (!run_.is_sharded() || !run_.own.data || !run_.own.data->part) return 1.0;
  constexpr double kLargest = 1e3;
  const auto rows = static_cast<double>(run_.own.data->part->rows);
  const double first = std::max(1'000.0, rows / 8);
  const double own = first + static_cast<double>(published_rows_);
  const std::uint64_t updates = std::max(run_.examples(), updates_before_);
  const double all = first * lookahead + static_cast<double>(updates - updates_before_);
  const double share = rows / static_cast<double>(run_.info.constants.rows);
  return std::clamp(share * all / own, 1 / kLargest, kLargest);
}

}  // namespace hogwild::sgd
