#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "daemon/load/data_failure.hpp"
#include "daemon/load/read_retry.hpp"
#include "sgd/input/data_source.hpp"
#include "sgd/rows/io/input_file.hpp"

namespace hogwild::daemon {

/// A DATA argument, with the state in which its files were found.
struct LocatedInput {
  sgd::DataSource source;
  std::vector<sgd::FileStamp> files{};  ///< Empty for a bucket, `synth:` and `lyrl2004:`.
  /// True if the name is known to be right, so that a missing file is a fault of the storage.
  bool was_present = false;

  /// Returns true if the input has no pipe, and so can be read more than once.
  [[nodiscard]] bool is_repeatable() const;
  /// Returns true if the input can be divided into segments, and read more than once.
  [[nodiscard]] bool can_divide() const;
};

/// Returns true if the DATA argument `text` names local files, and all of them may be read.
[[nodiscard]] bool is_input_present(const std::string& text);

/// Returns true if the DATA argument `text` may hold lines of text, because neither the name nor
/// the start of its first file shows another format. A model of text reads such input without
/// --from.
[[nodiscard]] bool may_be_lines_of_text(const std::string& text);

/// Parses a DATA argument like sgd::parse_data_source(), and lists its files. Retries faults of the
/// storage. A missing file counts as one only if the input `was_present` earlier.
[[nodiscard]] DataResult<LocatedInput> locate_input(const std::string& text,
                                                    std::optional<sgd::InputFormat> format,
                                                    sgd::DataSplit split, bool was_present = false,
                                                    const ReadHandlers& handlers = {});

/// Opens `input` like sgd::open_source(), and adds the rules that all formats share.
///
/// Faults of the storage are retried, and a sink still gets each batch once. Source::confirm()
/// fails if the size or the modification time of a file has changed, because the rows may then mix
/// two versions. A divided input gets SourceFindings::version.
[[nodiscard]] sgd::Result<std::unique_ptr<sgd::Source>> open_input(
    LocatedInput input, const sgd::SourceOptions& options, ReadHandlers handlers = {});

/// Reads a sample like sgd::read_table_sample(), and handles storage faults and changed files like
/// open_input(). REQUIRES: `input` is repeatable.
[[nodiscard]] sgd::Result<sgd::TableSample> sample_input(const LocatedInput& input,
                                                         const sgd::SourceOptions& options,
                                                         const ReadHandlers& handlers);

}  // namespace hogwild::daemon
