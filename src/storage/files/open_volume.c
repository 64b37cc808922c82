#include "storage/files/open_volume.h"
#include <errno.h>
#include <fcntl.h>
#include "storage/config/remembered.h"
#include "storage/files/open.h"

enum { PRIVATE_MODE = 0600 };

char *
storage_volume_untrusted_root(const char *path)
{
    g_autofree char *text = storage_remembered_config();
    g_autoptr(StorageConfig) config = storage_config_parse(text);

    if (text == NULL || storage_section_of_path(config, path) != NULL) {
        return storage_untrusted_root_of(config, path);
    }
    /* A disk that is given by its path can be on a share that is not a storage. */
    g_autofree char *root = NULL;
    g_free(storage_locate_path(path, &root));
    return root != NULL && storage_path_beneath(root, path) != NULL ? g_steal_pointer(&root) : NULL;
}

static int
open_untrusted(const char *root, const char *path, int flags)
{
    int fd = (flags & O_EXCL) == 0
                 ? storage_open_beneath(root, path, flags & ~(O_CREAT | O_NOFOLLOW), 0)
                 : -1;

    return fd < 0 && (flags & O_CREAT) != 0 && ((flags & O_EXCL) != 0 || errno == ENOENT)
               ? storage_open_beneath(root, path, flags | O_EXCL, PRIVATE_MODE)
               : fd;
}

int
storage_open_volume(const char *path, int flags, GError **error)
{
    char *root = storage_volume_untrusted_root(path);
    int fd = root != NULL ? open_untrusted(root, path, flags)
                          : open(path, flags | O_CLOEXEC, PRIVATE_MODE);
    int errnum = errno;

    if (fd < 0) {
        storage_open_error(error, errnum, path);
    }
    g_free(root);
    errno = errnum;
    return fd;
}
