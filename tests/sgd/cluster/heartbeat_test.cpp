#include "sgd/cluster/messages/heartbeat.hpp"

#include <array>
#include <boost/test/unit_test.hpp>
#include <string>

#include "sgd/cluster/start/compatibility.hpp"
#include "tests/sgd/cluster/replica/decoding.hpp"
#include "tests/sgd/cluster/toy_run.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(heartbeat)

namespace {

Heartbeat full_heartbeat() {
  Heartbeat heartbeat = make_heartbeat(1, 2);
  heartbeat.number = 3;
  set_phase(heartbeat, Phase::kStopped);
  heartbeat.has_test = false;
  heartbeat.ending->stop = StopOrder{1'000, 77, StopReason::kEpochs};
  heartbeat.running->updates = 5;
  heartbeat.running->last_seq = 6;
  heartbeat.running->rate = 7;
  heartbeat.running->first_epoch = 3;
  heartbeat.running->sweep = 4;
  heartbeat.running->applied_hash = 10;
  heartbeat.running->digest = 11;
  heartbeat.ending->final_record_id = 12;
  heartbeat.ending->confirmed_members = 1000;
  heartbeat.running->history_size = 3;
  heartbeat.running->recent_rows = {{1.5, 100, 0.3, 0.9, 0.25, 0.94}};
  heartbeat.running->version_vector = {{21, 100, {{102, 110}, {120, 120}}}, {22, 0, {}}};
  return heartbeat;
}

}  // namespace

BOOST_AUTO_TEST_CASE(a_heartbeat_round_trips) {
  const Heartbeat sent = full_heartbeat();
  const auto fragments = encode_heartbeat(sent);
  BOOST_TEST_REQUIRE(fragments.size() == 1U);
  const auto got = checked_decode<Heartbeat>(fragments[0]);
  BOOST_TEST(got.run == sent.run);
  BOOST_CHECK(got.phase == sent.phase);
  BOOST_TEST(got.has_train());
  BOOST_TEST(!got.has_test);
  BOOST_CHECK(got.ending->stop == sent.ending->stop);
  BOOST_TEST(got.running->digest == sent.running->digest);
  BOOST_TEST(got.ending->final_record_id == sent.ending->final_record_id);
  BOOST_TEST(got.ending->confirmed_members == sent.ending->confirmed_members);
  BOOST_TEST_REQUIRE(got.running->recent_rows.size() == 1U);
  BOOST_TEST(got.running->recent_rows[0].test_accuracy == 0.94);
  BOOST_CHECK(got.running->version_vector == sent.running->version_vector);
  BOOST_TEST(got.running->first_epoch == sent.running->first_epoch);
  BOOST_TEST(got.running->sweep == sent.running->sweep);
  BOOST_TEST(checked_decode<Nack>(encode(Nack{1, 2, {{3, 4}, {9, 9}}})).origin == 2);
}

BOOST_AUTO_TEST_CASE(a_rate_limit_round_trips_and_must_be_positive) {
  Heartbeat sent = full_heartbeat();
  sent.running->rate_limit = 0.5;
  BOOST_CHECK(decode<Heartbeat>(encode(sent)).value().running->rate_limit == 0.5);
  for (const double invalid : {0.0, -1.0, kUnknown}) {
    sent.running->rate_limit = invalid;
    BOOST_TEST(!decode<Heartbeat>(encode(sent)));
  }
}

BOOST_AUTO_TEST_CASE(the_job_and_the_shard_of_a_member_round_trip) {
  Heartbeat sent = make_heartbeat(0);
  const auto without = decode<Heartbeat>(encode(sent)).value();
  BOOST_TEST(!without.shard);
  sent.job_key = 0xfedc'ba98'7654'3210U;
  sent.shard = ShardKey{0x8000'0000'0000'0001U, 600};
  const auto got = checked_decode<Heartbeat>(encode(sent));
  BOOST_TEST(got.job_key == sent.job_key);
  BOOST_CHECK(got.shard == sent.shard);
  sent.shard->rows = 0;
  BOOST_TEST(!decode<Heartbeat>(encode(sent)));
}

BOOST_AUTO_TEST_CASE(each_flag_round_trips_on_its_own) {
  const auto list_flags = [](Heartbeat& heartbeat) -> std::vector<bool*> {
    if (auto& waiting = heartbeat.waiting) {
      return {&heartbeat.has_test,      &heartbeat.has_coordinator_task,
              &heartbeat.is_leaving,    &heartbeat.knows_receiver_leaves,
              &waiting->has_checkpoint, &waiting->has_seeds};
    }
    return {&heartbeat.running->has_workers, &heartbeat.running->lacks_memory,
            &heartbeat.ending->is_barrier_complete, &heartbeat.ending->is_refinement_cancelled};
  };
  for (Heartbeat sent : {make_loading_heartbeat(), full_heartbeat()}) {
    for (bool* const flag : list_flags(sent)) {
      *flag = true;
      auto got = decode<Heartbeat>(encode(sent)).value();
      BOOST_TEST(std::ranges::equal(list_flags(got), list_flags(sent),
                                    [](bool* a, bool* b) { return *a == *b; }));
      *flag = false;
    }
  }
}

BOOST_AUTO_TEST_CASE(a_defined_job_round_trips_in_one_datagram_even_with_long_values) {
  JobOptions options{
      .threshold = 0.5, .positive = std::string(100, 'p'), .init = "0123456789abcdef"};
  options.epochs = options.max_time_s = options.holdout = 0.5;
  options.seed = options.updates = options.forget = UINT64_MAX;
  options.loss_interval = options.broadcast_interval = {true, UINT64_MAX};
  options.labels.emplace();
  auto& weights = options.class_weight.emplace().by_label;
  for (int label = 0; label < 100; ++label) {
    options.labels->push_back(static_cast<float>(label));
    weights.insert(weights.end(), {std::to_string(label), 2.5F});
  }
  Heartbeat sent = full_heartbeat();
  sent.running = RunningSection{.origin = 2};
  sent.shard = ShardKey{1, 1'000'000'000};
  sent.number = sent.sent_us = sent.echo_us = sent.running->updates = sent.progress =
      ByteReader::kMaxCounter;
  sent.job =
      abridge(define_job(options, RowIdentity{Loss::kSquaredHinge, 1, 2, "0123456789abcdef", 3}));
  const auto fragments = encode_heartbeat(sent);
  BOOST_TEST_REQUIRE(fragments.size() == 1U);
  BOOST_TEST(fragments[0].size() <= kMaxPayloadBytes);
  const auto got = checked_decode<Heartbeat>(fragments[0]);
  BOOST_CHECK(got.job == sent.job);
}

BOOST_AUTO_TEST_CASE(a_long_version_vector_is_split_into_self_contained_fragments) {
  Heartbeat sent = full_heartbeat();
  sent.running->version_vector.clear();
  for (std::uint64_t origin = 1; origin <= 500; ++origin) {
    sent.running->version_vector.push_back(
        {OriginId(origin << 32U), origin * 1'000, {{origin * 1'000 + 2, origin * 1'000 + 3}}});
  }
  std::vector<VersionVectorEntry> got;
  const auto fragments = encode_heartbeat(sent);
  BOOST_TEST(fragments.size() > 1U);
  for (const Bytes& fragment : fragments) {
    BOOST_TEST(fragment.size() <= kMaxPayloadBytes);
    const auto heartbeat = decode<Heartbeat>(fragment);
    BOOST_TEST_REQUIRE(heartbeat.has_value());
    BOOST_TEST(heartbeat->number == sent.number);
    got.insert(got.end(), heartbeat->running->version_vector.begin(),
               heartbeat->running->version_vector.end());
  }
  BOOST_CHECK(got == sent.running->version_vector);
}

BOOST_AUTO_TEST_CASE(the_longest_stop_reason_leaves_room_for_the_longest_version_vector_entry) {
  constexpr std::uint64_t kLarge = ByteReader::kMaxCounter / 2;
  Heartbeat sent = full_heartbeat();
  sent.number = sent.sent_us = sent.echo_us = sent.running->updates = sent.running->last_seq =
      sent.running->rate = kLarge;
  sent.ending->stop =
      StopOrder{kLarge, 1, StopReason::kRequested, std::string(StopOrder::kMaxNoteBytes, 'x')};
  sent.shard = ShardKey{1, kLarge};
  sent.running->history_size = kLarge;
  sent.running->recent_rows.assign(4, {.updates = kLarge});
  sent.running->version_vector = {{1, kLarge, {}}};
  for (std::uint64_t i = 1; i <= 64; ++i) {
    sent.running->version_vector[0].selective_acks.push_back(
        {kLarge + 400 * i, kLarge + 400 * i + 200});
  }
  BOOST_TEST(encode(sent).size() <= kMaxPayloadBytes);
  BOOST_TEST(decode<Heartbeat>(encode(sent)).value().ending->stop.note == sent.ending->stop.note);
  sent.ending->stop.note += 'x';
  BOOST_TEST(encode(sent).empty());
}

BOOST_AUTO_TEST_CASE(counts_that_could_overflow_are_rejected) {
  using Change = void (*)(Heartbeat&);
  for (const Change change : std::initializer_list<Change>{
           [](Heartbeat& s) { s.number = ~0ULL; },
           [](Heartbeat& s) { s.running->last_seq = 1ULL << 49U; },
           [](Heartbeat& s) { s.running->updates = ~0ULL; },
           [](Heartbeat& s) { s.running->first_epoch = ~0ULL; },
           [](Heartbeat& s) { s.ending->stop.updates = ~0ULL; },
           [](Heartbeat& s) { s.running->version_vector[1].cumulative_ack = ~0ULL; }}) {
    Heartbeat heartbeat = full_heartbeat();
    change(heartbeat);
    BOOST_TEST(!decode<Heartbeat>(encode_heartbeat(heartbeat)[0]).has_value());
  }
}

BOOST_AUTO_TEST_CASE(a_heartbeat_must_have_the_sections_of_its_phase) {
  for (const Phase sections : {Phase::kJoining, Phase::kTraining, Phase::kDone}) {
    for (const Phase claimed : {Phase::kJoining, Phase::kDone}) {
      Heartbeat heartbeat = full_heartbeat();
      set_phase(heartbeat, sections);
      heartbeat.phase = claimed;
      BOOST_TEST(decode<Heartbeat>(encode(heartbeat)).has_value() == (claimed == sections));
    }
  }
}

BOOST_AUTO_TEST_CASE(a_member_of_a_run_must_name_its_origin) {
  Heartbeat heartbeat = full_heartbeat();
  heartbeat.running->origin = 0;
  BOOST_TEST(!decode<Heartbeat>(encode_heartbeat(heartbeat)[0]));
  set_phase(heartbeat, Phase::kJoining);
  BOOST_TEST(decode<Heartbeat>(encode_heartbeat(heartbeat)[0]).has_value());
  set_phase(heartbeat, Phase::kNoRun);
  BOOST_TEST(!decode<Heartbeat>(encode_heartbeat(heartbeat)[0]));
}

BOOST_AUTO_TEST_CASE(stop_orders_are_ordered_by_updates_and_then_by_member) {
  const StopOrder early{100, 9, StopReason::kEpochs};
  const StopOrder late{200, 1, StopReason::kRequested};
  const StopOrder other{100, 3, StopReason::kRequested};
  BOOST_TEST(early.is_before(late));
  BOOST_TEST(!late.is_before(early));
  BOOST_TEST(other.is_before(early));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
