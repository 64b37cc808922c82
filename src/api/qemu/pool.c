#include "access/users.h"
#include "api/qemu/qemu_priv.h"

bool
qemu_check_pool(ApiCall *call, const char *pool, GError **error)
{
    g_autofree char *path = g_strdup_printf("/pool/%s", pool);
    g_autoptr(UserCfg) cfg = users_read();

    if (pool == NULL) {
        return true;
    }
    if (!api_may(call, path, "VM.Allocate")) {
        return q_set_error(error, Q_ERROR_DENIED, "Permission check failed (%s, VM.Allocate)",
                           path);
    }
    /* Outside its pool nobody but administrators would find the guest. */
    return g_hash_table_contains(cfg->pools, pool)
           || api_blame(error, "pool", "pool '%s' does not exist", pool);
}
