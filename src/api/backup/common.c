#include <string.h>
#include "access/users.h"
#include "api/backup/backup_priv.h"
#include "api/qemu/qemu_priv.h"
#include "backup/identity.h"
#include "backup/options.h"
#include "cfs/client/queries.h"
#include "storage/core/volume_id.h"

static bool
check(const char *name, const char *value, GError **error)
{
    return *value == '\0' || backup_option_check(backup_option_find(name), value, error);
}

const ApiSplice api_backup_options = { .keys = backup_options, .check = check };

static gboolean
is_empty(gpointer name, gpointer value, gpointer data)
{
    return *(const char *)value == '\0';
}

void
api_backup_drop_empty(GHashTable *given)
{
    g_hash_table_foreach_remove(given, is_empty, NULL);
}

void
api_backup_put_option(JsonObject *row, const char *name, const char *value)
{
    const QKey *option = backup_option_find(name);
    QKeyKind type = option != NULL                                ? option->kind
                    : q_is_word_of("enabled repeat-missed", name) ? Q_KEY_BOOL
                                                                  : Q_KEY_STRING;
    bool flag = false;

    if (type == Q_KEY_BOOL) {
        json_object_set_int_member(row, name, q_parse_bool(value, &flag) && flag);
    } else if (type == Q_KEY_INT) {
        json_object_set_int_member(row, name, g_ascii_strtoll(value, NULL, 10));
    } else {
        json_object_set_string_member(row, name, value);
    }
}

/* ------------------------------------------------------------------ permissions */

bool
api_backup_check_options(ApiCall *call, GHashTable *given, GError **error)
{
    g_autofree char *fleecing = backup_options_fleecing(given);

    for (const QKey *option = backup_options; option->name != NULL; option++) {
        const char *name = option->name;

        if (!g_hash_table_contains(given, name)) {
            continue;
        }
        if (q_is_word_of("dumpdir tmpdir script", name) && !api_is_root(call)) {
            return q_set_error(error, Q_ERROR_DENIED, "only root may use the option '%s'", name);
        }
        if (q_is_word_of("bwlimit ionice performance", name)
            && !api_require(call, "Sys.Modify", error, "/")) {
            return false;
        }
    }
    return fleecing == NULL || qemu_check_space(call, fleecing, error);
}

/* A pool's user can create a VM with the ID of a destroyed one, and give themselves roles on it. */
static bool
check_same_vm(ApiCall *call, const char *archive, uint32_t vmid, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(GError) unknown = NULL, unreadable = NULL;
    g_autofree char *node = cfs != NULL ? guest_find_node(cfs, vmid, &unknown) : NULL;

    if (node == NULL) { /* a destroy removes the roles on the ID, so these are an administrator's */
        return cfs != NULL && (unknown == NULL || q_propagate_error(error, &unknown));
    }
    g_autoptr(GuestFile) file = guest_file_read(cfs, node, vmid, error);
    g_autoptr(StorageSet) set = file != NULL ? storage_set_read(cfs, error) : NULL;
    if (set == NULL) {
        return false;
    }
    g_autoptr(JsonObject) identity = backup_identity(guest_config_main(file->config));
    if (!backup_may_be_of_other_vm(set, archive, identity, &unreadable)) {
        return true;
    }
    return unreadable != NULL
               ? q_propagate_error(error, &unreadable)
               : q_set_error(error, Q_ERROR_DENIED,
                             "the backup is of an earlier VM with the ID %u: reading it needs "
                             "Datastore.Allocate on its storage, or VM.Backup on /vms",
                             vmid);
}

bool
api_backup_check_archive(ApiCall *call, const char *archive, GError **error)
{
    if (archive[0] == '/') {
        return api_is_root(call)
               || q_set_error(error, Q_ERROR_DENIED, "only root may read an archive by its path");
    }
    g_autoptr(VolumeId) id = volume_id_parse(archive, error);
    if (id == NULL) {
        return false;
    }
    const char *storage = volume_id_storage(id);
    uint32_t owner = qemu_volume_owner(archive);
    if (api_require(call, "Datastore.Allocate", owner == 0 ? error : NULL, "/storage/%s",
                    storage)) {
        return true;
    }
    return owner != 0 && qemu_check_space(call, storage, error)
           && api_require(call, "VM.Backup", error, "/vms/%u", owner)
           && (api_may(call, "/vms", "VM.Backup") || check_same_vm(call, archive, owner, error));
}

bool
api_backup_check_pool(ApiCall *call, const char *pool, GError **error)
{
    CfsClient *cfs = pool != NULL ? api_cfs(call, error) : NULL;
    g_autofree char *text = cfs != NULL ? cfs_read_or_empty(cfs, "user.cfg", NULL, error) : NULL;
    g_autoptr(UserCfg) users = text != NULL ? user_cfg_parse(text) : NULL;

    return pool == NULL
           || (users != NULL
               && (g_hash_table_contains(users->pools, pool)
                   || api_blame(error, "pool", "pool '%s' does not exist", pool)));
}
