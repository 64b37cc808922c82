#include "storage/storage.h"
#include <string.h>
#include "base/property_string.h"
#include "cfs/client/queries.h"
#include "storage/base.h"
#include "storage/core/ability.h"
#include "storage/core/storage_fault.h"
#include "storage/core/type.h"
#include "storage/core/volume_id.h"
#include "storage/deadline.h"
#include "storage/deletion_gate.h"
#include "storage/handle.h"
#include "storage/lock.h"
#include "storage/lvm_space.h"
#include "storage/mark.h"
#include "storage/medium.h"
#include "storage/move_note.h"
#include "storage/open_volume.h"
#include "storage/plugin.h"
#include "storage/pool_mark.h"
#include "storage/probe.h"
#include "storage/reserve.h"
#include "storage/restic/backups.h"
#include "storage/stage.h"
#include "storage/state.h"
#include "storage/state_medium.h"
#include "storage/types.h"

#define LOOK_MS 5000
#define CLOUDINIT_MAX_BYTES (4 << 20)
#define KEEP_FREE_PERCENT 5 /* no new image on a storage with less room than this */

struct Storage {
    StorageSet *set;
    char *id;
    const QSection *section; /* borrowed from the set's configuration */
    const StoragePlugin *plugin;
    MediumVerdict verdict; /* of the latest activation */
    unsigned activated_in; /* the batch in which it was last activated */
};

struct StorageSet {
    StorageConfig *config;
    char *node;
    GHashTable *open;   /* id -> Storage */
    JsonObject *states; /* what this node's monitor says, or NULL */
    char *media;        /* the text of STORAGE_MEDIA_FILE; NULL: any medium is accepted */
    bool is_of_cluster;
    unsigned batch, batches; /* the number of the current batch, 0: none; how many have begun */
};

static bool
blame_storage(GError **error, const char *id)
{
    q_prefix_error(error, "storage '%s': ", id);
    return q_error_add_reason(error, Q_REASON_STORAGE_FAULT);
}

static const StoragePlugin *const plugins[] = {
    &storage_dir,         &storage_btrfs, &storage_nfs,     &storage_iscsi,
    &storage_iscsidirect, &storage_lvm,   &storage_lvmthin, &storage_zfspool,
    &storage_rbd,         &storage_cifs,  &storage_cephfs,  &storage_restic
};

static void
free_storage(gpointer data)
{
    Storage *storage = data;

    g_free(storage->id);
    g_free(storage);
}

StorageSet *
storage_set_read(CfsClient *cfs, GError **error)
{
    g_autoptr(GError) missing = NULL;
    g_autofree char *text = cfs_read(cfs, "storage.cfg", NULL, NULL, &missing);

    if (text == NULL && !g_error_matches(missing, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        g_propagate_error(error, g_steal_pointer(&missing));
        return NULL;
    }
    /* An unprivileged process cannot read this file. It relies on the monitor's states. */
    g_autoptr(GError) unreadable = NULL;
    g_autofree char *media = cfs_read_or_empty(cfs, STORAGE_MEDIA_FILE, NULL, &unreadable);
    if (media == NULL && unreadable->code != Q_ERROR_DENIED) {
        g_propagate_error(error, g_steal_pointer(&unreadable));
        return NULL;
    }
    storage_remember_config(text);
    StorageSet *set = storage_set_parse(text, cfs_client_node(cfs));
    set->is_of_cluster = true;
    set->states = storage_states_read(cfs, set->node);
    set->media = g_steal_pointer(&media);
    return set;
}

void
storage_set_expect(StorageSet *set, const char *text)
{
    g_free(set->media);
    set->media = g_strdup(text);
}

const char *
storage_set_node(const StorageSet *set)
{
    return set->node;
}

const char *
storage_set_media(const StorageSet *set)
{
    return set->media;
}

StorageSet *
storage_set_parse(const char *text, const char *node)
{
    StorageSet *set = g_new0(StorageSet, 1);

    set->config = storage_config_parse(text);
    set->node = g_strdup(node);
    set->open = g_hash_table_new_full(g_str_hash, g_str_equal, NULL, free_storage);
    return set;
}

void
storage_set_free(StorageSet *set)
{
    if (set != NULL) {
        g_hash_table_unref(set->open);
        storage_config_free(set->config);
        g_clear_pointer(&set->states, json_object_unref);
        g_free(set->media);
        g_free(set->node);
        g_free(set);
    }
}

bool
storage_set_is_of_cluster(const StorageSet *set)
{
    return set->is_of_cluster;
}

const StorageConfig *
storage_set_config(const StorageSet *set)
{
    return set->config;
}

GPtrArray *
storage_set_ids(StorageSet *set)
{
    return storage_config_ids(set->config);
}

const QSection *
storage_set_section(StorageSet *set, const char *id, GError **error)
{
    return storage_config_find(set->config, id, error);
}

bool
storage_volume_is_local(StorageSet *set, const char *volid)
{
    g_autofree char *id = g_strndup(volid, strcspn(volid, ":"));
    const QSection *section = storage_set_section(set, id, NULL);

    return section != NULL && !storage_section_is_shared(section);
}

const StoragePlugin *
storage_plugin_find(const char *type)
{
    for (size_t i = 0; i < G_N_ELEMENTS(plugins); i++) {
        if (strcmp(plugins[i]->type, type) == 0) {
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

bool
storage_check_makes_images(StorageSet *set, const char *id, GError **error)
{
    const QSection *section = storage_config_find(set->config, id, error);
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

bool
storage_available_on(StorageSet *set, const char *id, const char *node, GError **error)
{
    const QSection *section = storage_config_find(set->config, id, error);

    return section != NULL && !storage_section_is_disabled(section)
           && storage_section_is_on(section, node);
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
               || (q_propagate_error(error, &cause) || blame_storage(error, storage->id));
    }
    return storage->plugin->attach == NULL || storage->set->media == NULL
           || (check_not_dead(storage, error)
               && (attach(storage, error) || blame_storage(error, storage->id)));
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
    return blame_storage(error, storage->id);
}

void
storage_status_clear(StorageStatus *status)
{
    g_clear_pointer(&status->why, g_free);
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

void
storage_volume_free(StorageVolume *volume)
{
    if (volume != NULL) {
        g_free(volume->volid);
        g_free(volume->content);
        g_free(volume->format);
        g_free(volume->parent);
        g_free(volume->notes);
        g_free(volume);
    }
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
        blame_storage(error, storage->id);
        return NULL;
    }
    g_ptr_array_sort(volumes, compare_volumes);
    return g_steal_pointer(&volumes);
}

/* ------------------------------------------------------------------ volumes */

static Storage *
open_volume(StorageSet *set, const char *volid, VolumeId **id, GError **error)
{
    g_autoptr(VolumeId) parsed = volume_id_parse(volid, error);
    Storage *storage = parsed != NULL ? storage_get(set, volume_id_storage(parsed), error) : NULL;

    if (storage != NULL) {
        *id = g_steal_pointer(&parsed);
    }
    return storage;
}

StorageVolume *
storage_find_in_list(const QSection *section, StorageList list, const char *name, GError **error)
{
    g_autofree char *volid = g_strdup_printf("%s:%s", q_section_id(section), name);
    g_autoptr(GPtrArray) volumes =
        g_ptr_array_new_with_free_func((GDestroyNotify)storage_volume_free);

    if (!list(section, NULL, 0, volumes, error)) {
        return NULL;
    }
    for (guint i = 0; i < volumes->len; i++) {
        if (strcmp(((StorageVolume *)volumes->pdata[i])->volid, volid) == 0) {
            return g_ptr_array_steal_index(volumes, i);
        }
    }
    q_set_error(error, Q_ERROR_NOT_FOUND, "volume '%s' does not exist", volid);
    return NULL;
}

bool
storage_has_no_clones(const QSection *section, StorageList list, const char *name, GError **error)
{
    g_autoptr(GPtrArray) volumes =
        g_ptr_array_new_with_free_func((GDestroyNotify)storage_volume_free);
    g_autofree char *own = g_path_get_basename(name);

    if (!g_str_has_prefix(own, "base-")) {
        return true;
    }
    if (!list(section, "images", 0, volumes, error)) {
        return false;
    }
    for (guint i = 0; i < volumes->len; i++) {
        const StorageVolume *volume = volumes->pdata[i];

        if (volume->parent != NULL && volume_name_is(name, volume->parent)) {
            return q_set_error(error, Q_ERROR_BUSY,
                               "base volume '%s:%s' is still in use by linked clones: '%s'",
                               q_section_id(section), name, volume->volid);
        }
    }
    return true;
}

bool
storage_open(StorageSet *set, const char *volid, GError **error)
{
    g_autoptr(VolumeId) id = NULL;
    Storage *storage = open_volume(set, volid, &id, error);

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
    Storage *storage = open_volume(set, volid, &id, error);

    return storage != NULL
           && (storage->plugin->take == NULL
               || storage->plugin->take(storage->section, volume_id_name(id), error));
}

StorageVolume *
storage_volume_stat(StorageSet *set, const char *volid, GError **error)
{
    g_autoptr(VolumeId) id = NULL;
    Storage *storage = open_volume(set, volid, &id, error);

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
    Storage *storage = open_volume(set, volid, &id, error);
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
    g_autofree char *standard = storage_section_format(storage->section);
    const char *wanted = format != NULL ? format : standard;
    if (!storage_check_makes_images(set, id, error)) {
        return NULL;
    }
    lvm_space_sweep(storage, cfs);
    if (!check_room(storage, name, wanted, size_bytes, error)) {
        lvm_space_explain_full(storage, error);
        blame_storage(error, id);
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
            storage_lock(cfs, storage->section, STORAGE_LOCK_WAIT_MS, error);
        g_autofree char *chosen = g_strdup(name);

        if (lock != NULL
            && storage_choose_name(set, storage, cfs, vmid, wanted, &chosen, record, data, error)) {
            reserved = space != NULL ? lvm_space_reserve(space, vmid, chosen, error)
                                     : storage->plugin->reserve(storage->section, vmid, chosen,
                                                                wanted, size_bytes, error);
        }
    }
    if (reserved == NULL) {
        return NULL;
    }
    g_autofree char *volid = g_strdup_printf("%s:%s", id, reserved);
    const StoragePlugin *plugin = storage->plugin;
    /* Callers write to a new volume at once: its device must be there. */
    if ((plugin->make != NULL
         && !plugin->make(storage->section, reserved, wanted, size_bytes, error))
        || (plugin->open != NULL && !plugin->open(storage->section, reserved, error))
        || (lvm_space_is_needed(storage) && space == NULL
            && !lvm_space_zero_tail(storage, reserved, size_bytes, error))) {
        g_autoptr(StorageLock) lock =
            storage_lock(cfs, storage->section, STORAGE_LOCK_WAIT_MS, NULL);

        if (lock != NULL) {
            plugin->free(storage->section, reserved, NULL);
        }
        blame_storage(error, id);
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
        && storage_type_of(storage->section)->layout != STORAGE_LAYOUT_FILES) {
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
    Storage *storage = open_volume(set, volid, &id, error);

    if (storage == NULL || !storage_activate(storage, error)) {
        return false;
    }
    if (storage->plugin->free == NULL) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "'%s': volumes of type '%s' must be removed on its server", volid,
                           storage_type(storage));
    }
    if (!deletion_gate_pass(set, cfs, volid, DELETION_FREE, error)) {
        return false;
    }
    if (storage->plugin->wipe != NULL
        && !storage->plugin->wipe(storage->section, volume_id_name(id), error)) {
        return false;
    }
    g_autoptr(StorageLock) lock = storage_lock(cfs, storage->section, STORAGE_LOCK_WAIT_MS, error);
    if (lock == NULL) {
        return false;
    }
    if (storage->plugin->frees_unlocked) {
        g_clear_pointer(&lock, storage_unlock); /* it has shown that this node has quorum */
    }
    storage_move_note_forget(set, volid);
    if (is_replica && storage->plugin->free_replica != NULL) {
        return storage->plugin->free_replica(storage->section, volume_id_name(id), error);
    }
    return storage->plugin->free(storage->section, volume_id_name(id), error);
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
