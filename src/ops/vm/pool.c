#include <string.h>
#include "access/core/user_cfg.h"
#include "ops/vm/config.h"

/* Pools of guests, in user.cfg: rights on a pool are rights on what is in it. */

typedef struct {
    const char *vmid;
    const char *pool; /* NULL: out of every one */
} PoolChange;

static char *
change_pool(const char *text, gpointer data, GError **error)
{
    const PoolChange *change = data;
    g_autoptr(UserCfg) cfg = user_cfg_parse(text);
    GHashTableIter iter;
    gpointer pool;

    /* A guest is in one pool at most. */
    g_hash_table_iter_init(&iter, cfg->pools);
    while (g_hash_table_iter_next(&iter, NULL, &pool)) {
        g_hash_table_remove(((AccessPool *)pool)->vms, change->vmid);
    }
    if (change->pool == NULL) { /* the guest goes: who gets its id next has nobody's rights on it */
        g_autofree char *path = g_strdup_printf("/vms/%s", change->vmid);
        g_hash_table_remove(cfg->acl, path);
    }
    AccessPool *target =
        change->pool != NULL ? g_hash_table_lookup(cfg->pools, change->pool) : NULL;
    if (change->pool != NULL && target == NULL) {
        q_set_error(error, Q_ERROR_NOT_FOUND, "pool '%s' does not exist", change->pool);
        return NULL;
    }
    if (target != NULL) {
        g_hash_table_add(target->vms, g_strdup(change->vmid));
    }
    return user_cfg_checked_text(cfg, error);
}

void
qemu_set_pool(Ops *ops, uint32_t vmid, const char *pool)
{
    CfsClient *cfs = ops_cfs(ops, NULL);
    g_autofree char *id = g_strdup_printf("%u", vmid);
    PoolChange change = { id, pool };
    g_autoptr(GError) error = NULL;
    g_autofree char *text = cfs != NULL ? cfs_read(cfs, "user.cfg", NULL, NULL, NULL) : NULL;

    if (pool == NULL && (text == NULL || strstr(text, id) == NULL)) {
        return; /* the usual case: nothing to write */
    }
    if (cfs != NULL && !cfs_modify(cfs, "user.cfg", change_pool, &change, &error)) {
        ops_warn(ops, "VM %u: %s", vmid, error->message);
    }
}
