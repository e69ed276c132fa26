#include "http/api/prometheus.hpp"

#include <fcntl.h>

#include <boost/test/unit_test.hpp>
#include <cmath>
#include <map>
#include <sstream>

#include "tests/support/labels.hpp"

namespace hogwild::http {
namespace {

BOOST_AUTO_TEST_SUITE(prometheus)

BOOST_AUTO_TEST_CASE(metrics_are_written_in_the_prometheus_text_format) {
  Histogram histogram{{0.001, 0.01}};
  for (const double value : {0.0005, 0.001, std::nan(""), 5.0}) histogram.observe(value);
  MetricsWriter out;
  out.gauge("a", "A.").sample(std::nan("")).sample(INFINITY, {{"x", "1"}}).sample(-INFINITY);
  out.counter("b_total", "B.").samples("reason", {{"odd \"label\" \\ \n \xff", 8}, {"c", 9}});
  out.gauge("unknown", "Has no sample.").sample(std::optional<double>());
  out.histogram("h_seconds", "H.", histogram);
  BOOST_TEST(std::move(out).text() ==
             "# HELP a A.\n# TYPE a gauge\na NaN\na{x=\"1\"} +Inf\na -Inf\n"
             "# HELP b_total B.\n# TYPE b_total counter\n"
             "b_total{reason=\"odd \\\"label\\\" \\\\ \\n \xef\xbf\xbd\"} 8\n"
             "b_total{reason=\"c\"} 9\n"
             "# HELP h_seconds H.\n# TYPE h_seconds histogram\n"
             "h_seconds_bucket{le=\"0.001\"} 2\nh_seconds_bucket{le=\"0.01\"} 2\n"
             "h_seconds_bucket{le=\"+Inf\"} 3\nh_seconds_sum 5.0015\nh_seconds_count 3\n");
}

// QEMU 7.2 imitates /proc/self/stat, with zeros for the memory and the threads.
BOOST_AUTO_TEST_CASE(process_metrics_have_plausible_values, *real_kernel()) {
  MetricsWriter out;
  add_process_metrics(out, "1.0", 1);
  std::istringstream text(std::move(out).text());
  std::map<std::string, double> found;
  for (std::string line; std::getline(text, line);) {
    if (!line.starts_with('#')) {
      found[line.substr(0, line.find(' '))] = std::stod(line.substr(line.find(' ')));
    }
  }
  BOOST_TEST(found.at("process_cpu_seconds_total") >= 0);
  BOOST_TEST(found.at("process_start_time_seconds") > 1e9);
  BOOST_TEST(found.at("process_resident_memory_bytes") > 1e6);
  BOOST_TEST(found.at("process_virtual_memory_bytes") >= found.at("process_resident_memory_bytes"));
  BOOST_TEST(found.at("process_threads") >= 1);

  int open_fds = 0;
  for (int descriptor = 0; descriptor < 65536; ++descriptor) {
    if (::fcntl(descriptor, F_GETFD) != -1) ++open_fds;
  }
  BOOST_TEST(found.at("process_open_fds") == open_fds);
  BOOST_TEST(found.at("process_max_fds") >= found.at("process_open_fds"));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::http
