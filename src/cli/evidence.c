#include "cli/evidence.h"
#include "base/json_write.h"
#include "cli/output.h"
#include "monitor/core/sentence.h"

/* Returns: (transfer full): @template, filled with @facts (nullable), whose times become ages */
static char *
describe(const char *template, JsonObject *facts, int64_t now_s)
{
    static const char *const times[] = { "confirmed", "time", "seen", "verified" };
    g_autoptr(JsonObject) words = facts != nullptr ? q_json_object_copy(facts) : json_object_new();

    for (size_t i = 0; i < G_N_ELEMENTS(times); i++) {
        if (json_object_has_member(words, times[i])) {
            g_autofree char *age = sentence_age(now_s - q_json_int(words, times[i], 0));

            json_object_set_string_member(words, times[i], age);
        }
    }
    if (json_object_has_member(words, "loss")) {
        json_object_set_int_member(words, "age", q_json_int(words, "loss", 0));
    }
    return sentence_make(template, words);
}

static void
set_cell(JsonObject *row, const char *column, char *text)
{
    json_object_set_string_member(row, column, text != nullptr && *text != '\0' ? text : "-");
    g_free(text);
}

static char *
replicas_text(JsonArray *replicas, int64_t now_s)
{
    GString *out = g_string_new(nullptr);

    for (guint i = 0; replicas != nullptr && i < json_array_get_length(replicas); i++) {
        g_autofree char *text = describe(
            "{node}: [{usable=1}{time} old, [verified {verified} ago|unverified]|unusable]",
            json_array_get_object_element(replicas, i), now_s);

        g_string_append_printf(out, "%s%s", i > 0 ? "; " : "", text);
    }
    return g_string_free(out, FALSE);
}

static JsonObject *
row_new(JsonObject *vm, int64_t now_s)
{
    JsonObject *row = q_json_with_int("vmid", q_json_int(vm, "vmid", 0));
    JsonObject *backup = q_json_object(vm, "backup");

    set_cell(row, "status", describe("{status} on {node}[, {confirmed} ago]", vm, now_s));
    set_cell(row, "restarts on",
             describe("{node}, loses [{loss=0}nothing|{age}|an unknown time]",
                      q_json_object(vm, "restart"), now_s));
    set_cell(row, "replicas", replicas_text(q_json_array(vm, "replicas"), now_s));
    set_cell(row, "last backup", describe("{time} ago[ on {storage}]", backup, now_s));
    set_cell(row, "checked",
             describe("[verified {verified} ago|{verifiable=1}unverified|seen {seen} ago]", backup,
                      now_s));
    return row;
}

char *
cli_evidence_text(JsonObject *verdict)
{
    static const char *const columns[] = { "vmid",        "status",  "restarts on", "replicas",
                                           "last backup", "checked", nullptr };
    JsonArray *vms = q_json_array(verdict, "vms");
    g_autoptr(JsonArray) rows = json_array_new();

    for (guint i = 0; i < json_array_get_length(vms); i++) {
        json_array_add_object_element(
            rows, row_new(json_array_get_object_element(vms, i), q_json_int(verdict, "time", 0)));
    }
    return cli_table_text(&(CliTable){ columns, .header = true, .keeps_order = true }, rows);
}
