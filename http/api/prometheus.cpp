#include "http/api/prometheus.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "http/util/format.hpp"
#include "http/util/strings.hpp"

namespace hogwild::http {

namespace {

std::string format_sample_value(double value) {
  if (std::isnan(value)) return "NaN";
  if (std::isinf(value)) return value > 0 ? "+Inf" : "-Inf";
  return format_shortest(value);
}

/// Escapes backslashes, quotes and newlines, and replaces invalid UTF-8.
std::string escape_label_value(std::string_view label) {
  std::string out;
  for (const char c : sanitize_utf8(label)) {
    if (c == '\\' || c == '"' || c == '\n') out += '\\';
    out += c == '\n' ? 'n' : c;
  }
  return out;
}

/// The fields of /proc/self/stat that are exported as metrics.
struct ProcSelfStat {
  std::uint64_t user_ticks;
  std::uint64_t system_ticks;
  std::uint64_t threads;
  std::uint64_t start_ticks;  ///< The time from the system's boot to the start of the process.
  std::uint64_t virtual_bytes;
  std::uint64_t resident_pages;
};

/// Reads /proc/self/stat from `file`. Returns std::nullopt if /proc is not mounted.
std::optional<ProcSelfStat> read_proc_self_stat(std::istream& file) {
  std::string line;
  if (!std::getline(file, line)) return std::nullopt;

  // Fields are indexed by their numbers in proc(5). Parsing starts at field 3, after the last ')',
  // because field 2 (the command name) may contain spaces.
  std::istringstream rest(line.substr(line.rfind(')') + 1));
  std::vector<std::uint64_t> fields(3);
  for (std::string text; rest >> text;) fields.push_back(std::strtoull(text.c_str(), nullptr, 10));
  fields.resize(25);  // Missing fields read as 0.

  return ProcSelfStat{.user_ticks = fields[14],
                      .system_ticks = fields[15],
                      .threads = fields[20],
                      .start_ticks = fields[22],
                      .virtual_bytes = fields[23],
                      .resident_pages = fields[24]};
}

/// Reads /proc/stat from `file`, and returns the Unix time of the system's boot, or 0 if unknown.
std::uint64_t read_boot_unix_seconds(std::istream& file) {
  std::uint64_t boot_time = 0;
  for (std::string word; file >> word;) {
    if (word == "btime") file >> boot_time;
  }
  return boot_time;
}

/// Returns the number of file descriptors that this process has open.
std::ptrdiff_t count_proc_self_fds() {
  std::error_code ignored;
  const std::filesystem::directory_iterator entries("/proc/self/fd", ignored);
  return std::distance(begin(entries), end(entries)) - 1;  // Exclude the iterator's descriptor.
}

double clock_ticks_to_seconds(std::uint64_t ticks) {
  return static_cast<double>(ticks) / static_cast<double>(::sysconf(_SC_CLK_TCK));
}

}  // namespace

void Histogram::observe(double value) {
  if (std::isnan(value)) return;

  const auto bucket = std::ranges::lower_bound(bounds, value) - bounds.begin();
  ++counts[static_cast<std::size_t>(bucket)];
  sum += value;
}

MetricsWriter& MetricsWriter::sample(double value, Labels labels) {
  return append_line("", format_sample_value(value), labels);
}

MetricsWriter& MetricsWriter::histogram(std::string_view name, std::string_view help,
                                        const Histogram& histogram) {
  begin_metric(name, "histogram", help);

  // Buckets are cumulative in Prometheus: each counts all values up to its bound, the label "le".
  const auto& [bounds, counts, sum] = histogram;
  std::uint64_t total = 0;
  for (std::size_t i = 0; i < counts.size(); ++i) {
    total += counts[i];
    const std::string bound = format_sample_value(i < bounds.size() ? bounds[i] : INFINITY);
    append_line("_bucket", std::to_string(total), {{"le", bound}});
  }

  return append_line("_sum", format_sample_value(sum), {})
      .append_line("_count", std::to_string(total), {});
}

MetricsWriter& MetricsWriter::begin_metric(std::string_view name, std::string_view kind,
                                           std::string_view help) {
  name_ = name;
  pending_header_ = fmt::format("# HELP {0} {1}\n# TYPE {0} {2}\n", name, help, kind);
  return *this;
}

MetricsWriter& MetricsWriter::append_line(std::string_view suffix, std::string_view value,
                                          Labels labels) {
  text_ += pending_header_;
  pending_header_.clear();

  text_.append(name_).append(suffix);
  char separator = '{';
  for (const auto& [label, content] : labels) {
    text_ += fmt::format("{}{}=\"{}\"", separator, label, escape_label_value(content));
    separator = ',';
  }
  if (labels.size() > 0) text_ += '}';
  text_.append(" ").append(value).append("\n");
  return *this;
}

void add_process_metrics(MetricsWriter& out, std::string_view version, double start_unix_s) {
  out.gauge("hogwild_build_info", "Always 1; the version is in the label.")
      .sample(1, {{"version", version}});
  out.gauge("hogwild_start_time_seconds", "Start time, as Unix time.").sample(start_unix_s);

  // Count the descriptors first, so that the two files below are not among them.
  const auto open_fds = count_proc_self_fds();
  std::ifstream process_file("/proc/self/stat");
  const auto process = read_proc_self_stat(process_file);
  if (!process) return;
  std::ifstream system_file("/proc/stat");
  const std::uint64_t boot_time = read_boot_unix_seconds(system_file);

  out.counter("process_cpu_seconds_total", "User and system CPU time spent.")
      .sample(clock_ticks_to_seconds(process->user_ticks + process->system_ticks));
  out.gauge("process_start_time_seconds", "Start time of the process, as Unix time.")
      .sample(static_cast<double>(boot_time) + clock_ticks_to_seconds(process->start_ticks));
  out.gauge("process_resident_memory_bytes", "Resident memory.")
      .sample(process->resident_pages * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE)));
  out.gauge("process_virtual_memory_bytes", "Virtual memory.").sample(process->virtual_bytes);
  out.gauge("process_open_fds", "Open file descriptors.").sample(open_fds);
  out.gauge("process_max_fds", "Maximum number of open file descriptors.")
      .sample(::sysconf(_SC_OPEN_MAX));
  out.gauge("process_threads", "Threads of the process.").sample(process->threads);
}

}  // namespace hogwild::http
