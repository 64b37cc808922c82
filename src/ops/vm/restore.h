#pragma once
#include "backup/archive.h"
#include "backup/vm_config.h"
#include "guest/config/file.h"
#include "ops/ops.h"

/* Restoring a VM from a backup archive. The caller makes a plan, checks the plan's values and the
 * permissions for them, and only then runs it. */

typedef struct {
    uint32_t vmid;
    const char *archive; /* as for backup_archive_open() */
    const char *storage; /* (nullable): for all disks */
    const char *pool;    /* (nullable) */
    GHashTable *keys;    /* override the archive's configuration; no disks */
    bool force;          /* replace the VM if it exists */
    bool unique;
    bool allows_damage; /* unreadable ranges of a restic backup become zeros */
    /* (nullable): "OLD:NEW,...", or one name for all. A map of storages precedes @storage. */
    const char *storage_map, *bridge_map;
    bool is_live, rehearses;     /* see restore_live.h */
    const char *rehearse_bridge; /* (nullable) */
} VmRestore;

typedef struct {
    VmRestore args;
    StorageSet *set;
    BackupArchive *archive;
    RestoreConfig *contents;   /* each disk has the storage and format of its new volume */
    GuestSection *section;     /* of @contents, with the overrides. New volumes are named as for a
                                * create: "STORAGE:1", "STORAGE:cloudinit" */
    GPtrArray *storages;       /* char *: of the new volumes */
    GuestFile *present;        /* (nullable): the VM that is replaced */
    bool is_other_vm;          /* the backup is of an earlier VM with the ID of @present */
    struct LiveRestore *live;  /* (nullable): borrowed: the VM starts on overlays */
    bool is_used;              /* a run has begun to change @section */
    JsonObject *pending_bytes; /* (nullable): storage -> what its live copy will write */
} VmRestorePlan;

/** vm_restore_find_present: @present: (out) (transfer full): NULL if the ID is free.
 *  Errors: the VM exists and cannot be replaced now */
bool vm_restore_find_present(Ops *ops, const VmRestore *args, GuestFile **present, GError **error);

/** vm_restore_takes_over: whether @present (nullable) is on an offline node, and moves to this one.
 */
bool vm_restore_takes_over(const Ops *ops, const GuestFile *present);

/** vm_restore_plan: reads the archive's header; changes nothing. @present: (transfer full) */
VmRestorePlan *vm_restore_plan(Ops *ops, const VmRestore *args, GuestFile *present, GError **error);
void vm_restore_plan_free(VmRestorePlan *plan);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(VmRestorePlan, vm_restore_plan_free)

/** vm_restore_keeps: whether the VM that is replaced has this value of @key already. For a restored
 *  disk, its options count, not its volume. */
bool vm_restore_keeps(const VmRestorePlan *plan, const char *key);

/** vm_restore_run: writes new volumes, switches the configuration in one update, and then frees the
 *  old ones. A failure rolls back, unless it is Q_ERROR_UNKNOWN. Must run in a task. */
bool vm_restore_run(Ops *ops, VmRestorePlan *plan, int64_t kib_s, GError **error);

/** vm_restore_verify: makes the checks of a restore that concern the archive @name alone.
 *  @lists_damage: logs all damage of a restic backup before it fails */
[[nodiscard]] bool vm_restore_verify(Ops *ops, const char *name, int64_t kib_s, bool lists_damage,
                                     GError **error);
