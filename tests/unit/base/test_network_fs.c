#include <glib.h>
#include "base/network_fs.h"

static void
test_types(void)
{
    static const struct {
        const char *type;
        QNetworkFs fs;
    } cases[] = {
        { "", Q_NETWORK_FS_NONE },
        { "nfsd", Q_NETWORK_FS_NONE },
        { "fuse", Q_NETWORK_FS_NONE },
        { "ext4", Q_NETWORK_FS_NONE },
        { "nfs", Q_NETWORK_FS_NFS },
        { "nfs4", Q_NETWORK_FS_NFS },
        { "cifs", Q_NETWORK_FS_SMB },
        { "smb3", Q_NETWORK_FS_SMB },
        { "ceph", Q_NETWORK_FS_CEPH },
        { "fuse.ceph-fuse", Q_NETWORK_FS_CEPH_FUSE },
        { "fuse.ceph", Q_NETWORK_FS_CEPH_OTHER },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("'%s'", cases[i].type);
        g_assert_cmpint(q_network_fs_of(cases[i].type), ==, cases[i].fs);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/base/network-fs/types", test_types);
    return g_test_run();
}
