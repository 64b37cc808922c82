#pragma once
#include "base/error.h"

/*
 * libguestfs's appliance, the VM whose kernel reads a guest's file systems. The library is loaded
 * at run time. All results come from the guest, and are not trusted.
 *
 * Several threads may share an appliance; its calls run one at a time. A path is the mount point of
 * an ApplianceVolume followed by a path within that.
 */
typedef struct Appliance Appliance;

/* A disk, partition, logical volume or RAID device. */
typedef struct {
    char *name; /* "scsi1", "scsi0-part2", "lvm-VG-LV" */
    char *type; /* as blkid reports it; "" if unknown */
    int64_t size_bytes;
    const char *obstacle; /* (nullable): why it cannot be read */
    char *device, *mount_point;
    bool is_mounted;
} ApplianceVolume;

typedef struct {
    char *name;
    bool is_readable; /* otherwise only the name is known */
    uint32_t mode, uid, gid;
    int64_t size_bytes, mtime_s, links, file_system, inode, device;
    char *target; /* of a symbolic link */
} ApplianceFile;

void appliance_file_free(ApplianceFile *file);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ApplianceFile, appliance_file_free)

/** appliance_check_installed: Errors: Q_ERROR_UNSUPPORTED, which names the packages */
[[nodiscard]] bool appliance_check_installed(GError **error);

/** appliance_build: builds the appliance in @directory from this host's packages and kernel, unless
 *  it is up to date. */
bool appliance_build(const char *directory, GError **error);

/** appliance_start: it lasts as long as the process. @exports: "drive-scsi0" and the like, of the
 *  NBD server at @socket. Writes go to an overlay, so that journals can be replayed. */
Appliance *appliance_start(const char *socket, char **exports, GError **error);

bool appliance_responds(Appliance *appliance);
int64_t appliance_busy_ms(Appliance *appliance); /* the duration of the running call, or 0 */

const GPtrArray *appliance_volumes(const Appliance *appliance); /* ApplianceVolume */
bool appliance_mount(Appliance *appliance, ApplianceVolume *volume, GError **error);

/* These return (transfer full), and do not follow a symbolic link at the end of @path, except for
 * appliance_list(). */
ApplianceFile *appliance_stat(Appliance *appliance, const char *path, GError **error);
GPtrArray *appliance_list(Appliance *appliance, const char *path, GError **error); /* sorted */
GHashTable *appliance_xattrs(Appliance *appliance, const char *path, GError **error);

/** appliance_read: 1 to @max_bytes of a regular file. The end of the file is an error. */
GBytes *appliance_read(Appliance *appliance, const char *path, int64_t offset, int64_t max_bytes,
                       GError **error);
