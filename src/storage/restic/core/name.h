#pragma once
#include "base/error.h"

/* The names of repositories and of backups. */

#define RESTIC_CATALOG "catalog"

/** restic_time_text: (transfer full): "2027-01-01T02:30:00Z" */
char *restic_time_text(int64_t time_s);
bool restic_time_parse(const char *text, int64_t *time_s); /* any time of RFC 3339 */

/** restic_volume_name: (transfer full): "backup/vm/100/2027-01-01T02:30:00Z" */
char *restic_volume_name(uint32_t vmid, int64_t time_s);

/** restic_volume_plain_length: of @name without its suffix. Backups that would have the same name
 *  differ by that: "backup/vm/100/2027-01-01T02:30:00Z-1a2b3c4d". */
size_t restic_volume_plain_length(const char *name);

/** restic_volume_parse: ignores a suffix. Errors: Q_ERROR_INVALID */
bool restic_volume_parse(const char *name, uint32_t *vmid, int64_t *time_s, GError **error);

/* A series is all backups of one VM: "CLUSTER-vm-VMID-CTIME". It is also the name of the VM's first
 * repository. One that replaces a damaged repository has ".2", ".3" and so on appended. */
typedef struct {
    char series[128];
    uint32_t vmid;
    unsigned generation; /* from 1 */
} ResticName;

ResticName restic_name_first(const char *cluster, uint32_t vmid, int64_t created_s);
char *restic_name_text(const ResticName *name); /* (transfer full) */
bool restic_name_parse(const char *text, ResticName *name);
char *restic_name_cluster(const ResticName *name); /* (transfer full) */
