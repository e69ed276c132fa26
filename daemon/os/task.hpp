#pragma once

#include <functional>

namespace boost::asio {
class io_context;
class thread_pool;
}  // namespace boost::asio

namespace hogwild::daemon {

/// A function that one thread hands to another. Asio instantiates its queueing code for each type
/// of handler, so all handlers are converted to this type.
using Task = std::move_only_function<void()>;

/// Queues `task` on the event loop `loop`, and returns immediately. Any thread may call this.
void post_task(boost::asio::io_context& loop, Task task);
/// Queues `task` for a thread of `pool`, and returns immediately. Any thread may call this.
void post_task(boost::asio::thread_pool& pool, Task task);

}  // namespace hogwild::daemon
