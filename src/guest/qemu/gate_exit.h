#pragma once
#include "base/error.h"

/*
 * Killed processes stay in their cgroup while the kernel frees their memory, which takes minutes
 * for a large VM. They can no longer execute by then. This proves that they can no longer write
 * either (S30):
 *
 * - Every thread is inside the kernel's exit, which it enters only after its last system call.
 * - Their asynchronous requests (aio=native) have completed.
 * - The kernel has taken back and disabled the PCI devices that were passed through.
 *
 * What cannot be examined is not proven, and then only an empty cgroup is a proof.
 */
typedef struct GateExit GateExit;

GateExit *gate_exit_new(void);
void gate_exit_free(GateExit *exits);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(GateExit, gate_exit_free)

/** gate_exit_prepare: examines the frozen processes of @cgroups (element-type char *). Call it
 *  before they are killed. Waits at most 250 ms. */
void gate_exit_prepare(GateExit *exits, const GPtrArray *cgroups);

/** gate_exit_is_harmless: whether the above holds for all that is left in @cgroups. The result for
 *  each process is noted in /run, for a later proof by another process. */
bool gate_exit_is_harmless(GateExit *exits, const GPtrArray *cgroups);

/** gate_exit_work: the CPU time of the exiting threads in @cgroups, a count for sys/progress.h.
 *  0 if there is none, or if another thread of a process is there. */
uint64_t gate_exit_work(const GPtrArray *cgroups);
