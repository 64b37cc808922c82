#pragma once
#include <stdint.h>
#include <sys/types.h>

/*
 * The time limit of work that grows with a disk or with memory. Such work may take any time; it
 * fails when a counter of what it has done has not changed for the limit.
 */
typedef struct {
    int limit_ms;
    uint64_t count;
    int64_t changed_ms;
} QProgress;

QProgress q_progress_start(int limit_ms);

/** q_progress_is_stalled: @count: any value that changes while the work proceeds */
bool q_progress_is_stalled(QProgress *progress, uint64_t count);

/** q_progress_of_process: a count of the I/O of @pid, so coarse that the keep-alive messages of a
 *  client that waits for its server hardly change it. 0 if there is no such process. */
uint64_t q_progress_of_process(pid_t pid);

/** q_progress_in_kernel: for a tool whose work the kernel does, such as discarding a volume. While
 *  @pid is in uninterruptible sleep, a count of its wake-ups and of the completed requests of the
 *  block devices that it has open; otherwise 0. */
uint64_t q_progress_in_kernel(pid_t pid);
