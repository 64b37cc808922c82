#include "api/bandwidth.h"
#include <string.h>
#include "api/cluster/options.h"
#include "storage/storage.h"

int64_t
api_bandwidth_set(const char *text, const char *operation)
{
    g_auto(GStrv) parts = g_strsplit(text != NULL ? text : "", ",", -1);
    double own = -1, standard = -1;

    for (char **part = parts; *part != NULL; part++) {
        char *equals = strchr(*part, '=');
        if (equals == NULL) {
            continue;
        }
        *equals = '\0';
        if (strcmp(*part, operation) == 0) {
            own = g_ascii_strtod(equals + 1, NULL);
        } else if (strcmp(*part, "default") == 0) {
            standard = g_ascii_strtod(equals + 1, NULL);
        }
    }
    double kib_s = own >= 0 ? own : standard;
    /* Less than one is not "no limit". */
    return kib_s > 0 && kib_s < 1 ? 1 : (int64_t)kib_s;
}

static int64_t
stricter(int64_t a, int64_t b)
{
    return a <= 0 ? MAX(b, 0) : b <= 0 ? a : MIN(a, b);
}

int64_t
api_bandwidth(ApiCall *call, const char *operation, GPtrArray *storages, int64_t asked)
{
    CfsClient *cfs = api_cfs(call, NULL);
    g_autoptr(JsonObject) options = cfs != NULL ? api_cluster_options(cfs, NULL) : NULL;
    g_autoptr(StorageSet) set = cfs != NULL ? storage_set_read(cfs, NULL) : NULL;
    int64_t everywhere = api_bandwidth_set(
        options != NULL ? q_json_string(options, "bwlimit", NULL) : NULL, operation);
    int64_t limit = storages->len == 0 ? everywhere : 0;
    bool may_change = api_may(call, "/", "Sys.Modify");
    bool all_his = storages->len > 0;

    for (guint i = 0; i < storages->len; i++) {
        const char *id = storages->pdata[i];
        const QSection *section = set != NULL ? storage_set_section(set, id, NULL) : NULL;
        int64_t own = api_bandwidth_set(
            section != NULL ? q_section_get(section, "bwlimit", NULL) : NULL, operation);
        g_autofree char *path = g_strdup_printf("/storage/%s", id);

        limit = stricter(limit, own >= 0 ? own : everywhere);
        all_his = all_his && api_may(call, path, "Datastore.Allocate");
    }
    if (asked < 0) {
        return MAX(limit, 0);
    }
    return may_change || all_his ? asked : stricter(limit, asked);
}
