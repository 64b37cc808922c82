#include "api/storage/restic.h"
#include <string.h>
#include "api/files.h"
#include "backup/restic/compaction.h"
#include "base/json_write.h"
#include "storage/restic/backups.h"
#include "storage/restic/command.h"

/* ------------------------------------------------------------------ the definition */

static bool
check_options(const QSection *section, bool is_new, GHashTable *keys, char **removed,
              GError **error)
{
    const char *location = q_section_get(section, "repository", "");
    const char *password = g_hash_table_lookup(keys, "password");
    StoragePrune keep = { 0 };

    if (password != NULL ? password[strspn(password, " \t\r\n")] == '\0' : is_new) {
        return api_blame(error, "password", "backups are encrypted, so a password is required");
    }
    if (removed != NULL && g_strv_contains((const char *const *)removed, "password")) {
        return api_blame(error, "delete", "the backups cannot be read without the password");
    }
    if (q_section_get(section, "username", NULL) != NULL && location[0] == '/') {
        return api_blame(error, "username", "a directory has no user");
    }
    if (g_hash_table_contains(keys, "server-secret")
        && q_section_get(section, "username", NULL) == NULL) {
        return api_blame(error, "server-secret", "it needs the option username");
    }
    if (q_section_get(section, "region", NULL) != NULL && !g_str_has_prefix(location, "s3:")) {
        return api_blame(error, "region", "only S3 has regions");
    }
    if (q_section_get(section, "bucket-lookup", NULL) != NULL
        && !g_str_has_prefix(location, "s3:")) {
        return api_blame(error, "bucket-lookup", "only S3 has buckets");
    }
    storage_prune_parse(q_section_get(section, "prune-backups", "keep-all=1"), &keep, NULL);
    if (memcmp(&keep, &(StoragePrune){ 0 }, sizeof keep) != 0
        && (q_section_get_bool(section, "append-only", false)
            || q_section_get_bool(section, "read-only", false))) {
        return api_blame(error, "prune-backups",
                         "the cluster cannot delete from an append-only or read-only storage");
    }
    return true;
}

static bool
attach(ResticStore *store, ResticIdText *key_digest, GError **error)
{
    g_autoptr(GError) cause = NULL;

    if (!restic_command_check_installed(error)) {
        return false;
    }
    if (!restic_catalog_check_present(store, &cause)) {
        if (cause->code != Q_ERROR_NOT_FOUND || store->read_only) {
            return q_wrap_error(error, cause, Q_ERROR_IO, "%s", cause->message);
        }
        if (!restic_catalog_create(store, error)) {
            return false;
        }
    }
    g_autoptr(ResticCatalog) catalog = restic_catalog_open(store, error);
    if (catalog != NULL) {
        *key_digest = restic_archives_key_digest(catalog);
    }
    return catalog != NULL;
}

/* A typing error must not replace what may be the only copy of the password. */
static bool
check_new_password(ResticStore *store, GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_autoptr(ResticRepository) catalog = restic_repository_open(store, RESTIC_CATALOG, &cause);

    if (catalog == NULL && cause->code == Q_ERROR_UNAUTHENTICATED) {
        return api_blame(error, "password",
                         "wrong password: it does not open the storage's repositories; to change "
                         "the password, first add it to each of them with `restic key add`");
    }
    return catalog != NULL
           || q_wrap_error(error, cause, Q_ERROR_IO, "cannot check the password: %s",
                           cause->message);
}

bool
api_storage_check_restic(ApiCall *call, const QSection *section, bool is_new, GHashTable *keys,
                         char **removed, ResticIdText *key_digest, GError **error)
{
    if (section == NULL || !restic_is_storage(section)) {
        return true;
    }
    bool is_path = q_section_get(section, "repository", "")[0] == '/';
    if (is_new && is_path && !storage_section_is_on(section, call->node)) {
        return api_blame(error, "nodes", "add this storage on one of its nodes");
    }
    if (!check_options(section, is_new, keys, removed, error)) {
        return false;
    }
    if (!g_hash_table_contains(keys, "password")) {
        return true;
    }
    g_autoptr(ResticStore) store = restic_store_open(section, keys, error);
    if (!is_new) {
        return store != NULL && check_new_password(store, error);
    }
    return (store != NULL && attach(store, key_digest, error))
           || q_prefix_error(error, "create storage failed: ");
}

void
api_storage_describe_restic(const StorageVolume *volume, JsonObject *row)
{
    const ResticBackup *backup = restic_backup_of(volume);

    if (backup == NULL) {
        return;
    }
    json_object_set_string_member(row, "subtype", "qemu");
    json_object_set_string_member(row, "encrypted", "1");
    q_json_set_nonzero(row, "suspect", backup->is_suspect);
    if (backup->verification.failed || backup->verification.time_s != 0) {
        JsonObject *verification =
            q_json_with_string("state", backup->verification.failed ? "failed" : "ok");

        json_object_set_string_member(verification, "upid", backup->verification.upid);
        json_object_set_object_member(row, "verification", verification);
    }
}

/* ------------------------------------------------------------------ verification and compaction */

typedef struct {
    char *node;
    char *storage;
    uint32_t vmid;
    bool full;
    bool removes_damage;
} UpkeepArgs;

#define PARAM_NODE API_PARAM(UpkeepArgs, node, API_NODE, .doc = "Node that does the work.")
#define PARAM_STORAGE                                                                              \
    API_PARAM(UpkeepArgs, storage, API_STORAGE, .doc = "Storage of the type restic.")

static Storage *
find_storage(StorageSet *set, const char *id, GError **error)
{
    Storage *storage = set != NULL ? storage_get(set, id, error) : NULL;

    if (storage != NULL && !restic_is_storage(storage_section(storage))) {
        api_blame(error, "storage", "'%s' is not of the type restic", id);
        return NULL;
    }
    return storage;
}

static bool
upkeep_prepare(ApiCall *call, const void *data, GError **error)
{
    g_autoptr(StorageSet) set = api_read_storages(call, error);

    return find_storage(set, ((const UpkeepArgs *)data)->storage, error) != NULL;
}

static void
warn(const char *line, gpointer call)
{
    api_warn(call, "%s", line);
}

static JsonNode *
upkeep_run(ApiCall *call, const UpkeepArgs *args, bool (*work)(const ResticUpkeep *, GError **),
           GError **error)
{
    g_autoptr(StorageSet) set = api_read_storages(call, error);
    Storage *storage = find_storage(set, args->storage, error);

    if (storage == NULL || !storage_activate(storage, error)) {
        return NULL;
    }
    ResticUpkeep upkeep = { .cfs = api_cfs(call, NULL),
                            .section = storage_section(storage),
                            .vmid = args->vmid,
                            .full = args->full,
                            .removes_damage = args->removes_damage,
                            .say = api_say,
                            .warn = warn,
                            .data = call };
    return work(&upkeep, error) ? q_json_node_null() : NULL;
}

static JsonNode *
verify_run(ApiCall *call, const void *data, GError **error)
{
    return upkeep_run(call, data, restic_verify, error);
}

static const ApiParam verify_params[] = {
    PARAM_NODE,
    PARAM_STORAGE,
    API_PARAM(UpkeepArgs, vmid, API_VMID, .optional = true, .doc = "Only this VM's backups."),
    API_PARAM(UpkeepArgs, full, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Read all data, instead of the next thirtieth."),
    API_PARAM(UpkeepArgs, removes_damage, API_BOOLEAN, API_NAME("remove-damaged"), .optional = true,
              .def = "0",
              .doc =
                  "First delete this cluster's backups that are marked as failed and really lack "
                  "data. Intact and protected backups are kept."),
    { 0 },
};

const ApiMethod api_storage_verify = {
    .verb = API_POST,
    .path = "/nodes/{node}/storage/{storage}/verify",
    .doc = "Check the backups of a restic storage for damage. This also runs each night.",
    .params = verify_params,
    .returns = API_UPID,
    .task = "verify",
    .task_id = "storage",
    .access = "perm(/storage/{storage}, Datastore.Allocate)",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .prepare = upkeep_prepare,
    .run = verify_run,
};

static JsonNode *
compact_run(ApiCall *call, const void *data, GError **error)
{
    return upkeep_run(call, data, restic_compaction_run, error);
}

const ApiMethod api_storage_compact = {
    .verb = API_POST,
    .path = RESTIC_COMPACT_PATH,
    .doc = "Free the space of deleted backups on a restic storage. This also runs once a week, and "
           "when a backup lacks space.",
    .params = (const ApiParam[]){ PARAM_NODE, PARAM_STORAGE, { 0 } },
    .returns = API_UPID,
    .task = RESTIC_COMPACT_TASK,
    .task_id = "storage",
    .access = "perm(/storage/{storage}, Datastore.Allocate)",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .prepare = upkeep_prepare,
    .run = compact_run,
};

static JsonNode *
reclaim_run(ApiCall *call, const void *data, GError **error)
{
    return upkeep_run(call, data, restic_compaction_reclaim, error);
}

const ApiMethod api_storage_reclaim = {
    .name = RESTIC_RECLAIM_METHOD,
    .doc = "Compact the repositories that are not in use; started by a backup that lacks space.",
    .params = (const ApiParam[]){ PARAM_NODE, PARAM_STORAGE, { 0 } },
    .returns = API_UPID,
    .task = RESTIC_COMPACT_TASK,
    .access = "root",
    .as_root = true,
    .run = reclaim_run,
};
