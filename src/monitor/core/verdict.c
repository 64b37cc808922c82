#include "monitor/core/verdict.h"
#include <string.h>
#include "base/plural.h"
#include "monitor/core/acceptances.h"

typedef enum { GROUP_FAULT, GROUP_UNKNOWN, GROUP_WARNING, GROUP_ACCEPTED, GROUPS } Group;

const char *const verdict_levels[] = { "safe", "at-risk", "trouble", "unknown", NULL };

static Group
group_of(JsonObject *finding)
{
    const char *severity = q_json_string(finding, "severity", "");

    return json_object_has_member(finding, "accepted") ? GROUP_ACCEPTED
           : strcmp(severity, "fault") == 0            ? GROUP_FAULT
           : strcmp(severity, "unknown") == 0          ? GROUP_UNKNOWN
                                                       : GROUP_WARNING;
}

static void
set_level(JsonObject *verdict, const int *counts)
{
    int accepted = counts[GROUP_ACCEPTED];
    g_autofree char *safe = accepted == 0
                                ? g_strdup("Everything is safe")
                                : g_strdup_printf("Safe, apart from %d accepted %s", accepted,
                                                  q_plural(accepted, "risk", "risks"));
    const char *level = "safe", *text = safe;

    if (counts[GROUP_FAULT] > 0) {
        level = "trouble";
        text = "Something is wrong";
    } else if (counts[GROUP_WARNING] > 0) {
        level = "at-risk";
        text = "The cluster is running, but at risk";
    } else if (counts[GROUP_UNKNOWN] > 0) {
        level = "unknown";
        text = "Not everything is known";
    }
    json_object_set_string_member(verdict, "level", level);
    json_object_set_string_member(verdict, "text", text);
}

JsonObject *
verdict_judge(JsonArray *findings, GHashTable *names, JsonObject *acceptances, const char *promise)
{
    static const char *const members[GROUPS] = { "faults", "unknown", "warnings", "accepted" };
    JsonObject *verdict = json_object_new();
    JsonArray *sorted = json_array_new();
    int counts[GROUPS] = { 0 };

    acceptances_apply(acceptances, findings, names);
    for (Group group = 0; group < GROUPS; group++) {
        for (guint i = 0; i < json_array_get_length(findings); i++) {
            JsonObject *finding = json_array_get_object_element(findings, i);

            if (group_of(finding) == group) {
                json_array_add_object_element(sorted, json_object_ref(finding));
                counts[group]++;
            }
        }
        json_object_set_int_member(verdict, members[group], counts[group]);
    }
    set_level(verdict, counts);
    if (counts[GROUP_FAULT] + counts[GROUP_UNKNOWN] == 0) {
        q_json_set_optional(verdict, "promise", promise);
    }
    json_object_set_array_member(verdict, "findings", sorted);
    return verdict;
}
