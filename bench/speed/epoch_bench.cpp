// Measures the time of an epoch, without loading, in ns per nonzero for each number of threads.
//
//     ninja -C build bench/epoch_bench
//     build/bench/epoch_bench [DATA [THREADS [EPOCHS [RUNS [PATH]]]]]
//
// PATH is the instruction set. The thread counts alternate, so that background load affects all of
// them equally. The "limit of reading" is a lower bound for one core: a pass that reads the rows
// and the weights, and writes nothing.

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <map>
#include <string>
#include <vector>

#include "daemon/load/training_data.hpp"
#include "sgd/train/local_trainer.hpp"

namespace hogwild::daemon {
namespace {

double time_read_only_pass(const sgd::TrainingRows& rows, const sgd::Kernels& kernels) {
  const std::vector<float> u(rows.feature_count(), 1.0F);
  const auto feature = rows.matrix().all_features();
  const auto start = std::chrono::steady_clock::now();
  kernels.sparse_dot(feature.data(), rows.matrix().all_values().data(), feature.size() - 8,
                     u.data());
  return std::chrono::duration<double>(std::chrono::steady_clock::now() - start).count();
}

int measure(const char* source, unsigned max_threads, unsigned epochs, unsigned runs,
            const sgd::Kernels& kernels) {
  sgd::RunSpec info;
  LearnOptions learn;
  learn.train = source;
  learn.threads = max_threads;
  learn.settings = info.settings;
  RowLoader loader(learn, {}, {});
  const auto spec = loader.open();
  if (!spec) return fmt::print(stderr, "epoch_bench: {}\n", spec.error().message.text), 3;
  info.constants = spec->value().constants;
  info.settings.epochs = epochs;
  info.settings.seed = 1;
  const sgd::TrainingRows rows = *loader.take_data().train;
  fmt::print("{}: {} rows, {} nonzeros, {} features; {}\n", source, rows.row_count(),
             rows.nonzero_count(), rows.feature_count(), to_string(kernels.instruction_set));
  std::map<std::string, std::vector<double>> seconds_per_nonzero;
  for (unsigned run = 0; run < runs; ++run) {
    seconds_per_nonzero["limit of reading"].push_back(time_read_only_pass(rows, kernels) /
                                                      static_cast<double>(rows.nonzero_count()));
    for (unsigned threads = 1; threads <= max_threads; ++threads) {
      sgd::LocalTrainer trainer(rows, info.rule(), info, kernels, threads,
                                make_pinner(Pinning::kAuto, threads), {},
                                std::chrono::steady_clock::now);
      for (LocalProgress before, now; !now.is_done; before = now) {
        now = trainer.train_to_next_evaluation();
        const auto name =
            fmt::format("{:2} threads, {}", threads, before.updates == 0 ? "first epoch" : "later");
        seconds_per_nonzero[name].push_back((now.train_s - before.train_s) /
                                            static_cast<double>(now.nonzeros - before.nonzeros));
      }
    }
  }
  for (auto& [name, times] : seconds_per_nonzero) {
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
