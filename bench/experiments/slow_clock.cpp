// Slows down the steady clock of a node, and all waits that depend on it. A node that has a CPU
// quota of 0.05 cores, and whose clock has the speed 0.05, then behaves as if it had a whole core.
// With real timers, its heartbeats would take a third of that quota.
//
// The linker's option --wrap sends the program's calls to the functions below; see meson.build.
// The environment variable BENCH_CLOCK_SPEED gives the speed.

#include <pthread.h>
#include <sys/timerfd.h>

#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <ctime>

namespace hogwild::bench {

using std::chrono::nanoseconds;
using std::chrono::seconds;
using Instant = std::chrono::steady_clock::time_point;

namespace {

double read_clock_speed() {
  static const double kSpeed = [] {
    const char* const text = secure_getenv("BENCH_CLOCK_SPEED");
    return text == nullptr ? 1.0 : std::strtod(text, nullptr);
  }();
  return kSpeed;
}

/// Converts a duration or a deadline of the slow clock to one of the real clock.
timespec to_real(timespec slow) {
  const std::chrono::duration<long double> exact = seconds(slow.tv_sec);
  const auto real = (exact + nanoseconds(slow.tv_nsec)) / read_clock_speed();
  const auto whole = std::chrono::floor<seconds>(real);
  return {.tv_sec = whole.count(),
          .tv_nsec = std::chrono::floor<nanoseconds>(real - whole).count()};
}

}  // namespace

#define HOGWILD_WRAP(name, symbol, ...)               \
  auto real_##name __VA_ARGS__ asm("__real_" symbol); \
  auto slow_##name __VA_ARGS__ asm("__wrap_" symbol)

HOGWILD_WRAP(now, "_ZNSt6chrono3_V212steady_clock3nowEv", ()->Instant);
HOGWILD_WRAP(set_timer, "timerfd_settime", (int, int, const itimerspec*, itimerspec*)->int);
HOGWILD_WRAP(sleep, "nanosleep", (const timespec*, timespec*)->int);
HOGWILD_WRAP(await_condition, "pthread_cond_clockwait",
             (pthread_cond_t*, pthread_mutex_t*, clockid_t, const timespec*)->int);
HOGWILD_WRAP(await_future, HOGWILD_FUTURE_WAIT_SYMBOL,
             (void*, unsigned*, unsigned, bool, seconds, nanoseconds)->bool);

Instant slow_now() {
  const std::chrono::duration<long double> real = real_now().time_since_epoch();
  return Instant(std::chrono::floor<nanoseconds>(real * read_clock_speed()));
}

int slow_set_timer(int timer, int flags, const itimerspec* slow, itimerspec* old) {
  const itimerspec real{.it_interval = to_real(slow->it_interval),
                        .it_value = to_real(slow->it_value)};
  return real_set_timer(timer, flags, &real, old);
}

// The caller would take the rest of an interrupted sleep for slow time, so the sleep goes on here.
int slow_sleep(const timespec* duration, timespec* /*rest*/) {
  timespec rest = to_real(*duration);
  while (real_sleep(&rest, &rest) != 0) {
    if (errno != EINTR) return -1;
  }
  return 0;
}

int slow_await_condition(pthread_cond_t* condition, pthread_mutex_t* mutex, clockid_t clock,
                         const timespec* deadline) {
  const timespec real = clock == CLOCK_MONOTONIC ? to_real(*deadline) : *deadline;
  return real_await_condition(condition, mutex, clock, &real);
}

bool slow_await_future(void* future, unsigned* address, unsigned value, bool has_deadline,
                       seconds whole, nanoseconds fraction) {
  const timespec real = to_real({.tv_sec = whole.count(), .tv_nsec = fraction.count()});
  return real_await_future(future, address, value, has_deadline, seconds(real.tv_sec),
                           nanoseconds(real.tv_nsec));
}

}  // namespace hogwild::bench
