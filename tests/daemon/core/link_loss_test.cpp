#include "daemon/core/link_loss.hpp"

#include <array>
#include <boost/test/unit_test.hpp>
#include <cstdint>
#include <random>

namespace hogwild::daemon {

BOOST_AUTO_TEST_SUITE(link_loss)

namespace {

/// The links to two members. Their counters soon wrap around.
struct TwoLinks {
  /// Runs `periods` in which each link loses its `rates` of the datagrams. Returns the number of
  /// periods after which the first link was blamed.
  int run(int periods, std::array<double, 2> rates, std::uint32_t datagrams = 1000,
          bool is_busy = false) {
    int blamed = 0;
    for (int period = 0; period < periods; ++period) {
      for (std::size_t i = 0; i < links.size(); ++i) {
        totals[i].sent += datagrams;
        totals[i].arrived += std::binomial_distribution(datagrams, 1 - rates[i])(random);
        links[i].end_period(totals[i], is_busy && i == 0);
      }
      LinkLoss::compare(std::array{&links[0], &links[1]});
      blamed += links[0].excessive_loss() ? 1 : 0;
    }
    return blamed;
  }

  std::array<LinkLoss, 2> links;
  std::array<DeliveryReceipt, 2> totals{{{UINT32_MAX - 2500, UINT32_MAX - 2500}, {}}};
  std::mt19937_64 random{1};
};

}  // namespace

BOOST_FIXTURE_TEST_CASE(a_link_is_blamed_while_it_loses_far_more_than_the_others, TwoLinks) {
  BOOST_TEST(run(4, {0.3, 0.01}) == 1);
  BOOST_TEST(links[0].excessive_loss().value() == 0.3, boost::test_tools::tolerance(0.2));
  BOOST_TEST(!links[1].excessive_loss());
  BOOST_TEST(run(10, {0.01, 0.01}) == 4);
}

BOOST_FIXTURE_TEST_CASE(an_outage_and_a_busy_receiver_are_no_fault_of_the_link, TwoLinks) {
  BOOST_TEST(run(3, {0, 0}) == 0);
  BOOST_TEST(run(2, {0.9, 0}) == 0);
  BOOST_TEST(run(20, {0.5, 0}, 1000, /*is_busy=*/true) == 0);
}

BOOST_FIXTURE_TEST_CASE(equal_losses_blame_no_link_even_in_small_samples, TwoLinks) {
  for (const double rate : {0.02, 0.1, 0.5}) {
    for (const std::uint32_t datagrams : {12U, 40U, 1000U}) {
      BOOST_TEST(run(2000, {rate, rate}, datagrams) == 0);
    }
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::daemon
