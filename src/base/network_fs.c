#include "base/network_fs.h"
#include <glib.h>

/* The first pattern that matches decides. */
static const struct {
    const char *pattern;
    QNetworkFs fs;
} types[] = {
    { "nfs", Q_NETWORK_FS_NFS },          { "nfs4", Q_NETWORK_FS_NFS },
    { "cifs", Q_NETWORK_FS_SMB },         { "smb3", Q_NETWORK_FS_SMB },
    { "ceph", Q_NETWORK_FS_CEPH },        { "fuse.ceph-fuse", Q_NETWORK_FS_CEPH_FUSE },
    { "ceph*", Q_NETWORK_FS_CEPH_OTHER }, { "fuse.ceph*", Q_NETWORK_FS_CEPH_OTHER },
};

QNetworkFs
q_network_fs_of(const char *type)
{
    for (size_t i = 0; i < G_N_ELEMENTS(types); i++) {
        if (g_pattern_match_simple(types[i].pattern, type)) {
            return types[i].fs;
        }
    }
    return Q_NETWORK_FS_NONE;
}
