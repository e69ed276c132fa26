#include "sgd/replica/fetcher.hpp"

#include <algorithm>
#include <utility>

namespace hogwild::sgd {
namespace {

/// The pause after a request that failed, before the next one.
constexpr std::chrono::milliseconds kPause{30};
/// How often a donor that gave something may fail before all of it is fetched from another one.
constexpr std::uint32_t kMostFailures = 3;
/// The largest size that a member may announce for a state.
constexpr std::uint64_t kMostInMemory = std::uint64_t{1} << 36U;

/// Between the beginnings of two fetches.
constexpr std::chrono::milliseconds kFetchAgain{100};

}  // namespace

void Fetcher::begin(Fetch fetch) {
  const Content content = fetch.content();
  transfers_.insert_or_assign(content, Transfer{.fetch = std::move(fetch)});
}

const Fetch* Fetcher::find(Content content) const {
  const auto at = transfers_.find(content);
  return at == transfers_.end() ? nullptr : &at->second.fetch;
}

void Fetcher::step(Content content, const std::vector<PeerId>& donors, Instant now,
                   RunOutbox& out) {
  const auto at = transfers_.find(content);
  if (at == transfers_.end()) return;
  Transfer& transfer = at->second;
  if (transfer.token != 0 || now < transfer.next || transfer.fetch.is_complete()) return;
  if (std::ranges::find(donors, transfer.donor) == donors.end()) {
    transfer.donor = peers_.choose(donors, random_);
    transfer.failures = 0;
    // Each makes a state of its own.
    if (!is_data(content)) transfer.fetch = Fetch(content, transfer.fetch.run());
  }
  if (transfer.donor == 0) {
    transfer.next = now + kPause;
    return;
  }
  transfer.token = ++last_token_;
  out.requests.push_back({transfer.donor, transfer.token, transfer.fetch.next_request()});
}

bool Fetcher::pursue(const std::optional<Lack>& lack, Instant now, RunOutbox& out) {
  std::erase_if(transfers_, [&](const auto& entry) {
    const auto& [content, transfer] = entry;
    return !is_data(content) &&
           !(lack && lack->content == content && lack->run == transfer.fetch.run());
  });
  if (!lack) return true;
  if (!transfers_.contains(lack->content)) {
    if (now < next_begin_) return true;
    if (lack->donors.empty()) return false;
    begin(Fetch(lack->content, lack->run));
    next_begin_ = now + kFetchAgain;
  }
  step(lack->content, lack->donors, now, out);
  return true;
}

Instant Fetcher::next_deadline() const {
  Instant next = Instant::max();
  for (const auto& [content, transfer] : transfers_) {
    if (transfer.token == 0 && !transfer.fetch.is_complete()) next = std::min(next, transfer.next);
  }
  return next;
}

std::optional<Arrival> Fetcher::on_reply(std::uint64_t token,
                                         std::optional<std::span<const std::byte>> reply,
                                         Instant now) {
  const auto at = std::ranges::find_if(
      transfers_, [token](const auto& entry) { return entry.second.token == token; });
  if (token == 0 || at == transfers_.end()) return std::nullopt;
  const Content content = at->first;
  Transfer& transfer = at->second;
  transfer.token = 0;
  const auto piece = transfer.fetch.on_reply(reply);
  if (!piece) {
    transfer.next = now + kPause;
    const bool is_busy = piece.error() == Fetch::Failure::kBusy;
    const bool has_begun = !transfer.bytes.empty() && piece.error() != Fetch::Failure::kAbsent;
    if (has_begun && (is_busy || ++transfer.failures < kMostFailures)) return std::nullopt;
    const PeerId from = std::exchange(transfer.donor, 0);
    if (is_busy) return std::nullopt;
    peers_.note_answer(from, false, now);
    if (is_data(content)) return std::nullopt;
    transfers_.erase(at);
    return Arrival{.content = content, .from = from, .bytes = {}};
  }
  peers_.note_answer(transfer.donor, true, now);
  transfer.failures = 0;
  transfer.next = now;
  if (piece->begins_anew) {
    transfer.bytes.clear();
    transfer.gave.clear();
  }
  transfer.gave.insert(transfer.donor);
  const bool is_last = transfer.fetch.is_complete();
  if (is_data(content)) {
    return Arrival{content,       transfer.donor,     {piece->bytes.begin(), piece->bytes.end()},
                   piece->offset, piece->begins_anew, is_last};
  }
  if (transfer.fetch.total_bytes() > kMostInMemory) {
    transfers_.erase(at);
    return std::nullopt;
  }
  transfer.bytes.insert(transfer.bytes.end(), piece->bytes.begin(), piece->bytes.end());
  if (!is_last) return std::nullopt;
  Arrival whole{.content = content,
                .from = transfer.donor,
                .bytes = std::move(transfer.bytes),
                .is_last = true};
  transfers_.erase(at);
  return whole;
}

void Fetcher::members_changed(Instant now) {
  for (auto& [content, transfer] : transfers_) {
    if (transfer.token == 0 || peers_.contains(transfer.donor)) continue;
    transfer.token = 0;
    transfer.next = now;
  }
}

void Fetcher::fetched_badly(Content content, Instant now) {
  const auto at = transfers_.find(content);
  if (at == transfers_.end()) return;
  for (const PeerId donor : at->second.gave) peers_.note_answer(donor, false, now);
}

}  // namespace hogwild::sgd
