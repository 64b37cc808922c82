#include "storage/storage.h"
#include <string.h>
#include "base/property_string.h"
#include "storage/config/set_priv.h"
#include "storage/config/state.h"
#include "storage/config/state_medium.h"
#include "storage/core/ability.h"
#include "storage/core/storage_fault.h"
#include "storage/core/type.h"
#include "storage/core/volume_id.h"
#include "storage/files/mark.h"
#include "storage/medium.h"
#include "storage/node/deadline.h"
#include "storage/plugins/plugin.h"
#include "storage/plugins/pool_mark.h"
#include "storage/probe.h"
#include "storage/restic/backups.h"
#include "storage/volume_handle.h"

#define LOOK_MS 5000

struct Storage {
    StorageSet *set;
    char *id;                /* owned by the table of the set */
    const QSection *section; /* borrowed from the set's configuration */
    const StoragePlugin *plugin;
    MediumVerdict verdict; /* of the latest activation */
    unsigned activated_in; /* the batch in which it was last activated */
};

bool
storage_blame(GError **error, const char *id)
{
    q_prefix_error(error, "storage '%s': ", id);
    return q_error_add_reason(error, Q_REASON_STORAGE_FAULT);
}

static const StoragePlugin *const plugins[] = { &storage_dir,     &storage_btrfs, &storage_nfs,
                                                &storage_iscsi,   &storage_lvm,   &storage_lvmthin,
                                                &storage_zfspool, &storage_rbd,   &storage_cifs,
                                                &storage_cephfs,  &storage_restic };

const StoragePlugin *
storage_plugin_find(const char *type)
{
    for (size_t i = 0; i < G_N_ELEMENTS(plugins); i++) {
        if (q_is_word_of(plugins[i]->type, type)) {
            return plugins[i];
        }
    }
    return NULL;
}

bool
storage_type_is_supported(const char *type)
{
    return storage_plugin_find(type) != NULL;
}

Storage *
storage_get(StorageSet *set, const char *id, GError **error)
{
    Storage *storage = g_hash_table_lookup(set->open, id);
    const QSection *section = storage == NULL ? storage_config_find(set->config, id, error) : NULL;

    if (storage != NULL || section == NULL) {
        return storage;
    }
    if (q_section_get(section, STORAGE_FAULT_KEY, NULL) != NULL) {
        q_set_error(error, Q_ERROR_IO,
                    "storage '%s' is inactive until /etc/pve/storage.cfg is corrected: %s", id,
                    q_section_get(section, STORAGE_FAULT_KEY, NULL));
        return NULL;
    }
    if (storage_section_is_disabled(section)) {
        q_set_error(error, Q_ERROR_IO, "storage '%s' is disabled", id);
        return NULL;
    }
    if (!storage_section_is_on(section, set->node)) {
        q_set_error(error, Q_ERROR_IO, "storage '%s' is not available on node '%s'", id, set->node);
        return NULL;
    }
    const StoragePlugin *plugin = storage_plugin_find(q_section_type(section));
    if (plugin == NULL) {
        q_set_error(error, Q_ERROR_UNSUPPORTED, "storage '%s': type '%s' is not supported yet", id,
                    q_section_type(section));
        return NULL;
    }
    storage = g_new0(Storage, 1);
    storage->set = set;
    storage->id = g_strdup(id);
    storage->section = section;
    storage->plugin = plugin;
    g_hash_table_insert(set->open, storage->id, storage);
    return storage;
}

const char *
storage_id(const Storage *storage)
{
    return storage->id;
}

const char *
storage_type(const Storage *storage)
{
    return q_section_type(storage->section);
}

bool
storage_is_shared(const Storage *storage)
{
    return storage_section_is_shared(storage->section);
}

bool
storage_is_lost(const Storage *storage)
{
    return !storage_state_check(storage->set->states, storage->set->node, storage->id, NULL);
}

bool
storage_is_readable(const Storage *storage)
{
    return storage_state_check_readable(storage->set->states, storage->set->node, storage->id,
                                        NULL);
}

bool
storage_has_content(const Storage *storage, const char *content)
{
    g_auto(GStrv) contents = storage_section_content(storage->section);

    return g_strv_contains((const char *const *)contents, content);
}

const StoragePlugin *
storage_plugin(const Storage *storage)
{
    return storage->plugin;
}

const QSection *
storage_section(const Storage *storage)
{
    return storage->section;
}

StorageSet *
storage_set_of(const Storage *storage)
{
    return storage->set;
}

char *
storage_open_base(Storage *storage, GError **error)
{
    const char *volid = q_section_get(storage->section, "base", "");
    g_autoptr(VolumeId) id = volume_id_parse(volid, error);
    Storage *base = id != NULL ? storage_get(storage->set, volume_id_storage(id), error) : NULL;

    if (base != NULL && storage_type_of(base->section)->layout != STORAGE_LAYOUT_LUNS) {
        q_set_error(error, Q_ERROR_INVALID, "it is not a LUN");
        base = NULL;
    }
    g_autofree char *path =
        base != NULL && storage_state_check(base->set->states, base->set->node, base->id, error)
                && base->plugin->activate(base->section, error)
                && storage_open(storage->set, volid, error)
            ? storage_path(storage->set, volid, NULL, NULL, NULL, error)
            : NULL;
    if (path != NULL && path[0] == '/') {
        return g_steal_pointer(&path);
    }
    if (path != NULL) {
        q_set_error(error, Q_ERROR_UNSUPPORTED,
                    "it has no device: that needs the type iscsi, a name with a WWID, and the "
                    "package open-iscsi");
    }
    q_prefix_error(error, "base '%s': ", volid);
    return NULL;
}

void
storage_batch_begin(StorageSet *set)
{
    set->batch = ++set->batches;
}

void
storage_batch_end(StorageSet *set)
{
    set->batch = 0;
}

MediumVerdict
storage_last_verdict(const Storage *storage)
{
    return storage->verdict;
}

MediumVerdict
storage_known_verdict(const Storage *storage)
{
    return storage_state_medium(storage->set->states, storage->id);
}

static bool
is_active_in_batch(const Storage *storage)
{
    return storage->set->batch != 0 && storage->activated_in == storage->set->batch;
}

/* Makes a file storage reachable, and refuses a medium that is not the storage's (S63). */
static bool
attach(Storage *storage, GError **error)
{
    const StorageSet *set = storage->set;

    if (is_active_in_batch(storage)) {
        return true;
    }
    storage->verdict = MEDIUM_EXPECTED;
    if (storage->plugin->attach == NULL) {
        return true;
    }
    if (!storage->plugin->attach(storage->section, error)) {
        return false;
    }
    if (set->media == NULL || !storage_takes_mark(storage->section)) {
        return true;
    }
    g_autoptr(JsonObject) entry = storage_media_entry(set->media, storage->id);
    return storage_mark_judge(storage->section, entry, set->node, &storage->verdict, error)
           && (!medium_verdict_refuses(storage->verdict)
               || storage_mark_refuse(storage->section, entry, set->node, storage->verdict, error));
}

bool
storage_activate_attached(Storage *storage, GError **error)
{
    const StorageSet *set = storage->set;

    if (is_active_in_batch(storage)) {
        return true;
    }
    if (!attach(storage, error)) {
        return false;
    }
    bool is_pool = storage->plugin->activate_pool != NULL;
    g_autoptr(JsonObject) entry =
        is_pool && set->media != NULL ? storage_media_entry(set->media, storage->id) : NULL;
    if (!(is_pool ? storage_pool_activate(storage->plugin, storage->section, entry, set->node,
                                          &storage->verdict, error)
                  : storage->plugin->activate(storage->section, error))) {
        return false;
    }
    storage->activated_in = set->batch;
    return true;
}

/* A caller would only wait for a dead storage. One on another medium responds, so attach() decides
 * whether that is still so. */
static bool
check_not_dead(const Storage *storage, GError **error)
{
    const StorageSet *set = storage->set;

    return (set->media != NULL && medium_verdict_refuses(storage_known_verdict(storage)))
           || storage_state_check_readable(set->states, set->node, storage->id, error);
}

/* For work that does not activate the storage. */
static bool
check_medium(Storage *storage, GError **error)
{
    g_autoptr(GError) cause = NULL;

    if (storage->plugin->activate_pool != NULL && storage->set->media != NULL) {
        return storage_activate_attached(storage, &cause)
               || !medium_verdict_refuses(storage->verdict)
               || (q_propagate_error(error, &cause) || storage_blame(error, storage->id));
    }
    return storage->plugin->attach == NULL || storage->set->media == NULL
           || (check_not_dead(storage, error)
               && (attach(storage, error) || storage_blame(error, storage->id)));
}

bool
storage_activate(Storage *storage, GError **error)
{
    g_autoptr(GError) no_base = NULL;

    if (is_active_in_batch(storage)) {
        return true;
    }
    if (!check_not_dead(storage, error)) {
        return false;
    }
    /* The administrator may have attached the base in another way. */
    if (q_section_get(storage->section, "base", NULL) != NULL) {
        g_free(storage_open_base(storage, &no_base));
    }
    if (storage_activate_attached(storage, error)) {
        return true;
    }
    if (no_base != NULL && no_base->code != Q_ERROR_NOT_FOUND) {
        q_prefix_error(error, "%s; ", no_base->message);
    }
    return storage_blame(error, storage->id);
}

typedef struct {
    StorageSet *set; /* of this storage alone: the asker may be gone by then */
    char *id;
    StorageStatus status;
} Look;

static void
look_free(gpointer data)
{
    Look *look = data;

    storage_set_free(look->set);
    g_free(look->id);
    storage_status_clear(&look->status);
    g_free(look);
}

static void
look(gpointer data)
{
    Look *this = data;
    g_autoptr(GError) error = NULL;
    Storage *storage = storage_get(this->set, this->id, &error);

    if (storage != NULL && storage_activate_attached(storage, &error)) {
        storage->plugin->status(storage->section, &this->status);
    } else {
        this->status.why = g_strdup(error->message);
    }
}

/* A new storage, of which the monitor has not told yet. */
static void
look_now(Storage *storage, StorageStatus *status)
{
    g_autofree char *text = storage_section_text(storage->section);
    Look *now = g_new0(Look, 1);

    now->set = storage_set_parse(text, storage->set->node);
    now->id = g_strdup(storage->id);
    storage_set_expect(now->set, storage->set->media);
    if (!storage_within(LOOK_MS, look, now, look_free)) {
        status->why = g_strdup_printf("does not respond within %d ms", LOOK_MS);
        return;
    }
    *status = now->status;
    now->status.why = NULL;
    look_free(now);
}

void
storage_status_known(Storage *storage, StorageStatus *status)
{
    JsonObject *known =
        storage->set->states != NULL ? q_json_object(storage->set->states, storage->id) : NULL;

    *status = (StorageStatus){ 0 };
    if (known == NULL) {
        look_now(storage, status);
        return;
    }
    status->active = storage_is_readable(storage);
    status->is_read_only = q_json_bool(known, "read-only", false);
    status->total_bytes = q_json_int(known, "total", 0);
    status->used_bytes = q_json_int(known, "used", 0);
    status->avail_bytes = q_json_int(known, "avail", 0);
    status->why = status->active ? NULL : g_strdup(q_json_string(known, "error", "is lost"));
    status->lost_since_s = status->active ? 0 : q_json_int(known, "since", 0);
}

void
storage_status(Storage *storage, StorageStatus *status)
{
    *status = (StorageStatus){ 0 };
    storage->plugin->status(storage->section, status);
}

static gint
compare_volumes(gconstpointer a, gconstpointer b)
{
    return strcmp((*(StorageVolume *const *)a)->volid, (*(StorageVolume *const *)b)->volid);
}

GPtrArray *
storage_list(Storage *storage, const char *content, uint32_t vmid, GError **error)
{
    g_autoptr(GPtrArray) volumes =
        g_ptr_array_new_with_free_func((GDestroyNotify)storage_volume_free);

    if (!storage_activate(storage, error)) {
        return NULL;
    }
    if (content != NULL && !storage_has_content(storage, content)) {
        return g_steal_pointer(&volumes);
    }
    if (!storage->plugin->list(storage->section, content, vmid, volumes, error)) {
        storage_blame(error, storage->id);
        return NULL;
    }
    g_ptr_array_sort(volumes, compare_volumes);
    return g_steal_pointer(&volumes);
}

/* ------------------------------------------------------------------ volumes */

Storage *
storage_of_volume(StorageSet *set, const char *volid, VolumeId **id, GError **error)
{
    g_autoptr(VolumeId) parsed = volume_id_parse(volid, error);
    Storage *storage = parsed != NULL ? storage_get(set, volume_id_storage(parsed), error) : NULL;

    if (storage != NULL) {
        *id = g_steal_pointer(&parsed);
    }
    return storage;
}

bool
storage_open(StorageSet *set, const char *volid, GError **error)
{
    g_autoptr(VolumeId) id = NULL;
    Storage *storage = storage_of_volume(set, volid, &id, error);

    return storage != NULL && check_medium(storage, error)
           && storage_check_beneath(set, volid, NULL, NULL, error)
           && (storage->plugin->open == NULL
               || storage->plugin->open(storage->section, volume_id_name(id), error)
               || q_prefix_error(error, "volume '%s': ", volid));
}

bool
storage_open_locks(const Storage *storage)
{
    return storage->plugin->open_locks != NULL && storage->plugin->open_locks(storage->section);
}

bool
storage_take(StorageSet *set, const char *volid, GError **error)
{
    g_autoptr(VolumeId) id = NULL;
    Storage *storage = storage_of_volume(set, volid, &id, error);

    return storage != NULL
           && (storage->plugin->take == NULL
               || storage->plugin->take(storage->section, volume_id_name(id), error));
}

StorageVolume *
storage_volume_stat(StorageSet *set, const char *volid, GError **error)
{
    g_autoptr(VolumeId) id = NULL;
    Storage *storage = storage_of_volume(set, volid, &id, error);

    if (storage == NULL) {
        return NULL;
    }
    g_autoptr(GError) cause = NULL;
    StorageVolume *volume = storage->plugin->stat(storage->section, volume_id_name(id), &cause);
    if (volume != NULL) {
        return volume;
    }
    if (cause->code != Q_ERROR_NOT_FOUND
        || (storage->plugin->attach == NULL && storage->plugin->activate_pool == NULL)) {
        q_propagate_error(error, &cause);
        return NULL;
    }
    /* Only the storage's own medium proves that a volume is missing. The check may mount it. */
    return check_medium(storage, error)
               ? storage->plugin->stat(storage->section, volume_id_name(id), error)
               : NULL;
}

char *
storage_path(StorageSet *set, const char *volid, char **format, uint32_t *vmid, char **content,
             GError **error)
{
    g_autoptr(VolumeId) id = NULL;

    if (volid[0] == '/') {
        if (format != NULL) {
            *format =
                g_strdup("raw"); /* never probed: a guest could write another format's header */
        }
        if (vmid != NULL) {
            *vmid = 0;
        }
        if (content != NULL) {
            *content = NULL;
        }
        return g_strdup(volid);
    }
    Storage *storage = storage_of_volume(set, volid, &id, error);
    return storage != NULL ? storage->plugin->path(storage->section, volume_id_name(id), format,
                                                   vmid, content, error)
                           : NULL;
}

bool
storage_is_thin(const Storage *storage, const char *format)
{
    return !q_is_word_of("falloc full",
                         q_section_get(storage->section, "preallocation", "metadata"))
           && storage_section_can(storage->section, format, STORAGE_CAN_SPARSE, STORAGE_OF_CURRENT);
}
