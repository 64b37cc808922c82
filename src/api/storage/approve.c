#include "api/storage/approve.h"
#include <errno.h>
#include <syslog.h>
#include "api/storage/storage_priv.h"
#include "backup/archive.h"
#include "backup/host_options.h"
#include "guest/device/hook_script.h"
#include "storage/core/volume_id.h"
#include "storage/files/approvals.h"
#include "storage/files/open.h"
#include "storage/plugins/plugin.h"

typedef struct {
    char *node;
    char *volume;
} ApproveArgs;

static const ApiParam approve_params[] = {
    API_PARAM(ApproveArgs, node, API_NODE, .doc = "Node that reads the file."),
    API_PARAM(ApproveArgs, volume, API_STRING, .min_length = 1,
              .doc = "A volume ID or an absolute path."),
    { 0 },
};

/* @root: (out) (transfer full) (nullable): as in storage/files/open.h. Returns: (transfer full) */
static char *
find_file(StorageSet *set, const char *name, char **root, GError **error)
{
    if (name[0] == '/') {
        return storage_locate_path(name, root);
    }
    g_autoptr(VolumeId) id = volume_id_parse(name, error);
    Storage *storage = id != nullptr ? storage_get(set, volume_id_storage(id), error) : nullptr;
    if (storage == nullptr || !storage_activate(storage, error)) {
        return nullptr;
    }
    *root = storage_untrusted_root(storage_section(storage));
    return storage_path(set, name, nullptr, nullptr, nullptr, error);
}

static bool
approve_links(CfsClient *cfs, const char *root, const char *path, GError **error)
{
    g_autoptr(JsonObject) approvals = json_object_new();
    g_auto(StoragePin) pin = {};

    approvals_add_links(approvals, root, path);
    approvals_add_named(approvals, root, path);
    if (!approvals_add(cfs, APPROVALS_FILE, approvals, error)) {
        return false;
    }
    int failed = storage_pin(root, path, &pin);
    /* A link may lead to a log that has yet to be created. */
    return failed == 0 || (failed == ENOENT && json_object_get_size(approvals) > 0)
           || q_set_error_errno(error, failed, "'%s'", path);
}

static bool
approve_archive(CfsClient *cfs, StorageSet *set, const char *name, GError **error)
{
    g_autofree char *text = backup_archive_config(set, name, error);

    if (text == nullptr) {
        return false;
    }
    g_autoptr(GuestConfig) config = guest_config_parse(text);
    g_autoptr(JsonObject) approvals = json_object_new();
    backup_add_host_options(approvals, backup_archive_vmid(name), guest_config_main(config));
    return approvals_add(cfs, APPROVALS_FILE, approvals, error);
}

static bool
approve_content(CfsClient *cfs, StorageSet *set, const char *name, GError **error)
{
    if (q_matches(".*\\.vma(\\.\\w+)?", name)) {
        return approve_archive(cfs, set, name, error);
    }
    if (q_matches("[^/]+:snippets/.*", name)) {
        return hook_script_check(set, name, error) && hook_script_approve(cfs, name, error);
    }
    /* On a share, every file may be executable. */
    return name[0] != '/' || q_matches(".*\\.(raw|qcow2|vmdk|iso|img|ova)", name)
           || hook_script_approve(cfs, name, error);
}

static JsonNode *
approve_run(ApiCall *call, const void *data, GError **error)
{
    const ApproveArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(StorageSet) set = cfs != nullptr ? storage_set_read(cfs, error) : nullptr;
    g_autofree char *root = nullptr;
    g_autofree char *path = set != nullptr ? find_file(set, args->volume, &root, error) : nullptr;

    if (path == nullptr
        || (root != nullptr && path[0] == '/' && !approve_links(cfs, root, path, error))
        || !approve_content(cfs, set, args->volume, error)) {
        return nullptr;
    }
    g_autofree char *message = g_strdup_printf("approved '%s'", args->volume);
    cfs_log(cfs, LOG_NOTICE, "storage", call->user, message);
    return q_json_node_null();
}

const ApiMethod api_storage_approve = {
    .verb = API_POST,
    .path = "/nodes/{node}/approve",
    .doc = "Approve a file on an untrusted storage as it is now: a hook script, a link, an image's "
           "backing file, or the root-only options in a backup archive.",
    .params = approve_params,
    .returns = API_NULL,
    .access = "root",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .run = approve_run,
};
