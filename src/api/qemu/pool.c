#include "access/users.h"
#include "api/qemu/qemu_priv.h"

bool
qemu_check_pool(ApiCall *call, const char *pool, GError **error)
{
    g_autoptr(UserCfg) cfg = users_read();

    if (pool == NULL) {
        return true;
    }
    if (!api_require(call, "VM.Allocate", error, "/pool/%s", pool)) {
        return false;
    }
    /* Outside its pool nobody but administrators would find the guest. */
    return g_hash_table_contains(cfg->pools, pool)
           || api_blame(error, "pool", "pool '%s' does not exist", pool);
}
