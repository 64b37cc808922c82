#include "storage/volume/reserve.h"
#include <string.h>
#include "base/property_string.h"
#include "cfs/client/queries.h"
#include "storage/core/type.h"
#include "storage/core/volume_id.h"
#include "storage/plugins/plugin.h"

/* A reassignment reserves a name of another VM. Only VMs with unfinished work have a journal. */
GPtrArray *
storage_journal_entries(CfsClient *cfs, GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_autoptr(GPtrArray) files = cfs != NULL ? cfs_list(cfs, EFFECT_DIR, &cause) : NULL;
    g_autoptr(GString) all = g_string_new(NULL);

    if (cause != NULL && cause->code != Q_ERROR_NOT_FOUND) {
        q_propagate_error(error, &cause);
        return NULL;
    }
    for (guint i = 0; files != NULL && i < files->len; i++) {
        const CfsEntry *file = files->pdata[i];
        g_autofree char *path = g_strconcat(EFFECT_DIR "/", file->name, NULL);
        g_autofree char *text = q_matches("[0-9]+", file->name)
                                    ? cfs_read_or_empty(cfs, path, NULL, error)
                                    : g_strdup("");

        if (text == NULL) {
            return NULL;
        }
        g_string_append_printf(all, "%s\n", text);
    }
    return effects_parse(all->str);
}

/* Returns: (transfer full): the name of @volid on the storage of the volume @other */
static char *
on_storage_of(const char *volid, const char *other)
{
    return g_strdup_printf("%.*s%s", (int)strcspn(other, ":"), other, volid + strcspn(volid, ":"));
}

/* Whether @volume is also on the storage of @other, under the same name. */
static bool
shares_names(VolumeResolver *resolver, const char *volume, const char *other)
{
    g_autofree char *alias = on_storage_of(volume, other);

    return strcmp(volume, alias) == 0
           || volume_identity_overlaps(volume_resolve(resolver, volume),
                                       volume_resolve(resolver, alias));
}

bool
storage_effect_matches(VolumeResolver *resolver, StorageEffectTest test, const Effect *effect,
                       const char *volid)
{
    g_autofree char *alias = effect->volume != NULL ? on_storage_of(volid, effect->volume) : NULL;

    return test(effect, volid)
           || (alias != NULL && test(effect, alias)
               && shares_names(resolver, effect->volume, volid));
}

bool
storage_volume_is_unfinished(StorageSet *set, const GPtrArray *journal, const char *volid)
{
    g_autoptr(VolumeResolver) resolver = volume_resolver_new(set);

    for (guint i = 0; i < journal->len; i++) {
        const Effect *effect = journal->pdata[i];

        if (effect->kind == EFFECT_VOLUME_CREATED
            && storage_effect_matches(resolver, effect_reserves, effect, volid)) {
            return true;
        }
    }
    return false;
}

static bool
is_reserved(VolumeResolver *resolver, const GPtrArray *journal, const char *volid)
{
    for (guint i = 0; i < journal->len; i++) {
        if (storage_effect_matches(resolver, effect_reserves, journal->pdata[i], volid)) {
            return true;
        }
    }
    return false;
}

static gboolean
has_number(gconstpointer name, gconstpointer pattern)
{
    return q_matches(pattern, name);
}

/* Returns: (transfer full) (element-type utf8): the names that a new volume of @vmid cannot have */
static GPtrArray *
used_names(Storage *storage, uint32_t vmid, GError **error)
{
    const StoragePlugin *plugin = storage_plugin(storage);

    if (plugin->used_names != NULL) {
        return storage_activate(storage, error)
                   ? plugin->used_names(storage_section(storage), error)
                   : NULL;
    }
    g_autoptr(GPtrArray) volumes = storage_list(storage, "images", vmid, error);
    GPtrArray *names = volumes != NULL ? g_ptr_array_new_with_free_func(g_free) : NULL;
    for (guint i = 0; volumes != NULL && i < volumes->len; i++) {
        const StorageVolume *volume = volumes->pdata[i];

        g_ptr_array_add(names, g_strdup(volume_own_name(volume->volid)));
    }
    return names;
}

/* After a crash, the cleanup deletes whichever volume has a recorded name. */
static bool
check_unused(StorageSet *set, Storage *storage, const char *volid, GError **error)
{
    bool exists = false;

    if (storage_plugin(storage)->used_names != NULL) {
        g_autoptr(GPtrArray) names = used_names(storage, 0, error);

        if (names == NULL) {
            return false;
        }
        exists = g_ptr_array_find_with_equal_func(names, volume_own_name(volid), g_str_equal, NULL);
    } else {
        g_autoptr(StorageVolume) volume = storage_volume_stat(set, volid, NULL);

        exists = volume != NULL;
    }
    return !exists || q_set_error(error, Q_ERROR_EXISTS, "volume '%s' already exists", volid);
}

/* A missing disk keeps its name: an unfinished volume must not take its place in the VM. */
static bool
is_configured(VolumeResolver *resolver, const char *config, const char *volid)
{
    g_autofree char *pattern =
        g_strdup_printf("[ =]\\K[\\w.-]+:([^,\\s]*/)?%s\\b[^,\\s]*", strchr(volid, ':') + 1);
    g_autoptr(GRegex) regex = g_regex_new(pattern, G_REGEX_RAW, 0, NULL);
    g_autoptr(GMatchInfo) match = NULL;

    for (g_regex_match(regex, config != NULL ? config : "", 0, &match); g_match_info_matches(match);
         g_match_info_next(match, NULL)) {
        g_autofree char *configured = g_match_info_fetch(match, 0);

        if (shares_names(resolver, configured, volid)) {
            return true;
        }
    }
    return false;
}

static char *
read_config_of(CfsClient *cfs, const char *node, uint32_t vmid)
{
    g_autofree char *path = g_strdup_printf("nodes/%s/qemu-server/%u.conf", node, vmid);

    return cfs_read(cfs, path, NULL, NULL, NULL);
}

/* Returns: (transfer full) (nullable): of the VM on this node, or of one that a restore takes over
 * from an offline node */
static char *
read_config(CfsClient *cfs, uint32_t vmid)
{
    char *config = read_config_of(cfs, cfs_client_node(cfs), vmid);
    g_autoptr(GPtrArray) nodes = config == NULL ? cfs_list(cfs, "nodes", NULL) : NULL;

    for (guint i = 0; nodes != NULL && i < nodes->len; i++) {
        const char *node = ((const CfsEntry *)nodes->pdata[i])->name;
        g_autofree char *other = read_config_of(cfs, node, vmid);

        if (other != NULL) {
            return cfs_node_is_away(cfs, node, CFS_TIMEOUT_MS) ? g_steal_pointer(&other) : NULL;
        }
    }
    return config;
}

char *
storage_next_name(Storage *storage, CfsClient *cfs, uint32_t vmid, GError **error)
{
    g_autoptr(GPtrArray) journal = storage_journal_entries(cfs, error);
    g_autoptr(GPtrArray) all = journal != NULL ? used_names(storage, vmid, error) : NULL;
    g_autofree char *config = cfs != NULL ? read_config(cfs, vmid) : NULL;
    g_autoptr(VolumeResolver) resolver = volume_resolver_new(storage_set_of(storage));

    for (int n = 0; all != NULL; n++) {
        g_autofree char *volid = g_strdup_printf("%s:vm-%u-disk-%d", storage_id(storage), vmid, n);
        g_autofree char *pattern = g_strdup_printf("[a-z]+-%u-disk-%d(\\..*)?", vmid, n);

        if (!g_ptr_array_find_with_equal_func(all, pattern, has_number, NULL)
            && !is_configured(resolver, config, volid) && !is_reserved(resolver, journal, volid)) {
            return g_strdup(strchr(volid, ':') + 1);
        }
    }
    return NULL;
}

bool
storage_choose_name(StorageSet *set, Storage *storage, CfsClient *cfs, uint32_t vmid,
                    const char *format, char **name, StorageRecord record, gpointer data,
                    GError **error)
{
    bool is_file = storage_type_find(storage_type(storage))->layout == STORAGE_LAYOUT_FILES;
    g_autoptr(GPtrArray) journal = storage_journal_entries(cfs, error);
    bool is_given = *name != NULL;

    if (journal == NULL || strcmp(format, "subvol") == 0
        || (record == NULL && journal->len == 0 && (is_given || cfs == NULL))) {
        return journal != NULL;
    }
    if (!is_given) {
        g_autofree char *next = storage_next_name(storage, cfs, vmid, error);

        if (next == NULL) {
            return false;
        }
        *name = g_strconcat(next, is_file ? "." : NULL, format, NULL);
    }
    g_autofree char *volid = is_file ? g_strdup_printf("%s:%u/%s", storage_id(storage), vmid, *name)
                                     : g_strdup_printf("%s:%s", storage_id(storage), *name);
    g_autoptr(VolumeResolver) resolver = volume_resolver_new(set);
    if (is_reserved(resolver, journal, volid)) {
        return q_set_error(error, Q_ERROR_EXISTS,
                           "the name of '%s' is reserved by an operation of VM %u that is running, "
                           "or not cleaned up yet: choose another name",
                           volid, vmid);
    }
    return record == NULL
           || ((!is_given || check_unused(set, storage, volid, error))
               && record(volid, data, error));
}
