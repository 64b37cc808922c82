#pragma once
#include "guest/power/lifecycle_priv.h"

/*
 * A guest's memory and devices in a volume, for snapshots with RAM and for suspending to disk: a
 * migration of QEMU's into a file. The guest runs on while its memory is written; only the rest is
 * written with its CPUs stopped.
 */

/** GuestRestFunc: called once all but the last part is written, with CPUs stopped and disks quiet:
 *  what is done to the disks now fits the saved state exactly. */
typedef bool (*GuestRestFunc)(Qmp *qmp, gpointer data, GError **error);

/** guest_state_save: returns with the guest's CPUs stopped, on success and on failure: the caller
 *  lets it run on, or ends it. @rest is not called if it fails before.
 *  @length: (out) (optional): of the state, in bytes; not positive if that is unknown */
bool guest_state_save(const GuestCall *call, const char *path, GuestRestFunc rest, gpointer data,
                      int64_t *length, GError **error);

/** guest_state_load: into a QEMU that was started with `-incoming defer`; it stays stopped. */
bool guest_state_load(const GuestCall *call, Qmp *qmp, const char *path, GError **error);

/** guest_state_storage: (transfer full): where a VM's memory is saved: @storage (nullable), else
 *  `vmstatestorage`, else where its disks are, shared storage first, else `local`. */
char *guest_state_storage(StorageSet *set, const GuestSection *section, const char *storage);

/** guest_state_alloc: a volume for the state of @section's guest, on guest_state_storage(@wanted).
 *  @name: "state-NAME". Returns: (transfer full): the volume id */
char *guest_state_alloc(const GuestCall *call, StorageSet *set, const GuestSection *section,
                        const char *wanted, const char *name, GError **error);

/** guest_state_describe: writes into @to what the guest that runs with @main needs to go on from a
 *  state that is saved now: machine, CPU and cards as QEMU was told. */
bool guest_state_describe(const GuestCall *call, const GuestSection *main, GuestSection *to,
                          GError **error);
