#include "daemon/node/waiting.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "daemon/host/exit_code.hpp"
#include "daemon/host/load_display.hpp"
#include "daemon/host/messages.hpp"
#include "daemon/host/version.hpp"

namespace hogwild::daemon {
namespace {

using std::chrono::seconds;

/// What is over sooner is not worth a line.
constexpr seconds kPause{1};
constexpr seconds kWaitLoggedAgain{30};
constexpr std::string_view kNodeWithData = "a node with training data, see --train";

}  // namespace

std::string refusal_text(Refusal reason, std::uint8_t version) {
  switch (reason) {
    case Refusal::kOtherVersion:
      return fmt::format("it speaks version {} of the protocol, this node version {}", version,
                         protocol_version());
    case Refusal::kOtherCluster:
      return "it belongs to another cluster, so set --cluster to the name that hogwild status "
             "shows there";
    case Refusal::kNotSealed:
      return "its cluster has a key and this node has none, see --key-file";
    case Refusal::kSealed:
      return "its cluster has no key and this node has one, see --key-file";
    case Refusal::kUnknownKey:
      return "it does not have the key that this node encrypts with, see --key-file";
    default:
      return fmt::format("it refuses messages from this node: {}", to_string(reason));
  }
}

void Waiting::begin() {
  begun_at_ = NodeBase::Clock::now();
  node_.after(kPause, [this] { look(); });
}

std::string Waiting::why_alone() const {
  if (const auto& refused_by = node_.core->refused_by(); !refused_by.empty()) {
    return refusal_text(refused_by.back().reason, refused_by.back().version);
  }
  if (!seeds_.problem().empty()) return seeds_.problem();
  if (node_.options.join.front().port != kDefaultHttpPort) return "no answer";
  return fmt::format("no answer, but this is the usual port of HTTP, and --join takes {}",
                     kDefaultGossipPort);
}

std::optional<WaitStatus> Waiting::status() const {
  using Reason = http::WaitReason;
  const sgd::Run& run = node_.run();
  const NodeOptions& options = node_.options;
  if (node_.lacks_coordinator()) return WaitStatus{Reason::kPeers, "the members of the run"};
  const auto has_train = [](const auto& peer) { return peer.second.status.has_train; };
  const bool others_have_data = std::ranges::any_of(run.peers(), has_train);
  if (data_.is_fetching() && !others_have_data) {
    return WaitStatus{Reason::kTrainingData, std::string(kNodeWithData)};
  }
  if (run.info() != nullptr) return std::nullopt;
  if (data_.is_loading()) {
    const std::string percent = percent_loaded(data_.progress());
    return WaitStatus{Reason::kLoading,
                      percent.empty() ? "its data" : "its data, of which " + percent + " % are read"};
  }
  if (is_joining()) {
    const std::string error = options.join.front().text() + ": " + why_alone();
    return WaitStatus{
        .reason = Reason::kJoin, .text = "a node that it can join; " + error, .join_error = error};
  }
  if (const std::uint32_t count = run.members_awaited(); count > 0) {
    return WaitStatus{Reason::kMoreNodes,
                      plural(count, "more node") + " of the saved run, see --expect"};
  }
  const std::size_t live = node_.members().counts().live();
  if (live < options.expect) {
    return WaitStatus{Reason::kMoreNodes,
                      fmt::format("{} ({} of {}, see --expect)",
                                  plural(options.expect - live, "more node"), live, options.expect)};
  }
  std::string loading;
  bool has_run = false;
  for (const auto& [id, peer] : run.peers()) {
    const bool surveys = peer.status.text_id != 0 && peer.status.surveyed.count == 0;
    if (!peer.status.is_loaded || surveys) loading = node_.core->name_of(id);
    has_run = has_run || peer.status.run != 0;
  }
  if (has_run) return WaitStatus{Reason::kRunState, "the state of the run"};
  if (!loading.empty()) return WaitStatus{Reason::kPeers, loading + ", which loads its data"};
  if (others_have_data || (data_.loaded() && !options.learn.train.empty()))
    return WaitStatus{Reason::kPeers, "the others to begin"};
  if (data_.initial() != nullptr) {
    return WaitStatus{.reason = Reason::kRun,
                      .text = "a run; predictions come from " + options.learn.init.string(),
                      .served_model = options.learn.init.filename().string()};
  }
  return WaitStatus{Reason::kTrainingData, std::string(kNodeWithData)};
}

void Waiting::look() {
  const Instant now = NodeBase::Clock::now();
  if (is_joining() && seeds_.lead_to_self_only()) {
    is_first_ = true;
    node_.run().need_no_peer(now);
    return node_.after(kPause, [this] { look(); });
  }
  const auto wait = status();
  const std::string waiting_for = wait ? wait->text : "";
  // How much is read changes all the time, and has lines of its own.
  const bool is_news = waiting_for != logged_ && !data_.is_loading();
  const bool may_still_answer = is_joining() && node_.core->refused_by().empty() &&
                                now - begun_at_ < node_.options.join_warning_delay;
  if (!waiting_for.empty() && !may_still_answer &&
      (is_news || now - logged_at_ >= kWaitLoggedAgain)) {
    logged_ = waiting_for;
    logged_at_ = now;
    if (is_joining()) {
      const auto& refused_by = node_.core->refused_by();
      node_.log.warning(
          "join_fails",
          {{"reason", why_alone()},
           {"seed", refused_by.empty() ? node_.options.join.front().text()
                                       : membership::to_string(refused_by.back().at)}});
    } else if (!data_.is_loading()) {
      node_.log.event(LogLevel::kEvaluations, "waiting", {{"for", waiting_for}});
    }
  }
  const auto& limit = node_.options.join_timeout;
  if (is_alone() && limit && now - begun_at_ >= *limit)
    return node_.leave(kRefused, "join timeout");
  const Duration left = limit && is_alone() ? *limit - (now - begun_at_) : Duration(kPause);
  node_.after(std::clamp<Duration>(left, std::chrono::milliseconds(1), kPause), [this] { look(); });
}

}  // namespace hogwild::daemon
