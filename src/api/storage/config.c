#include <string.h>
#include "api/nodes/disk_users.h"
#include "api/preflight/preflight.h"
#include "api/replication/removal.h"
#include "api/storage/replicas.h"
#include "api/storage/reserved.h"
#include "api/storage/restic.h"
#include "api/storage/storage_priv.h"
#include "api/storage/trust.h"
#include "cfs/client/queries.h"
#include "storage/core/storage_cfg.h"
#include "storage/core/storage_key.h"
#include "storage/files/mark.h"
#include "storage/medium.h"
#include "storage/plugins/plugin.h"
#include "storage/restic/in_use.h"
#include "storage/storage.h"

/* Definitions of storages: /etc/pve/storage.cfg. */

#define STORAGE_CFG "storage.cfg"
#define TRIES 100 /* each node also records the medium of the storage that was added before */

static const ApiSplice storage_splice = { .keys = storage_keys };

/* ------------------------------------------------------------------ reading */

static JsonObject *
storage_json(const ApiSection *s)
{
    g_autofree char *path = g_strdup_printf("/storage/%s", q_section_id(s->section));

    if (s->place != 0 && !api_may(s->call, path, "Datastore.Audit")
        && !api_may(s->call, path, "Datastore.AllocateSpace")) {
        return NULL;
    }
    JsonObject *row = api_section_json(s);
    g_auto(GStrv) content = storage_section_content(s->section);
    g_autofree char *contents = g_strjoinv(",", content);
    json_object_set_string_member(row, "content", contents);
    return row;
}

static int
compare_ids(gconstpointer a, gconstpointer b)
{
    return strcmp(q_section_id(*(QSection *const *)a), q_section_id(*(QSection *const *)b));
}

typedef struct {
    char *storage, *type, *digest;
    GHashTable *keys;
    char **delete;
    bool force;
} ConfigArgs;

static const ApiParam index_params[] = {
    API_PARAM(ConfigArgs, type, API_STRING, .optional = true, .doc = "Only this type."),
    { 0 },
};

static const ApiColumn index_columns[] = {
    { "storage", API_STRING, .doc = "Storage." },
    { "type", API_STRING, .doc = "Type." },
    { "content", API_STRING, .optional = true, .doc = "Allowed content types." },
    { 0 },
};

#define PARAM_STORAGE API_PARAM(ConfigArgs, storage, API_STORAGE, .doc = "Storage id.")

static const ApiParam one_params[] = { PARAM_STORAGE, { 0 } };

/* ------------------------------------------------------------------ changing */

typedef enum : uint8_t {
    TO_ADD,
    TO_SET,
    TO_REMOVE,
    TO_UNDO, /* removes a storage that was just added; its rights were there before */
} Change;

/* @digest: (nullable): the one that the file must have. @version: (out) (optional) */
static StorageConfig *
read_file(CfsClient *cfs, const char *digest, uint64_t *version, GError **error)
{
    g_autofree char *text = cfs_read_or_empty(cfs, STORAGE_CFG, version, error);

    if (text == NULL) {
        return NULL;
    }
    g_autofree char *actual = g_compute_checksum_for_string(G_CHECKSUM_SHA1, text, -1);
    return api_check_digest(digest, actual, error) ? storage_config_parse(text) : NULL;
}

typedef struct {
    const char *id;
    JsonObject *entry;
    const char *path; /* (nullable): of a storage that is added */
} MediaEntry;

static char *
put_entry(const char *text, gpointer data, GError **error)
{
    const MediaEntry *change = data;
    g_autoptr(JsonObject) old = storage_media_entry(text, change->id);

    storage_media_keep_mounts(change->entry, old, change->path);
    return storage_media_with(text, change->id,
                              json_object_get_size(change->entry) > 0 ? change->entry : NULL);
}

/* A storage that is added or removed inherits only mount points from an earlier one of its name. */
static bool
reset_media(ApiCall *call, CfsTxn *txn, const StorageConfig *config, const ConfigArgs *args,
            GError **error)
{
    const QSection *section = storage_config_find(config, args->storage, NULL);
    bool is_added = section != NULL && args->type != NULL;
    g_autoptr(JsonObject) entry =
        is_added ? storage_mark_new_entry(section, call->node) : json_object_new();
    g_autofree char *path = is_added ? storage_section_path(section) : NULL;

    return storage_media_change(
        api_cfs(call, NULL), txn, put_entry,
        &(MediaEntry){ args->storage, entry, is_added && path == NULL ? "" : path }, error);
}

/* Adds to @txn what else changes with the storage. */
static bool
change_with_it(ApiCall *call, CfsTxn *txn, const StorageConfig *config, const ConfigArgs *args,
               Change change, GError **error)
{
    CfsClient *cfs = api_cfs(call, NULL);
    const QSection *section = storage_config_find(config, args->storage, NULL);

    if (change == TO_REMOVE || change == TO_UNDO) {
        storage_drop_secrets(cfs, txn, args->storage);
    } else if (section != NULL) {
        storage_keep_secrets(cfs, txn, section, args->keys, args->delete);
    }
    if (change == TO_REMOVE) {
        storage_drop_rights(cfs, txn, args->storage);
    }
    return change == TO_SET || reset_media(call, txn, config, args, error);
}

/* Reads, changes and writes on condition of the version read; again if somebody was faster. */
static bool
change_file(ApiCall *call, CfsClient *cfs, const ConfigArgs *args, Change change, GError **error)
{
    for (int try = 1;; try++) {
        uint64_t version = CFS_ABSENT;
        g_autoptr(StorageConfig) config = read_file(cfs, args->digest, &version, error);
        g_autoptr(GError) failed = NULL;

        if (config == NULL) {
            return false;
        }
        g_autofree char *before = storage_config_text(config);
        if (!(change == TO_ADD
                  ? storage_config_add(config, args->type, args->storage, args->keys, error)
              : change == TO_SET
                  ? storage_config_set(config, args->storage, args->keys, args->delete, error)
                  : storage_config_remove(config, args->storage, error))) {
            return false;
        }
        bool loses_trust = false;
        if (!api_storage_limit_trust(call, before, config, args->storage, &loses_trust, error)) {
            return false;
        }
        g_autofree char *text = storage_config_checked_text(config, error);
        if (text == NULL || !api_storage_check_reserved(call, before, text, error)) {
            return false;
        }
        ResticIdText key = { 0 };
        if (!api_storage_check_restic(call, storage_config_find(config, args->storage, NULL),
                                      args->type != NULL, args->keys, args->delete, &key, error)) {
            return false;
        }
        CfsTxn *txn = cfs_txn_new();
        cfs_txn_if_version(txn, STORAGE_CFG, version);
        cfs_txn_write(txn, STORAGE_CFG, text);
        if (!change_with_it(call, txn, config, args, change, error)) {
            cfs_txn_free(txn);
            return false;
        }
        if (cfs_txn_commit(cfs, txn, NULL, &failed)) {
            if (key.text[0] != '\0'
                && api_has_root_rights(call)) { /* or a sync asks for approval */
                Q_BEST_EFFORT(restic_archives_record_added(cfs, args->storage, &key, NULL));
            }
            if (loses_trust) {
                api_warn(call,
                         "storage '%s' is now untrusted, because root has not chosen its "
                         "place: links that lead outside it and changed hook scripts are refused "
                         "until root runs 'pvesm set %s --trusted 1'",
                         args->storage, args->storage);
            }
            return true;
        }
        if (failed->code != Q_ERROR_CONFLICT || try == TRIES) {
            return q_propagate_error(error, &failed);
        }
    }
}

static JsonNode *
change_answer(const ConfigArgs *args, CfsClient *cfs, GError **error)
{
    g_autoptr(StorageConfig) config = read_file(cfs, NULL, NULL, error);
    const QSection *section =
        config != NULL ? storage_config_find(config, args->storage, error) : NULL;
    if (section == NULL) {
        return NULL;
    }
    JsonObject *answer = json_object_new();
    json_object_set_string_member(answer, "storage", args->storage);
    json_object_set_string_member(answer, "type", q_section_type(section));
    return q_json_node_object(answer);
}

static const ApiParam create_params[] = {
    PARAM_STORAGE,
    API_PARAM(ConfigArgs, type, API_STRING,
              .doc =
                  "Type: dir, btrfs, nfs, cifs, cephfs, zfspool, lvm, lvmthin, iscsi, iscsidirect, "
                  "rbd, restic."),
    API_PARAM(ConfigArgs, keys, API_SPLICE, .splice = &storage_splice),
    { 0 },
};

/* Creates the volume group of a new storage on its `base`, unless the group exists. */
static bool
create_group(ApiCall *call, Storage *storage, const char *group, GError **error)
{
    DiskPool pool = { .kind = &disk_pool_lvm, .name = group };
    g_autofree char *path = storage_open_base(storage, error);

    if (path == NULL || pool.kind->exists(&pool)) {
        return path != NULL;
    }
    g_autoptr(Disk) disk = disk_find(path, error);
    g_autoptr(GPtrArray) disks = g_ptr_array_new();
    g_ptr_array_add(disks, disk);
    return disk != NULL && disk_users_check_disk(call, disk, error) && disk_check_idle(disk, error)
           && disk_check_empty(disk, error) && pool.kind->create(&pool, disks, error);
}

/* A new storage is tried on this node before it is kept, if it shall be used here. */
static bool
try_storage(ApiCall *call, CfsClient *cfs, const ConfigArgs *args, GError **error)
{
    g_autoptr(StorageSet) set = storage_set_read(cfs, error);
    g_autoptr(GError) refused = NULL;
    Storage *storage = set != NULL ? storage_get(set, args->storage, &refused) : NULL;

    if (storage == NULL) {
        if (refused != NULL && refused->code == Q_ERROR_UNSUPPORTED) {
            api_warn(call, "%s: the definition is kept, but cannot be used", refused->message);
        }
        return set != NULL; /* disabled, or for other nodes, or not ours to try */
    }
    if (storage_takes_mark(storage_section(storage))) {
        if (storage_type_is_host_directory(storage_type_of(storage_section(storage)))
            && !storage_check_mounted(storage, "images", &refused)) {
            api_warn(call, "the definition is kept, but inactive: %s", refused->message);
            return true;
        }
        return storage_adopt(storage, cfs, true, error)
               || q_error_add_reason(error, Q_REASON_STORAGE_FAULT);
    }
    return (!g_hash_table_contains(args->keys, "base")
            || create_group(call, storage, g_hash_table_lookup(args->keys, "vgname"), error))
           && storage_activate(storage, error)
           && (!storage_has_identity(storage) || storage_adopt(storage, cfs, true, error));
}

static JsonNode *
create_run(ApiCall *call, const void *data, GError **error)
{
    const ConfigArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(GError) failed = NULL;

    if (g_strcmp0(g_hash_table_lookup(args->keys, "trusted"), "1") == 0
        && !api_has_root_rights(call)) {
        q_set_error(error, Q_ERROR_DENIED, "only root can make storage '%s' trusted",
                    args->storage);
        return NULL;
    }
    if (cfs == NULL || !change_file(call, cfs, args, TO_ADD, error)) {
        return NULL;
    }
    if (!try_storage(call, cfs, args, &failed)) {
        g_autoptr(GError) undo = NULL;

        if (!change_file(call, cfs, args, TO_UNDO, &undo)) {
            api_warn(call, "storage '%s' stays in storage.cfg: %s", args->storage, undo->message);
        }
        g_propagate_prefixed_error(error, g_steal_pointer(&failed), "create storage failed: ");
        return NULL;
    }
    return change_answer(args, cfs, error);
}

static const ApiColumn change_columns[] = {
    { "storage", API_STRING, .doc = "Name of the storage." },
    { "type", API_STRING, .doc = "Its type." },
    { 0 },
};

typedef struct {
    const QSection *storage;
    char **nodes; /* that keep it */
} Restriction;

static bool
loses_storage(const char *node, const char *volid, gconstpointer data)
{
    const Restriction *restriction = data;
    g_autofree char *prefix = g_strconcat(q_section_id(restriction->storage), ":", NULL);

    return g_str_has_prefix(volid, prefix) && storage_section_is_on(restriction->storage, node)
           && !g_strv_contains((const char *const *)restriction->nodes, node);
}

/* @nodes: that keep the storage; empty: it is removed */
static bool
check_copies(ApiCall *call, const ConfigArgs *args, const char *nodes, GError **error)
{
    g_autoptr(StorageConfig) config = read_file(api_cfs(call, NULL), NULL, NULL, error);
    g_auto(GStrv) names = q_split_list(nodes);
    g_autofree char *action =
        g_strdup_printf("%s storage '%s'", *nodes != '\0' ? "restrict" : "remove", args->storage);

    if (config == NULL) {
        return false;
    }
    Restriction restriction = { storage_config_find(config, args->storage, NULL), names };
    Removal removal = { action, args->force, .takes = loses_storage, .data = &restriction };
    return restriction.storage == NULL || api_check_removal(call, &removal, error);
}

static const ApiParam update_params[] = {
    PARAM_STORAGE,
    API_PARAM(ConfigArgs, keys, API_SPLICE, .splice = &storage_splice),
    API_PARAM(ConfigArgs, delete, API_LIST, .optional = true, .max_length = 4096,
              .doc = "Keys to remove."),
    API_PARAM(ConfigArgs, digest, API_DIGEST, .optional = true, .max_length = 64,
              .doc = "Refuse the change if the file has a different digest."),
    API_PARAM_FORCE_REMOVAL(ConfigArgs),
    { 0 },
};

static JsonNode *
update_run(ApiCall *call, const void *data, GError **error)
{
    const ConfigArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    const char *nodes = g_hash_table_lookup(args->keys, "nodes");
    const char *shared = g_hash_table_lookup(args->keys, "shared");
    bool is_shared = false;

    if (cfs == NULL || (nodes != NULL && *nodes != '\0' && !check_copies(call, args, nodes, error))
        || (shared != NULL && q_parse_bool(shared, &is_shared) && is_shared
            && !api_storage_check_no_replicas(call, args->storage, error))) {
        return NULL;
    }
    return change_file(call, cfs, args, TO_SET, error) ? change_answer(args, cfs, error) : NULL;
}

static const ApiParam delete_params[] = {
    PARAM_STORAGE,
    API_PARAM_FORCE_REMOVAL(ConfigArgs),
    { 0 },
};

static JsonNode *
delete_run(ApiCall *call, const void *data, GError **error)
{
    const ConfigArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);

    if (cfs == NULL || !check_copies(call, args, "", error)
        || !restic_check_not_in_use(args->storage, error)) {
        return NULL;
    }
    api_preflight(call, &(PreflightRequest){ PREFLIGHT_REMOVE_STORAGE, .id = args->storage });
    if (!change_file(call, cfs, args, TO_REMOVE, error)) {
        return NULL;
    }
    api_give_deferred_cautions(call);
    return q_json_node_null();
}

/* A new storage is tried after its commit, so a change is not run again: change_file() retries. */
#define CHANGES                                                                                    \
    .access = "perm(/storage, Datastore.Allocate)", .as_root = true, .needs_quorum = true

const ApiSectionFile api_storages = {
    API_SECTION_LIST("/storage", .params = index_params, .columns = index_columns, .access = "all+",
                     .doc = "Storages of the cluster."),
    API_SECTION_READ("/storage/{storage}", .params = one_params,
                     .access = "perm(/storage/{storage}, Datastore.Allocate)",
                     .doc = "Definition of a storage."),
    .create = { API_POST, "/storage", .params = create_params, .returns = API_OBJECT,
                .columns = change_columns, CHANGES, .doc = "Define a storage.", .run = create_run },
    .update = { API_PUT, "/storage/{storage}", .params = update_params, .returns = API_OBJECT,
                .columns = change_columns, CHANGES, .doc = "Change the definition of a storage.",
                .run = update_run },
    .remove = { API_DELETE, "/storage/{storage}", .params = delete_params, CHANGES,
                .doc = "Remove the definition of a storage. Its data stays.", .run = delete_run },
    .path = STORAGE_CFG,
    .id = "storage",
    .missing = "storage '%s' does not exist",
    .parse = storage_config_parse_valid,
    .to_json = storage_json,
    .compare = compare_ids,
};
