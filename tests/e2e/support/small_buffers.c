// An LD_PRELOAD library that grants socket buffers as most hosts do to a user without root.
// A test cannot lower net.core.rmem_max instead, because that limit applies to the whole machine.
#define _GNU_SOURCE
#include <errno.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

static const int kMaxBufferBytes = 208 * 1024;

int setsockopt(int socket, int level, int name, const void* value, socklen_t size) {
  if (level == SOL_SOCKET && (name == SO_RCVBUFFORCE || name == SO_SNDBUFFORCE)) {
    errno = EPERM;
    return -1;
  }

  const int is_buffer_size = level == SOL_SOCKET && (name == SO_RCVBUF || name == SO_SNDBUF);
  if (is_buffer_size && *(const int*)value > kMaxBufferBytes) value = &kMaxBufferBytes;
  return (int)syscall(SYS_setsockopt, socket, level, name, value, size);
}
