#pragma once
#include "storage/core/owner.h"

/* Which backups stay: `prune-backups` of storage.cfg, "keep-last=3,keep-daily=7". */
typedef struct {
    int last, hourly, daily, weekly, monthly, yearly; /* all 0: everything stays */
} StoragePrune;

/** storage_prune_parse: Errors: Q_ERROR_INVALID for unknown words, and keep-all beside others */
bool storage_prune_parse(const char *text, StoragePrune *prune, GError **error);

typedef struct {
    const char *volid; /* "nas:backup/vzdump-qemu-100-2026_02_27-21_07_30.vma.zst", borrowed */
    bool is_protected;
    StorageOwner owner;
    const char *mark; /* (out): "keep", "remove", "protected", "renamed" (not named by a backup) */
    /* Read from the name: */
    char guest[24]; /* "qemu/100"; "" where the name is another */
    char made[20];  /* "2026_02_27-21_07_30" */
} StorageBackup;

/**
 * storage_prune: marks each of @backups (StorageBackup). For each guest and owner, newest first,
 * each option in the order above keeps the newest backup of the next N periods that no earlier one
 * covers.
 * A backup that is dated after @now (local time) is kept and not counted: its date or the clock is
 * wrong, and it must not displace newer ones.
 */
void storage_prune(const StoragePrune *prune, GPtrArray *backups, GDateTime *now);
