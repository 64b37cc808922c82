#include "activity/absence.h"
#include <inttypes.h>

void
activity_describe_absence(CfsClient *cfs, const char *node, JsonObject *fields)
{
    g_autoptr(JsonObject) members =
        cfs_client_call(cfs, "members", nullptr, CFS_TIMEOUT_MS, nullptr);
    JsonObject *list = members != nullptr ? q_json_object(members, "nodelist") : nullptr;
    JsonObject *member = list != nullptr ? q_json_object(list, node) : nullptr;
    int64_t left_s = member != nullptr ? q_json_int(member, "left_at", 0) : 0;
    g_autofree char *left = g_strdup_printf("%" PRId64, left_s);
    g_autoptr(GPtrArray) runs = cfs_runs(cfs, 0, nullptr);
    g_autoptr(GString) vms = g_string_new(nullptr);

    for (guint i = 0; runs != nullptr && i < runs->len; i++) {
        const CfsRun *run = runs->pdata[i];

        if (g_str_equal(run->node, node)) {
            g_string_append_printf(vms, "%s%u", vms->len > 0 ? "," : "", run->vmid);
        }
    }
    /* "left" without "vms" means that the node ran no VM. */
    q_json_set_optional(fields, "left", left_s != 0 && runs != nullptr ? left : nullptr);
    q_json_set_optional(fields, "vms", vms->len > 0 ? vms->str : nullptr);
}
