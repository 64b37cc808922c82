#include "ops/update/core/findings.h"
#include <string.h>
#include "monitor/core/finding.h"
#include "monitor/core/sentence.h"

constexpr int NAMED_MAX = 3;

#define BY_FACTS "by-facts" /* a count that 0.5.0 has made lacks this key */

/* A finding stays the same when its VM migrates, or when a number or its reason changes. */
static char *
key_of(JsonObject *finding)
{
    g_autofree char *facts = finding_facts_text(
        finding,
        json_object_has_member(finding, "vmid")
            ? "vmid"
            : "case node nodes storage job domain bridge daemon file name subject",
        true);

    return g_strconcat(q_json_string(finding, "severity", ""), " ", facts, nullptr);
}

JsonObject *
update_findings_count(JsonArray *findings)
{
    JsonObject *counts = q_json_with_int(BY_FACTS, 1);

    for (guint i = 0; i < json_array_get_length(findings); i++) {
        g_autofree char *key = key_of(json_array_get_object_element(findings, i));

        json_object_set_int_member(counts, key, q_json_int(counts, key, 0) + 1);
    }
    return counts;
}

/* The keys of 0.5.0 are "CHECK/SEVERITY/" and then a VM's ID, or a text that has changed since. */
static bool
was_counted_by_text(JsonObject *finding, JsonObject *before)
{
    g_autofree char *prefix = sentence_make("{check}/{severity}/", finding);
    g_autoptr(GList) keys = json_object_get_members(before);

    for (const GList *key = keys; prefix != nullptr && key != nullptr; key = key->next) {
        if (g_str_has_prefix(key->data, prefix)) {
            const char *rest = (char *)key->data + strlen(prefix);

            if (!g_ascii_isdigit(*rest)
                || g_ascii_strtoll(rest, nullptr, 10) == q_json_int(finding, "vmid", 0)) {
                return true;
            }
        }
    }
    return false;
}

static bool
is_new(JsonObject *finding, JsonObject *now, JsonObject *before)
{
    g_autofree char *key = key_of(finding);

    return json_object_has_member(before, BY_FACTS)
               ? q_json_int(now, key, 0) > q_json_int(before, key, 0)
               : !was_counted_by_text(finding, before);
}

char *
update_findings_new(JsonArray *findings, JsonObject *before, bool in_maintenance)
{
    g_autoptr(JsonObject) now = update_findings_count(findings);
    FindingFlags harmless = FINDING_ALLOWS_UPDATE | (in_maintenance ? FINDING_IS_PREDICTION : 0);
    GString *texts = g_string_new(nullptr);
    int count = 0;

    for (guint i = 0; i < json_array_get_length(findings); i++) {
        JsonObject *finding = json_array_get_object_element(findings, i);

        if (!finding_has_flag(finding, harmless) && !json_object_has_member(finding, "planned")
            && is_new(finding, now, before) && ++count <= NAMED_MAX) {
            g_string_append_printf(texts, "%s%s", count > 1 ? "; " : "",
                                   q_json_string(finding, "text", ""));
        }
    }
    if (count > NAMED_MAX) {
        g_string_append_printf(texts, "; and %d more", count - NAMED_MAX);
    }
    return g_string_free(texts, count == 0);
}
