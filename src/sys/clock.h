#pragma once
#include <stdbool.h>
#include <stdint.h>

/* Milliseconds. Durations are measured on these; wall time is for people only (safety.md S24). */
int64_t q_clock_boot_ms(void); /* CLOCK_BOOTTIME: goes on while the machine sleeps */
int64_t q_clock_mono_ms(void); /* CLOCK_MONOTONIC: slewed by NTP */
int64_t q_clock_raw_ms(void);  /* CLOCK_MONOTONIC_RAW: the oscillator */
int64_t q_clock_wall_s(void);  /* unix time, as the nodes agree on it: sys/cluster_time.h */
int64_t q_clock_wall_ms(void);
bool q_clock_is_set(void); /* by NTP or the like: wall time can be relied upon */
