#pragma once
#include "base/data_position.h"
#include "base/json.h"
#include "storage/storage.h"
#include "sys/file.h"

/*
 * What a node wrote after its last replication and before it was lost exists nowhere else. When its
 * guest has gone on elsewhere and the node gets copies now, its own disks are set aside first: as
 * volumes of their own ("vm-100-diverged-1772226450-0"), so that nothing that becomes of the copy
 * touches them, with a record in /var/lib/quorate/diverged/NAME.json.
 */

/* The status key with a node's sets: NAME -> {position, time, size}. A set has `pending` until
 * the run that made it has ended, `exported` after an export, and in `blocks` the ID of a job whose
 * replica has no room beside it. */
#define DIVERGED_STATUS_KEY "diverged"

/* The `lock` of a VM during diverged_restore(). Older releases know it too. */
#define DIVERGED_RESTORE_LOCK "rollback"

/** diverged_name: an unused name for a set of VM @vmid: "diverged-100-1772226450". The caller holds
 *  replica_lock() until it has called diverged_keep(). */
char *diverged_name(uint32_t vmid, int64_t now_s);
uint32_t diverged_vmid(const char *name); /* 0: not the name of a set */

/** diverged_begin: creates the set @name, without volumes and unfinished. The other parameters are
 *  those of diverged_set_position(), and the VM's creation time. */
bool diverged_begin(const char *name, DataPosition position, int64_t time_s, int64_t vm_created_s,
                    GError **error);

/** diverged_unfinished: (transfer full) (nullable): the name of the unfinished set of VM @vmid */
char *diverged_unfinished(uint32_t vmid, int64_t *vm_created_s);

/** diverged_finish: no run continues the set any more. It is forgotten if it has no volume. */
bool diverged_finish(StorageSet *set, const char *name, GError **error);

/** diverged_kept: (transfer full) (nullable): the ID that @volid has in the set @name */
char *diverged_kept(const char *name, const char *volid);

/** diverged_set_position: after diverged_keep(). @time_s: of the data; 0: unknown */
bool diverged_set_position(const char *name, DataPosition position, int64_t time_s, GError **error);

/** diverged_read: (transfer full): the record of a set. Errors: Q_ERROR_NOT_FOUND */
JsonObject *diverged_read(const char *name, GError **error);
bool diverged_update(const char *name, JsonObject *members, GError **error); /* sets them in it */
bool diverged_forget(const char *name, GError **error); /* removes it, but no volume */

/** diverged_list: (transfer full): [{name, vmid, time, volumes: [{volid, kept, size}]}]
 *  kept: the volume that has it now */
JsonArray *diverged_list(void);

/** diverged_find: lists all local storages, and writes the records that were lost with a system
 * disk. They have `found`, and neither a position nor the original names. */
void diverged_find(StorageSet *set, CfsClient *cfs);

/** diverged_note_shortage: the replica of @job has no room on the storages of @volids (element-type
 *  utf8). The sets there are marked as blocking it. An empty @volids removes those marks. */
void diverged_note_shortage(const char *job, const GPtrArray *volids);

/** diverged_status_text: (transfer full): DIVERGED_STATUS_KEY for the @records of diverged_list().
 *  If they do not all fit, the oldest are left out. */
char *diverged_status_text(JsonArray *records);

/** diverged_export: copies the images of @name to @folder, and records that. */
bool diverged_export(StorageSet *set, const char *name, const char *folder, GError **error);
bool diverged_discard(StorageSet *set, CfsClient *cfs, const char *name, GError **error);
