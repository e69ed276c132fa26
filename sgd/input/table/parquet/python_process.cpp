#include "sgd/input/table/parquet/python_process.hpp"

#include <fcntl.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <system_error>

#include "sgd/rows/io/storage_call.hpp"

namespace hogwild::sgd {
namespace {

/// The descriptor under which the child holds its end of the lifeline.
constexpr int kLifelineDescriptor = 3;

/// Asks the kernel to kill the process group `group` when the pipe with the end `read_end` loses
/// its last writer. See F_SETSIG in fcntl(2). Errors are ignored, because a healthy child also
/// exits when its control socket closes.
///
/// PR_SET_PDEATHSIG would not do: it fires when the thread that started the child ends, and it
/// misses an interpreter that a wrapper script has started.
void kill_group_when_pipe_closes(int read_end, pid_t group) {
  if (::fcntl(read_end, F_SETSIG, SIGKILL) != 0) return;
  ::fcntl(read_end, F_SETOWN, -group);
  ::fcntl(read_end, F_SETFL, O_ASYNC);
}

/// Adds `actions` that close all descriptors after the lifeline, such as the sockets of a node.
/// Trying each possible number instead would take minutes under the limits of some containers.
void close_other_descriptors(posix_spawn_file_actions_t& actions) {
#if __GLIBC_PREREQ(2, 34)
  ::posix_spawn_file_actions_addclosefrom_np(&actions, kLifelineDescriptor + 1);
#else  // conda-forge builds for an older glibc.
  std::error_code ignored;
  for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd", ignored)) {
    const int descriptor = std::stoi(entry.path().filename().string());
    if (descriptor > kLifelineDescriptor) ::posix_spawn_file_actions_addclose(&actions, descriptor);
  }
#endif
}

/// Calls `transfer`, which is send() or recv(), until it has moved all `size` bytes or fails.
bool transfer_all(auto transfer, int socket, auto* bytes, std::size_t size) {
  for (std::size_t done = 0; done < size;) {
    const auto count =
        TEMP_FAILURE_RETRY(transfer(socket, bytes + done, size - done, MSG_NOSIGNAL));
    if (count <= 0) return false;
    done += static_cast<std::size_t>(count);
  }
  return true;
}

/// Passes a copy of the file `descriptor` to the process at the other end of the Unix `socket`.
/// Returns false on failure. See SCM_RIGHTS in unix(7).
bool send_descriptor(int socket, int descriptor) {
  // A control message must accompany at least one byte of ordinary data.
  char byte = 0;
  iovec data{&byte, 1};
  alignas(cmsghdr) char control[CMSG_SPACE(sizeof descriptor)] = {};
  msghdr message{};
  message.msg_iov = &data;
  message.msg_iovlen = 1;
  message.msg_control = control;
  message.msg_controllen = sizeof control;

  cmsghdr* const header = CMSG_FIRSTHDR(&message);
  header->cmsg_len = CMSG_LEN(sizeof descriptor);
  header->cmsg_level = SOL_SOCKET;
  header->cmsg_type = SCM_RIGHTS;
  std::memcpy(CMSG_DATA(header), &descriptor, sizeof descriptor);

  return TEMP_FAILURE_RETRY(::sendmsg(socket, &message, MSG_NOSIGNAL)) == 1;
}

/// Returns the last line within the last kilobyte of the file `descriptor`, or nullopt if the file
/// is empty or unreadable.
std::optional<std::string> read_last_message_line(int descriptor) {
  char tail[1024];
  const off_t file_bytes = ::lseek(descriptor, 0, SEEK_END);
  const off_t first = std::max<off_t>(0, file_bytes - std::ssize(tail));
  const ssize_t size = ::pread(descriptor, tail, sizeof tail, first);
  if (size <= 0) return std::nullopt;

  std::string_view lines(tail, tail + size);
  std::string_view last_line;
  while (!lines.empty()) last_line = take_line(lines);
  return std::string(last_line);
}

}  // namespace

bool PythonProcess::connect(Descriptor& parent_end, Descriptor& child_end) {
  int ends[2];
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) return false;
  parent_end.number = ends[0];
  child_end.number = ends[1];
  return true;
}

int PythonProcess::start(std::string_view program) {
  // Create the child's standard streams: an in-memory file with the program as its input, the
  // control socket as its output, and another in-memory file for its error messages.
  Descriptor source;
  Descriptor child_end;
  source.number = ::memfd_create("hogwild-reader", MFD_CLOEXEC);
  messages_.number = ::memfd_create("hogwild-reader-errors", MFD_CLOEXEC);
  if (source.number < 0 || messages_.number < 0) return errno;
  if (!connect(control_, child_end)) return errno;
  if (::pwrite(source.number, program.data(), program.size(), 0) != std::ssize(program)) {
    return ENOSPC;
  }

  int pipe_ends[2];
  if (::pipe2(pipe_ends, O_CLOEXEC) != 0) return errno;
  Descriptor child_lifeline;
  child_lifeline.number = pipe_ends[0];
  lifeline_.number = pipe_ends[1];

  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  ::posix_spawn_file_actions_adddup2(&actions, source.number, STDIN_FILENO);
  ::posix_spawn_file_actions_adddup2(&actions, child_end.number, STDOUT_FILENO);
  ::posix_spawn_file_actions_adddup2(&actions, messages_.number, STDERR_FILENO);
  ::posix_spawn_file_actions_adddup2(&actions, child_lifeline.number, kLifelineDescriptor);
  close_other_descriptors(actions);

  // The child gets its own process group. Ctrl-C then reaches only this program, which may still
  // need rows.
  posix_spawnattr_t attributes;
  ::posix_spawnattr_init(&attributes);
  ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP);

  // "-" makes Python run its standard input. The last argument names the process in listings.
  const char* arguments[] = {"python3", "-", "hogwild-reader", nullptr};
  pid_t pid = 0;
  const int error = ::posix_spawnp(&pid, arguments[0], &actions, &attributes,
                                   const_cast<char**>(arguments), environ);
  ::posix_spawn_file_actions_destroy(&actions);
  ::posix_spawnattr_destroy(&attributes);
  if (error != 0) return error;

  pid_ = pid;
  kill_group_when_pipe_closes(child_lifeline.number, pid);
  return 0;
}

PythonProcess::~PythonProcess() {
  if (!pid_) return;
  const StorageCall call(input_, pid_);
  ::kill(*pid_, SIGKILL);
  TEMP_FAILURE_RETRY(::waitpid(*pid_, nullptr, 0));
}

PythonProcess::Response PythonProcess::request(std::string_view message) const {
  const StorageCall call(input_, pid_);
  Response response(*this);

  // Create a socket for this request, and pass one end to the child. Our copy of that end is closed
  // after the `if`. Otherwise, sending to a dead child would block instead of failing.
  if (Descriptor child_end; !connect(response.socket_, child_end)) {
    response.status_ = std::unexpected(make_storage_error(input_, "read", errno));
  } else if (!send_descriptor(control_.number, child_end.number)) {
    response.status_ = ended_early_error();
  }
  if (!response.status_) return response;

  // Shutting down our direction of the socket tells the child that the message is complete.
  const int socket = response.socket_.number;
  const bool is_sent = transfer_all(::send, socket, message.data(), message.size()) &&
                       ::shutdown(socket, SHUT_WR) == 0;
  if (!is_sent) response.status_ = ended_early_error();
  return response;
}

std::unexpected<DataError> PythonProcess::ended_early_error() const {
  // Kill the child, so that the wait cannot hang. A child that is already exiting keeps its exit
  // status. WNOWAIT leaves that status for other requests and for the destructor.
  ::kill(*pid_, SIGKILL);
  siginfo_t end{};
  TEMP_FAILURE_RETRY(::waitid(P_PID, static_cast<id_t>(*pid_), &end, WEXITED | WNOWAIT));
  has_ended_ = true;

  // If python3 is a shell script, it reports a signal as the exit code 128 + the signal's number.
  const bool was_killed = end.si_code != CLD_EXITED || end.si_status > 128;
  if (was_killed) {
    return std::unexpected(DataError{
        .file = input_,
        .reason =
            "the reader exited unexpectedly: it was killed, possibly because it ran out of memory",
        .cause = DataError::Cause::kUnreadable});
  }

  // The last line of the child's standard error gives the reason. With the exit code
  // kExplainedExit, that line is a complete message for the user; see parquet_program.cpp.in.
  constexpr int kExplainedExit = 3;
  const std::string reason = read_last_message_line(messages_.number)
                                 .value_or("exit code " + std::to_string(end.si_status));
  if (end.si_status == kExplainedExit) return file_error(input_, reason);
  return file_error(input_, "the reader exited unexpectedly: " + reason);
}

std::optional<TextBuffer> PythonProcess::Response::next() {
  if (is_at_end_ || !status_) return std::nullopt;
  const StorageCall call(process_->input_, process_->pid_);

  // Receive one frame: its type and size, and then its payload.
  struct {
    FrameType type;
    std::uint64_t size;
  } header{};
  TextBuffer frame;
  const bool has_header =
      transfer_all(::recv, socket_.number, reinterpret_cast<char*>(&header), sizeof header);
  if (has_header) frame.resize(header.size);
  const bool is_complete =
      has_header && transfer_all(::recv, socket_.number, frame.data(), frame.size());
  if (is_complete && header.type == FrameType::kData) return frame;

  // Anything else ends the response.
  if (!is_complete) {
    status_ = process_->ended_early_error();
  } else if (header.type != FrameType::kEnd) {
    status_ = std::unexpected(parse_error_frame(header.type, frame.view()));
  }
  is_at_end_ = true;
  return std::nullopt;
}

DataError PythonProcess::Response::parse_error_frame(FrameType type,
                                                     std::string_view payload) const {
  const std::string file(take_until(payload, '\0'));
  DataError error{.file = file.empty() ? process_->input_ : file, .reason = std::string(payload)};
  if (type == FrameType::kUnreadable) error.cause = DataError::Cause::kUnreadable;
  if (type == FrameType::kInaccessible) error.cause = DataError::Cause::kInaccessible;
  return error;
}

}  // namespace hogwild::sgd
