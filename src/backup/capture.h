#pragma once
#include "backup/tracking.h"
#include "base/json.h"
#include "guest/config/file.h"
#include "guest/power/lifecycle.h"
#include "block/image.h"
#include "storage/storage.h"

/*
 * The disks of a VM at one instant. A running VM's QEMU saves the blocks that the VM overwrites in
 * scratch images (guest/qemu/filter.h); if it cannot, the capture breaks and the VM is
 * unaffected. The images of a stopped VM are read directly.
 */
typedef struct BackupCapture BackupCapture;

typedef struct {
    const GuestCall *call;
    StorageSet *set;
    const GuestSection *section;
    GPtrArray *volumes;       /* BackupVolume; the capture sets their formats */
    const char *scratch_dir;  /* (nullable): instead of the default place */
    bool pause;               /* pause the VM for the capture, and do not freeze its file systems */
    BackupTracking *tracking; /* (nullable): it must outlive the capture */
} BackupCaptureOptions;

/** backup_capture_take: under the VM's file lock. Resumes a VM that was started with
 *  GuestCall.paused. The end of the backup's operation removes what this adds to QEMU. */
BackupCapture *backup_capture_take(const BackupCaptureOptions *options, GError **error);
void backup_capture_free(BackupCapture *capture);

JsonArray *backup_capture_disks(const BackupCapture *capture); /* (transfer full): for the helper */
bool backup_capture_is_live(const BackupCapture *capture);     /* the VM was running */

/** backup_capture_check: Errors: Q_ERROR_CONFLICT: the VM was started or has stopped since;
 *  Q_ERROR_FULL: a scratch image is about to fill its file system */
[[nodiscard]] bool backup_capture_check(const BackupCapture *capture, GError **error);

/** backup_capture_connect: in the helper. @config: the text of the VM's configuration.
 *  @bitmap: (nullable): the disk's row names it */
ReplicationImage *backup_capture_connect(uint32_t vmid, const char *config, const char *key,
                                         const char *bitmap, GError **error);
