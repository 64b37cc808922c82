#pragma once
#include "ha/core/fencing/fence.h"

/*
 * Fence agents as child processes, by their convention: options as key=value lines on standard
 * input, judged by the exit status alone (0: done, or "on"; 2: "off"; else it failed). Passwords
 * are on no command line and in no log.
 *
 * A run tries one device after the other. All outlets of a device are asked at once; it has done it
 * when every one obeyed, and then every one says so on a fresh session (safety.md S35). Nothing of
 * a run outlives it: what hangs is killed, and children die with their parent.
 */
typedef struct FenceRun FenceRun;

typedef enum { FENCE_GOING, FENCE_DONE, FENCE_FAILED } FenceState;

typedef struct {
    /* Asked before each device: false with an error: the run ends there (S36). Nullable. */
    bool (*may_go_on)(gpointer data, GError **error);
    void (*ended)(gpointer data); /* nullable */
    gpointer data;
} FenceRunCalls;

/**
 * fence_run_new:
 * @tries: (element-type GPtrArray of HaFenceOutlet): referenced
 * @off: switch off, else on
 * @budget_ms: for all of it; each device gets an equal share of what is left
 */
FenceRun *fence_run_new(GPtrArray *tries, bool off, int64_t budget_ms, const FenceRunCalls *calls);

/** fence_run_free: kills what still runs, and waits for it. NULL is fine. */
void fence_run_free(FenceRun *run);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(FenceRun, fence_run_free)

FenceState fence_run_state(const FenceRun *run);
const char *fence_run_why(const FenceRun *run); /* of each device that failed; "" at first */

/** fence_reads_on: asks @outlets (element-type HaFenceOutlet) for their status and switches
 * nothing; runs the default main context meanwhile. Returns: one of them says that it is on */
bool fence_reads_on(GPtrArray *outlets, int64_t budget_ms);

/** fence_run_wait: runs the default main context until it has ended. */
bool fence_run_wait(FenceRun *run, GError **error);
