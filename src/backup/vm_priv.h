#pragma once
#include "backup/capture.h"
#include "backup/helper.h"
#include "backup/vm.h"
#include "storage/core/prune.h"
#include "storage/restic/core/name.h"

/* vm.c has the order of one VM's backup. A BackupFormat has what depends on the kind of target. */

enum { BACKUP_FINISH_STALL_MS = 4000 }; /* a task that is stopped is killed after 5 s */

typedef struct BackupFormat BackupFormat;

typedef struct {
    const BackupRequest *request;
    const BackupFormat *format;
    GHashTable *options;
    BackupLog *log;
    GuestCall call;
    BackupResult *result;
    BackupHook hook;
    ResticName first_repository;

    StorageSet *set;
    JsonObject *target; /* the request to the helper, which grows with each step */
    StoragePrune retention;
    int retention_count; /* the sum of its numbers; 0: keep all */
    GPtrArray *volumes;
    BackupCapture *capture;
    BackupTracking *tracking; /* (nullable) */
    int64_t ha_polled_ms;
    bool is_full;  /* a step has failed because the target is */
    char *partial; /* (nullable): the volume of its entry in the VM's journal */
} Backup;

/* In the order of their calls. @result: of the helper's step "prepare" or "write" */
struct BackupFormat {
    void (*describe)(Backup *backup);  /* (nullable) */
    void (*preparing)(Backup *backup); /* (nullable) */
    void (*prepared)(Backup *backup, JsonObject *result);
    bool (*locked)(Backup *backup, GError **error); /* (nullable) */
    void (*writing)(Backup *backup);
    void (*written)(Backup *backup, JsonObject *result);
    void (*copied)(Backup *backup); /* (nullable): the VM's operation is about to end */
    void (*end)(Backup *backup);    /* also after a failure at any point */

    /** make_room: (nullable): after a backup has failed on a full target. It ends that backup,
     *  unless it returns false because another attempt would be in vain. */
    bool (*make_room)(Backup *backup, const GError *failure);
};

extern const BackupFormat backup_format_vma, backup_format_restic;
