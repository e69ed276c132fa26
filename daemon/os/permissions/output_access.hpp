#pragma once

// Keeps the outputs of private input files private.
//
// Models, row files, predictions and reports all contain values from the rows. So this process
// records who can read each of its input files, and OutputFile closes its files to everyone else.
// Like the umask, this limit belongs to the whole process, and forked processes inherit it.
// All functions are thread-safe.

#include <filesystem>

namespace hogwild::daemon {

/// Closes all later outputs to the users who cannot read the file `path`, because of its own
/// permissions or those of its directories. `-` is the standard input. Pipes, devices and files
/// without a name have no effect. Blocks on the disk.
void record_input_file(const std::filesystem::path& path);

/// Closes all later outputs to other users. A process calls this if its outputs are made from the
/// files of other processes, whose permissions it cannot see.
void record_foreign_input();

/// Removes the permissions that the recorded inputs lack from the open file `descriptor`, which is
/// about to appear in `directory`. If only one group can read the inputs, the file gets that group.
/// Has no effect on a file system without permissions, or on a file that this user cannot change.
void limit_output_access(int descriptor, const std::filesystem::path& directory);

}  // namespace hogwild::daemon
