#pragma once
#include "storage/core/storage_cfg.h"

/* The commands that mount a storage at its `path`. Results are (transfer full). */

/* Absolute paths of the storage's files in /etc/pve; NULL if the file does not exist. */
typedef struct {
    const char *secret;
    const char *ceph_conf;
} MountFiles;

char **mount_command_cifs(const QSection *section, const MountFiles *files, GError **error);
char **mount_command_cephfs(const QSection *section, const MountFiles *files, GError **error);

/** mount_command_matches: whether a mount with this @source and @filesystem, as in /proc/mounts,
 * can be that of @section. A storage that was removed stays mounted, and its ID may be used again.
 */
bool mount_command_matches(const QSection *section, const char *source, const char *filesystem);

/** mount_command_options: (transfer full): @defaults, then the storage's `options`. An untrusted
 *  share also gets nodev and nosuid, which those cannot override. */
char *mount_command_options(const QSection *section, const char *defaults);
