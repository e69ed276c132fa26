// Fails if an encoding changes while its version stays the same. Programs from before and after
// such a change would not refuse each other, but misread each other's messages and checkpoints.

#include <fmt/format.h>

#include <boost/pfr/core.hpp>
#include <boost/pfr/tuple_size.hpp>
#include <boost/test/unit_test.hpp>
#include <cstdlib>
#include <sstream>

#include "daemon/node/services/checkpoint_file.hpp"
#include "daemon/os/version.hpp"
#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/job/options/job_options.hpp"
#include "sgd/job/options/settings.hpp"
#include "tests/daemon/encoding/samples.hpp"
#include "tests/support/temporary_directory.hpp"

namespace hogwild::samples {

BOOST_AUTO_TEST_SUITE(encodings)

namespace {

/// A set of encodings that share a version.
struct VersionedFormat {
  std::string golden_file;  ///< Has a line `version VALUE`, and then lines `SAMPLE HASH`.
  std::string version;
  std::string constant;  ///< The name and the place of the version in the source code.
};

std::map<std::string, std::string> parse_golden_file(const std::string& text) {
  std::map<std::string, std::string> values;
  std::istringstream words(text);
  for (std::string name, value; words >> name >> value;) values[name] = value;
  return values;
}

/// Compares `fingerprints` with the golden file of `format`. HOGWILD_UPDATE_GOLDEN rewrites that
/// file, but changes a recorded hash only together with the version.
void check_format(const VersionedFormat& format, const Fingerprints& fingerprints) {
  const std::string path = HOGWILD_ENCODING_DIRECTORY "/" + format.golden_file;
  const std::string recorded_text = read_file_to_string(path);
  const auto recorded = parse_golden_file(recorded_text);

  std::string text = fmt::format("version {}\n", format.version);
  std::string changed_samples;
  for (const auto& [name, hash] : fingerprints.by_name()) {
    text += fmt::format("{} {}\n", name, hash);
    if (recorded.contains(name) && recorded.at(name) != hash) changed_samples += "\n  " + name;
  }

  if (!changed_samples.empty() && recorded.at("version") == format.version) {
    BOOST_FAIL(fmt::format(
        "the encoding of these samples has changed:{}\nRaise {}, which is still {}.\n"
        "If you have changed only a sample, or a check that every correct node passes, delete "
        "these lines from {} instead.",
        changed_samples, format.constant, format.version, path));
  }

  if (std::getenv("HOGWILD_UPDATE_GOLDEN") != nullptr) write_string_to_file(path, text);
  BOOST_CHECK_MESSAGE(read_file_to_string(path) == text,
                      path << " is out of date. To update it, run: HOGWILD_UPDATE_GOLDEN=1 "
                              "sh tests/one.sh tests/daemon/encoding/encodings_test.cpp");
}

}  // namespace

BOOST_AUTO_TEST_CASE(a_changed_message_needs_a_new_protocol_version) {
  Fingerprints fingerprints;
  add_node_messages(fingerprints);
  add_snapshots(fingerprints);
  add_run_messages(fingerprints);

  check_format({.golden_file = "messages.txt",
                .version = std::to_string(daemon::kProtocolVersion),
                .constant = "kProtocolVersion in daemon/os/version.hpp"},
               fingerprints);
}

BOOST_AUTO_TEST_CASE(a_changed_checkpoint_needs_a_new_version) {
  const TemporaryDirectory directory;
  const auto path = daemon::checkpoint_path(directory.path());
  BOOST_REQUIRE(daemon::write_checkpoint(path, "cluster", sgd::Bytes(3, std::byte{7})));
  const std::string file = read_file_to_string(path);

  Fingerprints fingerprints;
  fingerprints.add_bytes("checkpoint_file", std::as_bytes(std::span(file)));
  add_checkpoints(fingerprints);

  check_format({.golden_file = "checkpoints.txt",
                .version = file.substr(0, file.find('\n')),
                .constant = "kSnapshotVersion in sgd/cluster/start/stored_snapshot.hpp"},
               fingerprints);
}

BOOST_AUTO_TEST_CASE(every_option_is_sent) {
  std::size_t fields = 1;  // The field `table` is coded apart from the list.
  sgd::for_each_option([&](const char*, auto, sgd::OptionUnit) { ++fields; });
  BOOST_CHECK_MESSAGE(fields == boost::pfr::tuple_size_v<sgd::JobOptions>,
                      "for_each_option() must list each field of JobOptions once");

  // Setting any option for tables changes the encoding.
  sgd::JobOptions options;
  const sgd::Bytes unset = sgd::encode(options);
  boost::pfr::for_each_field(options.table, [&]<typename Field>(Field& field, std::size_t index) {
    if constexpr (std::same_as<Field, sgd::SharedRecipe>) {
      field = std::make_shared<const sgd::Recipe>();
    } else if constexpr (requires { field.resize(1); }) {
      field.resize(1);
    } else {
      field.emplace();
    }
    BOOST_CHECK_MESSAGE(sgd::encode(options) != unset,
                        "for_each_coded_option() must list field " << index << " of TableOptions");
    field = Field();
  });
}

BOOST_AUTO_TEST_CASE(every_setting_is_sent) {
  // The field `is_loss_automatic` is coded apart from the list.
  const std::size_t fields = sgd::RunSettings().items().size() + 1;
  BOOST_CHECK_MESSAGE(fields == boost::pfr::tuple_size_v<sgd::RunSettings>,
                      "for_each_setting() must list each field of RunSettings once");
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::samples
