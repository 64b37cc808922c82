#include "storage/open_volume.h"
#include <errno.h>
#include "storage/open.h"

static char *config_text;
G_LOCK_DEFINE_STATIC(config_text);

void
storage_remember_config(const char *text)
{
    G_LOCK(config_text);
    g_free(config_text);
    config_text = g_strdup(text);
    G_UNLOCK(config_text);
}

int
storage_open_volume(const char *path, int flags, GError **error)
{
    G_LOCK(config_text);
    g_autoptr(StorageConfig) config = storage_config_parse(config_text);
    G_UNLOCK(config_text);
    g_autofree char *root = storage_untrusted_root_of(config, path);
    int fd = storage_open_beneath(root, path, flags, 0);

    if (fd < 0) {
        storage_open_error(error, errno, path);
    }
    return fd;
}
