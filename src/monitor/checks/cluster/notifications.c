#include "monitor/checks/table.h"
#include "notify/core/config.h"
#include "notify/core/ledger.h"
#include "notify/store.h"

void
check_notifications(Survey *survey)
{
    g_autofree char *config_text =
        notify_store_read(survey->cfs, NOTIFY_CONFIG_FILE, nullptr, nullptr);
    g_autofree char *ledger_text =
        notify_store_read(survey->cfs, NOTIFY_LEDGER_FILE, nullptr, nullptr);
    g_autoptr(NotifyConfig) config = notify_config_parse(config_text, nullptr);
    g_autoptr(NotifyLedger) ledger = notify_ledger_parse(ledger_text);
    g_autoptr(GPtrArray) targets = notify_config_sections(config, NOTIFY_TARGET_TYPES);
    g_autoptr(GTimeZone) zone = g_time_zone_new_local();
    g_autoptr(NotifyEvent) fence = notify_event_new("fencing", survey->node, NOTIFY_ERROR, "", "");
    bool any_worked = false, gets_fences = false;

    fence->time_ms = survey->cluster->now_s * 1000;
    g_auto(GStrv) routed = notify_config_route(config, fence, zone, nullptr);
    for (guint i = 0; i < targets->len; i++) {
        const char *name = q_section_id(targets->pdata[i]);
        JsonObject *state = q_json_object(ledger->targets, name);
        int64_t success_s = state != nullptr ? q_json_int(state, "last-success", 0) : 0;

        if (success_s == 0 || q_section_get_bool(targets->pdata[i], "disable", false)) {
            continue;
        }
        any_worked = true;
        gets_fences |= g_strv_contains((const char *const *)routed, name);
        if (q_json_int(state, "last-error-time", 0) > success_s) {
            FOUND(survey, FINDING_DELIVERY_FAILED, .name = name);
        }
    }
    if (!any_worked) {
        FOUND(survey, FINDING_NO_NOTIFICATION);
    } else if (survey->uses_ha && !gets_fences) {
        FOUND(survey, FINDING_NO_FENCE_NOTIFICATION);
    }
}
