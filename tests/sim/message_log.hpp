#pragma once

#include <cstddef>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "membership/swim.hpp"
#include "sgd/cluster/messages/events.hpp"

namespace hogwild::sim {

/// Returns the name of `event` and its main fields, such as "StopOrdered epochs".
[[nodiscard]] std::string describe_event(const sgd::RunEvent& event);

/// Writes a readable account of a simulation: one line for each event of a node, and for each
/// message of the run that tells its receiver something new. It leaves out SWIM's messages,
/// acknowledgements, and messages that read like the previous one of their kind on the same link.
class MessageLog {
 public:
  /// Starts an empty text whose times count from `now`. Earlier messages still count as known.
  void restart(sgd::Instant now);
  /// Names the node with the next index.
  void add_node(std::string name) { names_.push_back(std::move(name)); }
  /// Adds the unencrypted `datagram` that node `to` has received from node `from`.
  void add_datagram(sgd::Instant now, std::size_t from, std::size_t to,
                    std::span<const std::byte> datagram);
  /// Adds the unencrypted TCP `request` that node `to` has received from node `from`.
  void add_request(sgd::Instant now, std::size_t from, std::size_t to,
                   std::span<const std::byte> request);
  void add_event(sgd::Instant now, std::size_t node, const sgd::RunEvent& event);
  void add_event(sgd::Instant now, std::size_t node, const membership::MemberEvent& event);

  [[nodiscard]] const std::string& text() const { return text_; }

 private:
  void add_line(sgd::Instant now, std::string_view actors, std::string_view line);
  void add_message(sgd::Instant now, std::size_t from, std::size_t to, const std::string& kind,
                   const std::string& content);

  std::vector<std::string> names_;
  sgd::Instant start_{};
  std::string text_;
  /// The content of the last message, by sender, receiver and kind.
  std::map<std::tuple<std::size_t, std::size_t, std::string>, std::string> last_content_;
};

}  // namespace hogwild::sim
