#pragma once
#include "guest/qemu/gate.h"

/* The process of a guest, found by what only it has: the pid file on its command line. */

/* The environment variable in which QEMU carries the start id of its run record (S39): readable for
 * as long as the process lives, whoever started it. */
#define GUEST_START_ENV "QUORATE_START"

#define GUEST_PROOF_MS 10000 /* a large guest frees its memory for seconds before it is gone */

typedef struct {
    pid_t pid;            /* 0: no process */
    uint64_t start_ticks; /* pid and ticks together name the process */
    int64_t uptime_s;
} GuestProcess;

/** guest_process: looks at VMID.pid and the process's command line, touches nothing else: quick,
 *  no QMP, no FUSE. Returns: true if QEMU of @vmid lives on this node. */
bool guest_process(uint32_t vmid, GuestProcess *process);

/** guest_running: as guest_process(), for those who only ask yes or no. */
bool guest_running(uint32_t vmid);

/** guest_list_running: (transfer full) (element-type uint32_t): sorted. Its cost follows the VMs
 * that run on this node, not those that are configured. */
GArray *guest_list_running(void);

char *guest_pid_path(uint32_t vmid);                               /* (transfer full) */
char *guest_process_start_id(pid_t pid);                           /* (transfer full) or NULL */
bool guest_process_wait(const GuestProcess *process, int wait_ms); /* true: it has ended */
void guest_process_signal(const GuestProcess *process, int number);
void guest_remove_run_files(uint32_t vmid); /* pid file and sockets of an ended QEMU */
