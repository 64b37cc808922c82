#pragma once
#include "guest/power/lifecycle_priv.h"

/*
 * The content of a guest's disk in another volume: by the storage when the guest does not run, by a
 * mirror in its QEMU when it does.
 */
typedef struct {
    const GuestCall *call;
    StorageSet *set;
    const GuestSection *section; /* as the guest runs, or would */
    int64_t kib_s;               /* 0: no limit */
    bool ends_with_vm; /* guest_copy_stopped() fails when the VM exits, so that it can start */
    bool is_live;      /* QEMU has the disk open */
} GuestCopy;

/** guest_copy_stopped: @snapshot (nullable): as the disk was then. Says how far it is. */
bool guest_copy_stopped(const GuestCopy *copy, const char *from, const char *snapshot,
                        const char *to, GError **error);

/**
 * guest_mirror_begin:
 * @key: the drive whose disk is copied, "scsi0"
 * @volume: the new one
 *
 * Returns when both are the same, and stay so: each write of the guest goes to both from now on.
 */
bool guest_mirror_begin(const GuestCopy *copy, const char *key, const char *volume, GError **error);

/** guest_mirror_target: (transfer full): a node of the volume that @key names, for a drive that
 * runs on another image so far */
JsonObject *guest_mirror_target(const GuestCopy *copy, const char *key, GError **error);

/** guest_mirror_keep: the guest goes on with its own; the copy is whole, and stays as it is now.
 *  Errors: it is not, whatever was said before */
bool guest_mirror_keep(const GuestCall *call, const char *key, GError **error);

/** guest_close_moved: closes the images that the drive @key has come to by a mirror, or was to, and
 *  that nothing uses any more: QEMU keeps them open by itself. */
void guest_close_moved(Qmp *qmp, const char *key);

/** guest_mirror_settle: undoes an EFFECT_MIRROR: pivots to its target if the configuration names
 *  that, and else cancels it. */
bool guest_mirror_settle(const GuestCall *call, const Effect *effect, GError **error);

/** guest_image_size: virtual size in bytes, as the guest sees it: of the running QEMU's image, or
 *  the storage's word. 0 with an error */
uint64_t guest_image_size(const GuestCopy *copy, const char *key, const char *volume,
                          GError **error);
