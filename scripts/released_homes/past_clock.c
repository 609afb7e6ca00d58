// Sets the wall clock of a process back, through LD_PRELOAD. The node hangs at startup under libfaketime.
#define _GNU_SOURCE
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static const time_t SECONDS_BACK = 1000 * 24 * 60 * 60;

int clock_gettime(clockid_t clock, struct timespec *now) {
    int result = syscall(SYS_clock_gettime, clock, now);
    if (result == 0 && clock == CLOCK_REALTIME) {
        now->tv_sec -= SECONDS_BACK;
    }
    return result;
}
