#include "storage/node/nfs_head.h"
#include <fcntl.h>
#include <nfsc/libnfs.h>
#include <string.h>

enum { REPLY_MS = 10000 };

ssize_t
nfs_head_read(const char *server, const char *path, void *into, size_t length, GError **error)
{
    struct nfs_context *context = nfs_init_context();
    g_autofree char *directory = g_path_get_dirname(path);
    const char *name = strrchr(path, '/');
    struct nfsfh *file = NULL;
    int got = -1;

    nfs_set_timeout(context, REPLY_MS);
    nfs_set_autoreconnect(context, 0);
    if (name != NULL && nfs_mount(context, server, directory) == 0
        && nfs_open(context, name, O_RDONLY, &file) == 0) {
        got = nfs_pread(context, file, 0, length, into);
        nfs_close(context, file);
    }
    if (got < 0) {
        q_set_error(error, Q_ERROR_IO, "cannot read %s:%s: %s", server, path,
                    nfs_get_error(context));
    }
    nfs_destroy_context(context);
    return MAX(got, -1);
}
