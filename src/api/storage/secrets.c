#include <string.h>
#include "access/core/user_cfg.h"
#include "api/storage/storage_priv.h"
#include "cfs/client/queries.h"
#include "storage/core/secret.h"
#include "storage/restic/state.h"

/* What belongs to a storage and stands elsewhere than in storage.cfg: keys, rights, pools. */

#define USER_CFG "user.cfg"

/* One that is there already is fine, and so is the other's who was faster. */
static void
make_folder(CfsClient *cfs, const char *file)
{
    g_autofree char *folder = g_path_get_dirname(file);

    cfs_try_mkdir(cfs, folder);
}

static void
remove_file(CfsClient *cfs, CfsTxn *txn, const char *path)
{
    g_autofree char *text = cfs_read(cfs, path, NULL, NULL, NULL);

    if (text != NULL) {
        cfs_txn_remove(txn, path);
    }
}

/* Whether the file @old has what storage.cfg asks for, or had it before it was edited. */
static bool
is_current(const char *old, const char *monitors, bool is_keyed)
{
    g_auto(GStrv) list = q_split_list(monitors);
    g_autofree char *hosts = g_strjoinv(",", list);
    g_autofree char *comment = g_strdup_printf("\n# monhost %s\n", hosts);
    g_autofree char *option = g_strdup_printf("\nmon_host = %s\n", hosts);

    return (strstr(old, comment) != NULL || strstr(old, option) != NULL)
           && (!is_keyed || strstr(old, "\nkeyring") != NULL);
}

/* librbd finds a foreign cluster, and the key to it, in a file.
 * @is_requested: the request names the monitors or the key, which overrides edits of the file. */
static void
keep_ceph_conf(CfsClient *cfs, CfsTxn *txn, const QSection *section, bool is_keyed,
               bool is_requested)
{
    const char *id = q_section_id(section), *monitors = q_section_get(section, "monhost", NULL);
    g_autofree char *path = storage_ceph_conf_path(id);
    g_autofree char *old = cfs_read(cfs, path, NULL, NULL, NULL);

    if (strcmp(q_section_type(section), "rbd") == 0 && monitors != NULL
        && (old == NULL || storage_ceph_conf_is_ours(old))) {
        g_autofree char *text = storage_ceph_conf_text(id, monitors, is_keyed);

        if (old == NULL
            || (is_requested ? strcmp(text, old) != 0 : !is_current(old, monitors, is_keyed))) {
            make_folder(cfs, path);
            cfs_txn_write(txn, path, text);
        }
    }
}

void
storage_keep_secrets(CfsClient *cfs, CfsTxn *txn, const QSection *section, GHashTable *keys,
                     char **removed)
{
    const char *type = q_section_type(section), *id = q_section_id(section);
    static const char *const secrets[] = { "password", "server-secret", "keyring" };
    bool is_keyed = false, is_requested = g_hash_table_contains(keys, "monhost");

    for (size_t i = 0; i < G_N_ELEMENTS(secrets); i++) {
        g_autofree char *path = storage_secret_path(type, secrets[i], id);
        const char *given = g_hash_table_lookup(keys, secrets[i]);

        if (path == NULL) {
            continue;
        }
        g_autofree char *old = cfs_read(cfs, path, NULL, NULL, NULL);
        bool goes = removed != NULL && g_strv_contains((const char *const *)removed, secrets[i]);
        if (given != NULL) {
            g_autofree char *text = storage_secret_text(type, given);

            make_folder(cfs, path);
            cfs_txn_write(txn, path, text);
        } else if (goes && old != NULL) {
            cfs_txn_remove(txn, path);
        }
        is_keyed = given != NULL || (old != NULL && !goes);
        is_requested = is_requested || given != NULL || goes;
    }
    keep_ceph_conf(cfs, txn, section, is_keyed, is_requested);
}

void
storage_drop_secrets(CfsClient *cfs, CfsTxn *txn, const char *id)
{
    g_auto(GStrv) paths = storage_secret_paths(id);
    g_autofree char *restic_state = restic_state_path(id);

    remove_file(cfs, txn, restic_state);
    for (int i = 0; paths[i] != NULL; i++) {
        remove_file(cfs, txn, paths[i]);
    }
}

void
storage_drop_rights(CfsClient *cfs, CfsTxn *txn, const char *id)
{
    uint64_t version = 0;
    g_autofree char *old = cfs_read(cfs, USER_CFG, &version, NULL, NULL);
    g_autoptr(UserCfg) users = user_cfg_parse(old);
    g_autofree char *path = g_strdup_printf("/storage/%s", id);
    bool changes = g_hash_table_remove(users->acl, path);
    GHashTableIter iter;
    gpointer pool;

    g_hash_table_iter_init(&iter, users->pools);
    while (g_hash_table_iter_next(&iter, NULL, &pool)) {
        changes = g_hash_table_remove(((AccessPool *)pool)->storages, id) || changes;
    }
    if (changes) {
        g_autofree char *text = user_cfg_text(users);

        cfs_txn_if_version(txn, USER_CFG, version);
        cfs_txn_write(txn, USER_CFG, text);
    }
}
