#include "api/pools.h"
#include <string.h>
#include "api/access/access_priv.h"
#include "api/qemu/qemu_priv.h"
#include "access/users.h"
#include "base/sorted.h"
#include "guest/config/file.h"

typedef struct {
    char *poolid, *comment, *type;
    char **vms, **remove_vms, **storage;
    bool allow_move, delete;
} PoolArgs;

#define PARAM_POOL                                                                                 \
    API_PARAM(PoolArgs, poolid, API_STRING, .format = "pve-poolid",                                \
              .doc = "Name of the pool: \"a\", \"a/b\" or \"a/b/c\".")
#define PARAM_COMMENT                                                                              \
    API_PARAM(PoolArgs, comment, API_STRING, .optional = true, .max_length = 2048,                 \
              .doc = "Free-form description.")
#define TYPES API_VALUES("qemu", "lxc", "storage"), .doc = "Only members of this type."

static const AccessPool *
find_pool(const UserCfg *cfg, const char *name, GError **error)
{
    const AccessPool *pool = g_hash_table_lookup(cfg->pools, name);

    if (pool == NULL) {
        api_status(error, Q_ERROR_NOT_FOUND, 500, "pool '%s' does not exist", name);
    }
    return pool;
}

/* ------------------------------------------------------------------ members */

/* The rows of @all that belong to the pool; of a storage one, if possible that of @node. */
static JsonArray *
members(JsonArray *all, const char *pool, const AccessPool *what, const char *type,
        const char *node)
{
    JsonArray *rows = json_array_new();
    g_autoptr(GHashTable) storages = g_hash_table_new(g_str_hash, g_str_equal);

    for (guint i = 0; i < json_array_get_length(all); i++) {
        JsonObject *row = json_array_get_object_element(all, i);
        const char *kind = q_json_string(row, "type", ""),
                   *storage = q_json_string(row, "storage", NULL);
        if (type != NULL && strcmp(kind, type) != 0) {
            continue;
        }
        if (storage != NULL && g_hash_table_contains(what->storages, storage)) {
            if (!g_hash_table_contains(storages, storage)
                || strcmp(q_json_string(row, "node", ""), node) == 0) {
                g_hash_table_replace(storages, (gpointer)storage, row);
            }
        } else if (strcmp(kind, "pool") != 0
                   && g_strcmp0(q_json_string(row, "pool", NULL), pool) == 0) {
            json_array_add_object_element(rows, json_object_ref(row));
        }
    }
    g_autoptr(GPtrArray) names = q_sorted_keys(storages);
    for (guint i = 0; i < names->len; i++) {
        json_array_add_object_element(
            rows, json_object_ref(g_hash_table_lookup(storages, names->pdata[i])));
    }
    return rows;
}

static JsonObject *
describe(ApiCall *call, const UserCfg *cfg, const char *name, const char *type, GError **error)
{
    const AccessPool *pool = find_pool(cfg, name, error);
    ClusterView *view = pool != NULL ? api_view(call, error) : NULL;

    if (view == NULL) {
        return NULL;
    }
    g_autoptr(GBytes) text = view_text(view, call->user, NULL);
    g_autoptr(JsonNode) all =
        q_json_parse(g_bytes_get_data(text, NULL), (gssize)g_bytes_get_size(text), error);
    if (all == NULL) {
        return NULL;
    }
    JsonObject *answer = json_object_new();
    if (pool->comment != NULL && *pool->comment != '\0') {
        json_object_set_string_member(answer, "comment", pool->comment);
    }
    json_object_set_string_member(answer, "poolid", name);
    json_object_set_array_member(answer, "members",
                                 members(json_node_get_array(all), name, pool, type, call->node));
    return answer;
}

/* ------------------------------------------------------------------ looking */

static const ApiParam list_params[] = {
    API_PARAM(PoolArgs, poolid, API_STRING, .format = "pve-poolid", .optional = true,
              .doc = "Only this pool, with its members."),
    API_PARAM(PoolArgs, type, API_ENUM, .optional = true, .requires = "poolid", TYPES),
    { 0 },
};

static const ApiColumn list_columns[] = {
    { "poolid", API_STRING, .doc = "Name of the pool." },
    { "comment", API_STRING, .optional = true, .doc = "Free-form description." },
    { "members", API_ROWS, .optional = true, .doc = "Its VMs and storages." },
    { 0 },
};

static JsonNode *
list_run(ApiCall *call, const void *data, GError **error)
{
    const PoolArgs *args = data;
    g_autoptr(UserCfg) cfg = users_read();
    g_autoptr(GPtrArray) names = q_sorted_keys(cfg->pools);
    g_autoptr(JsonArray) rows = json_array_new();

    if (args->poolid != NULL && find_pool(cfg, args->poolid, error) == NULL) {
        return NULL;
    }
    for (guint i = 0; i < names->len; i++) {
        const char *name = names->pdata[i];
        g_autofree char *path = g_strdup_printf("/pool/%s", name);
        if ((args->poolid != NULL && strcmp(args->poolid, name) != 0)
            || !api_may(call, path, "Pool.Audit")) {
            continue;
        }
        JsonObject *row =
            args->poolid != NULL ? describe(call, cfg, name, args->type, error) : json_object_new();
        if (row == NULL) {
            return NULL;
        }
        const AccessPool *pool = g_hash_table_lookup(cfg->pools, name);
        if (pool->comment != NULL && *pool->comment != '\0') {
            json_object_set_string_member(row, "comment", pool->comment);
        }
        json_object_set_string_member(row, "poolid", name);
        json_array_add_object_element(rows, row);
    }
    return q_json_node_array(g_steal_pointer(&rows));
}

const ApiMethod api_pools_list = {
    .verb = API_GET,
    .path = "/pools",
    .name = "pools_list",
    .doc = "Pools; with poolid that one with its members.",
    .params = list_params,
    .returns = API_ROWS,
    .columns = list_columns,
    .access = "all+",
    .run = list_run,
};

static const ApiParam read_params[] = {
    PARAM_POOL,
    API_PARAM(PoolArgs, type, API_ENUM, .optional = true, TYPES),
    { 0 },
};

static const ApiColumn read_columns[] = {
    { "poolid", API_STRING, .doc = "Name of the pool." },
    { "comment", API_STRING, .optional = true, .doc = "Free-form description." },
    { "members", API_ROWS, .doc = "Its VMs and storages." },
    { 0 },
};

static JsonNode *
read_run(ApiCall *call, const void *data, GError **error)
{
    const PoolArgs *args = data;
    g_autoptr(UserCfg) cfg = users_read();
    JsonObject *answer = describe(call, cfg, args->poolid, args->type, error);

    return answer != NULL ? q_json_node_object(answer) : NULL;
}

static const ApiMethod pools_read = {
    .verb = API_GET,
    .path = "/pools/{poolid}",
    .name = "pools_read",
    .doc = "One pool with its members. Names with a slash: GET /pools.",
    .params = read_params,
    .returns = API_OBJECT,
    .columns = read_columns,
    .access = "perm(/pool/{poolid}, Pool.Audit)",
    .run = read_run,
};

/* ------------------------------------------------------------------ making and removing */

static const ApiParam create_params[] = { PARAM_POOL, PARAM_COMMENT, { 0 } };

static bool
create(ApiCall *call, UserCfg *cfg, const void *data, GError **error)
{
    const PoolArgs *args = data;
    const char *slash = strrchr(args->poolid, '/');
    g_autofree char *parent = slash != NULL ? g_strndup(args->poolid, slash - args->poolid) : NULL;

    if (g_hash_table_contains(cfg->pools, args->poolid)) {
        return api_status(error, Q_ERROR_EXISTS, 500, "pool '%s' already exists", args->poolid);
    }
    if (parent != NULL && !g_hash_table_contains(cfg->pools, parent)) {
        return api_status(error, Q_ERROR_NOT_FOUND, 500,
                          "parent '%s' of pool '%s' does not exist: create it first", parent,
                          args->poolid);
    }
    access_add_pool(cfg, args->poolid, args->comment);
    return true;
}

const AccessChangeMethod api_pools_create = {
    ACCESS_CHANGE(API_POST, "/pools", .name = "pools_create", .params = create_params,
                  .access = "perm(/pool/{poolid}, Pool.Allocate)", .doc = "Create a pool."),
    .action = "create pool",
    .change = create,
};

static const ApiParam delete_params[] = { PARAM_POOL, { 0 } };

static bool
remove_pool(ApiCall *call, UserCfg *cfg, const void *data, GError **error)
{
    const PoolArgs *args = data;
    const AccessPool *pool = find_pool(cfg, args->poolid, error);
    g_autofree char *path = g_strdup_printf("/pool/%s", args->poolid);
    g_autofree char *below = g_strconcat(args->poolid, "/", NULL);
    g_autoptr(GPtrArray) names = q_sorted_keys(cfg->pools);

    if (pool == NULL) {
        return false;
    }
    if (g_hash_table_size(pool->vms) + g_hash_table_size(pool->storages) > 0) {
        return api_status(error, Q_ERROR_BUSY, 500,
                          "pool '%s' is not empty: remove its VMs and storages first",
                          args->poolid);
    }
    for (guint i = 0; i < names->len; i++) {
        if (g_str_has_prefix(names->pdata[i], below)) {
            return api_status(error, Q_ERROR_BUSY, 500,
                              "pool '%s' is not empty: delete pool '%s' first", args->poolid,
                              (char *)names->pdata[i]);
        }
    }
    g_hash_table_remove(cfg->acl, path);
    g_hash_table_remove(cfg->pools, args->poolid);
    return true;
}

#define DELETE_ROW(PATH, NAME)                                                                     \
    {                                                                                              \
        ACCESS_CHANGE(API_DELETE, PATH, .name = (NAME), .params = delete_params,                   \
                      .access = "perm(/pool/{poolid}, Pool.Allocate)+",                            \
                      .doc = "Delete an empty pool and the permissions on it."),                   \
            .action = "delete pool", .change = remove_pool                                         \
    }
const AccessChangeMethod api_pools_delete = DELETE_ROW("/pools", "pools_delete");
static const AccessChangeMethod pools_delete_old =
    DELETE_ROW("/pools/{poolid}", "pools_delete_old");

/* ------------------------------------------------------------------ changing members */

static const ApiParam update_params[] = {
    PARAM_POOL,
    PARAM_COMMENT,
    API_PARAM(PoolArgs, allow_move, API_BOOLEAN, API_NAME("allow-move"), .optional = true,
              .def = "0", .doc = "Allow moving VMs here from another pool."),
    API_PARAM(PoolArgs, delete, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Remove these VMs and storages instead of adding them."),
    API_PARAM(PoolArgs, storage, API_LIST, .optional = true, .format = "pve-storage-id-list",
              .doc = "Storages."),
    API_PARAM(PoolArgs, vms, API_LIST, .optional = true, .format = "pve-vmid-list",
              .doc = "VM ids."),
    API_PARAM(PoolArgs, remove_vms, API_LIST, API_NAME("remove-vms"), .optional = true,
              .format = "pve-vmid-list", .doc = "VMs to remove in the same update."),
    { 0 },
};

/* Who puts a thing into a pool hands out rights on it. */
static bool
may_hand_out(ApiCall *call, const char *path, const char *allocate, GError **error)
{
    if (api_may(call, path, "Permissions.Modify") || api_may(call, path, allocate)) {
        return true;
    }
    return q_set_error(error, Q_ERROR_DENIED, "Permission check failed (%s, Permissions.Modify|%s)",
                       path, allocate);
}

static const char *
pool_of(const UserCfg *cfg, const char *vmid)
{
    GHashTableIter iter;
    gpointer name, pool;

    g_hash_table_iter_init(&iter, cfg->pools);
    while (g_hash_table_iter_next(&iter, &name, &pool)) {
        if (g_hash_table_contains(((AccessPool *)pool)->vms, vmid)) {
            return name;
        }
    }
    return NULL;
}

static bool
guest_exists(ApiCall *call, const char *vmid, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autofree char *node =
        cfs != NULL ? guest_find_node(cfs, (uint32_t)g_ascii_strtoull(vmid, NULL, 10), NULL) : NULL;

    return cfs != NULL && (node != NULL || api_blame(error, "vms", "there is no VM %s", vmid));
}

static bool
take_guest(ApiCall *call, UserCfg *cfg, const PoolArgs *args, const char *vmid, GError **error)
{
    g_autofree char *path = g_strdup_printf("/vms/%s", vmid);
    AccessPool *pool = g_hash_table_lookup(cfg->pools, args->poolid);
    const char *present = pool_of(cfg, vmid);

    if (!may_hand_out(call, path, "VM.Allocate", error)) {
        return false;
    }
    if (args->delete) {
        return g_hash_table_remove(pool->vms, vmid)
               || api_blame(error, "vms", "VM %s is not a pool member", vmid);
    }
    if (present != NULL && strcmp(present, args->poolid) == 0) {
        return api_blame(error, "vms", "VM %s is already a pool member", vmid);
    }
    if (present != NULL && !args->allow_move) {
        return api_blame(error, "vms", "VM %s belongs to pool '%s' already: set 'allow-move'", vmid,
                         present);
    }
    if (present != NULL && !api_require(call, "Pool.Allocate", error, "/pool/%s", present)) {
        return false;
    }
    if (present != NULL) {
        g_hash_table_remove(((AccessPool *)g_hash_table_lookup(cfg->pools, present))->vms, vmid);
    }
    if (!guest_exists(call, vmid, error)) {
        return false;
    }
    g_hash_table_add(pool->vms, g_strdup(vmid));
    return true;
}

static bool
take_storage(ApiCall *call, UserCfg *cfg, const PoolArgs *args, const char *id, GError **error)
{
    g_autofree char *path = g_strdup_printf("/storage/%s", id);
    AccessPool *pool = g_hash_table_lookup(cfg->pools, args->poolid);

    if (!may_hand_out(call, path, "Datastore.Allocate", error)) {
        return false;
    }
    if (args->delete) {
        return g_hash_table_remove(pool->storages, id)
               || api_blame(error, "storage", "Storage '%s' is not a pool member", id);
    }
    return qemu_check_storage(call, id, error)
           && (g_hash_table_add(pool->storages, g_strdup(id))
               || api_blame(error, "storage", "Storage '%s' is already a pool member", id));
}

static bool
update(ApiCall *call, UserCfg *cfg, const void *data, GError **error)
{
    const PoolArgs *args = data;
    AccessPool *pool = (AccessPool *)find_pool(cfg, args->poolid, error);

    if (pool == NULL) {
        return false;
    }
    if (args->comment != NULL) {
        g_free(pool->comment);
        pool->comment = g_strdup(args->comment);
    }
    for (char **vmid = args->vms; vmid != NULL && *vmid != NULL; vmid++) {
        if (!take_guest(call, cfg, args, *vmid, error)) {
            return false;
        }
    }
    PoolArgs removal = { .poolid = args->poolid, .delete = true };
    for (char **vmid = args->remove_vms; vmid != NULL && *vmid != NULL; vmid++) {
        if (!take_guest(call, cfg, &removal, *vmid, error)) {
            return false;
        }
    }
    for (char **id = args->storage; id != NULL && *id != NULL; id++) {
        if (!take_storage(call, cfg, args, *id, error)) {
            return false;
        }
    }
    return true;
}

#define UPDATE_ROW(PATH, NAME)                                                                     \
    {                                                                                              \
        ACCESS_CHANGE(API_PUT, PATH, .name = (NAME), .params = update_params,                      \
                      .access = "perm(/pool/{poolid}, Pool.Allocate)+",                            \
                      .doc = "Add VMs and storages to a pool or remove them; set its comment."),   \
            .action = "update pools", .change = update                                             \
    }
const AccessChangeMethod api_pools_update = UPDATE_ROW("/pools", "pools_update");
static const AccessChangeMethod pools_update_old =
    UPDATE_ROW("/pools/{poolid}", "pools_update_old");

const ApiMethod *const api_pools_methods[] = { &api_pools_list,          &pools_read,
                                               &api_pools_create.method, &api_pools_update.method,
                                               &pools_update_old.method, &api_pools_delete.method,
                                               &pools_delete_old.method, NULL };
