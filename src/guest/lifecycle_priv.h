#pragma once
#include "guest/core/qemu_args.h"
#include "guest/file.h"
#include "guest/hold.h"
#include "guest/lifecycle.h"
#include "guest/operation/stored.h"
#include "guest/process.h"
#include "guest/qmp.h"
#include "guest/record.h"
#include "storage/storage.h"

#define GUEST_PROOF_MS 10000 /* a large guest frees its memory for seconds before it is gone */

void guest_say(const GuestCall *call, const char *format, ...) G_GNUC_PRINTF(2, 3);

void guest_say_nothing(const char *line, gpointer data); /* a GuestCall.say */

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

/* ------------------------------------------------------------------ the run record */

bool guest_is_guarded(const GuestCall *call); /* under HA: a lease's generation stands for it */

/** guest_settle_record: what is on record of @call's guest, after clearing a run of this node and
 *  boot that has ended. Errors: Q_ERROR_BUSY, Q_ERROR_CONFLICT: it may live somewhere. */
bool guest_settle_record(const GuestCall *call, GuestRecord *record, GError **error);

/** guest_claim: the commit of S40: run record @start_id, with @text as configuration if it differs
 *  (it drops the volumes @dropped, which may be NULL),
 *  on condition that neither file, @record nor lease has changed. After an unknown outcome it is
 *  true only once our record has been seen. */
bool guest_claim(const GuestCall *call, const GuestFile *file, const char *text, GPtrArray *dropped,
                 const GuestRecord *record, const char *start_id, GError **error);

/* ------------------------------------------------------------------ parts of a start */

typedef struct {
    const char *machine;  /* (nullable): set before: type to run with, whatever is configured */
    const char *nets_mtu; /* (nullable): likewise, as in GuestHardware */
    const char *cpu;      /* (nullable): likewise */
    bool defers_locks;    /* set before: guest_disks_open_unlocked() is used */
    char *cpu_here;       /* guest_cpu_continue() of it */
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

/** guest_has_only_orphans: the gates of @vmid have processes, such as a hook script's helpers, but
 *  neither QEMU nor a task. */
bool guest_has_only_orphans(uint32_t vmid);

/** guest_end_orphans: kills them as a stop does, if the run record is this node's. The caller has
 *  the VM's file lock, and is outside the gate. */
bool guest_end_orphans(const GuestCall *call, GError **error);

/** guest_enter_gate: S41. @outside: (out) (transfer full) (nullable): where we came from; NULL:
 *  no gates on this machine, which is said, and refused to a guarded guest.
 *  @beside: the VM runs, and outlives this task */
bool guest_enter_gate(const GuestCall *call, bool beside, char **outside, GError **error);

/** guest_build: volumes opened, bridges seen, command line made. */
bool guest_build(const GuestCall *call, const GuestSection *section, GuestBuild *build,
                 GError **error);

/** guest_suspend_settle: after a hibernation: ends QEMU if its memory is committed as saved, or
 *  else takes the saved memory out of the configuration. */
bool guest_suspend_settle(const GuestCall *call, GError **error);

/** guest_share_cpu: `cpulimit` and `cpuunits` of @section, for the running guest; says if it cannot
 */
void guest_share_cpu(const GuestCall *call, const GuestSection *section);

/** guest_running_machine: (transfer full): "pc-i440fx-7.2", as the running QEMU says */
char *guest_running_machine(uint32_t vmid, GError **error);

/** guest_run_qemu: ports, then QEMU, stopped, with @start_id in its environment. @urgent: see
 * guest_launch(). */
bool guest_run_qemu(const GuestCall *call, const GuestSection *section, const GuestCommand *command,
                    const char *start_id, bool urgent, GError **error);
/** guest_watch_memory: has the guest's balloon driver tell regularly how full its memory is; fine
 * if it has none. */
void guest_watch_memory(Qmp *qmp);
bool guest_set_links(Qmp *qmp, const GuestCommand *command, GError **error);

/** guest_undo_start: neither process nor port stays; leaves the gate for @outside (nullable). */
void guest_undo_start(const GuestCall *call, const char *outside);
