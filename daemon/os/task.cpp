#include "daemon/os/task.hpp"

#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/thread_pool.hpp>
#include <utility>

namespace hogwild::daemon {

void post_task(boost::asio::io_context& loop, Task task) {
  boost::asio::post(loop, std::move(task));
}

void post_task(boost::asio::thread_pool& pool, Task task) {
  boost::asio::post(pool, std::move(task));
}

}  // namespace hogwild::daemon
