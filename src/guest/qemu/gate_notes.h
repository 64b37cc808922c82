#pragma once
#include "guest/qemu/sockets_priv.h"

/*
 * What /run remembers of a VM's gates, in one directory for each VM.
 *
 * - The IDs of its cgroups. A socket keeps the cgroup in which it was created, also after the VM
 *   has moved to another gate and after the socket was closed.
 * - The tasks that have entered its gate, which tells them from the helpers of a hook script.
 * - Its killed processes that are proven harmless (guest/qemu/gate_exit.h).
 */

/** gate_notes_path: (transfer full): the file @name in the directory of @vmid */
char *gate_notes_path(uint32_t vmid, const char *name);
/** gate_notes_create: does nothing if that file exists. */
bool gate_notes_create(uint32_t vmid, const char *name, const char *text, GError **error);
GArray *gate_notes_vmids(void); /* (transfer full) (element-type uint32_t) */

/** gate_notes_add_cgroup: call it before a process enters @directory, and before its removal. */
bool gate_notes_add_cgroup(uint32_t vmid, const char *directory, GError **error);

/** gate_notes_learn_cgroups: for a VM that an earlier release has started: adds the removed cgroups
 *  in which the sockets @held of its processes were created. */
bool gate_notes_learn_cgroups(uint32_t vmid, const GateSockets *held, GError **error);

/** gate_notes_cgroups: appends the IDs of the noted and the present cgroups of @vmid to @ids
 *  (element-type uint64_t). */
bool gate_notes_cgroups(uint32_t vmid, GArray *ids, GError **error);

/** gate_notes_forget_cgroups: for those of @ids that are removed and have no socket left. */
void gate_notes_forget_cgroups(uint32_t vmid, const GArray *ids);

void gate_notes_add_harmless(uint32_t vmid, pid_t pid, uint64_t start_ticks);
bool gate_notes_is_harmless(uint32_t vmid, pid_t pid, uint64_t start_ticks);

typedef enum {
    GATE_TASK_NONE,
    GATE_TASK_OWNS,   /* it starts or receives the VM, or has its disks while it is stopped */
    GATE_TASK_BESIDE, /* it works on the running VM, which outlives it (S62) */
} GateTask;

bool gate_notes_begin_task(uint32_t vmid, GateTask kind, GError **error); /* the calling process */
void gate_notes_end_task(uint32_t vmid);
GateTask gate_notes_task(uint32_t vmid, pid_t pid);

/** gate_notes_task_pids: (transfer full) (element-type pid_t): the tasks in the gates of @vmid, and
 *  their descendants there. */
GArray *gate_notes_task_pids(uint32_t vmid);
