#pragma once
#include "guest/qemu/process.h"

/* Marks the processes that Quorate kills, so that the LRM can tell that from a crash. */

void guest_kill_mark(pid_t pid); /* before the signal */

/** guest_kill_is_marked: for a process that has exited. Also removes old marks. */
bool guest_kill_is_marked(const GuestProcess *process);

/*
 * The QEMU processes that a start has set up are marked too. The LRM scans for new processes only
 * once a second, and finds by these marks the ones that have crashed before.
 */

typedef struct {
    uint32_t vmid;
    GuestProcess process;
} GuestStartMark;

void guest_start_mark(uint32_t vmid);

/** guest_start_unmark: call it before stopping QEMU. That exit is not a crash, even if the LRM
 *  does not receive its events yet. */
void guest_start_unmark(uint32_t vmid);

/** guest_start_marks: (transfer full) (element-type GuestStartMark). Also removes old marks. */
GArray *guest_start_marks(void);

bool guest_start_mark_take(const GuestProcess *process); /* removes it; false: it has none */

/*
 * How a VM's last run on this node has ended, for the process that removes its run record, however
 * much later that is. A run without a mark has crashed unnoticed.
 */

typedef enum : uint8_t { GUEST_END_UNNOTICED, GUEST_END_REQUESTED, GUEST_END_CRASHED } GuestEnd;

void guest_end_request(uint32_t vmid); /* before QEMU is stopped */
void guest_end_unmark(uint32_t vmid);  /* when a new QEMU is set up */

/** guest_end_notice: marks a crash, unless the run has a mark. Returns: the earlier state, so only
 *  one caller gets GUEST_END_UNNOTICED */
GuestEnd guest_end_notice(uint32_t vmid);
