#include <string.h>
#include "access/core/user_cfg.h"
#include "api/storage/storage_priv.h"
#include "cfs/queries.h"
#include "storage/core/secret.h"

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

/* Whether @old was generated from the same monitors and key as @text. */
static bool
has_same_source(const char *old, const char *text)
{
    return strncmp(old, text, (size_t)(strstr(text, "\nmon_host") + 1 - text)) == 0
           && (strstr(old, "\nkeyring") != NULL) == (strstr(text, "\nkeyring") != NULL);
}

/* librbd finds a foreign cluster, and the key to it, in a file.
 * @sets_monitors: the request names the monitors, which overrides edits of the file. */
static void
keep_ceph_conf(CfsClient *cfs, CfsTxn *txn, const QSection *section, bool is_keyed,
               bool sets_monitors)
{
    const char *id = q_section_id(section), *monitors = q_section_get(section, "monhost", NULL);
    g_autofree char *path = storage_ceph_conf_path(id);
    g_autofree char *old = cfs_read(cfs, path, NULL, NULL, NULL);

    if (strcmp(q_section_type(section), "rbd") == 0 && monitors != NULL
        && (old == NULL || storage_ceph_conf_is_ours(old))) {
        g_autofree char *text = storage_ceph_conf_text(id, monitors, is_keyed);

        if (old == NULL || (sets_monitors ? strcmp(text, old) != 0 : !has_same_source(old, text))) {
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
    static const char *const secrets[] = { "password", "keyring" };
    bool is_keyed = false;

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
    }
    keep_ceph_conf(cfs, txn, section, is_keyed, g_hash_table_contains(keys, "monhost"));
}

void
storage_drop_secrets(CfsClient *cfs, CfsTxn *txn, const char *id)
{
    g_auto(GStrv) paths = storage_secret_paths(id);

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
