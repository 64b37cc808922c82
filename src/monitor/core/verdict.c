#include "monitor/core/verdict.h"
#include <inttypes.h>
#include <string.h>
#include "base/plural.h"

enum { ID_DIGITS = 10 };

typedef enum { GROUP_FAULT, GROUP_UNKNOWN, GROUP_WARNING, GROUP_ACCEPTED, GROUPS } Group;

const char *const verdict_levels[] = { "safe", "at-risk", "trouble", "unknown", NULL };

static void
set_id(JsonObject *finding)
{
    g_autofree char *facts =
        g_strdup_printf("%s\n%s\n%s\n%" PRId64 "\n%s", q_json_string(finding, "kind", ""),
                        q_json_string(finding, "severity", ""), q_json_string(finding, "node", ""),
                        q_json_int(finding, "vmid", 0),
                        q_json_string(finding, "facts", q_json_string(finding, "text", "")));
    g_autofree char *digest = g_compute_checksum_for_string(G_CHECKSUM_SHA256, facts, -1);

    digest[ID_DIGITS] = '\0';
    json_object_set_string_member(finding, "id", digest);
    json_object_remove_member(finding, "facts");
}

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
set_accepted(JsonObject *finding, JsonObject *acceptances)
{
    JsonObject *entry = q_json_object(acceptances, q_json_string(finding, "id", ""));

    if (entry != NULL && group_of(finding) != GROUP_UNKNOWN) {
        JsonObject *accepted = q_json_with_string("reason", q_json_string(entry, "reason", ""));

        json_object_set_string_member(accepted, "user", q_json_string(entry, "user", ""));
        json_object_set_int_member(accepted, "time", q_json_int(entry, "time", 0));
        json_object_set_object_member(finding, "accepted", accepted);
    }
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
verdict_judge(JsonArray *findings, JsonObject *acceptances, const char *promise)
{
    static const char *const names[GROUPS] = { "faults", "unknown", "warnings", "accepted" };
    g_autoptr(GHashTable) ids = g_hash_table_new(g_str_hash, g_str_equal);
    JsonObject *verdict = json_object_new();
    JsonArray *sorted = json_array_new();
    int counts[GROUPS] = { 0 };

    for (guint i = 0; i < json_array_get_length(findings); i++) {
        set_id(json_array_get_object_element(findings, i));
        set_accepted(json_array_get_object_element(findings, i), acceptances);
    }
    for (Group group = 0; group < GROUPS; group++) {
        for (guint i = 0; i < json_array_get_length(findings); i++) {
            JsonObject *finding = json_array_get_object_element(findings, i);

            if (group_of(finding) == group
                && g_hash_table_add(ids, (char *)q_json_string(finding, "id", ""))) {
                json_array_add_object_element(sorted, json_object_ref(finding));
                counts[group]++;
            }
        }
        json_object_set_int_member(verdict, names[group], counts[group]);
    }
    set_level(verdict, counts);
    if (counts[GROUP_FAULT] + counts[GROUP_UNKNOWN] == 0) {
        q_json_set_optional(verdict, "promise", promise);
    }
    json_object_set_array_member(verdict, "findings", sorted);
    return verdict;
}

typedef struct {
    int count;
    JsonObject *last; /* that was kept */
} KindCount;

void
verdict_shorten(JsonObject *verdict, int max)
{
    g_autoptr(GHashTable) kinds = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    JsonArray *findings = q_json_array(verdict, "findings"), *kept = json_array_new();

    g_assert(max > 0);
    for (guint i = 0; i < json_array_get_length(findings); i++) {
        JsonObject *finding = json_array_get_object_element(findings, i);
        g_autofree char *key =
            g_strdup_printf("%d %s", group_of(finding), q_json_string(finding, "kind", ""));
        KindCount *kind = g_hash_table_lookup(kinds, key);

        if (kind == NULL) {
            kind = g_new0(KindCount, 1);
            g_hash_table_insert(kinds, g_steal_pointer(&key), kind);
        }
        if (++kind->count <= max) {
            kind->last = finding;
            json_array_add_object_element(kept, json_object_ref(finding));
        } else {
            json_object_set_int_member(kind->last, "more",
                                       q_json_int(kind->last, "more", 0) + 1
                                           + q_json_int(finding, "more", 0));
        }
    }
    json_object_set_array_member(verdict, "findings", kept);
}

char *
verdict_age_text(int64_t age_s)
{
    enum { MINUTE_S = 60, HOUR_S = 3600, DAY_S = 86400 };

    return age_s < 2L * MINUTE_S ? g_strdup_printf("%" PRId64 " s", MAX(age_s, 0))
           : age_s < 2L * HOUR_S ? g_strdup_printf("%" PRId64 " min", age_s / MINUTE_S)
           : age_s < 2L * DAY_S  ? g_strdup_printf("%" PRId64 " h", age_s / HOUR_S)
                                 : g_strdup_printf("%" PRId64 " d", age_s / DAY_S);
}
