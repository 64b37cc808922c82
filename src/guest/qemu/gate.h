#pragma once
#include <sys/types.h>
#include "base/cfs_generation.h"
#include "base/error.h"

/*
 * The gate of safety rule S41: a cgroup (v2) named by the lease generation under which a guest may
 * run, g-GEN/VMID, or u/VMID for guests that are not under HA ("unguarded", generation {0,0}).
 * Whoever starts a guest enters first, then checks, then executes QEMU, which inherits the place.
 * Ending a generation removes its folder: what comes too late finds nothing to enter.
 *
 * Nothing here touches /etc/pve or cfsd or waits on a socket: all of it may run at the local end
 * (S29).
 */
#define GATE_UNGUARDED ((CfsGeneration){ 0, 0 })

/** gate_root: Returns: (transfer full): the folder quorate.slice below the cgroup2 mount, made if
 *  missing. Errors: Q_ERROR_UNSUPPORTED: this machine has no cgroup2 */
char *gate_root(GError **error);

/** gate_open: makes the folder of @generation, by its lease's holder only (lrmd). Fine if there. */
bool gate_open(CfsGeneration generation, GError **error);

/**
 * gate_enter:
 *
 * Moves the calling process into the gate of @vmid. The process must be one that serves this guest
 * alone and then ends or becomes QEMU: a task, never a daemon.
 *
 * Errors: Q_ERROR_NOT_FOUND: the generation is over (or never was on this node): start nothing
 */
bool gate_enter(CfsGeneration generation, uint32_t vmid, GError **error);

/** gate_here: (transfer full): the cgroup folder that the calling process is in, for gate_leave().
 */
char *gate_here(GError **error);

/** gate_leave: moves the calling process out, once it can no longer start anything for the guest.
 */
bool gate_leave(const char *folder, GError **error);

/** gate_tidy: removes @vmid's folder if nobody is in it. */
void gate_tidy(CfsGeneration generation, uint32_t vmid);

/** gate_adopt: moves every process of @vmid, in whichever gate it is (also u/), into @generation's
 *  (S33: first this, then the guard), or with {0,0} back to u/. Fine if there is none. */
bool gate_adopt(uint32_t vmid, CfsGeneration generation, GError **error);

/** gate_release: moves the processes that @vmid has in @from's gate, and no others, to u/. */
bool gate_release(uint32_t vmid, CfsGeneration from, GError **error);

/* Suspension (S53, S56). A @vmid of 0 means the whole generation, whose gate is then closed. */
bool gate_set_frozen(CfsGeneration generation, uint32_t vmid, bool frozen, GError **error);
bool gate_is_frozen(CfsGeneration generation, uint32_t vmid); /* by its own setting */
/** gate_move_frozen: as gate_adopt(), which refuses a suspended VM, but into a frozen cgroup. */
bool gate_move_frozen(uint32_t vmid, CfsGeneration generation, GError **error);
/** gate_members: (transfer full) (element-type pid_t): @file is "cgroup.procs" or
 *  "cgroup.threads". NULL if it cannot be read. */
GArray *gate_members(CfsGeneration generation, uint32_t vmid, const char *file);
/** gate_sweep: for a generation that gate_close() has ended: removes what no suspended VM needs. */
void gate_sweep(CfsGeneration generation);

/** gate_limit_cpu: @cpus that the processes of @vmid may use in all (0: no limit), and their
 * @weight (1 to 10000) against others. It moves with them. Errors: Q_ERROR_UNSUPPORTED: this
 * machine's cgroup2 has no cpu controller */
bool gate_limit_cpu(uint32_t vmid, double cpus, int64_t weight, GError **error);

/** gate_prioritize: gives the cgroup five times the default CPU weight, or the default again. With
 *  much more, running VMs could not drain in time for a suspension (S53). Does nothing without the
 *  cpu controller. */
void gate_prioritize(CfsGeneration generation, uint32_t vmid, bool high);

typedef struct {
    CfsGeneration generation; /* {0,0}: unguarded */
    uint32_t vmid;
    bool populated; /* a process lives in it (a zombie does not) */
} Gate;

/** gate_list: Returns: (transfer full) (element-type Gate): every VMID folder of this node, sorted
 */
GPtrArray *gate_list(GError **error);

/** gate_generations: Returns: (transfer full) (element-type CfsGeneration): each g-GEN there, also
 * empty ones */
GPtrArray *gate_generations(GError **error);

/** gate_read: (transfer full): @file of the cgroup that @vmid runs in, "cpu.pressure"; "" if there
 * is none */
char *gate_read(uint32_t vmid, const char *file);

/** gate_empty: no process of @vmid in any gate of this node. false also if it cannot be read. */
bool gate_empty(uint32_t vmid);

/** gate_pids: (transfer full) (element-type pid_t): the processes of @vmid in all gates */
GArray *gate_pids(uint32_t vmid);

/**
 * gate_kill_guest:
 *
 * SIGKILL to everything in the gates of @vmid, proves it dead (S30: no process, and its TCP sockets
 * destroyed and seen gone; S60: no write left in the kernel's NFS client) and removes its folders.
 *
 * Returns: false with Q_ERROR_TIMEOUT if that is not proven after @wait_ms, not counting the time
 *   in which the kernel frees its memory
 */
bool gate_kill_guest(uint32_t vmid, int wait_ms, GError **error);

/** gate_kill_suspended: likewise, but does not wait for its memory (guest/qemu/gate_exit.h). */
bool gate_kill_suspended(uint32_t vmid, int wait_ms, GError **error);

/**
 * gate_close:
 *
 * Ends a whole generation, the local end of S29: kills all of g-GEN, proves it dead (S30) and
 * removes it. true also if it was not there: nothing can have entered. Suspended VMs
 * (guest/qemu/frozen.h) are spared; their gate stays, frozen. So it does while the kernel frees the
 * memory of a VM (guest/qemu/gate_exit.h); gate_sweep() removes it.
 *
 * Returns: false with Q_ERROR_TIMEOUT if that is not proven after @wait_ms: leave the watchdog
 * armed
 */
bool gate_close(CfsGeneration generation, int wait_ms, GError **error);
