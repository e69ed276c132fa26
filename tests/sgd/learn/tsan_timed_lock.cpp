// Makes timed locks visible to the thread sanitizer. GCC 12's sanitizer does not intercept
// pthread_mutex_clocklock, which std::timed_mutex calls, and so reports the following unlock as an
// error. This replacement uses pthread_mutex_trylock, which it does intercept.
#ifdef __SANITIZE_THREAD__

#include <pthread.h>

#include <cerrno>
#include <ctime>
#include <thread>
#include <tuple>

extern "C" int pthread_mutex_clocklock(pthread_mutex_t* mutex, clockid_t clock,
                                       const timespec* deadline) noexcept {
  for (;; std::this_thread::yield()) {
    if (const int result = pthread_mutex_trylock(mutex); result != EBUSY) return result;
    timespec now{};
    clock_gettime(clock, &now);
    if (std::tie(now.tv_sec, now.tv_nsec) >= std::tie(deadline->tv_sec, deadline->tv_nsec)) {
      return ETIMEDOUT;
    }
  }
}

#endif
