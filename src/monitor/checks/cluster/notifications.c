#include "backup/jobs.h"
#include "backup/options.h"
#include "monitor/checks/table.h"
#include "notify/core/reach.h"
#include "notify/store.h"

/* Returns: whether any enabled target has ever worked */
static bool
check_targets(Survey *survey, const NotifyContext *context, const NotifyLedger *ledger)
{
    g_autoptr(GPtrArray) targets = notify_config_sections(context->config, NOTIFY_TARGET_TYPES);
    bool any_worked = false;

    for (guint i = 0; i < targets->len; i++) {
        const char *name = q_section_id(targets->pdata[i]);
        JsonObject *state = q_json_object(ledger->targets, name);
        int64_t success_s = state != nullptr ? q_json_int(state, "last-success", 0) : 0;

        if (success_s == 0 || q_section_get_bool(targets->pdata[i], "disable", false)) {
            continue;
        }
        any_worked = true;
        if (q_json_int(state, "last-error-time", 0) > success_s) {
            FOUND(survey, FINDING_DELIVERY_FAILED, .name = name);
        } else if (notify_target_has_changed(context, ledger->targets, name)) {
            FOUND(survey, FINDING_TARGET_CHANGED, .name = name);
        }
    }
    return any_worked;
}

static void
check_job_mails(Survey *survey, const NotifyContext *context, const NotifyLedger *ledger,
                const GPtrArray *working)
{
    g_autoptr(QSectionConfig) config = backup_jobs_read(survey->cfs, nullptr);
    g_autoptr(GPtrArray) jobs = config != nullptr ? backup_jobs_list(config) : g_ptr_array_new();
    g_autoptr(GHashTable) defaults = backup_options_read_defaults(nullptr);

    for (guint i = 0; i < jobs->len; i++) {
        g_autoptr(GHashTable) given = backup_job_options(jobs->pdata[i]);
        g_autoptr(GHashTable) options = backup_options_merge(given, defaults, nullptr);
        g_auto(GStrv) mailto = backup_options_mailto(options);

        if (mailto != nullptr && q_section_get_bool(jobs->pdata[i], "enabled", true)
            && !notify_mailto_works(context, ledger->targets, working, mailto)) {
            FOUND(survey, FINDING_JOB_MAIL_UNDELIVERED, .job = q_section_id(jobs->pdata[i]));
        }
    }
}

static void
check_routes(Survey *survey, const NotifyContext *context, const NotifyLedger *ledger)
{
    const GPtrArray *jobs = survey_jobs(survey);
    /* The alerts about a VM's availability or its data, if this cluster can have them. */
    const struct {
        const char *type;
        bool applies;
    } alerts[] = {
        { "node-down", survey->cluster->nodes->len > 1 },
        { "ha-error", survey->uses_ha },
        { "vm-crashed", true },
        { "vm-down", true },
        { "vm-paused", true },
        { "storage", true },
        { "replication", jobs != nullptr && jobs->len > 0 },
        { "vzdump", true },
    };
    g_autoptr(GPtrArray) working = notify_working_targets(context, ledger->targets);
    const char *target = working->len > 0 ? working->pdata[0] : nullptr;
    g_autofree const char **nodes = g_new0(const char *, survey->cluster->nodes->len + 1);
    g_autoptr(GString) lost = g_string_new(nullptr);

    for (guint i = 0; i < survey->cluster->nodes->len; i++) {
        nodes[i] = g_array_index(survey->cluster->nodes, MonitorNode, i).name;
    }
    if (survey->uses_ha && !notify_reaches(context, working, "fencing", nodes)) {
        FOUND(survey, FINDING_NO_FENCE_NOTIFICATION, .name = target);
    }
    for (size_t i = 0; i < G_N_ELEMENTS(alerts); i++) {
        if (alerts[i].applies && !notify_reaches(context, working, alerts[i].type, nodes)) {
            g_string_append_printf(lost, "%s%s", lost->len > 0 ? ", " : "", alerts[i].type);
        }
    }
    if (lost->len > 0) {
        FOUND(survey, FINDING_ALERTS_UNDELIVERED, .subject = lost->str, .name = target);
    }
    check_job_mails(survey, context, ledger, working);
}

void
check_notifications(Survey *survey)
{
    g_autoptr(NotifyContext) context = notify_context_read(survey->cfs, nullptr);
    g_autoptr(NotifyLedger) ledger = notify_ledger_read(survey->cfs, nullptr, nullptr);

    if (context != nullptr && ledger != nullptr && check_targets(survey, context, ledger)) {
        check_routes(survey, context, ledger);
    } else {
        FOUND(survey, FINDING_NO_NOTIFICATION);
    }
}
