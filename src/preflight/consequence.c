#include "preflight/consequence.h"
#include <string.h>
#include "monitor/core/groups.h"
#include "monitor/core/sentence.h"

enum { WARNINGS_OF_A_KIND_MAX = 10 };

static bool
is_of_kind(JsonObject *consequence, const char *kind)
{
    return strcmp(q_json_string(consequence, "kind", ""), kind) == 0;
}

JsonObject *
consequence_find(JsonArray *list, const char *kind, uint32_t vmid)
{
    for (guint i = 0; i < json_array_get_length(list); i++) {
        JsonObject *consequence = json_array_get_object_element(list, i);

        if (q_json_int(consequence, "vmid", 0) == vmid && is_of_kind(consequence, kind))
            return consequence;
    }
    return NULL;
}

/* ------------------------------------------------------------------ the report */

static bool
may_see(JsonObject *consequence, const ConsequenceRights *rights)
{
    uint32_t vmid = (uint32_t)q_json_int(consequence, "vmid", 0);
    const char *storage = q_json_string(consequence, "storage", NULL);

    if (vmid != 0)
        return rights->vm(vmid, rights->data);
    return finding_has_flag(consequence, FINDING_IS_PUBLIC)
           || (rights->cluster && (storage == NULL || rights->storage(storage, rights->data)));
}

/* The reason of a refusal or failure may name any VM. */
static void
remove_hidden_facts(JsonObject *consequence, const ConsequenceRights *rights, bool is_partial)
{
    bool is_error = is_of_kind(consequence, "refused") || is_of_kind(consequence, "unknown");

    if (!rights->cluster || (is_partial && is_error))
        json_object_remove_member(consequence, "reason");
    if (!rights->cluster) {
        json_object_remove_member(consequence, "target");
        json_object_remove_member(consequence, "command");
    }
    finding_reword(consequence);
}

JsonArray *
consequences_to_warn_of(JsonArray *consequences)
{
    JsonArray *listed = findings_shorten(consequences, WARNINGS_OF_A_KIND_MAX);

    for (guint i = json_array_get_length(listed); i-- > 0;) {
        JsonObject *consequence = json_array_get_object_element(listed, i);

        if (strcmp(q_json_string(consequence, "severity", ""), "info") == 0)
            json_array_remove_element(listed, i);
    }
    return listed;
}

char *
consequence_more_line(JsonObject *consequence)
{
    return sentence_make("{more} more like the last warning: 'pvecm preflight' lists them all.",
                         consequence);
}

/* Returns: (transfer full) */
static JsonArray *
warnings_of(JsonArray *consequences)
{
    g_autoptr(JsonArray) listed = consequences_to_warn_of(consequences);
    JsonArray *warnings = json_array_new();

    for (guint i = 0; i < json_array_get_length(listed); i++) {
        JsonObject *consequence = json_array_get_object_element(listed, i);
        g_autofree char *line = finding_line(consequence);
        g_autofree char *more = consequence_more_line(consequence);

        json_array_add_string_element(warnings, line);
        if (more != NULL)
            json_array_add_string_element(warnings, more);
    }
    return warnings;
}

JsonObject *
consequences_report(JsonArray *list, const ConsequenceRights *rights)
{
    JsonArray *visible = json_array_new();
    guint count = json_array_get_length(list);

    findings_sort(list);
    for (guint i = 0; i < count; i++) {
        if (may_see(json_array_get_object_element(list, i), rights))
            json_array_add_element(visible, json_array_dup_element(list, i));
    }
    bool is_partial =
        !rights->cluster || !rights->all_vms || json_array_get_length(visible) < count;
    for (guint i = 0; i < json_array_get_length(visible); i++)
        remove_hidden_facts(json_array_get_object_element(visible, i), rights, is_partial);
    /* Also of those that the caller may not see. */
    JsonObject *report = q_json_with_string(
        "severity",
        count > 0 ? q_json_string(json_array_get_object_element(list, 0), "severity", "") : "info");
    json_object_set_int_member(report, "partial", is_partial);
    json_object_set_array_member(report, "consequences", visible);
    json_object_set_array_member(report, "warnings", warnings_of(visible));
    return report;
}
