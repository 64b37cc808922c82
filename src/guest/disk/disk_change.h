#pragma once
#include "guest/config/file.h"
#include "guest/power/lifecycle.h"
#include "storage/storage.h"

/* Disks of a guest that grow, move and change hands, while it runs or not. For tasks: they wait. */

/** guest_resize: @size: "40G", or "+10G" for more than now. Errors: Q_ERROR_INVALID "shrinking…" */
bool guest_resize(const GuestCall *call, const char *key, const char *size, const char *digest,
                  GError **error);

typedef struct {
    const char *key;     /* "scsi0", "unused1" */
    const char *storage; /* NULL: where it is */
    const char *format;  /* NULL: as it is, if the storage has that */
    bool delete;         /* the old volume; else it becomes an unused disk */
    int64_t kib_s;       /* 0: no limit */
    const char *digest;
} GuestMove;

/** guest_check_move: refuses what would move @volume to where it is, in the words that provisioning
 *  tools take for "done already". Cheap: looks at nothing but the name. */
[[nodiscard]] bool guest_check_move(const char *volume, const char *storage, const char *format,
                                    GError **error);

/** guest_move_disk: to another storage or format. The guest goes on meanwhile. */
bool guest_move_disk(const GuestCall *call, const GuestMove *move, GError **error);

/** guest_give_disk: @key of @call's guest becomes @target_key of guest @to on this node. Both are
 *  stopped, but for an unused disk. */
bool guest_give_disk(const GuestCall *call, const char *key, uint32_t to, const char *target_key,
                     GError **error);

/** guest_rescan: disks' real sizes, and images of the guest that its configuration does not name,
 * as unused disks. @dry_run: only says it. */
bool guest_rescan(const GuestCall *call, bool dry_run, GError **error);

/** guest_size_correct: completes an interrupted resize of @volume. */
bool guest_size_correct(const GuestCall *call, StorageSet *set, GuestFile *file, const char *volume,
                        GError **error);

/** guest_move_revert: the drive @key names @old again, and its present volume is deleted. */
bool guest_move_revert(const GuestCall *call, GuestFile *file, const char *key, const char *old,
                       GError **error);
