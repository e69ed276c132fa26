// Fuzzes a whole simulated node by mutating the messages that it receives from a peer. Without a
// key, any host that reaches the ports can act as that peer. The node may accept false information,
// but it must not crash.
#include <cstring>
#include <vector>

#include "tests/fuzz/input.hpp"
#include "tests/sim/sim_cluster.hpp"

namespace hogwild {
namespace {

using daemon::Bytes;

sim::SimOptions make_options(std::uint8_t mode) {
  sim::SimOptions options;
  options.seed = 5;
  options.rows = 2000;
  options.features = 60;
  options.updates_per_second = 10'000;
  options.expect = 2;
  options.is_sync = (mode & 1U) != 0;
  options.is_sharded = (mode & 3U) == 2;
  options.data_bytes = (mode & 4U) != 0 ? 100'000 : 0;
  return options;
}

/// Applies one mutation, chosen by `input`, to `message`. It may replay an `earlier` message.
void mutate_message(fuzz::Input& input, const std::vector<Bytes>& earlier, Bytes& message) {
  const auto kind = input.number<std::uint8_t>();
  const std::size_t at = message.empty() ? 0 : input.number<std::uint16_t>() % message.size();
  const auto place = message.begin() + static_cast<std::ptrdiff_t>(at);
  switch (kind % 6) {
    case 0:
      if (at < message.size()) message[at] = input.number<std::byte>();
      break;
    case 1: {
      const auto value = input.number<std::uint64_t>();
      if (at + sizeof value <= message.size()) {
        std::memcpy(message.data() + at, &value, sizeof value);
      }
      break;
    }
    case 2:
      message.resize(at);
      break;
    case 3: {
      const auto more = input.bytes(input.number<std::uint8_t>());
      message.insert(place, more.begin(), more.end());
      break;
    }
    case 4:
      if (!earlier.empty()) message = earlier[at % earlier.size()];
      break;
    default:
      message.erase(place, std::min(place + input.number<std::uint8_t>() % 16, message.end()));
  }
}

void run_two_nodes(fuzz::Input input) {
  constexpr std::size_t kMaxRecordedMessages = 64;
  const auto mode = input.number<std::uint8_t>();
  sim::SimCluster cluster(make_options(mode));
  std::vector<Bytes> earlier;
  std::uint8_t untouched = input.number<std::uint8_t>();
  cluster.intercept = [&](std::size_t to, Bytes& message) {
    if (to != 0 || input.is_empty()) return;
    if (earlier.size() < kMaxRecordedMessages) earlier.push_back(message);
    if (untouched-- > 0) return;
    mutate_message(input, earlier, message);
    untouched = input.number<std::uint8_t>() % 32;
  };
  cluster.start({});
  cluster.start({0});
  cluster.run_for(std::chrono::milliseconds((mode & 8U) != 0 ? 1500 : 300));
}

}  // namespace
}  // namespace hogwild

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  hogwild::run_two_nodes(hogwild::fuzz::Input(std::as_bytes(std::span(data, size))));
  return 0;
}
