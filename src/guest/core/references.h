#pragma once
#include <stdint.h>
#include <glib.h>

/* Every place where the configuration file of a VM or container names a volume or a host path. */

typedef enum {
    VOLUME_USE_DISK,   /* a drive, the EFI disk, the TPM state, saved memory, a mount point */
    VOLUME_USE_CDROM,  /* the medium in a CD-ROM drive */
    VOLUME_USE_UNUSED, /* an `unusedN` entry */
    VOLUME_USE_BASE,   /* the base image of a linked clone */
} VolumeUse;

typedef struct {
    char *volume;   /* a volume ID or an absolute path */
    char *key;      /* "scsi0" */
    char *snapshot; /* NULL: the current configuration, or a pending change */
    VolumeUse use;
    bool pending;
    bool shared; /* the drive has the option shared=1 */
} VolumeReference;

/**
 * guest_references:
 * @destroyed: (out) (optional): the VM has `lock: destroyed`
 *
 * Reads @text leniently and without validating it: a line that guest_config_parse() rejects for one
 * bad option still protects its volume.
 *
 * Returns: (transfer full) (element-type VolumeReference): in the order of the file
 */
GPtrArray *guest_references(const char *text, bool *destroyed);

/** volume_reference_describe: (transfer full): "scsi0", "scsi1 (pending)", "snapshot one", "the
 * base of scsi0" */
char *volume_reference_describe(const VolumeReference *reference);
