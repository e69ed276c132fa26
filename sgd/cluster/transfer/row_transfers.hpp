#pragma once

#include <cstdint>
#include <map>
#include <set>

#include "sgd/cluster/transfer/transfer.hpp"

namespace hogwild::sgd {

/// Downloads the training and test rows of one run from other members, and keeps the row files that
/// this member offers to them.
///
/// Invariant: a download pauses until the caller has stored its previous chunks, so a slow disk
/// cannot fill the memory.
class RowTransfers {
 public:
  /// `local` must outlive this object.
  RowTransfers(LocalMember& local, RunId run) : local_(local), run_(run) {}

  /// Makes `file` available for other members to download.
  void offer(DataSplit split, Body file) { files_[to_transfer_kind(split)] = std::move(file); }
  /// Returns the offered file for a request of the given `kind`, or null if there is none.
  [[nodiscard]] const Body* find_file(TransferKind kind) const {
    return files_.contains(kind) ? &files_.at(kind) : nullptr;
  }

  /// Starts a download, skipping the `stored_bytes` bytes that an earlier attempt already stored.
  void start_download(DataSplit split, std::uint64_t stored_bytes, Instant now);
  [[nodiscard]] bool has_download(DataSplit split) const { return downloads_.contains(split); }
  /// Advances the downloads, and adds the received chunks to RunOutbox::chunks.
  void on_tick(Instant now, RunOutbox& out);
  /// Resumes a download after the caller has stored the most recent chunks.
  void on_chunk_stored(DataSplit split, Instant now);
  /// Drops a download that has failed validation. The next attempt prefers other donors.
  void report_corrupt_data(DataSplit split, Instant now);

 private:
  struct Download {
    Fetcher fetcher;
    std::uint64_t offset = 0;  ///< Number of bytes passed to the caller.
    bool is_storing = false;   ///< True until the caller has stored the latest chunks.
    bool is_complete = false;
    std::set<PeerId> donors{};  ///< Members that have supplied part of the file.
  };

  LocalMember& local_;
  RunId run_;
  std::map<DataSplit, Download> downloads_;
  std::map<TransferKind, Body> files_;
};

}  // namespace hogwild::sgd
