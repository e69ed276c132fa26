// An LD_PRELOAD library that shifts the wall clock by the seconds in the file named by E2E_CLOCK.
// libfaketime does not work here: it also shifts steady-clock timers, so some never fire.
#define _GNU_SOURCE
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec* now) {
  const int result = (int)syscall(SYS_clock_gettime, clock, now);
  FILE* const file = clock == CLOCK_REALTIME ? fopen(getenv("E2E_CLOCK"), "r") : NULL;
  long ahead = 0;
  if (file != NULL) {
    if (fscanf(file, "%ld", &ahead) == 1) now->tv_sec += ahead;
    fclose(file);
  }
  return result;
}
