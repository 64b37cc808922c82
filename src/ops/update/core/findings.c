#include "ops/update/core/findings.h"
#include <inttypes.h>
#include <string.h>
#include "base/property_string.h"

enum { NAMED_MAX = 3 };

/* What every update causes, and advice on VMs that users create, restore and start meanwhile. */
static bool
is_expected(JsonObject *finding)
{
    const char *check = q_json_string(finding, "check", "");

    return q_is_word_of("version maintenance rolling-update backup confinement zfs-headers "
                        "zfs-encrypted-send diverged-data replica-without-job",
                        check)
           || g_str_has_prefix(check, "upgrade-")
           || g_str_has_prefix(q_json_string(finding, "text", ""), "Running VMs that HA does not")
           || strstr(q_json_string(finding, "text", ""), "its live restore is not complete")
                  != NULL;
}

static bool
is_prediction(JsonObject *finding)
{
    return strcmp(q_json_string(finding, "check", ""), "recovery") == 0
           && !json_object_has_member(finding, "node");
}

/* A finding stays the same when its VM migrates, or when a number or the detail after its colon
 * changes. Quoted names count in full. */
static char *
kind_of(JsonObject *finding)
{
    GString *kind = g_string_new(NULL);
    bool is_quoted = false;

    g_string_printf(kind, "%s/%s/", q_json_string(finding, "check", ""),
                    q_json_string(finding, "severity", ""));
    if (json_object_has_member(finding, "vmid")) {
        g_string_append_printf(kind, "%" PRId64, q_json_int(finding, "vmid", 0));
        return g_string_free(kind, FALSE);
    }
    for (const char *c = q_json_string(finding, "text", ""); *c != '\0' && *c != ':'; c++) {
        is_quoted = is_quoted != (*c == '\'');
        if (is_quoted || !g_ascii_isdigit(*c)) {
            g_string_append_c(kind, *c);
        }
    }
    return g_string_free(kind, FALSE);
}

JsonObject *
update_findings_count(JsonArray *findings)
{
    JsonObject *counts = json_object_new();

    for (guint i = 0; i < json_array_get_length(findings); i++) {
        g_autofree char *kind = kind_of(json_array_get_object_element(findings, i));

        json_object_set_int_member(counts, kind, q_json_int(counts, kind, 0) + 1);
    }
    return counts;
}

char *
update_findings_new(JsonArray *findings, JsonObject *before, bool in_maintenance)
{
    g_autoptr(JsonObject) now = update_findings_count(findings);
    GString *texts = g_string_new(NULL);
    int count = 0;

    for (guint i = 0; i < json_array_get_length(findings); i++) {
        JsonObject *finding = json_array_get_object_element(findings, i);
        g_autofree char *kind = kind_of(finding);

        if (is_expected(finding) || (in_maintenance && is_prediction(finding))
            || q_json_int(now, kind, 0) <= q_json_int(before, kind, 0)) {
            continue;
        }
        if (++count <= NAMED_MAX) {
            g_string_append_printf(texts, "%s%s", count > 1 ? "; " : "",
                                   q_json_string(finding, "text", ""));
        }
    }
    if (count > NAMED_MAX) {
        g_string_append_printf(texts, "; and %d more", count - NAMED_MAX);
    }
    return g_string_free(texts, count == 0);
}
