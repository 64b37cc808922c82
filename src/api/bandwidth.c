#include "api/bandwidth.h"
#include "ops/bandwidth.h"

int64_t
api_bandwidth(ApiCall *call, const char *operation, GPtrArray *storages, int64_t asked)
{
    int64_t limit = bandwidth_limit(api_cfs(call, NULL), operation, storages);
    bool all_his = storages->len > 0;

    if (asked < 0) {
        return limit;
    }
    for (guint i = 0; i < storages->len; i++) {
        g_autofree char *path = g_strdup_printf("/storage/%s", (char *)storages->pdata[i]);

        all_his = all_his && api_may(call, path, "Datastore.Allocate");
    }
    return all_his || api_may(call, "/", "Sys.Modify") ? asked : bandwidth_stricter(limit, asked);
}
