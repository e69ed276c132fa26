#include "sgd/replica/admission.hpp"

#include <algorithm>
#include <array>
#include <numeric>
#include <utility>

namespace hogwild::sgd {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

/// All parts of a member's first status arrive within this time.
constexpr milliseconds kWholeStatus{200};
/// How long a new run waits for the status of a live member.
constexpr seconds kMaxSilenceWait{10};
/// How long requests for a private part may fail until the run begins without it.
constexpr seconds kLongestPartFailure{60};

/// Of two runs in one cluster, a finished one wins, then clearly more work, then the lower id.
struct RunClaim {
  RunId run;
  Phase phase;
  std::uint64_t examples;

  [[nodiscard]] bool beats(const Status& other) const {
    const bool is_over = phase >= Phase::kConfirmed;
    if (is_over != (other.phase >= Phase::kConfirmed)) return is_over;
    if (is_clearly_more(examples, other.examples)) return true;
    return !is_clearly_more(other.examples, examples) && run < other.run;
  }
};

}  // namespace

Admission::Admission(LocalMember& own)
    : own_(own),
      user_settings_({own.start_time, own.id}, own.options.settings, own.options.given) {}

std::string Admission::hear(PeerId from, const SettingTexts& given) {
  return user_settings_.hear({own_.peers.find(from)->start_time, from}, given);
}

void Admission::entered() {
  want_no_run();
  parts_.clear();
  unfit_.clear();
  wanted_part_ = 0;
  wanted_share_ = {};
  checkpoint_.reset();
}

bool Admission::consider(const Peer& peer, const JoinedRun* own, Instant now) {
  const Status& offer = peer.status;
  if (offer.phase < Phase::kTraining || offer.run == wanted_run_) return false;
  if (!own_.data || now < peer.ask_again || keeps_checkpoint_beside(peer)) return false;
  if (own != nullptr && RunClaim{own->info.id, own->phase, own->examples()}.beats(offer)) {
    return false;
  }
  // Otherwise the statuses of two runs would take turns, and neither would ever be asked for its
  // state.
  for (const auto& [id, other] : own_.peers) {
    const RunClaim claim{other.status.run, other.status.phase, other.status.examples};
    if (claim.run == wanted_run_ && claim.phase >= Phase::kTraining && claim.beats(offer)) {
      return false;
    }
  }
  wanted_run_ = offer.run;
  return true;
}

// ── Settings ──

// Rows are laid out for one shape, columns are centred for one kind of penalty and intercept.
std::optional<UserSettings::Agreed> Admission::agreed_settings() const {
  const auto standing = [this](PeerId id) {
    const Peer* peer = own_.peers.find(id);
    if (peer == nullptr) return UserSettings::Standing::kDead;
    return peer->status.has_train || !peer->status.is_loaded ? UserSettings::Standing::kCreates
                                                             : UserSettings::Standing::kFollows;
  };
  return user_settings_.agree(standing, [this](const RunSettings& settings) {
    const RunSettings& own = own_.options.settings;
    const bool is_text = own_.data->text_id != 0;
    const bool has_columns =
        !(own_.data->changed || is_text) || (settings.bias == own.bias && settings.l1 == own.l1);
    if (is_text && !settings.option_that_needs_all_rows().empty()) return false;
    return has_columns && is_numeric(settings.loss) == is_numeric(own.loss) &&
           settings.shape == own.shape && settings.init == own.init &&
           settings.recipe == own.recipe && settings.is_sharded == own.is_sharded;
  });
}

namespace {

/// How the data here differ from those of `others`. REQUIRES: the ids of their split texts differ.
std::string difference_of_texts(std::uint64_t own, std::uint64_t theirs,
                                const std::string& others) {
  if (own != 0 && theirs != 0)
    return "the files of --train differ from those of " + others + " in number or size";
  return (own == 0 ? others + " splits text, and this node"
                   : "this node splits text, and " + others) +
         " does not; expected the same --split, --train, --test, --init, --class-weight and "
         "--probabilities on all nodes";
}

std::string contradiction_of_rows(const LocalMember& own, const RunInfo& info) {
  const LocalData& data = *own.data;
  const RunConstants& constants = info.constants;
  if (data.has_train && info.settings.is_sharded) {
    return "the run has private parts; expected --shard here, too";
  }
  if (data.has_train && data.text_id != constants.text_id) {
    return difference_of_texts(data.text_id, constants.text_id, "the run");
  }
  if (!data.constants) return {};
  if (data.constants->labels.is_numeric() != constants.labels.is_numeric()) {
    return "the run has --loss " + std::string(to_string(info.settings.loss)) +
           "; expected the same --loss here";
  }
  if (data.constants->train_fingerprint != constants.train_fingerprint) {
    return "the training data has fingerprint " + hex(data.constants->train_fingerprint) +
           " here and " + hex(constants.train_fingerprint) +
           " in the run; expected the same rows, and the same share of them in --test N%";
  }
  if (info.settings.init != own.options.settings.init &&
      data.constants->metric.size() != constants.metric.size()) {
    return "the run starts from a model; expected --init with the same one here";
  }
  if (data.constants->metric.size() != constants.metric.size() ||
      data.constants->labels != constants.labels) {
    const DeclaredShape& shape = info.settings.shape;
    return "the run has " +
           (shape.features == 0 ? "no --features"
                                : "--features " + std::to_string(shape.features)) +
           " and " + (shape.labels.empty() ? "no --labels" : "--labels " + shape.labels_text()) +
           "; expected the same here";
  }
  if (data.constants->rows != constants.rows ||
      data.constants->file_index != constants.file_index) {
    return "the rows and features of the run differ from those of the data here";
  }
  const bool has_columns = data.changed && data.changed->column_factor == constants.column_factor &&
                           data.changed->column_mean == constants.column_mean;
  if (!constants.has_changed_columns() || has_columns) return {};
  return "the run's columns are scaled for its --bias=" +
         std::string(info.settings.bias ? "true" : "false") + "; expected the same --bias here";
}

}  // namespace

// The options of this node must match the run.
std::string contradiction(const LocalMember& own, const RunInfo& info) {
  for (const auto& [name, value] : info.settings.items()) {
    const auto given = own.options.given.find(name);
    if (given == own.options.given.end() || given->second == value) continue;
    // Data is the same when its content is, whatever it is called.
    if (name == "train" || name == "test") continue;
    return difference_text(name, given->second, value) + " in the run";
  }
  if (!own.data) return {};
  if (!own.data->part || own.data->text_id != 0) {
    if (std::string why = contradiction_of_rows(own, info); !why.empty()) return why;
  }
  return contradiction_of_test(own.data->has_test ? own.data->test_fingerprint : 0, info);
}

std::string contradiction_of_test(std::uint64_t fingerprint, const RunInfo& info) {
  const std::uint64_t of_run = info.constants.test_fingerprint;
  if (fingerprint == 0 || of_run == 0 || fingerprint == of_run) return {};
  return "the test data has fingerprint " + hex(fingerprint) + " here and " + hex(of_run) +
         " in the run";
}

// ── Creating ──

bool Admission::is_awaited(const Peer& peer, Instant now) const {
  if (!peer.has_status) {
    return now - peer.since < own_.timeouts().extended(kMaxSilenceWait) &&
           now - loaded_at_ < kLongestTask;
  }
  if (peer.status.phase >= Phase::kTraining) {
    return now - peer.failing_since.value_or(now) < kLongestTask;
  }
  // See members_awaited(), which has no limit of time.
  if (own_.options.settings.is_sharded && peer.status.has_checkpoint) return true;
  return (peer.status.run != 0 || peer.status.has_checkpoint) &&
         now - std::max(peer.claimed_at.value_or(peer.since), loaded_at_) < kLongestTask;
}

Rank Admission::rank_of(PeerId id) const {
  return {.start_time = id == own_.id ? own_.start_time : own_.peers.find(id)->start_time,
          .id = id};
}

bool Admission::has_other_text(const Peer& peer) const {
  return peer.status.run == 0 && peer.status.has_train && peer.status.text_id != own_.data->text_id;
}

bool Admission::may_found(PeerId id, const Peer& peer, Instant now) const {
  if (!peer.status.has_train || peer.status.is_part != own_.options.settings.is_sharded) {
    return false;
  }
  const bool gives_its_part =
      !peer.failing_since || now - *peer.failing_since < kLongestPartFailure;
  return !peer.status.is_part || (gives_its_part && !unfit_.contains(id));
}

// The members that would begin a run with this one, in the order of the ranking. Empty if fewer
// members than expected have loaded their data, or if a member may have a run.
std::vector<PeerId> Admission::find_founders(std::uint32_t expected, Instant now) const {
  std::uint32_t ready = 1;
  std::vector<PeerId> founders = {own_.id};
  for (const auto& [id, peer] : own_.peers) {
    if (is_awaited(peer, now)) return {};
    if (!peer.has_status || peer.status.run != 0 || !peer.status.is_loaded) continue;
    if (has_other_text(peer)) continue;  // it leaves
    ++ready;
    if (may_found(id, peer, now)) founders.push_back(id);
  }
  if (ready < expected) return {};
  std::ranges::sort(founders, {}, [this](PeerId id) { return rank_of(id); });
  return founders;
}

std::expected<std::optional<RunInfo>, std::string> Admission::create(Instant now) {
  is_due_ = false;
  if (!own_.data->has_train || !own_.options.trains) return std::nullopt;
  for (const auto& [id, peer] : own_.peers) {
    if (!has_other_text(peer) || rank_of(own_.id) < rank_of(id)) continue;
    return std::unexpected(
        difference_of_texts(own_.data->text_id, peer.status.text_id, "a node that started before"));
  }
  auto agreed = agreed_settings();
  if (!agreed) return std::nullopt;
  std::vector<PeerId> founders = find_founders(agreed->settings.expect, now);
  if (founders.empty()) return std::nullopt;
  std::vector<PeerId> with_parts = founders;
  if (own_.data->text_id != 0) {  // later members change no share of the survey
    with_parts.resize(std::clamp<std::size_t>(agreed->settings.expect, 1, founders.size()));
    if (!follow_survey(with_parts)) return std::nullopt;
  }
  is_due_ = true;
  Ranking ranking(rank_of(own_.id));
  for (const PeerId id : founders) {
    if (id != own_.id) ranking.add(rank_of(id), own_.peers.find(id)->worked_at);
  }
  if (!task_timer_.take_turn(ranking, /*is_able=*/true, own_.timeouts().leader_timeout(), now)) {
    wanted_part_ = 0;
    return std::nullopt;
  }
  if (!collect_parts(with_parts)) return std::nullopt;
  auto info = describe(std::move(*agreed));
  if (!info) return std::unexpected(info.error());
  info->id = RunId(own_.draw_id());
  std::ranges::sort(founders);
  info->founders = std::move(founders);
  return std::move(*info);
}

// Each surveyor reads one share of the text. Returns true if all have, and this member is one of
// them.
bool Admission::follow_survey(const std::vector<PeerId>& surveyors) {
  const auto count = static_cast<std::uint32_t>(surveyors.size());
  wanted_share_ = {};
  bool is_complete = true;
  for (std::uint32_t index = 0; index < count; ++index) {
    const PeerId id = surveyors[index];
    const SurveyShare share{index, count};
    if (id == own_.id) wanted_share_ = share;
    if (parts_.contains(id) && parts_.at(id).share != share) parts_.erase(id);
    is_complete &=
        share == (id == own_.id ? own_.data->surveyed() : own_.peers.find(id)->status.surveyed);
  }
  if (!is_complete) wanted_part_ = 0;
  return is_complete && wanted_share_.count > 0;
}

std::expected<RunInfo, std::string> Admission::describe(UserSettings::Agreed agreed) const {
  const LocalData& data = *own_.data;
  RunInfo info;
  info.settings = std::move(agreed.settings);
  info.recipe = data.recipe;
  info.names = data.names;
  info.settings.recipe = text_id(info.recipe);
  info.settings.test_source = data.test_source;
  std::uint64_t nonzeros = data.nonzeros;
  if (data.part) {
    std::vector<PartSummary> parts = {*data.part};
    for (const auto& [id, part] : parts_) parts.push_back(part);
    nonzeros = 0;
    for (const PartSummary& part : parts) {
      nonzeros = std::accumulate(part.frequency.begin(), part.frequency.end(), nonzeros);
    }
    auto constants = constants_of(parts, info.settings.shape);
    if (!constants) return std::unexpected(constants.error());
    info.constants = std::move(*constants);
    info.constants.text_id = data.text_id;
  } else {
    info.settings.train_source = data.train_source;
    info.constants = data.changed ? *data.changed : *data.constants;
  }
  info.settings.choose_missing(agreed.given, info.with_old_rows(nonzeros),
                               info.constants.labels.column_count());
  if (std::string complaint = model_complaint(info); !complaint.empty()) {
    return std::unexpected(std::move(complaint));
  }
  return info;
}

// A run of private parts has constants of all of them; they are asked for one after the other.
bool Admission::collect_parts(const std::vector<PeerId>& members) {
  if (!own_.data->part) return true;
  std::erase_if(parts_, [&](const auto& entry) {
    return std::ranges::find(members, entry.first) == members.end();
  });
  std::vector<PeerId> missing;
  for (const PeerId member : members) {
    if (member != own_.id && !parts_.contains(member)) missing.push_back(member);
  }
  if (!is_at_work() || std::ranges::find(missing, wanted_part_) == missing.end()) {
    wanted_part_ = own_.peers.choose(missing, own_.random);
    own_.has_news |= is_at_work();
  }
  return missing.empty();
}

bool Admission::store_part(PeerId of, PartSummary part) {
  if (own_.data->text_id != 0) {                         // follow_survey() checks the share
    if (own_.data->has_test) part.test_fingerprint = 0;  // other test data are refused at joining
    parts_.insert_or_assign(of, std::move(part));
    return true;
  }
  const auto both = constants_of(std::array{*own_.data->part, part}, own_.options.settings.shape);
  if (!both || part.share.count != 0) {
    unfit_.insert(of);  // its owner gets the reason when it joins
    return false;
  }
  parts_.insert_or_assign(of, std::move(part));
  return true;
}

// ── Going on from a checkpoint ──

// --expect is the only setting of a resumed run that may change, because a host may be gone.
std::uint32_t Admission::expected_members() const {
  const auto agreed = own_.data ? agreed_settings() : std::nullopt;
  const SettingTexts& given = agreed ? agreed->given : own_.options.given;
  if (!given.contains("expect")) return checkpoint_->info.settings.expect;
  return (agreed ? agreed->settings : own_.options.settings).expect;
}

bool Admission::keeps_checkpoint_beside(const Peer& peer) const {
  if (!checkpoint_ || peer.status.run != checkpoint_->info.id) return false;
  return std::ranges::any_of(checkpoint_->state.image.coverage, [&](const OriginCoverage& own) {
    return own.contiguous > peer.contiguous(own.origin);
  });
}

std::uint32_t Admission::members_awaited() const {
  if (!checkpoint_ || !checkpoint_->info.settings.is_sharded) return 0;
  if (checkpoint_->state.stop) return 0;
  std::uint32_t present = 1;
  for (const auto& [id, peer] : own_.peers) {
    if (peer.status.phase >= Phase::kTraining) return 0;
    if (peer.status.is_loaded) ++present;
  }
  const std::uint32_t expected = expected_members();
  return expected - std::min(expected, present);
}

bool Admission::may_resume(Instant now) const {
  return members_awaited() == 0 && std::ranges::all_of(own_.peers, [&](const auto& entry) {
           const Peer& peer = entry.second;
           if (!peer.has_status) return !is_awaited(peer, now);
           if (peer.status.phase < Phase::kTraining) return true;
           return keeps_checkpoint_beside(peer) && now - *peer.claimed_at >= kWholeStatus;
         });
}

Snapshot Admission::take_checkpoint() {
  checkpoint_->info.settings.expect = expected_members();
  return std::move(*checkpoint_);
}

}  // namespace hogwild::sgd
