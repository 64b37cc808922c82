#include "sys/clock.h"
#include <sys/timex.h>
#include <time.h>
#include "sys/cluster_time.h"

static int64_t
read_ms(clockid_t id)
{
    struct timespec now;

    clock_gettime(id, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

int64_t
q_clock_boot_ms(void)
{
    return read_ms(CLOCK_BOOTTIME);
}

int64_t
q_clock_mono_ms(void)
{
    return read_ms(CLOCK_MONOTONIC);
}

int64_t
q_clock_raw_ms(void)
{
    return read_ms(CLOCK_MONOTONIC_RAW);
}

int64_t
q_clock_wall_s(void)
{
    return q_clock_wall_ms() / 1000;
}

int64_t
q_clock_wall_ms(void)
{
    int64_t base_ms;

    return q_cluster_time_base_ms(&base_ms) ? base_ms + q_clock_boot_ms() : read_ms(CLOCK_REALTIME);
}

bool
q_clock_is_set(void)
{
    struct timex state = { 0 };

    return adjtimex(&state) != TIME_ERROR;
}
