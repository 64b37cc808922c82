#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include "cfs/client/queries.h"
#include "guest/config/history.h"
#include "guest/core/volumes.h"
#include "guest/fault/disk_list.h"
#include "guest/operation/operation_priv.h"
#include "guest/qemu/process.h"
#include "storage/node/zero.h"
#include "storage/volume/reserve.h"
#include "storage/volume/volume.h"

enum { COMMIT_TRIES = 8 };

static char *
stored_path(uint32_t vmid)
{
    return g_strdup_printf(EFFECT_DIR "/%u", vmid);
}

GPtrArray *
stored_read(CfsClient *cfs, uint32_t vmid, uint64_t *version, GError **error)
{
    g_autofree char *path = stored_path(vmid);
    g_autofree char *text = cfs_read_or_empty(cfs, path, version, error);

    return text != NULL ? effects_parse(text) : NULL;
}

bool
operation_journal_has_changed(CfsClient *cfs, uint32_t vmid, uint64_t version)
{
    uint64_t now = version;
    g_autoptr(GPtrArray) effects = stored_read(cfs, vmid, &now, NULL);

    return now != version;
}

static void
put(CfsClient *cfs, CfsTxn *txn, uint32_t vmid, const GPtrArray *effects, uint64_t version)
{
    g_autofree char *path = stored_path(vmid), *text = effects_text(effects);

    if (version == CFS_ABSENT) {
        g_autoptr(GPtrArray) present = cfs_list(cfs, EFFECT_DIR, NULL);

        if (present == NULL) {
            cfs_try_mkdir(cfs, "priv");
            cfs_try_mkdir(cfs, EFFECT_DIR);
        }
    }
    cfs_txn_if_version(txn, path, version);
    if (effects->len > 0) {
        cfs_txn_write(txn, path, text);
    } else {
        cfs_txn_remove(txn, path);
    }
}

static gboolean
has_id(gconstpointer effect, gconstpointer id)
{
    return strcmp(((const Effect *)effect)->id, id) == 0;
}

bool
stored_replace(CfsClient *cfs, uint32_t vmid, const char *id, const Effect *with, GError **error)
{
    for (int tries = 1;; tries++) {
        uint64_t version = CFS_ABSENT;
        g_autoptr(GPtrArray) effects = stored_read(cfs, vmid, &version, error);
        g_autoptr(GError) cause = NULL;

        if (effects == NULL) {
            return false;
        }
        guint place = effects->len;
        if (id != NULL && !g_ptr_array_find_with_equal_func(effects, id, has_id, &place)) {
            return q_set_error(error, Q_ERROR_NOT_FOUND, "the journal of VM %u has changed", vmid);
        }
        if (id != NULL) {
            g_ptr_array_remove_index(effects, place);
        }
        if (with != NULL) {
            g_ptr_array_insert(effects, (int)place, effect_copy(with));
        }
        CfsTxn *txn = cfs_txn_new();
        put(cfs, txn, vmid, effects, version);
        if (cfs_txn_commit(cfs, txn, NULL, &cause)) {
            return true;
        }
        if (cause->code != Q_ERROR_CONFLICT || tries == COMMIT_TRIES) {
            return q_propagate_error(error, &cause);
        }
    }
}

bool
operation_store(const GuestCall *call, const Effect *effect, GError **error)
{
    g_autoptr(Effect) stamped = operation_stamp(call->vmid, effect, error);

    return stamped != NULL && stored_replace(call->cfs, call->vmid, NULL, stamped, error);
}

bool
stored_remove(CfsClient *cfs, uint32_t vmid, EffectKind kind, const char *volume, GError **error)
{
    g_autoptr(GPtrArray) effects = stored_read(cfs, vmid, NULL, error);

    for (guint i = 0; effects != NULL && i < effects->len; i++) {
        const Effect *effect = effects->pdata[i];

        if (effect->kind == kind && g_strcmp0(effect->volume, volume) == 0) {
            return stored_replace(cfs, vmid, effect->id, NULL, error);
        }
    }
    return effects != NULL;
}

/* S14: an update whose result is unknown may still be committed, but it is conditional on the
 * journal that it has read. */
bool
stored_abandon(CfsClient *cfs, uint32_t vmid, const char *volume, GError **error)
{
    g_autoptr(GPtrArray) effects = stored_read(cfs, vmid, NULL, error);
    g_autoptr(GError) cause = NULL;

    for (guint i = 0; effects != NULL && i < effects->len; i++) {
        Effect *effect = effects->pdata[i];

        if (effect->kind == EFFECT_VOLUME_CREATED && !effect->abandoned
            && g_strcmp0(effect->volume, volume) == 0) {
            effect->abandoned = true;
            return stored_replace(cfs, vmid, effect->id, effect, &cause)
                   || cause->code == Q_ERROR_NOT_FOUND || q_propagate_error(error, &cause);
        }
    }
    return effects != NULL;
}

bool
operation_check_unreserved(CfsClient *cfs, StorageSet *set, uint32_t vmid, const char *volume,
                           GError **error)
{
    g_autoptr(VolumeResolver) resolver = volume_resolver_new(set);
    g_autoptr(GPtrArray) effects = stored_read(cfs, vmid, NULL, error);

    for (guint i = 0; effects != NULL && i < effects->len; i++) {
        const Effect *effect = effects->pdata[i];

        if (effect->kind != EFFECT_VOLUME_CREATED || effect->abandoned
            || !storage_effect_matches(resolver, effect_reserves, effect, volume)
            || g_str_equal(effect->node, cfs_client_node(cfs))) {
            continue;
        }
        g_autofree char *node = guest_find_node(cfs, vmid, NULL);
        if (g_strcmp0(node, effect->node) == 0) {
            return q_set_error(error, Q_ERROR_BUSY,
                               "'%s' is being written by an operation of VM %u on node '%s' (%s)",
                               volume, vmid, node,
                               effect->task != NULL ? effect->task : effect->operation);
        }
    }
    return effects != NULL;
}

/* ------------------------------------------------------------------ with the configuration */

static bool
add_stamped(GPtrArray *effects, uint32_t vmid, const Effect *effect, GError **error)
{
    Effect *stamped = operation_stamp(vmid, effect, error);

    if (stamped != NULL) {
        g_ptr_array_add(effects, stamped);
    }
    return stamped != NULL;
}

/* A volume that cannot be identified now is deleted only by this operation itself. */
static bool
add_dropped(GPtrArray *effects, CfsClient *cfs, uint32_t vmid, const GPtrArray *volumes,
            GError **error)
{
    g_autoptr(StorageSet) set = volumes->len > 0 ? storage_set_read(cfs, NULL) : NULL;

    for (guint i = 0; i < volumes->len; i++) {
        Effect dropped = { EFFECT_VOLUME_DROPPED, .volume = volumes->pdata[i] };

        if (!guest_volume_is_owned(dropped.volume, vmid)) {
            continue;
        }
        if (set != NULL) {
            stored_identify(set, dropped.volume, &dropped.number, &dropped.created, NULL);
        }
        if (!add_stamped(effects, vmid, &dropped, error)) {
            return false;
        }
    }
    return true;
}

bool
operation_amend(CfsClient *cfs, CfsTxn *txn, uint32_t vmid, const char *text,
                OperationUpdate update, uint64_t *version, GError **error)
{
    uint64_t read = CFS_ABSENT;
    g_autoptr(GPtrArray) effects = stored_read(cfs, vmid, &read, error);
    const char *writer = operation_owner(vmid);
    bool changed = false;

    if (effects == NULL || (writer != NULL && !operation_step(vmid, "commit", error))
        || !disk_list_amend(cfs, txn, vmid, text, error)) {
        return false;
    }
    if (version != NULL) {
        *version = read;
    }
    g_autoptr(GuestConfig) config = effects->len > 0 ? guest_config_parse(text) : NULL;
    g_autoptr(GPtrArray) named = config != NULL ? guest_disks_owned(config, vmid) : NULL;
    for (guint i = effects->len; i-- > 0;) {
        if (effect_is_committed(effects->pdata[i], writer,
                                guest_get(guest_config_main(config), "lock"), named)) {
            g_ptr_array_remove_index(effects, i);
            changed = true;
        }
    }
    guint kept = effects->len;
    if ((update.dropped != NULL && !add_dropped(effects, cfs, vmid, update.dropped, error))
        || (update.begun != NULL && !add_stamped(effects, vmid, update.begun, error))) {
        return false;
    }
    if (changed || effects->len > kept) {
        put(cfs, txn, vmid, effects, read);
    }
    return true;
}

bool
operation_reserve_vm(const GuestCall *call, const char *word, GError **error)
{
    g_autofree char *path = guest_file_path(cfs_client_node(call->cfs), call->vmid);
    g_autofree char *text = g_strdup_printf("lock: %s\n", word);
    g_autoptr(CfsTxn) txn = cfs_txn_new();
    OperationUpdate update = { .begun = &(Effect){ .kind = EFFECT_VM_CREATED } };

    cfs_txn_if_version(txn, path, CFS_ABSENT);
    cfs_txn_write(txn, path, text);
    return operation_amend(call->cfs, txn, call->vmid, text, update, NULL, error)
           && cfs_txn_commit(call->cfs, g_steal_pointer(&txn), NULL, error);
}

/* ------------------------------------------------------------------ new volumes */

bool
stored_identify(StorageSet *set, const char *volume, int64_t *size_bytes, int64_t *created,
                GError **error)
{
    g_autoptr(StorageVolume) stat = storage_volume_stat(set, volume, error);
    g_autofree char *id = g_strndup(volume, strcspn(volume, ":"));
    g_autofree char *path = stat != NULL ? storage_path(set, volume, NULL, NULL, NULL, NULL) : NULL;
    const Storage *storage = storage_get(set, id, NULL);
    struct statx file = { 0 };

    if (stat == NULL) {
        return false;
    }
    *size_bytes = (int64_t)stat->size_bytes;
    *created = storage != NULL && strcmp(storage_type(storage), "zfspool") == 0 ? stat->ctime_s : 0;
    if (*created == 0 && path != NULL && path[0] == '/'
        && statx(AT_FDCWD, path, 0, STATX_TYPE | STATX_BTIME, &file) == 0 && S_ISREG(file.stx_mode)
        && (file.stx_mask & STATX_BTIME) != 0) {
        *created = file.stx_btime.tv_sec * G_USEC_PER_SEC + file.stx_btime.tv_nsec / 1000;
    }
    return true;
}

char *
stored_find_volume(StorageSet *set, uint32_t vmid, const char *name, GError **error)
{
    g_autofree char *id = g_strndup(name, strcspn(name, ":"));
    Storage *storage = storage_get(set, id, error);
    g_autoptr(GPtrArray) all =
        storage != NULL ? storage_list(storage, "images", vmid, error) : NULL;

    for (guint i = 0; all != NULL && i < all->len; i++) {
        const StorageVolume *volume = all->pdata[i];

        if (effect_is_same_name(volume->volid, name)) {
            return g_strdup(volume->volid);
        }
    }
    if (all != NULL) {
        q_set_error(error, Q_ERROR_NOT_FOUND, "volume '%s' does not exist", name);
    }
    return NULL;
}

typedef struct {
    const GuestCall *call;
    bool is_linked;
    Effect *effect;
} Allocation;

/* A linked clone's ID is known only afterwards: the subject marks its entry as a bare name. */
static bool
record_volume(const char *volume, gpointer data, GError **error)
{
    Allocation *allocation = data;
    const GuestCall *call = allocation->call;
    Effect effect = { EFFECT_VOLUME_CREATED, .volume = volume,
                      .subject = allocation->is_linked ? "name" : NULL };

    allocation->effect = operation_stamp(call->vmid, &effect, error);
    return allocation->effect != NULL
           && stored_replace(call->cfs, call->vmid, NULL, allocation->effect, error);
}

/* A new volume can get the name of a disk that is missing. That disk's replicas stay valid. */
static bool
invalidate_replicas(const GuestCall *call, const char *volume, GError **error)
{
    g_autoptr(GuestFile) file = guest_file_read(call->cfs, NULL, call->vmid, NULL);
    g_autofree char *use = file != NULL ? guest_volume_use(file->config, volume) : NULL;

    return (use != NULL && !g_str_has_prefix(use, "snapshot "))
           || guest_history_record(call->cfs, call->vmid, DISK_EVENT_VOLUME_REPLACED, volume,
                                   error);
}

/* @volume: (transfer full) (nullable): with @cause, if it was not created */
static char *
confirm(Allocation *allocation, StorageSet *set, char *volume, GError *cause, GError **error)
{
    const GuestCall *call = allocation->call;
    g_autoptr(Effect) effect = allocation->effect;
    g_autofree char *made = volume;

    if (made == NULL) {
        /* Nothing was created, and a volume with that name is not ours. */
        if (effect != NULL
            && (cause->code == Q_ERROR_EXISTS || cause->code == Q_ERROR_INVALID
                || cause->code == Q_ERROR_UNSUPPORTED)) {
            stored_replace(call->cfs, call->vmid, effect->id, NULL, NULL);
        }
        g_propagate_error(error, cause);
        return NULL;
    }
    Effect known = *effect;
    known.volume = made;
    known.subject = NULL;
    stored_identify(set, made, &known.number, &known.created, NULL);
    return operation_step(call->vmid, made, error)
                   && stored_replace(call->cfs, call->vmid, known.id, &known, error)
                   && invalidate_replicas(call, made, error)
               ? g_steal_pointer(&made)
               : NULL;
}

static bool
check_still_runs(const void *data, GError **error)
{
    const GuestCall *call = data;

    return guest_running(call->vmid)
           || q_set_error(error, Q_ERROR_BUSY,
                          "VM %u has exited, and could not start while its new space was zeroed",
                          call->vmid);
}

/* Zeroing can take hours, and the operation's lock would keep HA from restarting the VM. */
static void
guard_zeroing(const GuestCall *call)
{
    g_auto(GuestHa) ha = { 0 };

    if (guest_running(call->vmid) && guest_ha_read(call->cfs, call->vmid, &ha, NULL)
        && ha.managed) {
        storage_zero_set_guard(check_still_runs, call);
    }
}

static char *
allocate(const GuestCall *call, StorageSet *set, const char *storage, const char *name,
         const char *format, uint64_t size_bytes, StorageFill fill, GError **error)
{
    Allocation allocation = { .call = call };
    GError *cause = NULL;

    guard_zeroing(call);
    char *volume = storage_alloc_recorded(set, call->cfs, storage, call->vmid, name, format,
                                          size_bytes, fill, record_volume, &allocation, &cause);
    storage_zero_set_guard(NULL, NULL);
    return confirm(&allocation, set, volume, cause, error);
}

char *
operation_alloc(const GuestCall *call, StorageSet *set, const char *storage, const char *name,
                const char *format, uint64_t size_bytes, GError **error)
{
    return allocate(call, set, storage, name, format, size_bytes, STORAGE_FILL_ZEROS, error);
}

char *
operation_alloc_target(const GuestCall *call, StorageSet *set, const char *storage,
                       const char *format, uint64_t size_bytes, GError **error)
{
    return allocate(call, set, storage, NULL, format, size_bytes, STORAGE_FILL_BY_COPY, error);
}

bool
operation_resize(const GuestCall *call, StorageSet *set, const char *volume, uint64_t size_bytes,
                 GError **error)
{
    guard_zeroing(call);
    bool done = storage_resize(set, call->cfs, volume, size_bytes, error);
    storage_zero_set_guard(NULL, NULL);
    return done;
}

char *
operation_link(const GuestCall *call, StorageSet *set, const char *base, const char *snapshot,
               GError **error)
{
    Allocation allocation = { .call = call, .is_linked = true };
    GError *cause = NULL;
    char *volume = storage_clone_recorded(set, call->cfs, base, snapshot, call->vmid, record_volume,
                                          &allocation, &cause);

    return confirm(&allocation, set, volume, cause, error);
}
