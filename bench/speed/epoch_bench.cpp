// Measures the time of an epoch, without loading, in ns per nonzero for each number of threads.
//
//     ninja -C build bench/epoch_bench
//     build/bench/epoch_bench [DATA [THREADS [EPOCHS [RUNS [INSTRUCTIONS]]]]]
//
// INSTRUCTIONS is avx2 or portable. The thread counts alternate, so that background load affects
// all of them equally. The "limit of reading" is a lower bound for one core: a pass that reads the
// rows and the weights, and writes nothing.

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <map>
#include <string>
#include <vector>

#include "daemon/load/rows/row_loader.hpp"
#include "sgd/job/local/local_trainer.hpp"

namespace hogwild::daemon {
namespace {

/// The measured seconds per nonzero, by the name of the case.
using Timings = std::map<std::string, std::vector<double>>;

/// Returns the seconds for one dot product over all entries, less the 8 that it may read ahead.
double time_read_only_pass(const sgd::TrainingRows& rows, const sgd::Kernels& kernels) {
  const std::vector<float> u(rows.feature_count(), 1.0F);
  const auto feature = rows.matrix().all_features();
  const auto start = std::chrono::steady_clock::now();
  kernels.sparse_dot(feature.data(), rows.matrix().all_values().data(), feature.size() - 8,
                     u.data());
  return std::chrono::duration<double>(std::chrono::steady_clock::now() - start).count();
}

/// Trains the job `spec` once, and adds the time of each epoch to `timings`.
void time_epochs(const sgd::TrainingRows& rows, const sgd::RunSpec& spec,
                 const sgd::Kernels& kernels, unsigned threads, Timings& timings) {
  sgd::LocalTrainer trainer(rows, spec.rule(), spec, kernels, threads,
                            make_pinner(Pinning::kAuto, threads), {},
                            std::chrono::steady_clock::now);
  for (sgd::LocalProgress before, now; !now.is_done; before = now) {
    now = trainer.train_to_next_evaluation();
    const auto name =
        fmt::format("{:2} threads, {}", threads, before.updates == 0 ? "first epoch" : "later");
    timings[name].push_back((now.train_s - before.train_s) /
                            static_cast<double>(now.nonzeros - before.nonzeros));
  }
}

/// Loads `source`, prints the times of all cases, and returns the exit code.
int measure(const char* source, unsigned max_threads, unsigned epochs, unsigned runs,
            const sgd::Kernels& kernels) {
  sgd::RunSpec spec;
  spec.settings.epochs = epochs;
  spec.settings.seed = 1;

  LearnOptions learn;
  learn.train = source;
  learn.threads = max_threads;
  learn.job = {.loss = spec.settings.loss, .bias = spec.settings.bias};
  RowLoader loader(learn, {}, {});
  const auto loaded = loader.open();
  if (!loaded) {
    fmt::print(stderr, "epoch_bench: {}\n", loaded.error().message.text);
    return loaded.error().exit_code;
  }

  spec.constants = loaded->value().constants;
  const sgd::TrainingRows rows = *loader.take_data().train;
  fmt::print("{}: {} rows, {} nonzeros, {} features; {}\n", source, rows.row_count(),
             rows.nonzero_count(), rows.feature_count(), to_string(kernels.instruction_set));

  Timings timings;
  for (unsigned run = 0; run < runs; ++run) {
    if (!rows.matrix().is_dense()) {
      timings["limit of reading"].push_back(time_read_only_pass(rows, kernels) /
                                            static_cast<double>(rows.nonzero_count()));
    }
    for (unsigned threads = 1; threads <= max_threads; ++threads) {
      time_epochs(rows, spec, kernels, threads, timings);
    }
  }

  for (auto& [name, times] : timings) {
    std::ranges::sort(times);
    fmt::print("{:>24}: median {:.3f} ns, least {:.3f}\n", name, 1e9 * times[times.size() / 2],
               1e9 * times.front());
  }
  return 0;
}

}  // namespace
}  // namespace hogwild::daemon

int main(int argc, char** argv) {
  namespace sgd = hogwild::sgd;
  const auto number = [&](int index, int default_value) {
    return static_cast<unsigned>(argc > index ? std::max(1, std::atoi(argv[index]))
                                              : default_value);
  };

  const auto instruction_set =
      argc > 5 ? sgd::parse_instruction_set(argv[5]) : sgd::best_instruction_set();
  if (!instruction_set || !sgd::is_available(*instruction_set)) {
    fmt::print(stderr, "epoch_bench: instruction set '{}' is not available; try portable\n",
               argv[5]);
    return 2;
  }

  return hogwild::daemon::measure(argc > 1 ? argv[1] : "synth:rcv1", number(2, 2), number(3, 3),
                                  number(4, 5), sgd::get_kernels(*instruction_set));
}
