#pragma once
#include "base/error.h"

/*
 * Debian ships OpenZFS as source, which DKMS builds for each kernel whose headers are installed.
 * DKMS skips any other kernel and reports success, and that kernel then boots without the pools.
 */
typedef enum {
    ZFS_MODULE_OK,
    ZFS_MODULE_MISSING,
    ZFS_MODULE_UNSIGNED,  /* and the kernel demands a signature */
    ZFS_MODULE_UNTRUSTED, /* signed with a key that is not enrolled */
} ZfsModuleState;

/* What the next boot will find. */
typedef struct {
    char *kernel;
    ZfsModuleState state;
    bool uses_dkms;
    bool lacks_headers;       /* DKMS cannot build for @kernel */
    bool lacks_later_headers; /* updates will bring kernels, but not their headers */
} ZfsBoot;

/** zfs_module_exists: whether modprobe would find the module under the kernel @release */
bool zfs_module_exists(const char *root, const char *release);

/** zfs_module_is_installed: whether the host has OpenZFS at all; zfs-fuse does not count. */
bool zfs_module_is_installed(const char *root, const char *running);

bool zfs_module_has_pools(const char *root); /* that are imported */

/** zfs_module_send_fault: (transfer full) (nullable): the version of the loaded module, if sending
 *  an encrypted dataset can damage its snapshots */
char *zfs_module_send_fault(const char *root);

/** zfs_boot_read: runs dpkg, and modinfo if the kernel demands signatures. */
ZfsBoot zfs_boot_read(const char *root, const char *running);
void zfs_boot_clear(ZfsBoot *boot);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(ZfsBoot, zfs_boot_clear)

/* These return (transfer full) (nullable): NULL if there is nothing to report. */
char *zfs_boot_fault(const ZfsBoot *boot);   /* why the next boot has no ZFS */
char *zfs_boot_warning(const ZfsBoot *boot); /* why a later one will have none */
char *zfs_boot_remedy(const ZfsBoot *boot);  /* commands; for the fault if there is one */
