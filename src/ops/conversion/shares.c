#include "ops/conversion/shares.h"
#include <string.h>
#include "backup/host_options.h"
#include "backup/jobs.h"
#include "backup/options.h"
#include "guest/config/file.h"
#include "guest/core/confine_args.h"
#include "guest/core/drive.h"
#include "guest/core/shell_split.h"
#include "guest/device/hook_script.h"
#include "storage/core/type.h"
#include "storage/files/approvals.h"
#include "storage/files/files.h"
#include "storage/files/outside_links.h"
#include "storage/files/trust.h"
#include "storage/plugins/plugin.h"
#include "sys/file.h"

typedef struct {
    const Conversion *conversion;
    StorageSet *set;
    JsonObject *approvals, *scripts; /* the two files */
    GHashTable *hooks;               /* the volumes that VMs name as `hookscript` */
    GPtrArray *paths;                /* that VMs name in `args` or as a drive */
    GPtrArray *notes;
} Shares;

static void
shares_clear(Shares *shares)
{
    storage_set_free(shares->set);
    g_clear_pointer(&shares->approvals, json_object_unref);
    g_clear_pointer(&shares->scripts, json_object_unref);
    g_hash_table_unref(shares->hooks);
    g_ptr_array_unref(shares->paths);
    g_ptr_array_unref(shares->notes);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Shares, shares_clear)

/* ------------------------------------------------------------------ what is awaited */

static void
add_files(Shares *shares, const GuestSection *section)
{
    const char *volume = guest_get(section, "hookscript"), *args = guest_get(section, "args");
    g_autoptr(GPtrArray) words = args != nullptr ? guest_shell_split(args, nullptr) : nullptr;
    g_autoptr(GPtrArray) drives = guest_drives(section, nullptr);

    if (volume != nullptr) {
        g_hash_table_add(shares->hooks, g_strdup(volume));
    }
    if (words != nullptr) {
        confine_args_add_paths(words, CONFINE_PATH_NONE, shares->paths);
    }
    for (guint i = 0; drives != nullptr && i < drives->len; i++) {
        const char *file = guest_drive_file(drives->pdata[i]);

        if (file != nullptr && file[0] == '/') {
            g_ptr_array_add(shares->paths, g_strdup(file));
        }
    }
}

static bool
read_vms(Shares *shares, GError **error)
{
    CfsClient *cfs = shares->conversion->cfs;
    g_autoptr(GPtrArray) vms = backup_guests(cfs, error);

    for (guint i = 0; vms != nullptr && i < vms->len; i++) {
        const BackupGuest *vm = vms->pdata[i];
        g_autoptr(GuestFile) file = guest_file_read(cfs, vm->node, vm->vmid, error);

        if (file == nullptr) {
            return false;
        }
        g_autoptr(GPtrArray) snapshots = guest_config_snapshots(file->config);
        for (guint k = 0; k < snapshots->len; k++) {
            add_files(shares, guest_config_snapshot(file->config, snapshots->pdata[k]));
        }
        add_files(shares, guest_config_main(file->config));
        add_files(shares, guest_config_pending(file->config));
        backup_add_host_options(shares->approvals, vm->vmid, guest_config_main(file->config));
    }
    return vms != nullptr;
}

/* Returns: (transfer full): the set of the keys that can be awaited. Only a node itself knows
 * whether its directories are on a share. */
static GHashTable *
list_awaitable(const Shares *shares, GError **error)
{
    g_autoptr(JsonObject) members =
        cfs_client_call(shares->conversion->cfs, "members", nullptr, CFS_TIMEOUT_MS, error);

    if (members == nullptr) {
        return nullptr;
    }
    JsonObject *list = q_json_object(members, "nodelist");
    g_autoptr(GList) nodes =
        g_list_prepend(list != nullptr ? json_object_get_members(list) : nullptr,
                       (char *)shares->conversion->node);
    g_autoptr(GPtrArray) ids = storage_set_ids(shares->set);
    GHashTable *keys = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, nullptr);
    for (const GList *node = nodes; node != nullptr; node = node->next) {
        g_hash_table_add(keys, approvals_awaited_key(nullptr, node->data));
        for (guint i = 0; i < ids->len; i++) {
            const QSection *section = storage_set_section(shares->set, ids->pdata[i], nullptr);

            if (storage_type_of(section)->layout == STORAGE_LAYOUT_FILES
                && storage_trust_option(section) == STORAGE_TRUST_UNSET
                && storage_available_on(shares->set, ids->pdata[i], node->data, nullptr)) {
                g_hash_table_add(keys, approvals_awaited_key(section, node->data));
            }
        }
    }
    return keys;
}

/* The first run lists what exists. Later ones drop what was removed or disabled meanwhile. */
static void
update_awaited(JsonObject *approvals, GHashTable *awaitable)
{
    if (!json_object_has_member(approvals, APPROVALS_LISTED)) {
        g_autoptr(GList) all = g_hash_table_get_keys(awaitable);

        for (const GList *key = all; key != nullptr; key = key->next) {
            json_object_set_string_member(approvals, key->data, "1");
        }
        json_object_set_string_member(approvals, APPROVALS_LISTED, "1");
    }
    g_autoptr(GList) keys = json_object_get_members(approvals);
    for (const GList *key = keys; key != nullptr; key = key->next) {
        if (g_str_has_prefix(key->data, "awaited ")
            && !g_hash_table_contains(awaitable, key->data)) {
            json_object_remove_member(approvals, key->data);
        }
    }
}

static bool
check_none_awaited(JsonObject *approvals, GError **error)
{
    g_autoptr(GList) keys = json_object_get_members(approvals);

    for (const GList *key = keys; key != nullptr; key = key->next) {
        g_auto(GStrv) words = g_strsplit(key->data, " ", 3);

        if (g_str_has_prefix(key->data, "awaited ")) {
            return words[2] != nullptr
                       ? q_set_error(error, Q_ERROR_BUSY,
                                     "it waits for node '%s' and its directory storages", words[2])
                       : q_set_error(error, Q_ERROR_BUSY, "it waits for storage '%s'", words[1]);
        }
    }
    return true;
}

/* ------------------------------------------------------------------ approving */

/* A script that is missing now is not approved. Returns: false if it is to be tried again */
static bool
approve_script(Shares *shares, const char *name)
{
    g_autoptr(GError) error = nullptr;

    if (!hook_script_needs_approval(shares->set, name)) {
        return true;
    }
    g_autofree char *digest = hook_script_digest(shares->set, name, &error);
    if (digest == nullptr) {
        return error->code != Q_ERROR_IO && error->code != Q_ERROR_TIMEOUT
               && error->code != Q_ERROR_UNREACHABLE;
    }
    json_object_set_string_member(shares->scripts, name, digest);
    g_ptr_array_add(shares->notes, g_strdup_printf("approved the hook script '%s'", name));
    if (name[0] == '/') {
        g_autofree char *root = nullptr;
        g_autofree char *path = storage_locate_path(name, &root);

        approvals_add_links(shares->approvals, root, path);
    }
    return true;
}

static void
approve_images(JsonObject *approvals, const QSection *section, const char *root)
{
    g_autofree char *images = storage_section_folder(section, "images");
    g_autoptr(GPtrArray) owners = q_dir_names(images, "[1-9]*");

    for (guint i = 0; i < owners->len; i++) {
        g_autofree char *directory = g_build_filename(images, owners->pdata[i], nullptr);
        g_autoptr(GPtrArray) names = q_dir_names(directory, "*.qcow2");

        for (guint k = 0; k < names->len; k++) {
            g_autofree char *path = g_build_filename(directory, names->pdata[k], nullptr);

            approvals_add_named(approvals, root, path);
        }
    }
}

/* @section: (nullable): NULL for the shares that are not storages */
static void
approve_paths(const Shares *shares, JsonObject *approvals, const QSection *section)
{
    const StorageConfig *config = storage_set_config(shares->set);

    for (guint i = 0; i < shares->paths->len; i++) {
        g_autofree char *root = nullptr;
        g_autofree char *path = storage_locate_path(shares->paths->pdata[i], &root);
        const QSection *holder = storage_section_of_path(config, path);

        if (root != nullptr
            && section == (holder != nullptr && !storage_is_trusted(holder) ? holder : nullptr)) {
            approvals_add_links(approvals, root, path);
            approvals_add_named(approvals, root, path);
        }
    }
}

/* @section, @root: (nullable): as above */
static void
approve_links(Shares *shares, const QSection *section, const char *root)
{
    g_autoptr(JsonObject) found = json_object_new();

    if (section != nullptr) {
        g_autoptr(GPtrArray) links = storage_links_to_approve(section);

        approvals_add_links(found, root, root);
        for (guint i = 0; i < links->len; i++) {
            approvals_add_links(found, root, links->pdata[i]);
        }
        approve_images(found, section, root);
    }
    approve_paths(shares, found, section);
    g_autoptr(GList) keys = json_object_get_members(found);
    for (const GList *key = keys; key != nullptr; key = key->next) {
        const char *value = q_json_string(found, key->data, "");
        g_auto(GStrv) names = g_strsplit(strchr(key->data, ' ') + 1, "\n", 2);

        json_object_set_string_member(shares->approvals, key->data, value);
        g_ptr_array_add(shares->notes,
                        g_strdup_printf("approved the link from '%s' to '%s'", names[0],
                                        names[1] != nullptr ? names[1] : value));
    }
}

/* Returns: false if this node cannot read the storage now */
static bool
approve_storage(Shares *shares, const char *id)
{
    Storage *storage = storage_get(shares->set, id, nullptr);

    if (storage == nullptr || !storage_is_readable(storage)
        || !storage_activate(storage, nullptr)) {
        return false;
    }
    const QSection *section = storage_section(storage);
    g_autofree char *root = storage_untrusted_root(section);
    g_autofree char *prefix = g_strconcat(id, ":", nullptr);
    g_autoptr(GList) hooks = g_hash_table_get_keys(shares->hooks);
    for (const GList *hook = hooks; hook != nullptr; hook = hook->next) {
        if (g_str_has_prefix(hook->data, prefix) && !approve_script(shares, hook->data)) {
            return false;
        }
    }
    if (root != nullptr && !files_by_nfs(section)) {
        approve_links(shares, section, root);
    }
    if (root != nullptr) {
        g_ptr_array_add(shares->notes,
                        g_strdup_printf("storage '%s' is a share, and is now untrusted", id));
    }
    return true;
}

/* Those of the jobs and of this node's vzdump.conf. Another node may have approved one before. */
static bool
approve_backup_scripts(Shares *shares)
{
    g_autoptr(QSectionConfig) config = backup_jobs_read(shares->conversion->cfs, nullptr);
    g_autoptr(GHashTable) defaults = backup_options_read_defaults(nullptr);
    g_autoptr(GPtrArray) jobs = config != nullptr ? backup_jobs_list(config) : nullptr;
    bool is_complete = jobs != nullptr;

    for (guint i = 0; jobs != nullptr && i <= jobs->len; i++) {
        const char *script = i < jobs->len ? q_section_get(jobs->pdata[i], "script", nullptr)
                                           : backup_option(defaults, "script");

        if (script != nullptr && script[0] == '/'
            && !json_object_has_member(shares->scripts, script)) {
            is_complete &= approve_script(shares, script);
        }
    }
    return is_complete;
}

static void
approve_awaited(Shares *shares)
{
    const char *node = shares->conversion->node;
    g_autoptr(GPtrArray) ids = storage_set_ids(shares->set);
    g_autofree char *own = approvals_awaited_key(nullptr, node);
    bool is_complete = true;

    for (guint i = 0; i < ids->len; i++) {
        const char *id = ids->pdata[i];
        g_autofree char *key =
            approvals_awaited_key(storage_set_section(shares->set, id, nullptr), node);

        if (!json_object_has_member(shares->approvals, key)) {
            continue;
        }
        if (approve_storage(shares, id)) {
            json_object_remove_member(shares->approvals, key);
        } else {
            is_complete &= !storage_available_on(shares->set, id, node, nullptr);
        }
    }
    if (json_object_has_member(shares->approvals, own) && approve_backup_scripts(shares)
        && is_complete) {
        approve_links(shares, nullptr, nullptr);
        json_object_remove_member(shares->approvals, own);
    }
}

/* ------------------------------------------------------------------ the row */

/* Adds the write of @file to @txn. Returns: whether its content changes */
static bool
add_write(CfsTxn *txn, const char *file, uint64_t version, const char *before, JsonObject *after)
{
    g_autofree char *text = q_json_object_text(after, Q_JSON_COMPACT);

    cfs_txn_if_version(txn, file, version);
    if (strcmp(text, before) != 0) {
        cfs_txn_write(txn, file, text);
    }
    return strcmp(text, before) != 0;
}

bool
conversion_approve_shares(const Conversion *conversion, GError **error)
{
    CfsClient *cfs = conversion->cfs;
    uint64_t version = 0, scripts_version = 0;
    g_auto(Shares) shares = {
        .conversion = conversion,
        .hooks = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, nullptr),
        .paths = g_ptr_array_new_with_free_func(g_free),
        .notes = g_ptr_array_new_with_free_func(g_free),
    };

    shares.approvals = approvals_read(cfs, APPROVALS_FILE, &version, error);
    shares.scripts = shares.approvals != nullptr
                         ? approvals_read(cfs, SCRIPT_APPROVALS_FILE, &scripts_version, error)
                         : nullptr;
    shares.set = shares.scripts != nullptr ? storage_set_read(cfs, error) : nullptr;
    g_autoptr(GHashTable) awaitable =
        shares.set != nullptr ? list_awaitable(&shares, error) : nullptr;
    if (awaitable == nullptr) {
        return false;
    }
    g_autofree char *before = q_json_object_text(shares.approvals, Q_JSON_COMPACT);
    g_autofree char *scripts_before = q_json_object_text(shares.scripts, Q_JSON_COMPACT);
    if (!read_vms(&shares, error)) {
        return false;
    }
    update_awaited(shares.approvals, awaitable);
    approve_awaited(&shares);

    g_autoptr(CfsTxn) txn = cfs_txn_new();
    bool has_changes = add_write(txn, APPROVALS_FILE, version, before, shares.approvals);
    has_changes |=
        add_write(txn, SCRIPT_APPROVALS_FILE, scripts_version, scripts_before, shares.scripts);
    if (has_changes && !cfs_txn_commit(cfs, g_steal_pointer(&txn), nullptr, error)) {
        return false;
    }
    for (guint i = 0; has_changes && i < shares.notes->len; i++) {
        conversion_note(conversion, "%s", (char *)shares.notes->pdata[i]);
    }
    return check_none_awaited(shares.approvals, error);
}
