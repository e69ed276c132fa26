#pragma once

#include <chrono>
#include <functional>

#include "daemon/options/options.hpp"
#include "sgd/base/error.hpp"
#include "sgd/data/training/training_rows.hpp"

namespace hogwild::daemon {

/// The time for which a node waits for an unreadable file. It covers the failover of a network file
/// system, and is short enough for a supervisor to restart a node whose mount is gone for good.
inline constexpr std::chrono::seconds kUnreadableFileTimeout{60};

/// Calls `read` until it returns rows, and otherwise returns its last error.
///
/// An unreadable file is retried with exponential backoff, until `timeout` has passed or
/// `is_cancelled` returns true. `handlers` are told when that wait starts and ends. Invalid content
/// must be found twice in a row, because a file that vanishes during a read can look invalid.
[[nodiscard]] sgd::Result<sgd::TrainingRows> read_with_retries(
    const std::function<sgd::Result<sgd::TrainingRows>()>& read, const ReadHandlers& handlers,
    const sgd::CancelCheck& is_cancelled,
    std::chrono::milliseconds timeout = kUnreadableFileTimeout);

}  // namespace hogwild::daemon
