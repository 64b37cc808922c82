#include "api/protection.h"
#include "ops/ha/protection.h"

#define VM "/nodes/{node}/qemu/{vmid}"

/* Paths whose methods other than GET are watched, and the parameter that begins with the VMID. */
/* clang-format off */
static const struct {
    const char *path, *parameter; /* NULL: any VM may be affected */
} watched[] = {
    { VM "/config",                       "vmid" },
    { VM "/unlink",                       "vmid" },
    { VM "/move_disk",                    "vmid" },
    { VM "/move_disk",                    "target-vmid" },
    { VM "/snapshot/{snapname}/rollback", "vmid" },
    { "/cluster/replication/{id}",        "id" },
    { "/cluster/revisions",               NULL },
    { "/storage/{storage}",               NULL },
    { "/nodes/{node}/network",            NULL },
};
/* clang-format on */

struct ApiProtection {
    GPtrArray *records; /* HaProtection */
};

ApiProtection *
api_protection_begin(ApiCall *call, GHashTable *texts)
{
    const ApiMethod *method = call->method;
    ApiProtection *protection = NULL;

    for (size_t i = 0; method->verb != API_GET && i < G_N_ELEMENTS(watched); i++) {
        if (g_strcmp0(method->path, watched[i].path) != 0) {
            continue;
        }
        const char *parameter = watched[i].parameter;
        const char *text = parameter != NULL ? g_hash_table_lookup(texts, parameter) : NULL;
        uint32_t vmid = text != NULL ? (uint32_t)g_ascii_strtoull(text, NULL, 10) : 0;
        CfsClient *cfs = parameter == NULL || vmid != 0 ? api_cfs(call, NULL) : NULL;
        HaProtection *record = cfs != NULL ? ha_protection_record(cfs, vmid) : NULL;

        if (record != NULL && protection == NULL) {
            protection = g_new0(ApiProtection, 1);
            protection->records =
                g_ptr_array_new_with_free_func((GDestroyNotify)ha_protection_free);
        }
        if (record != NULL) {
            g_ptr_array_add(protection->records, record);
        }
    }
    return protection;
}

void
api_protection_warn(ApiCall *call, const ApiProtection *protection)
{
    for (guint i = 0; protection != NULL && i < protection->records->len; i++) {
        g_autoptr(GPtrArray) warnings =
            ha_protection_compare(api_cfs(call, NULL), protection->records->pdata[i]);

        for (guint k = 0; k < warnings->len; k++) {
            api_caution(call, warnings->pdata[k]);
        }
    }
}

void
api_protection_free(ApiProtection *protection)
{
    if (protection != NULL) {
        g_ptr_array_unref(protection->records);
        g_free(protection);
    }
}
