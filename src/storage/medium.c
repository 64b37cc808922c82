#include "storage/medium.h"
#include <string.h>
#include "cfs/client/queries.h"
#include "storage/core/volume_id.h"
#include "storage/files/mark.h"
#include "storage/plugins/pool_mark.h"

static JsonObject *
entry_of(const StorageSet *set, const char *id)
{
    const char *text = storage_set_media(set);

    return storage_media_entry(text != nullptr ? text : "", id);
}

bool
storage_has_identity(const Storage *storage)
{
    return storage_takes_mark(storage_section(storage))
           || storage_plugin(storage)->activate_pool != nullptr;
}

bool
storage_check_medium(StorageSet *set, const char *volid, GError **error)
{
    g_autoptr(VolumeId) parsed = volume_id_parse(volid, nullptr);
    const char *id = parsed != nullptr ? volume_id_storage(parsed) : "";
    Storage *storage = storage_get(set, id, nullptr);
    g_autoptr(GError) cause = nullptr;

    if (storage == nullptr || !storage_has_identity(storage)) {
        return true;
    }
    if (!storage_activate(storage, &cause)) {
        return !medium_verdict_refuses(storage_last_verdict(storage))
               || q_propagate_error(error, &cause);
    }
    g_autoptr(JsonObject) entry = entry_of(set, id);
    if (!storage_takes_mark(storage_section(storage))
        || !storage_media_may_lack_mount(entry, storage_set_node(set))
        || (storage_media_row(entry, storage_set_node(set)) == nullptr
            && storage_last_verdict(storage) != MEDIUM_UNPROVEN)) {
        return true;
    }
    g_autoptr(StorageVolume) volume = storage_volume_stat(set, volid, &cause);
    g_autofree char *adopt = medium_adopt_command(MEDIUM_UNPROVEN, id, storage_set_node(set));
    return !g_error_matches(cause, Q_ERROR, Q_ERROR_NOT_FOUND)
           || q_set_error(error, Q_ERROR_IO,
                          "it is missing, and storage '%s' may be an empty mount point: mount its "
                          "file system. If it has none, run: %s",
                          id, adopt);
}

bool
storage_check_mounted(Storage *storage, const char *content, GError **error)
{
    const StorageSet *set = storage_set_of(storage);
    const QSection *section = storage_section(storage);
    const char *node = storage_set_node(set);
    g_autoptr(JsonObject) entry = entry_of(set, storage_id(storage));
    MediumVerdict verdict = MEDIUM_EXPECTED;

    if (!storage_takes_mark(section)) {
        return true;
    }
    bool is_missing =
        storage_mark_judge(section, entry, node, &verdict, nullptr) && verdict == MEDIUM_UNMOUNTED;
    return (is_missing ? storage_mark_refuse(section, entry, node, verdict, error)
                       : storage_mark_check_content(section, entry, node, content, error))
           || q_prefix_error(error, "storage '%s': ", storage_id(storage));
}

bool
storage_is_same_on(StorageSet *set, const char *name, const char *node, const char *other)
{
    g_autofree char *id = g_strndup(name, strcspn(name, ":"));
    g_autoptr(JsonObject) entry = entry_of(set, id);
    g_autoptr(GPtrArray) nodes = storage_media_nodes(entry);

    for (guint i = 0; i < nodes->len; i++) {
        const char *each = nodes->pdata[i];

        if ((other == nullptr || strcmp(each, other) == 0) && strcmp(each, node) != 0
            && storage_media_are_same(entry, node, each)) {
            return true;
        }
    }
    return false;
}

typedef struct {
    const char *id, *node;
    JsonObject *row;
    GHashTable *online; /* (nullable): the other nodes lose their rows for a replaced share */
    bool keeps_disks;
} RowChange;

static char *
put_row(const char *text, gpointer data, GError **)
{
    const RowChange *change = data;
    g_autoptr(JsonObject) before = storage_media_entry(text, change->id);
    g_autoptr(JsonObject) after = storage_media_entry(text, change->id);
    g_autoptr(GPtrArray) nodes = storage_media_nodes(before);
    JsonObject *own = storage_media_row(before, change->node);
    bool is_replaced =
        own != nullptr && change->online != nullptr
        && strcmp(q_json_string(own, "id", ""), q_json_string(change->row, "id", "")) != 0;

    for (guint i = 0; is_replaced && i < nodes->len; i++) {
        if (!g_hash_table_contains(change->online, nodes->pdata[i])
            && storage_media_are_same(before, change->node, nodes->pdata[i])) {
            json_object_remove_member(q_json_object(after, "nodes"), nodes->pdata[i]);
        }
    }
    g_autofree char *rest = storage_media_with(text, change->id, after);
    return storage_media_with_row(rest, change->id, change->node, change->row);
}

static JsonObject *
mark_directory(Storage *storage, const char *node, bool force, GError **error)
{
    const StoragePlugin *plugin = storage_plugin(storage);
    const QSection *section = storage_section(storage);
    g_autoptr(JsonObject) entry = entry_of(storage_set_of(storage), storage_id(storage));
    g_autoptr(JsonObject) nothing = json_object_new();
    MediumVerdict verdict = MEDIUM_OTHER;

    /* The first judgement needs no readable mark, and finds a server that does not respond. */
    if (!plugin->attach(section, error)
        || !storage_mark_judge(section, nothing, node, &(MediumVerdict){}, error)) {
        return nullptr;
    }
    if (!force && storage_mark_judge(section, entry, node, &verdict, nullptr)
        && (verdict == MEDIUM_UNMOUNTED || verdict == MEDIUM_NOT_SHARED)) {
        storage_mark_refuse(section, entry, node, verdict, error);
        return nullptr;
    }
    return plugin->activate(section, error)
               ? storage_mark_row(section, entry, node, MARK_ADOPT, error)
               : nullptr;
}

bool
storage_adopt(Storage *storage, CfsClient *cfs, bool force, GError **error)
{
    const QSection *section = storage_section(storage);
    const char *id = storage_id(storage), *node = cfs_client_node(cfs);

    if (!storage_has_identity(storage)) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "storage '%s' has no mark: only directories, file shares, ZFS and LVM "
                           "have one",
                           id);
    }
    g_autoptr(JsonObject) row = storage_takes_mark(section)
                                    ? mark_directory(storage, node, force, error)
                                    : storage_pool_row(storage_plugin(storage), section, error);
    if (row == nullptr) {
        return q_prefix_error(error, "storage '%s': ", id);
    }
    /* An offline node cannot follow to a new share, and its row would keep HA from its VMs. */
    g_autoptr(GHashTable) online =
        storage_is_shared(storage) && !force ? cfs_online_nodes(cfs) : nullptr;
    cfs_try_mkdir(cfs, "priv");
    return cfs_modify(cfs, STORAGE_MEDIA_FILE, put_row, &(RowChange){ id, node, row, online },
                      error);
}

bool
storage_media_change(CfsClient *cfs, CfsTxn *txn, CfsChangeFunc change, gpointer data,
                     GError **error)
{
    uint64_t version = CFS_ABSENT;
    g_autofree char *before = cfs_read_or_empty(cfs, STORAGE_MEDIA_FILE, &version, error);
    g_autofree char *after = before != nullptr ? change(before, data, error) : nullptr;

    if (after == nullptr || strcmp(before, after) == 0) {
        return after != nullptr;
    }
    if (version == CFS_ABSENT) {
        cfs_try_mkdir(cfs, "priv");
    }
    cfs_txn_if_version(txn, STORAGE_MEDIA_FILE, version);
    cfs_txn_write(txn, STORAGE_MEDIA_FILE, after);
    return true;
}

static char *
drop_rows(const char *text, gpointer data, GError **)
{
    const RowChange *change = data;

    return storage_media_without_node(text, change->node, change->keeps_disks);
}

bool
storage_media_forget_node(CfsClient *cfs, const char *node, bool keeps_disks, GError **error)
{
    g_autofree char *text = cfs_read_or_empty(cfs, STORAGE_MEDIA_FILE, nullptr, error);

    if (text == nullptr || *text == '\0') {
        return text != nullptr;
    }
    return cfs_modify(cfs, STORAGE_MEDIA_FILE, drop_rows,
                      &(RowChange){ .node = node, .keeps_disks = keeps_disks }, error);
}
