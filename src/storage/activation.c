#include "storage/activation.h"
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>
#include "storage/core/volume_id.h"
#include "storage/plugins/plugin.h"
#include "storage/storage.h"
#include "storage/volume_handle.h"

enum { ACTIVATION_TRIES = 5 };

struct StorageUse {
    Storage *storage; /* NULL for an absolute path */
    VolumeId *id;
    StorageHandle *handle;
    int fd; /* keeps the device active, or -1 */
};

static bool
needs_closing(const Storage *storage)
{
    return storage != NULL && storage_plugin(storage)->close != NULL && storage_is_shared(storage);
}

char *
storage_open_path(StorageSet *set, const char *volid, char **format, char **content, GError **error)
{
    if (volid[0] != '/') {
        g_autoptr(VolumeId) id = volume_id_parse(volid, error);
        Storage *storage = id != NULL ? storage_get(set, volume_id_storage(id), error) : NULL;

        if (storage == NULL || !storage_activate(storage, error)
            || !storage_open(set, volid, error)) {
            return NULL;
        }
    }
    return storage_path(set, volid, format, NULL, content, error);
}

void
storage_close(StorageSet *set, uint32_t vmid)
{
    g_autoptr(GPtrArray) ids = storage_set_ids(set);

    for (guint i = 0; i < ids->len; i++) {
        const Storage *storage = storage_get(set, ids->pdata[i], NULL);

        if (needs_closing(storage)) {
            storage_plugin(storage)->close(storage_section(storage), vmid, NULL);
        }
    }
}

StorageUse *
storage_use(StorageSet *set, const char *volid, GError **error)
{
    g_autoptr(StorageUse) use = g_new0(StorageUse, 1);

    use->fd = -1;
    use->id = volid[0] != '/' ? volume_id_parse(volid, NULL) : NULL;
    use->storage = use->id != NULL ? storage_get(set, volume_id_storage(use->id), NULL) : NULL;
    /* A parallel clone of the same template may end, and deactivate it, before it is opened. */
    for (int try = 0; try < ACTIVATION_TRIES; try++) {
        g_autofree char *path = storage_open_path(set, volid, NULL, NULL, error);

        storage_handle_free(use->handle);
        use->handle = path != NULL ? storage_handle_at(set, volid, path, error) : NULL;
        if (use->handle == NULL) {
            return NULL;
        }
        if (!needs_closing(use->storage) || path[0] != '/') {
            return g_steal_pointer(&use);
        }
        use->fd = open(path, O_RDONLY | O_CLOEXEC);
        if (use->fd >= 0) {
            return g_steal_pointer(&use);
        }
    }
    q_set_error_errno(error, errno, "cannot open volume '%s'", volid);
    return NULL;
}

const char *
storage_use_path(const StorageUse *use)
{
    return storage_handle_address(use->handle);
}

const StorageHandle *
storage_use_handle(const StorageUse *use)
{
    return use->handle;
}

void
storage_use_end(StorageUse *use)
{
    if (use == NULL) {
        return;
    }
    if (use->fd >= 0) {
        close(use->fd);
        storage_plugin(use->storage)
            ->close(storage_section(use->storage), 0, volume_id_name(use->id));
    }
    volume_id_free(use->id);
    storage_handle_free(use->handle);
    g_free(use);
}
