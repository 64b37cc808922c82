#pragma once
#include "guest/config/file.h"
#include "guest/config/record.h"
#include "guest/core/qemu_args.h"
#include "guest/operation/claim.h"
#include "guest/operation/hold.h"
#include "guest/operation/stored.h"
#include "guest/operation/write.h"
#include "guest/power/lifecycle.h"
#include "guest/qemu/process.h"
#include "guest/qemu/qmp.h"
#include "storage/storage.h"

/** guest_power_off: asks the guest to, and waits. @file NULL: its configuration cannot be read.
 *  Returns: true if it has, or has ended; its QEMU may still be there */
bool guest_power_off(const GuestCall *call, const GuestFile *file, int timeout_s, GError **error);

/** guest_finish: after the end of QEMU: kills what is left in the gate, proves it dead, removes
 *  ports and sockets, clears this node's run record (if @cfs can be asked). */
bool guest_finish(const GuestCall *call, GError **error);

/** guest_remove_traces: ports, sockets and shared memory of a guest that does not run. */
void guest_remove_traces(const GuestCall *call);

/** guest_runs_for_backup: a backup has locked the guest, and there is a QEMU of it, perhaps with
 * its CPUs halted. */
bool guest_runs_for_backup(const GuestCall *call);

/* ------------------------------------------------------------------ parts of a start */

typedef struct {
    const char *machine;  /* (nullable): set before: type to run with, whatever is configured */
    const char *nets_mtu; /* (nullable): likewise, as in GuestHardware */
    const char *cpu;      /* (nullable): likewise */
    bool is_padded;       /* likewise, if @machine is set */
    bool defers_locks;    /* set before: guest_disks_open_unlocked() is used */
    const struct LiveRestore *restore; /* (nullable): set before: its overlays replace volumes */
    char *cpu_here;                    /* guest_cpu_continue() of it */
    GuestHost host;
    GHashTable *volumes;
    GHashTable *mtus;
    GHashTable *pci;
    GHashTable *mapped;
    QSectionConfig *cpu_models;
    GuestCommand *command;
} GuestBuild;
void guest_build_clear(GuestBuild *build);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(GuestBuild, guest_build_clear)

/** guest_build: volumes opened, bridges seen, command line made. */
bool guest_build(const GuestCall *call, const GuestSection *section, GuestBuild *build,
                 GError **error);

/** guest_suspend_settle: after a hibernation: ends QEMU if its memory is committed as saved, or
 *  else takes the saved memory out of the configuration. */
bool guest_suspend_settle(const GuestCall *call, GError **error);

/** guest_share_cpu: `cpulimit` and `cpuunits` of @section, for the running guest; says if it cannot
 */
void guest_share_cpu(const GuestCall *call, const GuestSection *section);

typedef enum {
    GUEST_RUN_URGENT = 1 << 0,   /* see guest_launch() */
    GUEST_RUN_POSTCOPY = 1 << 1, /* the VM may arrive ahead of its memory */
} GuestRunFlags;

typedef struct {
    const GuestSection *section;
    const GuestCommand *command;
    const char *variable; /* as in guest_launch() */
    int timeout_ms;
    GuestRunFlags flags;
} GuestLaunch;

/** guest_launch_confined: starts the helpers and QEMU, confined unless the VM is exempt.
 *  @output: as in guest_launch() */
bool guest_launch_confined(const GuestCall *call, const GuestLaunch *launch, char **output,
                           GError **error);

/** guest_run_qemu: ports, then QEMU, stopped, with @start_id in its environment. */
bool guest_run_qemu(const GuestCall *call, const GuestSection *section, const GuestCommand *command,
                    const char *start_id, GuestRunFlags flags, GError **error);
/** guest_watch_memory: has the guest's balloon driver tell regularly how full its memory is; fine
 * if it has none. */
void guest_watch_memory(Qmp *qmp);
bool guest_set_links(Qmp *qmp, const GuestCommand *command, GError **error);

/** guest_undo_start: neither process nor port stays; leaves the gate for @outside (nullable). */
void guest_undo_start(const GuestCall *call, const char *outside);
