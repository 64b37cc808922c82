#pragma once
#include "guest/config/call.h"
#include "guest/config/file.h"
#include "guest/operation/core/effect.h"
#include "storage/storage.h"

/*
 * This layer decides when an effect is undone, by which node and under which locks. The handlers
 * that do the work belong to higher layers, so each GuestCall brings a table of them.
 */

typedef struct {
    const GuestCall *call;
    const Effect *effect;
    bool is_own; /* the effect's operation is alive, and has its locks */

    /* Only for entries in /etc/pve. */
    StorageSet *set;
    GuestFile *file; /* (nullable): on whichever node */
    bool is_here;    /* @file is on this node */
} Undo;

/* Undoes or completes the effect, and is repeatable. After a failure, the entry stays. */
typedef bool (*UndoHandler)(const Undo *undo, GError **error);

/* At most one is set. If it does not apply, the entry ends without a call. */
typedef struct {
    UndoHandler in_qemu;    /* an entry in /run: while its QEMU runs and is not suspended by HA */
    UndoHandler in_storage; /* an entry in /etc/pve: wherever the VM is, and if it is gone */
    UndoHandler in_config;  /* an entry in /etc/pve: while the VM is on this node */
} UndoRow;

typedef struct UndoTable {
    UndoRow rows[EFFECT_KINDS];
    void (*start_vm)(const GuestCall *call);        /* completes an interrupted reboot */
    void (*unlock_snapshot)(const GuestCall *call); /* a partial snapshot has no entry */
} UndoTable;
