// Programs whose speed-ups are known. check.py compiles this file, and has the formulas.
// Usage: known_shapes SHAPE THREADS

#include <atomic>
#include <cstdint>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

namespace {

constexpr std::int64_t kSteps = 300'000'000;  // of every shape; about a third of a second
constexpr int kTasks = 192;
constexpr std::int64_t kTaskSteps = kSteps / kTasks;

/// Advances a random number generator, which needs no memory.
[[gnu::noinline]] void compute(std::int64_t steps) {
  std::uint64_t state = 1;
  for (std::int64_t step = 0; step < steps; ++step) {
    state = state * 6364136223846793005U + 1;
    asm volatile("" : "+r"(state));  // keeps the compiler from removing the loop
  }
}

void parallel_for(int tasks, int threads, auto run_task) {
  std::atomic<int> next_task{0};
  const auto run_tasks = [&] {
    for (int task = next_task++; task < tasks; task = next_task++) run_task(task);
  };

  std::vector<std::jthread> others;
  for (int thread = 1; thread < threads; ++thread) others.emplace_back(run_tasks);
  run_tasks();
}

/// Runs a fifth of each task under a lock.
void run_locked(int threads) {
  std::mutex mutex;
  parallel_for(kTasks, threads, [&](int) {
    compute(kTaskSteps * 4 / 5);
    const std::lock_guard lock(mutex);
    compute(kTaskSteps / 5);
  });
}

/// Runs the last fifth of each task after the previous task has ended.
void run_ordered(int threads) {
  std::vector<std::atomic<int>> has_ended(kTasks);
  parallel_for(kTasks, threads, [&](int task) {
    compute(kTaskSteps * 4 / 5);
    if (task > 0) has_ended[task - 1].wait(0);
    compute(kTaskSteps / 5);
    has_ended[task] = 1;
    has_ended[task].notify_all();
  });
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 3) return 2;
  const std::string shape = argv[1];
  const int threads = std::stoi(argv[2]);

  if (shape == "parallel") {
    parallel_for(kTasks, threads, [](int) { compute(kTaskSteps); });
  } else if (shape == "serial-tenth") {
    compute(kSteps / 10);
    parallel_for(kTasks, threads, [](int) { compute(kTaskSteps * 9 / 10); });
  } else if (shape == "six-tasks") {
    parallel_for(6, threads, [](int) { compute(kSteps / 6); });
  } else if (shape == "locked-fifth") {
    run_locked(threads);
  } else if (shape == "ordered-fifth") {
    run_ordered(threads);
  } else {
    return 2;
  }
}
