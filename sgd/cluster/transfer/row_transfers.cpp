#include "sgd/cluster/transfer/row_transfers.hpp"

#include <utility>

namespace hogwild::sgd {

void RowTransfers::start_download(DataSplit split, std::uint64_t stored_bytes, Instant now) {
  downloads_.erase(split);
  downloads_.emplace(split, Download{Fetcher(local_), stored_bytes});
  local_.ticks().wake_at(now);
}

void RowTransfers::on_tick(Instant now, RunOutbox& out) {
  for (auto& [split, download] : downloads_) {
    if (download.is_storing || download.is_complete) continue;

    const auto has_rows = [is_train = split == DataSplit::kTrain](const Peer& peer) {
      return is_train ? peer.heartbeat.has_train() : peer.heartbeat.has_test;
    };
    const TransferRequest request{to_transfer_kind(split), run_, download.offset};
    auto fetched =
        download.fetcher.fetch({request, local_.peers().filter_in_run(has_rows)}, now, out);
    if (!fetched || fetched->chunks.empty()) continue;

    download.offset += fetched->bytes;
    download.is_storing = true;
    download.is_complete = fetched->is_complete;
    download.donors.insert(fetched->from);
    out.chunks.push_back({split, std::move(fetched->chunks), fetched->is_complete});
  }
}

void RowTransfers::on_chunk_stored(DataSplit split, Instant now) {
  if (downloads_.contains(split)) downloads_.at(split).is_storing = false;
  local_.waits().note_progress(now);
  local_.ticks().wake_at(now);
}

void RowTransfers::report_corrupt_data(DataSplit split, Instant now) {
  const auto download = downloads_.extract(split);
  if (!download) return;
  for (const PeerId id : download.mapped().donors) {
    local_.peers().record_response(id, /*is_success=*/false, now);
  }
}

}  // namespace hogwild::sgd
