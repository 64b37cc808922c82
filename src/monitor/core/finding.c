#include "monitor/core/finding.h"
#include <string.h>
#include "base/property_string.h"
#include "monitor/core/sentence.h"

typedef enum : uint8_t { FACT_TEXT, FACT_NUMBER, FACT_OTHER } FactType;

#define FACT(member, name)                                                                             \
    {                                                                                                  \
        name, offsetof(Finding, member),                                                             \
      _Generic((Finding){}.member, const char *: FACT_TEXT, int64_t: FACT_NUMBER,                  \
          default: FACT_OTHER) \
    }

/* The order is part of the IDs that acceptances store. */
/* clang-format off */
static const struct {
    const char *name;
    size_t offset;
    FactType type;
} facts[] = {
    FACT(vmid, "vmid"),       FACT(vmids, "vmids"),       FACT(node, "node"),       FACT(nodes, "nodes"),
    FACT(target, "target"),   FACT(absent, "while"),      FACT(storage, "storage"), FACT(volume, "volume"),
    FACT(drive, "drive"),     FACT(job, "job"),           FACT(domain, "domain"),   FACT(rule, "rule"),
    FACT(daemon, "daemon"),   FACT(user, "user"),         FACT(file, "file"),       FACT(name, "name"),
    FACT(subject, "subject"), FACT(cause, "cause"),       FACT(size, "size"),       FACT(date, "date"),
    FACT(age_s, "age"),       FACT(line, "line"),         FACT(revision, "revision"),
    FACT(number, "number"),   FACT(limit, "limit"),       FACT(votes, "votes"),
    FACT(cluster_votes, "cluster-votes"),                 FACT(stage, "stage"),
    FACT(bridge, "bridge"),   FACT(reason, "reason"),     FACT(explanation, "explanation"),
};
/* clang-format on */

static void
set_facts(JsonObject *object, const Finding *finding)
{
    if (finding->vmid != 0) {
        json_object_set_int_member(object, "vmid", finding->vmid);
    }
    if (finding->nodes != nullptr) {
        json_object_set_array_member(object, "nodes", q_json_strv((char **)finding->nodes));
    }
    if (finding->vmids != nullptr) {
        JsonArray *vmids = json_array_new();

        for (guint i = 0; i < finding->vmids->len; i++) {
            json_array_add_int_element(vmids, g_array_index(finding->vmids, uint32_t, i));
        }
        json_object_set_array_member(object, "vmids", vmids);
    }
    for (size_t i = 0; i < G_N_ELEMENTS(facts); i++) {
        const void *value = (const char *)finding + facts[i].offset;

        if (facts[i].type == FACT_TEXT) {
            q_json_set_optional(object, facts[i].name, *(const char *const *)value);
        } else if (facts[i].type == FACT_NUMBER && *(const int64_t *)value != 0) {
            json_object_set_int_member(object, facts[i].name, *(const int64_t *)value);
        }
    }
    if (finding->is_planned) {
        json_object_set_int_member(object, "planned", 1);
    }
}

static void
set_filled(JsonObject *finding, const char *name, const char *given, const char *template)
{
    g_autofree char *text = given != nullptr ? nullptr : sentence_make(template, finding);

    q_json_set_optional(finding, name, given ?: text);
}

/* A fact may be missing where it comes from another node's report. */
static void
set_text(JsonObject *finding, const FindingRow *row)
{
    g_autofree char *text = sentence_make(row->sentence, finding);

    json_object_set_string_member(finding, "text", text ?: row->name);
}

JsonObject *
finding_new(const Finding *finding)
{
    const FindingRow *row = &finding_rows[finding->kind];
    g_auto(GStrv) names = g_strsplit(row->name, "/", 2);
    JsonObject *object = q_json_with_string("kind", names[0]);

    q_json_set_optional(object, "case", names[1]);
    json_object_set_string_member(object, "severity", row->severity);
    json_object_set_string_member(object, "text", "");
    set_facts(object, finding);
    set_text(object, row);
    set_filled(object, "remedy", finding->remedy, row->remedy);
    if (finding->remedy != nullptr) {
        json_object_set_int_member(object, "own-remedy", 1);
    }
    set_filled(object, "command", finding->command, row->command);
    if (json_object_has_member(object, "command")) {
        set_filled(object, "run-on", finding->run_on, row->run_on);
    }
    return object;
}

JsonObject *
finding_append(JsonArray *list, const Finding *finding)
{
    JsonObject *object = finding_new(finding);

    json_array_add_object_element(list, object);
    return object;
}

void
finding_reword(JsonObject *finding)
{
    set_text(finding, finding_row_of(finding));
}

/* ------------------------------------------------------------------ identity */

char *
finding_facts_text(JsonObject *finding, const char *names, bool are_wanted)
{
    GString *text = g_string_new(q_json_string(finding, "kind", ""));

    if (q_is_word_of(names, "case") == are_wanted) {
        g_string_append_printf(text, "/%s", q_json_string(finding, "case", ""));
    }
    for (size_t i = 0; i < G_N_ELEMENTS(facts); i++) {
        JsonNode *fact = json_object_get_member(finding, facts[i].name);

        if (fact != nullptr && q_is_word_of(names, facts[i].name) == are_wanted) {
            g_autofree char *value = q_json_text(fact, Q_JSON_COMPACT);

            g_string_append_printf(text, " %s=%s", facts[i].name, value);
        }
    }
    return g_string_free(text, FALSE);
}

char *
finding_identity(JsonObject *finding)
{
    const FindingRow *row = finding_row_of(finding);
    g_autoptr(GString) names = g_string_new("vmid ");

    if (row == nullptr || row->identity != nullptr) {
        g_string_append(names, row != nullptr ? row->identity : "node reason");
        return finding_facts_text(finding, names->str, true);
    }
    g_string_append(names, "case ");
    for (const char *end = row->sentence; (end = strchr(end + 1, '}')) != nullptr;) {
        const char *start = end;

        while (strchr("{ ", start[-1]) == nullptr) {
            start--;
        }
        g_autofree char *name = g_strndup(start, (gsize)(end - start));
        if (!q_is_word_of("age date", name)) {
            g_string_append_printf(names, "%s ", name);
        }
    }
    return finding_facts_text(finding, names->str, true);
}

char *
finding_check(JsonObject *finding)
{
    const FindingRow *row = finding_row_of(finding);

    return sentence_make(row != nullptr && row->check != nullptr ? row->check : "{kind}", finding);
}

/* ------------------------------------------------------------------ advice */

char *
finding_advice(JsonObject *finding, const char *separator)
{
    g_autofree char *run = sentence_make("Run[ on {run-on}]: {command}", finding);
    const char *remedy = q_json_string(finding, "remedy", nullptr);

    if (remedy == nullptr) {
        return g_strdup(run ?: "");
    }
    /* The remedy of a wait is its lead-in with the command. */
    bool has_command = json_object_has_member(finding, "lead-in");
    return g_strjoin(separator, remedy, has_command ? nullptr : run, nullptr);
}

char *
finding_line(JsonObject *finding)
{
    return sentence_make("[{text}].[ Run[ on {run-on}]: {command}]", finding);
}

/* ------------------------------------------------------------------ lists */

void
findings_sort(JsonArray *findings)
{
    GList *rows[FINDING_KINDS + 1] = {};

    for (guint i = json_array_get_length(findings); i-- > 0;) {
        JsonObject *finding = json_object_ref(json_array_get_object_element(findings, i));
        const FindingRow *row = finding_row_of(finding);
        GList **list = &rows[row != nullptr ? finding_kind(row) : FINDING_KINDS];

        *list = g_list_prepend(*list, finding);
        json_array_remove_element(findings, i);
    }
    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        for (const GList *item = rows[i]; item != nullptr; item = item->next) {
            json_array_add_object_element(findings, item->data);
        }
        g_list_free(rows[i]);
    }
}

static char *
place_of(JsonObject *finding, const char *kind)
{
    g_autofree char *place = sentence_make("[{vmid}|{node}]", finding);

    return g_strjoin(" ", kind, place, nullptr);
}

void
findings_remove_implied(JsonArray *findings)
{
    g_autoptr(GHashTable) places = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, nullptr);

    for (guint i = 0; i < json_array_get_length(findings); i++) {
        JsonObject *finding = json_array_get_object_element(findings, i);

        g_hash_table_add(places, place_of(finding, q_json_string(finding, "kind", "")));
    }
    for (guint i = json_array_get_length(findings); i-- > 0;) {
        JsonObject *finding = json_array_get_object_element(findings, i);
        const FindingRow *row = finding_row_of(finding);
        g_auto(GStrv) kinds = g_strsplit(row != nullptr ? row->implied_by ?: "" : "", " ", -1);

        for (char **kind = kinds; *kind != nullptr; kind++) {
            g_autofree char *place = place_of(finding, *kind);

            if (g_hash_table_contains(places, place)) {
                json_array_remove_element(findings, i);
                break;
            }
        }
    }
}
