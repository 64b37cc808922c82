#include "storage/volume/allocate.h"
#include "base/property_string.h"
#include "storage/config/lock.h"
#include "storage/core/type.h"
#include "storage/plugins/plugin.h"
#include "storage/volume/deletion_gate.h"
#include "storage/volume/lvm_space.h"
#include "storage/volume/move_note.h"
#include "storage/volume/reserve.h"
#include "storage/volume/stage.h"

#define CLOUDINIT_MAX_BYTES (4 << 20)
#define KEEP_FREE_PERCENT 5 /* no new image on a storage with less room than this */

bool
storage_check_makes_images(StorageSet *set, const char *id, GError **error)
{
    const QSection *section = storage_set_section(set, id, error);
    const StoragePlugin *plugin =
        section != NULL ? storage_plugin_find(q_section_type(section)) : NULL;

    if (section == NULL) {
        return false;
    }
    g_auto(GStrv) contents = storage_section_content(section);
    if (plugin != NULL && plugin->reserve == NULL) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "storage '%s': volumes of type '%s' must be created on its server", id,
                           q_section_type(section));
    }
    return g_strv_contains((const char *const *)contents, "images")
           || q_set_error(error, Q_ERROR_INVALID,
                          "storage '%s' does not support content type 'images'", id);
}

/* Images grow as they are written: one larger than the storage can never be filled, one that is
 * allocated in full must fit now. */
static bool
check_room(Storage *storage, const char *name, const char *format, uint64_t size_bytes,
           GError **error)
{
    bool whole = !storage_is_thin(storage, format);
    StorageStatus status;

    storage_status(storage, &status);
    g_autofree char *why = status.why;
    if (!status.active) {
        return q_set_error(error, Q_ERROR_IO, "%s", why != NULL ? why : "is not usable");
    }
    g_autofree char *wanted = g_format_size_full(size_bytes, G_FORMAT_SIZE_IEC_UNITS);
    g_autofree char *free_text = g_format_size_full(status.avail_bytes, G_FORMAT_SIZE_IEC_UNITS);
    if (size_bytes > (whole ? status.avail_bytes : status.total_bytes)) {
        return q_set_error(error, Q_ERROR_FULL, "no space for an image of %s: %s are free", wanted,
                           free_text);
    }
    /* A failover creates the VM's cloud-init drive, which does not grow. */
    if (name != NULL && q_matches("vm-\\d+-cloudinit(\\.\\w+)?", name)
        && size_bytes <= MIN(status.avail_bytes, CLOUDINIT_MAX_BYTES)) {
        return true;
    }
    return status.avail_bytes >= status.total_bytes / 100 * KEEP_FREE_PERCENT
           || q_set_error(error, Q_ERROR_FULL,
                          "nearly full: only %s are free; remove something before you add an image",
                          free_text);
}

static char *
allocate(StorageSet *set, CfsClient *cfs, const char *id, uint32_t vmid, const char *name,
         const char *format, uint64_t size_bytes, StorageFill fill, StorageRecord record,
         gpointer data, GError **error)
{
    Storage *storage = storage_get(set, id, error);
    g_autofree char *reserved = NULL;

    if (storage == NULL || !storage_activate(storage, error)) {
        return NULL;
    }
    g_autofree char *standard = storage_section_format(storage_section(storage));
    const char *wanted = format != NULL ? format : standard;
    if (!storage_check_makes_images(set, id, error)) {
        return NULL;
    }
    lvm_space_sweep(storage, cfs);
    if (!check_room(storage, name, wanted, size_bytes, error)) {
        lvm_space_explain_full(storage, error);
        storage_blame(error, id);
        return NULL;
    }
    g_autoptr(LvmSpace) space = NULL;
    if (lvm_space_is_needed(storage) && fill == STORAGE_FILL_ZEROS) {
        space = lvm_space_new(storage, cfs, vmid, name, wanted, size_bytes, error);
        if (space == NULL) {
            return NULL;
        }
    }
    {
        g_autoptr(StorageLock) lock =
            storage_lock(cfs, storage_section(storage), STORAGE_LOCK_WAIT_MS, error);
        g_autofree char *chosen = g_strdup(name);

        if (lock != NULL
            && storage_choose_name(set, storage, cfs, vmid, wanted, &chosen, record, data, error)) {
            reserved = space != NULL
                           ? lvm_space_reserve(space, vmid, chosen, error)
                           : storage_plugin(storage)->reserve(storage_section(storage), vmid,
                                                              chosen, wanted, size_bytes, error);
        }
    }
    if (reserved == NULL) {
        return NULL;
    }
    g_autofree char *volid = g_strdup_printf("%s:%s", id, reserved);
    const StoragePlugin *plugin = storage_plugin(storage);
    /* Callers write to a new volume at once: its device must be there. */
    if ((plugin->make != NULL
         && !plugin->make(storage_section(storage), reserved, wanted, size_bytes, error))
        || (plugin->open != NULL && !plugin->open(storage_section(storage), reserved, error))
        || (lvm_space_is_needed(storage) && space == NULL
            && !lvm_space_zero_tail(storage, reserved, size_bytes, error))) {
        g_autoptr(StorageLock) lock =
            storage_lock(cfs, storage_section(storage), STORAGE_LOCK_WAIT_MS, NULL);

        if (lock != NULL) {
            plugin->free(storage_section(storage), reserved, NULL);
        }
        storage_blame(error, id);
        return NULL;
    }
    return g_steal_pointer(&volid);
}

char *
storage_alloc(StorageSet *set, CfsClient *cfs, const char *id, uint32_t vmid, const char *name,
              const char *format, uint64_t size_bytes, GError **error)
{
    return storage_alloc_recorded(set, cfs, id, vmid, name, format, size_bytes, STORAGE_FILL_ZEROS,
                                  NULL, NULL, error);
}

char *
storage_alloc_recorded(StorageSet *set, CfsClient *cfs, const char *id, uint32_t vmid,
                       const char *name, const char *format, uint64_t size_bytes, StorageFill fill,
                       StorageRecord record, gpointer data, GError **error)
{
    Storage *storage = storage_get(set, id, NULL);

    g_assert(fill == STORAGE_FILL_ZEROS || record != NULL);
    if (storage != NULL && name != NULL && g_str_has_prefix(name, "base-")
        && storage_type_of(storage_section(storage))->layout != STORAGE_LAYOUT_FILES) {
        q_set_error(error, Q_ERROR_INVALID, "illegal name '%s' - should be 'vm-%u-*'", name, vmid);
        return NULL;
    }
    return allocate(set, cfs, id, vmid, name, format, size_bytes, fill, record, data, error);
}

char *
storage_alloc_replica(StorageSet *set, CfsClient *cfs, const char *id, uint32_t vmid,
                      const char *name, const char *format, uint64_t size_bytes, GError **error)
{
    return allocate(set, cfs, id, vmid, name, format, size_bytes, STORAGE_FILL_ZEROS, NULL, NULL,
                    error);
}

static bool
free_volume(StorageSet *set, CfsClient *cfs, const char *volid, bool is_replica, GError **error)
{
    g_autoptr(VolumeId) id = NULL;
    Storage *storage = storage_of_volume(set, volid, &id, error);

    if (storage == NULL || !storage_activate(storage, error)) {
        return false;
    }
    if (storage_plugin(storage)->free == NULL) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "'%s': volumes of type '%s' must be removed on its server", volid,
                           storage_type(storage));
    }
    if (!deletion_gate_pass(set, cfs, volid, DELETION_FREE, error)) {
        return false;
    }
    if (storage_plugin(storage)->wipe != NULL
        && !storage_plugin(storage)->wipe(storage_section(storage), volume_id_name(id), error)) {
        return false;
    }
    g_autoptr(StorageLock) lock =
        storage_lock(cfs, storage_section(storage), STORAGE_LOCK_WAIT_MS, error);
    if (lock == NULL) {
        return false;
    }
    if (storage_plugin(storage)->frees_unlocked) {
        g_clear_pointer(&lock, storage_unlock); /* it has shown that this node has quorum */
    }
    storage_move_note_forget(set, volid);
    if (is_replica && storage_plugin(storage)->free_replica != NULL) {
        return storage_plugin(storage)->free_replica(storage_section(storage), volume_id_name(id),
                                                     error);
    }
    return storage_plugin(storage)->free(storage_section(storage), volume_id_name(id), error);
}

bool
storage_free(StorageSet *set, CfsClient *cfs, const char *volid, GError **error)
{
    return free_volume(set, cfs, volid, false, error);
}

bool
storage_free_replica(StorageSet *set, CfsClient *cfs, const char *volid, GError **error)
{
    return free_volume(set, cfs, volid, true, error);
}
