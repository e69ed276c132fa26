#include <boost/test/unit_test.hpp>

#include "sgd/cluster/end/report_exchange.hpp"
#include "sgd/cluster/transfer/row_transfers.hpp"
#include "tests/sgd/cluster/toy_cluster.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(downloads)

using namespace std::chrono_literals;

BOOST_FIXTURE_TEST_CASE(a_download_of_rows_pauses_until_its_chunks_are_stored, ToyCluster) {
  add_members({3});
  RowTransfers rows(local, kRun);
  rows.start_download(DataSplit::kTrain, /*stored_bytes=*/0, now);
  rows.on_tick(now, out);
  for (int chunk = 0; chunk < 2; ++chunk) {
    out.requests.at(0).message.rpc_stream.lock()->receive(Bytes(10), now);
    rows.on_tick(now, out);
  }
  BOOST_TEST(out.chunks.size() == 1U);

  rows.on_chunk_stored(DataSplit::kTrain, now);
  rows.on_tick(now, out);
  BOOST_TEST(out.chunks.size() == 2U);
}

BOOST_FIXTURE_TEST_CASE(the_donor_of_corrupt_rows_is_marked_as_failing, ToyCluster) {
  add_members({3});
  RowTransfers rows(local, kRun);
  rows.start_download(DataSplit::kTest, /*stored_bytes=*/0, now);
  rows.on_tick(now, out);
  out.requests.at(0).message.rpc_stream.lock()->receive(Bytes(10), now);
  rows.on_tick(now, out);

  rows.report_corrupt_data(DataSplit::kTest, now);
  BOOST_TEST(local.peers().find(3)->failing_since.has_value());
  BOOST_TEST(!rows.has_download(DataSplit::kTest));
}

BOOST_FIXTURE_TEST_CASE(a_malformed_snapshot_is_reported_and_not_used, ToyCluster) {
  add_members({3});
  StateTransfers transfers(local);
  const auto use = [](Snapshot&, Instant, RunOutbox&) { BOOST_ERROR("the snapshot was used"); };
  RunJob job = transfers.make_snapshot_decoder({.from = 3, .chunks = {Bytes(9)}}, use);
  job()(now, out);
  BOOST_TEST(transfers.counters().failed_total == 1U);
  BOOST_TEST(count_events<notice::InvalidObject>(out.events) == 1U);
}

BOOST_FIXTURE_TEST_CASE(a_snapshot_is_not_sent_if_the_run_has_changed_during_its_encoding,
                        ToyCluster) {
  for (const bool has_switched : {false, true}) {
    StateTransfers transfers(local);
    transfers.enter_run(kRun);
    transfers.send(TransferKind::kSnapshot, {[] { return Bytes(9); }, /*model_bytes=*/1 << 30}, now,
                   out);
    if (has_switched) transfers.enter_run(99);

    const auto request = make_rpc_stream(local, now);
    transfers.donor(TransferKind::kSnapshot).add(3, request);
    out.jobs.back()()(now, out);
    BOOST_TEST(request->has_body() == !has_switched);
  }
}

BOOST_FIXTURE_TEST_CASE(a_gap_in_the_history_is_filled_from_a_report, ToyCluster) {
  add_members({3, 7});
  ReportExchange reports(local, run, stop_rules, termination);
  BOOST_CHECK(!reports.find_target());
  send_heartbeat(7, [](Heartbeat& heartbeat) { heartbeat.running->history_size = 1; });
  reports.on_heartbeat(7, local.peers().find(7)->heartbeat, now, out);
  BOOST_CHECK(reports.find_target().value().donors == std::vector<PeerId>{7});

  ToyCluster donor;
  donor.stop_rules.copy_rows(0, {{.updates = 50}}, now, out);
  const ReportExchange donor_reports(donor.local, donor.run, donor.stop_rules, donor.termination);
  const Bytes report = donor_reports.make_encoder(TransferKind::kReport).encode();
  reports.make_decoder(TransferKind::kReport, {.from = 7, .chunks = {report}})()(now, out);
  BOOST_TEST(run.evaluator().history().at(0).updates == 50U);
  BOOST_CHECK(!reports.find_target());
}

// A brief report also fails to decode if it refers to a model that this member does not have.
BOOST_FIXTURE_TEST_CASE(only_an_invalid_full_report_counts_against_its_donor, ToyCluster) {
  add_members({3});
  ReportExchange reports(local, run, stop_rules, termination);
  for (const TransferKind kind : {TransferKind::kBriefReport, TransferKind::kReport}) {
    reports.make_decoder(kind, {.from = 3, .chunks = {}})()(now, out);
    BOOST_TEST(local.peers().find(3)->failing_since.has_value() == (kind == TransferKind::kReport));
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
