#include "monitor/views/alerts.h"
#include <string.h>
#include "activity/absence.h"
#include "monitor/core/sentence.h"
#include "monitor/views/planned.h"

static void
set_fields(NotifyEvent *event, const char *templates, JsonObject *finding)
{
    g_auto(GStrv) fields = g_strsplit(templates, " ", -1);

    for (char **field = fields; *field != nullptr; field++) {
        g_autofree char *text = sentence_make(*field, finding);
        char *value = text != nullptr ? strchr(text, '=') : nullptr;

        if (value != nullptr) {
            *value = '\0';
            notify_event_set_field(event, text, value + 1);
        }
    }
}

static NotifyEvent *
event_new(const Survey *survey, JsonObject *finding, const FindingRow *row)
{
    g_autofree char *facts = sentence_make("{text}.\n[{explanation}\n]", finding);
    g_autofree char *advice = finding_advice(finding, "\n");
    g_autofree char *body =
        g_strconcat(facts, "\n", advice, "\n\nFor all findings, run: pvecm doctor\n", nullptr);
    bool is_fault = g_str_equal(row->alert.severity ?: row->severity, "fault");
    NotifyEvent *event = notify_event_new(
        row->alert.type, q_json_string(finding, "node", survey->node),
        is_fault ? NOTIFY_ERROR : NOTIFY_WARNING, q_json_string(finding, "text", ""), body);

    set_fields(event, "kind={kind} case={case} vmid={vmid}", finding);
    set_fields(event, row->alert.fields ?: "", finding);
    if (finding_kind(row) == FINDING_NODE_DOWN) {
        activity_describe_absence(survey->cfs, q_json_string(finding, "node", ""), event->fields);
    }
    return event;
}

NotifyFindings *
alerts_of(const Survey *survey)
{
    NotifyFindings *alerts = notify_findings_new();

    planned_mark(survey);
    for (guint i = 0; i < survey->unknown->len; i++) {
        notify_findings_unknown(alerts, survey->unknown->pdata[i]);
    }
    for (guint i = 0; i < json_array_get_length(survey->findings); i++) {
        JsonObject *finding = json_array_get_object_element(survey->findings, i);
        const FindingRow *row = finding_row_of(finding);
        g_autofree char *key = row != nullptr ? sentence_make(row->alert.key, finding) : nullptr;
        g_autofree char *ended =
            key != nullptr ? sentence_make(row->alert.ended, finding) : nullptr;

        if (ended != nullptr && json_object_has_member(finding, "planned")) {
            notify_findings_unknown(alerts, key);
        } else if (ended != nullptr) {
            notify_findings_add(alerts, key, row->alert.after_s * 1000,
                                (int)q_json_int(finding, "stage", 0),
                                event_new(survey, finding, row), ended);
            notify_findings_delay_end(alerts, row->alert.quiet_s * 1000);
        }
    }
    return alerts;
}
