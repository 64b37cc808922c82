#pragma once
#include "cfs/client/client.h"

/* What every function that works on a VM is given: the VM, the cluster, options and a log. */
typedef struct GuestCall GuestCall;
struct GuestCall {
    CfsClient *cfs;
    uint32_t vmid;
    CfsGeneration generation; /* HA: this node's agent lease; {0,0}: not under HA */
    bool skiplock;            /* act in spite of `lock:` (root@pam only) */
    bool paused;          /* guest_start(): leave it paused, until the outer operation resumes it */
    int timeout_s;        /* 0: the default of the call */
    const char *state_of; /* guest_start(): go on from the memory saved in this snapshot */
    /** claim: (nullable): at a start, before disks are opened: copies of another node's that are
     *  here become the guest's own disks */
    bool (*claim)(const GuestCall *call, GError **error);
    /** check_disks: G6: refuses disks that are not the newest copy; no start or hold without it */
    bool (*check_disks)(const GuestCall *call, GError **error);
    /** begin_writes: (nullable): G1, Y1: under the run record @start_id, before the disks change */
    bool (*begin_writes)(const GuestCall *call, const char *start_id, GError **error);
    /** protect: (nullable): lets a synchronous job attach its mirrors before the guest runs */
    const struct GuestProtect *protect;
    bool requested;      /* by a user, which is consent to disks of unknown origin (A8) */
    bool replaces_disks; /* a hold skips both: its caller begins the branch once the new disks are
                            in place */
    /** undo: &guest_effects (guest/effects.h); no operation begins without it */
    const struct UndoTable *undo;
    void (*say)(const char *line,
                gpointer data); /* a line for the task log; NULL: standard output */
    gpointer data;
};

void guest_say(const GuestCall *call, const char *format, ...) G_GNUC_PRINTF(2, 3);

void guest_say_nothing(const char *line, gpointer data); /* a GuestCall.say */

bool guest_is_guarded(const GuestCall *call); /* under HA: a lease's generation stands for it */
