#pragma once
#include "guest/power/lifecycle.h"

/* Why a QEMU exited without a request. It is not our child, so there is no wait status to read. */

/** guest_oom_kills: how many processes the kernel's OOM killer has killed since boot */
int64_t guest_oom_kills(void);

/** guest_crash_status: as waitpid() gives it; -1 if init has reaped the process and the kernel does
 *  not keep it. @pid_fd: of @process, readable */
int guest_crash_status(const GuestProcess *process, int pid_fd);

/** guest_crash_cause: (transfer full): "it was killed by signal 11 (Segmentation fault)".
 *  @status: or -1. @oom: the OOM killer has just killed a process. @output: (nullable): QEMU's */
char *guest_crash_cause(int status, bool oom, const char *output);

/** guest_crash_output: (transfer full) (nullable): the end of what the VM's QEMU printed */
char *guest_crash_output(uint32_t vmid);

/** guest_crash_report: records the event, and with @notifies logs and delivers it, in a thread of
 *  its own */
void guest_crash_report(uint32_t vmid, const char *cause, bool notifies);

/** guest_host_shutdown_report: likewise records that the running VMs will stop with the host, so
 *  that the summary does not take that for a failure */
void guest_host_shutdown_report(bool reboots);
