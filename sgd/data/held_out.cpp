#include "sgd/data/held_out.hpp"

#include <algorithm>
#include <cassert>
#include <cmath>
#include <utility>
#include <vector>

#include "sgd/data/fingerprint.hpp"

namespace hogwild::sgd {

HoldingOut::HoldingOut(double share, RowSink& train, RowSink& test)
    : limit_(static_cast<std::uint64_t>(std::ldexp(share, 64))), train_(train), test_(test) {
  assert(share > 0.0 && share < 1.0);
}

void HoldingOut::take(Dataset part, std::uint64_t first_row) {
  std::vector<std::uint64_t> hashes = std::move(part.record_hash);
  if (hashes.empty()) {
    for_each_row_hash(part, [&](std::size_t, std::uint64_t hash) { hashes.push_back(hash); });
  }
  const auto is_held_out = [&](std::size_t row) { return hashes[row] < limit_; };
  Divided divided{.train = rows_of(part, 0, part.row_count(), std::not_fn(is_held_out)),
                  .test = rows_of(part, 0, part.row_count(), is_held_out)};
  struct Numbered {
    Divided rows;
    std::uint64_t first_train;
    std::uint64_t first_test;
  };
  std::vector<Numbered> numbered;
  {
    const std::lock_guard lock(mutex_);
    waiting_.emplace(first_row, std::move(divided));
    for (auto next = waiting_.begin(); next != waiting_.end() && next->first <= next_row_;
         next = waiting_.erase(next)) {
      const std::uint64_t train_rows = next->second.train.row_count();
      const std::uint64_t test_rows = next->second.test.row_count();
      numbered.push_back({.rows = std::move(next->second),
                          .first_train = std::exchange(next_train_, next_train_ + train_rows),
                          .first_test = std::exchange(next_test_, next_test_ + test_rows)});
      next_row_ += train_rows + test_rows;
    }
  }
  for (Numbered& each : numbered) {
    train_.take(std::move(each.rows.train), each.first_train);
    test_.take(std::move(each.rows.test), each.first_test);
  }
}

}  // namespace hogwild::sgd
