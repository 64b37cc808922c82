#include "cli/verdict.h"
#include <stdio.h>
#include <string.h>
#include "cli/evidence.h"
#include "cli/node_lines.h"
#include "ha/core/insight/admission_statements.h"
#include "monitor/core/groups.h"
#include "monitor/core/sentence.h"

#define INDENT "        "
#define ACCEPT_HINT "To accept a finding: pvecm accept-finding ID|KIND --reason TEXT\n"

enum { STATUS_FINDINGS_MAX = 3 };

static bool
is_accepted(JsonObject *finding)
{
    return json_object_has_member(finding, "accepted");
}

static int
open_count(JsonObject *verdict)
{
    return (int)(q_json_int(verdict, "faults", 0) + q_json_int(verdict, "warnings", 0)
                 + q_json_int(verdict, "unknown", 0));
}

static void
append_headline(GString *out, JsonObject *verdict)
{
    g_string_append_printf(out, "%s.", q_json_string(verdict, "text", ""));
    if (json_object_has_member(verdict, "promise")) {
        g_string_append_printf(out, " %s.", q_json_string(verdict, "promise", ""));
    }
    g_string_append_c(out, '\n');
}

static JsonArray *
entries_of(JsonObject *verdict)
{
    return q_json_array(verdict, "groups") ?: q_json_array(verdict, "findings");
}

static void
append_line(GString *out, const char *template, JsonObject *facts)
{
    g_autofree char *line = sentence_make(template, facts);

    if (line != nullptr) {
        g_string_append_printf(out, INDENT "%s\n", line);
    }
}

/* The lines after the sentence of a finding or a group. */
static void
append_details(GString *out, JsonObject *finding)
{
    JsonObject *accepted = q_json_object(finding, "accepted");
    g_autofree char *others = finding_group_others(finding);
    g_autofree char *advice = finding_advice(finding, "\n" INDENT);

    append_line(out, "It concerns {vmids:VM|VMs} {vmids}.", finding);
    if (others != nullptr) {
        g_string_append_printf(out, INDENT "The same applies to %s.\n", others);
    }
    if (accepted != nullptr) {
        g_autoptr(GDateTime) time =
            g_date_time_new_from_unix_local(q_json_int(accepted, "time", 0));
        g_autofree char *day = time != nullptr ? g_date_time_format(time, "%F") : g_strdup("?");

        g_string_append_printf(out, INDENT "Accepted by %s on %s: %s\n",
                               q_json_string(accepted, "user", ""), day,
                               q_json_string(accepted, "reason", ""));
    } else if (*advice != '\0') {
        g_string_append_printf(out, INDENT "%s\n", advice);
    }
    append_line(out, "{more} more of this kind: pvecm verdict --all 1", finding);
}

char *
cli_verdict_text(JsonObject *verdict)
{
    JsonArray *findings = entries_of(verdict);
    GString *out = g_string_new(NULL);

    append_headline(out, verdict);
    for (guint i = 0; i < json_array_get_length(findings); i++) {
        JsonObject *finding = json_array_get_object_element(findings, i);
        g_autofree char *lines = sentence_make(
            "\n[{?accepted}accepted|{severity}] [{id}] ({kind})\n" INDENT "{text}.\n", finding);

        g_string_append(out, lines ?: "");
        append_details(out, finding);
    }
    if (open_count(verdict) > q_json_int(verdict, "unknown", 0)) {
        g_string_append(out, "\n" ACCEPT_HINT);
    }
    return g_string_free(out, FALSE);
}

int
cli_show_verdict(const CliCall *call, JsonNode *answer)
{
    g_autofree char *text = cli_verdict_text(json_node_get_object(answer));

    fputs(text, stdout);
    if (q_json_array(json_node_get_object(answer), "vms") != nullptr) {
        g_autofree char *table = cli_evidence_text(json_node_get_object(answer));

        printf("\n%s", table);
    }
    return 0;
}

char *
cli_findings_text(JsonArray *findings)
{
    GString *out = g_string_new(nullptr);

    for (guint i = 0; i < json_array_get_length(findings); i++) {
        JsonObject *finding = json_array_get_object_element(findings, i);

        if (!is_accepted(finding)) {
            g_string_append_printf(out, "%-8s%s\n", q_json_string(finding, "severity", ""),
                                   q_json_string(finding, "text", ""));
            append_details(out, finding);
        }
    }
    return g_string_free(out, FALSE);
}

char *
cli_verdict_doctor_text(JsonObject *verdict)
{
    JsonArray *findings = entries_of(verdict);
    g_autofree char *lines = cli_findings_text(findings);
    GString *out = g_string_new(lines);

    append_headline(out, verdict);
    if (json_array_get_length(findings) > 0) {
        g_string_append_printf(
            out, "open findings: %d, accepted: %d. To accept or list them: pvecm verdict\n",
            open_count(verdict), (int)q_json_int(verdict, "accepted", 0));
    }
    return g_string_free(out, FALSE);
}

/* ------------------------------------------------------------------ ha-manager */

static void
append_worst(GString *out, JsonObject *verdict)
{
    int shown = 0;

    g_autoptr(JsonArray) findings = findings_shorten(q_json_array(verdict, "findings"), 1);
    for (guint i = 0; i < json_array_get_length(findings) && shown < STATUS_FINDINGS_MAX; i++) {
        JsonObject *finding = json_array_get_object_element(findings, i);
        /* A command is not shown without its remedy, which may be a caution. */
        g_autofree char *line = json_object_has_member(finding, "remedy")
                                    ? g_strconcat(q_json_string(finding, "text", ""), ".", NULL)
                                    : finding_line(finding);

        if (!is_accepted(finding)) {
            g_string_append_printf(out, "  %s\n", line);
            shown++;
        }
    }
    if (open_count(verdict) > shown) {
        g_string_append_printf(out, "  %d more: pvecm verdict\n", open_count(verdict) - shown);
    } else if (shown > 0) {
        g_string_append(out, "  For details: pvecm verdict\n");
    }
}

/* The verdict covers admission and a single link, which may have been accepted. */
static bool
is_shown(JsonObject *row, bool verbose)
{
    const char *type = q_json_string(row, "type", "");

    if (strcmp(type, "times") == 0) {
        return verbose || json_object_has_member(row, "next-failover");
    }
    return strcmp(type, "admission") != 0
           && strcmp(q_json_string(row, "kind", ""), "single-link") != 0;
}

char *
cli_verdict_status_text(JsonArray *rows, JsonObject *verdict, bool verbose)
{
    g_autoptr(JsonArray) shown = json_array_new();
    double failover_s = 0;

    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);

        if (json_object_has_member(row, "failover")) {
            failover_s = MAX(failover_s, json_object_get_double_member(row, "failover"));
        }
        if (is_shown(row, verbose)) {
            json_array_add_object_element(shown, json_object_ref(row));
        }
    }
    g_autofree char *lines = cli_ha_status_text(shown, true);
    GString *out = g_string_append_c(g_string_new(lines), '\n');
    append_headline(out, verdict);
    if (failover_s > 0 && json_object_has_member(verdict, "promise")) {
        g_string_append_printf(out, "A failover takes up to %g s.\n", failover_s);
    }
    append_worst(out, verdict);
    return g_string_free(out, FALSE);
}

/* Where no two nodes may fail, as in a cluster of three, the pairs are not listed. */
static bool
lists_pairs(JsonObject *admission)
{
    JsonObject *two = q_json_object(admission, "two");
    JsonArray *losses = two != NULL ? q_json_array(two, "losses") : NULL;
    g_autoptr(GHashTable) nodes = g_hash_table_new(g_str_hash, g_str_equal);
    guint pairs = 0;

    for (guint i = 0; losses != NULL && i < json_array_get_length(losses); i++) {
        JsonObject *loss = json_array_get_object_element(losses, i);

        if (!q_json_bool(loss, "quorate", true)) {
            g_hash_table_add(nodes, (char *)q_json_string_at(q_json_array(loss, "nodes"), 0));
            g_hash_table_add(nodes, (char *)q_json_string_at(q_json_array(loss, "nodes"), 1));
            pairs++;
        }
    }
    guint count = g_hash_table_size(nodes);
    return count < 3 || pairs < count * (count - 1) / 2;
}

static void
append_statements(GString *out, JsonObject *admission, const char *which)
{
    g_autoptr(JsonArray) statements = ha_admission_statements(admission, which);

    for (guint i = 0; i < json_array_get_length(statements); i++) {
        g_autofree char *line = finding_line(json_array_get_object_element(statements, i));

        g_string_append_printf(out, "%s\n", line);
    }
}

char *
cli_safety_text(JsonObject *admission)
{
    GString *out = g_string_new(NULL);
    bool is_quorate = q_json_bool(admission, "quorate", true);
    bool is_tolerated = ha_admission_promises(admission) > 0;

    if (is_tolerated || !is_quorate) {
        g_string_append_printf(out, "%s.\n", q_json_string(admission, "summary", ""));
    }
    if (is_quorate) {
        append_statements(out, admission, "one");
    }
    if (is_tolerated && lists_pairs(admission)) {
        append_statements(out, admission, "two");
    }
    return g_string_free(out, FALSE);
}
