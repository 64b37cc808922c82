#include "monitor/verdict/findings_priv.h"
#include "notify/core/config.h"
#include "notify/store.h"

static bool
has_worked(const NotifyLedger *ledger, const char *target)
{
    JsonObject *state = q_json_object(ledger->targets, target);

    return state != NULL && q_json_int(state, "last-success", 0) > 0;
}

/* The doctor reports a cluster in which no target has worked. */
void
verdict_add_delivery(Doctor *doctor, JsonArray *findings)
{
    CfsClient *cfs = doctor->cluster->cfs;
    g_autoptr(NotifyConfigFile) file = doctor->uses_ha ? notify_config_file_read(cfs, NULL) : NULL;
    g_autoptr(NotifyLedger) ledger = file != NULL ? notify_ledger_read(cfs, NULL, NULL) : NULL;
    bool any_worked = false;

    if (ledger == NULL) {
        return;
    }
    g_autoptr(GPtrArray) targets = notify_config_sections(file->config, NOTIFY_TARGET_TYPES);
    g_autoptr(GTimeZone) zone = g_time_zone_new_local();
    g_autoptr(NotifyEvent) fence =
        notify_event_new("fencing", cfs_client_node(cfs), NOTIFY_ERROR, "", "");
    fence->time_ms = doctor->cluster->now_s * 1000;
    g_auto(GStrv) routed = notify_config_route(file->config, fence, zone, NULL);

    for (guint i = 0; i < targets->len; i++) {
        const char *name = q_section_id(targets->pdata[i]);

        if (!has_worked(ledger, name) || q_section_get_bool(targets->pdata[i], "disable", false)) {
            continue;
        }
        if (g_strv_contains((const char *const *)routed, name)) {
            return;
        }
        any_worked = true;
    }
    if (any_worked) {
        JsonObject *finding = ha_statement_new(
            "no-fence-notification", "warning",
            "A failover would go unnoticed: no matcher sends fences to a target that has worked");

        verdict_set(finding, "remedy",
                    "Add such a target to a matcher: see the notifications guide.");
        json_array_add_object_element(findings, finding);
    }
}
