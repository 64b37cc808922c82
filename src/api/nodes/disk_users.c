#include "api/nodes/disk_users.h"
#include <string.h>
#include "api/files.h"
#include "api/replication/removal.h"
#include "cfs/client/queries.h"
#include "guest/core/references.h"
#include "guest/power/lifecycle.h"
#include "storage/core/disk_layout.h"
#include "storage/files/mark.h"
#include "storage/medium.h"
#include "storage/plugins/iscsi.h"
#include "storage/volume/claims.h"

/* (transfer container) (element-type QSection): disabled ones too */
static GPtrArray *
storages_of_node(StorageSet *set, const char *node)
{
    g_autoptr(GPtrArray) ids = storage_set_ids(set);
    GPtrArray *sections = g_ptr_array_new();

    for (guint i = 0; i < ids->len; i++) {
        const QSection *section = storage_set_section(set, ids->pdata[i], NULL);

        if (storage_section_is_on(section, node) || storage_section_is_shared(section)) {
            g_ptr_array_add(sections, (gpointer)section);
        }
    }
    return sections;
}

/* ------------------------------------------------------------------ VMs */

typedef struct Search Search;
struct Search {
    ApiCall *call;
    StorageSet *set;
    const char *what;
    /* @is_here: the VM is on this node */
    bool (*matches)(const Search *search, const char *volume, bool is_here);
    const Disk *disk;
    const char *wwid; /* of the disk */
    GError **unknown; /* receives why a LUN could not be identified */
    GPtrArray *storages;
    const DiskPool *pool;
    bool force; /* a stopped VM counts as if it were on another node */
};

static bool
check_directory(const Search *search, const char *node, const char *kind, GError **error)
{
    CfsClient *cfs = api_cfs(search->call, NULL);
    g_autofree char *directory = g_strdup_printf("nodes/%s/%s", node, kind);
    g_autoptr(GError) cause = NULL;
    g_autoptr(GPtrArray) files = cfs_list(cfs, directory, &cause);

    for (guint i = 0; files != NULL && i < files->len; i++) {
        const char *name = ((CfsEntry *)files->pdata[i])->name;
        g_autofree char *path = g_build_filename(directory, name, NULL);
        uint64_t version = 0;

        if (!q_matches("\\d+\\.conf", name)) {
            continue;
        }
        g_autofree char *text = cfs_read_or_empty(cfs, path, &version, error);
        if (text == NULL) {
            return false;
        }
        g_autoptr(GPtrArray) references = guest_references(text, NULL);
        bool is_here =
            strcmp(node, search->call->node) == 0
            && (!search->force || guest_running((uint32_t)g_ascii_strtoull(name, NULL, 10)));
        for (guint n = 0; n < references->len; n++) {
            const VolumeReference *reference = references->pdata[n];

            if (search->matches(search, reference->volume, is_here)) {
                return q_set_error(error, Q_ERROR_BUSY, "%s is in use: '%s' is %s of VM %.*s",
                                   search->what, reference->volume, reference->key,
                                   (int)strcspn(name, "."), name);
            }
        }
    }
    return files != NULL || cause->code == Q_ERROR_NOT_FOUND || q_propagate_error(error, &cause);
}

/* D4: a running VM may use a volume that its configuration has ceased to name. */
static bool
check_claims(const Search *search, GError **error)
{
    CfsClient *cfs = api_cfs(search->call, NULL);
    g_autoptr(ClaimView) view = claim_view_new(cfs, search->set);
    g_autoptr(GPtrArray) holders = claim_view_all_holders(view, error);

    for (guint i = 0; holders != NULL && i < holders->len; i++) {
        const ClaimHolder *holder = holders->pdata[i];
        const char *volume = holder->claim->volume;

        if (claim_run_is_alive(holder->run)
            && search->matches(search, volume, strcmp(holder->node, search->call->node) == 0)) {
            claim_holder_refuse(cfs, holder, volume, error);
            return q_prefix_error(error, "%s is in use: ", search->what);
        }
    }
    return holders != NULL;
}

static bool
check_vms(const Search *search, GError **error)
{
    g_autoptr(GPtrArray) nodes = cfs_list(api_cfs(search->call, NULL), "nodes", error);

    for (guint i = 0; nodes != NULL && i < nodes->len; i++) {
        const char *node = ((CfsEntry *)nodes->pdata[i])->name;

        if (!check_directory(search, node, "qemu-server", error)
            || !check_directory(search, node, "lxc", error)) {
            return false;
        }
    }
    return nodes != NULL && check_claims(search, error);
}

/* On another node, only a name that is made from the disk's own ID means the same disk. */
static bool
is_on_disk(const Search *search, const char *volume, bool is_here)
{
    g_autofree char *path = storage_path(search->set, volume, NULL, NULL, NULL, NULL);

    return path != NULL && (is_here || q_matches("/dev/(disk/by-(id|.*uuid)|mapper)/.*", path))
           && disk_overlaps(search->disk, path);
}

static bool
check_storages(StorageSet *set, const Disk *disk, const char *node, GError **error)
{
    g_autoptr(GPtrArray) storages = storages_of_node(set, node);

    for (guint i = 0; i < storages->len; i++) {
        for (guint n = 0; n < disk->parts->len; n++) {
            if (disk_pool_backs(disk->parts->pdata[n], storages->pdata[i])) {
                return q_set_error(error, Q_ERROR_BUSY, "%s is in use: it holds storage '%s'",
                                   (char *)disk->parts->pdata[n], q_section_id(storages->pdata[i]));
            }
        }
    }
    return true;
}

bool
disk_users_check_disk(ApiCall *call, const Disk *disk, GError **error)
{
    g_autoptr(StorageSet) set = api_read_storages(call, error);

    return set != NULL && check_storages(set, disk, call->node, error)
           && check_vms(&(Search){ call, set, disk->path, is_on_disk, .disk = disk }, error);
}

bool
disk_users_may_serve(ApiCall *call, const Disk *disk, const char *node)
{
    g_autoptr(StorageSet) set = api_read_storages(call, NULL);

    return set == NULL || !check_storages(set, disk, node, NULL);
}

static bool
is_on_storages(const Search *search, const char *volume, bool is_here)
{
    for (guint i = 0; i < search->storages->len; i++) {
        const QSection *section = search->storages->pdata[i];
        g_autofree char *prefix = g_strconcat(q_section_id(section), ":", NULL);

        if (g_str_has_prefix(volume, prefix) && (is_here || storage_section_is_shared(section))) {
            return true;
        }
    }
    return is_here && volume[0] == '/' && search->pool->kind->holds_path(search->pool, volume);
}

static GPtrArray *
storages_on_pool(StorageSet *set, const char *node, const DiskPool *pool)
{
    GPtrArray *storages = storages_of_node(set, node);

    for (guint i = storages->len; i > 0; i--) {
        if (!pool->kind->holds(pool, storages->pdata[i - 1])) {
            g_ptr_array_remove_index(storages, i - 1);
        }
    }
    return storages;
}

bool
disk_users_is_shared(ApiCall *call, const DiskPool *pool)
{
    g_autoptr(StorageSet) set = api_read_storages(call, NULL);
    g_autoptr(GPtrArray) storages = set != NULL ? storages_on_pool(set, call->node, pool) : NULL;

    for (guint i = 0; storages != NULL && i < storages->len; i++) {
        if (storage_section_is_shared(storages->pdata[i])) {
            return true;
        }
    }
    return false;
}

/* Whatever the storage's option `nodes` says: a replica stays when its node is taken out. */
static bool
takes_volume(const char *node, const char *volid, gconstpointer data)
{
    const Search *search = data;
    g_autofree char *id = g_strndup(volid, strcspn(volid, ":"));
    const QSection *storage = storage_set_section(search->set, id, NULL);

    if (storage == NULL || search->pool != NULL) {
        return storage != NULL && search->pool->kind->holds(search->pool, storage);
    }
    for (guint i = 0; i < search->disk->parts->len; i++) {
        if (disk_pool_backs(search->disk->parts->pdata[i], storage)) {
            return true;
        }
    }
    return false;
}

static bool
check_copies(const Search *search, const char *verb, GError **error)
{
    g_autofree char *action = g_strjoin(" ", verb, search->what, NULL);
    Removal removal = { action, search->force, .node = search->call->node, .takes = takes_volume,
                        .data = search };

    return api_check_removal(search->call, &removal, error);
}

bool
disk_users_check_pool(ApiCall *call, const DiskPool *pool, bool force, GError **error)
{
    g_autoptr(StorageSet) set = api_read_storages(call, error);
    g_autoptr(GPtrArray) storages = set != NULL ? storages_on_pool(set, call->node, pool) : NULL;
    g_autofree char *what = g_strdup_printf("%s '%s'", pool->kind->noun, pool->name);
    Search search = { call,         set,           what, is_on_storages, .storages = storages,
                      .pool = pool, .force = force };

    return set != NULL && check_vms(&search, error) && check_copies(&search, "destroy", error);
}

/* If QEMU is the initiator, no node's kernel knows that the LUN is in use. */
static bool
is_same_lun(const Search *search, const char *volume, bool is_here)
{
    g_autoptr(GError) cause = NULL;
    g_autoptr(GPtrArray) wwids = iscsi_volume_wwids(search->set, volume, &cause);

    if (wwids == NULL && *search->unknown == NULL) {
        q_wrap_error(search->unknown, cause, Q_ERROR_BUSY,
                     "%s may be the VM disk '%s', whose target cannot be asked (%s); if it is not, "
                     "use --force 1",
                     search->what, volume, cause->message);
    }
    return wwids != NULL
           && g_ptr_array_find_with_equal_func(wwids, search->wwid, g_str_equal, NULL);
}

bool
disk_users_check_lun(ApiCall *call, const Disk *disk, bool force, GError **error)
{
    g_autofree char *wwid = disk_wwid(disk);
    g_autoptr(GError) unknown = NULL;

    if (wwid == NULL) {
        return true;
    }
    g_autoptr(StorageSet) set = api_read_storages(call, error);
    Search search = { call, set, disk->path, is_same_lun, .wwid = wwid, .unknown = &unknown };
    return set != NULL && check_vms(&search, error)
           && (unknown == NULL || force || !disk_is_on_san(disk)
               || q_propagate_error(error, &unknown));
}

bool
disk_users_check_wipe(ApiCall *call, const Disk *disk, bool force, GError **error)
{
    g_autoptr(StorageSet) set = api_read_storages(call, error);
    Search search = { call, set, disk->path, .disk = disk, .force = force };

    return set != NULL && check_copies(&search, "wipe", error);
}

/* ------------------------------------------------------------------ storage.cfg */

static bool
is_storage_for(const DiskPool *pool, const QSection *section)
{
    g_autoptr(JsonObject) keys = json_object_new();
    bool same = strcmp(q_section_type(section), pool->kind->storage_type) == 0
                && !storage_section_is_shared(section);

    pool->kind->describe(pool, keys);
    g_autoptr(GList) names = json_object_get_members(keys);
    for (GList *name = names; name != NULL; name = name->next) {
        same =
            same
            && strcmp(q_section_get(section, name->data, ""), q_json_string(keys, name->data, ""))
                   == 0;
    }
    return same;
}

bool
disk_users_check_id(StorageSet *set, const DiskPool *pool, GError **error)
{
    const QSection *section = storage_set_section(set, pool->name, NULL);

    return section == NULL || is_storage_for(pool, section)
           || q_set_error(error, Q_ERROR_EXISTS,
                          "storage ID '%s' is already defined for something else", pool->name);
}

bool
disk_users_check_storage(ApiCall *call, const DiskPool *pool, GError **error)
{
    g_autoptr(StorageSet) set = api_require(call, "Datastore.Allocate", error, "/storage")
                                    ? api_read_storages(call, error)
                                    : NULL;

    return set != NULL && disk_users_check_id(set, pool, error);
}

static bool
request(ApiCall *call, ApiVerb verb, const char *id, JsonObject *parameters, GError **error)
{
    g_autofree char *path = g_strjoin("/", "/storage", id, NULL);
    g_autoptr(JsonNode) answer = api_on_node(call, call->node, verb, path, parameters, error);

    return answer != NULL;
}

/* Adds this node to the option `nodes` of storage @id, or removes it. Nodes do that in parallel,
 * so the change depends on the file's digest. */
static bool
change_nodes(ApiCall *call, const char *id, bool add, GError **error)
{
    g_autofree char *path = g_strconcat("/storage/", id, NULL);
    g_autoptr(JsonNode) answer = api_as_node(call, call->node, API_GET, path, NULL, error);
    JsonObject *storage = answer != NULL ? json_node_get_object(answer) : NULL;

    if (storage == NULL || !json_object_has_member(storage, "nodes")) {
        return storage != NULL;
    }
    g_auto(GStrv) before = q_split_list(q_json_string(storage, "nodes", ""));
    g_autoptr(GString) nodes = g_string_new(NULL);
    for (char **node = before; *node != NULL; node++) {
        if (strcmp(*node, call->node) != 0) {
            g_string_append_printf(nodes, ",%s", *node);
        }
    }
    if (add) {
        g_string_append_printf(nodes, ",%s", call->node);
    }
    g_autoptr(JsonObject) parameters =
        q_json_with_string("force", "1"); /* the pool is gone, or new */
    if (nodes->len == 0) {
        return request(call, API_DELETE, id, parameters, error);
    }
    json_object_set_string_member(parameters, "nodes", nodes->str + 1);
    json_object_set_string_member(parameters, "digest", q_json_string(storage, "digest", ""));
    return request(call, API_PUT, id, parameters, error);
}

static bool
change_nodes_retrying(ApiCall *call, const char *id, bool add, GError **error)
{
    enum { TRIES = 32 };

    for (int try = 1;; try++) {
        g_autoptr(GError) cause = NULL;

        if (change_nodes(call, id, add, &cause)) {
            return true;
        }
        if (cause->code != Q_ERROR_CONFLICT || try == TRIES) {
            return q_propagate_error(error, &cause);
        }
    }
}

/* The option also applies to the pools of the other nodes, so the administrator decides. */
static void
warn_of_small_blocks(ApiCall *call, const DiskPool *pool)
{
    g_autoptr(StorageSet) set = api_read_storages(call, NULL);
    const QSection *storage = set != NULL ? storage_set_section(set, pool->name, NULL) : NULL;

    if (storage != NULL
        && disk_layout_is_wasteful(q_section_get(storage, "blocksize", NULL), pool->blocksize)) {
        api_log(call,
                "the blocks of storage '%s' are too small for this pool, and waste space; run "
                "'pvesm set %s --blocksize %s'",
                pool->name, pool->name, pool->blocksize);
    }
}

bool
disk_users_adopt(ApiCall *call, const DiskPool *pool, GError **error)
{
    g_autoptr(StorageSet) set = api_read_storages(call, error);
    Storage *storage = set != NULL ? storage_get(set, pool->name, NULL) : NULL;

    if (storage == NULL) {
        return set != NULL;
    }
    const QSection *section = storage_set_section(set, pool->name, NULL);
    return !is_storage_for(pool, section) || !storage_has_identity(storage)
           || storage_adopt(storage, api_cfs(call, NULL), true, error);
}

bool
disk_users_add_storage(ApiCall *call, const DiskPool *pool, GError **error)
{
    bool is_directory = pool->kind == &disk_pool_directory;
    g_autoptr(JsonObject) keys = json_object_new();
    g_autoptr(GError) cause = NULL;

    pool->kind->describe(pool, keys);
    json_object_set_string_member(keys, "storage", pool->name);
    json_object_set_string_member(keys, "type", pool->kind->storage_type);
    json_object_set_string_member(keys, "nodes", call->node);
    json_object_set_string_member(keys, "content",
                                  is_directory ? "images,rootdir,iso,vztmpl,backup,snippets"
                                               : "images,rootdir");
    q_json_set_optional(keys, "is_mountpoint", is_directory ? "1" : NULL);
    q_json_set_optional(keys, "blocksize", pool->blocksize);
    if (request(call, API_POST, NULL, keys, &cause)) {
        return true;
    }
    if (cause->code != Q_ERROR_EXISTS) {
        return q_propagate_error(error, &cause);
    }
    warn_of_small_blocks(call, pool);
    return disk_users_check_storage(call, pool, error)
           && change_nodes_retrying(call, pool->name, true, error);
}

bool
disk_users_remove_storages(ApiCall *call, const DiskPool *pool, GError **error)
{
    g_autoptr(StorageSet) set = api_read_storages(call, error);
    g_autoptr(GPtrArray) storages = set != NULL ? storages_on_pool(set, call->node, pool) : NULL;

    for (guint i = 0; storages != NULL && i < storages->len; i++) {
        const char *id = q_section_id(storages->pdata[i]);

        if (q_section_get(storages->pdata[i], "nodes", NULL) == NULL) {
            api_warn(call, "storage '%s' is defined for all nodes and stays", id);
        } else if (!change_nodes_retrying(call, id, false, error)) {
            return false;
        }
    }
    return storages != NULL;
}
