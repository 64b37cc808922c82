#pragma once
#include "backup/restic/copy.h"

/*
 * Copies the backups of one storage to another. A backup is identified by its series and its time,
 * so a copy has the volume name of its original, and a repeated sync skips it. Nothing is deleted
 * because the source lacks it; only the target's own retention deletes.
 */

typedef struct {
    const QSection *source, *target;
    uint32_t vmid;    /* 0: all */
    bool with_config; /* root's decision: the target gets the archives of `pvecm backup` */
    ResticCopy copy;
    void (*warn)(const char *line, gpointer data); /* with @copy.data */
} ResticSync;

/** restic_sync: a VM that fails does not keep the others from their turn. */
bool restic_sync(const ResticSync *sync, GError **error);
