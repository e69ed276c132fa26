#include "tests/sim/message_log.hpp"

#include <array>
#include <boost/core/demangle.hpp>
#include <cstring>
#include <iomanip>
#include <optional>
#include <sstream>
#include <typeinfo>
#include <variant>

#include "daemon/core/node_core.hpp"

namespace hogwild::sim {
namespace {

/// Returns the payload of an unencrypted `message` of the run, or nothing for one of SWIM.
std::span<const std::byte> find_run_payload(std::span<const std::byte> message, bool is_datagram) {
  constexpr std::size_t kRecipientOffset = 16;
  constexpr std::size_t kUnicastTrailerBytes =
      sizeof(std::uint32_t) + sizeof(daemon::DeliveryReceipt);
  std::uint64_t recipient = 0;
  std::memcpy(&recipient, message.subspan(kRecipientOffset).data(), sizeof recipient);
  const std::uint32_t cluster = daemon::hash_cluster_name(daemon::NodeCoreOptions().cluster);
  const daemon::Envelope envelope = daemon::decode_envelope(message, cluster, recipient).value();
  if (envelope.channel != daemon::Channel::kReplication) return {};
  const auto payload = message.subspan(daemon::Envelope::kBytes);
  return payload.first(payload.size() - (is_datagram && recipient != 0 ? kUnicastTrailerBytes : 0));
}

std::string describe_heartbeat(const sgd::Heartbeat& heartbeat) {
  constexpr std::array kPhases = {"no run", "joining", "training", "stopped", "confirmed", "done"};
  std::string text = kPhases.at(static_cast<std::size_t>(heartbeat.phase));
  if (heartbeat.job.is_defined) text += ", defines a job";
  if (heartbeat.run == 0 && heartbeat.job_key != 0) text += ", accepts the job";
  if (heartbeat.ending) text += ", stop order";
  if (heartbeat.final_record_id() != 0) text += ", final record";
  if (heartbeat.is_leaving) text += ", leaving";
  return text;
}

std::string describe_commit(const sgd::RoundCommit& commit) {
  return "round " + std::to_string(commit.round) + ", term " + std::to_string(commit.term) + ", " +
         std::to_string(commit.roster.size()) + " in the roster";
}

std::string describe_fields(const auto&) { return ""; }
std::string describe_fields(const sgd::command::Evaluate& command) {
  return command.request.is_final ? " final" : "";
}
std::string describe_fields(const sgd::command::LeaveRefused& command) {
  return " " + command.reason;
}
std::string describe_fields(const sgd::notice::RunEntered& notice) {
  constexpr std::array kSources = {" as its creator", " from a checkpoint", " from a donor"};
  return kSources.at(static_cast<std::size_t>(notice.source));
}
std::string describe_fields(const sgd::notice::Warning& warning) {
  return " " + std::string(warning.name);
}
std::string describe_fields(const sgd::notice::StopOrdered& notice) { return " " + notice.reason; }
std::string describe_fields(const sgd::notice::RoundCommitted& notice) {
  return " " + std::to_string(notice.summary.round) + " with " +
         std::to_string(notice.summary.updates) + " updates";
}
std::string describe_fields(const sgd::notice::CoordinatorChanged& notice) {
  return " in term " + std::to_string(notice.term);
}

}  // namespace

std::string describe_event(const sgd::RunEvent& event) {
  return std::visit(
      [](const auto& content) {
        const std::string type = boost::core::demangle(typeid(content).name());
        return type.substr(type.rfind(':') + 1) + describe_fields(content);
      },
      event);
}

void MessageLog::restart(sgd::Instant now) {
  start_ = now;
  text_.clear();
}

void MessageLog::add_datagram(sgd::Instant now, std::size_t from, std::size_t to,
                              std::span<const std::byte> datagram) {
  const auto payload = find_run_payload(datagram, /*is_datagram=*/true);
  if (payload.empty()) return;
  switch (static_cast<sgd::MessageType>(payload.front())) {
    case sgd::MessageType::kHeartbeat:
      return add_message(now, from, to, "heartbeat",
                         describe_heartbeat(sgd::decode<sgd::Heartbeat>(payload).value()));
    case sgd::MessageType::kDelta:
      return add_message(now, from, to, "deltas", "");
    case sgd::MessageType::kNack:
      last_content_.erase({to, from, "deltas"});  // Show the retransmission.
      return add_message(now, from, to, "nack", "");
    case sgd::MessageType::kAck:
      return;
    case sgd::MessageType::kRound:
      const auto message = sgd::decode<sgd::RoundMessage>(payload).value();
      if (message.fragment_count == 0) {
        return add_message(now, from, to, "report",
                           "round " + std::to_string(message.report.contributed_round));
      }
      for (const auto& link :
           {std::pair(from, to), std::pair(to, from)}) {  // Show the next round's.
        last_content_.erase({link.first, link.second, "deltas"});
      }
      return add_message(now, from, to, "commit", describe_commit(message.commit));
  }
}

void MessageLog::add_request(sgd::Instant now, std::size_t from, std::size_t to,
                             std::span<const std::byte> request) {
  constexpr std::array kObjects = {"the snapshot", "the report",  "the brief report",
                                   "the job",      "a reduction", "the training rows",
                                   "the test rows"};
  const auto payload = find_run_payload(request, /*is_datagram=*/false);
  if (payload.empty()) return;
  const sgd::TransferKind kind = sgd::decode<sgd::TransferRequest>(payload).value().kind;
  add_line(now, names_[from] + " => " + names_[to],
           std::string("TCP request for ") + kObjects.at(static_cast<std::size_t>(kind)));
}

void MessageLog::add_event(sgd::Instant now, std::size_t node, const sgd::RunEvent& event) {
  add_line(now, names_[node], describe_event(event));
}

void MessageLog::add_event(sgd::Instant now, std::size_t node,
                           const membership::MemberEvent& event) {
  add_line(now, names_[node],
           "SWIM: " + event.member.profile.name + " " + std::string(to_string(event.type)));
}

void MessageLog::add_line(sgd::Instant now, std::string_view actors, std::string_view line) {
  std::ostringstream text;
  text << std::setw(6) << (now - start_) / std::chrono::milliseconds(1) << " ms  " << std::left
       << std::setw(8) << actors << line << '\n';
  text_ += text.str();
}

void MessageLog::add_message(sgd::Instant now, std::size_t from, std::size_t to,
                             const std::string& kind, const std::string& content) {
  const auto [last, is_first] = last_content_.try_emplace({from, to, kind}, content);
  if (!is_first && std::exchange(last->second, content) == content) return;
  add_line(now, names_[from] + " -> " + names_[to], content.empty() ? kind : kind + ": " + content);
}

}  // namespace hogwild::sim
