#include "guest/operation/core/table.h"
#include <string.h>

#define NO OPERATION_NONE
#define SH OPERATION_SHARED
#define EX OPERATION_EXCLUSIVE
#define UNDONE OPERATION_UNDONE
#define COMPLETED OPERATION_COMPLETED
#define HELD OPERATION_HELD
#define POWER (OPERATION_URGENT | OPERATION_HAS_CHILDREN)

/* clang-format off */
static const OperationRow rows[OPERATION_KINDS] = {
    /*                               name                description                       lock         config graph run recovery */
    [OPERATION_START]            = { "start",            "a start",                        NULL,              EX, SH, SH, UNDONE,    POWER | OPERATION_DURING_RESTORE },
    [OPERATION_STOP]             = { "stop",             "a stop",                         NULL,              EX, SH, SH, UNDONE,    POWER | OPERATION_DURING_RESTORE },
    [OPERATION_REBOOT]           = { "reboot",           "a reboot",                       NULL,              NO, NO, NO, COMPLETED, POWER | OPERATION_DURING_RESTORE },
    [OPERATION_PAUSE]            = { "pause",            "a pause or resume",              NULL,              NO, NO, EX, UNDONE,    OPERATION_URGENT | OPERATION_DURING_BACKUP | OPERATION_DURING_RESTORE },
    [OPERATION_RESET]            = { "reset",            "a reset",                        NULL,              NO, NO, EX, COMPLETED, OPERATION_URGENT | OPERATION_DURING_RESTORE },
    [OPERATION_HIBERNATE]        = { "hibernate",        "hibernation",                    "suspending",      EX, EX, EX, UNDONE,    OPERATION_INTERRUPTS | OPERATION_NEEDS_DISKS },
    [OPERATION_CONFIGURE]        = { "configure",        "a change of the configuration",  NULL,              EX, SH, NO, UNDONE,    OPERATION_URGENT },
    [OPERATION_DISK_ATTACH]      = { "disk-attach",      "a change of a disk",             NULL,              EX, SH, NO, UNDONE,    OPERATION_ENDS_SYNC },
    [OPERATION_DISK_DETACH]      = { "disk-detach",      "the removal of a disk",          NULL,              EX, EX, NO, COMPLETED, OPERATION_INTERRUPTS },
    [OPERATION_DISK_IMPORT]      = { "disk-import",      "a disk import",                  NULL,              EX, NO, NO, UNDONE },
    [OPERATION_DISK_RESIZE]      = { "disk-resize",      "a disk resize",                  NULL,              EX, EX, NO, COMPLETED, OPERATION_INTERRUPTS | OPERATION_NEEDS_DISKS },
    [OPERATION_DISK_MOVE]        = { "disk-move",        "a disk move",                    NULL,              EX, EX, SH, UNDONE,    OPERATION_INTERRUPTS | OPERATION_NEEDS_DISKS },
    [OPERATION_DISK_REASSIGN]    = { "disk-reassign",    "the reassignment of a disk",     NULL,              EX, SH, NO, UNDONE,    OPERATION_ENDS_SYNC },
    [OPERATION_EFI_KEYS]         = { "efi-keys",         "the enrollment of EFI keys",     NULL,              EX, NO, NO, COMPLETED, OPERATION_HAS_CHILDREN },
    [OPERATION_SNAPSHOT]         = { "snapshot",         "a snapshot",                     "snapshot",        EX, SH, SH, UNDONE,    OPERATION_NEEDS_DISKS },
    [OPERATION_SNAPSHOT_IMAGE]   = { "snapshot-qcow2",   "a snapshot in a qcow2 image",    "snapshot",        EX, EX, SH, UNDONE,    OPERATION_NEEDS_DISKS },
    [OPERATION_SNAPSHOT_MEMORY]  = { "snapshot-memory",  "a snapshot with memory",         "snapshot",        EX, EX, SH, UNDONE,    OPERATION_INTERRUPTS | OPERATION_MAY_KEEP_SYNC | OPERATION_NEEDS_DISKS },
    [OPERATION_SNAPSHOT_DELETE]  = { "snapshot-delete",  "the removal of a snapshot",      "snapshot-delete", EX, EX, NO, COMPLETED, OPERATION_MAY_KEEP_SYNC | OPERATION_NEEDS_DISKS },
    [OPERATION_SNAPSHOT_FORCE]   = { "snapshot-force",   "the forced removal of a snapshot", "snapshot-delete", EX, SH, NO, COMPLETED, OPERATION_ENDS_SYNC },
    [OPERATION_ROLLBACK]         = { "rollback",         "a rollback",                     "rollback",        EX, EX, SH, HELD,      OPERATION_INTERRUPTS },
    [OPERATION_CLONE_STOPPED]    = { "clone-stopped",    "a clone",                        NULL,              SH, NO, NO, UNDONE },
    [OPERATION_CLONE_RUNNING]    = { "clone-running",    "a clone of the running VM",      NULL,              EX, EX, SH, UNDONE,    OPERATION_INTERRUPTS | OPERATION_NEEDS_DISKS },
    [OPERATION_CLONE_TARGET]     = { "clone-target",     "its creation as a clone",        "clone",           EX, NO, NO, UNDONE },
    [OPERATION_CREATE]           = { "create",           "its creation",                   "create",          EX, NO, NO, UNDONE,    OPERATION_OWNS_VM },
    [OPERATION_RESTORE]          = { "restore",          "a restore",                      NULL,              EX, EX, NO, UNDONE,    OPERATION_INTERRUPTS },
    [OPERATION_LIVE_RESTORE]     = { "live-restore",     "a live restore",                 "live-restore",    NO, SH, SH, COMPLETED, OPERATION_OWNS_VM },
    [OPERATION_RESTORE_DIVERGED] = { "restore-diverged", "a restore of diverged data",     "rollback",        EX, EX, NO, HELD,      OPERATION_INTERRUPTS },
    [OPERATION_TEMPLATE]         = { "template",         "its conversion to a template",   NULL,              EX, NO, NO, HELD },
    [OPERATION_DESTROY]          = { "destroy",          "its removal",                    "destroyed",       EX, EX, NO, HELD,      OPERATION_OWNS_VM | OPERATION_INTERRUPTS },
    [OPERATION_MIGRATE]          = { "migrate",          "a migration",                    "migrate",         EX, EX, SH, UNDONE,    OPERATION_INTERRUPTS | OPERATION_MAY_KEEP_SYNC | OPERATION_NEEDS_DISKS },
    [OPERATION_INCOMING]         = { "incoming",         "an incoming migration",          NULL,              EX, SH, NO, UNDONE,    POWER | OPERATION_INTERNAL },
    [OPERATION_BACKUP]           = { "backup",           "a backup",                       "backup",          NO, SH, SH, UNDONE,    OPERATION_CAPTURES | OPERATION_HAS_CHILDREN | OPERATION_NEEDS_DISKS },
    [OPERATION_REPLICATE]        = { "replicate",        "a replication run",              NULL,              NO, SH, SH, UNDONE,    OPERATION_CAPTURES | OPERATION_REPLICATES | OPERATION_URGENT },
    [OPERATION_VERIFY]           = { "verify",           "the verification of a replica",  NULL,              NO, SH, NO, UNDONE,    OPERATION_CAPTURES | OPERATION_REPLICATES | OPERATION_URGENT },
    [OPERATION_SYNC]             = { "sync",             "synchronous replication",        NULL,              NO, SH, SH, UNDONE,    OPERATION_UNLOCKED | OPERATION_URGENT },
    [OPERATION_CLEANUP]          = { "cleanup",          "a cleanup",                      NULL,              EX, NO, NO, COMPLETED, POWER | OPERATION_INTERNAL },
    [OPERATION_RECOVER]          = { "recover",          "a cleanup",                      NULL,              NO, SH, SH, COMPLETED, POWER | OPERATION_UNLOCKED | OPERATION_INTERNAL },
};
/* clang-format on */

const OperationRow *
operation_row(OperationKind kind)
{
    g_assert(kind < OPERATION_KINDS && rows[kind].name != NULL);
    return &rows[kind];
}

const OperationRow *
operation_row_named(const char *name)
{
    for (size_t i = 0; i < OPERATION_KINDS; i++) {
        if (g_strcmp0(rows[i].name, name) == 0) {
            return &rows[i];
        }
    }
    return NULL;
}

bool
operation_ends_sync(const OperationRow *row)
{
    return (row->graph == EX && (row->flags & OPERATION_MAY_KEEP_SYNC) == 0)
           || (row->flags & OPERATION_ENDS_SYNC) != 0;
}

bool
operation_needs_replicas(const OperationRow *row)
{
    return row->graph == EX || (row->flags & OPERATION_REPLICATES) != 0;
}

static bool
excludes(const OperationRow *a, const OperationRow *b)
{
    bool is_sync = b == &rows[OPERATION_SYNC];
    bool ignores_lock =
        is_sync || (b->flags & OPERATION_REPLICATES) != 0
        || (a == &rows[OPERATION_BACKUP] && (b->flags & OPERATION_DURING_BACKUP) != 0);

    if (a == &rows[OPERATION_LIVE_RESTORE]) {
        return (b->flags & OPERATION_DURING_RESTORE) == 0;
    }
    /* A backup needs the configuration at its start. */
    return (a->config == EX && b->config != NO) || (a->config != NO && b == &rows[OPERATION_BACKUP])
           || (a->graph == EX && b->graph != NO) || (a->run_state == EX && b->run_state == EX)
           || (operation_needs_replicas(a) && operation_needs_replicas(b))
           || (is_sync && (a == b || operation_ends_sync(a))) || (a->lock != NULL && !ignores_lock);
}

bool
operation_conflicts(const OperationRow *a, const OperationRow *b)
{
    return excludes(a, b) || excludes(b, a);
}

bool
operation_lock_is_cleared(const char *word)
{
    /* These two are states, not operations. */
    bool known = strcmp(word, "mounted") == 0 || strcmp(word, "suspended") == 0;

    for (size_t i = 0; i < OPERATION_KINDS; i++) {
        if (g_strcmp0(rows[i].lock, word) != 0) {
            continue;
        }
        if (rows[i].recovery == HELD || (rows[i].flags & OPERATION_OWNS_VM) != 0) {
            return false;
        }
        known = true;
    }
    return known;
}

char *
operation_manual(void)
{
    static const char *const access[] = { "-", "shared", "exclusive" };
    static const char *const recoveries[] = { "undone", "completed", "held" };
    GString *text = g_string_new("| operation | what it is | `lock:` | configuration | block graph "
                                 "| run state | if interrupted | can run beside |\n"
                                 "|---|---|---|---|---|---|---|---|\n");

    for (const OperationRow *row = rows; row < rows + OPERATION_KINDS; row++) {
        const char *separator = " ";

        if ((row->flags & OPERATION_INTERNAL) != 0) {
            continue;
        }
        g_string_append_printf(text, "| %s | %s | %s | %s | %s | %s | %s |", row->name,
                               row->description, row->lock != NULL ? row->lock : "-",
                               access[row->config], access[row->graph], access[row->run_state],
                               recoveries[row->recovery]);
        for (const OperationRow *other = rows; other < rows + OPERATION_KINDS; other++) {
            if ((other->flags & OPERATION_INTERNAL) == 0 && !operation_conflicts(row, other)) {
                g_string_append_printf(text, "%s%s", separator, other->name);
                separator = ", ";
            }
        }
        g_string_append(text, separator[0] == ' ' ? " - |\n" : " |\n");
    }
    return g_string_free(text, FALSE);
}
