#include "sgd/table/parquet/python_process.hpp"

#include <spawn.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <system_error>

#include "sgd/data/io/storage_call.hpp"

namespace hogwild::sgd {
namespace {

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

bool send_descriptor(int socket, int descriptor) {
  char byte = 0;
  iovec data{&byte, 1};
  alignas(cmsghdr) char control[CMSG_SPACE(sizeof descriptor)] = {};
  const msghdr message{nullptr, 0, &data, 1, control, sizeof control, 0};
  cmsghdr* const header = CMSG_FIRSTHDR(&message);
  header->cmsg_len = CMSG_LEN(sizeof descriptor);
  header->cmsg_level = SOL_SOCKET;
  header->cmsg_type = SCM_RIGHTS;
  std::memcpy(CMSG_DATA(header), &descriptor, sizeof descriptor);
  return TEMP_FAILURE_RETRY(::sendmsg(socket, &message, MSG_NOSIGNAL)) == 1;
}

}  // namespace

bool PythonProcess::connect(Descriptor& ours, Descriptor& theirs) {
  int ends[2];
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) return false;
  ours.number = ends[0];
  theirs.number = ends[1];
  return true;
}

int PythonProcess::start(std::string_view program) {
  Descriptor source;
  Descriptor theirs;
  source.number = ::memfd_create("hogwild-reader", MFD_CLOEXEC);
  messages_.number = ::memfd_create("hogwild-reader-errors", MFD_CLOEXEC);
  if (source.number < 0 || messages_.number < 0 || !connect(control_, theirs)) return errno;
  if (::pwrite(source.number, program.data(), program.size(), 0) != std::ssize(program)) {
    return ENOSPC;
  }

  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  ::posix_spawn_file_actions_adddup2(&actions, source.number, STDIN_FILENO);
  ::posix_spawn_file_actions_adddup2(&actions, theirs.number, STDOUT_FILENO);
  ::posix_spawn_file_actions_adddup2(&actions, messages_.number, STDERR_FILENO);
  const char* arguments[] = {"python3", "-", "hogwild-reader", nullptr};
  pid_t pid = 0;
  const int error =
      ::posix_spawnp(&pid, arguments[0], &actions, nullptr, const_cast<char**>(arguments), environ);
  ::posix_spawn_file_actions_destroy(&actions);
  if (error == 0) pid_ = pid;
  return error;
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
  // Our copy of their end must be closed before we send, or a dead child would block us.
  if (Descriptor theirs; !connect(response.socket_, theirs)) {
    response.status_ = std::unexpected(make_storage_error(input_, "read", errno));
  } else if (!send_descriptor(control_.number, theirs.number)) {
    response.status_ = ended_early_error();
  }
  const int socket = response.socket_.number;
  if (response.status_ && (!transfer_all(::send, socket, message.data(), message.size()) ||
                           ::shutdown(socket, SHUT_WR) != 0)) {
    response.status_ = ended_early_error();
  }
  return response;
}

std::unexpected<DataError> PythonProcess::ended_early_error() const {
  // The signal bounds the wait, and does not change the status of a child that is exiting.
  ::kill(*pid_, SIGKILL);
  siginfo_t end{};
  TEMP_FAILURE_RETRY(::waitid(P_PID, static_cast<id_t>(*pid_), &end, WEXITED | WNOWAIT));
  has_ended_ = true;
  if (end.si_code != CLD_EXITED || end.si_status > 128) {  // A shell reports a signal like this.
    return std::unexpected(
        DataError{.file = input_,
                  .reason = "the reader has ended early: it was killed, perhaps for lack of memory",
                  .cause = DataError::Cause::kUnreadable});
  }
  char tail[1024];
  const off_t first = std::max<off_t>(0, ::lseek(messages_.number, 0, SEEK_END) - std::ssize(tail));
  const ssize_t size = ::pread(messages_.number, tail, sizeof tail, first);
  std::string reason = "exit code " + std::to_string(end.si_status);
  for (std::string_view lines(tail, tail + std::max<ssize_t>(size, 0)); !lines.empty();) {
    reason = take_line(lines);
  }
  // With this code, the child has explained why it cannot start.
  constexpr int kExplainedExit = 3;
  return file_error(
      input_, (end.si_status == kExplainedExit ? "" : "the reader has ended early: ") + reason);
}

std::optional<TextBuffer> PythonProcess::Response::next() {
  if (is_at_end_ || !status_) return std::nullopt;
  const StorageCall call(process_->input_, process_->pid_);
  struct {
    FrameType type;
    std::uint64_t size;
  } header{};
  TextBuffer frame;
  const bool has_header =
      transfer_all(::recv, socket_.number, reinterpret_cast<char*>(&header), sizeof header);
  if (has_header) frame.resize(header.size);
  if (!has_header || !transfer_all(::recv, socket_.number, frame.data(), frame.size())) {
    status_ = process_->ended_early_error();
  } else if (header.type == FrameType::kData) {
    return frame;
  } else if (header.type != FrameType::kEnd) {
    std::string_view reason = frame.view();
    const std::string file(take_until(reason, '\0'));
    status_ = file_error(file.empty() ? process_->input_ : file, std::string(reason));
    if (header.type == FrameType::kUnreadable) {
      status_.error().cause = DataError::Cause::kUnreadable;
    }
    if (header.type == FrameType::kInaccessible) {
      status_.error().cause = DataError::Cause::kInaccessible;
    }
  }
  is_at_end_ = true;
  return std::nullopt;
}

}  // namespace hogwild::sgd
